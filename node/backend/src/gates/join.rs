//! Calls the gate `join`, a game function that is asked before a client gets a new seat. The gate comes from the module version that the
//! match runs, since that version's `join` handler relies on its answer.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use rookery_base::metrics::GateOutcome;
use rookery_boxed::boxed;
use rookery_protocol::MatchId;
use rookery_protocol::client::{JoinRole, JsonText, Payload, PayloadCodec};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::WirePayload;
use rookery_protocol::peer::admission::{GateVerdict, GatedMatch};
use rookery_rules::requests::json_of;
use rookery_session::Session;
use rookery_session::listener::GateQuestion;
use serde::Serialize;

use super::{broken, verdict_of};
use crate::{Backend, Call, Caller, Player};

const GATE: &str = "join";

/// The gate's input.
#[derive(Serialize)]
struct Asked<'a> {
    #[serde(rename = "match")]
    target: MatchId,
    label: BTreeMap<&'a str, &'a str>,
    role: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    data: Option<JsonText>,
}

#[boxed]
impl Backend {
    /// Asks whether a session's player may take a new seat.
    ///
    /// # Errors
    /// The gate gave no answer: `unavailable`, or the error for a player who has exceeded their quota.
    pub async fn gate_join(
        self: &Arc<Self>,
        session: &Session,
        question: GateQuestion,
    ) -> Result<GateVerdict, Refusal> {
        let verdict = self.ask_join(session, question).await;
        self.context.metrics().join_gate_answered(match &verdict {
            Ok(GateVerdict::Passed { .. }) => GateOutcome::Passed,
            Ok(GateVerdict::Refused { .. }) => GateOutcome::Refused,
            Ok(GateVerdict::NotAsked) | Err(_) => GateOutcome::Failed,
        });
        verdict
    }

    async fn ask_join(self: &Arc<Self>, session: &Session, question: GateQuestion) -> Result<GateVerdict, Refusal> {
        let GatedMatch {
            module,
            digest,
            codec,
            label,
        } = question.gated;
        let asked = Asked {
            target: question.join.match_id,
            label: label.iter().map(|(name, value)| (&**name, &**value)).collect(),
            role: match question.role {
                JoinRole::Player => "player",
                JoinRole::Spectator => "spectator",
            },
            data: as_json(question.data, codec),
        };
        let call = Call {
            module: format!("{module}@{digest}"),
            function: GATE.to_owned(),
            caller: Caller::Gate(Some(Player::of(session))),
            data: JsonText::new(&json_of(&asked)),
            key: None,
            is_fresh: false,
        };
        let data = match verdict_of::<BTreeMap<String, JsonText>>(&module, GATE, self.call(call).await) {
            Ok(None) => None,
            // An object without `data` gives none. Otherwise `{ data: undefined }` would let the client's pass for the gate's.
            Ok(Some(answer)) => Some(as_payload(answer.get("data"), codec).map_err(|why| broken(&module, GATE, &why))?),
            Err(refusal) if refusal.code == ErrorCode::Forbidden => {
                let reason = refusal.details.get("reason").and_then(|reason| reason.as_str());
                let reason = reason.unwrap_or(&refusal.message).to_owned();
                return Ok(GateVerdict::Refused { reason });
            }
            Err(refusal) => return Err(refusal),
        };
        Ok(GateVerdict::Passed { digest, data })
    }
}

/// Converts the client's join data to the JSON that the gate gets. The match's owner has already checked that it fits the codec.
pub(super) fn as_json(data: WirePayload, codec: PayloadCodec) -> Option<JsonText> {
    let bytes = Payload::from(data).into_bytes(codec).ok()?;
    match codec {
        _ if bytes.is_empty() => None,
        PayloadCodec::Json => JsonText::from_bytes(&bytes),
        PayloadCodec::Binary => JsonText::new(&json_of(&STANDARD.encode(bytes))),
    }
}

/// Converts the data that the gate has returned to the payload that the match gets.
pub(super) fn as_payload(data: Option<&JsonText>, codec: PayloadCodec) -> Result<WirePayload, &'static str> {
    let Some(text) = data.map(|data| Bytes::copy_from_slice(data.as_str().as_bytes())) else {
        return Ok(WirePayload::Absent);
    };
    let bytes = match codec {
        PayloadCodec::Json => Ok(text),
        PayloadCodec::Binary => Payload::Json(text).into_bytes(codec),
    };
    let bytes = bytes.map_err(|_| "its `data` is not text in base64, which a module with the codec binary needs")?;
    Ok(WirePayload::Raw(bytes))
}
