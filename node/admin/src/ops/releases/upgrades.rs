//! Defines `/v1/releases/matches`: the subset of `/v1/matches` that a staged upgrade needs, for a `release` token that may do nothing else.
//!
//! Invariant: only matches of the active game release's modules are shown, without their players, names, inputs and state. They are
//! upgraded only to that release's version.

use std::collections::BTreeMap;

use axum::Json;
use axum::body::Bytes;
use axum::extract::rejection::{BytesRejection, PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::http::Method;
use rookery_hosting::modules::unavailable;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::MatchFailure;
use rookery_protocol::{Digest, MatchId};

use crate::ops::api::{Api, Class, Route};
use crate::ops::failure::Answer;
use crate::ops::matches::matches;
use crate::ops::operations::Operations;
use crate::ops::request::{Node, read};
use crate::ops::view::{MatchPage, MatchView, PageRequest, RecordView, UpgradeRequest, Upgraded};
use crate::ops::view::{SleepView, Sleeping, UpgradeSleepingRequest, UpgradingSleeping};

pub(super) fn api<O: Operations>() -> Api<O> {
    let route = |method, path, summary| Route::new(method, path, Class::Release, summary);
    Api::new()
        .route(
            route(
                Method::GET,
                "/v1/releases/matches",
                "A page of the release's live matches",
            )
            .query::<PageRequest>()
            .answer::<MatchPage>(),
            list::<O>,
        )
        .route(
            route(Method::GET, "/v1/releases/matches/{id}", "A match of the release").answer::<MatchView>(),
            show::<O>,
        )
        .route(
            route(
                Method::POST,
                "/v1/releases/matches/{id}/upgrade",
                "Upgrades a match to the release",
            )
            .body::<UpgradeRequest>()
            .answer::<Upgraded>()
            .noting(&["force"])
            .noting_answer(&["digest", "from"]),
            upgrade::<O>,
        )
        .route(
            route(
                Method::POST,
                "/v1/releases/sleeping/upgrade",
                "Has sleeping matches upgraded to the release when they wake",
            )
            .body::<UpgradeSleepingRequest>()
            .answer::<UpgradingSleeping>()
            .noting(&["module", "to", "force"]),
            upgrade_sleeping::<O>,
        )
}

async fn list<O: Operations>(node: Node<O>, page: Result<Query<PageRequest>, QueryRejection>) -> Answer<MatchPage> {
    let modules = released(&*node.0)?;
    // Sleepers are upgraded by a route of their own, which does not wake them.
    let sleeping = Some(Sleeping::None);
    let Json(mut page) = matches(node, page.map(|Query(page)| Query(PageRequest { sleeping, ..page }))).await?;
    page.matches.retain(|view| modules.contains_key(&view.module));
    page.matches = page.matches.into_iter().map(bare).collect();
    Ok(Json(page))
}

async fn show<O: Operations>(State(node): Node<O>, id: Result<Path<MatchId>, PathRejection>) -> Answer<MatchView> {
    let id = id?.0.to_string();
    version_for(&*node, &id).await?;
    Ok(Json(bare(node.match_view(&id).await?)))
}

async fn upgrade<O: Operations>(
    State(node): Node<O>,
    id: Result<Path<MatchId>, PathRejection>,
    body: Result<Bytes, BytesRejection>,
) -> Answer<Upgraded> {
    let (id, mut request) = (id?.0.to_string(), read::<UpgradeRequest>(body)?);
    let version = version_for(&*node, &id).await?.to_string();
    if *request.to.get_or_insert_with(|| version.clone()) != version {
        let message = format!("the active release has the version {version}, and only that can be upgraded to here");
        return Err(Refusal::new(ErrorCode::StorageConflict, message).into());
    }
    Ok(Json(node.upgrade_match(&id, request).await?))
}

async fn upgrade_sleeping<O: Operations>(
    State(node): Node<O>,
    body: Result<Bytes, BytesRejection>,
) -> Answer<UpgradingSleeping> {
    let request: UpgradeSleepingRequest = read(body)?;
    if released(&*node)?.get(&request.module) != Some(&request.to) {
        let message = "the active release does not have this version, and only its own can be upgraded to here";
        return Err(Refusal::new(ErrorCode::StorageConflict, message).into());
    }
    Ok(Json(node.upgrade_sleeping(request).await?))
}

/// The modules of the active release.
fn released(node: &impl Operations) -> Result<BTreeMap<String, Digest>, Refusal> {
    let active = node.deployer()?.releases().active();
    Ok(active.map(|release| release.modules).unwrap_or_default())
}

/// The version of a match's module in the active release.
async fn version_for(node: &impl Operations, id: &str) -> Result<Digest, Refusal> {
    let mut modules = released(node)?;
    let row = node.store()?.get_match(id).await.map_err(|error| unavailable(&error))?;
    let none = || {
        Refusal::new(
            ErrorCode::MatchNotFound,
            format!("the active release has no match {id}"),
        )
    };
    row.and_then(|row| modules.remove(&row.module)).ok_or_else(none)
}

fn bare(view: MatchView) -> MatchView {
    let without_input = |failure| MatchFailure {
        input: String::new(),
        ..failure
    };
    MatchView {
        name: None,
        outcome: None,
        saved: None,
        state_hash: None,
        label: BTreeMap::new(),
        trouble: Vec::new(),
        sleep: view.sleep.map(|sleep| SleepView { trouble: None, ..sleep }),
        failures: view.failures.into_iter().map(without_input).collect(),
        record: view.record.map(|record| RecordView {
            name: None,
            outcome: None,
            commit_refused: None,
            failure: None,
            players: Vec::new(),
            ..record
        }),
        ..view
    }
}
