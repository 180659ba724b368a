//! Refuses the secrets that Rookery's own recipes and manual have shown. Anybody can read them, so they protect nothing.

use super::faults::Faults;
use super::sections::Config;
use super::urls::unquoted;

const PUBLISHED: [&str; 6] = [
    "compose-only-secret-change-me-please-0123456789",
    "compose-only-token",
    "example-only-make-your-own",
    "the-second-value",
    "whsec_ZXhhbXBsZS1vbmx5LW1ha2UteW91ci1vd24=",
    "your-root-token",
];

pub(super) fn check(config: &Config, faults: &mut Faults) {
    let own = [
        ("cluster.secret".to_owned(), &config.cluster.secret),
        ("cluster.secret_next".to_owned(), &config.cluster.secret_next),
        ("ops.token".to_owned(), &config.ops.token),
    ];
    let hooks = config.hooks.by_name.iter();
    let hooks = hooks.map(|(name, hook)| (format!("hooks.{name}.secret"), &hook.secret));
    let endpoints = config.endpoints.by_name.iter();
    let endpoints = endpoints.map(|(name, endpoint)| (format!("endpoints.{name}.secret"), &endpoint.secret));
    for (key, secret) in own.into_iter().chain(hooks).chain(endpoints) {
        if (secret.as_ref()).is_some_and(|secret| PUBLISHED.contains(&unquoted(secret.expose().trim()))) {
            let problem = "is an example that Rookery has published, so anybody can use it: make your own \
                           (upgrade step \"published secrets\")";
            faults.rule(&key, problem);
        }
    }
}
