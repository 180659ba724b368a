//! The refusals that a link sends.

use rookery_protocol::client::ServerMessage;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::MatchStatus;

pub(super) fn not_joined() -> Refusal {
    Refusal::new(ErrorCode::MatchNotJoined, "this session has no seat in that match")
}

pub(super) fn unavailable() -> Refusal {
    Refusal::new(ErrorCode::Unavailable, "the match cannot be reached")
}

pub(super) fn gate_is_late() -> Refusal {
    Refusal::new(
        ErrorCode::Unavailable,
        "the game's gate join or the check of the password has not answered in time",
    )
}

/// The refusal of a request for a match that is over. It has the same code and the same status as one that is made from
/// the store's row.
pub(super) fn closed(ending: Option<&ServerMessage>) -> Refusal {
    let refusal = Refusal::new(ErrorCode::MatchClosed, "the match is over");
    let status = match ending {
        Some(ServerMessage::MatchEnded { result, .. }) => return over(MatchStatus::Ended, &result.bytes),
        Some(ServerMessage::MatchFailed { .. }) => MatchStatus::Failed,
        Some(ServerMessage::MatchLost { .. }) => MatchStatus::Lost,
        _ => return refusal,
    };
    refusal.with("status", status.as_str())
}

/// The same from what the row has. A `start` may refuse before the first join arrives, which then still learns why.
pub(crate) fn over(status: MatchStatus, outcome: &[u8]) -> Refusal {
    let refusal = match rookery_executor::room::refusal_in(outcome) {
        Some(reason) => Refusal::new(ErrorCode::MatchClosed, reason.clone()).with("reason", reason),
        None => Refusal::new(ErrorCode::MatchClosed, "the match is over"),
    };
    refusal.with("status", status.as_str())
}

/// The refusal of an input on which the match logic failed, or after whose arrival the match ended by a failure.
pub(super) fn input_failed(reason: &str) -> Refusal {
    Refusal::new(
        ErrorCode::MatchInputFailed,
        "the match logic failed on the input, which had no effect",
    )
    .with("reason", reason)
}

/// The refusal of an input that was dropped because lower numbers are missing. `due` is the number that comes next.
pub(super) fn out_of_turn(due: u64) -> Refusal {
    Refusal::new(
        ErrorCode::Unavailable,
        "inputs before it are missing: send again from `n`",
    )
    .with("n", due)
}
