//! Reads the table of node leases as a second failure detector beside gossip, since one node's view of the mesh proves nothing. While
//! anything is wrong, each node reads it about once a second. Otherwise the nodes take turns, so that the number of rows that a node reads
//! does not grow with the cluster.
//!
//! This is the driver. `concern` decides whether anything is wrong, `isolation` whether this node is cut off, and
//! `rookery_ownership::quorum` when it votes that another node is dead. `regions` decides which silent nodes may only be cut off, and
//! `silent` finds the matches that wait for nodes that are gone.

mod concern;
mod isolation;
mod regions;
mod silent;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rookery_base::beat;
use rookery_base::clock::boot_ms;
use rookery_boxed::boxed;
use rookery_config::Timing;
use rookery_gossip::MemberState;
use rookery_ownership::quorum::Witness;
use rookery_protocol::{NodeLife, NodeName};
use rookery_store::NodeLeaseRow;
use tokio::time::{Instant, sleep_until, timeout_at};

use self::concern::{Concern, Heard, Registered};
pub use self::isolation::Standing;
use self::isolation::{Isolation, Sighting};
use self::regions::{Regions, Resident};
pub use self::silent::{Silent, SilentNode};
use crate::facts::{LEASES_FINE, LEASES_OVERDUE, NODE_LEASES};
use crate::member::{LocalMember, life_of, may_answer};
use crate::turns::Turns;

/// How often the node leases are read while anything is wrong. In a large cluster the interval is [`READ_MS_PER_ROW`] for each row instead.
const READ_EVERY_MS: u64 = 1_000;
const READ_MS_PER_ROW: u64 = 10;
/// How often the node leases are read while takeovers wait to learn whether this node is cut off. It is also the minimum pause between
/// reads when members change.
const UNDECIDED_EVERY: Duration = Duration::from_millis(250);
/// How soon after a membership change the last read of the node leases is compared with gossip. Many changes share one comparison.
const COMPARE_WITHIN: Duration = Duration::from_millis(100);
/// How long a starting node may be without contact to any other before it logs a warning. In a large cluster it sees another node renew its
/// lease before its own first handshake ends.
const MET_WITHIN_MS: u64 = 5_000;
/// How often the matches of unresponsive nodes are counted for the metrics.
const COUNT_EVERY_MS: u64 = 5_000;
/// The safety margin that a witness (a node that vouches for another) waits beyond the time that it vouched for. Clocks differ, and what
/// was handed to the transport takes time to leave.
const MARGIN_MS: u64 = 2_000;
/// The most witnesses (nodes that can vouch for it) that a node names. While it cannot reach the database, it asks each every few seconds.
const WITNESSES_MAX: usize = 9;

/// This node's cached view of the table of node leases.
pub(super) struct Roll(Mutex<State>);

struct State {
    rows: Arc<Vec<NodeLeaseRow>>,
    read_ms: u64,
    /// Whether the last attempt to read the node leases succeeded.
    is_read: bool,
    /// The stopped node processes that no live match referred to at the last count.
    vacant: BTreeSet<NodeLife>,
    departures: u64,
    regions: Regions,
    isolation: Isolation,
    witness: Witness<NodeLife>,
}

impl Roll {
    pub(super) fn new(timing: &Timing) -> Self {
        let witness = Witness::new(timing.unsupported_ms(), MARGIN_MS);
        Self(Mutex::new(State {
            rows: Arc::default(),
            read_ms: 0,
            is_read: false,
            vacant: BTreeSet::new(),
            departures: 0,
            regions: Regions::default(),
            isolation: Isolation::default(),
            witness,
        }))
    }
}

#[boxed]
impl LocalMember {
    pub fn standing(&self) -> Standing {
        match self.hears(may_answer) {
            true => Standing::Connected,
            false => self.node_leases.0.lock().isolation.standing(),
        }
    }

    /// Whether this node may act on its opinion that another one is dead.
    pub fn trusts_view(&self) -> bool {
        !self.context.cluster().is_isolated() && matches!(self.standing(), Standing::Connected | Standing::Alone)
    }

    /// Whether at least one other member is alive and not suspected of having failed.
    pub fn hears_others(&self) -> bool {
        self.hears(|state| may_answer(state) && state != MemberState::Suspect)
    }

    fn hears(&self, counts: impl Fn(MemberState) -> bool) -> bool {
        let (members, me) = (
            self.context.cluster().members().borrow().clone(),
            self.context.local().name.as_str(),
        );
        members
            .iter()
            .any(|member| member.peer.node.as_str() != me && counts(member.state))
    }

    /// Whether any node may be failing, so that its matches may need another owner.
    pub fn suspects_failure(&self) -> bool {
        self.concern() == Concern::Failing
    }

    /// How many reads of the node leases lacked a process that the previous read had. It shut down cleanly, restarted, or was forgotten.
    pub fn departures(&self) -> u64 {
        self.node_leases.0.lock().departures
    }

    fn concern(&self) -> Concern {
        let members = self.context.cluster().members().borrow().clone();
        let heard = members.iter().filter_map(|member| {
            let (state, node_leases) = (member.state, member.facts.get(NODE_LEASES).map(String::as_str));
            Some((life_of(&member.peer)?, Heard { state, node_leases }))
        });
        let state = self.node_leases.0.lock();
        let rows = state.rows.iter().map(|row| (&row.life, self.registered(&state, row)));
        match state.is_read {
            true => concern::of(&rows.collect(), &heard.collect()),
            false => Concern::Failing,
        }
    }

    fn registered(&self, state: &State, row: &NodeLeaseRow) -> Registered {
        let timing = self.context.config().timing();
        Registered {
            is_overdue: row.silent_ms >= timing.overdue_after_ms(),
            has_report: row.report.is_some(),
            is_vacant: row.silent_ms >= timing.stopped_after_ms() && state.vacant.contains(&row.life),
        }
    }

    /// Publishes in gossip whether the node leases look healthy. If not, or if the read failed, the other nodes start reading them too.
    fn state_node_leases(&self, is_read: bool) {
        let is_fine = {
            let mut state = self.node_leases.0.lock();
            state.is_read = is_read;
            let mut rows = state.rows.iter().map(|row| self.registered(&state, row));
            is_read && rows.all(|row| !row.is_overdue || row.is_vacant)
        };
        let fact = if is_fine { LEASES_FINE } else { LEASES_OVERDUE };
        if let Err(error) = self.context.cluster().set_fact(NODE_LEASES, fact) {
            tracing::debug!(%error, "what the roll shows cannot be stated");
        }
    }

    /// Whether an unreachable node process has stopped renewing its lease, assuming that it has not renewed since the last read. Only a
    /// database statement can tell for sure.
    pub fn may_have_stopped(&self, life: &NodeLife) -> bool {
        let state = self.node_leases.0.lock();
        let row = state.rows.iter().find(|row| row.life == *life);
        let stopped_ms = self.context.config().timing().stopped_after_ms();
        row.is_none_or(|row| row.silent_ms + boot_ms().saturating_sub(state.read_ms) >= stopped_ms)
    }

    /// The node processes whose matches must not be marked as lost now, because their region may only be cut off.
    pub fn spared(&self) -> Vec<NodeLife> {
        let steady_ms = self.context.store().steady_for_ms();
        self.node_leases
            .0
            .lock()
            .regions
            .spared(steady_ms, &self.context.config().timing())
    }

    /// Chooses the witnesses (nodes that can vouch for this one) to name in the next lease renewal: this node itself, and live nodes spread
    /// over the table of node leases.
    pub fn choose_witnesses(&self) -> Vec<NodeName> {
        let (rows, me) = (Arc::clone(&self.node_leases.0.lock().rows), self.context.local());
        let stopped_ms = self.context.config().timing().stopped_after_ms();
        let is_able = |row: &&NodeLeaseRow| {
            let is_draining = self
                .find(&row.life.name)
                .is_some_and(|member| member.state == MemberState::Draining);
            let lives = row.silent_ms < stopped_ms || self.is_member(&row.life);
            row.life != *me && row.report.is_some() && lives && !is_draining
        };
        let mut others: Vec<&NodeName> = rows.iter().filter(is_able).map(|row| &row.life.name).collect();
        let after_me = others.partition_point(|name| **name < me.name);
        others.rotate_left(after_me);
        let count = others.len().min(WITNESSES_MAX - 1);
        let spread = (0..count).map(|index| others[index * others.len() / count]);
        std::iter::once(&me.name).chain(spread).cloned().collect()
    }

    /// Answers another node that cannot renew its lease and asks this one to vouch for it. Returns whether this node does.
    pub fn vouch(&self, life: &NodeLife, renewal: u64) -> bool {
        self.node_leases.0.lock().witness.vouch(boot_ms(), life, renewal)
    }

    /// Polls the table of node leases until the node stops.
    pub async fn watch_node_leases(self: Arc<Self>) {
        let mut members = self.context.cluster().members();
        let (mut stood, mut counted_ms, mut changes) = (Standing::Connected, 0, self.changes());
        let mut was_cut_off = false;
        // With a turn for each renewal, somebody sees that a row is overdue some seconds before its lease ends.
        let turn_every = Duration::from_millis(self.context.config().timing().node.renew_every_ms);
        let mut turns = Turns::new(turn_every);
        loop {
            let was_alone = !self.hears(may_answer);
            let rows = self.context.store().node_leases().await.ok().map(Arc::new);
            if let Some(rows) = &rows {
                let has_departed = self.take_node_leases(was_alone, rows);
                self.give_up_silent(rows).await;
                if has_departed || boot_ms() >= counted_ms + COUNT_EVERY_MS {
                    counted_ms = boot_ms();
                    self.count_silent(rows).await;
                }
            }
            self.state_node_leases(rows.is_some());
            let standing = self.standing();
            if std::mem::replace(&mut stood, standing) != standing {
                self.changed.send_replace(());
            }
            let is_cut_off =
                standing == Standing::CutOff && (self.is_joined() || self.context.now_ms() >= MET_WITHIN_MS);
            match (std::mem::replace(&mut was_cut_off, is_cut_off), is_cut_off) {
                (false, true) => {
                    tracing::warn!(
                        why = self.cut_off(),
                        "this node hears none of the nodes that the store shows alive: it takes no players"
                    )
                }
                (true, false) => tracing::info!("this node is not cut off any more"),
                (true, true) | (false, false) => {}
            }
            let pause =
                Duration::from_millis(READ_EVERY_MS.max(rows.map_or(0, |rows| rows.len() as u64 * READ_MS_PER_ROW)));
            let read_at = Instant::now();
            let is_decided = || matches!(self.standing(), Standing::Connected | Standing::Alone);
            while is_decided() && self.concern() == Concern::None && !turns.take(&self.context) {
                // Turns follow the wall clock, which may step meanwhile.
                let at_latest = beat::within(turn_every)
                    .deadline()
                    .min(Instant::now() + turns.due_in(&self.context));
                if timeout_at(at_latest, changes.next()).await.is_ok() {
                    beat::within(COMPARE_WITHIN).await;
                }
            }
            let wait = async {
                sleep_until(read_at + UNDECIDED_EVERY).await;
                if standing != Standing::Undecided {
                    let changed = members.wait_for(|members| {
                        (members.iter().filter(|member| may_answer(member.state)).count() > 1) == was_alone
                    });
                    let _ = changed.await;
                }
            };
            let _ = timeout_at(read_at + pause, wait).await;
            if self.hears(may_answer) {
                self.node_leases.0.lock().isolation = Isolation::default();
            }
        }
    }

    /// Updates the cached state from a new read of the node leases. Returns whether a node process has disappeared from the table.
    /// `was_alone` means that this node reached no other when it requested the rows.
    fn take_node_leases(&self, was_alone: bool, rows: &Arc<Vec<NodeLeaseRow>>) -> bool {
        let (now_ms, me, steady_ms) = (boot_ms(), self.context.local(), self.context.store().steady_for_ms());
        let mut state = self.node_leases.0.lock();
        let lives: BTreeSet<&NodeLife> = rows.iter().map(|row| &row.life).collect();
        let has_departed = state.rows.iter().any(|row| !lives.contains(&row.life));
        state.departures += u64::from(has_departed);
        (state.rows, state.read_ms) = (Arc::clone(rows), now_ms);
        let residents = rows.iter().filter_map(|row| {
            Some(Resident {
                life: row.life.clone(),
                region: row.report.as_ref()?.region.clone(),
                silent_ms: row.silent_ms,
            })
        });
        state
            .regions
            .read(now_ms, &self.context.config().timing(), residents.collect());
        let others = rows.iter().filter(|row| row.life != *me);
        state.witness.read(
            now_ms,
            others.map(|row| (row.life.clone(), row.renewal, row.votes.contains(&me.name))),
        );
        if was_alone {
            let sighting = |row: &NodeLeaseRow| Sighting {
                life: row.life.clone(),
                stamp: row.stamp,
                silent_ms: row.silent_ms.min(steady_ms),
                hears: row.report.as_ref().is_none_or(|report| report.hears),
            };
            let rows: Vec<Sighting> = rows.iter().map(sighting).collect();
            state.isolation.read(now_ms, me, &self.context.config().timing(), &rows);
        }
        has_departed
    }

    async fn give_up_silent(&self, rows: &[NodeLeaseRow]) {
        let (store, me) = (self.context.store(), &self.context.local().name);
        // After an outage of the store, those who live renew first.
        if store.steady_for_ms() < self.context.config().timing().stopped_after_ms() {
            return;
        }
        for NodeLeaseRow { life, .. } in rows.iter().filter(|row| row.awaits_vote_of(me)) {
            let renewal = self.node_leases.0.lock().witness.give_up(boot_ms(), life);
            if let Some(renewal) = renewal
                && let Ok(true) = store.give_up_node(life, renewal, me).await
            {
                tracing::warn!(node = %life.name, "a majority has given a silent node up: nobody waits for its leases any more");
            }
        }
    }

    async fn count_silent(&self, rows: &[NodeLeaseRow]) {
        let stopped = rows.iter().filter(|row| self.is_silent(row));
        let stopped: BTreeSet<&NodeLife> = stopped.map(|row| &row.life).collect();
        if let Ok(silent) = self.silent_among(rows).await {
            let is_named = |row: &NodeLeaseRow| silent.nodes.iter().any(|node| node.life == row.life);
            let vacant = rows.iter().filter(|row| stopped.contains(&row.life) && !is_named(row));
            self.node_leases.0.lock().vacant = vacant.map(|row| row.life.clone()).collect();
            let metrics = self.context.metrics();
            metrics.nodes_silent.set(silent.nodes.len() as i64);
            metrics
                .matches_stranded
                .set(silent.stranded.iter().map(|pair| pair.matches as i64).sum());
        }
    }
}
