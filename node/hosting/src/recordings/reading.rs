//! Gathers a match's recording on any node: the pieces in the database, those that nodes have yet to write, and the match's most recent
//! events. A match that is not recorded whole has only the most recent events.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rookery_boxed::boxed;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::PeerRequest;
use rookery_runtime::matches::recording::Recording;
use rookery_store::{MatchRow, MatchStatus, RecordedMatch, RecordingBound, StoredPiece};

use super::recorder::WRITTEN_WITHIN;
use super::whole::{Piece, WholeRecording};
use super::{last_moments, lost, unless_erased, unreadable, wanted};
use crate::matches::Matches;
use crate::modules::unavailable;

const ASK_WITHIN: Duration = WRITTEN_WITHIN.saturating_add(Duration::from_millis(500));

/// How long after a match starts its recording's first piece is expected. Until then, viewers must retry after `FIRST_PIECE_RETRY_MS`.
const FIRST_PIECE_WITHIN_MS: u64 = 30_000;
const FIRST_PIECE_RETRY_MS: u64 = 300;

const ABSENT: &str = "it was not recorded, or is deleted (matches.recordings_for, matches.recordings_total)";

/// About how many bytes of a recording one statement reads, plus as much again for each millisecond of latency to the database. Sockets are
/// delayed while a page is copied.
const PAGE_BYTES: u64 = 512 << 10;

/// The nice value of the thread that decodes recordings. At normal priority, decoding a long match would delay running ones.
const DECODING_NICE: i32 = 10;

/// The pieces of a recording that have been read from the database so far. The next read continues from here.
#[derive(Debug, Clone, Default)]
pub struct Stored {
    /// The database's entry for the recording. `None` if the match is not recorded whole.
    pub recorded: Option<RecordedMatch>,
    pieces: Vec<Arc<Piece>>,
    /// The number of the last piece that was read.
    read: u64,
}

impl Stored {
    /// Returns the last event that each former owner of the match has written, in order.
    pub fn hand_overs(&self) -> Vec<u64> {
        let mut lasts: BTreeMap<u64, u64> = self.pieces.iter().map(|piece| (piece.epoch, piece.last)).collect();
        lasts.pop_last();
        lasts.into_values().collect()
    }

    fn whole(&self) -> WholeRecording {
        WholeRecording::of(self.pieces.iter().cloned())
    }
}

/// Returns a match's recording, which has at least one chapter.
///
/// # Errors
/// `match.not_found` if there is no recording, `match.closed` if the match cannot be recorded, `unavailable`.
#[boxed]
pub async fn read(matches: &Matches, row: &MatchRow, mut stored: Stored) -> Result<(WholeRecording, Stored), Refusal> {
    unless_erased(matches.context.store(), row).await?;
    // Before the pieces are written, so that they reach up to its base.
    let present = match row.status.is_live() {
        true => Some(recent(matches, row).await),
        false => None,
    };
    read_store(matches, row, &mut stored).await?;
    let is_wanted = wanted::guess(matches.context.config(), matches.modules())(&row.module, row.id);
    let with = |stored: &Stored, recent: Option<&Result<Arc<Piece>, Refusal>>| {
        WholeRecording::of(stored.pieces.iter().chain(recent.into_iter().flatten()).cloned())
    };
    let is_stopped = stored.recorded.is_some_and(|recorded| recorded.stopped.is_some());
    if (is_wanted || stored.recorded.is_some()) && !is_stopped {
        let request = PeerRequest::WriteRecording { target: row.id };
        if stored.recorded.is_none() || !with(&stored, present.as_ref()).gaps().is_empty() {
            let _ = matches
                .peers
                .ask(&row.configuration.owner.name, &request, ASK_WITHIN)
                .await;
            read_store(matches, row, &mut stored).await?;
        }
        // An earlier owner may still be writing.
        let gaps = with(&stored, present.as_ref()).gaps();
        if gaps.iter().any(|gap| gap.next > Some(gap.after + 1)) {
            let here = matches.peers.ask_here(request.clone());
            tokio::join!(here, matches.peers.ask_all_within(&request, ASK_WITHIN));
            read_store(matches, row, &mut stored).await?;
        }
    }
    let recent = match present {
        None if !stored.whole().has_end() => Some(recent(matches, row).await),
        present => present,
    };
    let whole = with(&stored, recent.as_ref());
    match recent {
        Some(Err(refusal)) if whole.chapters().is_empty() => Err(explained(refusal, row, &stored, is_wanted)),
        _ => Ok((whole, stored)),
    }
}

/// Returns the part of a whole-match recording that is in the database, with at least one chapter. It serves players, so no other node is
/// asked and no error contains the match's id.
///
/// # Errors
/// `match.not_found` if there is no recording. `unavailable`, with `retry_ms` if the first piece is yet to come.
#[boxed]
pub async fn read_stored(
    matches: &Matches,
    row: &MatchRow,
    mut stored: Stored,
) -> Result<(WholeRecording, Stored), Refusal> {
    // The store shows no recording of a match with an erased player.
    read_store(matches, row, &mut stored).await?;
    let (whole, context) = (stored.whole(), &matches.context);
    if !whole.chapters().is_empty() {
        return Ok((whole, stored));
    }
    let is_erased = context.store().is_recording_erased(row.id).await;
    let is_young = |started_ms| context.unix_ms().saturating_sub(started_ms) < FIRST_PIECE_WITHIN_MS;
    let why = if is_erased.map_err(|error| unavailable(&error))? {
        "it is erased with one of the match's players".into()
    } else if let Some(recorded) = stored.recorded {
        recorded
            .stopped
            .map_or_else(|| "its start cannot be read".into(), too_large)
    } else if let Some(why) = why_unrecorded(matches, row).await {
        why
    } else if row.status.is_live() && row.started_at_ms.is_none_or(is_young) {
        let refusal = Refusal::new(ErrorCode::Unavailable, "the match's recording has only just begun");
        return Err(refusal.with("retry_ms", FIRST_PIECE_RETRY_MS));
    } else {
        ABSENT.into()
    };
    Err(Refusal::new(
        ErrorCode::MatchNotFound,
        format!("the match has no recording: {why}"),
    ))
}

/// Explains why a match is not selected for recording. `None` if it is selected, or its version cannot be looked up.
async fn why_unrecorded(matches: &Matches, row: &MatchRow) -> Option<String> {
    let (config, module) = (matches.context.config(), &row.module);
    if let Some(is_selected) = config.selects_for_recording(module, row.id) {
        return (!is_selected).then(|| format!("modules.{module}.record or matches.record leaves it out"));
    }
    let reference = format!("{module}@{}", row.digest);
    let version = matches.modules.resolve_newest(&reference).await.ok()?;
    (!version.manifest.has_gate("replay")).then(|| "its version of the module has no gate `replay`".into())
}

fn too_large(bound: RecordingBound) -> String {
    format!("not even its start fitted into {}", bound.key())
}

async fn recent(matches: &Matches, row: &MatchRow) -> Result<Arc<Piece>, Refusal> {
    let (file, epoch) = (last_moments(matches, row).await?, row.configuration.epoch);
    let read = tokio::task::spawn_blocking(move || {
        let sections = Recording::decode(&file).map_err(|error| unreadable(&error))?;
        Piece::read(sections, epoch).map_err(|error| unreadable(&error))
    });
    read.await.map_err(|_| lost())?
}

/// Reads from the database the pieces that were added since `stored` was last updated.
async fn read_store(matches: &Matches, row: &MatchRow, stored: &mut Stored) -> Result<(), Refusal> {
    let store = matches.context.store();
    let recorded = store.recorded_matches(&[row.id]).await;
    let recorded = recorded.map_err(|error| unavailable(&error))?.remove(&row.id);
    if recorded.map(|now| now.epoch) != stored.recorded.map(|before| before.epoch) {
        *stored = Stored::default();
    }
    stored.recorded = recorded;
    let page_bytes = PAGE_BYTES * (1 + store.distance().as_millis() as u64);
    let count = recorded.map_or(0, |recorded| {
        recorded.pieces.saturating_mul(page_bytes) / recorded.bytes.max(1)
    });
    while stored.read < recorded.map_or(0, |recorded| recorded.pieces) {
        let page = store.read_recording_page(row.id, stored.read, count).await;
        let page = page.map_err(|error| unavailable(&error))?;
        let Some(last) = page.last() else { break };
        stored.read = last.number;
        // A piece that this version cannot read leaves a gap.
        let piece = |row: StoredPiece| Piece::read(Recording::decode(&row.piece).ok()?, row.epoch).ok();
        let (reply, read) = tokio::sync::oneshot::channel();
        // A thread of its own, since a priority cannot be raised again.
        let decoding = std::thread::Builder::new().name("replays".into()).spawn(move || {
            let _ = rookery_platform::process::lower_thread_priority(DECODING_NICE);
            let _ = reply.send(page.into_iter().filter_map(piece).collect::<Vec<_>>());
        });
        decoding.map_err(|_| lost())?;
        stored.pieces.extend(read.await.map_err(|_| lost())?);
    }
    Ok(())
}

/// Says why a match that has ended has no recording.
fn explained(refusal: Refusal, row: &MatchRow, stored: &Stored, is_wanted: bool) -> Refusal {
    if row.status != MatchStatus::Ended || !is_wanted && refusal.code != ErrorCode::MatchNotFound {
        return refusal;
    }
    let why = match stored.recorded.and_then(|recorded| recorded.stopped) {
        Some(bound) => too_large(bound),
        None if is_wanted => ABSENT.into(),
        None => format!(
            "only failed matches keep one, and those that modules.{}.record selects",
            row.module
        ),
    };
    Refusal::new(
        ErrorCode::MatchNotFound,
        format!("match {} has no recording: {why}", row.id),
    )
}
