//! Fetches a match's synced state through any node. The owner only copies the state; the asked node builds the JSON and a seat's view.

use std::time::Duration;

use rookery_protocol::MatchId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::insight::HeldState;
use rookery_protocol::peer::{PeerAnswer, PeerRequest};
use rookery_state::schema::MANIFEST_KEY;
use rookery_state::{Replica, inputs};
use serde_json::Value;

use super::Operator;
use crate::ops::state::{StateRequest, StateView, TableView};

const ASK_WITHIN: Duration = Duration::from_secs(5);

impl Operator {
    pub(super) async fn state_view(&self, target: &str, request: StateRequest) -> Result<StateView, Refusal> {
        let row = self.row(target).await?;
        if !row.status.is_live() {
            let message = "the match is over; one that has failed has a recording, whose replay shows the state";
            return Err(Refusal::new(ErrorCode::MatchClosed, message).with("status", row.status.as_str()));
        }
        let (owner, id) = (&row.configuration.owner.name, row.id);
        let unavailable = |message: String| Refusal::new(ErrorCode::Unavailable, message);
        let answer = match row.is_sleeping() {
            true => PeerAnswer::State(
                self.parts
                    .matches
                    .part_of_sleeper(&row)
                    .await?
                    .state()
                    .map(|state| HeldState {
                        snapshot: state.snapshot().into(),
                        step_bytes: vec![0; state.sizes().len()],
                    }),
            ),
            false => {
                (self.parts.peers)
                    .ask(owner, &PeerRequest::State { target: id }, ASK_WITHIN)
                    .await?
            }
        };
        match answer {
            PeerAnswer::State(Some(held)) => {
                let viewed = tokio::task::spawn_blocking(move || view(id, &held, request)).await;
                viewed.map_err(|_| unavailable("the node is stopping".into()))?
            }
            PeerAnswer::State(None) => Err(not_synced(&row.module)),
            PeerAnswer::Refused(refusal) => Err(refusal),
            _ => Err(unavailable(format!("the match is not running on {owner} just now"))),
        }
    }

    pub(super) async fn module_schema(&self, reference: &str) -> Result<Value, Refusal> {
        let manifest = self.parts.matches.modules().resolve(reference).await?.manifest;
        let text = manifest.extra.iter().rfind(|(key, _)| key == MANIFEST_KEY);
        let schema = text.and_then(|(_, text)| serde_json::from_str(text).ok());
        schema.ok_or_else(|| not_synced(&manifest.name))
    }

    pub(super) async fn module_inputs(&self, reference: &str) -> Result<Value, Refusal> {
        let manifest = self.parts.matches.modules().resolve(reference).await?.manifest;
        let text = manifest.extra.iter().rfind(|(key, _)| key == inputs::MANIFEST_KEY);
        let schema = text.and_then(|(_, text)| serde_json::from_str(text).ok());
        Ok(schema.unwrap_or(Value::Array(Vec::new())))
    }
}

fn not_synced(module: &str) -> Refusal {
    Refusal::new(
        ErrorCode::MatchRefused,
        format!("the module {module} has no synced state"),
    )
}

fn view(id: MatchId, held: &HeldState, request: StateRequest) -> Result<StateView, Refusal> {
    let replica = Replica::from_snapshot(&held.snapshot);
    let replica = replica.map_err(|damaged| Refusal::new(ErrorCode::Unavailable, damaged.to_string()))?;
    let seats: Vec<u32> = replica.seats().collect();
    if let Some(seat) = request.seat.filter(|seat| !seats.contains(seat)) {
        return Err(Refusal::new(ErrorCode::MatchNotJoined, format!("nobody has seat {seat}")).with("seats", seats));
    }
    let sizes = replica.sizes().into_iter().zip(&held.step_bytes);
    let tables = sizes.map(|(size, step_bytes)| TableView {
        name: size.name,
        rows: size.rows as u64,
        bytes: size.bytes as u64,
        step_bytes: *step_bytes,
    });
    let state = || request.seat.map_or_else(|| replica.value(), |seat| replica.view(seat));
    Ok(StateView {
        id,
        at_ms: replica.at_ms(),
        seats,
        seat: request.seat,
        tables: tables.collect(),
        state: request.values.unwrap_or(true).then(state),
    })
}
