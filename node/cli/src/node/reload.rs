//! SIGHUP: reloads what can change while the node runs, and logs the changed keys that need a restart. The node continues in any case.

use rookery_config::{Config, Faults, Sources};
use rookery_platform::signals::Signals;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tracing::{info, warn};

/// Handles each SIGHUP for as long as the process runs. `running` is the configuration with which the node was started, and
/// `sources` is where it came from.
pub(super) async fn follow(mut hangups: Signals, sources: Sources, running: Config, reload: watch::Sender<u64>) {
    loop {
        hangups.next().await;
        reload.send_modify(|count| *count += 1);
        info!("SIGHUP: the files of certificates and keys are read again");
        let (sources, running) = (sources.clone(), running.clone());
        match spawn_blocking(move || changed(sources, &running)).await {
            Ok(Ok(keys)) if keys.is_empty() => {}
            Ok(Ok(keys)) => warn!(
                keys = keys.join(", "),
                "changed keys count from the node's next start: restart it (SIGTERM drains it first)"
            ),
            Ok(Err(faults)) => warn!(%faults, "the node could not start again with this configuration"),
            // The runtime is stopping.
            Err(_) => return,
        }
    }
}

/// The keys that differ from the running node's configuration.
fn changed(sources: Sources, running: &Config) -> Result<Vec<String>, Faults> {
    let read = Config::load(sources)?;
    if read == *running {
        return Ok(Vec::new());
    }
    let (now, then) = (flat(&read), flat(running));
    let keys = then.iter().chain(
        now.iter()
            .filter(|(key, _)| !then.iter().any(|(known, _)| known == key)),
    );
    let differs = |key: &String| {
        let value = |of: &[(String, String)]| {
            of.iter()
                .find(|(known, _)| known == key)
                .map(|(_, value)| value.clone())
        };
        value(&now) != value(&then)
    };
    let mut keys: Vec<String> = keys.map(|(key, _)| key.clone()).filter(differs).collect();
    // Secrets are printed masked, so a changed secret makes no visible difference.
    if keys.is_empty() {
        keys.push("a secret".into());
    }
    Ok(keys)
}

/// All keys that are set, with their printed values.
fn flat(config: &Config) -> Vec<(String, String)> {
    fn walk(at: &str, table: toml::Table, keys: &mut Vec<(String, String)>) {
        for (key, value) in table {
            let path = if at.is_empty() { key } else { format!("{at}.{key}") };
            match value {
                toml::Value::Table(table) => walk(&path, table, keys),
                value => keys.push((path, value.to_string())),
            }
        }
    }
    let mut keys = Vec::new();
    let table = config.to_toml().parse().expect("a configuration is printed as TOML");
    walk("", table, &mut keys);
    keys
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sources(variables: &[(&str, &str)]) -> Sources {
        let variables = variables.iter().map(|(key, value)| ((*key).into(), (*value).into()));
        Sources {
            environment: variables.collect(),
            ..Sources::default()
        }
    }

    #[test]
    fn keys_that_need_a_restart_are_named_and_secrets_are_not_shown() {
        let (name, frame) = (("ROOKERY_NODE__NAME", "a"), ("ROOKERY_LIMITS__FRAME", "128KiB"));
        let running = Config::load(sources(&[name])).unwrap();
        assert_eq!(changed(sources(&[name]), &running).unwrap(), Vec::<String>::new());
        let proxies = ("ROOKERY_LISTEN__TRUSTED_PROXIES", "10.0.0.1");
        let keys = changed(sources(&[name, frame, proxies]), &running).unwrap();
        assert_eq!(keys, ["limits.frame", "listen.trusted_proxies"]);
        let token = |text| ("ROOKERY_OPS__TOKEN", text);
        let running = Config::load(sources(&[name, token("one")])).unwrap();
        assert_eq!(changed(sources(&[name, token("two")]), &running).unwrap(), ["a secret"]);
        assert!(changed(sources(&[("ROOKERY_LIMITS__FRAME", "much")]), &running).is_err());
    }
}
