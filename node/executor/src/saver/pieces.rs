//! The stored form of a journal's pieces: a `Snapshot` for the base and `Changes` for each later piece, encoded as between nodes.
//!
//! A piece without an image is one zstd frame around that, if it is long enough to gain by it. No encoded map begins as such a frame does.
//! A zone's pieces are never compressed, since a node of 0.5.0 may restore it.

use std::io;

use bytes::Bytes;
use rookery_protocol::MatchId;
use rookery_protocol::peer::replication::{Changes, Snapshot};
use rookery_protocol::peer::{self, PeerDecodeError};
use rookery_store::{JournalPiece, MatchWrite};

use crate::room::{JournalWrite, LogWrite};

const COMPRESSED_FROM: usize = 4 << 10;
const LEVEL: i32 = 3;
const ZSTD_MAGIC: [u8; 4] = zstd::zstd_safe::MAGICNUMBER.to_le_bytes();

/// Why a stored journal cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum UnreadableJournal {
    #[error("it is empty")]
    Empty,
    #[error(transparent)]
    Compression(#[from] io::Error),
    #[error(transparent)]
    Encoding(#[from] PeerDecodeError),
}

pub(crate) fn has_image(write: &LogWrite) -> bool {
    matches!(&write.journal, Some(JournalWrite::Base { room, .. }) if room.has_image())
}

/// About how many bytes a write has before it is compressed.
pub(super) fn bytes_of(write: &LogWrite) -> usize {
    match &write.journal {
        Some(JournalWrite::Base { room, .. }) => room.bytes(),
        Some(JournalWrite::Records { changes, .. }) => changes.journal.len(),
        Some(JournalWrite::State(saved)) => saved.state.len() + saved.part.len(),
        None => 0,
    }
}

/// Encodes a match's write for the database.
pub fn encode(id: MatchId, epoch: u64, write: &LogWrite) -> MatchWrite {
    let piece = |after, last, mut bytes: Bytes| {
        if bytes.len() >= COMPRESSED_FROM && !has_image(write) && write.world.is_empty() {
            bytes = zstd::bulk::compress(&bytes, LEVEL).expect("the level is valid").into();
        }
        Some(JournalPiece { after, last, bytes })
    };
    let (piece, state) = match write.journal.clone() {
        Some(JournalWrite::Base { last, room, .. }) => (piece(0, last, peer::encode(&room.encode())), None),
        Some(JournalWrite::Records { after, last, changes }) => (piece(after, last, peer::encode(&changes)), None),
        Some(JournalWrite::State(saved)) => (None, Some(saved.into_save(id, epoch))),
        None => (None, None),
    };
    MatchWrite {
        id,
        epoch,
        piece,
        state,
        world: write.world.clone(),
        places: write.places.clone(),
        receipts: write.receipts.as_ref().map(peer::encode),
    }
}

/// Decodes a stored journal into its base and the changes since.
///
/// # Errors
/// A piece is damaged.
pub fn decode(pieces: &[JournalPiece]) -> Result<(Snapshot, Vec<Changes>), UnreadableJournal> {
    let (base, rest) = pieces.split_first().ok_or(UnreadableJournal::Empty)?;
    let changes = rest.iter().map(|piece| Ok(peer::decode(&unpacked(piece)?)?));
    let changes = changes.collect::<Result<_, UnreadableJournal>>()?;
    Ok((peer::decode(&unpacked(base)?)?, changes))
}

fn unpacked(piece: &JournalPiece) -> io::Result<Bytes> {
    match piece.bytes.starts_with(&ZSTD_MAGIC) {
        true => Ok(zstd::decode_all(&piece.bytes[..])?.into()),
        false => Ok(piece.bytes.clone()),
    }
}
