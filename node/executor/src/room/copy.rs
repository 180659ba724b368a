//! A room's replica: the snapshot that its backup gets, and the match that the backup rebuilds from it.
//!
//! Pure. Replaying the event records reproduces the match and its ring buffer of outputs, with the same sequence numbers. The room's state
//! adds which gateway serves which seats. Gateways and other matches ask again for everything else that a room keeps, as they do after a
//! lost connection.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use rookery_protocol::peer::replication::{Changes, RoomState, Snapshot};
use rookery_protocol::{Digest, MatchId, NodeLife};
use rookery_runtime::matches::history::History;
use rookery_runtime::matches::journal::{JournalError, Records};
use rookery_runtime::matches::machine::{Applied, Diverged, Divergence, Failure, Match};
use rookery_runtime::matches::part::{DecodeError, HostPart};
use rookery_runtime::wasm::{Image, ImageError, Module};

use super::config::Resumption;
use super::inputs::FailedInputs;
use super::streams::Streams;
use crate::stream::Stream;

/// A snapshot of a room, taken on its thread and encoded on another. It shares its memory pages and outputs with the match.
#[derive(Debug, Clone)]
pub struct CapturedRoom {
    history: History,
    bytes: usize,
    now_ms: u64,
    room: Arc<RoomState>,
}

impl CapturedRoom {
    /// Takes a snapshot of a room. Returns `None` if the match keeps no history (a base snapshot and the events since).
    pub(super) fn of(now_ms: u64, game: &Match, room: Arc<RoomState>) -> Option<Self> {
        Some(Self {
            history: game.history()?.clone(),
            bytes: game.base_bytes(),
            now_ms,
            room,
        })
    }

    /// Wraps the history of a fresh instance.
    pub(super) fn of_history(now_ms: u64, history: History, room: Arc<RoomState>) -> Self {
        Self {
            bytes: history.journal().len(),
            history,
            now_ms,
            room,
        }
    }

    /// Whether the snapshot has the guest's memory. Otherwise it begins with a fresh instance.
    pub fn has_image(&self) -> bool {
        self.history.image().is_some()
    }

    /// The snapshot's approximate size in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// About how much memory an instance restored from this snapshot takes, beyond that of a fresh one; see [`Image::instance_bytes`].
    pub fn instance_bytes(&self) -> u64 {
        self.history.image().map_or(0, Image::resident_bytes)
    }

    /// The version of the module that runs.
    pub fn digest(&self) -> Digest {
        self.room.digest
    }

    /// The match time at which the snapshot was taken.
    pub fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// Encodes it for a backup or the store.
    pub fn encode(self) -> Snapshot {
        self.encode_noting(drop)
    }

    /// Encodes the snapshot, and calls `note` with the byte range of each memory page in the encoded image.
    pub fn encode_noting(self, note: impl FnMut(Range<usize>)) -> Snapshot {
        let image = self.history.image().map(|image| image.encode_noting(note));
        Snapshot {
            image: image.unwrap_or_default().into(),
            since: Changes {
                now_ms: self.now_ms,
                journal: self.history.journal().encode().into(),
                room: Some(self.room),
            },
            part: self.history.into_part().pack().into(),
        }
    }
}

/// Why a match cannot be rebuilt from its replica.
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
    /// Whether the rebuild failed because the host lacked memory or mappings. The replica itself is then intact.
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

/// A match that was rebuilt from its replica.
pub struct Rebuilt {
    game: Match,
    room: Arc<RoomState>,
    streams: Streams,
    failed_inputs: FailedInputs,
    resumption: Resumption,
}

impl Rebuilt {
    /// Restores a snapshot and replays what came since. This takes milliseconds. `modules` has every version that the
    /// room's states name.
    ///
    /// # Errors
    /// The replica is damaged, or the host has no memory for it.
    pub fn new<'a>(
        snapshot: &'a Snapshot,
        since: impl IntoIterator<Item = &'a Changes>,
        modules: &BTreeMap<Digest, Module>,
    ) -> Result<Self, RebuildError> {
        Self::recording(snapshot, since, modules, &|_, _| false)
    }

    /// Like [`Rebuilt::new`], but for a match that `is_recorded`, the replayed events also go into its recording buffer. The previous owner
    /// may have died before it stored them.
    ///
    /// # Errors
    /// The replica is damaged, or the host has no memory for it.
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
            streams: Streams::default(),
            failed_inputs: FailedInputs::default(),
            resumption: Resumption::Copied,
        };
        if is_recorded(rebuilt.game.module(), rebuilt.part().start().match_id) {
            rebuilt.game.begin_recording();
        }
        let mut applied = Applied::default();
        for changes in std::iter::once(&snapshot.since).chain(since) {
            let module = module_of(changes.room.as_ref().unwrap_or(&rebuilt.room))?;
            for recorded in Records::read(changes.journal.clone())? {
                rebuilt.game.follow(recorded?, module, &mut applied)?;
                rebuilt.note(&applied);
            }
            if let Some(room) = &changes.room {
                let streams = room.streams.iter();
                (rebuilt.streams).replace(streams.map(|(handed, last)| Stream::copied(handed.clone(), *last)));
                rebuilt.room = Arc::clone(room);
            }
        }
        // The journal may be much longer than one from which a failed call is undone.
        rebuilt.game.renew_base();
        Ok(rebuilt)
    }

    /// Marks the match as restored, under a new incarnation, after a rebuild from a stored journal, which may lack the last events.
    /// Its last owner is known to have run until the Unix time `ran_until_ms`.
    pub fn restored(mut self, incarnation: u32, ran_until_ms: u64, unix_now_ms: u64) -> Self {
        self.game.reincarnate(incarnation, ran_until_ms, unix_now_ms);
        self.resumption = Resumption::Restored;
        self
    }

    pub(super) fn resumption(&self) -> Resumption {
        self.resumption
    }

    fn note(&mut self, applied: &Applied) {
        for stream in self.streams.iter_mut() {
            applied.outputs.iter().for_each(|output| stream.pass(output));
        }
        self.failed_inputs.note(applied, self.game.part());
    }

    pub(super) fn into_parts(self) -> (Match, Arc<RoomState>, Streams, FailedInputs) {
        (self.game, self.room, self.streams, self.failed_inputs)
    }

    pub fn part(&self) -> &HostPart {
        self.game.part()
    }

    /// The gateway nodes through which the match's players were connected.
    pub fn gateways(&self) -> impl Iterator<Item = &NodeLife> {
        self.streams.iter().map(Stream::gateway)
    }
}
