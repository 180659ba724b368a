//! `/v1/matches/{id}/logs` and `/profile`: what authors learn of a match.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::routing::get;
use axum::{Json, Router};
use rookery_protocol::MatchId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::insight::{LogLine, MatchProfile, PROFILE_MAX};
use serde::{Deserialize, Serialize};

use super::{Answer, Node, Operations, Target};

/// For how long a match is sampled if the request does not say.
pub const PROFILE_SECONDS: u64 = 5;

/// `GET /v1/matches/{id}/logs`, the oldest line first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogPage {
    #[serde(rename = "match")]
    pub id: MatchId,
    /// As in the view of the match.
    pub status: String,
    pub lines: Vec<LogLine>,
    /// What to ask with for the lines that come later.
    pub cursor: String,
}

#[derive(Debug, Deserialize)]
struct LogRequest {
    #[serde(default)]
    cursor: u64,
}

#[derive(Debug, Deserialize)]
struct ProfileRequest {
    seconds: Option<u64>,
}

pub(super) fn routes<O: Operations>() -> Router<Arc<O>> {
    Router::new()
        .route("/v1/matches/{target}/logs", get(log::<O>))
        .route("/v1/matches/{target}/{zone}/logs", get(log::<O>))
        .route("/v1/matches/{target}/profile", get(profile::<O>))
        .route("/v1/matches/{target}/{zone}/profile", get(profile::<O>))
}

async fn log<O: Operations>(
    State(node): Node<O>,
    Target(target): Target,
    request: Result<Query<LogRequest>, QueryRejection>,
) -> Answer<LogPage> {
    Ok(Json(node.log(&target, request?.cursor).await?))
}

async fn profile<O: Operations>(
    State(node): Node<O>,
    Target(target): Target,
    request: Result<Query<ProfileRequest>, QueryRejection>,
) -> Answer<MatchProfile> {
    let time = Duration::from_secs(request?.seconds.unwrap_or(PROFILE_SECONDS));
    if time.is_zero() || time > PROFILE_MAX {
        let message = format!("seconds: must be 1 to {}", PROFILE_MAX.as_secs());
        return Err(Refusal::new(ErrorCode::BadMessage, message).into());
    }
    Ok(Json(node.profile(&target, time).await?))
}
