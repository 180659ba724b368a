//! Maintains the gateway's copy of a match's synced state, and decides when each seat gets a frame of it (`state/feed.rs`). A client that
//! has not asked for synced state gets its rows as published values (`state/published.rs`).
//!
//! Invariants: a seat gets frames only while it receives the match's outputs, and gets a full view after each gap in them. A client that is
//! behind gets no frames, and then one catch-up frame. Every client gets a match's final state before its end.

mod allowance;
mod feed;
mod published;

use std::ops::Bound;
use std::sync::Arc;

use rookery_protocol::peer::UpBody;
use rookery_protocol::peer::last_view::LastView;
use rookery_protocol::{MatchId, NodeLife, Seat};
use rookery_state::inputs::InputSchema;
use rookery_state::{Puts, Replica, Schema, Sight};

pub(super) use self::feed::Feed;
use self::feed::{Allowances, Hold, StateCopy};
use super::seats::LocalSeat;
use super::{MatchLink, RESEND_AFTER_MS, Uplink};
use crate::listener::Listener;

/// The empty schema that is sent to clear clients' rows when a match is upgraded to a version without synced state.
const NO_STATE: &str = r#"{"tables":[{"key":"none"}]}"#;

/// How long a match counts as having paced inputs after its owner last sent pacing advice. Each seat that sends paced inputs gets such
/// advice three or four times a second.
const PACED_FOR_MS: u64 = 1_000;

/// The synced state of a link.
#[derive(Default)]
pub(super) struct LinkState {
    /// The gateway's copy of the synced state. `None` before the first snapshot, and after a delta that could not be applied.
    copy: Option<Box<StateCopy>>,
    /// When a snapshot was last asked for.
    asked_at_ms: Option<u64>,
    allowances: Allowances,
    /// The first seat that was skipped last time because the match's work budget was used up. It is served first next time.
    starved: Option<Seat>,
    paced_until_ms: u64,
}

/// Whether a frame of synced state is sent even to a client that is behind.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Urgency {
    MayWait,
    /// Send the frame even if the client is behind, because no later frame will come.
    Last,
}

/// Sends a seat its part of the final synced state of an ended match, continuing its existing `feed` if it has one.
pub(super) fn send_view(session: &impl Listener, match_id: MatchId, view: &LastView, feed: Option<Feed>) {
    let (seat, codec) = (view.seat, view.head.codec);
    let replica = (view.snapshot.as_ref()).and_then(|snapshot| Replica::from_snapshot(snapshot).ok());
    if let Some(replica) = replica.filter(|replica| replica.input_of(seat).is_some()) {
        let mut copy = StateCopy {
            match_id,
            codec,
            replica,
            inputs: None,
            sight: Sight::default(),
        };
        let mut feed = feed.unwrap_or_else(|| Feed::new(session, match_id));
        feed.viewer = None;
        feed.send(0, (session, seat), &mut copy, &mut Allowances::default());
    }
}

impl<L: Listener> LocalSeat<L> {
    /// Sends the client what it lacks of the state, or returns why it has to wait.
    fn feed(&mut self, now_ms: u64, seat: Seat, state: &mut LinkState, urgency: Urgency) -> Option<Hold> {
        let copy = state
            .copy
            .as_mut()
            .filter(|_| !self.is_unserved && !self.awaits_reset)?;
        copy.replica.input_of(seat)?;
        if !self.has_frames() && self.feed.is_some() {
            self.flush_ack(copy.match_id);
        }
        let session = &*self.session;
        let feed = (self.feed).get_or_insert_with(|| Box::new(Feed::new(session, copy.match_id)));
        feed.held = (feed.hold(now_ms, session, &mut state.allowances)).filter(|_| urgency == Urgency::MayWait);
        if feed.held.is_none() {
            feed.send(now_ms, (session, seat), copy, &mut state.allowances);
            let shown = feed.viewer.as_ref().filter(|_| feed.has_frames());
            self.ack.take_if(|(n, ..)| shown.is_some_and(|viewer| *n <= viewer.n()));
        }
        feed.held
    }
}

impl<L: Listener> MatchLink<L> {
    /// Applies the owner's next delta to the copy of the synced state. Requests a snapshot if that fails.
    pub(super) fn state_step(&mut self, now_ms: u64, step: &[u8], from: &NodeLife, uplink: &impl Uplink) {
        let state = &mut self.state;
        if let Some(copy) = &mut state.copy {
            for local in self.seats.values_mut() {
                if let Some(feed) = &mut local.feed
                    && (state.starved.is_some() || feed.hold(now_ms, &*local.session, &mut state.allowances).is_some())
                    && let Some(viewer) = &mut feed.viewer
                {
                    viewer.pause(&copy.replica);
                }
            }
            match copy.replica.follow(step) {
                Ok(()) => return self.state_changed(now_ms, uplink),
                Err(error) => tracing::debug!(target = %self.match_id, %error, "a snapshot of the state is needed"),
            }
        }
        state.copy = None;
        if (state.asked_at_ms).is_none_or(|asked_ms| now_ms >= asked_ms + RESEND_AFTER_MS) {
            state.asked_at_ms = Some(now_ms);
            uplink.send(from, self.match_id, self.stream, UpBody::Resume { last: self.last });
        }
    }

    /// Replaces the copy of the synced state with a snapshot, unless it already has that state.
    pub(super) fn state_snapshot(&mut self, now_ms: u64, snapshot: &[u8], uplink: &impl Uplink) {
        if (self.state.copy.as_ref()).is_some_and(|copy| copy.replica.is_at(snapshot)) {
            return;
        }
        match Replica::from_snapshot_with(snapshot) {
            Ok((replica, inputs)) => {
                self.replace_state(replica, inputs);
                self.state_changed(now_ms, uplink);
            }
            Err(error) => {
                tracing::warn!(target = %self.match_id, %error, "a snapshot of the state cannot be read");
                self.forget_state();
            }
        }
    }

    /// Clears all rows of synced state on the clients, if the match had synced state and now runs a version without it.
    pub(super) fn end_state(&mut self, now_ms: u64, seq: u64) {
        let Some(last) = self.state.copy.take().map(|copy| copy.replica) else {
            return;
        };
        let mut empty = Replica::new(Arc::new(Schema::parse(NO_STATE).expect("a valid schema")));
        let inputs = self.seats.iter().map(|(seat, local)| (*seat, local.inputs.acked()));
        let moment = (seq.max(last.seq() + 1), last.at_ms());
        empty.commit(&Puts::default(), inputs, moment, &mut Vec::new());
        self.replace_state(empty, None);
        self.feed_last(now_ms);
        self.forget_state();
        self.seats.values_mut().for_each(|local| local.feed = None);
    }

    /// Whether the match has synced state of which the link has no copy.
    pub(super) fn lacks_state(&self) -> bool {
        self.state.copy.is_none() && self.head.as_ref().is_some_and(|head| head.synced)
    }

    /// Drops the gateway's copy of the synced state. Clients get no state until the next snapshot.
    pub(super) fn forget_state(&mut self) {
        self.state.copy = None;
    }

    fn replace_state(&mut self, replica: Replica, inputs: Option<InputSchema>) {
        self.state.asked_at_ms = None;
        self.state.copy = self.head.as_ref().map(|head| {
            Box::new(StateCopy {
                match_id: self.match_id,
                codec: head.codec,
                replica,
                inputs: inputs.map(Arc::new),
                sight: Sight::default(),
            })
        });
        for feed in self.seats.values_mut().filter_map(|local| local.feed.as_mut()) {
            feed.viewer = None;
        }
    }

    fn state_changed(&mut self, now_ms: u64, uplink: &impl Uplink) {
        self.feed_in_turn(now_ms, |_| true);
        let Some(copy) = &self.state.copy else { return };
        let mut released = Vec::new();
        // The owner sends no acknowledgement for inputs that came in frames of state.
        for (seat, local) in &mut self.seats {
            if local.inputs.unacked().next().is_some()
                && local.has_frames()
                && (copy.replica.input_of(*seat)).is_some_and(|n| local.inputs.acknowledge_unasked(n))
            {
                local.sent_at_ms = now_ms;
                released.extend(local.inputs.holds_back().then_some(*seat));
            }
        }
        for seat in released {
            self.send_held_inputs(now_ms, seat, uplink);
        }
    }

    /// Sends synced state to the seats for which `is_due` is true, starting with the first one that was skipped last time.
    fn feed_in_turn(&mut self, now_ms: u64, is_due: impl Fn(&LocalSeat<L>) -> bool) {
        let first = self.state.starved.take().unwrap_or(0);
        for seats in [
            (Bound::Included(first), Bound::Unbounded),
            (Bound::Unbounded, Bound::Excluded(first)),
        ] {
            for (seat, local) in self.seats.range_mut(seats).filter(|(_, local)| is_due(local)) {
                if local.feed(now_ms, *seat, &mut self.state, Urgency::MayWait) == Some(Hold::Busy) {
                    self.state.starved.get_or_insert(*seat);
                }
            }
        }
    }

    /// Sends one seat what it lacks of the state.
    pub(super) fn feed_seat(&mut self, now_ms: u64, seat: Seat) {
        if let Some(local) = self.seats.get_mut(&seat) {
            local.feed(now_ms, seat, &mut self.state, Urgency::MayWait);
        }
    }

    /// Forwards the owner's advice on how fast a seat's client should send its paced inputs.
    pub(super) fn advise(&mut self, now_ms: u64, seat: Seat, pace: u16) {
        self.state.paced_until_ms = now_ms + PACED_FOR_MS;
        if let Some(local) = self.seats.get(&seat)
            && let Some(feed) = &local.feed
        {
            feed.advise(&*local.session, pace);
        }
    }

    /// Whether the match's inputs are paced, as far as its owner's frames show that.
    pub(crate) fn is_paced(&self, now_ms: u64) -> bool {
        now_ms < self.state.paced_until_ms
    }

    /// Sends synced state to the clients that were waiting for room in their sockets, or for the match's work budget.
    pub(super) fn feed_waiting(&mut self, now_ms: u64) {
        if self.state.copy.is_some() {
            self.feed_in_turn(now_ms, |local| {
                local.feed.as_ref().is_some_and(|feed| feed.needs_wake())
            });
        }
    }

    /// Sends the state to every client that lacks it, also to those that are behind.
    pub(super) fn feed_last(&mut self, now_ms: u64) {
        for (seat, local) in &mut self.seats {
            local.feed(now_ms, *seat, &mut self.state, Urgency::Last);
        }
    }

    /// Records that a client has received `received` frames of synced state. If it was behind, it is sent a catch-up frame.
    pub(crate) fn confirm_frames(&mut self, now_ms: u64, session: &Arc<L>, seat: Seat, received: u64) {
        let local = (self.seats.get_mut(&seat)).filter(|local| Arc::ptr_eq(&local.session, session));
        if let Some(feed) = local.and_then(|local| local.feed.as_mut()) {
            feed.confirm(received);
            if feed.held == Some(Hold::Unconfirmed) {
                self.feed_seat(now_ms, seat);
            }
        }
    }
}
