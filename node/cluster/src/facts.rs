//! The facts that a node states in gossip so that others can place matches and copies.
//!
//! Invariant: gossip carries nothing about players, so nothing in it grows with their number. It has a node's state, groups and facts,
//! such as its version, its client URL and its coarse load.

use std::fmt;
use std::time::Duration;

use rookery_gossip::Member;
use rookery_protocol::Digest;
use rookery_protocol::peer::failover::Position;

/// The version of its binary, which [`Release::of`] reads.
pub const VERSION: &str = "ver";
/// How many matches the node owns, in steps of about a tenth.
pub const LOAD: &str = "load";
/// The node takes no new matches.
pub const FULL: &str = "full";
/// The node takes no new copies either.
pub const NO_COPIES: &str = "nocopy";
/// Its [`Headroom`].
pub const HEADROOM: &str = "head";
/// Its `node.zone`, by [`zone_fact`].
pub const ZONE: &str = "zone";
/// Its `node.region`, by [`zone_fact`].
pub const REGION: &str = "region";
/// Its round trip to the database in milliseconds, by [`store_distance_fact`].
pub const STORE_DISTANCE: &str = "dbms";

/// Its [`Position`] in PostgreSQL, as JSON.
pub(crate) const POSITION: &str = "dbpos";

/// The [build](crate::relay::build) of the far nodes whose operations on the database it can run.
pub const RELAYS: &str = "dbrelay";

/// A number while its renewals fail, which others repeat in [`WRITE_ANSWERS`] when they have written since.
pub(crate) const WRITE_QUESTION: &str = "dbask";
pub(crate) const WRITE_ANSWERS: &str = "dbwrote";
/// It cannot write while others can. It also states [`FULL`] then.
pub const UNWRITABLE: &str = "nowrite";

/// The modules that it has compiled, by [`modules_fact`].
pub const MODULES: &str = "mods";
/// The modules of which it serves an older version than the newest, by [`outdated_fact`].
pub const OUTDATED: &str = "outdated";
/// Whether its last reading of the roll was [`LEASES_FINE`] or [`LEASES_OVERDUE`]. A node that states this tells its witnesses of each renewal.
pub const NODE_LEASES: &str = "roll";
pub(crate) const LEASES_FINE: &str = "fine";
pub(crate) const LEASES_OVERDUE: &str = "overdue";

/// How its stop has gone: [`STOP_UNDER_WAY`], [`STOP_CLEAN`], or a sentence that names the matches which it loses.
pub const STOP: &str = "stop";
pub const STOP_UNDER_WAY: &str = "?";
pub const STOP_CLEAN: &str = "ok";

/// The modules that fit into one fact. Of a node that has more, the others count as not compiled.
const MODULES_MAX: usize = 100;

/// The names of modules that fit into one fact.
const OUTDATED_MAX: usize = 15;

/// A release of Rookery, as its major and minor version. Only neighbouring releases share a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release(u16, u16);

impl Release {
    /// The release of this build.
    pub(crate) const CURRENT: Self = Self(0, 6);
    /// The oldest release that can be in a cluster with this build.
    pub const PREVIOUS: Self = Self(0, 5);

    /// The release of a version such as `0.6.2`.
    pub fn parse(version: &str) -> Option<Self> {
        let mut numbers = version.split('.').map(str::parse);
        Some(Self(numbers.next()?.ok()?, numbers.next()?.ok()?))
    }

    /// The release that a member states. It counts as the previous one until its facts have arrived.
    ///
    /// A feature that the previous release lacks waits while this is below the release that brought the feature.
    pub fn of(member: &Member) -> Self {
        let stated = member.facts.get(VERSION).and_then(|version| Self::parse(version));
        stated.unwrap_or(Self::PREVIOUS)
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.0", self.0, self.1)
    }
}

/// A node's spare memory, match slots and processor time: how much it could still take over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Headroom {
    pub memory_mib: u64,
    pub matches: u64,
    /// Thousandths of a processor.
    pub cpu_milli: u64,
    /// The highest share that it uses of its memory, mappings or processors, in tenths. 0 below one half.
    pub pressure: u64,
}

impl Headroom {
    /// The headroom of a node without known limits.
    pub const UNLIMITED: Self = Self {
        memory_mib: 1 << 40,
        matches: 1 << 40,
        cpu_milli: 1 << 40,
        pressure: 0,
    };

    /// The headroom that a member states in gossip. It counts as unlimited until its facts have arrived.
    pub fn of(member: &Member) -> Self {
        let stated = member.facts.get(HEADROOM).and_then(|text| {
            let mut numbers = text
                .split(',')
                .map(|number| number.parse::<u64>().ok().map(|number| number.min(1 << 40)));
            let mut next = || numbers.next().flatten();
            Some(Self {
                memory_mib: next()?,
                matches: next()?,
                cpu_milli: next()?,
                pressure: next()?,
            })
        });
        stated.unwrap_or(Self::UNLIMITED)
    }
}

/// Each amount is rounded down to its three highest bits, so that gossip does not carry every change.
impl fmt::Display for Headroom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let coarse = |amount: u64| {
            let dropped = amount.checked_ilog2().unwrap_or(0).saturating_sub(2);
            amount >> dropped << dropped
        };
        let [memory, matches, cpu] = [self.memory_mib, self.matches, self.cpu_milli].map(coarse);
        write!(f, "{memory},{matches},{cpu},{}", self.pressure)
    }
}

/// Whether a member has the memory for another copy.
pub fn has_room_for_copies(member: &Member) -> bool {
    !member.facts.contains_key(NO_COPIES)
}

/// A zone or a region as nodes compare it: letter case and the space around it do not matter.
pub fn zone_fact(configured: Option<&str>) -> Option<String> {
    configured
        .map(|zone| zone.trim().to_lowercase())
        .filter(|zone| !zone.is_empty())
}

/// The region that a member states.
pub fn region_of(member: &Member) -> Option<&str> {
    member.facts.get(REGION).map(String::as_str)
}

/// A distance keeps its `stated` value until it is off by a tenth and 2 ms, so that gossip does not carry every change.
pub fn store_distance_fact(stated: Option<Duration>, measured: Duration) -> String {
    let holds = |stated: &Duration| stated.abs_diff(measured) < *stated / 10 + Duration::from_millis(2);
    stated.filter(holds).unwrap_or(measured).as_millis().to_string()
}

/// The round trip to the database that a member states. None until it has stated one.
pub fn store_distance_of(member: &Member) -> Option<Duration> {
    let millis: u32 = member.facts.get(STORE_DISTANCE)?.parse().ok()?;
    Some(Duration::from_millis(millis.into()))
}

pub(crate) fn position_of(member: &Member) -> Option<Position> {
    serde_json::from_str(member.facts.get(POSITION)?).ok()
}

pub fn modules_fact(mut digests: Vec<Digest>) -> String {
    digests.sort_unstable();
    digests
        .iter()
        .take(MODULES_MAX)
        .map(short)
        .collect::<Vec<_>>()
        .join(",")
}

/// Whether a member states that it has compiled this module.
pub fn has_module(member: &Member, digest: &Digest) -> bool {
    member
        .facts
        .get(MODULES)
        .is_some_and(|modules| modules.contains(&short(digest)))
}

pub fn outdated_fact(names: &[String]) -> String {
    names[..names.len().min(OUTDATED_MAX)].join(",")
}

/// The modules of which a member states that it serves an older version.
pub fn outdated_on(member: &Member) -> impl Iterator<Item = &str> {
    let names = member.facts.get(OUTDATED).map_or("", String::as_str);
    names.split(',').filter(|name| !name.is_empty())
}

fn short(digest: &Digest) -> String {
    digest.to_string()[..8].to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_current_release_is_that_of_the_package() {
        assert_eq!(Release::parse(env!("CARGO_PKG_VERSION")), Some(Release::CURRENT));
    }

    #[test]
    fn releases_are_ordered_by_their_numbers() {
        let [old, new, major] = ["0.9.7", "0.10.0-rc.1", "1.0.0"].map(|version| Release::parse(version).unwrap());
        assert!(old < new && new < major);
        assert_eq!(new.to_string(), "0.10.0");
        assert_eq!(
            [Release::parse(""), Release::parse("4"), Release::parse("a.b")],
            [None; 3]
        );
    }
}
