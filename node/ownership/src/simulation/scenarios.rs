//! Simulation scenarios with one fault each, which check what players notice of it.

use super::node::{MEMORY_MATCH, Running};
use super::world::{EARLY_MS, LONG_TERMS, POLL_MS, TERMS, World};
use crate::owner::{self, Owner, WaitsFor};
use crate::row::Configuration;
use crate::testing::Life;
use crate::watch::Terms;

/// The longest wait for an acknowledgement that counts as no interruption. A client learns an input's result with its next poll, so it
/// waits about two polls even without faults.
const NOTHING_MS: u64 = 400;

/// How long the lease of an owner and backup pair stays valid after a renewal was requested.
const PAIR_HOLDS_MS: u64 = TERMS.pair_lease_ms - TERMS.node.margin_ms;

/// Returns a cluster of three nodes without faults. Every match has a backup, except the one that is configured without.
fn calm() -> World {
    calm_with(3, TERMS)
}

fn calm_with(nodes: usize, terms: Terms) -> World {
    let fits =
        |world: World| (world.store.rows.len(), world.nodes.len(), world.terms) == (MEMORY_MATCH + 1, nodes, terms);
    let seed = (0..)
        .find(|seed| fits(World::new(*seed)))
        .expect("one in eighteen fits");
    let mut world = World::new(seed);
    world.is_faulty = false;
    world.saved_matches = 0;
    world.advance(5_000);
    let rows = &world.store.rows;
    assert!(
        rows[..MEMORY_MATCH]
            .iter()
            .all(|row| row.configuration.backup.is_some())
    );
    assert!(rows[MEMORY_MATCH].configuration.backup.is_none());
    world.forget_waits();
    world
}

impl World {
    fn forget_waits(&mut self) {
        for client in &mut self.clients {
            (client.longest_wait_ms, client.acknowledged_ms) = (0, self.now_ms);
        }
    }

    /// The longest time in which a client got no acknowledgement, up to now.
    fn longest_wait_ms(&self) -> u64 {
        let waits = self
            .clients
            .iter()
            .map(|client| client.longest_wait_ms.max(self.now_ms - client.acknowledged_ms));
        waits.max().unwrap_or(0)
    }

    fn owner(&self, index: usize) -> Life {
        self.store.rows[index].configuration.owner
    }

    fn stop_node(&mut self, (name, _): Life, how: Running, for_ms: u64) {
        let node = &mut self.nodes[usize::from(name)];
        (node.running, node.until_ms) = (how, self.now_ms + for_ms);
    }

    /// Whether any node may execute events of the match.
    fn is_executed(&self, index: usize) -> bool {
        let mut owners = self.nodes.iter().filter_map(|node| node.hosts[index].owner.as_ref());
        owners.any(Owner::may_execute)
    }

    fn changes(&self) -> u64 {
        self.store.rows.iter().map(|row| row.configuration.epoch).sum()
    }
}

#[test]
fn players_do_not_notice_an_outage_of_the_database() {
    let mut world = calm();
    let before = world.changes();
    world.store_away_until_ms = world.now_ms + PAIR_HOLDS_MS - 2 * TERMS.node.renew_every_ms;
    world.advance(3 * PAIR_HOLDS_MS);
    assert!(world.longest_wait_ms() < NOTHING_MS, "{} ms", world.longest_wait_ms());
    assert_eq!(world.changes(), before);
}

#[test]
fn a_match_whose_backup_dies_in_an_outage_of_the_database_waits_for_its_end() {
    let mut world = calm();
    let Configuration { owner, backup, .. } = world.store.rows[0].configuration.clone();
    world.store_away_until_ms = world.now_ms + 2_000;
    world.stop_node(backup.expect("it has one"), Running::No, u64::MAX / 2);
    world.advance(1_900);
    let node = &world.nodes[usize::from(owner.0)];
    let waits_for = |owner: &Owner<_, _>| owner.waits_for(node.moment(world.now_ms, 0));
    assert_eq!(node.hosts[0].owner.as_ref().and_then(waits_for), Some(WaitsFor::Backup));
    world.advance(3_000);
    assert_eq!(world.owner(0), owner);
    assert!(world.longest_wait_ms() < 3_500, "{} ms", world.longest_wait_ms());
}

#[test]
fn steps_of_the_databases_clock_take_nothing_from_anybody() {
    let mut world = calm();
    let before = world.changes();
    for hours in [1, -2, 3, -5, 24, -24] {
        world.store.clock_ahead_ms += hours * 3_600_000;
        world.advance(1_700);
    }
    assert!(world.longest_wait_ms() < NOTHING_MS, "{} ms", world.longest_wait_ms());
    assert_eq!(world.changes(), before);
}

#[test]
fn a_match_goes_on_when_its_node_is_killed() {
    let mut world = calm();
    let owner = world.owner(0);
    world.stop_node(owner, Running::No, u64::MAX / 2);
    world.advance(10_000);
    // The others take the node for dead after 1.5 s.
    assert!(world.longest_wait_ms() < 3_000, "{} ms", world.longest_wait_ms());
    assert!(world.store.rows.iter().all(|row| row.incarnation == 0 && !row.is_over));
}

#[test]
fn an_owner_that_was_suspended_finds_its_match_elsewhere() {
    let mut world = calm();
    let owner = world.owner(0);
    world.stop_node(owner, Running::Paused, 5_000);
    world.advance(10_000);
    assert_ne!(world.owner(0), owner);
    assert!(world.nodes[usize::from(owner.0)].hosts[0].owner.is_none());
    assert!(world.longest_wait_ms() < 3_000, "{} ms", world.longest_wait_ms());
}

#[test]
fn a_match_moves_from_node_to_node_without_a_pause() {
    let mut world = calm();
    for _ in 0..20 {
        let owner = world.owner(0);
        let to = world.nodes[(usize::from(owner.0) + 1) % world.nodes.len()].me;
        world
            .with_host(owner.0, 0, |host, moment, out| {
                host.step_owner(moment, owner::Input::Move(to), out)
            })
            .expect("nothing breaks an invariant");
        let paused_ms = (0..3_000).filter(|_| {
            world.advance(1);
            !world.is_executed(0)
        });
        // Four messages of at most 8 ms: to the next owner, to the database and back.
        let paused_ms = paused_ms.count();
        assert!(paused_ms <= 32, "{paused_ms} ms");
        assert_eq!(world.owner(0), to);
        assert_eq!(
            world.store.rows[0].configuration.backup,
            Some(owner),
            "it has a copy all the time"
        );
    }
    // A client may ask once while the match stands still, and once more to hear that it has moved.
    let longest_ms = NOTHING_MS + 2 * POLL_MS;
    assert!(world.longest_wait_ms() < longest_ms, "{} ms", world.longest_wait_ms());
}

#[test]
fn a_match_of_which_both_nodes_are_gone_is_lost_and_not_forgotten() {
    let mut world = calm();
    let configuration = world.store.rows[0].configuration.clone();
    for node in [configuration.owner].into_iter().chain(configuration.backup) {
        world.stop_node(node, Running::No, u64::MAX / 2);
    }
    world.advance(PAIR_HOLDS_MS - 2_000);
    assert!(!world.store.rows[0].is_over, "they may be alive");
    world.advance(TERMS.node.margin_ms + 6_000);
    assert!(world.store.rows[0].is_over);
}

#[test]
fn a_majority_does_not_wait_for_the_whole_lease_of_a_pair_that_is_gone() {
    let mut world = calm_with(5, LONG_TERMS);
    let configuration = world.store.rows[0].configuration.clone();
    for node in [configuration.owner].into_iter().chain(configuration.backup) {
        world.stop_node(node, Running::No, u64::MAX / 2);
    }
    world.advance(EARLY_MS);
    assert!(!world.store.rows[0].is_over, "they may be alive");
    world.advance(TERMS.node.margin_ms + 4_000);
    assert!(world.store.rows[0].is_over);
}
