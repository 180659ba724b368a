//! What an executor thread needs to create a match: new, from a saved state, or from a copy.

use bytes::Bytes;
use rookery_base::metrics::ModuleMetrics;
use rookery_mods::Tenancy;
use rookery_protocol::NodeLife;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::HandedStream;
use rookery_runtime::matches::machine::Match;
use rookery_runtime::matches::part::{HostPart, StartRecord};
use rookery_runtime::wasm::{Image, Module};

use crate::room::{Rebuilt, Resumption, RoomConfig};
use crate::room::{Room, RoomEffect, SleeperContent};

/// A match to be created.
pub struct NewMatch {
    pub module: Module,
    pub origin: Origin,
    pub config: RoomConfig,
    pub metrics: ModuleMetrics,
    /// For a mod's match, the handle through which it counts against its modder's quotas. `None` for the game's own matches.
    pub tenancy: Option<Tenancy>,
}

/// What a match is created from on this node: a fresh start, or some earlier state.
pub enum Origin {
    Start(Box<StartRecord>),
    /// The match continues from a state that was saved on this node or another.
    Saved(Box<Restored>),
    /// The match continues from a stored snapshot of guest memory, and the host-side state (seats, timers) of the same moment.
    Image {
        image: Box<Image>,
        part: Box<HostPart>,
    },
    /// The match continues from the replica that this node kept as its backup. `now_ms` is the match time at which it resumes.
    Copy {
        rebuilt: Box<Rebuilt>,
        now_ms: u64,
        /// The previous owner, if it keeps a replica and the match's database row names it as the backup.
        backup: Option<NodeLife>,
    },
    /// The match wakes from sleep. Its room is already built.
    Woken(Box<WokenRoom>),
}

/// The rebuilt room of a waking match. It is built off the match's thread, so other matches there do not wait for the guest's `load`.
pub struct WokenRoom {
    pub(super) room: Room,
    pub(super) effects: Vec<RoomEffect>,
}

impl WokenRoom {
    /// Rebuilds the room of a sleeping match from its stored content, which takes milliseconds. `part` has the time at which the match
    /// wakes.
    ///
    /// # Errors
    /// `unavailable` if the node is out of memory or mappings. Any other error means that the match cannot continue from this content.
    pub fn new(module: &Module, content: SleeperContent, part: HostPart, config: RoomConfig) -> Result<Self, Refusal> {
        let game = match &content {
            SleeperContent::State(_) => Match::restore(module, part),
            SleeperContent::Image(image) => Match::from_base(module, part, Some(Image::clone(image))),
        };
        let game = game.map_err(|failure| match failure.is_system_error {
            true => Refusal::new(
                ErrorCode::Unavailable,
                "the node has no memory or mappings left for the match",
            ),
            false => {
                Refusal::new(ErrorCode::ModuleInvalid, "the match could not be created").with("reason", failure.message)
            }
        })?;
        let (now_ms, version, mut effects) = (game.part().now_ms(), config.version.to_string(), Vec::new());
        let mut room = Room::new(game, config);
        match content {
            SleeperContent::State(state) => room.load(now_ms, Resumption::Moved, version, state, &mut effects)?,
            SleeperContent::Image(_) => room.resume_from_image(),
        }
        Ok(Self { room, effects })
    }

    #[cfg(test)]
    pub(crate) fn into_room(self) -> Room {
        self.room
    }
}

/// A saved state, decoded.
pub struct Restored {
    pub why: Resumption,
    pub saved_by: String,
    pub state: Bytes,
    pub part: HostPart,
    /// The previous owner's output streams to the gateways, if it handed the match over.
    pub streams: Vec<HandedStream>,
}

impl Origin {
    pub(super) fn start(&self) -> &StartRecord {
        match self {
            Self::Start(start) => start,
            Self::Saved(restored) => restored.part.start(),
            Self::Image { part, .. } => part.start(),
            Self::Copy { rebuilt, .. } => rebuilt.part().start(),
            Self::Woken(woken) => woken.room.game().part().start(),
        }
    }
}
