//! The refusals that a link sends.

use rookery_executor::room::{INPUT_DROPPED, INPUT_MISFIT, INPUT_SLOWED};
use rookery_protocol::client::ServerMessage;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::MatchStatus;

/// The retry delay given to a client for a dropped input. Clients hold back all inputs this long, while a paced match takes a few steps.
const DROPPED_RETRY_MS: u64 = 100;
const SLOWED_RETRY_MS: u64 = 1_000;

const SLOWED: &str = "the input was dropped: the match logic has failed on too many of this player's";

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

/// The refusal of a request for a match that is over. It has the same code and status as a refusal built from the match's database row.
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

/// The refusal of a request for a match that ended with this status and outcome. If `start` has refused, its reason is the message.
pub fn over(status: MatchStatus, outcome: &[u8]) -> Refusal {
    let refusal = match rookery_executor::room::refusal_in(outcome) {
        Some(reason) => Refusal::new(ErrorCode::MatchClosed, reason.clone()).with("reason", reason),
        None => Refusal::new(ErrorCode::MatchClosed, "the match is over"),
    };
    refusal.with("status", status.as_str())
}

/// The refusal of an input on which the match logic failed, or after whose arrival the match ended by a failure.
pub(super) fn input_failed(reason: &str) -> Refusal {
    let message = match reason {
        INPUT_SLOWED => SLOWED,
        INPUT_MISFIT => {
            "the input does not fit what the match takes, and had no effect; the match's log says why (upgrade step \"misfits\")"
        }
        _ => "the match logic failed on the input, which had no effect",
    };
    Refusal::new(ErrorCode::MatchInputFailed, message).with("reason", reason)
}

/// The refusal of an unnumbered input that failed for `reason`. If the match logic never received it, the client may send it again.
pub(super) fn unnumbered_failed(reason: &str) -> Refusal {
    let (message, retry_ms) = match reason {
        INPUT_DROPPED => (
            "the input was dropped before its turn in the match's pace",
            DROPPED_RETRY_MS,
        ),
        INPUT_SLOWED => (SLOWED, SLOWED_RETRY_MS),
        _ => return input_failed(reason),
    };
    Refusal::new(ErrorCode::RateLimited, message)
        .with("retry_ms", retry_ms)
        .with("reason", reason)
}

/// The refusal of an input without a number that was sent to the owner, and got no answer.
pub(super) fn outcome_unknown() -> Refusal {
    Refusal::new(
        ErrorCode::Unavailable,
        "the match has not answered: the input may or may not have been applied",
    )
}

/// The refusal of an input that was dropped because lower numbers are missing. `due` is the number that comes next.
pub(super) fn out_of_turn(due: u64) -> Refusal {
    Refusal::new(
        ErrorCode::Unavailable,
        "inputs before it are missing: send again from `n`",
    )
    .with("n", due)
}
