//! Defines `/v1/matches/{id}/logs`, `/v1/matches/{id}/profile` and `/v1/trouble`, the routes for debugging matches.

use std::time::Duration;

use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::http::Method;
use rookery_protocol::MatchId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::insight::{LogLine, MatchProfile, PROFILE_MAX};
use rookery_protocol::trouble::ModuleTrouble;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::api::{Api, Class, Route};
use super::failure::Answer;
use super::operations::Operations;
use super::request::{Node, Target};

/// For how many seconds a match is profiled by default.
pub const PROFILE_SECONDS: u64 = 5;

/// `GET /v1/matches/{id}/logs`, the oldest line first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogPage {
    #[serde(rename = "match")]
    pub id: MatchId,
    /// The match's status, as in the view of the match.
    pub status: String,
    pub lines: Vec<LogLine>,
    /// The cursor to pass in the next request, to get the lines that follow.
    pub cursor: String,
    /// The nodes that did not answer. Lines that they have not stored yet are missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<String>,
}

/// The answer of `GET /v1/trouble`: counts of the matches' errors and warnings.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TroubleView {
    /// The errors and warnings, by module, kind and place.
    pub trouble: Vec<ModuleTrouble>,
    /// The nodes whose counts are included, each since its start.
    pub nodes: Vec<String>,
    /// The nodes that did not answer, and whose counts are missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<String>,
}

#[derive(Debug, Deserialize, JsonSchema)]
struct LogRequest {
    #[serde(default)]
    cursor: u64,
}

#[derive(Debug, Deserialize, JsonSchema)]
struct ProfileRequest {
    /// For how long the match is sampled; 5 by default.
    #[schemars(range(min = 1, max = PROFILE_MAX.as_secs()))]
    seconds: Option<u64>,
}

pub(super) fn api<O: Operations>() -> Api<O> {
    Api::new()
        .route(
            Route::new(
                Method::GET,
                "/v1/trouble",
                Class::View,
                "The trouble of each module's matches",
            )
            .answer::<TroubleView>(),
            trouble::<O>,
        )
        .route(
            Route::new(
                Method::GET,
                "/v1/matches/{target}/logs",
                Class::View,
                "The log of a match",
            )
            .query::<LogRequest>()
            .answer::<LogPage>()
            .also_for_zones(),
            log::<O>,
        )
        .route(
            Route::new(
                Method::GET,
                "/v1/matches/{target}/profile",
                Class::View,
                "Samples a match for some seconds",
            )
            .query::<ProfileRequest>()
            .answer::<MatchProfile>()
            .also_for_zones(),
            profile::<O>,
        )
}

async fn trouble<O: Operations>(State(node): Node<O>) -> Answer<TroubleView> {
    Ok(Json(node.trouble().await))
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
