//! The state machine of one match's owner. It sends executed events to the backup, clears their outputs for sending once the backup has
//! them, and replaces a backup that is slow or dead.
//!
//! It executes nothing itself. The driver passes in the records of executed events in batches, and holds back each event's outputs,
//! acknowledgements and effects until the event is cleared (`Effect::Release`).
//!
//! Invariant: whichever backup the match's row may name has every cleared event. While a compare-and-swap is unanswered, the row may name
//! the old backup or the new one. So the new one must have all cleared events before the swap is requested, and from then on no event is
//! cleared that either of them lacks.

#![deny(clippy::disallowed_methods)]

mod change;
mod follower;
mod log;

use self::change::{Moving, Pending};
use self::follower::{Follower, Overdue};
use self::log::Log;
use crate::breaks::{Break, is_broken};
use crate::lease::Moment;
use crate::message::{Answer, Batch, ToOwner};
use crate::row::{Configuration, Row, Swap};

/// How many executed events may await clearance for sending before the match pauses. `AHEAD_BYTES_MAX` bounds their records' size.
pub const AHEAD_EVENTS_MAX: u64 = 256;
pub const AHEAD_BYTES_MAX: u64 = 1 << 20;

/// The maximum size of the records kept for a backup that is catching up. Beyond it, a backup that has no snapshot yet is sent a newer one,
/// and any other is given up.
const CATCH_UP_BYTES_MAX: u64 = 8 << 20;

/// The minimum time between two reads of the match's row that a backup's refusals trigger.
const READ_AGAIN_MS: u64 = 500;

/// An input of the owner's state machine. `N` identifies one run of a node process, and `R` is a batch of records that is cheap to clone.
#[derive(Debug, Clone)]
pub enum Input<N, R> {
    /// The match has executed `events` events, whose records take `bytes`. Send it once for a whole iteration of the worker's loop.
    Executed { events: u32, bytes: usize, records: R },
    /// An answer of a backup.
    Answer { from: N, answer: ToOwner },
    /// The match's database row (`None` if there is none), after a compare-and-swap or a read.
    Row(Option<Row<N>>),
    /// The node that shall become the backup, asked for by [`Effect::FindBackup`]; none if there is no other node.
    Found(Option<N>),
    /// The cluster considers this node process dead.
    Gone(N),
    /// The connection to this node was lost and is back: what was sent last may not have arrived.
    Reconnected(N),
    /// Send the backup a new snapshot, because replaying the events since its last one would take too long.
    Refresh,
    /// Move the match to this node.
    Move(N),
    /// Make the given node the backup, in place of one that still works. Ignored while another change is in progress.
    Replace(N),
    /// The time of [`Owner::next_wake_ms`] was reached, or the lease holds again.
    Wake,
}

/// What the driver must do, in this order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect<N, R> {
    Append {
        to: N,
        epoch: u64,
        batch: Batch<R>,
    },
    /// Take a snapshot of the match before it executes anything more, and send it to `to`.
    SendImage {
        to: N,
        epoch: u64,
        at: u64,
    },
    /// Tell the backup to take over.
    Yield {
        to: N,
        epoch: u64,
        last: u64,
    },
    /// Swap roles with the backup `to`: keep the match's current state as a backup copy under the next epoch, then tell `to` to take over.
    Exchange {
        to: N,
        epoch: u64,
        last: u64,
    },
    /// The outputs of all events up to `up_to` are cleared for sending.
    Clear {
        up_to: u64,
    },
    /// Run this compare-and-swap on the match's row, and feed the resulting row back as an input.
    Swap(Swap<N>),
    ReadRow,
    /// Choose a node to become the backup, other than `except`.
    FindBackup {
        except: Option<N>,
    },
    /// The match was not moved, and continues here.
    Stayed,
    /// The match has another owner, or is over: drop it. It sends nothing more.
    Stop,
}

/// Whether a match keeps a backup besides its owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Keeps {
    /// The match keeps a backup whenever another node is available.
    Backup,
    /// The match keeps no backup. It gets one only temporarily, to be moved.
    Nothing,
}

/// What a match's outputs are waiting for while it is stalled for its players.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WaitsFor {
    /// The match waits for a new backup to replace a slow or dead one. The new node reads the match's row first, so a database outage
    /// delays this.
    Backup,
    /// The match waits for the database to answer a compare-and-swap, or to renew the node's lease.
    Database,
}

/// The state machine of one match's owner. `N` identifies a node process, and `R` is a batch of records.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Owner<N, R> {
    configuration: Configuration<N>,
    pending: Option<Pending<N>>,
    /// The backup that the row names.
    backup: Option<Follower<N>>,
    /// The node that is catching up to become the next backup.
    candidate: Option<Follower<N>>,
    log: Log<R>,
    cleared: u64,
    keeps: Keeps,
    moving: Option<Moving<N>>,
    seek_ms: u64,
    read_ms: u64,
    is_stopped: bool,
}

impl<N: Clone + PartialEq, R: Clone> Owner<N, R> {
    /// Creates the state machine for a match whose row says that it runs here. `executed` is the number of the last event: 0 for a new
    /// match, and the one from [`Promoted`](crate::backup::Promoted) after a take-over. The first input must be [`Input::Wake`], which
    /// clears all events up to then for sending again, for clients that have not received their outputs.
    pub fn new(configuration: Configuration<N>, executed: u64, keeps: Keeps) -> Self {
        let epoch = configuration.epoch;
        let backup = configuration.backup.clone();
        Self {
            backup: backup.map(|node| Follower::with(node, epoch, executed)),
            configuration,
            pending: None,
            candidate: None,
            log: Log::after(executed),
            cleared: 0,
            keeps,
            moving: None,
            seek_ms: 0,
            read_ms: 0,
            is_stopped: false,
        }
    }

    pub fn configuration(&self) -> &Configuration<N> {
        &self.configuration
    }

    /// Whether the match would be lost with this node, although it should have a backup.
    pub fn is_degraded(&self) -> bool {
        self.keeps == Keeps::Backup && self.backup.as_ref().is_none_or(Follower::is_lost)
    }

    /// Whether a compare-and-swap on the match's row is unanswered, so that the row may have this epoch or the next.
    pub fn is_swapping(&self) -> bool {
        self.pending.is_some()
    }

    /// Whether the match may execute events. If not, its inputs wait.
    pub fn may_execute(&self) -> bool {
        let yields = |moving: &Moving<N>| moving.yields_until_ms.is_some();
        !self.is_stopped
            && !self.moving.as_ref().is_some_and(yields)
            && self.log.up_to() - self.cleared < AHEAD_EVENTS_MAX
            && self.log.bytes_since(self.cleared) < AHEAD_BYTES_MAX
    }

    /// Whether the match may send anything now, even outputs that were cleared earlier. Check it right before sending.
    pub fn may_speak(&self, moment: Moment) -> bool {
        let may_be = self.pending.iter().map(|pending| &pending.to);
        let mut configurations = may_be.chain([&self.configuration]);
        !self.is_stopped && configurations.all(|configuration| moment.holds_for(configuration))
    }

    /// What the outputs that are not yet cleared for sending are waiting for. `None` if there are none, or they only await a working
    /// backup's acknowledgement.
    pub fn waits_for(&self, moment: Moment) -> Option<WaitsFor> {
        if self.is_stopped || self.cleared == self.log.up_to() {
            None
        } else if !self.may_speak(moment) || self.pending.is_some() {
            Some(WaitsFor::Database)
        } else {
            let is_lost = self.backup.as_ref().is_some_and(Follower::is_lost);
            is_lost.then_some(WaitsFor::Backup)
        }
    }

    /// When [`Input::Wake`] is due, if nothing comes before.
    pub fn next_wake_ms(&self) -> Option<u64> {
        if self.is_stopped {
            return None;
        }
        let followers = self.backup.iter().chain(&self.candidate);
        let overdue = followers.filter_map(|follower| follower.due_ms);
        let pending = self.pending.as_ref().map(|pending| pending.again_ms);
        let yields = self.moving.as_ref().and_then(|moving| moving.yields_until_ms);
        let seeks = self.pending.is_none() && self.candidate.is_none() && self.moving.is_none() && self.is_degraded();
        let seek = seeks.then_some(self.seek_ms);
        overdue.chain(pending).chain(yields).chain(seek).min()
    }

    /// Applies one input, and appends the effects to perform to `out`.
    pub fn step(&mut self, moment: Moment, input: Input<N, R>, out: &mut Vec<Effect<N, R>>) {
        if self.is_stopped {
            return;
        }
        let now_ms = moment.now_ms;
        match input {
            Input::Executed { events, bytes, records } => self.executed(now_ms, events, bytes, records, out),
            Input::Answer { from, answer } => self.answered(now_ms, &from, answer, out),
            Input::Row(row) => self.read(now_ms, row, out),
            Input::Found(node) => self.found(now_ms, node, out),
            Input::Gone(node) => {
                let followers = self.backup.iter_mut().chain(&mut self.candidate);
                followers
                    .filter(|follower| follower.node == node)
                    .for_each(Follower::give_up);
            }
            Input::Reconnected(node) => self.check_followers(now_ms, Some(&node), out),
            Input::Refresh => self.refresh(out),
            Input::Move(to) => self.start_move(to, out),
            Input::Replace(node) => self.replace(now_ms, node, out),
            Input::Wake => self.check_followers(now_ms, None, out),
        }
        if !self.is_stopped {
            self.decide(now_ms, out);
            self.clear(moment, out);
        }
    }

    fn executed(&mut self, now_ms: u64, events: u32, bytes: usize, records: R, out: &mut Vec<Effect<N, R>>) {
        let after = self.log.up_to();
        self.log.push(events, bytes, records);
        for follower in self.backup.iter_mut().chain(&mut self.candidate) {
            let is_behind = self.log.bytes_since(follower.keeps_from()) > CATCH_UP_BYTES_MAX;
            match follower.has {
                Some(_) if is_behind => follower.give_up(),
                Some(_) => append(follower, now_ms, &self.log, after, out),
                None if is_behind => send_image(follower, &self.log, out),
                None => {}
            }
        }
    }

    fn answered(&mut self, now_ms: u64, from: &N, ToOwner { epoch, answer }: ToOwner, out: &mut Vec<Effect<N, R>>) {
        let mut followers = self.backup.iter_mut().chain(&mut self.candidate);
        let Some(follower) = followers.find(|follower| follower.node == *from && follower.epoch == epoch) else {
            return;
        };
        match answer {
            Answer::Has { up_to, image } => {
                if follower.acknowledged(now_ms, up_to, image, self.log.up_to()) {
                    append(follower, now_ms, &self.log, up_to, out);
                }
            }
            Answer::Lacks { after } => {
                if let Overdue::Resend(after) = follower.misses(after) {
                    append(follower, now_ms, &self.log, after, out);
                }
            }
            Answer::Refused => {
                // A node that has no room for a new copy refuses it, too.
                if follower.has.is_none() {
                    follower.give_up();
                }
                if now_ms >= self.read_ms {
                    self.read_ms = now_ms + READ_AGAIN_MS;
                    out.push(Effect::ReadRow);
                }
            }
        }
    }

    fn check_followers(&mut self, now_ms: u64, reconnected: Option<&N>, out: &mut Vec<Effect<N, R>>) {
        for follower in self.backup.iter_mut().chain(&mut self.candidate) {
            if let Overdue::Resend(after) = follower.check(now_ms, reconnected == Some(&follower.node)) {
                append(follower, now_ms, &self.log, after, out);
            }
        }
    }

    /// Shifts all stored times so that `now_ms` becomes time 0.
    #[cfg(test)]
    pub(crate) fn rebase(&mut self, now_ms: u64) {
        let followers = self.backup.iter_mut().chain(&mut self.candidate);
        let overdue = followers.filter_map(|follower| follower.due_ms.as_mut());
        let pending = self.pending.iter_mut().map(|pending| &mut pending.again_ms);
        let yields = self
            .moving
            .iter_mut()
            .filter_map(|moving| moving.yields_until_ms.as_mut());
        let times = overdue.chain(pending).chain(yields);
        for time_ms in times.chain([&mut self.seek_ms, &mut self.read_ms]) {
            *time_ms = time_ms.saturating_sub(now_ms);
        }
    }

    fn clear(&mut self, moment: Moment, out: &mut Vec<Effect<N, R>>) {
        let mut up_to = self.log.up_to();
        let mut keep_from = up_to;
        if let Some(backup) = &self.backup {
            keep_from = keep_from.min(backup.keeps_from());
            up_to = up_to.min(backup.has.unwrap_or(0));
        }
        if let Some(candidate) = &self.candidate {
            keep_from = keep_from.min(candidate.keeps_from());
            if candidate.is_close {
                up_to = up_to.min(candidate.has.unwrap_or(0));
            }
        }
        if is_broken(Break::ClearEarly) {
            up_to = self.log.up_to();
        }
        if up_to > self.cleared && self.may_speak(moment) {
            self.cleared = up_to;
            out.push(Effect::Clear { up_to });
        }
        self.log.trim(keep_from.min(self.cleared));
    }
}

/// Sends a backup the batches of records that follow the event `after`.
fn append<N: Clone + PartialEq, R: Clone>(
    follower: &mut Follower<N>,
    now_ms: u64,
    log: &Log<R>,
    after: u64,
    out: &mut Vec<Effect<N, R>>,
) {
    for batch in log.since(after) {
        follower.sent(now_ms);
        out.push(Effect::Append {
            to: follower.node.clone(),
            epoch: follower.epoch,
            batch: batch.clone(),
        });
    }
}

/// Sends a backup a snapshot of the match's current state.
fn send_image<N: Clone, R: Clone>(follower: &mut Follower<N>, log: &Log<R>, out: &mut Vec<Effect<N, R>>) {
    follower.image_sent = log.up_to();
    out.push(Effect::SendImage {
        to: follower.node.clone(),
        epoch: follower.epoch,
        at: log.up_to(),
    });
}
