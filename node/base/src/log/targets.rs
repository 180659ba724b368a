//! Maps the targets of log lines between the server's crates and the library `rookery`.
//!
//! Operators see and filter by a module's public path, such as `rookery::base::store`. That path stays when the code moves to
//! another crate, whereas the target that `tracing` records is the crate's own path, such as `rookery_store`.

use std::borrow::Cow;
use std::fmt;

use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::format::{Format, Writer};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

/// The path of each module in its crate, and its public path. A module stands before the crate that contains it.
const PATHS: &[(&str, &str)] = &[
    ("rookery_admin", "rookery::admin"),
    ("rookery_auth", "rookery::players::auth"),
    ("rookery_backend", "rookery::backend"),
    ("rookery_base", "rookery::base"),
    ("rookery_certificates", "rookery::certificates"),
    ("rookery_cli", "rookery::tools::cli"),
    ("rookery_cluster::context", "rookery::base::context"),
    ("rookery_cluster::retry", "rookery::base::retry"),
    ("rookery_cluster", "rookery::cluster"),
    ("rookery_config", "rookery::base::config"),
    ("rookery_database", "rookery::base::store"),
    ("rookery_gateway", "rookery::players::gateway"),
    ("rookery_hosting", "rookery::hosting"),
    ("rookery_mods", "rookery::mods"),
    ("rookery_load", "rookery::tools::load"),
    ("rookery_executor", "rookery::hosting::owner"),
    ("rookery_releases", "rookery::releases"),
    ("rookery_server", "rookery::node"),
    ("rookery_services", "rookery::services"),
    ("rookery_session", "rookery::players::session"),
    ("rookery_store", "rookery::base::store"),
    ("rookery_tools", "rookery::tools"),
    ("rookery_watching", "rookery::watching"),
];

/// Returns the public path of a target. Targets outside of the server's crates stay as they are.
pub(super) fn public(target: &str) -> Cow<'_, str> {
    let found = PATHS.iter().find_map(|(own, public)| {
        let rest = target.strip_prefix(own)?;
        (rest.is_empty() || rest.starts_with("::")).then(|| format!("{public}{rest}"))
    });
    found.map_or(Cow::Borrowed(target), Cow::Owned)
}

/// Extends a filter such as `warn,rookery::hosting=debug` by the same directives for the crates' own paths.
pub(super) fn with_own_paths(filter: &str) -> String {
    let mut directives: Vec<(&str, &str)> = filter
        .split(',')
        .map(str::trim)
        .filter(|directive| directive.starts_with("rookery:"))
        .map(|directive| directive.split_at(directive.find(['[', '=']).unwrap_or(directive.len())))
        .collect();
    // Of two directives for one target the later counts, and that must be the more specific one.
    directives.sort_by_key(|(target, _)| target.len());
    let mut extended = filter.to_owned();
    for (target, level) in directives {
        for (own, public) in PATHS {
            // A filter's target is a prefix: it names either a part of this crate or all of it.
            if let Some(part) = target.strip_prefix(public).or(public.starts_with(target).then_some("")) {
                extended.push_str(&format!(",{own}{part}{level}"));
            }
        }
    }
    extended
}

/// Formats log lines for people as `tracing` does, with public paths as targets.
pub(super) struct TextLines;

impl<S, N> FormatEvent<S, N> for TextLines
where
    S: Subscriber + for<'span> LookupSpan<'span>,
    N: for<'writer> FormatFields<'writer> + 'static,
{
    fn format_event(&self, context: &FmtContext<'_, S, N>, mut line: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        let mut text = String::new();
        let format = Format::default().with_ansi(line.has_ansi_escapes());
        format.format_event(context, Writer::new(&mut text), event)?;
        let target = event.metadata().target();
        line.write_str(&text.replacen(target, &public(target), 1))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tracing_subscriber::EnvFilter;

    use super::*;

    /// The targets of the lines that pass a filter, when four modules log at `info`.
    fn shown(filter: &str) -> Vec<String> {
        let log = tempfile::NamedTempFile::new().unwrap();
        let subscriber = tracing_subscriber::fmt()
            .with_ansi(false)
            .event_format(TextLines)
            .with_env_filter(EnvFilter::builder().parse(with_own_paths(filter)).unwrap())
            .with_writer(Arc::new(log.reopen().unwrap()));
        tracing::subscriber::with_default(subscriber.finish(), || {
            tracing::info!(target: "rookery_hosting::moving", "said");
            tracing::info!(target: "rookery_executor::saver", "said");
            tracing::info!(target: "rookery_store", "said");
            tracing::info!(target: "rookery_client", "said");
        });
        let lines = std::fs::read_to_string(log.path()).unwrap();
        let target = |line: &str| line.split_once("INFO ").unwrap().1.replace(": said", "");
        lines.lines().map(target).collect()
    }

    #[test]
    fn lines_are_shown_and_filtered_by_public_paths() {
        let (moving, saver) = ("rookery::hosting::moving", "rookery::hosting::owner::saver");
        let store = "rookery::base::store";
        assert_eq!(shown("rookery=info"), [moving, saver, store, "rookery_client"]);
        assert_eq!(shown("warn,rookery::hosting=info"), [moving, saver]);
        assert_eq!(shown("rookery::hosting::owner::saver"), [saver]);
        assert_eq!(shown("rookery::hosting::owner=warn,rookery::hosting=info"), [moving]);
        assert_eq!(shown("rookery::base=info"), [store]);
        assert_eq!(shown("rookery::base::sto=info"), [store]);
    }

    #[test]
    fn every_crate_of_the_server_that_logs_has_a_public_path() {
        for entry in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/..")).unwrap() {
            let entry = entry.unwrap();
            let manifest = std::fs::read_to_string(entry.path().join("Cargo.toml")).unwrap_or_default();
            if manifest.contains("\ntracing =") {
                let name = format!("rookery_{}", entry.file_name().display());
                assert_ne!(public(&name), name, "add it to PATHS");
            }
        }
    }
}
