//! Decides which regions a ticket accepts, from its player's latencies, and which region is best for the players of a match.
//!
//! It does no IO. Invariants: a ticket always accepts its nearest region, and once it accepts a region it keeps accepting it.

#![deny(clippy::disallowed_methods)]

use std::cmp::Reverse;
use std::collections::BTreeMap;

use rookery_cluster::facts::zone_fact;
use serde::{Deserialize, Serialize};

/// The cap on round-trip times. Longer ones count as this value, and so does a region that the client has not measured.
pub(crate) const RTT_MAX_MS: u32 = 1_000;

/// The limit on a player's round-trip time to their match's region. It widens as the ticket waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RttRule {
    pub limit_ms: u64,
    /// By how much the limit grows every `every_ms` of waiting.
    pub widen_ms: u64,
    pub every_ms: u64,
}

impl RttRule {
    fn limit_after(&self, waited_ms: u64) -> u64 {
        let times = waited_ms.checked_div(self.every_ms).unwrap_or(0);
        self.limit_ms.saturating_add(self.widen_ms.saturating_mul(times))
    }
}

/// The network location of a ticket's player: their home region, and round-trip times to regions. A party uses its leader's.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Position {
    /// The region of the node that took the ticket.
    pub home: Option<String>,
    /// The client's round-trip time to each region, in milliseconds. Empty if it reported none.
    pub rtt: BTreeMap<String, u32>,
}

impl Position {
    /// Builds a position from a client's reported round-trip times. Unknown regions are dropped, since its list may be outdated.
    pub(crate) fn stated(home: Option<&str>, rtt: &[(String, u32)], exists: impl Fn(&str) -> bool) -> Self {
        let known = rtt.iter().filter_map(|(region, ms)| {
            let region = zone_fact(Some(region)).filter(|region| exists(region))?;
            Some((region, (*ms).min(RTT_MAX_MS)))
        });
        Self {
            home: home.map(str::to_owned),
            rtt: known.collect(),
        }
    }

    /// Parses a position from its column in a ticket's row. A ticket created by a 0.1.0 node has none, and gets the default.
    pub(crate) fn read(stored: Option<&str>) -> Self {
        stored
            .and_then(|text| serde_json::from_str(text).ok())
            .unwrap_or_default()
    }

    /// Serializes the position for its column in a ticket's row. `None` if nothing is known.
    pub(crate) fn stored(&self) -> Option<String> {
        (*self != Self::default()).then(|| serde_json::to_string(self).expect("names and numbers"))
    }

    /// The regions that the player accepts after waiting `waited_ms`, as indices into `regions`, nearest first. A player without round-trip
    /// times accepts all.
    pub(crate) fn accepted(&self, rule: &RttRule, waited_ms: u64, regions: &[String]) -> Vec<usize> {
        let rtt_ms = |place: &usize| u64::from(self.rtt_ms(&regions[*place]));
        let mut places: Vec<usize> = (0..regions.len()).collect();
        places.sort_by_cached_key(|place| (rtt_ms(place), !self.is_at_home_in(&regions[*place])));
        let limit_ms = rule.limit_after(waited_ms).max(places.first().map_or(0, rtt_ms));
        places.retain(|place| rtt_ms(place) <= limit_ms);
        places
    }

    fn rtt_ms(&self, region: &str) -> u32 {
        self.rtt.get(region).copied().unwrap_or(RTT_MAX_MS)
    }

    fn is_at_home_in(&self, region: &str) -> bool {
        self.home.as_deref() == Some(region)
    }
}

/// Ranks the regions for a match of these players, each given with the regions that they accept. Regions that all accept come first. Ties
/// are broken by the longest round trip, then by the sum of all round trips, then by how many players are connected there. Empty if nothing
/// is known about the players.
pub(crate) fn best_first<'r>(regions: &'r [String], players: &[(&Position, &[usize])]) -> Vec<&'r str> {
    if players.iter().all(|(position, _)| **position == Position::default()) {
        return Vec::new();
    }
    let mut ordered: Vec<(usize, &str)> = regions.iter().map(String::as_str).enumerate().collect();
    ordered.sort_by_cached_key(|(place, region)| {
        let measured = players.iter().filter(|(position, _)| !position.rtt.is_empty());
        let trips = measured.map(|(position, _)| position.rtt_ms(region));
        let refusing = players.iter().filter(|(_, accepted)| !accepted.contains(place));
        let at_home = players.iter().filter(|(position, _)| position.is_at_home_in(region));
        (
            refusing.count(),
            trips.clone().max(),
            trips.sum::<u32>(),
            Reverse(at_home.count()),
        )
    });
    ordered.into_iter().map(|(_, region)| region).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const RULE: RttRule = RttRule {
        limit_ms: 50,
        widen_ms: 25,
        every_ms: 1_000,
    };

    fn regions() -> Vec<String> {
        ["asia", "eu", "us"].map(str::to_owned).to_vec()
    }

    fn position(home: Option<&str>, rtt: &[(&str, u32)]) -> Position {
        let rtt: Vec<_> = rtt.iter().map(|(region, ms)| ((*region).to_owned(), *ms)).collect();
        Position::stated(home, &rtt, |region| region != "moon")
    }

    #[test]
    fn what_a_client_states_is_bounded_and_spelled_as_nodes_spell_it() {
        let stated = position(Some("eu"), &[(" EU ", 20), ("us", u32::MAX), ("moon", 1), ("", 1)]);
        let stored = stated.stored();
        assert_eq!(stored.as_deref(), Some(r#"{"home":"eu","rtt":{"eu":20,"us":1000}}"#));
        assert_eq!(Position::read(stored.as_deref()), stated);
        assert_eq!(position(None, &[("moon", 1)]).stored(), None);
    }

    #[test]
    fn a_player_accepts_the_nearest_region_at_once_and_others_with_waiting() {
        let far = position(None, &[("us", 90), ("eu", 150)]);
        let accepted = [0, 3_999, 4_000, 38_000].map(|waited_ms| far.accepted(&RULE, waited_ms, &regions()));
        assert_eq!(accepted, [vec![2], vec![2], vec![2, 1], vec![2, 1, 0]]);
        assert_eq!(far.accepted(&RULE, 0, &regions()[..2]), [1], "no node is ready in us");
        assert_eq!(position(Some("us"), &[]).accepted(&RULE, 0, &regions()), [2, 0, 1]);
    }

    #[test]
    fn the_best_region_is_best_for_the_farthest_player_or_else_has_most_of_them() {
        let regions = regions();
        let best = |players: &[Position]| {
            let players: Vec<_> = players.iter().map(|position| (position, &[0, 1, 2][..])).collect();
            best_first(&regions, &players)
        };
        let (ana, ben) = ([("eu", 10), ("us", 90)], [("eu", 100), ("us", 80)]);
        let measured = [
            position(Some("eu"), &ana),
            position(Some("eu"), &ben),
            position(None, &[]),
        ];
        assert_eq!(best(&measured), ["us", "eu", "asia"]);
        assert_eq!(
            best(&["us", "eu", "us"].map(|home| position(Some(home), &[]))),
            ["us", "eu", "asia"]
        );
        assert!(best(&[position(None, &[])]).is_empty());
    }
}
