//! The snapshot on which a backup copy is based: either sent by the owner, or captured by this node when it handed the match over.

use rookery_executor::room::CapturedRoom;
use rookery_protocol::peer::replication::Snapshot;
use rookery_runtime::wasm::Image;

/// The memory that a match uses besides its guest's memory: the instance, the room, and its streams.
const ROOM_BYTES: u64 = 64 << 10;

/// The snapshot on which a backup copy is based. Cheap to clone.
#[derive(Debug, Clone)]
pub enum CopyImage {
    Received(Box<Snapshot>),
    /// The state that this node captured when it handed the match over. It is encoded only on demand, so that the move does not wait.
    Kept(Box<CapturedRoom>),
}

impl CopyImage {
    /// Converts this into an encoded snapshot. This may take milliseconds.
    pub(crate) fn into_snapshot(self) -> Box<Snapshot> {
        match self {
            Self::Received(snapshot) => snapshot,
            Self::Kept(room) => Box::new(room.encode()),
        }
    }

    /// The memory that this snapshot occupies.
    pub(crate) fn bytes(&self) -> u64 {
        match self {
            Self::Received(snapshot) => (snapshot.image.len() + snapshot.part.len()) as u64,
            Self::Kept(room) => room.bytes() as u64,
        }
    }

    /// The additional memory that the match needs when it runs.
    pub(crate) fn running_bytes(&self) -> u64 {
        ROOM_BYTES
            + match self {
                Self::Received(snapshot) => Image::instance_bytes(&snapshot.image),
                Self::Kept(room) => room.instance_bytes(),
            }
    }

    /// The additional memory needed while the match is rebuilt: the instance, plus an uncompressed copy of the snapshot.
    pub(crate) fn rebuild_bytes(&self) -> u64 {
        self.running_bytes() + self.bytes().max(self.running_bytes())
    }

    /// The version of the module that was running when the snapshot was taken.
    pub(crate) fn digest(&self) -> Option<rookery_protocol::Digest> {
        match self {
            Self::Received(snapshot) => Some(snapshot.since.room.as_ref()?.digest),
            Self::Kept(room) => Some(room.digest()),
        }
    }
}
