//! The bytes of a page's file as a stream of pieces, whether they are in a file, in memory or in the chunks of a release.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::ops::Range;
use std::sync::Arc;

use axum::body::Bytes;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use rookery_platform::paths;
use rookery_protocol::Digest;
use rookery_releases::manifest::sha256;

/// How many bytes of a file are read at a time. This is the memory that a slow client ties up, besides its connection's buffer.
pub(super) const PIECE_BYTES: u64 = 128 << 10;

pub(super) type Pieces = BoxStream<'static, io::Result<Bytes>>;

/// Which file some content belongs to.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Origin {
    /// A path within a page, whose content may change.
    Path(Arc<str>),
    /// The chunks of a release's file.
    Chunks(Arc<[Digest]>),
}

/// One version of a file. Cheap to clone.
#[derive(Clone)]
pub(super) struct Content {
    pub(super) origin: Origin,
    /// A version string that changes with the file's bytes, and is valid inside an ETag.
    pub(super) version: Arc<str>,
    pub(super) len: u64,
    pub(super) reader: Arc<dyn Fn(Range<u64>) -> Pieces + Send + Sync>,
}

impl Content {
    /// Wraps an open file, which stays readable even if it is replaced on disk. Blocks.
    pub(super) fn of_file(origin: Origin, file: File) -> io::Result<Self> {
        let metadata = file.metadata()?;
        // Not the time of modification: images of containers give all versions the same, and index.html keeps its length.
        let (len, (major, minor)) = (metadata.len(), paths::version(&metadata));
        let file = Arc::new(Mutex::new(file));
        let reader = move |part| {
            let file = Arc::clone(&file);
            let read = move |piece| {
                let file = Arc::clone(&file);
                async move { tokio::task::spawn_blocking(move || read_piece(&mut file.lock(), piece)).await? }
            };
            stream::iter(pieces(part)).then(read).boxed()
        };
        Ok(Self {
            origin,
            version: format!("{len:x}-{major:x}-{minor:x}").into(),
            len,
            reader: Arc::new(reader),
        })
    }

    pub(super) fn of_bytes(origin: Origin, bytes: Bytes) -> Self {
        Self {
            origin,
            version: format!("{:.32}", sha256(&bytes).to_string()).into(),
            len: bytes.len() as u64,
            reader: Arc::new(move |part| {
                let part = bytes.slice(part.start as usize..part.end as usize);
                stream::iter((!part.is_empty()).then_some(Ok(part))).boxed()
            }),
        }
    }

    pub(super) fn read(&self, part: Range<u64>) -> Pieces {
        (self.reader)(part)
    }
}

/// Splits a byte range of a file at the multiples of [`PIECE_BYTES`].
pub(super) fn pieces(part: Range<u64>) -> impl Iterator<Item = Range<u64>> {
    (part.start / PIECE_BYTES..part.end.div_ceil(PIECE_BYTES))
        .map(move |piece| part.start.max(piece * PIECE_BYTES)..part.end.min((piece + 1) * PIECE_BYTES))
}

fn read_piece(file: &mut File, piece: Range<u64>) -> io::Result<Bytes> {
    let mut bytes = vec![0; (piece.end - piece.start) as usize];
    file.seek(SeekFrom::Start(piece.start))?;
    file.read_exact(&mut bytes)?;
    Ok(bytes.into())
}
