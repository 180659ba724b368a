//! What an executor thread needs to create a match: new, from a saved state, or from a copy.

use bytes::Bytes;
use rookery_base::metrics::ModuleMetrics;
use rookery_protocol::NodeLife;
use rookery_protocol::peer::HandedStream;
use rookery_runtime::matches::part::{HostPart, StartRecord};
use rookery_runtime::wasm::{Image, Module};

use crate::room::{Rebuilt, Resumption, RoomConfig};

/// A match to be created.
pub struct NewMatch {
    pub module: Module,
    pub origin: Origin,
    pub config: RoomConfig,
    pub metrics: ModuleMetrics,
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
        }
    }
}
