//! Compares the statements that renew leases and change owners with their model, which replaces the database in the simulation of
//! `rookery_ownership`. Both get the same seeded histories, and must agree on every row after every round.
//!
//! The test advances time by backdating the nodes' rows. Jumps of the database's clock are tested in `succession.rs`.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rookery_config::Timing;
use rookery_ownership::quorum::Renewal;
use rookery_ownership::row::{NodeRow, Row, Swap};
use rookery_ownership::watch::{Terms, Watch};

use super::*;

suite! {
    the_statements_and_the_simulations_model_agree_on_who_owns_a_match,
    no_match_is_taken_before_its_lease_is_over_by_the_databases_clock,
}

const TIMING: Timing = Timing::SHORT;

/// How many database milliseconds stand for one millisecond of the model. That is far longer than a test history takes to run, so a lease
/// ends in the same model millisecond on any machine.
const SCALE: u64 = 300_000;

/// For how long a store must have seen a steady clock before it lets long leases end.
const STEADY_MS: u64 = 10_000;

const NAMES: [&str; 4] = ["a", "b", "c", "d"];
const ROUNDS: usize = 25;

/// What becomes of a match whose nodes are gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    /// Another node takes the match over when the lease expires.
    Saved,
    /// The match is lost when the lease expires.
    Named,
    /// Without a backup the match has no lease, and is lost when its owner has missed two renewals.
    Unnamed,
}

/// One random sequence of operations, applied to both the database and its model.
struct History<'a> {
    place: &'a Place,
    store: &'a mut Store,
    random: StdRng,
    now_ms: u64,
    nodes: Vec<NodeRow<NodeLife, NodeName>>,
    watch: Watch<NodeLife>,
    matches: Vec<(MatchId, Kind, Row<NodeLife>)>,
}

async fn the_statements_and_the_simulations_model_agree_on_who_owns_a_match(place: &Place) {
    let mut store = place.open().await;
    let mut claimed = BTreeSet::new();
    for seed in 0..rookery_features::scaled(4, 100) {
        println!("seed {seed}");
        let mut history = History::begin(place, &mut store, seed).await;
        for _ in 0..ROUNDS {
            history.create_matches().await;
            history.swap().await;
            history.renew_or_restart().await;
            history.vote().await;
            history.pass_time().await;
            claimed.extend(history.claim().await);
            history.compare().await;
        }
        for (id, _, row) in history.matches {
            store.finish_match(end_of(id, row.configuration.epoch)).await.unwrap();
        }
    }
    assert_eq!(claimed.len(), 6, "each kind, with a backup and without: {claimed:?}");
}

impl<'a> History<'a> {
    async fn begin(place: &'a Place, store: &'a mut Store, seed: u64) -> Self {
        let mut nodes = Vec::new();
        for called in NAMES {
            nodes.push(NodeRow::new(node(called, register(store, called).await), 0));
        }
        let terms = Terms {
            node: TIMING.node,
            pair_lease_ms: TIMING.pair_lease_ms,
        };
        Self {
            place,
            store,
            random: StdRng::seed_from_u64(seed),
            now_ms: 0,
            nodes,
            watch: Watch::new(terms),
            matches: Vec::new(),
        }
    }

    /// Picks a random owner and, half of the time, a backup.
    fn choose_nodes(&mut self) -> (NodeLife, Option<NodeLife>) {
        let owner = self.random.random_range(0..NAMES.len());
        let backup = (owner + self.random.random_range(1..NAMES.len())) % NAMES.len();
        let backup = self.random.random_bool(0.5).then(|| self.nodes[backup].life.clone());
        (self.nodes[owner].life.clone(), backup)
    }

    async fn create_matches(&mut self) {
        for kind in [Kind::Saved, Kind::Named, Kind::Unnamed] {
            let (id, (owner, backup)) = (match_id(), self.choose_nodes());
            let new = NewMatch {
                id,
                name: (kind == Kind::Named).then(|| format!("hall-{id}")),
                durability: match kind {
                    Kind::Saved => Durability::Stored,
                    Kind::Named | Kind::Unnamed => Durability::Replicated,
                },
                owner,
                backup,
                is_running: true,
                ..new_match()
            };
            self.store.create_match(new).await.unwrap();
            let row = Row {
                configuration: row(self.store, id).await.configuration,
                incarnation: 0,
                is_over: false,
            };
            self.matches.push((id, kind, row));
        }
    }

    /// Runs a compare-and-swap of owner and backup on random matches, live or ended. Half of the swaps expect a configuration that the row
    /// does not have.
    async fn swap(&mut self) {
        let mut swaps = Vec::new();
        for index in 0..self.matches.len() {
            if !self.random.random_bool(0.2) {
                continue;
            }
            let ((owner, backup), other) = (self.choose_nodes(), self.choose_nodes());
            let (id, _, row) = &mut self.matches[index];
            let mut from = row.configuration.clone();
            match self.random.random_range(0..8) {
                0 => from.epoch -= 1,
                1 => from.owner.generation -= 1,
                2 => from.owner = other.0,
                3 => from.backup = other.1,
                _ => {}
            }
            let to = from.next(owner, backup);
            let swap = Swap { from, to };
            row.swap(&swap);
            swaps.push((*id, swap));
        }
        let swaps: Vec<_> = swaps.iter().map(|(id, swap)| (*id, swap)).collect();
        self.store.swap_and_read(&swaps, &[]).await.unwrap();
    }

    /// Each node renews its lease, starts again, gets a renewal that comes too late, or stays silent.
    async fn renew_or_restart(&mut self) {
        for (index, called) in NAMES.into_iter().enumerate() {
            let (life, number) = (self.nodes[index].life.clone(), self.nodes[index].renewal.number);
            match self.random.random_range(0..16) {
                0 | 1 => self.renew(index, life, number + 1).await,
                2 => self.renew(index, life, number).await,
                3 => self.renew(index, node(called, life.generation - 1), number + 1).await,
                4 => self.nodes[index] = NodeRow::new(node(called, register(self.store, called).await), self.now_ms),
                _ => {}
            }
        }
    }

    async fn renew(&mut self, index: usize, life: NodeLife, number: u64) {
        let witnesses = NAMES.map(name).into();
        let renewal = Renewal { number, witnesses };
        let renewed = self.store.renew_and_report(&life, 0, renewal.clone(), true).await;
        let is_renewed = self.nodes[index].renew(&life, renewal, self.now_ms);
        assert_eq!(renewed.unwrap() == Renewed::Done, is_renewed, "{life:?}, {number}");
    }

    /// Has every node vote to give up the nodes that have been silent for `TIMING.unsupported_ms()`. Some votes refer to an earlier
    /// renewal.
    async fn vote(&mut self) {
        let is_silent = |stamp: u64| stamp + TIMING.unsupported_ms() <= self.now_ms;
        for row in self.nodes.iter_mut().filter(|row| is_silent(row.stamp)) {
            for witness in NAMES.map(name) {
                let (life, is_late) = (row.life.clone(), self.random.random_bool(0.6));
                let renewal = row.renewal.number.saturating_sub(is_late.into());
                self.store.give_up_node(&life, renewal, &witness).await.unwrap();
                row.give_up(&life, renewal, witness);
            }
        }
    }

    /// Advances time to the millisecond in which one of a node's leases or timeouts expires, or to the millisecond before.
    async fn pass_time(&mut self) {
        const AGE: Sql = Sql::both("update nodes set renewed_at = renewed_at - $1, given_up_at = given_up_at - $1");
        let terms_ms = [TIMING.stopped_after_ms(), TIMING.node.lasts_ms, TIMING.pair_lease_ms];
        let ends = self.nodes.iter().flat_map(|row| terms_ms.map(|ms| row.stamp + ms));
        let ends: Vec<u64> = ends
            .flat_map(|ms| [ms - 1, ms])
            .filter(|ms| *ms > self.now_ms)
            .collect();
        let until_ms = *ends.choose(&mut self.random).expect("a node has just renewed its row");
        let by = args![(until_ms - self.now_ms) * SCALE];
        let aged = self.store.write(async |transaction| transaction.change(&AGE, by).await);
        aged.await.unwrap();
        self.read_nodes();
        while self.now_ms < until_ms {
            self.now_ms = until_ms.min(self.now_ms + 1_000);
            self.read_nodes();
        }
    }

    fn read_nodes(&mut self) {
        let stamps = self.nodes.iter().map(|row| (row.life.clone(), row.stamp));
        self.watch.read(self.now_ms, stamps);
        for row in self.nodes.iter().filter(|row| row.is_given_up()) {
            self.watch.given_up(&row.life);
        }
    }

    /// Has one node renew its lease and claim the orphaned matches that it may. Returns each such match's kind, and whether it had a
    /// backup.
    async fn claim(&mut self) -> Vec<(Kind, bool)> {
        let index = self.random.random_range(0..NAMES.len());
        let (me, number) = (self.nodes[index].life.clone(), self.nodes[index].renewal.number);
        self.renew(index, me.clone(), number + 1).await;
        self.read_nodes();
        self.claim_in_the_database(&me).await;

        let mut claimed = Vec::new();
        let stamp_of = |life: &NodeLife| self.nodes.iter().find(|row| row.life == *life).map(|row| row.stamp);
        for (_, kind, row) in &mut self.matches {
            let verdict = self.watch.verdict(row).filter(|_| *kind == Kind::Unnamed);
            let claim = verdict.or_else(|| self.watch.claim(&me, row, *kind == Kind::Saved));
            if let Some(claim) = claim.filter(|claim| claim.from.owner != me) {
                row.claim(&claim, stamp_of);
                // The database takes an epoch of its own to remove the backup.
                row.configuration.epoch += u64::from(claim.from.backup.is_some());
                claimed.push((*kind, claim.from.backup.is_some()));
            }
        }
        claimed
    }

    /// Makes the database calls of a node that looks for matches without an owner. Repeats them if the store stopped trusting the
    /// database's clock meanwhile.
    async fn claim_in_the_database(&mut self, me: &NodeLife) {
        let (lease_ms, stopped_ms) = (TIMING.node.lasts_ms * SCALE, TIMING.stopped_after_ms() * SCALE);
        let live = self.matches.iter().map(|(_, _, row)| row).filter(|row| !row.is_over);
        let owners: BTreeSet<NodeLife> = live.map(|row| row.configuration.owner.clone()).collect();
        loop {
            let steady_ms = self.steady_ms().await;
            let store = &*self.store;
            store
                .dissolve_dead_pairs_except(TIMING.pair_lease_ms * SCALE, &[])
                .await
                .unwrap();
            store.lose_unleased_except(lease_ms, &[]).await.unwrap();
            for owner in &owners {
                store.write_off(owner, stopped_ms, me, 1_000).await.unwrap();
            }
            for taken in store.take_over_unleased(me, lease_ms, 1_000).await.unwrap() {
                let started = store.set_running(taken.id, taken.configuration.epoch, me).await;
                assert_eq!(started.unwrap(), Cas::Done);
            }
            if store.steady_for_ms() >= steady_ms {
                return;
            }
        }
    }

    /// Waits until the store trusts the database's clock, and returns how long that clock has been steady.
    async fn steady_ms(&mut self) -> u64 {
        loop {
            // If the machine's clock was set, the store would keep every pair for a whole lease.
            if self.store.clock_steps_total() > 0 {
                *self.store = self.place.open().await;
            }
            match self.store.steady_for_ms() {
                steady_ms @ STEADY_MS.. => return steady_ms,
                _ => tokio::time::sleep(Duration::from_millis(100)).await,
            }
        }
    }

    async fn compare(&self) {
        let ids: Vec<MatchId> = self.matches.iter().map(|(id, ..)| *id).collect();
        let rows = self.store.read_matches(&ids).await.unwrap();
        for (id, kind, model) in &self.matches {
            let row = &rows[id];
            assert_eq!(
                row.status.is_live().then_some((&row.configuration, row.incarnation)),
                (!model.is_over).then_some((&model.configuration, model.incarnation)),
                "the database and the model differ on a match of kind {kind:?} at {} ms, with {:?}",
                self.now_ms,
                self.nodes
            );
        }
    }
}

/// Uses real time, because the scaled model histories cannot detect a statement that acts a few database milliseconds early.
async fn no_match_is_taken_before_its_lease_is_over_by_the_databases_clock(place: &Place) {
    const LEASE_MS: u64 = 1_000;
    let store = place.open().await;
    while store.steady_for_ms() < LEASE_MS {
        store.ping().await.unwrap();
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let b = node("b", register(&store, "b").await);
    let a = node("a", register(&store, "a").await);
    let mut ids = Vec::new();
    for backup in [None, Some(b.clone())] {
        let new = NewMatch {
            durability: Durability::Stored,
            owner: a.clone(),
            backup,
            is_running: true,
            ..new_match()
        };
        ids.push(store.create_match(new).await.unwrap().id);
    }
    let began = Instant::now();
    loop {
        store.dissolve_dead_pairs_except(LEASE_MS, &[]).await.unwrap();
        store.take_over_unleased(&b, LEASE_MS, 10).await.unwrap();
        let rows = store.read_matches(&ids).await.unwrap();
        let kept = rows.values().filter(|row| row.configuration.epoch == 1).count();
        let silent_ms = store.read_node(&a.name).await.unwrap().unwrap().silent_ms;
        assert!(kept == ids.len() || silent_ms >= LEASE_MS, "taken after {silent_ms} ms");
        if kept == 0 {
            return;
        }
        assert!(began.elapsed() < Duration::from_secs(60), "the lease does not end");
        tokio::time::sleep(Duration::from_millis(25)).await;
    }
}
