//! `/v1/audit`: reads the audit log.

use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::http::Method;
use rookery_hosting::modules::unavailable;
use rookery_protocol::PlayerId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::{AuditQuery, AuditRow};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use ulid::Ulid;

use super::api::{Api, Class, Route};
use super::failure::Answer;
use super::operations::Operations;
use super::request::{Node, PAGE_LEN, PAGE_LEN_MAX};

/// The query of `GET /v1/audit`. An empty parameter counts as absent. An unknown one is refused rather than ignored.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct AuditRequest {
    /// Only requests with the token of this name.
    operator: Option<String>,
    /// Only requests that name the player with this id.
    player: Option<String>,
    cursor: Option<String>,
    limit: Option<u32>,
}

/// A page of the audit log, the newest entry first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AuditPage {
    pub entries: Vec<AuditEntry>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

/// One request of an operator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AuditEntry {
    pub id: String,
    /// When the request was made, in Unix milliseconds.
    pub at: u64,
    /// The name of the token.
    pub operator: String,
    /// The node that took the request.
    pub node: String,
    pub method: String,
    /// The path as it is declared, with its parameters in braces.
    pub route: String,
    /// The path as it was sent. Once the player is erased, it is replaced by the route.
    pub path: String,
    /// The id of the player whom the request names.
    pub player: Option<String>,
    /// Selected fields of the request and its answer.
    pub detail: Option<Map<String, Value>>,
    /// The HTTP status. Null while the request runs, and if its node stopped meanwhile.
    pub status: Option<u16>,
}

pub(super) fn api<O: Operations>() -> Api<O> {
    Api::new().route(
        Route::new(Method::GET, "/v1/audit", Class::View, "A page of the audit log")
            .query::<AuditRequest>()
            .answer::<AuditPage>(),
        page::<O>,
    )
}

async fn page<O: Operations>(
    State(node): Node<O>,
    request: Result<Query<AuditRequest>, QueryRejection>,
) -> Answer<AuditPage> {
    let Query(request) = request?;
    let [operator, player, cursor] = [request.operator, request.player, request.cursor].map(|text| {
        text.map(|text| text.trim().to_ascii_lowercase())
            .filter(|text| !text.is_empty())
    });
    if player.as_ref().is_some_and(|id| id.parse::<PlayerId>().is_err()) {
        return Err(Refusal::new(ErrorCode::BadMessage, "player: not a player id").into());
    }
    if cursor.as_ref().is_some_and(|id| Ulid::from_string(id).is_err()) {
        return Err(Refusal::new(ErrorCode::BadMessage, "cursor: not one of ours").into());
    }
    let limit = request.limit.unwrap_or(PAGE_LEN).clamp(1, PAGE_LEN_MAX);
    let query = AuditQuery {
        operator,
        player,
        before: cursor,
        limit: limit + 1,
    };
    let mut rows = node
        .store()?
        .read_audit(query)
        .await
        .map_err(|error| unavailable(&error))?;
    let has_more = rows.len() > limit as usize;
    rows.truncate(limit as usize);
    let cursor = rows.last().filter(|_| has_more).map(|last| last.id.clone());
    let entries = rows.into_iter().map(view).collect();
    Ok(Json(AuditPage { entries, cursor }))
}

fn view(row: AuditRow) -> AuditEntry {
    AuditEntry {
        id: row.id,
        at: row.at,
        operator: row.operator,
        node: row.node,
        method: row.method,
        route: row.route,
        path: row.path,
        player: row.player,
        detail: row.detail.and_then(|detail| serde_json::from_str(&detail).ok()),
        status: row.status,
    }
}
