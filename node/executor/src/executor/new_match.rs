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
    /// The place of a mod's match.
    pub tenancy: Option<Tenancy>,
}

/// Where a match begins.
pub enum Origin {
    Start(Box<StartRecord>),
    /// From a state that was saved, here or on another node.
    Saved(Box<Restored>),
    /// From a stored image, and the host's part of the same moment.
    Image {
        image: Box<Image>,
        part: Box<HostPart>,
    },
    /// From the copy that this node kept. The match's clock has run on to `now_ms`.
    Copy {
        rebuilt: Box<Rebuilt>,
        now_ms: u64,
        /// The previous owner, if it keeps a copy and the row names it as the backup.
        backup: Option<NodeLife>,
    },
    /// From sleep.
    Woken(Box<WokenRoom>),
}

/// The room of a match that has slept. It is made away from the match's thread, whose other matches would have to wait for `load`.
pub struct WokenRoom {
    pub(super) room: Room,
    pub(super) effects: Vec<RoomEffect>,
}

impl WokenRoom {
    /// Takes milliseconds. `part` has the time at which the match wakes.
    ///
    /// # Errors
    /// `unavailable` if the node has no room. Otherwise the match does not continue from this.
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
    /// The streams of the previous owner, if it handed the match over.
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
