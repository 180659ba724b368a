//! Asks a match's module about its viewers: the watching delay, and whether its gate functions `watch` and `replay` admit a viewer.

use std::collections::BTreeMap;
use std::sync::Arc;

use rookery_backend::Backend;
use rookery_backend::gates::Seats;
use rookery_mods::reach::Grant;
use rookery_protocol::MatchId;
use rookery_protocol::client::{JsonText, Payload, PayloadCodec, PlayerInfo};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::audience::Roster;
use rookery_session::Session;
use rookery_session::hub::Hub;
use rookery_session::listener::Listener;
use rookery_store::MatchRow;
use serde::Serialize;

/// The maximum number of a match's players that are listed for a gate or a replay's viewer. It is needed because the recording of a zone
/// keeps accumulating players.
pub(crate) const PLAYERS_MAX: usize = 1_000;

#[derive(Serialize)]
struct Asked<'a> {
    #[serde(rename = "match")]
    target: MatchId,
    private: bool,
    label: BTreeMap<&'a str, &'a str>,
    running: bool,
    players: Vec<&'a PlayerInfo>,
    #[serde(skip_serializing_if = "Option::is_none")]
    data: Option<JsonText>,
}

/// Returns the watching delay of the module's newest version. Refuses the request if that version lacks the gate function `gate`.
pub(crate) async fn newest_delay_ms(hub: &Hub, row: &MatchRow, gate: &str) -> Result<u64, Refusal> {
    let manifest = hub.matches().modules().resolve_newest(&row.module).await?.manifest;
    if !manifest.has_gate(gate) {
        let message = format!(
            "nobody may {gate} matches of {}: the module has no gate `{gate}`",
            row.module
        );
        return Err(Refusal::new(ErrorCode::Forbidden, message));
    }
    let grant = if gate == "watch" {
        Grant::Audience
    } else {
        Grant::Recordings
    };
    if hub.context().mods().of(&row.module).is_some_and(|of| !of.has(grant)) {
        let reason = format!(
            "nobody may {gate} matches of {}: the mod lacks the grant `{grant}`",
            row.module
        );
        return Err(Refusal::new(ErrorCode::Forbidden, reason.as_str()).with("reason", reason));
    }
    Ok(manifest.watch_delay_ms())
}

pub(crate) async fn ask(
    backend: &Arc<Backend>,
    gate: &str,
    (session, data): (&Session, Payload),
    (row, roster): (&MatchRow, &Roster),
) -> Result<Seats, Refusal> {
    let data = data.into_bytes(PayloadCodec::Json);
    let data = data.map_err(|error| Refusal::new(ErrorCode::BadMessage, format!("data: {error}")))?;
    let (older, newest) = (roster.players).split_at(roster.players.len().saturating_sub(PLAYERS_MAX));
    let viewer = session.player().to_string();
    let own = older.iter().rfind(|member| member.player == viewer);
    let asked = Asked {
        target: row.id,
        private: row.private,
        label: roster.label.iter().map(|(name, value)| (&**name, &**value)).collect(),
        running: row.status.is_live(),
        players: own.into_iter().chain(newest).collect(),
        data: JsonText::from_bytes(&data),
    };
    let asked = serde_json::to_string(&asked).ok().and_then(|text| JsonText::new(&text));
    let asked = asked.ok_or_else(|| Refusal::new(ErrorCode::BadMessage, "data: it is nested too deeply"))?;
    let answer = backend.gate_viewer(session, &row.module, gate, asked).await?;
    Ok(answer
        .and_then(|answer| answer.seats)
        .unwrap_or(Seats::Only(Vec::new())))
}
