//! Publishes a new version of a module, and upgrades its running matches to it.

use std::time::Instant;

use rookery_admin::ops::view::UpgradeSleepingRequest;
use rookery_admin::ops::view::{MatchPage, MatchView, Published, UpgradeRequest, Upgraded};
use rookery_protocol::Digest;

use crate::operator::{OpsClient, segment};

/// Publishes a component, upgrades all its module's matches, and returns the module's name. `tell` gets each message and an error flag.
pub(super) fn release(
    client: &OpsClient,
    component: &[u8],
    began: Instant,
    tell: impl Fn(String, bool),
) -> anyhow::Result<String> {
    let Published {
        name, version, digest, ..
    } = client.publish(component, None)?;
    let (module, to, force) = (name.clone(), digest, false);
    let sleeping = match client
        .upgrade_sleeping("/v1/sleeping/upgrade", &UpgradeSleepingRequest { module, to, force })?
        .matches
    {
        0 => String::new(),
        count => format!("; {count} sleep, and are upgraded when they wake"),
    };
    let mut upgraded = 0;
    for game_match in matches_of(client, &name)?
        .iter()
        .filter(|found| found.digest != digest && found.sleep.is_none())
    {
        let path = format!("/v1/matches/{}/upgrade", game_match.id);
        let to = Some(digest.to_string());
        match client.post::<Upgraded>(&path, UpgradeRequest { to, force: false }) {
            Ok(_) => upgraded += 1,
            Err(error) => tell(
                format!(
                    "match {} stays as it is: {error}\n  a new match gets this version",
                    game_match.id
                ),
                true,
            ),
        }
    }
    let took_ms = began.elapsed().as_millis();
    tell(
        format!(
            "{name} {version} {} is live; {upgraded} matches upgraded in {took_ms} ms{sleeping}",
            short(digest)
        ),
        false,
    );
    Ok(name)
}

/// Shortens a digest to the 12 digits that the playground shows. `rookery module list` prints it in full.
fn short(digest: Digest) -> String {
    digest.to_string()[..12].to_owned()
}

/// All live matches of a module.
pub(super) fn matches_of(client: &OpsClient, module: &str) -> anyhow::Result<Vec<MatchView>> {
    let (mut matches, mut after) = (Vec::new(), String::new());
    loop {
        let page: MatchPage = client.get(&format!("/v1/matches?limit=100&module={}{after}", segment(module)))?;
        matches.extend(page.matches);
        match page.cursor {
            Some(cursor) => after = format!("&cursor={}", segment(&cursor)),
            None => return Ok(matches),
        }
    }
}
