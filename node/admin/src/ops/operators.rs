//! The routes that make, list and revoke named tokens, and the one that tells callers who they are.

use std::collections::BTreeSet;

use axum::body::Bytes;
use axum::extract::rejection::{BytesRejection, PathRejection};
use axum::extract::{Path, State};
use axum::http::Method;
use axum::{Extension, Json};
use rookery_hosting::modules::unavailable;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::mods::{MODDER_LEN_MAX, is_modder_name};
use rookery_store::{OPERATORS_MAX, OperatorAdded, OperatorRow};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::access::{Caller, ROOT};
use super::api::{Api, Author, Class, Done, Need, Route};
use super::failure::Answer;
use super::mods;
use super::operations::Operations;
use super::request::{Node, read};
use crate::tokens;

const NAME_LEN_MAX: usize = 64;

/// The latest allowed expiry of a token, in Unix milliseconds: the end of the year 9999, the last time that the CLI can print.
const EXPIRY_MAX: u64 = 253_402_300_799_999;

/// The sender of the request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct CallerView {
    pub name: String,
    pub classes: BTreeSet<Class>,
    /// Whether the caller has all rights, including the right to create and revoke tokens.
    pub root: bool,
}

/// The body of `POST /v1/operators`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OperatorRequest {
    /// The token's name: up to 64 ASCII letters, digits, `.`, `_`, `-` or `@`, starting with a letter or digit. Stored in lower case.
    pub name: String,
    #[schemars(length(min = 1))]
    pub classes: Vec<Class>,
    /// When the token expires, in Unix milliseconds. Without it the token is valid until it is revoked.
    #[schemars(range(max = EXPIRY_MAX))]
    pub expires_at: Option<u64>,
}

/// A named token without its secret. Times are Unix milliseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OperatorView {
    pub name: String,
    pub classes: BTreeSet<Class>,
    pub created_at: u64,
    pub expires_at: Option<u64>,
}

/// A token that was just made.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct NewOperator {
    #[serde(flatten)]
    pub operator: OperatorView,
    /// The secret. Only its hash is stored, so it is never shown again.
    pub token: String,
}

/// All named tokens by name, with the expired ones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OperatorsView {
    pub operators: Vec<OperatorView>,
}

pub(super) fn api<O: Operations>() -> Api<O> {
    Api::new()
        .route(
            Route::new(
                Method::GET,
                "/v1/operator",
                Need::Token,
                "The caller's name and classes",
            )
            .answer::<CallerView>(),
            caller_view,
        )
        .route(
            Route::new(Method::GET, "/v1/operators", Need::Root, "All named tokens").answer::<OperatorsView>(),
            list::<O>,
        )
        .route(
            Route::new(Method::POST, "/v1/operators", Need::Root, "Makes a named token")
                .body::<OperatorRequest>()
                .answer::<NewOperator>()
                .noting(&["name", "classes", "expires_at"]),
            add::<O>,
        )
        .route(
            Route::new(
                Method::DELETE,
                "/v1/operators/{name}",
                Need::Root,
                "Revokes a named token",
            ),
            remove::<O>,
        )
}

async fn caller_view(
    Extension(caller): Extension<Caller>,
    Extension(Author(name)): Extension<Author>,
) -> Json<CallerView> {
    Json(CallerView {
        name: name.to_string(),
        classes: Class::ALL.into_iter().filter(|class| caller.has(*class)).collect(),
        root: caller == Caller::Root,
    })
}

async fn list<O: Operations>(State(node): Node<O>) -> Answer<OperatorsView> {
    let rows = node
        .store()?
        .list_operators()
        .await
        .map_err(|error| unavailable(&error))?;
    let operators = rows.into_iter().map(view).collect();
    Ok(Json(OperatorsView { operators }))
}

async fn add<O: Operations>(State(node): Node<O>, body: Result<Bytes, BytesRejection>) -> Answer<NewOperator> {
    let request: OperatorRequest = read(body)?;
    let is_modder = request.classes.contains(&Class::Mod);
    let token = tokens::draw(if is_modder {
        rookery_mods::TOKEN_PREFIX
    } else {
        tokens::PREFIX
    });
    let row = row_of(request, &token)?;
    if is_modder {
        mods::give_token(&*node, &row).await?;
        return Ok(Json(NewOperator {
            operator: view(row),
            token,
        }));
    }
    match node
        .store()?
        .add_operator(&row)
        .await
        .map_err(|error| unavailable(&error))?
    {
        OperatorAdded::Added => Ok(Json(NewOperator {
            operator: view(row),
            token,
        })),
        OperatorAdded::Taken => {
            let message = format!(
                "{} has a token or is a modder: remove the token first, or choose another name",
                row.name
            );
            Err(Refusal::new(ErrorCode::NameTaken, message).into())
        }
        OperatorAdded::TooMany => {
            let message = format!("there are at most {OPERATORS_MAX} named tokens: remove one first");
            Err(Refusal::new(ErrorCode::StorageConflict, message)
                .with("max", OPERATORS_MAX)
                .into())
        }
    }
}

async fn remove<O: Operations>(State(node): Node<O>, name: Result<Path<String>, PathRejection>) -> Answer<Done> {
    let missing = || Refusal::new(ErrorCode::StorageNotFound, "no token has this name");
    let name = name_of(&name?.0).ok_or_else(missing)?;
    // The node must know the token to remember that it is revoked.
    if let Some(tokens) = node.tokens() {
        tokens.catch_up().await;
    }
    if !node
        .store()?
        .remove_operator(&name)
        .await
        .map_err(|error| unavailable(&error))?
    {
        return match mods::revoke_token(&*node, &name).await? {
            true => Ok(Json(Done {})),
            false => Err(missing().into()),
        };
    }
    if let Some(tokens) = node.tokens() {
        tokens.catch_up().await;
    }
    Ok(Json(Done {}))
}

fn row_of(request: OperatorRequest, token: &str) -> Result<OperatorRow, Refusal> {
    let wrong = |message: &str| Err(Refusal::new(ErrorCode::BadMessage, message));
    let Some(name) = name_of(&request.name) else {
        return wrong("name: up to 64 ASCII letters, digits and . _ - @, beginning with a letter or a digit");
    };
    if name == ROOT {
        return wrong("name: ops.token is the name of the token that has all rights");
    }
    if request.classes.is_empty() {
        return wrong("classes: at least one of view, moderate, deploy and erase, or release, or mod");
    }
    for alone in [Class::Release, Class::Mod] {
        if request.classes.contains(&alone) && request.classes.iter().any(|class| *class != alone) {
            return wrong(&format!(
                "classes: a token of the class {alone} has no other, since it may be used at the public port"
            ));
        }
    }
    if request.classes.contains(&Class::Mod) && !is_modder_name(&name) {
        return wrong(&format!(
            "name: a modder has up to {MODDER_LEN_MAX} ASCII letters, digits, _ and -, with which the names of their mods begin"
        ));
    }
    let is_for_releases = request.classes.contains(&Class::Release);
    let created_at = tokens::unix_ms();
    if request.expires_at.is_some_and(|at| at <= created_at || at > EXPIRY_MAX) {
        return wrong("expires_at: a time in the future and before the year 10000, in Unix milliseconds");
    }
    let classes = BTreeSet::from_iter(request.classes).into_iter().map(Class::as_str);
    Ok(OperatorRow {
        name,
        hash: if is_for_releases {
            tokens::release_hash(token)
        } else {
            tokens::hash(token)
        },
        classes: classes.collect::<Vec<_>>().join(","),
        created_at,
        expires_at: request.expires_at,
    })
}

/// Normalizes a token's name to its stored form. `None` if it is not a valid name.
fn name_of(typed: &str) -> Option<String> {
    let name = typed.trim().to_ascii_lowercase();
    let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || "._-@".contains(c));
    let is_name = is_plain && name.starts_with(|c: char| c.is_ascii_alphanumeric()) && name.len() <= NAME_LEN_MAX;
    is_name.then_some(name)
}

fn view(row: OperatorRow) -> OperatorView {
    OperatorView {
        classes: tokens::classes_of(&row),
        name: row.name,
        created_at: row.created_at,
        expires_at: row.expires_at,
    }
}
