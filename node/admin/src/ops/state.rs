//! `/v1/matches/{id}/state` and `/v1/modules/{name}/schema`: synced state, for operators and for generated types.

use axum::Json;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::http::Method;
use rookery_protocol::MatchId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::api::{Api, Class, Route};
use super::failure::Answer;
use super::operations::Operations;
use super::request::{Node, Target};

/// The query of `GET /v1/matches/{id}/state`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct StateRequest {
    /// The seat whose view is wanted in place of the whole state.
    pub seat: Option<u32>,
    /// With `false` the answer has only the sizes, without the state's values.
    pub values: Option<bool>,
}

/// The query of `GET /v1/modules/{name}/schema`.
#[derive(Debug, Clone, Copy, Deserialize, JsonSchema)]
struct SchemaRequest {
    /// With `true` the answer is the schema of the module's packed inputs: a list of their types, which may be empty.
    inputs: Option<bool>,
}

/// `GET /v1/matches/{id}/state`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct StateView {
    #[serde(rename = "match")]
    pub id: MatchId,
    /// The match time of the last step.
    pub at_ms: u64,
    /// The seats whose view can be requested.
    pub seats: Vec<u32>,
    pub seat: Option<u32>,
    /// The size of each table in the whole state, even if one seat's view was requested.
    pub tables: Vec<TableView>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<Value>,
}

/// The size of one table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TableView {
    /// The table's name; empty for the root.
    pub name: String,
    pub rows: u64,
    /// The size of the rows as the match writes them, which counts against the size limit of the state.
    pub bytes: u64,
    /// The average size of the table's changes in a recent step: what a client that sees all rows receives.
    pub step_bytes: u64,
}

pub(super) fn api<O: Operations>() -> Api<O> {
    Api::new()
        .route(
            Route::new(
                Method::GET,
                "/v1/matches/{target}/state",
                Class::View,
                "The synced state of a match, whole or as a seat sees it",
            )
            .query::<StateRequest>()
            .answer::<StateView>()
            .also_for_zones(),
            state::<O>,
        )
        .route(
            Route::new(
                Method::GET,
                "/v1/modules/{reference}/schema",
                Class::View,
                "The schema of a module's synced state",
            )
            .query::<SchemaRequest>()
            .answer::<Value>(),
            schema::<O>,
        )
}

async fn state<O: Operations>(
    State(node): Node<O>,
    Target(target): Target,
    request: Result<Query<StateRequest>, QueryRejection>,
) -> Answer<StateView> {
    Ok(Json(node.state(&target, request?.0).await?))
}

async fn schema<O: Operations>(
    State(node): Node<O>,
    reference: Result<Path<String>, PathRejection>,
    request: Result<Query<SchemaRequest>, QueryRejection>,
) -> Answer<Value> {
    let (reference, request) = (reference?.0, request?.0);
    Ok(Json(match request.inputs {
        Some(true) => node.input_schema(&reference).await?,
        Some(false) | None => node.schema(&reference).await?,
    }))
}
