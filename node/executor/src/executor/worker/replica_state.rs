//! What a worker keeps beside a room that has a copy on another node.

use std::time::Duration;

use rookery_protocol::NodeLife;
use tokio::sync::oneshot;

use crate::executor::callbacks::Callbacks;
use crate::executor::command::ControlCommand;
use crate::primary::{Pass, Primary};
use crate::room::Room;

/// A room's replication, and who waits for it.
pub(super) struct Replicating {
    pub(super) primary: Primary,
    /// Told when the first backup is there. The creator and this node's own search for new matches may both have started it.
    pub(super) creators: Vec<oneshot::Sender<()>>,
    /// Told when the match has moved.
    pub(super) mover: Option<oneshot::Sender<Duration>>,
    /// An upgrade or a freeze, which need to know the epoch.
    pub(super) after_swap: Option<ControlCommand>,
    /// What the players were told that the match waits for, and since when.
    told: Option<(&'static str, u64)>,
    /// What the metric has of this match.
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

    /// The match is not on this node any more.
    pub(super) fn removed(self, now_ms: u64, callbacks: &dyn Callbacks) {
        callbacks.lag_changed(-(self.lag as i64));
        if let (Some(mover), Some(yielded_ms)) = (self.mover, self.primary.yielded_ms()) {
            // Nobody may be waiting any more.
            let _ = mover.send(Duration::from_millis(now_ms.saturating_sub(yielded_ms)));
        }
    }

    /// Tells those who wait, and the metrics, what a pass has changed. Returns whether the players must be told something else.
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
