//! `POST /v1/auth/*`: the account calls over HTTP. The answer is 200, or `{code, message, details, retry}` with the status
//! that belongs to the code.
//!
//! The listener adds the cross-origin headers for all its routes.

mod linking;
mod passwords;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::rejection::BytesRejection;
use axum::extract::{ConnectInfo, DefaultBodyLimit, State};
use axum::http::header::{AUTHORIZATION, CACHE_CONTROL};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Extension, Json, Router};
use rookery_protocol::ErrorCode;
use rookery_protocol::client::{Payload, PayloadCodec};
use rookery_protocol::error::Refusal;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use super::accounts::{Accounts, IssuedTokens, UNKNOWN_ADDRESS};
use super::error::{AuthError, TokenError};

/// The size limit of an account call's body. It is many times the longest valid request, which has a name, a password or a token.
const BODY_LEN_MAX: usize = 16 * 1024;

/// The routes, which the client listener merges into its own. The client's address comes from `ConnectInfo`.
pub fn routes(accounts: Arc<Accounts>) -> Router {
    Router::new()
        .route("/v1/auth/guest", post(guest).fallback(wrong_method))
        .route("/v1/auth/register", post(register).fallback(wrong_method))
        .route("/v1/auth/claim", post(claim).fallback(wrong_method))
        .route("/v1/auth/login", post(login).fallback(wrong_method))
        .route("/v1/auth/password", post(passwords::change).fallback(wrong_method))
        .route("/v1/auth/reset", post(passwords::reset).fallback(wrong_method))
        .route("/v1/auth/provider", post(linking::sign_in).fallback(wrong_method))
        .route("/v1/auth/link", post(linking::link).fallback(wrong_method))
        .route("/v1/auth/unlink", post(linking::unlink).fallback(wrong_method))
        .route(
            "/v1/auth/credentials",
            post(linking::credentials).fallback(wrong_method),
        )
        .route("/v1/auth/refresh", post(refresh).fallback(wrong_method))
        .route("/v1/auth/logout", post(logout).fallback(wrong_method))
        .layer(DefaultBodyLimit::max(BODY_LEN_MAX))
        .with_state(accounts)
}

type Address = Option<Extension<ConnectInfo<SocketAddr>>>;
type Body = Result<Bytes, BytesRejection>;

#[derive(Deserialize, Default)]
pub(super) struct GuestRequest {
    pub(super) device: Option<String>,
    pub(super) name: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct PasswordRequest {
    pub(super) name: String,
    pub(super) password: String,
}

#[derive(Deserialize)]
pub(super) struct RefreshRequest {
    pub(super) refresh_token: String,
}

#[derive(Deserialize)]
pub(super) struct LogoutRequest {
    pub(super) refresh_token: Option<String>,
}

async fn guest(State(accounts): State<Arc<Accounts>>, address: Address, body: Body) -> Result<Response, AuthError> {
    accounts.admit(ip(address))?;
    let request: GuestRequest = read(body)?;
    let tokens = accounts
        .guest(request.device.as_deref(), request.name.as_deref())
        .await?;
    let mut answer = tokens_json(&tokens);
    // A player who has a password, or has renamed themselves, keeps their name.
    if request.name.is_some_and(|name| name != tokens.player.name) {
        answer["name"] = tokens.player.name.into();
    }
    Ok(uncached(answer))
}

async fn register(State(accounts): State<Arc<Accounts>>, address: Address, body: Body) -> Result<Response, AuthError> {
    accounts.admit(ip(address))?;
    let PasswordRequest { name, password } = read(body)?;
    Ok(answer(accounts.register(&name, &password, ip(address)).await?))
}

/// Handles `POST /v1/auth/claim`: gives a name and a password to the guest whose access token is in the header.
async fn claim(
    State(accounts): State<Arc<Accounts>>,
    address: Address,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, AuthError> {
    accounts.admit(ip(address))?;
    let PasswordRequest { name, password } = read(body)?;
    let token = bearer(&headers).ok_or(TokenError::Malformed)?;
    Ok(answer(accounts.claim(token, &name, &password, ip(address)).await?))
}

async fn login(State(accounts): State<Arc<Accounts>>, address: Address, body: Body) -> Result<Response, AuthError> {
    accounts.admit(ip(address))?;
    let PasswordRequest { name, password } = read(body)?;
    Ok(answer(accounts.login(&name, &password, ip(address)).await?))
}

async fn refresh(State(accounts): State<Arc<Accounts>>, address: Address, body: Body) -> Result<Response, AuthError> {
    accounts.admit(ip(address))?;
    let request: RefreshRequest = read(body)?;
    Ok(answer(accounts.refresh(&request.refresh_token).await?))
}

/// Handles `POST /v1/auth/logout`: revokes the sign-in of the refresh token in the body, or else of the access token in the header.
async fn logout(
    State(accounts): State<Arc<Accounts>>,
    address: Address,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, AuthError> {
    accounts.admit(ip(address))?;
    let request: LogoutRequest = read(body)?;
    match (request.refresh_token, bearer(&headers)) {
        (Some(token), _) => accounts.logout(&token).await?,
        (None, Some(token)) => accounts.logout_access(token).await?,
        (None, None) => return Err(TokenError::Malformed.into()),
    }
    Ok(Json(json!({})).into_response())
}

async fn wrong_method() -> Response {
    let refusal = Refusal::new(ErrorCode::BadMessage, "account calls are made by POST");
    (StatusCode::METHOD_NOT_ALLOWED, Json(refusal.for_clients())).into_response()
}

fn ip(address: Address) -> IpAddr {
    // Without an address all clients share one rate limit.
    address.map_or(UNKNOWN_ADDRESS, |Extension(ConnectInfo(address))| address.ip())
}

pub(super) fn bearer(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then_some(token.trim())
}

/// Reads the JSON object of a request. An empty body is an empty object, because a guest need not send anything.
fn read<T: DeserializeOwned>(body: Body) -> Result<T, AuthError> {
    let body = body.map_err(|rejection| {
        if rejection.status() == StatusCode::PAYLOAD_TOO_LARGE {
            AuthError::TooLarge { limit: BODY_LEN_MAX }
        } else {
            AuthError::BadRequest("the request's body could not be read".into())
        }
    })?;
    read_object(&body)
}

pub(super) fn read_object<T: DeserializeOwned>(body: &[u8]) -> Result<T, AuthError> {
    let body = if body.is_empty() { b"{}" } else { body };
    // A client may have cut a name in the middle of an emoji. That is accepted here as it is over a socket.
    let mended = Payload::Raw(Bytes::copy_from_slice(body)).into_bytes(PayloadCodec::Json);
    let body = mended.as_deref().unwrap_or(body);
    // As an object first, because serde would also accept a list for a struct.
    let object: serde_json::Map<String, serde_json::Value> =
        serde_json::from_slice(body).map_err(|error| AuthError::BadRequest(format!("not a JSON object: {error}")))?;
    serde_json::from_value(object.into()).map_err(|error| AuthError::BadRequest(error.to_string()))
}

fn answer(tokens: IssuedTokens) -> Response {
    uncached(tokens_json(&tokens))
}

fn tokens_json(tokens: &IssuedTokens) -> serde_json::Value {
    json!({
        "player": tokens.player.id,
        "access_token": tokens.access_token,
        "refresh_token": tokens.refresh_token,
        "expires_in": tokens.expires_in.as_secs(),
    })
}

fn uncached(body: serde_json::Value) -> Response {
    let mut response = Json(body).into_response();
    response
        .headers_mut()
        .insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

impl IntoResponse for AuthError {
    fn into_response(self) -> Response {
        let refusal = rookery_base::share::explain(self.refusal());
        if matches!(self, Self::Store(_) | Self::Hashing) && rookery_base::share::refusal().is_none() {
            tracing::warn!(error = &self as &dyn std::error::Error, "account call failed");
        }
        (status(refusal.code), Json(refusal.for_clients())).into_response()
    }
}

fn status(code: ErrorCode) -> StatusCode {
    match code {
        ErrorCode::BadMessage | ErrorCode::ProviderUnknown => StatusCode::BAD_REQUEST,
        ErrorCode::Unauthenticated => StatusCode::UNAUTHORIZED,
        ErrorCode::Forbidden => StatusCode::FORBIDDEN,
        ErrorCode::NameTaken | ErrorCode::AccountConflict => StatusCode::CONFLICT,
        ErrorCode::TooLarge => StatusCode::PAYLOAD_TOO_LARGE,
        ErrorCode::RateLimited => StatusCode::TOO_MANY_REQUESTS,
        ErrorCode::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        // Account calls have no other codes.
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

#[cfg(test)]
mod tests;
