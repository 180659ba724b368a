//! `/v1/matches/{id}/state` and `/v1/modules/{name}/schema`: synced state, for operators and for generated types.

use std::sync::Arc;

use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::routing::get;
use axum::{Json, Router};
use rookery_protocol::MatchId;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Answer, Node, Operations, Target};

/// The query of `GET /v1/matches/{id}/state`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
pub struct StateRequest {
    /// The seat whose view is wanted in place of the whole state.
    pub seat: Option<u32>,
    /// With `false` the answer has only the figures.
    pub values: Option<bool>,
}

/// `GET /v1/matches/{id}/state`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct StateView {
    #[serde(rename = "match")]
    pub id: MatchId,
    /// The match time of the last step.
    pub at_ms: u64,
    /// The seats that can be asked for.
    pub seats: Vec<u32>,
    pub seat: Option<u32>,
    /// The figures are those of the whole state, also for a seat.
    pub tables: Vec<TableView>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<Value>,
}

/// The size of one table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableView {
    /// Empty for the root.
    pub name: String,
    pub rows: u64,
    /// The rows as the match puts them, which counts against the limit of a state.
    pub bytes: u64,
    /// The table's changes in a recent step, on average: what a client gets that sees all of its rows.
    pub step_bytes: u64,
}

pub(super) fn routes<O: Operations>() -> Router<Arc<O>> {
    Router::new()
        .route("/v1/matches/{target}/state", get(state::<O>))
        .route("/v1/matches/{target}/{zone}/state", get(state::<O>))
        .route("/v1/modules/{reference}/schema", get(schema::<O>))
}

async fn state<O: Operations>(
    State(node): Node<O>,
    Target(target): Target,
    request: Result<Query<StateRequest>, QueryRejection>,
) -> Answer<StateView> {
    Ok(Json(node.state(&target, request?.0).await?))
}

async fn schema<O: Operations>(State(node): Node<O>, reference: Result<Path<String>, PathRejection>) -> Answer<Value> {
    Ok(Json(node.schema(&reference?.0).await?))
}
