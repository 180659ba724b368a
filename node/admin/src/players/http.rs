//! `POST /v1/auth/export` and `POST /v1/auth/erase` on the client listener: a player takes their data, or deletes their account. Both are
//! account calls, with the access token as the bearer.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{ConnectInfo, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Extension, Json, Router};
use rookery_auth::{AuthError, TokenError};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::personal::ErasureCause;
use serde_json::json;

use super::Players;
use super::export::Reader;

/// How long a player's own erase request works before it answers. Clients wait 8 s for the answer to an account call.
const ERASE_FOR: Duration = Duration::from_secs(4);

type Address = Option<Extension<ConnectInfo<SocketAddr>>>;

/// The routes, which the client listener merges into its own.
pub fn routes(players: Arc<Players>) -> Router {
    Router::new()
        .route("/v1/auth/export", post(export).fallback(wrong_method))
        .route("/v1/auth/erase", post(erase).fallback(wrong_method))
        .with_state(players)
}

async fn export(
    State(players): State<Arc<Players>>,
    address: Address,
    headers: HeaderMap,
) -> Result<Response, AuthError> {
    let player = players.accounts.bearer_of(ip(address), &headers).await?.player;
    players.export(player, Reader::Player).await.map_err(for_player)
}

async fn erase(
    State(players): State<Arc<Players>>,
    address: Address,
    headers: HeaderMap,
) -> Result<Response, AuthError> {
    let player = match players.accounts.bearer_of(ip(address), &headers).await {
        Ok(identity) => identity.player,
        // A client that has lost the answer asks again.
        Err(error @ AuthError::Token(_)) => players.accounts.erased_bearer(&headers).ok_or(error)?,
        Err(error) => return Err(error),
    };
    let progress = players.erase(player, ErasureCause::Player, ERASE_FOR).await;
    Ok(Json(json!({"player": player, "done": progress.map_err(for_player)?.0.is_done})).into_response())
}

async fn wrong_method() -> Response {
    let refusal = Refusal::new(ErrorCode::BadMessage, "account calls are made by POST");
    (StatusCode::METHOD_NOT_ALLOWED, Json(refusal.for_clients())).into_response()
}

fn for_player(refusal: Refusal) -> AuthError {
    match refusal.code == ErrorCode::PlayerNotFound {
        true => TokenError::Revoked.into(),
        false => refusal.into(),
    }
}

fn ip(address: Address) -> IpAddr {
    address.map_or(Ipv4Addr::UNSPECIFIED.into(), |known| known.ip())
}
