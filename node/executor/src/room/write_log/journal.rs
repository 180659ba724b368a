//! Produces a match's journal for the database: the records of its events, and occasionally a base that replaces them.
//!
//! Pure. The match buffers the records that are not written yet. If it is not buffering any, the next write is an image. That is the case
//! for the first write after a take-over or a restore, and after the database has lost writes. A guest that was just instantiated needs no
//! image: its base is the host's part, and the first record is its `start`, `load` or upgrade.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use rookery_protocol::PlayerId;
use rookery_protocol::peer::replication::{Changes, RoomState};
use rookery_runtime::matches::machine::Match;
use rookery_runtime::matches::part::HostPart;

use crate::room::copy::CapturedRoom;
use crate::room::copying::renew_base;
use crate::room::effect::{ImageNeed, JournalWrite, MatchEnd};

/// An image replaces the stored records once they have this many times its size, so images add a quarter to what is written.
const STORED_PER_IMAGE: usize = 4;

/// Unwritten records are dropped for an image once they have this many times its size, so that an outage does not fill the memory.
const UNWRITTEN_PER_IMAGE: usize = 2;

/// For these two rules, an image counts as at least this large.
const IMAGE_BYTES_MIN: usize = 128 << 10;

/// The estimated overhead of one database row of event records, in bytes.
const ROW_BYTES: usize = 256;

/// An image replaces the stored records if their replay would take longer than this. A match that is saved rarely has a backup, and so is
/// seldom restored.
const REPLAY_MAX: Duration = Duration::from_millis(500);
const RARE_REPLAY_MAX: Duration = Duration::from_secs(2);

/// The circumstances of one write.
pub(super) struct Cut<'a> {
    pub(super) now_ms: u64,
    pub(super) end: Option<&'a MatchEnd>,
    pub(super) seats_held_until_ms: Option<u64>,
    /// Whether the write cannot wait for `image_turn`.
    pub(super) is_urgent: bool,
    pub(super) is_rare: bool,
    /// Whether this owner has written nothing, and the match's row already says that it is logged.
    pub(super) may_be_first: bool,
    pub(super) image_bytes_per_s: u64,
    pub(super) image_turn: &'a dyn Fn(ImageNeed) -> Duration,
}

/// Tracks the records since a match's last base: their size, their replay time, and whose they are.
#[derive(Debug, Default)]
pub(super) struct Journal {
    image_at_ms: u64,
    /// When the node's rate for images lets the next one be written, once it is wanted.
    turn_ms: Option<u64>,
    bytes: usize,
    replay: Duration,
    /// The last event of the last write. Only a match without a history needs it.
    cut_event: u64,
    /// The players who have been in the match since the last image.
    players: BTreeSet<PlayerId>,
    /// The erased players whose events the journal still has. An image replaces it when one of them has left.
    erased: Vec<PlayerId>,
}

impl Journal {
    pub(super) fn played(&mut self, took: Duration, joiner: Option<PlayerId>) {
        self.replay += took;
        self.players.extend(joiner);
    }

    pub(super) fn note_seated(&mut self, part: &HostPart) {
        self.players
            .extend(part.seats().filter_map(|(_, seated)| seated.player));
    }

    pub(super) fn erase(&mut self, player: PlayerId) {
        if self.players.contains(&player) && !self.erased.contains(&player) {
            self.erased.push(player);
        }
    }

    /// Whether the match has events that no write includes, and that one could.
    pub(super) fn lacks_events(&self, game: &Match) -> bool {
        match game.history() {
            Some(_) => game.unstored().is_none_or(|records| !records.is_empty()),
            None => !game.has_failed() && game.part().event_no() > self.cut_event,
        }
    }

    /// Whether a restore would replay any events.
    pub(super) fn has_records(&self, game: &Match) -> bool {
        game.history().is_some() && (self.bytes > 0 || self.lacks_events(game))
    }

    /// Makes the next write replace all that the database has.
    pub(super) fn outdate(&mut self, game: &mut Match) {
        game.end_storing();
        self.cut_event = 0;
    }

    /// Drops the unwritten records if they are too many, or an erased player has left. Returns true in the second case.
    pub(super) fn tidy(&mut self, game: &mut Match) -> bool {
        let is_erased = self
            .erased
            .extract_if(.., |player| game.part().seat_of(*player).is_none())
            .count()
            > 0;
        let unwritten = game.unstored().map_or(0, |records| records.len());
        let are_many =
            unwritten > UNWRITTEN_PER_IMAGE * IMAGE_BYTES_MIN && unwritten > UNWRITTEN_PER_IMAGE * game.base_bytes();
        if is_erased || are_many {
            self.outdate(game);
        }
        is_erased
    }

    /// Takes everything that the database lacks, as records or as a base. A match without a history has neither.
    ///
    /// # Errors
    /// Only an image will do, and it must wait until this time. Or the capture has failed, and the guest must be saved by its `save`.
    pub(super) fn cut(&mut self, game: &mut Match, cut: &Cut<'_>) -> Result<Option<JournalWrite>, u64> {
        let (now_ms, last) = (cut.now_ms, game.part().event_no());
        if game.history().is_none() || !self.lacks_events(game) {
            self.cut_event = last;
            return Ok(None);
        }
        let state = Arc::new(RoomState {
            digest: game.part().start().digest,
            streams: Vec::new(),
            saved_event: 0,
            over: cut.end.map(MatchEnd::over),
            upgrade: None,
            newest: Vec::new(),
            seats_held_until_ms: cut.seats_held_until_ms,
        });
        let Some((events, bytes)) = game.unstored().map(|records| (records.events(), records.len())) else {
            let turn_ms = self.turn_ms(game, cut);
            return match cut.is_urgent || now_ms >= turn_ms {
                true => self.cut_image(game, cut, state).map(Some).ok_or(now_ms),
                false => Err(turn_ms),
            };
        };
        if self.is_costly(game, cut) && now_ms >= self.turn_ms(game, cut) {
            return self.cut_image(game, cut, state).map(Some).ok_or(now_ms);
        }
        self.bytes += bytes + ROW_BYTES;
        if let Some(base) = game.unstored_base() {
            let is_first = cut.may_be_first && (base.event_no(), base.start().incarnation) == (0, 0);
            let room = game
                .take_unstored_history()
                .map(|history| CapturedRoom::of_history(now_ms, history, state));
            return Ok(room
                .map(Box::new)
                .map(|room| JournalWrite::Base { last, room, is_first }));
        }
        let room = (cut.end.is_some() || cut.seats_held_until_ms.is_some()).then_some(state);
        let changes = game.take_unstored().map(|journal| Changes { now_ms, journal, room });
        let after = last - events;
        Ok(changes.map(|changes| JournalWrite::Records { after, last, changes }))
    }

    /// Whether an image should replace the records.
    fn is_costly(&self, game: &Match, cut: &Cut<'_>) -> bool {
        let image_bytes = game.base_bytes();
        let may_follow_ms = self.image_at_ms + image_bytes as u64 * 1_000 / cut.image_bytes_per_s.max(1);
        let is_slow = self.replay > if cut.is_rare { RARE_REPLAY_MAX } else { REPLAY_MAX };
        let are_many = self.bytes > STORED_PER_IMAGE * image_bytes.max(IMAGE_BYTES_MIN);
        cut.end.is_none() && (are_many || is_slow && cut.now_ms >= may_follow_ms)
    }

    fn turn_ms(&mut self, game: &Match, cut: &Cut<'_>) -> u64 {
        let ask = |need| cut.now_ms + (cut.image_turn)(need).as_millis() as u64;
        match *self
            .turn_ms
            .get_or_insert_with(|| ask(ImageNeed::Rate(game.base_bytes())))
        {
            turn_ms if cut.now_ms < turn_ms => turn_ms,
            _ => ask(ImageNeed::Memory(game.base_bytes())),
        }
    }

    fn cut_image(&mut self, game: &mut Match, cut: &Cut<'_>, state: Arc<RoomState>) -> Option<JournalWrite> {
        renew_base(game, cut.end);
        let room = Box::new(CapturedRoom::of(cut.now_ms, game, state)?);
        game.begin_storing();
        *self = Self {
            image_at_ms: cut.now_ms,
            erased: std::mem::take(&mut self.erased),
            ..Self::default()
        };
        self.note_seated(game.part());
        let (last, is_first) = (game.part().event_no(), false);
        Some(JournalWrite::Base { last, room, is_first })
    }
}
