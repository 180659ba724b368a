//! Calls the `join` gate before a player joins a mock match, if the match runs on a cluster that has one.

use serde_json::{Value, json};

use super::{CallError, Host, JoinError, Step};
use crate::backend::base64;
use crate::manifest::Codec;
use crate::matches::Match;
use crate::payload::Payload;
use crate::types::Role;

impl<M: Match> Host<M> {
    /// Runs the `join` gate, and returns the data for `join`. As on a node, the gate runs only if the player would get a new seat.
    pub(super) fn pass_gate(&mut self, name: &str, role: Role, data: Payload) -> Result<Payload, JoinError> {
        let node = &self.ctx.host;
        let is_seated = node.seats.values().any(|occupant| occupant.player_id == name);
        let is_open = role != Role::Player || node.joinable || node.belongs(name);
        let has_seat = !is_seated && !node.is_starting() && !node.is_full(role) && is_open;
        let cluster = self.beginning.cluster.as_ref();
        let Some(cluster) = cluster.filter(|cluster| has_seat && cluster.has_gate("join")) else {
            return Ok(data);
        };
        let codec = node.manifest.codec;
        let given = match codec {
            _ if data.is_empty() => Value::Null,
            Codec::Json => data.json().expect("the data of a join is not JSON"),
            Codec::Binary => base64::encode(&data).into(),
        };
        cluster.keep_up(node.unix_start_ms + node.now_ms);
        let asked = json!({ "match": self.id(), "label": node.label, "role": role, "data": given });
        let failed = |why: &dyn std::fmt::Display| JoinError::Refused(format!("the gate join has no answer: {why}"));
        match cluster.gate(name, "join", asked) {
            Ok(answer) => match (answer.get("data"), codec) {
                (None, _) => Ok(data),
                (Some(data), Codec::Json) => Ok(Payload::of_json(data)),
                (Some(data), Codec::Binary) => match data.as_str().map(|text| (text, base64::decode(text))) {
                    Some((text, bytes)) if base64::encode(&bytes) == text => Ok(bytes.into()),
                    Some(_) | None => Err(failed(&"its `data` is not text in base64")),
                },
            },
            Err(CallError::Refused(reason)) => {
                if role == Role::Player && self.is_awaited(name) {
                    self.signal("invitee.absent", json!({ "player_id": name, "reason": "kicked" }));
                }
                Err(JoinError::Refused(reason))
            }
            Err(error) => Err(failed(&error)),
        }
    }

    /// Whether the player was invited, and has neither come nor been reported absent since.
    fn is_awaited(&self, player: &str) -> bool {
        let last = self.steps.iter().rev().find_map(|step| match step {
            Step::Invite(name, _) if name == player => Some(true),
            Step::Join { name, .. } if name == player => Some(false),
            Step::Signal(signal) if signal.topic == "invitee.absent" => {
                let data: Value = serde_json::from_str(&signal.data).ok()?;
                (data["player_id"] == player).then_some(false)
            }
            _ => None,
        });
        let mut invited = self.beginning.setup.invited.iter();
        last.unwrap_or_else(|| invited.any(|invitee| invitee.player_id == player))
    }
}
