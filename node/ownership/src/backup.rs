//! The state machine of one match's backup. It keeps a snapshot and the event records since, and continues the match when the owner dies or
//! hands it over. It executes nothing meanwhile.
//!
//! Invariants: it keeps what it has acknowledged until the match's row names another backup under the same or a later epoch. So it may
//! request ownership at any time: the owner has sent no output of an event that the backup lacks. It keeps acknowledging until it knows
//! that it is the owner, and then refuses everything from the previous owner.
//!
//! From its first request on, the row may name it as an owner without a backup, and a third node may claim the match when such an owner's
//! lease expires. So from then on it requests and acknowledges only while that lease is valid.
//!
//! In an exchange (owner and backup swap roles), the owner keeps a copy that ends where it stopped. So the backup requests an exchange only
//! if it has exactly those events, and accepts no further records from then on.
//!
//! A node that has nothing of a match reads the row before it acknowledges anything. It may have owned the match more recently than the
//! sender, and forgotten that.

#![deny(clippy::disallowed_methods)]

use std::collections::VecDeque;

use crate::breaks::{Break, is_broken};
use crate::lease::Moment;
use crate::message::{Answer, Batch, Body, ToBackup, ToOwner};
use crate::row::{Configuration, FIRST_EPOCH, Row, Swap};

/// The interval at which a backup repeats a request to the database.
const AGAIN_MS: u64 = 1_000;

/// The interval between database requests for a node that the match's row does not name as the backup yet. It is long because the owner may
/// have died before requesting that change, in which case the row never will.
const UNNAMED_AGAIN_MS: u64 = 10_000;

/// An input of the backup's state machine.
#[derive(Debug, Clone)]
pub enum Input<N, R, I> {
    Message {
        from: N,
        message: ToBackup<R, I>,
    },
    /// The match's module is compiled, so this node could continue the match. Nothing is acknowledged before this input.
    Ready,
    /// The cluster considers this node process dead. If it is the match's owner, the backup requests ownership.
    Gone(N),
    /// The match's database row (`None` if there is none), in answer to a compare-and-swap or a read that was requested at `asked_ms`.
    Row {
        asked_ms: u64,
        row: Option<Row<N>>,
    },
    /// The time of [`Backup::next_wake_ms`] was reached, or the lease holds again.
    Wake,
}

/// What the driver must do, in this order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect<N, R, I> {
    /// Send this answer to the owner. Answers are cumulative: of several to the same owner, the last is enough.
    Answer {
        to: N,
        answer: ToOwner,
    },
    ReadRow,
    /// Run this compare-and-swap on the match's row, and feed the resulting row back as an input.
    Swap(Swap<N>),
    /// This node now owns the match. The backup's state machine stays, to refuse what the previous owner still sends.
    Own(Promoted<N, R, I>),
    /// Drop the backup copy, which is no longer needed.
    Drop,
}

/// A match that this node has taken over. The snapshot and the records after it give its state. The outputs of all its events count as
/// cleared for sending.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Promoted<N, R, I> {
    pub configuration: Configuration<N>,
    pub incarnation: u64,
    /// The snapshot to which the journal applies. `None` if the match is to be started from its database row.
    pub image: Option<I>,
    pub journal: VecDeque<Batch<R>>,
    /// The number of the last executed event.
    pub executed: u64,
}

/// The state machine of one match's backup. `N` identifies a node process, `R` is a batch of records, and `I` a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Backup<N, R, I> {
    me: N,
    /// The owner of the match that this is a copy of. `epoch` is the epoch under which this node is the backup, or may become it.
    owner: N,
    epoch: u64,
    image: Option<I>,
    /// The number of the event after which the snapshot was taken.
    image_at: u64,
    journal: VecDeque<Batch<R>>,
    /// The number of the last event that this backup has. `None` before it has a snapshot.
    has: Option<u64>,
    is_ready: bool,
    /// When this node began reading the match's row to check that the sender may choose it as the backup. `None` once confirmed.
    asks_since_ms: Option<u64>,
    is_owner_gone: bool,
    /// The number of the owner's last event, if the owner has stopped and asked this backup to take over.
    yielded_at: Option<u64>,
    /// The number of the owner's last event, if the owner has offered to swap roles and keeps a copy that ends there.
    offered_at: Option<u64>,
    /// Whether this node has requested to swap roles with the owner, so that the row may now name the previous owner as the backup.
    is_exchanging: bool,
    /// Whether this node has requested ownership, so that the row may now name it as the owner.
    may_own: bool,
    is_promoted: bool,
    again_ms: u64,
}

impl<N: Clone + PartialEq, R, I> Backup<N, R, I> {
    /// Creates the state machine for a match of which this node has nothing yet. Call it when an owner sends a message about the match, or
    /// when a row of the first epoch names this node as the backup. That message or row must follow as the first input.
    pub fn new(now_ms: u64, me: N, from: N, epoch: u64) -> Self {
        Self {
            me,
            owner: from,
            epoch,
            image: None,
            image_at: 0,
            journal: VecDeque::new(),
            has: (epoch == FIRST_EPOCH).then_some(0),
            is_ready: false,
            asks_since_ms: Some(now_ms),
            is_owner_gone: false,
            yielded_at: None,
            offered_at: None,
            is_exchanging: false,
            may_own: false,
            is_promoted: false,
            again_ms: now_ms,
        }
    }

    /// Creates the backup's state machine on an owner that offers to swap roles with `next`. Its own state after event `at` becomes the
    /// backup copy for the new owner, under the next epoch.
    pub fn for_exchange(now_ms: u64, me: N, next: N, epoch: u64, at: u64, image: I) -> Self {
        Self {
            image: Some(image),
            image_at: at,
            has: Some(at),
            asks_since_ms: None,
            ..Self::new(now_ms, me, next, epoch)
        }
    }

    /// Whether this node has become the owner. This state machine is then kept until the owner's one stops.
    #[cfg(test)]
    pub(crate) fn is_promoted(&self) -> bool {
        self.is_promoted
    }

    /// The node whose match this is a copy of.
    pub fn owner(&self) -> &N {
        &self.owner
    }

    /// The epoch of the copy.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    /// The snapshot and the records since, as a take-over would get them now. Only a message from the owner changes them.
    pub fn contents(&self) -> Option<(&I, impl Iterator<Item = &R>)> {
        Some((self.image.as_ref()?, self.journal.iter().map(|batch| &batch.records)))
    }

    /// When [`Input::Wake`] is due, if nothing comes before.
    pub fn next_wake_ms(&self) -> Option<u64> {
        (self.asks_since_ms.is_some() || self.should_take_over()).then_some(self.again_ms)
    }

    /// Shifts all stored times so that `now_ms` becomes time 0.
    #[cfg(test)]
    pub(crate) fn rebase(&mut self, now_ms: u64) {
        for time_ms in self.asks_since_ms.iter_mut().chain([&mut self.again_ms]) {
            *time_ms = time_ms.saturating_sub(now_ms);
        }
    }

    fn should_take_over(&self) -> bool {
        let is_handed_over = self.yielded_at.is_some_and(|last| self.has >= Some(last));
        let has_copy = !self.is_promoted && self.asks_since_ms.is_none() && self.has.is_some();
        has_copy && (self.is_owner_gone || is_handed_over || self.may_exchange())
    }

    fn may_exchange(&self) -> bool {
        self.is_exchanging || self.offered_at.is_some() && self.offered_at == self.has
    }

    /// Applies one input, and appends the effects to perform to `out`.
    pub fn step(&mut self, moment: Moment, input: Input<N, R, I>, out: &mut Vec<Effect<N, R, I>>) {
        let now_ms = moment.now_ms;
        let did_take_over = self.should_take_over();
        match input {
            Input::Message { from, message } => self.receive(moment, from, message, out),
            Input::Ready => {
                self.is_ready = true;
                if !self.is_promoted {
                    self.acknowledge(moment, self.owner.clone(), self.epoch, out);
                }
            }
            Input::Gone(node) => self.is_owner_gone |= node == self.owner,
            Input::Row { asked_ms, row } => self.read(moment, asked_ms, row, out),
            Input::Wake => {}
        }
        if self.should_take_over() && !did_take_over {
            self.again_ms = now_ms;
        }
        if now_ms < self.again_ms {
            return;
        }
        if self.asks_since_ms.is_some() {
            self.again_ms = now_ms + AGAIN_MS;
            out.push(Effect::ReadRow);
        } else if self.should_take_over() {
            self.again_ms = now_ms + AGAIN_MS;
            if moment.holds_alone() {
                self.may_own = true;
                let from = self.place();
                let exchanges = self.may_exchange() && !self.is_owner_gone;
                self.is_exchanging |= exchanges;
                let to = from.next(self.me.clone(), exchanges.then(|| self.owner.clone()));
                out.push(Effect::Swap(Swap { from, to }));
            }
        }
    }

    /// The configuration in which this node is the backup.
    fn place(&self) -> Configuration<N> {
        Configuration {
            epoch: self.epoch,
            owner: self.owner.clone(),
            backup: Some(self.me.clone()),
        }
    }

    /// Whether a compare-and-swap by this backup could have produced this configuration.
    fn may_have_requested(&self, configuration: &Configuration<N>) -> bool {
        let is_next = |backup| *configuration == self.place().next(self.me.clone(), backup);
        is_next(None) || self.is_exchanging && is_next(Some(self.owner.clone()))
    }

    fn receive(&mut self, moment: Moment, from: N, message: ToBackup<R, I>, out: &mut Vec<Effect<N, R, I>>) {
        let ToBackup { epoch, body } = message;
        if epoch > self.epoch {
            // The row has moved on to the epoch before this one, without this node.
            let is_ready = self.is_ready;
            *self = Self::new(moment.now_ms, self.me.clone(), from.clone(), epoch);
            self.is_ready = is_ready;
        } else if (epoch < self.epoch || from != self.owner) && !is_broken(Break::NoEpochCheck) {
            out.push(refusal(from, epoch));
            return;
        }
        match body {
            Body::Image { .. } | Body::Append(_) if self.is_exchanging && !is_broken(Break::AppendWhileExchanging) => {}
            Body::Image { at, image } => self.take_image(at, image),
            Body::Append(batch) => {
                let Some(has) = self.has else { return };
                if batch.after == has {
                    self.has = Some(batch.up_to);
                    self.journal.push_back(batch);
                } else if batch.up_to > has {
                    if self.asks_since_ms.is_none() {
                        let answer = Answer::Lacks { after: has };
                        out.push(Effect::Answer {
                            to: from,
                            answer: ToOwner { epoch, answer },
                        });
                    }
                    return;
                }
            }
            Body::Yield { last } => self.yielded_at = Some(last),
            Body::Exchange { last } => self.offered_at = Some(last),
        }
        self.acknowledge(moment, from, epoch, out);
    }

    fn take_image(&mut self, at: u64, image: I) {
        if self.has.is_some() && at <= self.image_at {
            return;
        }
        while self.journal.pop_front_if(|batch| batch.up_to <= at).is_some() {}
        (self.image, self.image_at) = (Some(image), at);
        self.has = self.has.max(Some(at));
    }

    fn acknowledge(&self, moment: Moment, to: N, epoch: u64, out: &mut Vec<Effect<N, R, I>>) {
        let Some(up_to) = self.has else { return };
        let may_speak = !self.may_own || moment.holds_alone() || is_broken(Break::AcknowledgeWithoutLease);
        if self.is_ready && self.asks_since_ms.is_none() && may_speak {
            let image = self.image_at;
            let answer = Answer::Has { up_to, image };
            out.push(Effect::Answer {
                to,
                answer: ToOwner { epoch, answer },
            });
        }
    }

    fn read(&mut self, moment: Moment, asked_ms: u64, row: Option<Row<N>>, out: &mut Vec<Effect<N, R, I>>) {
        let Some(row) = row.filter(|row| !row.is_over) else {
            out.push(Effect::Drop);
            return;
        };
        let current = &row.configuration;
        if let Some(since_ms) = self.asks_since_ms {
            if asked_ms < since_ms {
                return;
            }
            let may_choose = current.epoch + 1 == self.epoch && current.owner == self.owner;
            if may_choose || self.epoch == FIRST_EPOCH && *current == self.place() {
                self.asks_since_ms = None;
                self.acknowledge(moment, self.owner.clone(), self.epoch, out);
            } else {
                out.push(refusal(self.owner.clone(), self.epoch));
                out.push(Effect::Drop);
            }
        } else if self.is_promoted && (current.owner == self.me || current.epoch < self.epoch) {
            // The row is this node's, or was read before it was.
        } else if current.epoch < self.epoch {
            self.again_ms = moment.now_ms + UNNAMED_AGAIN_MS;
        } else if *current == self.place() {
            self.again_ms = self.again_ms.min(moment.now_ms + AGAIN_MS);
        } else if !self.is_promoted && self.may_have_requested(current) {
            self.is_promoted = true;
            let before = std::mem::replace(&mut self.owner, self.me.clone());
            let epoch = std::mem::replace(&mut self.epoch, current.epoch);
            out.push(Effect::Own(Promoted {
                incarnation: row.incarnation,
                image: self.image.take(),
                journal: std::mem::take(&mut self.journal),
                executed: self.has.unwrap_or(0),
                configuration: row.configuration,
            }));
            // An owner that is alive stands still, or goes on for nothing, until it reads the row.
            out.push(refusal(before, epoch));
        } else {
            out.push(Effect::Drop);
        }
    }
}

fn refusal<N, R, I>(to: N, epoch: u64) -> Effect<N, R, I> {
    let answer = Answer::Refused;
    Effect::Answer {
        to,
        answer: ToOwner { epoch, answer },
    }
}
