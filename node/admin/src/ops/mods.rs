//! Defines `/v1/mods`, the operators' routes to view and manage modders and their mods. `mods/own.rs` has the modders' own routes.

pub(super) mod own;
pub mod view;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::body::Bytes;
use axum::extract::rejection::{BytesRejection, PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::http::Method;
use rookery_config::Quota;
use rookery_hosting::modules::unavailable;
use rookery_mods::reach::Grant;
use rookery_mods::{Modder, Mods};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::mods::modder_of;
use rookery_store::{MODDERS_MAX, ModChange, ModState, ModderChange, ModderChanged, OperatorRow};

use self::view::{
    ApprovalRequest, LogRequest, ModLog, ModderDetail, ModdersPage, ModdersRequest, Removal, Suspended,
    SuspensionRequest, TermsRequest,
};
use super::api::{Api, Class, Done, Route};
use super::failure::Answer;
use super::operations::Operations;
use super::request::{Node, PAGE_LEN, read};

const REASON_CHARS_MAX: usize = 200;

/// How long a request to suspend a modder or mod waits for the affected matches to end. Nodes notice a suspension within two seconds.
const ENDED_WITHIN: Duration = Duration::from_secs(10);

type Name = Result<Path<String>, PathRejection>;

pub(super) fn api<O: Operations>() -> Api<O> {
    let change = |path, class: Class, summary| Route::new(Method::POST, path, class, summary);
    Api::new()
        .route(
            Route::new(
                Method::GET,
                "/v1/mods",
                Class::View,
                "A page of modders with their mods",
            )
            .query::<ModdersRequest>()
            .answer::<ModdersPage>(),
            list::<O>,
        )
        .route(
            Route::new(
                Method::GET,
                "/v1/mods/{name}",
                Class::View,
                "A modder's mods, matches, trouble and use of quotas",
            )
            .answer::<ModderDetail>(),
            show::<O>,
        )
        .route(
            Route::new(Method::GET, "/v1/mods/{name}/log", Class::View, "A modder's log")
                .query::<LogRequest>()
                .answer::<ModLog>(),
            log::<O>,
        )
        .route(
            change(
                "/v1/mods/{name}/suspension",
                Class::Moderate,
                "Suspends a modder or a mod, or lets them run again",
            )
            .body::<SuspensionRequest>()
            .answer::<Suspended>()
            .noting(&["suspended"]),
            suspend::<O>,
        )
        .route(
            change(
                "/v1/mods/{name}/approval",
                Class::Moderate,
                "Approves a mod for the list, or takes that back",
            )
            .body::<ApprovalRequest>()
            .noting(&["approved"]),
            approve::<O>,
        )
        .route(
            change(
                "/v1/mods/{name}/terms",
                Class::Deploy,
                "Changes a modder's grants and quotas",
            )
            .body::<TermsRequest>()
            .noting(&["grants", "quotas"]),
            set_terms::<O>,
        )
        .route(
            Route::new(
                Method::DELETE,
                "/v1/mods/{name}",
                Class::Deploy,
                "Removes a mod, or all of a modder, and erases their data",
            )
            .answer::<Removal>(),
            erase::<O>,
        )
}

fn mods_of(node: &impl Operations) -> Result<&Arc<Mods>, Refusal> {
    let mods = node.tokens().and_then(|tokens| tokens.mods());
    mods.ok_or_else(|| Refusal::new(ErrorCode::Unavailable, "no mods are served here"))
}

async fn caught_up(node: &impl Operations) -> Result<&Arc<Mods>, Refusal> {
    let mods = mods_of(node)?;
    mods.catch_up().await.map_err(|error| unavailable(&error))?;
    Ok(mods)
}

/// Resolves a name in a path, which is a modder's or a mod's. Returns the modder and, for a mod's name, that mod.
async fn named(node: &impl Operations, name: Name) -> Result<(Arc<Modder>, Option<String>), super::failure::Failure> {
    let name = name?.0.trim().to_ascii_lowercase();
    let missing = |what| {
        Refusal::new(
            ErrorCode::ModuleNotFound,
            format!("there is no {what} {name:.64?}: see `rookery mod list`"),
        )
    };
    let modder = caught_up(node)
        .await?
        .modder(modder_of(&name).unwrap_or(&name))
        .ok_or_else(|| missing("modder"))?;
    match modder_of(&name) {
        None => Ok((modder, None)),
        Some(_) if modder.mods().iter().any(|row| row.name == name) => Ok((modder, Some(name))),
        Some(_) => Err(missing("mod").into()),
    }
}

async fn list<O: Operations>(
    State(node): Node<O>,
    request: Result<Query<ModdersRequest>, QueryRejection>,
) -> Answer<ModdersPage> {
    let after = request?.0.cursor.unwrap_or_default();
    let mut all = caught_up(&*node).await?.modders();
    all.retain(|modder| modder.name() > &*after);
    let cursor = all
        .get(PAGE_LEN as usize)
        .map(|_| all[PAGE_LEN as usize - 1].name().to_owned());
    let modders = all
        .iter()
        .take(PAGE_LEN as usize)
        .map(|modder| view::modder(modder))
        .collect();
    let needs_approval = mods_of(&*node)?.config().mods.approval;
    Ok(Json(ModdersPage {
        modders,
        needs_approval,
        cursor,
    }))
}

async fn show<O: Operations>(State(node): Node<O>, name: Name) -> Answer<ModderDetail> {
    let (modder, _) = named(&*node, name).await?;
    Ok(Json(view::detail(node.backend()?, &modder).await?))
}

async fn log<O: Operations>(
    State(node): Node<O>,
    name: Name,
    request: Result<Query<LogRequest>, QueryRejection>,
) -> Answer<ModLog> {
    let (request, (modder, _)) = (request?.0, named(&*node, name).await?);
    Ok(Json(view::log(node.backend()?, &modder, request).await))
}

async fn suspend<O: Operations>(
    State(node): Node<O>,
    name: Name,
    body: Result<Bytes, BytesRejection>,
) -> Answer<Suspended> {
    let SuspensionRequest { suspended, reason } = read(body)?;
    let reason = reason.unwrap_or_default();
    if reason.chars().count() > REASON_CHARS_MAX || reason.contains(char::is_control) {
        let message = format!("reason: one line of at most {REASON_CHARS_MAX} characters");
        return Err(Refusal::new(ErrorCode::BadMessage, message).into());
    }
    let ((modder, only), reason, store) = (named(&*node, name).await?, suspended.then_some(reason), node.store()?);
    let changed = match &only {
        Some(name) => store.change_mod(name, &ModChange::Suspend(reason)).await.map(drop),
        None => store
            .change_modder(modder.name(), &ModderChange::Suspend(reason))
            .await
            .map(drop),
    };
    changed.map_err(|error| unavailable(&error))?;
    caught_up(&*node).await?;
    if !suspended {
        return Ok(Json(Suspended::default()));
    }
    let names = only.map_or_else(
        || modder.mods().into_iter().map(|row| row.name).collect(),
        |name| vec![name],
    );
    let left = node.backend()?.matches().await_ends_of(&names, ENDED_WITHIN).await?;
    let left = left.iter().map(|row| row.id).collect();
    Ok(Json(Suspended { left }))
}

async fn approve<O: Operations>(State(node): Node<O>, name: Name, body: Result<Bytes, BytesRejection>) -> Answer<Done> {
    let ApprovalRequest { approved } = read(body)?;
    let (_, Some(name)) = named(&*node, name).await? else {
        return Err(Refusal::new(ErrorCode::BadMessage, "name one mod, as MODDER.NAME").into());
    };
    done(
        &*node,
        node.store()?
            .change_mod(&name, &ModChange::Approve(approved))
            .await
            .map(drop),
    )
    .await
}

async fn set_terms<O: Operations>(
    State(node): Node<O>,
    name: Name,
    body: Result<Bytes, BytesRejection>,
) -> Answer<Done> {
    let (request, wrong) = (read::<TermsRequest>(body)?, |why: String| {
        Refusal::new(ErrorCode::BadMessage, why)
    });
    let (mut grants, mut quotas) = (BTreeMap::new(), BTreeMap::new());
    for (grant, is_given) in request.grants {
        grants.insert(grant.parse::<Grant>().map_err(wrong)?.to_string(), is_given);
    }
    for (quota, amount) in request.quotas {
        let quota = quota.parse::<Quota>().map_err(wrong)?;
        let amount = amount.map(|text| quota.check(quota.read(&text)?)).transpose();
        quotas.insert(
            quota.to_string(),
            amount.map_err(|why| wrong(format!("{quota}: {why}")))?,
        );
    }
    let (modder, None) = named(&*node, name).await? else {
        return Err(wrong("grants and quotas are a modder's, for all their mods: name the modder".into()).into());
    };
    let terms = ModderChange::Terms { grants, quotas };
    done(
        &*node,
        node.store()?.change_modder(modder.name(), &terms).await.map(drop),
    )
    .await
}

async fn erase<O: Operations>(State(node): Node<O>, name: Name) -> Answer<Removal> {
    let (modder, only) = named(&*node, name).await?;
    let rows = modder.mods().into_iter().filter(|row| row.state != ModState::Erased);
    let names = Vec::from_iter(
        rows.map(|row| row.name)
            .filter(|name| only.as_ref().is_none_or(|only| only == name)),
    );
    Ok(Json(view::remove(node.backend()?, &names, true).await?))
}

/// Turns the result of a database change into the response, after waiting until this node has applied the change.
async fn done(node: &impl Operations, changed: Result<(), rookery_store::StoreError>) -> Answer<Done> {
    changed.map_err(|error| unavailable(&error))?;
    caught_up(node).await?;
    Ok(Json(Done {}))
}

/// Gives a modder a token, and makes the modder if there is none.
pub(super) async fn give_token(node: &impl Operations, token: &OperatorRow) -> Result<(), Refusal> {
    let change = ModderChange::Token {
        hash: token.hash.clone(),
        now_ms: token.created_at,
        expires_at: token.expires_at,
    };
    let changed = node.store()?.change_modder(&token.name, &change).await;
    match changed.map_err(|error| unavailable(&error))? {
        ModderChanged::Done => caught_up(node).await.map(drop),
        ModderChanged::Taken | ModderChanged::NotFound => {
            let message = format!("{} has a token: remove it first, or choose another name", token.name);
            Err(Refusal::new(ErrorCode::NameTaken, message))
        }
        ModderChanged::TooMany => {
            let message = format!("there are at most {MODDERS_MAX} modders");
            Err(Refusal::new(ErrorCode::StorageConflict, message).with("max", MODDERS_MAX))
        }
    }
}

/// Revokes a modder's token, and returns whether they had one. Their mods stay.
pub(super) async fn revoke_token(node: &impl Operations, name: &str) -> Result<bool, Refusal> {
    let changed = node.store()?.change_modder(name, &ModderChange::Revoke).await;
    let had_one = changed.map_err(|error| unavailable(&error))? == ModderChanged::Done;
    if had_one {
        caught_up(node).await?;
    }
    Ok(had_one)
}
