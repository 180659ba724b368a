//! Sends one seat's client its frames of the synced state, and says when it has to wait.

use std::sync::Arc;

use bytes::Bytes;
use rookery_protocol::client::PayloadCodec;
use rookery_protocol::{MatchId, Seat};
use rookery_state::inputs::InputSchema;
use rookery_state::{Pace, Replica, Sight, Viewer, wire};

use super::allowance::{Allowance, PUBLISHED_ROW};
use super::published::PublishedRows;
use crate::listener::Listener;

/// A gateway's copy of a match's synced state, with the data that all its seats share.
pub(super) struct StateCopy {
    pub(super) match_id: MatchId,
    pub(super) codec: PayloadCodec,
    pub(super) replica: Replica,
    pub(super) inputs: Option<Arc<InputSchema>>,
    pub(super) sight: Sight,
}

/// A match's work budgets. Clients that get synced state as published values have their own, so they cannot slow down the others.
#[derive(Default)]
pub(super) struct Allowances {
    frames: Allowance,
    published: Allowance,
}

/// Why a client gets no frame now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Hold {
    /// The client is behind with confirming frames. Its next confirmation ends the wait.
    Unconfirmed,
    /// Too many frames are queued for the client's socket.
    BackedUp,
    /// The match has used up its work budget on this gateway.
    Busy,
}

pub(in crate::link) struct Feed {
    /// Tracks what the client has seen of the state. `None` until the client has been sent the current schema.
    pub(super) viewer: Option<Viewer>,
    /// Why the client has not been sent the latest state, if it has not.
    pub(super) held: Option<Hold>,
    receiver: Receiver,
}

enum Receiver {
    Frames {
        channel: u64,
        pace: Pace,
        /// Whether the socket was backed up when it was last checked.
        is_backed_up: bool,
    },
    Published(Box<PublishedRows>),
}

impl Feed {
    pub(super) fn new(session: &impl Listener, match_id: MatchId) -> Feed {
        let receiver = match session.state_channel(match_id) {
            Some(channel) => Receiver::Frames {
                channel,
                pace: Pace::default(),
                is_backed_up: session.is_backed_up(),
            },
            None => Receiver::Published(Box::default()),
        };
        Feed {
            viewer: None,
            held: None,
            receiver,
        }
    }

    /// Whether the client gets frames, which acknowledge its inputs.
    pub(in crate::link) fn has_frames(&self) -> bool {
        matches!(self.receiver, Receiver::Frames { .. })
    }

    /// Whether the client is waiting for state and must be retried by the timer, because no message will signal that it can be sent.
    pub(in crate::link) fn needs_wake(&self) -> bool {
        matches!(self.held, Some(Hold::BackedUp | Hold::Busy))
    }

    /// Sends the client advice on how fast to send its paced inputs. A client that is behind gets none, since the next advice follows soon.
    pub(super) fn advise(&self, session: &impl Listener, pace: u16) {
        if let (Receiver::Frames { channel, .. }, Some(_), None) = (&self.receiver, &self.viewer, self.held) {
            session.push_state(wire::pace_frame(*channel, pace).into());
        }
    }

    pub(super) fn confirm(&mut self, received: u64) {
        if let Receiver::Frames { pace, .. } = &mut self.receiver {
            pace.confirm(received);
        }
    }

    pub(super) fn hold(&mut self, now_ms: u64, session: &impl Listener, allowances: &mut Allowances) -> Option<Hold> {
        let Receiver::Frames { pace, is_backed_up, .. } = &mut self.receiver else {
            return allowances.published.is_used_up(now_ms).then_some(Hold::Busy);
        };
        *is_backed_up = *is_backed_up && session.is_backed_up();
        if pace.is_behind(now_ms) {
            Some(Hold::Unconfirmed)
        } else if *is_backed_up {
            Some(Hold::BackedUp)
        } else {
            allowances.frames.is_used_up(now_ms).then_some(Hold::Busy)
        }
    }

    /// Sends the client the changes to the synced state that it does not have yet.
    pub(super) fn send(
        &mut self,
        now_ms: u64,
        (session, seat): (&impl Listener, Seat),
        copy: &mut StateCopy,
        allowances: &mut Allowances,
    ) {
        let StateCopy {
            match_id,
            codec,
            replica,
            inputs,
            sight,
        } = copy;
        match &mut self.receiver {
            Receiver::Frames {
                channel,
                pace,
                is_backed_up,
            } => {
                let viewer = self.viewer.get_or_insert_with(|| {
                    let schema = wire::schema_frame(*channel, &match_id.to_string(), replica.schema().text());
                    session.push_state(schema.into());
                    if let Some(inputs) = inputs {
                        session.offer_packing(*channel, inputs);
                    }
                    pace.restart();
                    Viewer::new(seat, *channel)
                });
                if let Some(frame) = viewer.frame(replica, sight) {
                    pace.sent(now_ms, frame.len());
                    *is_backed_up = session.push_state(Bytes::copy_from_slice(frame));
                }
                allowances.frames.spend(sight.take_work());
            }
            Receiver::Published(rows) => {
                let viewer = self.viewer.get_or_insert_with(|| Viewer::new(seat, 0));
                let frame = viewer.frame(replica, sight);
                let read = frame.map_or(0, |frame| rows.apply(session, *match_id, *codec, replica, frame));
                allowances.published.spend(sight.take_work() + read * PUBLISHED_ROW);
            }
        }
    }
}
