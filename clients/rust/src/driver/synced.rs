//! The client task's handling of synced state: passes frames to the session and then to the seat's `SyncedCopy`, and reports the outcome of
//! predicted inputs to that copy.

use std::sync::Arc;

use rookery_protocol::ErrorCode;
use rookery_state::Damaged;

use super::{Driver, Waiting};
use crate::error::{Code, Error};
use crate::machine::{Effect, Joined, Message, SeatId, SocketId, Ticket, tree_of};
use crate::shared_copy::SharedCopy;

impl Driver {
    pub(super) fn hear_state(&mut self, socket: SocketId, frame: &[u8]) -> Result<(), Damaged> {
        let now = self.now();
        let heard = self.session.hear_state(now, socket, frame)?;
        let mut applied = Ok(());
        if let Some((seat, copy)) = heard.seat.and_then(|seat| Some((seat, self.copies.get(&seat)?))) {
            // Rows and tickets change under one lock, or a predictor would replay an input that the rows show.
            let shown = heard.effects.iter().filter_map(|effect| match effect {
                Effect::Done(call) => match self.calls.get(call) {
                    Some(Waiting::Shown(_, ticket)) => *ticket,
                    _ => None,
                },
                _ => None,
            });
            applied = copy.lock().apply(now, frame, &shown.collect::<Vec<_>>());
            let holders = self.holders.get(&seat).into_iter().flatten();
            holders
                .filter_map(|holder| holder.table.upgrade())
                .for_each(|table| table.wake());
        }
        self.perform_all(heard.effects);
        applied
    }

    /// Reports a join or a transfer to the seat's copy of the synced state, creating the copy if needed, and returns it. Returns `None` if
    /// the session does not use synced state.
    pub(super) fn seat_copy(&mut self, seat: SeatId, joined: &Joined) -> Option<Arc<SharedCopy>> {
        if !self.session.has_state() {
            return None;
        }
        let new = || Arc::new(SharedCopy::new(joined, self.began.into_std()));
        let copy = self.copies.entry(seat).or_insert_with(new);
        copy.sit(joined, self.session.is_synced(seat));
        Some(Arc::clone(copy))
    }

    /// Handles the outcome of a compact input. No caller waits for it, so a refusal is reported as a push, unless the match's events or the
    /// status already report the cause.
    pub(super) fn compact_ended(&mut self, seat: SeatId, ticket: Option<Ticket>, result: Result<(), Error>) {
        if let Some((copy, ticket)) = self.copies.get(&seat).zip(ticket) {
            copy.lock().drop_ticket(ticket);
        }
        let is_expected = |error: &Error| {
            let is_gone = error.is(ErrorCode::MatchClosed) || error.is(ErrorCode::MatchNotJoined);
            is_gone || matches!(error.code, Code::ConnectionLost | Code::Offline)
        };
        if let Some(error) = result.err().filter(|error| !is_expected(error)) {
            let push = Message::new("error")
                .with_text("code", error.code.as_str())
                .with_text("message", error.message)
                .with("details", tree_of(error.details.into()));
            self.pushes.push_over_oldest(push);
        }
    }
}
