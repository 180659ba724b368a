//! How a match ended, for players who come back to it later. Available as long as the match's record is kept.
//!
//! The result and the reason are for those who played. Others are only told the status.

use std::time::Duration;

use rookery_boxed::boxed;
use rookery_protocol::client::{JsonText, PayloadCodec, PayloadOut};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::{MatchId, PlayerId};
use rookery_runtime::wasm::Manifest;
use rookery_store::{MatchRow, MatchStatus, StoreError};

use super::Hub;
use crate::link::refusals::over;

/// How many times a match's row is read while waiting for it to record the end. Players are told of the end a moment before the row has it.
const LOOKS: usize = 4;
const LOOK_AGAIN: Duration = Duration::from_millis(150);

/// The error when a match's database row does not record its end yet, or cannot be read.
pub(crate) struct Unrecorded;

impl From<StoreError> for Unrecorded {
    fn from(_: StoreError) -> Self {
        Self
    }
}

impl From<Unrecorded> for Refusal {
    fn from(_: Unrecorded) -> Self {
        Refusal::new(
            ErrorCode::Unavailable,
            "the match is over, and its record is not available yet",
        )
    }
}

/// How a match ended.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Ending {
    pub status: MatchStatus,
    /// The result, as in `match.ended`. None for a player who was not in the match, or if the module is not stored any
    /// more.
    pub result: Option<PayloadOut>,
    /// The reason, as in `match.failed`, for players who were in the match.
    pub reason: Option<String>,
}

impl Ending {
    /// Builds the refusal for a join of this ended match. A binary result is in base64, so the details are valid in both encodings.
    pub(crate) fn refusal(&self) -> Refusal {
        let refusal = Refusal::new(ErrorCode::MatchClosed, "the match is over").with("status", self.status.as_str());
        let refusal = match &self.reason {
            Some(reason) => refusal.with("reason", reason.as_str()),
            None => refusal,
        };
        match self.result.as_ref().and_then(as_json) {
            Some(result) => refusal.with("result", result),
            None => refusal,
        }
    }
}

fn as_json(result: &PayloadOut) -> Option<serde_json::Value> {
    use base64::Engine;
    match result.codec {
        PayloadCodec::Json if result.bytes.is_empty() => Some(serde_json::Value::Null),
        PayloadCodec::Json => JsonText::tree_of(&result.bytes),
        PayloadCodec::Binary => Some(base64::engine::general_purpose::STANDARD.encode(&result.bytes).into()),
    }
}

#[boxed]
impl Hub {
    /// How the match ended, as far as this player may know. None if it is not over, or nothing is kept of it.
    ///
    /// # Errors
    /// Any database error.
    pub(crate) async fn ending_of(&self, match_id: MatchId, player: PlayerId) -> Result<Option<Ending>, StoreError> {
        match self.context().store().read_match(match_id).await? {
            Some(row) if !row.status.is_live() => self.ending(&row, player).await.map(Some),
            Some(_) | None => Ok(None),
        }
    }

    /// How a match ended, as far as this player may know, given the row of a match that is over.
    ///
    /// # Errors
    /// Any database error.
    pub(crate) async fn ending(&self, row: &MatchRow, player: PlayerId) -> Result<Ending, StoreError> {
        let mut ending = Ending {
            status: row.status,
            result: None,
            reason: None,
        };
        if !self.context().store().has_played(row.id, player).await? {
            return Ok(ending);
        }
        match row.status {
            MatchStatus::Ended => {
                let module = self
                    .context()
                    .store()
                    .find_module(&format!("{}@{}", row.module, row.digest))
                    .await?;
                let manifest = module.and_then(|module| serde_json::from_str::<Manifest>(&module.manifest).ok());
                ending.result = manifest.map(|manifest| PayloadOut {
                    codec: manifest.codec,
                    bytes: row.outcome.clone().unwrap_or_default(),
                });
            }
            MatchStatus::Failed => ending.reason.clone_from(&row.reason),
            MatchStatus::Lost | MatchStatus::Starting | MatchStatus::Running => {}
        }
        Ok(ending)
    }

    /// Adds how the match ended to the refusal of a join. The match's record is written only after its last writes. Until it can be read
    /// the client is told to retry, since it would not ask for the result after `match.closed`.
    pub(crate) async fn with_ending(&self, match_id: MatchId, player: PlayerId, refusal: Refusal) -> Refusal {
        match self.final_row(match_id).await {
            Ok(Some(row)) => match self.ending(&row, player).await {
                // The message may have the reason for which `start` has refused.
                Ok(ending) => Refusal {
                    message: over(row.status, &row.outcome.unwrap_or_default()).message,
                    ..ending.refusal()
                },
                Err(_) => Unrecorded.into(),
            },
            Ok(None) => refusal,
            Err(unrecorded) => unrecorded.into(),
        }
    }

    /// Reads the row of a match that is reported to be over, waiting briefly for the row to record the end. `None` if there is no row.
    pub(crate) async fn final_row(&self, match_id: MatchId) -> Result<Option<MatchRow>, Unrecorded> {
        for _ in 0..LOOKS {
            match self.context().store().read_match(match_id).await? {
                Some(row) if row.status.is_live() => tokio::time::sleep(LOOK_AGAIN).await,
                row => return Ok(row),
            }
        }
        Err(Unrecorded)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_refused_join_says_how_the_match_ended() {
        let details_of = |status, result, reason: Option<&str>| {
            let reason = reason.map(str::to_owned);
            let refusal = Ending { status, result, reason }.refusal();
            assert_eq!(refusal.code, ErrorCode::MatchClosed);
            serde_json::Value::from(refusal.details)
        };
        let result = |codec, bytes| {
            let bytes = Bytes::from_static(bytes);
            Some(PayloadOut { codec, bytes })
        };
        let won = result(PayloadCodec::Json, br#"{"won":1}"#);
        assert_eq!(
            details_of(MatchStatus::Ended, won, None),
            json!({"status": "ended", "result": {"won": 1}})
        );
        let bytes = result(PayloadCodec::Binary, b"\x00\xff~");
        assert_eq!(
            details_of(MatchStatus::Ended, bytes, None),
            json!({"status": "ended", "result": "AP9+"})
        );
        let nothing = result(PayloadCodec::Json, b"");
        assert_eq!(
            details_of(MatchStatus::Ended, nothing, None),
            json!({"status": "ended", "result": null})
        );
        assert_eq!(
            details_of(MatchStatus::Failed, None, Some("trap")),
            json!({"status": "failed", "reason": "trap"})
        );
        assert_eq!(details_of(MatchStatus::Lost, None, None), json!({"status": "lost"}));
    }
}
