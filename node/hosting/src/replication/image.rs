//! What a copy begins with: a snapshot that its owner sent, or the room that this node kept when it handed the match over.

use rookery_executor::room::CapturedRoom;
use rookery_protocol::peer::replication::Snapshot;
use rookery_runtime::wasm::Image;

/// What a match takes besides its guest's memory: the instance, the room, and its streams.
const ROOM_BYTES: u64 = 64 << 10;

/// The image of a copy. Cheap to clone.
#[derive(Debug, Clone)]
pub enum CopyImage {
    Received(Box<Snapshot>),
    /// It is encoded only if it is needed, so that a move does not wait for that.
    Kept(Box<CapturedRoom>),
}

impl CopyImage {
    /// May take milliseconds.
    pub(crate) fn into_snapshot(self) -> Box<Snapshot> {
        match self {
            Self::Received(snapshot) => snapshot,
            Self::Kept(room) => Box::new(room.encode()),
        }
    }

    /// The memory that it takes.
    pub(crate) fn bytes(&self) -> u64 {
        match self {
            Self::Received(snapshot) => (snapshot.image.len() + snapshot.part.len()) as u64,
            Self::Kept(room) => room.bytes() as u64,
        }
    }

    /// The memory that the match takes on top when it runs.
    pub(crate) fn running_bytes(&self) -> u64 {
        ROOM_BYTES
            + match self {
                Self::Received(snapshot) => Image::instance_bytes(&snapshot.image),
                Self::Kept(room) => room.instance_bytes(),
            }
    }

    /// The memory that it takes on top while the match is rebuilt: the instance, and the image once more, without compression.
    pub(crate) fn rebuild_bytes(&self) -> u64 {
        self.running_bytes() + self.bytes().max(self.running_bytes())
    }

    /// The version of the module that ran when it was taken.
    pub(crate) fn digest(&self) -> Option<rookery_protocol::Digest> {
        match self {
            Self::Received(snapshot) => Some(snapshot.since.room.as_ref()?.digest),
            Self::Kept(room) => Some(room.digest()),
        }
    }
}
