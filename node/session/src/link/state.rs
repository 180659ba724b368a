//! The gateway's copy of a match's synced state, and the frames that each seat gets of it. A client that has not asked for synced state gets its
//! rows as published values (`state/published.rs`).
//!
//! Invariants: a seat gets frames only while it hears the match's outputs, and a view after each gap in what it hears. A client that is behind
//! gets none, and then one catch-up.

mod published;

use std::sync::Arc;

use bytes::Bytes;
use rookery_protocol::client::{PayloadCodec, encode_match_ack};
use rookery_protocol::peer::UpBody;
use rookery_protocol::{MatchId, NodeLife, Seat};
use rookery_state::{Pace, Replica, Schema, Sight, Viewer, wire};

use self::published::PublishedRows;
use super::seats::LocalSeat;
use super::{MatchLink, RESEND_AFTER_MS, Uplink};
use crate::listener::Listener;

/// The schema with which clients lose their rows when a match is upgraded to a version without synced state.
const NO_STATE: &str = r#"{"tables":[{"key":"none"}]}"#;

/// The synced state of a link.
#[derive(Default)]
pub(super) struct LinkState {
    /// None before the first snapshot, and after a step that did not follow.
    copy: Option<Box<StateCopy>>,
    /// When a snapshot was last asked for.
    asked_at_ms: Option<u64>,
}

struct StateCopy {
    replica: Replica,
    sight: Sight,
    codec: PayloadCodec,
}

/// What one seat's client has of the state.
pub(super) struct Feed {
    /// None until the client has the schema of the link's copy.
    viewer: Option<Viewer>,
    receiver: Receiver,
}

enum Receiver {
    Frames {
        channel: u64,
        pace: Pace,
        /// So many frames wait in the socket's outbox that no more are added.
        is_backed_up: bool,
        /// A step was left out, which a catch-up makes up for.
        has_missed: bool,
    },
    Published(Box<PublishedRows>),
}

impl Feed {
    fn new(session: &impl Listener, match_id: MatchId) -> Feed {
        let receiver = match session.state_channel(match_id) {
            Some(channel) => Receiver::Frames {
                channel,
                pace: Pace::default(),
                is_backed_up: true,
                has_missed: false,
            },
            None => Receiver::Published(Box::default()),
        };
        Feed { viewer: None, receiver }
    }

    /// Whether frames acknowledge the client's inputs.
    pub(super) fn has_frames(&self) -> bool {
        matches!(self.receiver, Receiver::Frames { .. })
    }

    /// Whether the client waits for a frame until its socket has room, which no message announces.
    pub(super) fn awaits_room(&self) -> bool {
        matches!(self.receiver, Receiver::Frames { is_backed_up, has_missed, .. } if is_backed_up && has_missed)
    }

    fn is_behind(&mut self, now_ms: u64, session: &impl Listener) -> bool {
        let Receiver::Frames { pace, is_backed_up, .. } = &mut self.receiver else {
            return false;
        };
        *is_backed_up = *is_backed_up && session.is_backed_up();
        *is_backed_up || pace.is_behind(now_ms)
    }
}

impl<L: Listener> LocalSeat<L> {
    /// Sends the client what it lacks of the state, unless it is behind.
    fn feed(&mut self, now_ms: u64, (match_id, seat): (MatchId, Seat), copy: &mut StateCopy) {
        let StateCopy { replica, sight, codec } = copy;
        if self.is_unserved || self.awaits_reset || replica.input_of(seat).is_none() {
            return;
        }
        let session = &*self.session;
        let feed = self.feed.get_or_insert_with(|| Box::new(Feed::new(session, match_id)));
        let is_behind = feed.is_behind(now_ms, session);
        match &mut feed.receiver {
            Receiver::Frames { has_missed, .. } if is_behind => *has_missed = true,
            Receiver::Frames {
                channel,
                pace,
                is_backed_up,
                has_missed,
            } => {
                *has_missed = false;
                let viewer = feed.viewer.get_or_insert_with(|| {
                    let schema = wire::schema_frame(*channel, &match_id.to_string(), replica.schema().text());
                    session.push_state(schema.into());
                    pace.restart();
                    Viewer::new(seat, *channel)
                });
                if let Some(frame) = viewer.frame(replica, sight) {
                    pace.sent(now_ms, frame.len());
                    *is_backed_up = session.push_state(Bytes::copy_from_slice(frame));
                    self.ack.take_if(|(n, ..)| *n <= viewer.n());
                }
            }
            Receiver::Published(rows) => {
                let viewer = feed.viewer.get_or_insert_with(|| Viewer::new(seat, 0));
                if let Some(frame) = viewer.frame(replica, sight) {
                    if let Some((n, seq, _)) = self.ack.take() {
                        session.push(encode_match_ack(session.encoding(), match_id, n, seq));
                    }
                    rows.apply(session, match_id, *codec, replica, frame);
                }
            }
        }
    }
}

impl<L: Listener> MatchLink<L> {
    /// Follows the owner's next step, or asks for a snapshot.
    pub(super) fn state_step(&mut self, now_ms: u64, step: &[u8], from: &NodeLife, uplink: &impl Uplink) {
        if let Some(StateCopy { replica, .. }) = self.state.copy.as_deref_mut() {
            for local in self.seats.values_mut() {
                let Some(feed) = &mut local.feed else { continue };
                if feed.is_behind(now_ms, &*local.session)
                    && let Some(viewer) = &mut feed.viewer
                {
                    viewer.pause(replica);
                }
            }
            match replica.follow(step) {
                Ok(()) => return self.state_changed(now_ms, uplink),
                Err(error) => tracing::debug!(target = %self.match_id, %error, "a snapshot of the state is needed"),
            }
        }
        self.state.copy = None;
        if (self.state.asked_at_ms).is_none_or(|asked_ms| now_ms >= asked_ms + RESEND_AFTER_MS) {
            self.state.asked_at_ms = Some(now_ms);
            uplink.send(from, self.match_id, self.stream, UpBody::Resume { last: self.last });
        }
    }

    /// Begins anew from a snapshot, unless the copy is that state already.
    pub(super) fn state_snapshot(&mut self, now_ms: u64, snapshot: &[u8], uplink: &impl Uplink) {
        if (self.state.copy.as_ref()).is_some_and(|copy| copy.replica.is_at(snapshot)) {
            return;
        }
        match Replica::from_snapshot(snapshot) {
            Ok(replica) => self.replace_state(now_ms, replica, uplink),
            Err(error) => {
                tracing::warn!(target = %self.match_id, %error, "a snapshot of the state cannot be read");
                self.state.copy = None;
            }
        }
    }

    /// The match runs a version without synced state now: clients lose their rows.
    pub(super) fn end_state(&mut self, now_ms: u64, seq: u64, uplink: &impl Uplink) {
        if let Some(last) = self.state.copy.take().map(|copy| copy.replica) {
            let mut empty = Replica::new(Arc::new(Schema::parse(NO_STATE).expect("a valid schema")));
            let inputs = self.seats.iter().map(|(seat, local)| (*seat, local.inputs.acked()));
            let moment = (seq.max(last.seq() + 1), last.at_ms());
            empty.commit(&Default::default(), inputs, moment, &mut Vec::new());
            // Also a client that is behind gets this view, since no later one would come.
            for local in self.seats.values_mut() {
                local.feed.take_if(|feed| feed.has_frames());
            }
            self.replace_state(now_ms, empty, uplink);
            self.forget_state();
            self.seats.values_mut().for_each(|local| local.feed = None);
        }
    }

    /// Drops the copy, because the match was restored from an older state.
    pub(super) fn forget_state(&mut self) {
        self.state = LinkState::default();
    }

    fn replace_state(&mut self, now_ms: u64, replica: Replica, uplink: &impl Uplink) {
        let Some(head) = &self.head else { return };
        let (sight, codec) = (Sight::default(), head.codec);
        self.state = LinkState {
            copy: Some(Box::new(StateCopy { replica, sight, codec })),
            asked_at_ms: None,
        };
        for feed in self.seats.values_mut().filter_map(|local| local.feed.as_mut()) {
            feed.viewer = None;
        }
        self.state_changed(now_ms, uplink);
    }

    fn state_changed(&mut self, now_ms: u64, uplink: &impl Uplink) {
        let Some(copy) = &mut self.state.copy else { return };
        let mut released = Vec::new();
        for (seat, local) in &mut self.seats {
            local.feed(now_ms, (self.match_id, *seat), copy);
            // The owner sends no acknowledgement for inputs that came in frames of state.
            if local.has_frames()
                && !local.awaits_reset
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

    /// Sends one seat what it lacks of the state.
    pub(super) fn feed_seat(&mut self, now_ms: u64, seat: Seat) {
        if let (Some(copy), Some(local)) = (&mut self.state.copy, self.seats.get_mut(&seat)) {
            local.feed(now_ms, (self.match_id, seat), copy);
        }
    }

    /// Sends a catch-up to the clients whose sockets have room again.
    pub(super) fn feed_waiting(&mut self, now_ms: u64) {
        let Some(copy) = &mut self.state.copy else { return };
        for (seat, local) in &mut self.seats {
            if local.feed.as_ref().is_some_and(|feed| feed.awaits_room()) {
                local.feed(now_ms, (self.match_id, *seat), copy);
            }
        }
    }

    /// A client has received so many frames of state. If it was behind, it gets its catch-up.
    pub fn confirm_frames(&mut self, now_ms: u64, session: &Arc<L>, seat: Seat, received: u64) {
        let local = self.seats.get_mut(&seat);
        let feed = local.filter(|local| Arc::ptr_eq(&local.session, session));
        if let Some(Receiver::Frames { pace, has_missed, .. }) =
            feed.and_then(|local| Some(&mut local.feed.as_mut()?.receiver))
        {
            pace.confirm(received);
            if *has_missed {
                self.feed_seat(now_ms, seat);
            }
        }
    }
}
