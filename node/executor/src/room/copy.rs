//! What the backup of a match gets, and how it makes a room of that.
//!
//! Pure, as the room is. The records of the events give the match with its ring of outputs, under the same numbers. The
//! room's state adds which gateway serves which seats. Everything else that a room keeps is asked for again by gateways
//! and by other matches, as after a lost connection.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use rookery_protocol::client::Role;
use rookery_protocol::peer::Over;
use rookery_protocol::peer::replication::{Changes, FORMAT_PACKED, RoomState, Snapshot};
use rookery_protocol::{Digest, MatchId, NodeLife};
use rookery_runtime::matches::history::History;
use rookery_runtime::matches::journal::{JournalError, Records};
use rookery_runtime::matches::machine::{Applied, Diverged, Divergence, Failure, Match};
use rookery_runtime::matches::part::{DecodeError, HostPart};
use rookery_runtime::wasm::{Image, ImageError, Module};

use super::failed_inputs::FailedInputs;
use super::gateways::STREAMS_MAX;
use super::watch::Upgraded;
use super::{MatchEnd, Resumption, Room, RoomConfig, RoomEffect};
use crate::stream::Stream;
use rookery_ownership::save_schedule::SaveSchedule;

/// A room as it was taken on its thread, to be encoded elsewhere. It shares its pages and outputs with the match.
#[derive(Debug, Clone)]
pub struct CapturedRoom {
    history: History,
    bytes: usize,
    now_ms: u64,
    room: Arc<RoomState>,
}

impl CapturedRoom {
    /// Its approximate size.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// See [`Image::instance_bytes`].
    pub fn instance_bytes(&self) -> u64 {
        self.history.image().map_or(0, Image::resident_bytes)
    }

    /// The version of the module that runs.
    pub fn digest(&self) -> Digest {
        self.room.digest
    }

    /// The match's time.
    pub fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// Returns the copy that follows the records of the next owner, which may be of an earlier release.
    pub(crate) fn following(mut self, is_before_0_3: bool, is_before_0_4: bool) -> Self {
        if is_before_0_4 {
            self.history.refuse_short_forms();
        }
        if is_before_0_3 {
            self.history.know_rows_by_key();
        }
        self
    }

    /// Encodes it in a format that the backup reads.
    pub fn encode(self, format: u32) -> Snapshot {
        self.encode_noting(format, drop)
    }

    /// Encodes it, and tells `note` where each page lies in the snapshot's image.
    pub fn encode_noting(self, format: u32, note: impl FnMut(Range<usize>)) -> Snapshot {
        let image = self.history.image().map(|image| image.encode_noting(note));
        Snapshot {
            image: image.unwrap_or_default().into(),
            since: Changes {
                now_ms: self.now_ms,
                journal: self.history.journal().encode().into(),
                room: Some(self.room),
            },
            part: match format {
                FORMAT_PACKED => self.history.into_part().pack().into(),
                _ => self.history.part().encode().into(),
            },
        }
    }
}

/// Why a copy gives no match.
#[derive(Debug, thiserror::Error)]
pub enum RebuildError {
    #[error("the copy names no module, or one that is not there")]
    Module,
    #[error(transparent)]
    Part(#[from] DecodeError),
    #[error(transparent)]
    Image(#[from] ImageError),
    #[error(transparent)]
    Journal(#[from] JournalError),
    #[error(transparent)]
    Instance(#[from] Failure),
    #[error(transparent)]
    Diverged(#[from] Diverged),
}

impl RebuildError {
    /// Whether the machine lacked memory or mappings. The copy itself is good then.
    pub fn is_lack_of_room(&self) -> bool {
        match self {
            Self::Instance(failure)
            | Self::Diverged(Diverged {
                how: Divergence::Instance(failure),
                ..
            }) => failure.is_system_error,
            Self::Module | Self::Part(_) | Self::Image(_) | Self::Journal(_) | Self::Diverged(_) => false,
        }
    }
}

/// A match that was made of its copy.
pub struct Rebuilt {
    game: Match,
    room: Arc<RoomState>,
    streams: Vec<Stream>,
    failed_inputs: FailedInputs,
}

impl Rebuilt {
    /// Restores a snapshot and replays what came since. This takes milliseconds. `modules` has every version that the
    /// room's states name.
    ///
    /// # Errors
    /// The copy is damaged, or the machine has no memory for it.
    pub fn new<'a>(
        snapshot: &'a Snapshot,
        since: impl IntoIterator<Item = &'a Changes>,
        modules: &BTreeMap<Digest, Module>,
    ) -> Result<Self, RebuildError> {
        Self::recording(snapshot, since, modules, &|_, _| false)
    }

    /// Like [`Rebuilt::new`]. A match that `is_recorded` gets what is replayed onto its tape: its owner may have died before it wrote that.
    ///
    /// # Errors
    /// As there.
    pub fn recording<'a>(
        snapshot: &'a Snapshot,
        since: impl IntoIterator<Item = &'a Changes>,
        modules: &BTreeMap<Digest, Module>,
        is_recorded: &dyn Fn(&Module, MatchId) -> bool,
    ) -> Result<Self, RebuildError> {
        let room = snapshot.since.room.clone().ok_or(RebuildError::Module)?;
        let module_of = |room: &RoomState| modules.get(&room.digest).ok_or(RebuildError::Module);
        let image = (!snapshot.image.is_empty()).then(|| Image::decode(&snapshot.image));
        let mut rebuilt = Self {
            game: Match::from_base(
                module_of(&room)?,
                HostPart::unpack(snapshot.part.clone())?,
                image.transpose()?,
            )?,
            room,
            streams: Vec::new(),
            failed_inputs: FailedInputs::default(),
        };
        if is_recorded(rebuilt.game.module(), rebuilt.part().start().match_id) {
            rebuilt.game.begin_tape();
        }
        let mut applied = Applied::default();
        for changes in std::iter::once(&snapshot.since).chain(since) {
            let module = module_of(changes.room.as_ref().unwrap_or(&rebuilt.room))?;
            for recorded in Records::read(changes.journal.clone())? {
                rebuilt.game.follow(recorded?, module, &mut applied)?;
                rebuilt.note(&applied);
            }
            if let Some(room) = &changes.room {
                let streams = room.streams.iter().take(STREAMS_MAX);
                rebuilt.streams = streams
                    .map(|(handed, last)| Stream::copied(handed.clone(), *last))
                    .collect();
                rebuilt.room = Arc::clone(room);
            }
        }
        // The journal may be much longer than one from which a failed call is undone.
        rebuilt.game.renew_base();
        Ok(rebuilt)
    }

    fn note(&mut self, applied: &Applied) {
        for stream in &mut self.streams {
            applied.outputs.iter().for_each(|output| stream.pass(output));
        }
        self.failed_inputs.note(&applied.record, self.game.part());
    }

    pub fn part(&self) -> &HostPart {
        self.game.part()
    }

    /// The nodes through which its players were connected.
    pub fn gateways(&self) -> impl Iterator<Item = &NodeLife> {
        self.streams.iter().map(Stream::gateway)
    }
}

impl Room {
    /// The room of a match that continues from its copy, in place of [`Room::new`] and [`Room::start`].
    pub fn rebuilt(now_ms: u64, rebuilt: Rebuilt, config: RoomConfig, out: &mut Vec<RoomEffect>) -> Self {
        let Rebuilt {
            game,
            room: state,
            streams,
            failed_inputs,
        } = rebuilt;
        // The previous owner writes who played in batches, and may not have come to the last one.
        let players = game.part().seats().filter(|(_, seated)| seated.role == Role::Player);
        out.extend(
            players
                .filter_map(|(_, seated)| seated.player)
                .map(|player| RoomEffect::Seated { player }),
        );
        // A match that waits for a timer is saved again, since its time is kept by the node that saved it.
        let saved_event = match game.part().quiet_until_unix_ms() {
            Some(_) => 0,
            None => state.saved_event,
        };
        let mut room = Self {
            streams,
            failed_inputs,
            resumption: Some(Resumption::Copied),
            upgraded: state.upgrade.as_deref().cloned().map(Upgraded::elsewhere),
            empty_since_ms: (game.part().human_count() == 0).then_some(now_ms),
            saving: config
                .save_every_ms
                .map(|every_ms| SaveSchedule::new(every_ms, saved_event)),
            ..Self::new(game, config)
        };
        match state.over.clone() {
            Some(Over::Ended { result, .. }) => room.finish(now_ms, MatchEnd::Ended { outcome: result }, out),
            Some(Over::Failed { reason }) => room.finish(now_ms, MatchEnd::Failed { reason }, out),
            Some(Over::Lost) | None => {}
        }
        room
    }

    /// Keeps what changes from now on, for [`Room::take_changes`].
    pub fn begin_copying(&mut self) {
        self.game.begin_copying();
    }

    pub fn end_copying(&mut self) {
        self.game.end_copying();
    }

    /// Whether a node of 0.1.0 gets the changes.
    pub fn has_older_copy(&self) -> bool {
        self.has_older_copy
    }

    pub fn set_older_copy(&mut self, has_older_copy: bool) {
        self.has_older_copy = has_older_copy;
    }

    /// Whether a node of 0.2.0 or earlier gets the changes.
    pub(crate) fn has_copy_before_0_3(&self) -> bool {
        self.has_copy_before_0_3
    }

    pub(crate) fn set_copy_before_0_3(&mut self, has_one: bool) {
        self.has_copy_before_0_3 = has_one;
    }

    /// Whether a node of 0.3.0 or earlier gets the changes.
    pub(crate) fn has_copy_before_0_4(&self) -> bool {
        self.has_copy_before_0_4
    }

    pub(crate) fn set_copy_before_0_4(&mut self, has_one: bool) {
        self.has_copy_before_0_4 = has_one;
    }

    /// Has the room's state sent with the next changes.
    pub fn mark_changed(&mut self) {
        self.is_changed = true;
    }

    /// Whether the room has no frame to send, and no change but the records of its events.
    pub fn is_quiet(&self) -> bool {
        let state = self.game.part().state();
        !self.is_changed && self.streams.iter().all(|stream| stream.is_quiet(state))
    }

    /// What has changed since the last call, and how many events that were.
    pub fn take_changes(&mut self, now_ms: u64) -> Option<(u64, Changes)> {
        let events = self.game.uncopied()?.events();
        let mut is_changed = std::mem::take(&mut self.is_changed);
        self.streams
            .iter_mut()
            .for_each(|stream| is_changed |= stream.take_changed());
        if events == 0 && !is_changed {
            return None;
        }
        let changes = Changes {
            now_ms,
            journal: self.game.take_uncopied()?,
            room: is_changed.then(|| self.state()),
        };
        Some((events, changes))
    }

    /// The whole room as it is now; none if the match has no history.
    pub fn capture_room(&mut self, now_ms: u64) -> Option<CapturedRoom> {
        if !self.game.history()?.journal().is_empty() {
            self.renew_base();
        }
        // The backup forgets the records before this snapshot, so the store must get them.
        self.is_tape_due = self.game.has_tape();
        Some(CapturedRoom {
            history: self.game.history()?.clone(),
            bytes: self.game.base_bytes(),
            now_ms,
            room: self.state(),
        })
    }

    /// The transport had no room for a frame that had waited for the backup. Later frames of its stream must not be sent.
    pub fn frame_refused(&mut self, gateway: &NodeLife, stream: u64, prev: u64) {
        if let Some(stream) = self.stream_mut(gateway, stream) {
            stream.refused(prev);
        }
    }

    fn state(&self) -> Arc<RoomState> {
        let part = self.game.part();
        let stream = |stream: &Stream| (stream.hand_over(), stream.last().unwrap_or(part.last_seq()));
        Arc::new(RoomState {
            digest: part.start().digest,
            streams: self.streams.iter().map(stream).collect(),
            saved_event: self.saving.as_ref().map_or(0, SaveSchedule::saved_event),
            over: self.match_end.as_ref().map(MatchEnd::over),
            newest: self.newest_players(),
            upgrade: self.upgraded.as_ref().map(|upgraded| Box::new(upgraded.last.clone())),
        })
    }
}
