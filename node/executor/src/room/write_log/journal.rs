//! Produces a consistent zone's journal for the database: the records of its events, and occasionally a base snapshot that replaces them.
//!
//! Pure. The match buffers the records that are not written yet. If it is not buffering any, the next write is a base snapshot. That is the
//! case for each owner's first write, after an upgrade, and after the database has lost writes.

#![deny(clippy::disallowed_methods)]

use std::sync::Arc;
use std::time::Duration;

use rookery_protocol::peer::replication::{Changes, RoomState};
use rookery_runtime::matches::machine::Match;

use crate::room::config::RoomConfig;
use crate::room::copy::CapturedRoom;
use crate::room::copying::renew_base;
use crate::room::effect::{JournalWrite, MatchEnd};

/// A zone's stored event records are replaced by a new base snapshot once they exceed both this size and that of the last snapshot.
const RECORDS_BYTES_MIN: usize = 256 << 10;

/// The estimated overhead of one database row of event records, in bytes.
const ROW_BYTES: usize = 256;

/// A new base snapshot replaces a zone's stored event records if their replay would take longer than this, as `matches.image_rate` allows.
const REPLAY_MAX: Duration = Duration::from_secs(2);

/// Tracks the size and replay time of the event records stored since a zone's last base snapshot.
#[derive(Debug, Default)]
pub(super) struct Journal {
    base_bytes: usize,
    base_at_ms: u64,
    bytes: usize,
    replay: Duration,
}

impl Journal {
    pub(super) fn played(&mut self, took: Duration) {
        self.replay += took;
    }

    pub(super) fn lacks_base(&self, game: &Match) -> bool {
        game.part().is_consistent() && game.unstored().is_none()
    }

    /// Whether the zone is consistent, and has events that no write includes.
    pub(super) fn lacks_events(&self, game: &Match) -> bool {
        self.lacks_base(game) || game.unstored().is_some_and(|records| !records.is_empty())
    }

    /// Drops unwritten event records that a base snapshot would replace anyway, so that a database outage does not fill the memory.
    pub(super) fn bound(&self, game: &mut Match) {
        if game.unstored().is_some_and(|records| records.len() > self.bytes_max()) {
            game.end_storing();
        }
    }

    fn bytes_max(&self) -> usize {
        self.base_bytes.max(RECORDS_BYTES_MIN)
    }

    /// Takes everything that the database lacks, as new event records or as a base snapshot.
    pub(super) fn cut(
        &mut self,
        now_ms: u64,
        game: &mut Match,
        config: &RoomConfig,
        end: Option<&MatchEnd>,
        seats_held_until_ms: Option<u64>,
    ) -> Option<JournalWrite> {
        if !self.lacks_events(game) {
            return None;
        }
        let last = game.part().event_no();
        let state = |game: &Match| {
            Arc::new(RoomState {
                digest: game.part().start().digest,
                streams: Vec::new(),
                saved_event: 0,
                over: end.map(MatchEnd::over),
                upgrade: None,
                newest: Vec::new(),
                seats_held_until_ms,
            })
        };
        let may_base_ms = self.base_at_ms + self.base_bytes as u64 * 1_000 / config.image_bytes_per_s.max(1);
        let is_costly = self.bytes > self.bytes_max() || self.replay > REPLAY_MAX && now_ms >= may_base_ms;
        if let Some(events) = game.unstored().filter(|_| !is_costly).map(|records| records.events()) {
            let changes = Changes {
                now_ms,
                journal: game.take_unstored()?,
                room: end.map(|_| state(game)),
            };
            self.bytes += changes.journal.len() + ROW_BYTES;
            let after = last - events;
            return Some(JournalWrite::Records { after, last, changes });
        }
        renew_base(game, end);
        let room = Box::new(CapturedRoom::of(now_ms, game, state(game))?);
        game.begin_storing();
        *self = Self {
            base_bytes: room.bytes(),
            base_at_ms: now_ms,
            ..Self::default()
        };
        Some(JournalWrite::Base { last, room })
    }
}
