//! Collects the pieces of matches that are being moved to this node, until each match's state is complete.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rookery_protocol::MatchId;
use rookery_protocol::error::{ErrorCode, Refusal};

/// A match is dropped if its next piece does not come within this time.
const PIECE_WITHIN: Duration = Duration::from_secs(10);

/// The maximum number of matches that may be moving to this node at the same time.
const INCOMING_MAX: usize = 64;

/// The maximum size of a match's state: its memory is bounded by `limits.match_memory`, and the result of `save` by 16
/// MiB.
pub(super) const HANDOVER_BYTES_MAX: usize = 32 << 20;

/// Matches that are being moved to this node, by their id and the epoch of their previous owner.
#[derive(Debug, Default)]
pub(crate) struct Incoming {
    matches: Mutex<BTreeMap<(MatchId, u64), Arriving>>,
}

#[derive(Debug)]
struct Arriving {
    bytes: Vec<u8>,
    pieces: u32,
    last_piece_at: Instant,
}

impl Incoming {
    /// Appends the next piece of an incoming match's state. Returns the complete state once the last piece has arrived.
    pub(super) fn take(
        &self,
        key: (MatchId, u64),
        piece: u32,
        pieces: u32,
        bytes: &[u8],
    ) -> Result<Option<Vec<u8>>, Refusal> {
        let mut matches = self.matches.lock();
        matches.retain(|_, arriving| arriving.last_piece_at.elapsed() < PIECE_WITHIN);
        if piece == 0 {
            if matches.len() >= INCOMING_MAX {
                return Err(Refusal::new(
                    ErrorCode::Unavailable,
                    "too many matches are on their way here",
                ));
            }
            let arriving = Arriving {
                bytes: Vec::new(),
                pieces: 0,
                last_piece_at: Instant::now(),
            };
            matches.insert(key, arriving);
        }
        let Some(arriving) = matches.get_mut(&key).filter(|arriving| arriving.pieces == piece) else {
            return Err(Refusal::new(
                ErrorCode::BadMessage,
                "the pieces of the match do not follow each other",
            ));
        };
        if arriving.bytes.len() + bytes.len() > HANDOVER_BYTES_MAX {
            matches.remove(&key);
            return Err(Refusal::new(ErrorCode::TooLarge, "the match is too large to be moved"));
        }
        arriving.bytes.extend_from_slice(bytes);
        arriving.pieces += 1;
        arriving.last_piece_at = Instant::now();
        if arriving.pieces < pieces {
            return Ok(None);
        }
        Ok(matches.remove(&key).map(|arriving| arriving.bytes))
    }
}
