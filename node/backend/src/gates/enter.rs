//! Calls the gate `enter`, a function of the module of a world's entry zone that decides where a player enters and with which data.

use std::collections::BTreeMap;
use std::sync::Arc;

use rookery_boxed::boxed;
use rookery_protocol::client::{JsonText, PayloadCodec};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::WirePayload;
use rookery_session::Session;
use serde::Serialize;

use super::join::{as_json, as_payload};
use super::{broken, gate_call, verdict_of};
use crate::{Backend, Player};

const GATE: &str = "enter";

/// The gate's input.
#[derive(Serialize)]
struct Asked<'a> {
    world: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    zone: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    data: Option<JsonText>,
}

/// The gate's verdict for a player who may enter.
#[derive(Debug)]
pub struct Entrance {
    /// The zone that the gate has named.
    pub zone: Option<String>,
    /// The data that is passed to the zone's `join` handler.
    pub data: WirePayload,
}

#[boxed]
impl Backend {
    /// Asks the gate of this module about a client that wants to enter this `zone` of the world, or any zone. `exists` tells which zones
    /// the gate may choose.
    ///
    /// # Errors
    /// `match.refused` with the gate's `reason`, or `unavailable`.
    pub async fn gate_enter(
        self: &Arc<Self>,
        session: &Session,
        (module, codec): (&str, PayloadCodec),
        (world, zone): (&str, Option<&str>),
        data: WirePayload,
        exists: &(dyn Fn(&str) -> bool + Sync),
    ) -> Result<Entrance, Refusal> {
        let asked = Asked {
            world,
            zone,
            data: as_json(data.clone(), codec),
        };
        let call = gate_call(module, GATE, Some(Player::of(session)), asked);
        let answer = match verdict_of::<BTreeMap<String, JsonText>>(module, GATE, self.call(call).await) {
            Ok(Some(answer)) => answer,
            Ok(None) => return Ok(Entrance { zone: None, data }),
            Err(refusal) if refusal.code == ErrorCode::Forbidden => {
                let reason = refusal.details.get("reason").and_then(|reason| reason.as_str());
                let refused = Refusal::new(ErrorCode::MatchRefused, "the world refused the player");
                return Err(refused.with("reason", reason.unwrap_or(&refusal.message)));
            }
            Err(refusal) => return Err(refusal),
        };
        let named = answer
            .get("zone")
            .map(|zone| serde_json::from_str::<Option<String>>(zone.as_str()));
        let named = named
            .transpose()
            .map_err(|_| broken(module, GATE, &"its `zone` is no text"))?
            .flatten();
        // A zone knows its full name, and may have stored that.
        let short = |zone: String| {
            zone.strip_prefix(&format!("{world}/"))
                .map(str::to_owned)
                .unwrap_or(zone)
        };
        let zone = named.map(short);
        if let Some(zone) = zone.as_ref().filter(|zone| !exists(zone)) {
            return Err(broken(module, GATE, &format!("world {world} has no zone {zone:.64?}")));
        }
        let data = as_payload(answer.get("data"), codec).map_err(|why| broken(module, GATE, &why))?;
        Ok(Entrance { zone, data })
    }
}
