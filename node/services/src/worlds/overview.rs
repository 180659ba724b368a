//! The state of worlds for clients and operators: which zones run, why others do not, and whether a world is online.
//!
//! Pure: [`assemble`] combines the zones' rows with the answers of their owners and of the leader.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};

use rookery_config::World;
use rookery_protocol::peer::ZoneHere;
use rookery_protocol::{MatchId, NodeLife};
use rookery_store::{MatchStatus, ZoneRow};

/// Whether a zone runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ZoneStatus {
    Running,
    /// The zone is being moved to another node. Its players notice a short pause.
    Moving,
    /// The zone is asleep, and is woken when somebody needs it.
    Sleeping,
    /// The zone is not running on any node.
    Missing,
}

impl ZoneStatus {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Moving => "moving",
            Self::Sleeping => "sleeping",
            Self::Missing => "missing",
        }
    }
}

/// The answer of a zone's owner.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OwnerReport {
    /// The node is dead, or was restarted.
    Gone,
    /// The node is alive but did not answer in time. The zone's database row is trusted instead.
    NoAnswer,
    /// The node answered, with the zones that run on it.
    Answered(Vec<ZoneHere>),
}

/// Everything that [`assemble`] combines. Zones are named `<world>/<zone>`.
#[derive(Debug, Clone, Default)]
pub struct Facts {
    pub rows: BTreeMap<String, ZoneRow>,
    pub owners: BTreeMap<NodeLife, OwnerReport>,
    /// The modules that are not published, each with its error message.
    pub unpublished: BTreeMap<String, String>,
    /// The zones whose module lets them sleep. They may have been falling asleep or waking when their owners were asked.
    pub drowsy: BTreeSet<String>,
    pub moving: BTreeSet<String>,
    /// Zones that do not start, each with the reason.
    pub failures: BTreeMap<String, String>,
}

/// The state of a world.
#[derive(Debug, Clone, PartialEq)]
pub struct WorldOverview {
    pub world: String,
    pub zones: Vec<ZoneOverview>,
}

/// The state of a zone.
#[derive(Debug, Clone, PartialEq)]
pub struct ZoneOverview {
    pub zone: String,
    pub row: Option<ZoneRow>,
    pub state: ZoneStatus,
    pub players: u32,
    /// The neighbouring zones, from the configuration.
    pub neighbours: Vec<String>,
    /// Whether its owner did not answer, so that its players are not known.
    pub is_unanswered: bool,
    /// Why the zone is not running, if it is missing.
    pub why: Option<String>,
}

impl ZoneOverview {
    pub(crate) fn match_id(&self) -> Option<MatchId> {
        self.row.as_ref().map(|row| row.id)
    }
}

impl WorldOverview {
    /// Whether all its zones run or sleep.
    pub(crate) fn is_online(&self) -> bool {
        self.zones.iter().all(|zone| zone.state != ZoneStatus::Missing)
    }

    /// Whether every zone that has already started is running. Nobody has a seat in those that have not started.
    pub(super) fn started_zones_run(&self) -> bool {
        let mut missing = self.zones.iter().filter(|zone| zone.state == ZoneStatus::Missing);
        missing.all(|zone| zone.row.as_ref().is_none_or(|row| row.status == MatchStatus::Starting))
    }

    /// Why it is not online: the reason for the first missing zone, and how many others are missing.
    pub(crate) fn why(&self) -> Option<String> {
        let mut missing = self.zones.iter().filter(|zone| zone.state == ZoneStatus::Missing);
        let first = missing.next()?;
        let why = first.why.as_deref().unwrap_or("it does not run");
        let why = format!("zone {}: {why}", first.zone);
        Some(match missing.count() {
            0 => why,
            1 => format!("{why}; and one more zone"),
            others => format!("{why}; and {others} more zones"),
        })
    }
}

/// The name of a zone's match.
pub fn name(world: &str, zone: &str) -> String {
    format!("{world}/{zone}")
}

/// The names of all zones.
pub fn names(worlds: &BTreeMap<String, World>) -> Vec<String> {
    let of_world = |(world, rules): (&String, &World)| -> Vec<String> {
        rules.standing_zones().map(|(zone, _)| name(world, zone)).collect()
    };
    worlds.iter().flat_map(of_world).collect()
}

/// Returns the state of each world.
pub(crate) fn assemble(worlds: &BTreeMap<String, World>, facts: &Facts) -> Vec<WorldOverview> {
    worlds
        .iter()
        .map(|(world, rules)| WorldOverview {
            world: world.clone(),
            zones: rules
                .standing_zones()
                .map(|(zone, wanted)| {
                    let name = name(world, zone);
                    let row = facts.rows.get(&name).cloned();
                    let owner = row.as_ref().and_then(|row| facts.owners.get(&row.owner));
                    let here = row.as_ref().zip(owner).and_then(|(row, owner)| match owner {
                        OwnerReport::Answered(zones) => zones.iter().find(|here| here.target == row.id),
                        OwnerReport::Gone | OwnerReport::NoAnswer => None,
                    });
                    let why = why_missing(&name, &wanted.module, row.as_ref(), owner, here.is_some(), facts);
                    let state = if row.as_ref().is_some_and(ZoneRow::is_sleeping) {
                        ZoneStatus::Sleeping
                    } else if row.is_some() && facts.moving.contains(&name) && !matches!(owner, Some(OwnerReport::Gone))
                    {
                        ZoneStatus::Moving
                    } else if why.is_some() {
                        ZoneStatus::Missing
                    } else {
                        ZoneStatus::Running
                    };
                    ZoneOverview {
                        zone: zone.clone(),
                        row,
                        state,
                        players: here.map_or(0, |here| here.players),
                        neighbours: rules.neighbours_of(zone),
                        is_unanswered: matches!(owner, Some(OwnerReport::NoAnswer)),
                        why: why.filter(|_| state == ZoneStatus::Missing),
                    }
                })
                .collect(),
        })
        .collect()
}

/// Why a zone does not run; none if it does.
fn why_missing(
    name: &str,
    module: &str,
    row: Option<&ZoneRow>,
    owner: Option<&OwnerReport>,
    is_here: bool,
    facts: &Facts,
) -> Option<String> {
    let Some(row) = row else {
        let unpublished = facts.unpublished.get(module).cloned();
        let failure = || facts.failures.get(name).map(|why| format!("it does not start: {why}"));
        return Some(
            unpublished
                .or_else(failure)
                .unwrap_or_else(|| "it is being placed".into()),
        );
    };
    let node = &row.owner.name;
    match (row.status, owner) {
        (_, Some(OwnerReport::Gone)) if row.is_parked() => Some("it is parked, and no node has resumed it".into()),
        (_, Some(OwnerReport::Gone)) => Some(format!("its node {node} is gone, and it waits for another one")),
        (MatchStatus::Running, Some(OwnerReport::Answered(_))) if !is_here && !facts.drowsy.contains(name) => {
            Some(format!("it is about to run on {node}"))
        }
        (MatchStatus::Running, Some(OwnerReport::Answered(_) | OwnerReport::NoAnswer) | None) => None,
        (MatchStatus::Starting, _) => Some(format!("it is starting on {node}")),
        (MatchStatus::Ended | MatchStatus::Failed | MatchStatus::Lost, _) => Some("it is over".into()),
    }
}

#[cfg(test)]
mod tests {
    use rookery_config::Zone;

    use super::*;

    fn worlds() -> BTreeMap<String, World> {
        let zone = |module: &str| Zone {
            module: module.into(),
            ..Default::default()
        };
        let zones = [("mill", zone("v")), ("square", zone("v")), ("well", zone("w"))];
        let world = World {
            zones: zones.map(|(name, zone)| (name.to_owned(), zone)).into(),
            ..World::default()
        };
        BTreeMap::from([("village".to_owned(), world)])
    }

    fn life(name: &str) -> NodeLife {
        NodeLife {
            name: name.parse().unwrap(),
            generation: 1,
        }
    }

    fn row(no: u64, zone: &str, owner: &str, status: MatchStatus) -> (String, ZoneRow) {
        let name = name("village", zone);
        let row = ZoneRow {
            name: name.clone(),
            id: MatchId::from_parts(no, 1),
            owner: life(owner),
            epoch: 1,
            status,
        };
        (name, row)
    }

    fn here(no: u64, players: u32) -> ZoneHere {
        ZoneHere {
            target: MatchId::from_parts(no, 1),
            players,
        }
    }

    /// Test data in which all three zones are running, on two nodes.
    fn facts() -> Facts {
        Facts {
            rows: BTreeMap::from([
                row(1, "mill", "a", MatchStatus::Running),
                row(2, "square", "b", MatchStatus::Running),
                row(3, "well", "b", MatchStatus::Running),
            ]),
            owners: BTreeMap::from([
                (life("a"), OwnerReport::Answered(vec![here(1, 4)])),
                (life("b"), OwnerReport::Answered(vec![here(2, 0), here(3, 7)])),
            ]),
            ..Facts::default()
        }
    }

    fn states(facts: &Facts) -> (bool, Vec<(&'static str, u32)>, Option<String>) {
        let seen = assemble(&worlds(), facts).remove(0);
        let zones = seen
            .zones
            .iter()
            .map(|zone| (zone.state.as_str(), zone.players))
            .collect();
        (seen.is_online(), zones, seen.why())
    }

    #[test]
    fn a_world_is_online_when_all_its_zones_run() {
        let running = vec![("running", 4), ("running", 0), ("running", 7)];
        assert_eq!(states(&facts()), (true, running, None));

        // Zones run also while their owner does not answer, and while they move.
        let mut silent = facts();
        silent.owners.insert(life("b"), OwnerReport::NoAnswer);
        silent.moving.insert("village/mill".into());
        let zones = vec![("moving", 4), ("running", 0), ("running", 0)];
        assert_eq!(states(&silent), (true, zones, None));
    }

    #[test]
    fn a_world_that_is_not_online_says_why() {
        let check = |change: &dyn Fn(&mut Facts), expected: &str| {
            let mut facts = facts();
            change(&mut facts);
            let (online, zones, why) = states(&facts);
            assert!(!online && zones.iter().any(|(state, _)| *state == "missing"));
            assert_eq!(why.as_deref(), Some(expected));
        };
        check(
            &|facts| drop(facts.rows.remove("village/well")),
            "zone well: it is being placed",
        );
        check(
            &|facts| {
                facts.rows.remove("village/well");
                facts.unpublished.insert("w".into(), "no module w is published".into());
            },
            "zone well: no module w is published",
        );
        check(
            &|facts| {
                facts.rows.remove("village/mill");
                facts.failures.insert("village/mill".into(), "no gate".into());
            },
            "zone mill: it does not start: no gate",
        );
        check(
            &|facts| facts.rows.extend([row(2, "square", "b", MatchStatus::Starting)]),
            "zone square: it is starting on b",
        );
        check(
            &|facts| drop(facts.owners.insert(life("b"), OwnerReport::Answered(vec![here(3, 0)]))),
            "zone square: it is about to run on b",
        );
        check(
            &|facts| drop(facts.owners.insert(life("b"), OwnerReport::Gone)),
            "zone square: its node b is gone, and it waits for another one; and one more zone",
        );
        check(
            &|facts| facts.rows.clear(),
            "zone mill: it is being placed; and 2 more zones",
        );
    }

    #[test]
    fn a_zone_whose_module_is_gone_from_the_list_goes_on_running() {
        let mut facts = facts();
        facts.unpublished.insert("v".into(), "no module v is published".into());
        facts.failures.insert("village/mill".into(), "long ago".into());
        assert!(states(&facts).0, "what runs needs nothing more");
    }

    #[test]
    fn a_zone_names_the_zones_beside_it() {
        let pairs = [
            ["square", "mill"],
            ["well", "square"],
            ["square", "mill"],
            ["well", "sea"],
        ];
        let mut worlds = worlds();
        worlds.get_mut("village").expect("it is there").neighbours =
            pairs.iter().map(|pair| pair.map(str::to_owned).to_vec()).collect();
        let seen = assemble(&worlds, &facts());
        let beside: Vec<(&str, Vec<&str>)> = seen[0]
            .zones
            .iter()
            .map(|zone| (zone.zone.as_str(), zone.neighbours.iter().map(String::as_str).collect()))
            .collect();
        // The sea is no zone yet.
        let expected = [
            ("mill", vec!["square"]),
            ("square", vec!["mill", "well"]),
            ("well", vec!["square"]),
        ];
        assert_eq!(beside, expected);
    }
}
