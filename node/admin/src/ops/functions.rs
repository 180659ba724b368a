//! The routes that list functions and call one.

use axum::Json;
use axum::body::Bytes;
use axum::extract::rejection::{BytesRejection, PathRejection};
use axum::extract::{Path, State};
use axum::http::Method;
use rookery_backend::{Backend, Call, CallError, Caller, Player};
use rookery_hosting::declared::Declared;
use rookery_hosting::modules::unavailable;
use rookery_protocol::client::JsonText;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_runtime::matches::machine::LogLevel;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::api::{Api, Class, Route};
use super::failure::Answer;
use super::operations::Operations;
use super::request::{Node, read};

/// The answer of `GET /v1/functions`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct FunctionsView {
    pub functions: Vec<FunctionView>,
}

/// A function of the current version of a module.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct FunctionView {
    pub module: String,
    pub function: String,
    /// `function`, `job`, `hook` or `gate`.
    pub kind: String,
}

/// The body of `POST /v1/functions/{module}/{function}`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CallRequest {
    pub data: Option<JsonText>,
    /// An idempotency key: repeated calls with the same key count once.
    pub key: Option<String>,
    /// The id of the player for whom the operator acts.
    pub player: Option<String>,
}

/// The answer of a function.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Called {
    pub data: Option<JsonText>,
    /// The lines that the function has logged, each prefixed with its level.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub log: Vec<String>,
}

pub(super) fn api<O: Operations>() -> Api<O> {
    Api::new()
        .route(
            Route::new(
                Method::GET,
                "/v1/functions",
                Class::View,
                "The functions of all modules",
            )
            .answer::<FunctionsView>(),
            list::<O>,
        )
        .route(
            Route::new(
                Method::POST,
                "/v1/functions/{module}/{function}",
                Class::Deploy,
                "Calls a function",
            )
            .body::<CallRequest>()
            .answer::<Called>(),
            call::<O>,
        )
}

async fn list<O: Operations>(State(node): Node<O>) -> Answer<FunctionsView> {
    let mut functions = Vec::new();
    for row in node.backend()?.matches().modules().list().await? {
        let Some(manifest) = serde_json::from_str(&row.manifest).ok().filter(|_| row.is_head) else {
            continue;
        };
        let declared = Declared::of(&manifest);
        for (kind, names) in [
            ("function", declared.functions),
            ("job", declared.jobs),
            ("hook", declared.hooks),
            ("gate", declared.gates),
        ] {
            functions.extend(names.into_iter().map(|function| FunctionView {
                module: row.name.clone(),
                function,
                kind: kind.to_owned(),
            }));
        }
    }
    Ok(Json(FunctionsView { functions }))
}

async fn call<O: Operations>(
    State(node): Node<O>,
    path: Result<Path<(String, String)>, PathRejection>,
    body: Result<Bytes, BytesRejection>,
) -> Answer<Called> {
    let (Path((module, function)), CallRequest { data, key, player }) = (path?, read(body)?);
    let backend = node.backend()?;
    let player = match player {
        Some(id) => Some(find_player(backend, &id).await?),
        None => None,
    };
    let called = backend.call_logged(Call {
        module,
        function,
        caller: Caller::Operator(player),
        data,
        key,
        is_fresh: false,
    });
    let (answer, log) = called.await;
    let log: Vec<String> = log
        .iter()
        .map(|(level, line)| format!("{}: {line}", level_name(*level)))
        .collect();
    let refusal = match answer {
        Ok(data) => {
            let data = JsonText::from_bytes(&data);
            return Ok(Json(Called { data, log }));
        }
        Err(CallError::Failed(failure)) => {
            let refusal = Refusal::new(
                ErrorCode::FunctionFailed,
                "the function has failed, and committed nothing",
            );
            let reason = format!("{}{}", failure.message, failure.frames());
            refusal.with("kind", failure.kind.as_str()).with("reason", reason)
        }
        Err(error) => error.refusal(),
    };
    Err(if log.is_empty() {
        refusal
    } else {
        refusal.with("log", log)
    }
    .into())
}

async fn find_player(backend: &Backend, id: &str) -> Result<Player, Refusal> {
    let missing = || Refusal::new(ErrorCode::PlayerNotFound, "no player has this id");
    let found = backend
        .context()
        .store()
        .read_player(id.trim().parse().map_err(|_| missing())?)
        .await;
    found
        .map_err(|error| unavailable(&error))?
        .map(Player::from)
        .ok_or_else(missing)
}

fn level_name(level: LogLevel) -> &'static str {
    match level {
        LogLevel::Debug => "debug",
        LogLevel::Info => "info",
        LogLevel::Warn => "warn",
        LogLevel::Error => "error",
    }
}
