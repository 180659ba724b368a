//! The driver of zone placement. While this node is the leader, it reads the state of all zones and nodes once a second, and performs the
//! state machine's orders. Every node also applies the worlds' settings to its own zones once a second.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use rookery_base::clock::boot_ms;
use rookery_cluster::facts::{region_of, store_distance_of};
use rookery_config::GameSettings;
use rookery_gossip::{MemberState, Members};
use rookery_hosting::zones::params_of;
use rookery_protocol::peer::MoveCause;
use rookery_protocol::{MatchId, NodeLife, NodeName};
use rookery_store::{MatchStatus, Watched, ZoneRow};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::placement::{Cause, Host, Input, Order, Placed, Placement, Situation, WantedZone};
use super::region::{self, Site};
use super::{LeaderReport, Worlds, overview};

/// How often the leader reads the state of all zones and nodes.
const OBSERVE_EVERY: Duration = Duration::from_secs(1);

/// How long the cached rows of the zones are trusted while the change poll shows the same checksum for them. The time is limited because
/// two changes can cancel out in the checksum.
const UNCHANGED_FOR_MS: u64 = 30_000;

/// How long the cached rows of the zones are trusted while all zones sleep and the change poll shows no change. The poll then misses only a
/// zone that is ended without waking.
const ASLEEP_FOR_MS: u64 = 600_000;

/// The capacity of the channel for the outcomes of placement orders. There are never more orders in progress than this.
const OUTCOMES_MAX: usize = super::placement::PLACED_AT_ONCE + super::placement::MOVED_AT_ONCE;

/// The gossip key under which each node publishes a digest of the worlds in its configuration.
const FACT: &str = "worlds";

/// The live rows of the zones, as they were last read.
struct Rows {
    by_name: BTreeMap<String, ZoneRow>,
    read_ms: u64,
    sleeping: usize,
    /// Whether every configured zone has a row and is asleep.
    are_all_asleep: bool,
}

/// Places and moves zones while this node is the leader, and applies the worlds' settings to its own zones. Runs until the node stops.
pub(super) async fn run(worlds: Arc<Worlds>) {
    // Nodes compare the worlds of their own files. Those of a release are the same for all.
    let digest = (!worlds.context.config().worlds.by_name.is_empty()).then(|| digest_of(&worlds));
    if let Some(Err(error)) = (digest.as_ref()).map(|digest| worlds.context.cluster().set_fact(FACT, digest)) {
        tracing::warn!(%error, "which worlds this node has cannot be stated");
    }
    let (done, mut outcomes) = mpsc::channel(OUTCOMES_MAX);
    let mut placement = Placement::default();
    let mut led = false;
    let mut differing = Vec::new();
    let mut rows = None;
    let mut owned_mark = None;
    let mut changes = worlds.context.watch_game_settings();
    let mut settings = worlds.wanted().settings;
    warn_of_settings(&settings);
    let mut next_round_at = None;
    let step = |placement: &mut Placement, input| {
        let mut orders = Vec::new();
        placement.step(boot_ms(), input, &mut orders);
        publish(&worlds, placement);
        for order in orders {
            let (worlds, done) = (Arc::clone(&worlds), done.clone());
            let context = Arc::clone(&worlds.context);
            context.spawn(async move {
                let input = perform(&worlds, order).await;
                // An error means that the node stops.
                let _ = done.send(input).await;
            });
        }
    };
    loop {
        let at = *next_round_at.get_or_insert_with(|| Instant::now() + OBSERVE_EVERY);
        tokio::select! {
            Ok(()) = changes.changed() => {
                (settings, rows) = (worlds.wanted().settings, None);
                warn_of_settings(&settings);
            }
            Some(input) = outcomes.recv() => {
                rows = None;
                step(&mut placement, input);
                continue;
            }
            () = worlds.wake.notified() => rows = None,
            is_unchanged = next_round(&worlds, &settings, at, rows.as_ref(), &mut owned_mark) => rows = rows.filter(|_| is_unchanged),
        }
        next_round_at = None;
        if settings.worlds.values().any(|world| world.has_patterns()) {
            worlds.matches.executor().follow_worlds(worlds.matches.world_rules());
        }
        if let Some(digest) = &digest {
            warn_of_others(&worlds, digest, &mut differing);
        }
        if worlds.leader.term().is_none() || settings.worlds.is_empty() {
            rows = None;
            if std::mem::take(&mut led) {
                step(&mut placement, Input::Deposed);
                worlds.context.metrics().zones(&BTreeMap::new());
            }
            continue;
        }
        led = true;
        if rows.as_ref().is_some_and(|rows| rows.are_all_asleep) {
            continue;
        }
        let Some(situation) = situation(&worlds, &settings, &mut rows).await else {
            continue;
        };
        count(
            &worlds,
            &situation,
            &placement,
            rows.as_ref().map_or(0, |rows| rows.sleeping),
        );
        step(&mut placement, Input::Observed(situation));
    }
}

/// Waits for the next placement round, and returns whether the cached `rows` still match the database. Never returns if there are no
/// worlds. `owned_mark` is the last value that the change poll reported for [`Watched::OwnedZones`].
async fn next_round(
    worlds: &Worlds,
    settings: &GameSettings,
    at: Instant,
    rows: Option<&Rows>,
    owned_mark: &mut Option<u64>,
) -> bool {
    if settings.worlds.is_empty() {
        return std::future::pending().await;
    }
    let Some(rows) = rows else {
        tokio::time::sleep_until(at).await;
        return false;
    };
    if rows.sleeping > 0 {
        let change_poll = worlds
            .context
            .store()
            .change_poll(Watched::OwnedZones, OBSERVE_EVERY)
            .await;
        let (mark, for_ms) = (
            change_poll.map(|change_poll| change_poll.mark),
            if rows.are_all_asleep {
                ASLEEP_FOR_MS
            } else {
                UNCHANGED_FOR_MS
            },
        );
        return std::mem::replace(owned_mark, mark) == mark && mark.is_some() && boot_ms() < rows.read_ms + for_ms;
    }
    *owned_mark = None;
    let sign = Watched::Zones(overview::names(&settings.worlds));
    let change_poll = worlds.context.store().change_poll(sign, OBSERVE_EVERY).await;
    let mark: u64 = rows.by_name.values().map(ZoneRow::mark).sum();
    change_poll.is_some_and(|change_poll| change_poll.mark == mark) && boot_ms() < rows.read_ms + UNCHANGED_FOR_MS
}

/// Gathers zone and node state for placement, reading the zones' rows unless `known` has them. `None` if the database does not answer.
async fn situation(worlds: &Arc<Worlds>, settings: &GameSettings, known: &mut Option<Rows>) -> Option<Situation> {
    let context = &worlds.context;
    let wanted: usize = settings
        .worlds
        .values()
        .map(|world| world.standing_zones().count())
        .sum();
    if known.is_none() {
        let read = worlds.rows(settings).await;
        let by_name = read
            .inspect_err(|refusal| tracing::debug!(%refusal, "zones wait"))
            .ok()?;
        let sleeping = by_name.values().filter(|row| row.is_sleeping()).count();
        *known = Some(Rows {
            by_name,
            read_ms: boot_ms(),
            sleeping,
            are_all_asleep: sleeping > 0 && sleeping == wanted,
        });
    }
    let known = &known.as_ref()?.by_name;
    // A zone that sleeps needs neither a place nor a move.
    let awake = known.iter().filter(|(_, row)| !row.is_sleeping());
    let rows = BTreeMap::from_iter(awake.map(|(name, row)| (name.clone(), row.clone())));
    let running = known.values().filter(|row| row.status == MatchStatus::Running);
    let unready = match running.count() == wanted {
        true => BTreeMap::new(),
        false => unready(worlds, settings).await,
    };
    let mut zones = BTreeMap::new();
    for (world, rules) in &settings.worlds {
        for (zone, wanted) in rules.standing_zones() {
            let (name, why_not) = (overview::name(world, zone), unready.get(&wanted.module).cloned());
            if !known.get(&name).is_some_and(ZoneRow::is_sleeping) {
                zones.insert(name, WantedZone { why_not });
            }
        }
    }
    let members = context.cluster().members().borrow().clone();
    let nodes = hosts(&members, worlds, home(&members, &rows));
    Some(Situation {
        zones,
        rows: rows
            .into_iter()
            .map(|(name, row)| {
                let placed = Placed {
                    match_id: row.id,
                    owner: row.owner,
                    is_running: row.status == MatchStatus::Running,
                };
                (name, placed)
            })
            .collect(),
        nodes,
    })
}

/// The modules with which no zone may start now, each with the reason. A zone keeps the version that it starts with, so it waits until the
/// nodes have compiled the newest.
async fn unready(worlds: &Worlds, settings: &GameSettings) -> BTreeMap<String, String> {
    let zones = settings.worlds.values().flat_map(|world| world.zones.values());
    let modules: BTreeSet<&String> = zones.map(|zone| &zone.module).collect();
    let mut unready = BTreeMap::new();
    for module in modules {
        let why = match worlds.matches.version_for_new(module).await {
            Ok(served) => match worlds.matches.modules().resolve_newest(module).await {
                Ok(newest) if newest.row.digest != served.row.digest => "its newest version is being compiled".into(),
                Ok(_) | Err(_) => continue,
            },
            Err(refusal) => refusal.message,
        };
        unready.insert(module.clone(), why);
    }
    unready
}

fn warn_of_settings(settings: &GameSettings) {
    for (world, rules) in &settings.worlds {
        if rules.consistent == Some(false) {
            tracing::warn!(
                world,
                "`consistent = false` has no effect, since every world is restored as a whole"
            );
        }
        for zone in rules.strangers() {
            tracing::warn!(world, zone, "neighbours name a zone that this world does not have");
        }
    }
}

/// Chooses the region in which zones run. Suspected nodes still count, so that a suspicion alone does not move the zones.
fn home<'a>(members: &'a Members, rows: &BTreeMap<String, ZoneRow>) -> Option<&'a str> {
    let present = members
        .iter()
        .filter(|member| matches!(member.state, MemberState::Ready | MemberState::Suspect));
    let sites = present.filter_map(|member| {
        let is_there = |row: &&ZoneRow| row.owner.name.as_str() == member.peer.node.as_str();
        Some(Site {
            region: region_of(member)?,
            store_distance: store_distance_of(member),
            zones: rows.values().filter(is_there).count(),
        })
    });
    region::choose(&sites.collect::<Vec<_>>())
}

fn hosts(members: &Members, worlds: &Worlds, home: Option<&str>) -> BTreeMap<NodeName, Host> {
    let local = &worlds.context.local().name;
    members
        .iter()
        .filter_map(|member| {
            let takes_zones = match member.state {
                // It can neither start a zone nor hand one over.
                MemberState::Ready if member.facts.contains_key(rookery_cluster::facts::UNWRITABLE) => return None,
                MemberState::Ready => region_of(member).zip(home).is_none_or(|(region, home)| region == home),
                MemberState::Draining => false,
                // A suspected node may be dead: its zones stay, and it gets none.
                MemberState::Joining | MemberState::Leaving | MemberState::Suspect | MemberState::Dead => return None,
            };
            let name: NodeName = member.peer.node.as_str().parse().ok()?;
            let load = if name == *local {
                worlds.matches.executor().owned()
            } else {
                member.facts.get("load").and_then(|load| load.parse().ok()).unwrap_or(0)
            };
            let host = Host {
                generation: member.peer.generation,
                takes_zones,
                load,
            };
            Some((name, host))
        })
        .collect()
}

async fn perform(worlds: &Arc<Worlds>, order: Order) -> Input {
    match order {
        Order::Place { zone, on } => {
            let outcome = place(worlds, &zone, on.clone()).await;
            match &outcome {
                Ok(match_id) => tracing::info!(zone, target = %match_id, node = %on.name, "a zone was placed"),
                Err(why) => tracing::warn!(zone, node = %on.name, why, "a zone was not placed"),
            }
            let outcome = outcome.map(|_| ());
            Input::Placed { zone, outcome }
        }
        Order::Move {
            zone,
            match_id,
            from,
            to,
            cause,
        } => {
            let members = worlds.context.cluster().members().borrow().clone();
            let stays = members
                .ready()
                .any(|member| member.peer.node.as_str() == from.name.as_str());
            let cause = match cause {
                Cause::Drain if !stays => MoveCause::Drain,
                Cause::Drain | Cause::Uneven => MoveCause::Rebalance,
            };
            let moved = worlds.matches.move_match(match_id, Some(to.name.clone()), cause).await;
            let outcome = moved.map(|_| ()).map_err(|refusal| refusal.message);
            match &outcome {
                Ok(()) => {
                    tracing::info!(zone, target = %match_id, from = %from.name, to = %to.name, "a zone was moved");
                }
                Err(why) => {
                    tracing::warn!(zone, target = %match_id, from = %from.name, to = %to.name, why, "a zone was not moved");
                }
            }
            Input::Moved { zone, outcome }
        }
    }
}

/// Creates the zone's match. Its name is unique among live matches, so it exists once even if another node does the same.
async fn place(worlds: &Arc<Worlds>, name: &str, on: NodeLife) -> Result<MatchId, String> {
    // This node may have lost the leadership since the order was given.
    if worlds.leader.term().is_none() {
        return Err("another node leads now".into());
    }
    let settings = worlds.context.game_settings();
    let wanted = name
        .split_once('/')
        .and_then(|(world, zone)| settings.worlds.get(world)?.zones.get(zone))
        .ok_or("it is not in the configuration")?;
    let created = worlds
        .matches
        .create_zone(name.to_owned(), &wanted.module, params_of(wanted), on)
        .await;
    created.map_err(
        |refusal| match refusal.details.get("reason").and_then(|reason| reason.as_str()) {
            Some(reason) => format!("{}: {reason}", refusal.message),
            None => refusal.message,
        },
    )
}

/// Updates the leader's report of moving and failing zones, which other nodes ask for.
fn publish(worlds: &Worlds, placement: &Placement) {
    *worlds.report() = LeaderReport {
        moving: placement.moving().map(str::to_owned).collect(),
        failures: placement
            .failures()
            .map(|(zone, why)| (zone.to_owned(), why.to_owned()))
            .collect(),
    };
}

/// Counts the zones of all worlds by state. Only the leader does, so that the sum over all nodes is right.
fn count(worlds: &Worlds, situation: &Situation, placement: &Placement, sleeping: usize) {
    let mut counts = BTreeMap::from([(overview::ZoneStatus::Sleeping.as_str(), sleeping as u64)]);
    for zone in situation.zones.keys() {
        let runs = situation.rows.get(zone).is_some_and(|row| {
            let owner = situation.nodes.get(&row.owner.name);
            row.is_running && owner.is_some_and(|host| host.generation == row.owner.generation)
        });
        let state = if placement.is_moving(zone) {
            overview::ZoneStatus::Moving
        } else if runs {
            overview::ZoneStatus::Running
        } else {
            overview::ZoneStatus::Missing
        };
        *counts.entry(state.as_str()).or_default() += 1;
    }
    worlds.context.metrics().zones(&counts);
}

/// A short digest of the worlds in this node's configuration.
fn digest_of(worlds: &Worlds) -> String {
    let mut text = String::new();
    for (world, rules) in &worlds.context.config().worlds.by_name {
        for (zone, wanted) in &rules.zones {
            text += &format!("{world}/{zone} {} {}\n", wanted.module, wanted.params);
        }
    }
    let digest = ring::digest::digest(&ring::digest::SHA256, text.as_bytes());
    hex::encode(&digest.as_ref()[..8])
}

/// Warns when other nodes have other worlds in their configuration, once
/// for each change. The leader's worlds are placed, and any node may lead.
fn warn_of_others(worlds: &Worlds, digest: &str, differing: &mut Vec<NodeName>) {
    let members = worlds.context.cluster().members().borrow().clone();
    let others: Vec<NodeName> = members
        .ready()
        .filter(|member| member.facts.get(FACT).is_none_or(|fact| fact != digest))
        .filter_map(|member| member.peer.node.as_str().parse().ok())
        .filter(|name| *name != worlds.context.local().name)
        .collect();
    if others != *differing {
        if !others.is_empty() {
            let nodes: Vec<&str> = others.iter().map(NodeName::as_str).collect();
            tracing::warn!(
                nodes = nodes.join(", "),
                "these nodes have other worlds in their configuration: what the leader has is placed, each node serves its own"
            );
        }
        *differing = others;
    }
}
