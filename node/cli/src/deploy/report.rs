//! Formats the human-readable output of `rookery deploy`.

use bytesize::ByteSize;
use rookery_releases::wire::{Activated, Changes, Difference, ModuleChange, ReleaseView, ReleasesView};
use rookery_tools::deploy::printable;
use url::{Host, Url};

use crate::matches::short;
use crate::records::time;
use crate::table::{or_dash, table};

/// The most file names that one line of the report lists.
const FILES_MAX: usize = 3;

pub(super) fn changes(changes: &Changes) -> Vec<String> {
    let modules = changes
        .modules
        .iter()
        .map(|ModuleChange { name, digest, from }| match from {
            None => format!("module {name}: new, {}", short(digest)),
            Some(from) if from == digest => format!("module {name}: unchanged"),
            Some(from) => format!("module {name}: {} -> {}", short(from), short(digest)),
        });
    let dropped = changes.dropped_modules.iter();
    modules
        .chain(dropped.map(|name| format!("module {name}: not in this release, and stays published")))
        .chain(difference("files", &changes.files, FILES_MAX))
        .chain(difference("settings", &changes.settings, usize::MAX))
        .collect()
}

fn difference(title: &str, difference: &Difference, names_max: usize) -> Vec<String> {
    let Difference {
        added,
        changed,
        removed,
    } = difference;
    let kinds = [("added", added), ("changed", changed), ("removed", removed)];
    let lines = kinds
        .into_iter()
        .filter(|(_, names)| names.count > 0)
        .map(|(kind, names)| {
            let shown = &names.first[..names.first.len().min(names_max)];
            match names.count.saturating_sub(shown.len() as u64) {
                0 => format!("{title} {kind}: {}", shown.join(", ")),
                more => format!("{title} {kind}: {} and {more} more", shown.join(", ")),
            }
        });
    lines.collect()
}

/// Returns the URL at which players reach the game. A node without a configured name advertises its interface's address, which may be
/// behind NAT, so the host of the `ops` address may be used instead.
pub(super) fn game_url(advertised: &str, ops: &str) -> Option<String> {
    let (mut url, given) = (Url::parse(advertised).ok()?, Url::parse(ops).ok());
    match (url.host()?, given) {
        (Host::Ipv4(_) | Host::Ipv6(_), _) if ops.starts_with("https:") => return Some(ops.into()),
        // With an address in its path, the login is on another machine. A name without a dot is an alias of `ssh`.
        (Host::Ipv4(ip), Some(given)) if ip.is_private() && given.scheme() == "ssh" && !given.path().contains(':') => {
            if let Some(host) = given.host_str().filter(|host| host.contains('.')) {
                url.set_host(Some(host)).ok()?;
            }
        }
        _ => {}
    }
    Some(url.as_str().trim_end_matches('/').into())
}

pub(super) fn outcome(activated: &Activated, url: Option<&str>) -> String {
    let still = if activated.from == Some(activated.number) {
        "still "
    } else {
        ""
    };
    let at = url.map(|url| format!(" at {url}")).unwrap_or_default();
    format!("release {} is {still}active{at}", activated.number)
}

pub(super) fn releases(view: &ReleasesView) -> String {
    let row = |release: &ReleaseView| {
        let modules = release
            .modules
            .iter()
            .map(|(name, digest)| format!("{name}@{}", short(digest)));
        vec![
            release.number.to_string(),
            if view.active == Some(release.number) {
                "active"
            } else {
                ""
            }
            .into(),
            time(release.created_at),
            release.author.clone(),
            or_dash(release.previous),
            release.files.to_string(),
            ByteSize(release.page_bytes).to_string(),
            modules.collect::<Vec<_>>().join(" "),
        ]
    };
    let rows: Vec<_> = view.releases.iter().map(row).collect();
    let mut lines = vec![table(
        &["RELEASE", "", "CREATED", "BY", "PREVIOUS", "FILES", "PAGE", "MODULES"],
        &rows,
    )];
    for ReleaseView { number, refused, .. } in &view.releases {
        lines.extend(
            refused
                .iter()
                .map(|why| format!("release {number} is not served: {}", printable(why))),
        );
    }
    let (stored, most) = (ByteSize(view.stored_bytes), ByteSize(view.stored_bytes_max));
    lines.push(format!("{stored} of {most} stored (releases.storage)"));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_games_url_is_one_that_the_author_can_open() {
        for (advertised, ops, expected) in [
            (
                "https://play.example:443",
                "ssh://a@box.example",
                "https://play.example",
            ),
            ("https://10.0.0.5:7700", "https://play.example", "https://play.example"),
            (
                "http://10.0.0.5:7700",
                "ssh://a@box.example:2222",
                "http://box.example:7700",
            ),
            ("http://10.0.0.5:7700", "ssh://box", "http://10.0.0.5:7700"),
            (
                "http://10.0.0.5:7700",
                "ssh://box.example/10.0.0.5:7702",
                "http://10.0.0.5:7700",
            ),
        ] {
            assert_eq!(super::game_url(advertised, ops).unwrap(), expected);
        }
    }
}
