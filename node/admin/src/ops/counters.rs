//! The routes that read counters and their ledger, and that make a commit in an operator's name.

use std::collections::BTreeMap;

use axum::Json;
use axum::body::Bytes;
use axum::extract::rejection::{BytesRejection, PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::http::Method;
use rookery_backend::{Backend, CallError};
use rookery_hosting::modules::unavailable;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::{Commit, CommitKey, Committed, LedgerLine, Op, Receipt, Rejection};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::api::{Api, Class, Route};
use super::failure::Answer;
use super::operations::Operations;
use super::request::{Node, PAGE_LEN, PAGE_LEN_MAX, read};

type Module = Result<Path<String>, PathRejection>;

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct CountersRequest {
    #[serde(default)]
    owner: String,
    cursor: Option<String>,
}

/// A page of the counters of one owner.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct CountersPage {
    pub counters: BTreeMap<String, i64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct LedgerRequest {
    #[serde(default)]
    owner: String,
    name: String,
    before: Option<u64>,
    limit: Option<u32>,
}

/// A page of the ledger of one counter, the newest line first.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct LedgerPage {
    pub lines: Vec<LedgerLine>,
}

/// The body of `POST /v1/commits/{module}`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CommitRequest {
    /// An idempotency key for the whole namespace, like a module's `once`. A refusal is final for the same key and operations.
    pub key: Option<String>,
    /// The operations, each an object with `op` and its fields.
    #[schemars(with = "Vec<serde_json::Map<String, Value>>")]
    pub ops: Vec<rookery_store::Json>,
}

/// The outcome of a commit.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct CommitView {
    pub results: Vec<Value>,
    /// Whether the commit's key was used before, so that nothing has changed.
    pub repeat: bool,
}

pub(super) fn api<O: Operations>() -> Api<O> {
    Api::new()
        .route(
            Route::new(
                Method::GET,
                "/v1/counters/{module}",
                Class::View,
                "A page of an owner's counters",
            )
            .query::<CountersRequest>()
            .answer::<CountersPage>(),
            counters::<O>,
        )
        .route(
            Route::new(
                Method::GET,
                "/v1/ledger/{module}",
                Class::View,
                "The changes of a counter",
            )
            .query::<LedgerRequest>()
            .answer::<LedgerPage>(),
            ledger::<O>,
        )
        .route(
            Route::new(Method::POST, "/v1/commits/{module}", Class::Deploy, "Makes a commit")
                .body::<CommitRequest>()
                .answer::<CommitView>(),
            commit::<O>,
        )
}

async fn counters<O: Operations>(
    State(node): Node<O>,
    module: Module,
    request: Result<Query<CountersRequest>, QueryRejection>,
) -> Answer<CountersPage> {
    let (backend, Path(module), Query(request)) = (node.backend()?, module?, request?);
    let (namespace, owner) = (namespace_of(backend, &module).await?, owner_of(&request.owner));
    let (store, after) = (backend.context().store(), request.cursor.unwrap_or_default());
    let read = store.read_counters((&namespace, &owner), &after, PAGE_LEN_MAX).await;
    let (counters, cursor) = read.map_err(|error| unavailable(&error))?;
    Ok(Json(CountersPage { counters, cursor }))
}

async fn ledger<O: Operations>(
    State(node): Node<O>,
    module: Module,
    request: Result<Query<LedgerRequest>, QueryRejection>,
) -> Answer<LedgerPage> {
    let (backend, Path(module), Query(request)) = (node.backend()?, module?, request?);
    let (namespace, owner) = (namespace_of(backend, &module).await?, owner_of(&request.owner));
    let (store, limit) = (
        backend.context().store(),
        request.limit.unwrap_or(PAGE_LEN).clamp(1, PAGE_LEN_MAX),
    );
    let read = store
        .read_ledger([&namespace, &owner, &request.name], request.before, limit)
        .await;
    let lines = read.map_err(|error| unavailable(&error))?;
    Ok(Json(LedgerPage { lines }))
}

async fn commit<O: Operations>(
    State(node): Node<O>,
    module: Module,
    body: Result<Bytes, BytesRejection>,
) -> Answer<CommitView> {
    let (backend, Path(module), CommitRequest { key, ops }) = (node.backend()?, module?, read(body)?);
    let (context, namespace) = (backend.context(), namespace_of(backend, &module).await?);
    let mut commit = Commit::new(&namespace, &module, "operator".into(), context.unix_ms());
    commit.social = rookery_hosting::commits::social_limits(context.config());
    let ops: Vec<_> = ops.iter().map(Box::as_ref).collect();
    commit.ops = Op::read_all(&namespace, &ops).map_err(refusal_of)?;
    let keep_ms = context.config().backend.keys_for.as_millis() as u64;
    commit.keys.push(match &key {
        Some(key) => (CommitKey::once(key, keep_ms).and_then(|key| key.for_ops(&ops))).map_err(refusal_of)?,
        None => backend.draw_key(),
    });
    let operations = commit.ops.len();
    let committed = match &key {
        Some(key) => {
            let request = serde_json::to_string(&(key, &ops)).expect("plain values");
            backend.commit_finally(commit, &request).await
        }
        None => backend.commit(&commit).await,
    };
    let (results, repeat) = match committed.map_err(CallError::refusal)? {
        Committed::Applied(results) => (results, false),
        Committed::Repeat(Receipt::Results(results)) => (results, key.is_some()),
        Committed::Repeat(Receipt::Data(_) | Receipt::Refused(_)) => (Vec::new(), true),
        Committed::Refused(rejection) => return Err(refusal_of(rejection).into()),
        Committed::Stale(_) => unreachable!("the commit depends on no reads"),
    };
    tracing::info!(namespace, operations, repeat, "an operator has made a commit");
    Ok(Json(CommitView { results, repeat }))
}

/// Resolves `name` to a namespace: that of the published module with this name, or a namespace that the configuration names.
async fn namespace_of(backend: &Backend, name: &str) -> Result<String, Refusal> {
    let settings = backend.context().game_settings();
    if settings.namespaces.values().any(|namespace| namespace == name) && settings.namespace(name) == name {
        return Ok(name.to_owned());
    }
    let module = backend.matches().modules().resolve(name).await?.row.name;
    Ok(settings.namespace(&module).to_owned())
}

/// Normalizes a counter's owner as an operator typed it. A player id gets its canonical spelling, the only one that modules use.
pub fn owner_of(typed: &str) -> String {
    let player = typed.trim().parse::<rookery_protocol::PlayerId>();
    player.map_or_else(|_| typed.to_owned(), |player| player.to_string())
}

fn refusal_of(rejection: Rejection) -> Refusal {
    let code = match rejection.error.as_str() {
        "invalid" | "not_found" => ErrorCode::BadMessage,
        _ => ErrorCode::StorageConflict,
    };
    let refusal =
        Refusal::new(code, format!("nothing was committed: {}", rejection.message)).with("error", rejection.error);
    match rejection.index {
        Some(index) => refusal.with("index", index),
        None => refusal,
    }
}
