//! Stores and serves recordings of matches: of live ones when an operator asks, and of those that failed or were lost. The latter are kept
//! in the database, or on this node's disk if the database does not accept them.
//!
//! The format is in `matches::recording`. Recordings of whole matches are written by `recorder`, and assembled by `reading`.
//!
//! Invariants: the number and size of the recordings on disk are bounded, and the oldest are deleted first. A recording that nobody fetches
//! is dropped.

mod backlog;
pub mod notes;
pub mod reading;
pub mod recorder;
pub mod wanted;
pub mod whole;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use rookery_boxed::boxed;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::{PeerAnswer, PeerRequest};
use rookery_protocol::{Digest, MatchId, NodeName};
use rookery_runtime::matches::recording::MatchCapture;
use rookery_store::{MatchRow, Store};

use self::reading::Stored;
use self::whole::RecordingFile;
use crate::matches::Matches;
use crate::modules::unavailable;

/// The size of the pieces in which a recording is sent to another node. They share a connection with gossip.
const PIECE_BYTES: usize = 256 << 10;

/// The maximum number of recordings that wait to be fetched. Each is kept for `KEPT_FOR` after its last request.
const WAITING_MAX: usize = 4;
const KEPT_FOR: Duration = Duration::from_secs(30);

/// The maximum size of a recording without its component: a guest's memory is bounded, and compressed.
const BYTES_MAX: u64 = 256 << 20;

/// The maximum number of recordings of failed matches on disk. `KEPT_BYTES_MAX` bounds their total size.
const KEPT_MAX: usize = 32;
const KEPT_BYTES_MAX: u64 = 256 << 20;

/// The maximum size of one failed match's recording in the database; `STORED_TOTAL_BYTES_MAX` bounds their total. A module that fails in
/// every match must not fill the database.
const STORED_BYTES_MAX: usize = 64 << 20;
const STORED_TOTAL_BYTES_MAX: u64 = 1 << 30;

/// The timeout of each request while fetching a recording from another node.
const ASK_WITHIN: Duration = Duration::from_secs(10);

/// The recordings of this node.
#[derive(Debug)]
pub struct Recordings {
    dir: PathBuf,
    waiting: Mutex<Waiting>,
}

#[derive(Debug, Default)]
struct Waiting {
    last: u64,
    by_ticket: BTreeMap<u64, (Bytes, Instant)>,
}

impl Recordings {
    pub fn new(data_dir: &Path) -> Self {
        Self {
            dir: data_dir.join("recordings"),
            waiting: Mutex::default(),
        }
    }

    fn path(&self, match_id: MatchId) -> PathBuf {
        self.dir.join(format!("{match_id}.recording"))
    }

    /// Holds a recording in memory until it is fetched. Returns the ticket with which to fetch it.
    fn offer(&self, file: Bytes) -> Result<u64, Refusal> {
        let mut waiting = self.waiting.lock();
        waiting.by_ticket.retain(|_, (_, since)| since.elapsed() < KEPT_FOR);
        if waiting.by_ticket.len() >= WAITING_MAX {
            return Err(Refusal::new(
                ErrorCode::Unavailable,
                "too many recordings are being fetched",
            ));
        }
        waiting.last += 1;
        let ticket = waiting.last;
        waiting.by_ticket.insert(ticket, (file, Instant::now()));
        Ok(ticket)
    }

    /// Returns a piece of the recording held under `ticket`, or `None` if there is none. Fetching the last piece drops the recording.
    pub fn piece(&self, ticket: u64, piece: u32) -> Option<Bytes> {
        let mut waiting = self.waiting.lock();
        let (file, since) = waiting.by_ticket.get_mut(&ticket)?;
        *since = Instant::now();
        let from = (piece as usize)
            .checked_mul(PIECE_BYTES)
            .filter(|from| *from < file.len())?;
        let to = file.len().min(from + PIECE_BYTES);
        let (bytes, is_last) = (file.slice(from..to), to == file.len());
        if is_last {
            waiting.by_ticket.remove(&ticket);
        }
        Some(bytes)
    }

    /// Writes the recording of a failed match to disk, and deletes old ones to make room.
    fn keep(&self, match_id: MatchId, file: &[u8]) -> std::io::Result<()> {
        std::fs::create_dir_all(&self.dir)?;
        let mut kept = Vec::new();
        for entry in std::fs::read_dir(&self.dir)? {
            let entry = entry?;
            let meta = entry.metadata()?;
            kept.push((meta.modified()?, meta.len(), entry.path()));
        }
        kept.sort();
        let mut bytes: u64 = kept.iter().map(|(_, len, _)| len).sum::<u64>() + file.len() as u64;
        let mut count = kept.len() + 1;
        for (_, len, path) in kept {
            if count <= KEPT_MAX && bytes <= KEPT_BYTES_MAX {
                break;
            }
            std::fs::remove_file(path)?;
            (count, bytes) = (count - 1, bytes - len);
        }
        let (part, whole) = (self.dir.join(format!("{match_id}.part")), self.path(match_id));
        std::fs::write(&part, file)?;
        std::fs::rename(part, whole)
    }
}

/// Stores the recording of a match that failed permanently or was lost: in the database, or else on this node's disk.
pub(super) async fn keep(store: &Store, recordings: &Arc<Recordings>, match_id: MatchId, taken: MatchCapture) {
    let recordings = Arc::clone(recordings);
    let written = async {
        let file = tokio::task::spawn_blocking(move || taken.record().encode()).await?;
        if file.len() <= STORED_BYTES_MAX
            && matches!(
                store.keep_recording(match_id, &file, STORED_TOTAL_BYTES_MAX).await,
                Ok(true)
            )
        {
            return Ok(Ok(()));
        }
        tracing::warn!(target = %match_id, bytes = file.len(), "the store does not take a recording: it stays on this node");
        tokio::task::spawn_blocking(move || recordings.keep(match_id, &file)).await
    };
    match written.await {
        Ok(Ok(())) => {
            tracing::info!(target = %match_id, "the recording of a failed match is kept: rookery match export")
        }
        Ok(Err(error)) => {
            tracing::warn!(target = %match_id, %error, "the recording of a failed match could not be kept")
        }
        Err(error) => tracing::warn!(target = %match_id, %error, "the recording of a failed match was not written"),
    }
}

/// Prepares the recording of a match that is or was on this node, and answers with a ticket to fetch it. The requester is the node that
/// serves an operator, which may be this one.
#[boxed]
pub async fn offer(matches: &Matches, recordings: &Recordings, match_id: MatchId) -> PeerAnswer {
    match recording_here(matches, recordings, match_id).await {
        Ok(None) => PeerAnswer::NotHere,
        Ok(Some(file)) => {
            let bytes = file.len() as u64;
            match recordings.offer(file) {
                Ok(ticket) => PeerAnswer::Recorded { ticket, bytes },
                Err(refusal) => PeerAnswer::Refused(refusal),
            }
        }
        Err(refusal) => PeerAnswer::Refused(refusal),
    }
}

async fn recording_here(
    matches: &Matches,
    recordings: &Recordings,
    match_id: MatchId,
) -> Result<Option<Bytes>, Refusal> {
    let cut_short = |_| Refusal::new(ErrorCode::Internal, "the recording was cut short");
    match matches.executor().capture(match_id).await {
        Some(Ok(taken)) => {
            let encoded = tokio::task::spawn_blocking(move || taken.record().encode()).await;
            encoded.map(Some).map_err(cut_short)
        }
        Some(Err(why)) => {
            let message = "nothing is kept of this match that could be played again";
            Err(Refusal::new(ErrorCode::MatchClosed, message).with("reason", &*why))
        }
        None => {
            let path = recordings.path(match_id);
            let read = tokio::task::spawn_blocking(move || std::fs::read(path)).await;
            Ok(read.map_err(cut_short)?.ok().map(Bytes::from))
        }
    }
}

/// Returns the recording of a match as a file, with the components of its versions.
///
/// # Errors
/// `match.not_found` if there is no recording, `match.closed` if the match cannot be recorded, `unavailable`.
#[boxed]
pub async fn fetch(matches: &Matches, row: &MatchRow) -> Result<Bytes, Refusal> {
    let (whole, _) = reading::read(matches, row, Stored::default()).await?;
    let digests: BTreeSet<Digest> = whole.chapters().iter().map(|chapter| chapter.digest()).collect();
    let mut components = BTreeMap::new();
    for digest in digests {
        let stored = matches.context.store().get_module(&digest).await;
        let stored = stored.map_err(|error| unavailable(&error))?;
        let message = "the match's module is not stored any more";
        let stored = stored.ok_or_else(|| Refusal::new(ErrorCode::ModuleNotFound, message))?;
        components.insert(digest, stored.component);
    }
    let file = tokio::task::spawn_blocking(move || RecordingFile { whole, components }.encode()).await;
    file.map_err(|_| lost())
}

/// Fetches a match's latest snapshot and the records since, from the database or from the node that runs or last ran the match.
async fn last_moments(matches: &Matches, row: &MatchRow) -> Result<Bytes, Refusal> {
    let kept = match row.status.is_live() {
        true => None,
        false => matches
            .context
            .store()
            .read_recording(row.id)
            .await
            .map_err(|error| unavailable(&error))?,
    };
    match kept {
        Some(file) => Ok(file),
        None => fetch_from(matches, &row.configuration.owner.name, row.id).await,
    }
}

fn unreadable(error: &dyn std::error::Error) -> Refusal {
    let message = "the recording cannot be read by this version";
    Refusal::new(ErrorCode::Internal, message).with("reason", error.to_string())
}

/// Refuses access to a match's recording if the erasure of a player has emptied the match's record. Nodes may still have a copy, in memory
/// or on disk.
///
/// # Errors
/// `match.not_found`, `unavailable`.
#[boxed]
pub(crate) async fn unless_erased(store: &Store, row: &MatchRow) -> Result<(), Refusal> {
    if row.status.is_live() {
        return Ok(());
    }
    let is_erased = store.is_record_erased(row.id).await;
    if is_erased.map_err(|error| unavailable(&error))? {
        let message = "the recording is erased with one of the match's players";
        return Err(Refusal::new(ErrorCode::MatchNotFound, message));
    }
    Ok(())
}

async fn fetch_from(matches: &Matches, owner: &NodeName, match_id: MatchId) -> Result<Bytes, Refusal> {
    let (ticket, bytes) = match matches
        .peers
        .ask(owner, &PeerRequest::Record { target: match_id }, ASK_WITHIN)
        .await?
    {
        PeerAnswer::Recorded { ticket, bytes } if bytes <= BYTES_MAX => (ticket, bytes as usize),
        PeerAnswer::Recorded { .. } => {
            return Err(Refusal::new(
                ErrorCode::TooLarge,
                "the recording is too large to be fetched",
            ));
        }
        PeerAnswer::Refused(refusal) => return Err(refusal),
        _ => {
            let message = format!("{owner} has no recording of match {match_id}");
            return Err(Refusal::new(ErrorCode::MatchNotFound, message));
        }
    };
    let mut file = Vec::new();
    for piece in 0.. {
        if file.len() >= bytes {
            break;
        }
        match matches
            .peers
            .ask(owner, &PeerRequest::RecordPiece { ticket, piece }, ASK_WITHIN)
            .await?
        {
            PeerAnswer::Piece(part) if !part.is_empty() && part.len() <= bytes - file.len() => {
                file.extend_from_slice(&part);
            }
            _ => return Err(lost()),
        }
    }
    Ok(file.into())
}

fn lost() -> Refusal {
    Refusal::new(ErrorCode::Unavailable, "the recording did not come whole; try again")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_kept_is_bounded_and_the_oldest_goes_first() {
        let dir = tempfile::tempdir().unwrap();
        let recordings = Recordings::new(dir.path());
        let ids: Vec<MatchId> = (1..=KEPT_MAX as u128 + 3).map(MatchId::from_u128).collect();
        for id in &ids {
            recordings.keep(*id, b"recording").unwrap();
            // Files with the same modification time have no order.
            std::thread::sleep(Duration::from_millis(10));
        }
        let is_kept = |id: &MatchId| recordings.path(*id).exists();
        assert!(!ids[..3].iter().any(is_kept));
        assert!(ids[3..].iter().all(is_kept));
    }

    #[test]
    fn a_recording_is_fetched_piece_by_piece_and_then_forgotten() {
        let recordings = Recordings::new(Path::new("nowhere"));
        let file = Bytes::from(vec![7; PIECE_BYTES + 1]);
        let ticket = recordings.offer(file.clone()).unwrap();
        assert_eq!(recordings.piece(ticket, 2), None);
        assert_eq!(recordings.piece(ticket, 0), Some(file.slice(..PIECE_BYTES)));
        assert_eq!(recordings.piece(ticket, 1), Some(file.slice(PIECE_BYTES..)));
        assert_eq!(recordings.piece(ticket, 0), None);
        for _ in 0..WAITING_MAX {
            recordings.offer(file.clone()).unwrap();
        }
        assert!(recordings.offer(file).is_err());
    }
}
