//! Collects a room's changes and snapshots for its backup, and for the store if the match is recorded whole.
//!
//! Pure. `primary` decides who has a copy and when it is sent. Invariant: the owner makes no record that one of the copies would replay
//! differently. So a new kind of record waits until the release of each copy's node knows it.

#![deny(clippy::disallowed_methods)]

use std::sync::Arc;

use rookery_protocol::peer::LastUpgrade;
use rookery_protocol::peer::replication::{Changes, RoomState};
use rookery_runtime::matches::machine::Match;
use rookery_runtime::matches::part::HostPart;
use rookery_runtime::matches::recording_buffer::RecordingPiece;

use super::admission::newest_players;
use super::copy::CapturedRoom;
use super::effect::MatchEnd;
use super::streams::Streams;
use crate::stream::Stream;

/// The part of a room that tracks unsent changes.
#[derive(Debug)]
pub(super) struct Copying {
    /// Whether the room has a change that the backup needs but cannot derive from the event records.
    is_changed: bool,
    is_piece_due: bool,
}

/// The room state that a backup gets besides the match and its streams: the last upgrade, the end, and until when seats are held.
#[derive(Clone, Copy)]
pub(super) struct Progress<'a> {
    pub(super) end: Option<&'a MatchEnd>,
    pub(super) upgrade: Option<&'a LastUpgrade>,
    pub(super) seats_held_until_ms: Option<u64>,
}

impl Copying {
    pub(super) fn new() -> Self {
        Self {
            is_changed: false,
            is_piece_due: false,
        }
    }

    /// Marks the room's state as changed, so that it is sent to the backup with the next changes.
    pub(super) fn mark_changed(&mut self) {
        self.is_changed = true;
    }

    /// Whether the room has no frame to send, and no change but the records of its events.
    pub(super) fn is_quiet(&self, part: &HostPart, streams: &Streams) -> bool {
        !self.is_changed && streams.iter().all(|stream| stream.is_quiet(part.state()))
    }

    /// Takes the room's changes since the last call, with their number of events.
    pub(super) fn take_changes(
        &mut self,
        now_ms: u64,
        game: &mut Match,
        streams: &mut Streams,
        progress: Progress<'_>,
    ) -> Option<(u64, Changes)> {
        let events = game.uncopied()?.events();
        let mut is_changed = std::mem::take(&mut self.is_changed);
        for stream in streams.iter_mut() {
            is_changed |= stream.take_changed();
        }
        if events == 0 && !is_changed {
            return None;
        }
        let changes = Changes {
            now_ms,
            journal: game.take_uncopied()?,
            room: is_changed.then(|| state_of(game.part(), streams, progress)),
        };
        Some((events, changes))
    }

    /// Takes a snapshot of the whole room. Returns `None` if the match keeps no history (a base snapshot and the events since).
    pub(super) fn capture(
        &mut self,
        now_ms: u64,
        game: &mut Match,
        streams: &Streams,
        progress: Progress<'_>,
    ) -> Option<CapturedRoom> {
        if !game.history()?.journal().is_empty() {
            renew_base(game, progress.end);
        }
        // The backup forgets the records before this snapshot, so the store must get them.
        self.is_piece_due = game.is_recorded_whole();
        CapturedRoom::of(now_ms, game, state_of(game.part(), streams, progress))
    }

    /// Starts recording the whole match, from its current base snapshot on. The first piece of the recording is due at once.
    pub(super) fn begin_recording(&mut self, game: &mut Match) {
        game.begin_recording();
        self.is_piece_due = game.is_recorded_whole();
    }

    pub(super) fn drop_recording(&mut self, game: &mut Match) {
        game.drop_recording();
        self.is_piece_due = false;
    }

    /// Whether the next piece should be taken from the recording buffer now, without waiting for the next request.
    pub(super) fn is_piece_due(&self) -> bool {
        self.is_piece_due
    }

    /// Takes the buffered events out of the recording buffer, as pieces to be stored. `None` if the match is not recorded.
    pub(super) fn cut_piece(&mut self, game: &mut Match) -> Option<Vec<RecordingPiece>> {
        game.is_recorded_whole().then(|| {
            self.is_piece_due = false;
            game.cut_piece()
        })
    }
}

/// Makes the current state the base snapshot of the match's history, unless the match has ended. A replica that started from a snapshot
/// taken after the end would consider the match still running.
pub(super) fn renew_base(game: &mut Match, end: Option<&MatchEnd>) {
    if end.is_none() {
        game.renew_base();
    }
}

fn state_of(part: &HostPart, streams: &Streams, progress: Progress<'_>) -> Arc<RoomState> {
    let stream = |stream: &Stream| (stream.hand_over(), stream.last().unwrap_or(part.last_seq()));
    Arc::new(RoomState {
        digest: part.start().digest,
        streams: streams.iter().map(stream).collect(),
        saved_event: 0,
        over: progress.end.map(MatchEnd::over),
        newest: newest_players(part),
        seats_held_until_ms: progress.seats_held_until_ms,
        upgrade: progress.upgrade.cloned().map(Box::new),
    })
}
