//! The session's handling of synced state: routes binary frames to seats, and sends compact inputs. These are methods and not variants of
//! [`Input`](super::super::Input), so that drivers without synced state need not know them.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::ErrorCode;
use rookery_state::Damaged;
use rookery_state::inputs::Packer;
use rookery_state::wire::{Frame, Kind, MARK, read_pace};

use super::super::seat::Channel;
use super::super::{CompactInput, Effect, Message, SeatId, SocketId, Time};
use super::Session;
use crate::error::Error;

/// The smallest frame size limit, in bytes, that a node can have (`limits.frame`).
const FRAME_MIN: u64 = 1024;
/// The largest header of a compact input, in bytes: the marker byte and four varints.
const HEADER_MAX: usize = 41;

/// Whether a node's frame carries synced state, and so goes to [`Session::hear_state`] instead of being decoded as a [`Message`].
pub fn is_state_frame(frame: &[u8]) -> bool {
    frame.first() == Some(&MARK)
}

/// The outcome of [`Session::hear_state`].
#[derive(Debug, Clone, PartialEq)]
pub struct HeardState {
    /// The seat whose [`SyncedCopy`](super::super::SyncedCopy) must take the frame before the effects are performed, if any.
    pub seat: Option<SeatId>,
    /// The effects to perform. Any compact inputs that complete here are those whose effects the frame includes.
    pub effects: Vec<Effect>,
}

impl Session {
    /// Makes the session ask for synced state in binary frames. Its driver then gives those to [`Session::hear_state`], and sends a
    /// [`Message::state_frame`] as a binary frame.
    #[must_use]
    pub fn with_state(mut self) -> Self {
        self.wants_state = true;
        self
    }

    /// Makes the session ask nodes for datagram transport. The state machine only reports their offers, in [`Session::opened`]: the frames
    /// are the same on either transport.
    #[must_use]
    pub fn with_datagrams(mut self) -> Self {
        self.wants_datagrams = true;
        self
    }

    /// Returns whether the session asks for synced state.
    pub fn has_state(&self) -> bool {
        self.wants_state
    }

    /// Returns whether the seat's match has synced state, as its node said at the last join or transfer.
    pub fn is_synced(&self, seat: SeatId) -> bool {
        self.seats.get(&seat).is_some_and(|seat| seat.is_synced)
    }

    /// Handles a frame of synced state.
    ///
    /// # Errors
    /// The frame's header cannot be read. Close the socket: the next connection starts with a full snapshot.
    pub fn hear_state(&mut self, now: Time, socket: SocketId, frame: &[u8]) -> Result<HeardState, Damaged> {
        self.wire.now = now;
        let seat = match socket == self.wire.link.socket {
            true => self.route(frame)?,
            false => None,
        };
        let effects = self.finish_step();
        Ok(HeardState { seat, effects })
    }

    fn route(&mut self, bytes: &[u8]) -> Result<Option<SeatId>, Damaged> {
        self.wire.link.heard(self.wire.now);
        let frame = Frame::read(bytes)?;
        let is_its = |channel: &Channel| channel.number == frame.channel;
        let Some(kind) = frame.kind else {
            let mut channels = self.seats.values_mut().filter_map(|seat| seat.channel.as_mut());
            // With an offer of a later version, inputs stay JSON.
            if let Some(channel) = channels.find(|channel| is_its(channel))
                && let Ok(Some(packer)) = Packer::of_offer(bytes)
            {
                channel.packer = Some(packer);
            }
            let seat = self
                .seats
                .values()
                .find(|seat| seat.channel.as_ref().is_some_and(is_its));
            return Ok(read_pace(bytes)?.and(seat).map(|seat| seat.id));
        };
        if kind == Kind::Schema {
            let (target, _) = frame.schema()?;
            for seat in self.seats.values_mut() {
                seat.channel.take_if(|channel| is_its(channel));
            }
            let seat = self.seats.values_mut().find(|seat| seat.target == target);
            return Ok(seat.map(|seat| {
                seat.channel = Some(Channel::new(frame.channel));
                seat.id
            }));
        }
        for seat in self.seats.values_mut() {
            if let Some(channel) = seat.channel.as_mut().filter(|channel| is_its(channel)) {
                let n = channel.hear(&frame, bytes.len(), &mut self.wire)?;
                seat.show(n, &mut self.wire);
                return Ok(Some(seat.id));
            }
        }
        Ok(None)
    }

    /// Sends an input in a compact frame, which gets no response. It is applied once, and in order with the seat's other inputs.
    pub fn send_compact(&mut self, now: Time, input: CompactInput) -> Vec<Effect> {
        self.wire.now = now;
        let frame_max = self.opened.as_ref().and_then(|opened| opened.frame_max);
        let len_max = (frame_max.unwrap_or(FRAME_MIN) as usize).saturating_sub(HEADER_MAX);
        if !self.refuses_calls(input.call) {
            match self.seats.get_mut(&input.seat) {
                Some(seat) => seat.send_compact(input, len_max, &mut self.wire),
                None => (self.wire).refuse(input.call, Error::new(ErrorCode::MatchClosed, "the match is over")),
            }
        }
        self.finish_step()
    }

    /// Records whether a seat's match has synced state, from the result of [`seated_by`]. Call it after creating or updating the seat.
    pub(super) fn note_seated(&mut self, seated: Option<(String, bool)>) {
        if let Some((target, is_synced)) = seated
            && let Some(seat) = self.seats.values_mut().find(|seat| seat.target == target)
        {
            seat.is_synced = is_synced;
        }
    }
}

/// Returns the match in which a message seats the player, and whether it has synced state.
pub(super) fn seated_by(message: &Message) -> Option<(String, bool)> {
    let target = match message.kind.as_str() {
        "match.joined" => "match",
        "match.moved" => "to",
        _ => return None,
    };
    Some((message.text(target).to_owned(), message.is_true("synced")))
}
