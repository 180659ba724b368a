//! Blocks a node's statements while it may be connected to a different database than before, as after a failover, and counts acknowledged
//! commits.
//!
//! Each connection slot has a counter in the table `write_marks`, which every writing transaction increments with its `commit`. A stored
//! counter below the count kept here proves that the database has lost writes. The gate only detects and blocks: the caller of
//! [`Gate::enroll`] decides what to do.
//!
//! Invariant: once a connection has reached another server, only work within [`inspecting`] runs until the gate is opened again.

use std::collections::BTreeSet;
use std::sync::OnceLock;

use parking_lot::Mutex;
use rookery_base::clock::boot_ms;
use rookery_boxed::boxed;
use tokio::sync::{Notify, watch};

use crate::StoreError;

/// The error code that the SQL function `raise_mark` returns when the stored commit counter is behind the node's, which means lost writes.
pub(crate) const MARK_BEHIND: &str = "RK001";

/// An SQL expression that uniquely identifies one database in one run of a PostgreSQL server. Any role may evaluate it.
macro_rules! instance {
    () => {
        "(select (extract(epoch from pg_postmaster_start_time()) * 1000000)::bigint + oid::bigint
          from pg_database where datname = current_database())"
    };
}
pub(crate) use instance;

tokio::task_local! {
    static INSPECTING: ();
}

/// Runs `work` so that its statements bypass the failover gate, whatever its state, and increment no commit counter.
pub fn inspecting<F: Future>(work: F) -> impl Future<Output = F::Output> {
    INSPECTING.scope((), work)
}

pub fn is_inspecting() -> bool {
    INSPECTING.try_with(|()| ()).is_ok()
}

/// The state of the failover gate: whether statements run, wait or fail.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Passage {
    #[default]
    Open,
    /// Statements wait until the database has been inspected.
    Held,
    /// Statements fail at once. The text completes the sentence "the store …".
    Refused(&'static str),
}

/// Whether a statement outside a transaction increments the commit counter that detects lost writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Counting {
    /// The statement is not counted, because losing its write is harmless or is detected in another way.
    Uncounted,
    /// The statement is counted. It must return the rows that it writes.
    Counted,
}

#[derive(Debug, Default)]
struct State {
    passage: Passage,
    doubts: u64,
    /// When a change of server or a loss of writes was last suspected, by [`boot_ms`].
    doubted_ms: Option<u64>,
    instance: i64,
    /// The current generation of connections. Connections of an earlier generation are closed.
    round: u64,
    shunned: BTreeSet<i64>,
}

/// The commits that the database has acknowledged to this process.
#[derive(Debug, Clone, Default)]
pub struct Acknowledged {
    /// The number of acknowledged commits of each connection slot.
    pub counts: Vec<u64>,
    /// When the last commit was acknowledged, by [`boot_ms`].
    pub last_ms: u64,
}

#[derive(Debug, Default)]
pub struct Gate {
    /// The node's name and generation as SQL text. They are the first arguments of the SQL function `raise_mark`.
    writer: OnceLock<String>,
    acknowledged: Mutex<Acknowledged>,
    state: watch::Sender<State>,
    bell: Notify,
}

#[boxed]
impl Gate {
    /// Starts counting commits under this node's name and generation. Until this is called, the gate never closes.
    pub fn enroll(&self, node: &str, generation: u64) {
        let node = node.replace('\'', "''");
        self.writer.get_or_init(|| format!("'{node}', {generation}"));
    }

    pub fn is_enrolled(&self) -> bool {
        self.writer.get().is_some()
    }

    pub fn acknowledged(&self) -> Acknowledged {
        self.acknowledged.lock().clone()
    }

    pub fn passage(&self) -> Passage {
        self.state.borrow().passage
    }

    /// The id of the database and server run that a connection reached last.
    pub fn instance(&self) -> i64 {
        self.state.borrow().instance
    }

    /// Reports a suspected change of server or loss of writes: blocks statements, and requests an inspection of the database.
    pub fn doubt(&self) {
        self.state.send_modify(|state| self.doubt_in(state));
    }

    /// How often a change of server or a loss of writes has been suspected. An inspection clears only the suspicions from before it began.
    pub fn doubts(&self) -> u64 {
        self.state.borrow().doubts
    }

    /// How long ago a connection last reached another server, or writes were found missing.
    pub fn doubted_ago_ms(&self) -> Option<u64> {
        let doubted_ms = self.state.borrow().doubted_ms;
        doubted_ms.map(|doubted_ms| boot_ms().saturating_sub(doubted_ms))
    }

    /// Lets statements run again, unless a new suspicion has arisen since `doubts` was read from `Gate::doubts`.
    pub fn open(&self, doubts: u64) {
        self.state.send_if_modified(|state| {
            state.doubts == doubts && std::mem::replace(&mut state.passage, Passage::Open) != Passage::Open
        });
    }

    pub fn refuse(&self, why: &'static str) {
        self.state.send_modify(|state| state.passage = Passage::Refused(why));
    }

    /// Closes all connections, and makes new ones avoid this server instance if any other is available.
    pub fn shun(&self, instance: i64) {
        self.state.send_modify(|state| {
            state.shunned.insert(instance);
            state.round += 1;
        });
    }

    /// Closes all connections, and makes new ones prefer this server instance to the current one.
    pub(crate) fn prefer(&self, instance: i64) {
        self.state.send_modify(|state| {
            state.shunned.insert(state.instance);
            state.shunned.remove(&instance);
            state.round += 1;
            self.doubt_in(state);
        });
    }

    /// Closes all connections, so that a host is chosen afresh.
    pub fn reconnect(&self) {
        self.state.send_modify(|state| state.round += 1);
    }

    /// Requests an inspection of the database without blocking statements.
    pub fn ring(&self) {
        self.bell.notify_one();
    }

    pub async fn rung(&self) {
        self.bell.notified().await;
    }

    /// Waits while the gate blocks statements. Fails if the gate refuses them.
    pub(crate) async fn pass(&self) -> Result<(), StoreError> {
        if self.admits() {
            return Ok(());
        }
        let mut states = self.state.subscribe();
        let state = states.wait_for(|state| state.passage != Passage::Held).await;
        match state.expect("the gate is the sender").passage {
            Passage::Refused(why) => Err(StoreError::away(why)),
            Passage::Open | Passage::Held => Ok(()),
        }
    }

    pub(crate) fn admits(&self) -> bool {
        self.passage() == Passage::Open || is_inspecting()
    }

    pub(crate) fn round(&self) -> u64 {
        self.state.borrow().round
    }

    pub(crate) fn shuns(&self, instance: i64) -> bool {
        let state = self.state.borrow();
        state.shunned.contains(&instance) && (state.instance, state.passage) != (instance, Passage::Open)
    }

    /// Records that a connection has reached this server instance, and returns the connection's generation. A change of instance blocks
    /// statements until it is inspected.
    pub(crate) fn reach(&self, instance: i64) -> u64 {
        let mut round = 0;
        self.state.send_if_modified(|state| {
            let is_other = std::mem::replace(&mut state.instance, instance) != instance;
            if is_other {
                state.round += 1;
                self.doubt_in(state);
            }
            round = state.round;
            is_other
        });
        round
    }

    /// Returns the SQL that increments this connection slot's commit counter and commits. That SQL returns the new count if the transaction
    /// wrote. `None` if commits are not being counted.
    pub(crate) fn counted_commit(&self, slot: usize) -> Option<String> {
        let (writer, count) = self.counter(slot)?;
        Some(format!("select raise_mark({writer}, {slot}, {count}); commit"))
    }

    /// Wraps a statement so that it also increments this connection slot's commit counter. The statement must return the rows that it
    /// writes, and each row then has the new count as `raised`. Also returns the extra argument to bind after the `given` ones. `None` if
    /// commits are not being counted.
    pub(crate) fn counted_statement(&self, slot: usize, sql: &str, given: usize) -> Option<(String, u64)> {
        let ((writer, count), next) = (self.counter(slot)?, given + 1);
        let raised = format!("(select raise_mark({writer}, {slot}, ${next})) as raised");
        Some((
            format!("with written as ({sql}) select *, {raised} from written"),
            count,
        ))
    }

    fn counter(&self, slot: usize) -> Option<(&str, u64)> {
        let writer = self.writer.get().filter(|_| !is_inspecting())?;
        Some((writer, self.acknowledged.lock().counts.get(slot).copied().unwrap_or(0)))
    }

    pub(crate) fn count(&self, slot: usize, commits: u64) {
        let Acknowledged { counts, last_ms } = &mut *self.acknowledged.lock();
        counts.resize(counts.len().max(slot + 1), 0);
        counts[slot] = commits;
        *last_ms = boot_ms();
    }

    fn doubt_in(&self, state: &mut State) {
        if self.is_enrolled() {
            state.doubts += 1;
            state.doubted_ms = Some(boot_ms());
            if state.passage == Passage::Open {
                state.passage = Passage::Held;
            }
            self.ring();
        }
    }
}
