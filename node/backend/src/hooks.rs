//! Inbound HTTP: `POST /v1/hooks/NAME` on the client listener calls the function that the operator has configured.
//!
//! No function runs, and the store is not asked, before the sender is verified. The message's id is the call's idempotency key, so a
//! redelivered message that was applied gets its first answer again. One that was refused is evaluated again.

mod proof;

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::http::header::{CONTENT_TYPE, HeaderMap};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use bytes::Bytes;
use rookery_base::metrics::HookOutcome;
use rookery_protocol::client::{BadPayload, JsonText, has_infinite_number};
use rookery_protocol::error::{ErrorCode, Refusal};

use self::proof::Verifier;
use crate::{Backend, Call, CallError, Caller};

/// The request headers that a hook's function gets, besides those that match `SHOWN_ENDINGS`. Any other might be a credential.
const SHOWN: [&str; 6] = [
    "content-type",
    "idempotency-key",
    "user-agent",
    "webhook-id",
    "webhook-timestamp",
    "x-request-id",
];
const SHOWN_ENDINGS: [&str; 5] = ["-delivery", "-event", "-event-name", "-event-type", "-topic"];

struct Hooks {
    backend: Arc<Backend>,
    by_name: BTreeMap<String, Hook>,
}

struct Hook {
    module: String,
    function: String,
    body_max: usize,
    verifier: Verifier,
}

type Failure = (StatusCode, Refusal);

/// The route, which the client listener merges into its own.
pub fn routes(backend: &Arc<Backend>) -> Router {
    let hook = |(name, hook): (&String, &rookery_config::Hook)| {
        let hook = Hook {
            module: hook.module.clone()?,
            function: hook.function.as_ref().unwrap_or(name).clone(),
            body_max: hook.body_max.as_usize(),
            verifier: Verifier::new(hook)?,
        };
        Some((name.clone(), hook))
    };
    let hooks = Hooks {
        by_name: backend.context.config().hooks.by_name.iter().filter_map(hook).collect(),
        backend: Arc::clone(backend),
    };
    let wrong_method = async || {
        let message = "only POST is served here";
        answer(failure(StatusCode::METHOD_NOT_ALLOWED, ErrorCode::BadMessage, message))
    };
    Router::new()
        .route("/v1/hooks/{name}", post(serve).fallback(wrong_method))
        .with_state(Arc::new(hooks))
}

async fn serve(State(hooks): State<Arc<Hooks>>, Path(name): Path<String>, headers: HeaderMap, body: Body) -> Response {
    let answered = hooks.call(name, &headers, body).await;
    hooks.backend.context.metrics().hook_request(match &answered {
        Ok(_) => HookOutcome::Done,
        Err((StatusCode::UNAUTHORIZED, _)) => HookOutcome::Unverified,
        Err((StatusCode::CONFLICT, _)) => HookOutcome::Refused,
        Err((status, _)) if status.is_client_error() => HookOutcome::Invalid,
        Err(_) => HookOutcome::Failed,
    });
    answered.map_or_else(answer, |json| {
        ([(CONTENT_TYPE, "application/json")], json).into_response()
    })
}

impl Hooks {
    async fn call(&self, name: String, headers: &HeaderMap, body: Body) -> Result<Bytes, Failure> {
        let unknown = || {
            failure(
                StatusCode::NOT_FOUND,
                ErrorCode::UnknownType,
                "there is no hook of this name",
            )
        };
        let hook = self.by_name.get(&name).ok_or_else(unknown)?;
        let body = axum::body::to_bytes(body, hook.body_max).await.map_err(|_| {
            let message = format!("the body is incomplete, or has more than {} bytes", hook.body_max);
            failure(StatusCode::PAYLOAD_TOO_LARGE, ErrorCode::TooLarge, message)
        })?;
        let verified = hook
            .verifier
            .verify(headers, &body, self.backend.context.unix_ms() / 1_000);
        verified.map_err(|why| failure(StatusCode::UNAUTHORIZED, ErrorCode::Unauthenticated, why))?;
        let invalid = |why: String| failure(StatusCode::BAD_REQUEST, ErrorCode::BadMessage, why);
        let call = Call {
            module: hook.module.clone(),
            function: hook.function.clone(),
            data: data(&body).map_err(invalid)?,
            key: hook.verifier.message_id(headers, &body).map_err(invalid)?,
            is_fresh: false,
            caller: Caller::Hook {
                name: name.clone(),
                headers: shown(headers, &hook.verifier.header),
                // `data` has refused a body that is not UTF-8.
                body: String::from_utf8_lossy(&body).into_owned(),
            },
        };
        self.backend.call(call).await.map_err(|error| {
            let status = match &error {
                CallError::Invalid(_) => StatusCode::BAD_REQUEST,
                CallError::Refused(_) => StatusCode::CONFLICT,
                CallError::Failed(_) => StatusCode::INTERNAL_SERVER_ERROR,
                CallError::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
                // The sender should try again: the module may be about to be published.
                CallError::NotFound(refusal) => {
                    let (module, function) = (&hook.module, &hook.function);
                    tracing::warn!(hook = name, module, function, %refusal, "a hook has no function");
                    StatusCode::SERVICE_UNAVAILABLE
                }
            };
            (status, error.refusal())
        })
    }
}

/// The body as the function gets it: its JSON, or else its text.
fn data(body: &[u8]) -> Result<Option<JsonText>, String> {
    let text = std::str::from_utf8(body).map_err(|_| "the body is not UTF-8")?;
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    if text.is_empty() {
        return Ok(None);
    }
    let data = JsonText::or_string(text);
    match has_infinite_number(data.as_str().as_bytes()) {
        true => Err(BadPayload::InfiniteNumber.to_string()),
        false => Ok(Some(data)),
    }
}

fn shown(headers: &HeaderMap, proof: &str) -> BTreeMap<String, String> {
    let is_harmless = |name: &str| SHOWN.contains(&name) || SHOWN_ENDINGS.iter().any(|ending| name.ends_with(ending));
    let shown = headers
        .iter()
        .filter(|(name, _)| *name != proof && is_harmless(name.as_str()));
    let texts = shown.filter_map(|(name, value)| Some((name.to_string(), value.to_str().ok()?.to_owned())));
    texts.collect()
}

fn failure(status: StatusCode, code: ErrorCode, message: impl Into<String>) -> Failure {
    (status, Refusal::new(code, message))
}

fn answer((status, refusal): Failure) -> Response {
    (status, Json(refusal.for_clients())).into_response()
}
