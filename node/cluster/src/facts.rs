//! The facts that a node states in gossip so that others can place matches and copies.
//!
//! Invariant: gossip carries nothing about players, so nothing in it grows with their number. It has a node's state, groups and facts,
//! such as its version, its client URL and its coarse load.

use std::fmt;
use std::time::Duration;

use rookery_gossip::Member;
use rookery_protocol::Digest;
use rookery_protocol::peer::failover::Position;

/// The gossip key for the version of a node's binary. [`Release::of`] reads it.
pub const VERSION: &str = "ver";
/// The gossip key for the number of matches that a node owns, rounded to steps of about a tenth.
pub const LOAD: &str = "load";
/// The gossip key that is set while a node takes no new matches.
pub const FULL: &str = "full";
/// The gossip key that is set while a node takes no new backup replicas of matches.
pub const NO_COPIES: &str = "nocopy";
/// The gossip key for a node's spare capacity, its [`Headroom`].
pub const HEADROOM: &str = "head";
/// The gossip key for a node's `node.zone`, normalised by [`zone_fact`].
pub const ZONE: &str = "zone";
/// The gossip key for a node's `node.region`, normalised by [`zone_fact`].
pub const REGION: &str = "region";
/// The gossip key for a node's round trip to the database in milliseconds, as formatted by [`store_distance_fact`].
pub const STORE_DISTANCE: &str = "dbms";

/// The gossip key for a node's [`Position`] (how far its writes to PostgreSQL have got), as JSON.
pub(crate) const POSITION: &str = "dbpos";

/// The gossip key with which a node offers to run database operations for nodes with higher latency. Its value is the
/// [build](crate::relay::build) that those nodes must have.
pub const RELAYS: &str = "dbrelay";

/// The gossip key under which a node whose lease renewals fail publishes a number. Other nodes echo that number in [`WRITE_ANSWERS`] once
/// they have written to the database since.
pub(crate) const WRITE_QUESTION: &str = "dbask";
pub(crate) const WRITE_ANSWERS: &str = "dbwrote";
/// The gossip key that is set while a node cannot write to the database although others can. The node then also sets [`FULL`].
pub const UNWRITABLE: &str = "nowrite";

/// The gossip key for the modules that a node has compiled, as encoded by [`modules_fact`].
pub const MODULES: &str = "mods";
/// The gossip key for the modules of which a node serves an outdated version, as encoded by [`outdated_fact`].
pub const OUTDATED: &str = "outdated";
/// The gossip key for the result of a node's last read of the node leases: [`LEASES_FINE`] or [`LEASES_OVERDUE`]. A node that publishes
/// this key also reports each renewal to its witnesses (the nodes that can vouch for it).
pub const NODE_LEASES: &str = "roll";
pub(crate) const LEASES_FINE: &str = "fine";
pub(crate) const LEASES_OVERDUE: &str = "overdue";

/// The gossip key for a node's shutdown outcome: [`STOP_UNDER_WAY`], [`STOP_CLEAN`], or a sentence naming the matches that it loses.
pub const STOP: &str = "stop";
pub const STOP_UNDER_WAY: &str = "?";
pub const STOP_CLEAN: &str = "ok";

/// The most compiled modules that a node lists in gossip. Any further ones count as not compiled.
const MODULES_MAX: usize = 100;

/// The most names of outdated modules that a node lists in gossip.
const OUTDATED_MAX: usize = 15;

/// A release of Rookery, as its major and minor version. Only neighbouring releases share a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release(u16, u16);

impl Release {
    /// The release of this build.
    pub const CURRENT: Self = Self(0, 6);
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

/// A node's spare memory, match slots and processor time: how much it could still take over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Headroom {
    pub memory_mib: u64,
    pub matches: u64,
    /// Spare CPU time, in thousandths of a core.
    pub cpu_milli: u64,
    /// The node's highest utilisation of memory, memory mappings or CPU, in tenths. It is 0 below one half.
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

    /// Returns the spare capacity that a member advertises in gossip. It counts as unlimited until the member's gossip data has arrived.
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

/// Formats the headroom for gossip. Each amount is rounded down to its three highest bits, so that small changes are not gossiped.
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

/// Whether a member has the memory to be the backup of another match.
pub fn has_room_for_copies(member: &Member) -> bool {
    !member.facts.contains_key(NO_COPIES)
}

/// Normalises a zone or region name for comparison: trims it and makes it lower case.
pub fn zone_fact(configured: Option<&str>) -> Option<String> {
    configured
        .map(|zone| zone.trim().to_lowercase())
        .filter(|zone| !zone.is_empty())
}

/// The region that a member advertises in gossip.
pub fn region_of(member: &Member) -> Option<&str> {
    member.facts.get(REGION).map(String::as_str)
}

/// Formats this node's round trip to the database for gossip. It keeps the published value `stated` until `measured` differs by a tenth
/// plus 2 ms, so that gossip does not carry every small change.
pub fn store_distance_fact(stated: Option<Duration>, measured: Duration) -> String {
    let holds = |stated: &Duration| stated.abs_diff(measured) < *stated / 10 + Duration::from_millis(2);
    stated.filter(holds).unwrap_or(measured).as_millis().to_string()
}

/// The round trip to the database that a member advertises in gossip. `None` until it has published one.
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

/// Whether a member advertises that it has compiled this module.
pub fn has_module(member: &Member, digest: &Digest) -> bool {
    member
        .facts
        .get(MODULES)
        .is_some_and(|modules| modules.contains(&short(digest)))
}

pub fn outdated_fact(names: &[String]) -> String {
    names[..names.len().min(OUTDATED_MAX)].join(",")
}

/// The modules of which a member advertises that it serves an older version.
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
        assert_eq!(new, Release(0, 10));
        assert_eq!(
            [Release::parse(""), Release::parse("4"), Release::parse("a.b")],
            [None; 3]
        );
    }
}
