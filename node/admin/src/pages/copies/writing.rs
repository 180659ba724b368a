//! Writes one compressed copy of a file, on a thread of its own with a low priority.
//!
//! The calling task reads the file and passes the pieces on. If the thread did that, the threads that it starts in tokio's blocking pool
//! would inherit its priority.

use std::fs::{self, File};
use std::io::{self, BufWriter, ErrorKind, Read, Write};
use std::path::Path;
use std::sync::Arc;

use axum::body::Bytes;
use futures_util::StreamExt;
use rookery_compression::{Encoding, recode};
use tempfile::TempPath;
use tokio::sync::{mpsc, oneshot};

use crate::pages::content::{Content, Origin};
use crate::pages::{RESERVE_BYTES, ensure_room};

/// The file name prefix of compressed copies.
pub(super) const PREFIX: &str = "rookery-copy-";

/// The size limit for a file to be compressed, for content to be re-encoded, and for the resulting copy.
pub(super) const FILE_BYTES_MAX: u64 = 1 << 30;

/// The nice value of a compression that only saves traffic. One that a player waits for uses `AWAITED_NICE`.
const NICE: i32 = 10;
const AWAITED_NICE: i32 = 5;

/// How many pieces of a file are read ahead of the compressing thread.
const PIECES_AHEAD: usize = 4;

/// How many bytes are written at a time. The disk's free space is checked before each write.
const BUFFER_BYTES: usize = 256 << 10;

/// A compressed copy on disk. Dropping this value deletes the file.
pub(super) struct Written {
    pub(super) path: TempPath,
    pub(super) len: u64,
    /// The [`Content::version`] of the copy itself.
    pub(super) version: Arc<str>,
}

/// Recodes content from the first encoding into the second. The error is `FileTooLarge` as soon as the copy exceeds `len_max`.
pub(super) async fn write(
    dir: &Path,
    content: &Content,
    (from, to): (Encoding, Encoding),
    len_max: u64,
) -> io::Result<Written> {
    let ((feed, pieces), (done, written)) = (mpsc::channel(PIECES_AHEAD), oneshot::channel());
    let (dir, origin) = (dir.to_owned(), content.origin.clone());
    let mut input = Input {
        pieces,
        piece: Bytes::new(),
        left: content.len,
    };
    std::thread::Builder::new().name("compressing".into()).spawn(move || {
        let nice = if from == Encoding::Identity { NICE } else { AWAITED_NICE };
        if let Err(error) = rookery_platform::process::lower_thread_priority(nice) {
            tracing::debug!(%error, "pages are compressed at the priority of the matches");
        }
        let _ = done.send(in_new_file(&dir, origin, len_max, |output| {
            recode(&mut input, from, output, to, FILE_BYTES_MAX)
        }));
    })?;
    let mut pieces = content.read(0..content.len);
    while let Some(piece) = pieces.next().await
        && feed.send(piece).await.is_ok()
    {}
    drop(feed);
    written.await.map_err(io::Error::other)?
}

fn in_new_file(
    dir: &Path,
    origin: Origin,
    len_max: u64,
    fill: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> io::Result<Written> {
    fs::create_dir_all(dir)?;
    ensure_room(dir, RESERVE_BYTES)?;
    let (file, path) = tempfile::Builder::new().prefix(PREFIX).tempfile_in(dir)?.into_parts();
    let left = len_max;
    let mut output = BufWriter::with_capacity(BUFFER_BYTES, Output { file, dir, left });
    fill(&mut output)?;
    drop(output.into_inner().map_err(io::IntoInnerError::into_error)?);
    let Content { len, version, .. } = Content::of_file(origin, File::open(&path)?)?;
    Ok(Written { path, len, version })
}

/// A reader over a file's pieces as they arrive on a channel. It fails if they end early, so that no copy is truncated.
struct Input {
    pieces: mpsc::Receiver<io::Result<Bytes>>,
    piece: Bytes,
    left: u64,
}

impl Read for Input {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.piece.is_empty() && self.left > 0 {
            self.piece = self.pieces.blocking_recv().ok_or(ErrorKind::UnexpectedEof)??;
            self.left = self.left.saturating_sub(self.piece.len() as u64);
        }
        let part = self.piece.split_to(buffer.len().min(self.piece.len()));
        buffer[..part.len()].copy_from_slice(&part);
        Ok(part.len())
    }
}

/// A writer to a file that accepts at most `left` more bytes, and only while the disk has room.
struct Output<'a> {
    file: File,
    dir: &'a Path,
    left: u64,
}

impl Write for Output<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.left = self
            .left
            .checked_sub(bytes.len() as u64)
            .ok_or(ErrorKind::FileTooLarge)?;
        // Copies leave the disk's last room to the files of the next release.
        ensure_room(self.dir, RESERVE_BYTES + bytes.len() as u64)?;
        self.file.write_all(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}
