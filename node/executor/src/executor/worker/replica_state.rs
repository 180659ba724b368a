//! The replication state that a worker keeps for a room with a replica on another node.

use std::time::Duration;

use rookery_protocol::NodeLife;
use tokio::sync::oneshot;

use crate::executor::callbacks::Callbacks;
use crate::executor::command::ControlCommand;
use crate::primary::{Pass, Primary};
use crate::room::Room;

/// A room's replication state, and the callers that wait for its first backup or for a move.
pub(super) struct Replicating {
    pub(super) primary: Primary,
    /// Notified when the match has its first backup. There can be several waiters, since both the creator and this node's scan for new
    /// matches may have started the match.
    pub(super) creators: Vec<oneshot::Sender<()>>,
    /// Notified when the match has moved to another node, with the time for which it was halted.
    pub(super) mover: Option<oneshot::Sender<Duration>>,
    /// An upgrade or freeze command that waits for the pending compare-and-swap on the match's row, because it needs to know the epoch.
    pub(super) after_swap: Option<ControlCommand>,
    /// The pause reason that was last sent to the players, and the match time at which the pause began.
    told: Option<(&'static str, u64)>,
    /// This match's current contribution to the metric of replication lag.
    pub(super) lag: u64,
}

impl Replicating {
    pub(super) fn new(room: &mut Room, backup: Option<NodeLife>) -> Box<Self> {
        Box::new(Self {
            primary: Primary::with_backup(room, backup),
            creators: Vec::new(),
            mover: None,
            after_swap: None,
            told: None,
            lag: 0,
        })
    }

    pub(super) fn waits_for(&self) -> Option<&'static str> {
        self.told.map(|(why, _)| why)
    }

    /// Cleans up after the match has left this node: removes its lag from the metric, and answers the caller that waits for its move.
    pub(super) fn removed(self, now_ms: u64, callbacks: &dyn Callbacks) {
        callbacks.lag_changed(-(self.lag as i64));
        if let (Some(mover), Some(yielded_ms)) = (self.mover, self.primary.yielded_ms()) {
            // Nobody may be waiting any more.
            let _ = mover.send(Duration::from_millis(now_ms.saturating_sub(yielded_ms)));
        }
    }

    /// Updates the lag metric and wakes waiting callers after a loop iteration. Returns whether the pause reason shown to players changed.
    pub(super) fn report(&mut self, pass: Pass, callbacks: &dyn Callbacks) -> bool {
        let (lag, now_ms) = (self.primary.lag(), pass.moment.now_ms);
        if lag != self.lag {
            callbacks.lag_changed(lag as i64 - std::mem::replace(&mut self.lag, lag) as i64);
        }
        if !self.primary.awaits_first_backup() {
            self.creators.clear();
        }
        if !self.primary.is_moving() {
            self.mover = None;
        }
        let why = self.primary.waits_for(pass.moment).map(|why| {
            // The swap that names a new backup is part of replacing the old one, unless the store is at fault.
            let is_store_well = callbacks.replication().is_store_up() && self.primary.machine().may_speak(pass.moment);
            if is_store_well { "backup" } else { why }
        });
        if why == self.waits_for() {
            return false;
        }
        let since_ms = self.told.map_or(now_ms, |(_, since_ms)| since_ms);
        self.told = why.map(|why| (why, since_ms));
        if why.is_none() {
            callbacks.waited_for_backup(Duration::from_millis(now_ms - since_ms));
        }
        true
    }
}
