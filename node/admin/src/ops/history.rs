//! `/v1/cluster/history`: the figures of all nodes in the last hour.

use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::http::Method;
use rookery_hosting::modules::unavailable;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::api::{Api, Class, Route};
use super::failure::Answer;
use super::operations::Operations;
use super::request::Node;
use crate::history::{Figures, SAMPLE_EVERY};

#[derive(Debug, Deserialize, JsonSchema)]
struct HistoryRequest {
    /// Only samples after this time, in Unix milliseconds.
    after: Option<u64>,
}

/// The samples of all nodes, the oldest first. A node that has died keeps its samples.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub(crate) struct HistoryView {
    /// The database's time, in Unix milliseconds.
    pub now: u64,
    /// The time between two samples of one node.
    pub every_ms: u64,
    pub samples: Vec<SampleView>,
}

/// The figures of one node at one time.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub(crate) struct SampleView {
    pub at: u64,
    pub node: String,
    #[serde(flatten)]
    pub figures: Figures,
}

pub(super) fn api<O: Operations>() -> Api<O> {
    let route = Route::new(
        Method::GET,
        "/v1/cluster/history",
        Class::View,
        "The figures of all nodes in the last hour",
    );
    Api::new().route(route.query::<HistoryRequest>().answer::<HistoryView>(), history::<O>)
}

async fn history<O: Operations>(
    State(node): Node<O>,
    request: Result<Query<HistoryRequest>, QueryRejection>,
) -> Answer<HistoryView> {
    let read = node.store()?.read_samples(request?.after.unwrap_or(0)).await;
    let (now, rows) = read.map_err(|error| unavailable(&error))?;
    let samples = rows.into_iter().map(|row| SampleView {
        at: row.at,
        node: row.node,
        figures: serde_json::from_str(&row.figures).unwrap_or_default(),
    });
    Ok(Json(HistoryView {
        now,
        every_ms: SAMPLE_EVERY.as_millis() as u64,
        samples: samples.collect(),
    }))
}
