//! The owner of one match: it sends executed events to the backup, releases what came of them when the backup has them,
//! and replaces a backup that is slow or dead.
//!
//! It executes nothing itself. The driver hands in the records of executed events in batches, and holds back outputs,
//! acknowledgements and effects of each event until it is released.
//!
//! Invariant: whichever backup the row may name has everything that was released. While a swap is not answered, the row
//! may name the old backup or the new one. So before a swap is requested, the new one has what was released before, and
//! from then on nothing is released that one of them lacks.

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

/// How many events, and how many bytes of records, may be executed and not released.
pub const AHEAD_EVENTS_MAX: u64 = 256;
pub const AHEAD_BYTES_MAX: u64 = 1 << 20;

/// The records that are kept for a node while it catches up. If there are more before it has its first image, it gets a
/// newer one; and later it is given up.
const CATCH_UP_BYTES_MAX: u64 = 8 << 20;

/// The least time between two readings of the row because a backup refused something.
const READ_AGAIN_MS: u64 = 500;

/// An input of the state machine. `N` is one life of a node, `R` a batch of records that is cheap to clone.
#[derive(Debug, Clone)]
pub enum Input<N, R> {
    /// These events were executed, and their records take so many bytes. Due once for all events of a pass.
    Executed { events: u32, bytes: usize, records: R },
    /// An answer of a backup.
    Answer { from: N, answer: ToOwner },
    /// The row of the match, or that there is none: in answer to a swap, or because it was read.
    Row(Option<Row<N>>),
    /// The node that shall become the backup, asked for by [`Effect::FindBackup`]; none if there is no other node.
    Found(Option<N>),
    /// This life of a node is over, as far as the cluster can tell.
    Gone(N),
    /// The connection to this node was lost and is back: what was sent last may not have arrived.
    Reconnected(N),
    /// To replay what came since the backup's last image would take long.
    Refresh,
    /// The match shall move to this node.
    Move(N),
    /// This node shall become the backup in place of one that works. Ignored while anything else changes.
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
    /// Capture the match before it executes anything more, and send the image.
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
    /// Keep the match as it is now, as the copy of `to` under the epoch after this one. Then tell `to` to take over.
    Exchange {
        to: N,
        epoch: u64,
        last: u64,
    },
    /// What came of the events up to this one may leave.
    Clear {
        up_to: u64,
    },
    /// Request this swap, and give back the row.
    Swap(Swap<N>),
    ReadRow,
    /// Choose a node for the backup, other than this one.
    FindBackup {
        except: Option<N>,
    },
    /// The match was not moved, and continues here.
    Stayed,
    /// The match has another owner, or is over: drop it. It sends nothing more.
    Stop,
}

/// What a match keeps besides its owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Keeps {
    /// A backup, wherever there is another node.
    Backup,
    /// Nothing. It gets a backup only to be moved.
    Nothing,
}

/// Why a match stands still for its players.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WaitsFor {
    /// For a new backup in place of one that is slow or dead. That node reads the row first, so an outage of the
    /// database delays it.
    Backup,
    /// For the answer to a swap, or for the node's lease to be renewed.
    Database,
}

/// The state machine.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Owner<N, R> {
    configuration: Configuration<N>,
    pending: Option<Pending<N>>,
    /// The backup that the row names.
    backup: Option<Follower<N>>,
    /// The next backup.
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
    /// The owner of a match whose row says that it runs here. `executed` is the last event: 0 for a new match, and what
    /// [`Promoted`](crate::backup::Promoted) says for one that was taken over. The first input is a [`Input::Wake`]: it
    /// releases everything up to then again, for clients that have not heard it.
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

    /// The nodes that get the records: the backup, and the one that is to replace it.
    pub(crate) fn followers(&self) -> impl Iterator<Item = &N> {
        self.backup.iter().chain(&self.candidate).map(|follower| &follower.node)
    }

    /// Whether the match would be lost with this node, although it should have a backup.
    pub fn is_degraded(&self) -> bool {
        self.keeps == Keeps::Backup && self.backup.as_ref().is_none_or(Follower::is_lost)
    }

    /// Whether a swap was requested and is not answered: the row may have this epoch or the next.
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

    /// Whether anything of this match may be sent, also what was released before. To be checked right before sending.
    pub fn may_speak(&self, moment: Moment) -> bool {
        let may_be = self.pending.iter().map(|pending| &pending.to);
        let mut configurations = may_be.chain([&self.configuration]);
        !self.is_stopped && configurations.all(|configuration| moment.holds_for(configuration))
    }

    /// What outputs wait for that were not released; none if there are none, or they are on their way to the backup.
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

    /// Takes one input, changes the state, and says what to do.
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

    /// Moves the beginning of time to this moment.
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

/// Sends the batches after this event.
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

/// Sends the match as it is now.
fn send_image<N: Clone, R: Clone>(follower: &mut Follower<N>, log: &Log<R>, out: &mut Vec<Effect<N, R>>) {
    follower.image_sent = log.up_to();
    out.push(Effect::SendImage {
        to: follower.node.clone(),
        epoch: follower.epoch,
        at: log.up_to(),
    });
}
