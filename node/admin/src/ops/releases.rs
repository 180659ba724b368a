//! `/v1/releases`: deploys, rolls back and removes releases. `rookery_releases` carries the requests out.

mod upgrades;

use std::time::Duration;

use axum::body::Bytes;
use axum::extract::rejection::{BytesRejection, PathRejection};
use axum::extract::{FromRequest, Path, Request, State};
use axum::http::Method;
use axum::{Extension, Json};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_releases::batch::BATCH_BYTES_MAX;
use rookery_releases::wire::{
    Activated, DeployRequest, Plan, PlanRequest, REQUEST_BYTES_MAX, ReleaseRollback, ReleasesView,
};
use serde::de::DeserializeOwned;

use super::api::{Announced, Api, Author, BYTES, Class, Done, HungUp, Route};
use super::failure::{Answer, Failure};
use super::operations::Operations;
use super::request::{Node, read};

/// The timeout for receiving one batch of a game release's upload, so that a stalled upload frees its slot.
const BATCH_WITHIN: Duration = Duration::from_secs(240);

const OUTCOME: &[&str] = &["number", "from", "digest"];

pub(super) fn api<O: Operations>() -> Api<O> {
    let route = |method, path, summary| Route::new(method, path, Class::Release, summary);
    Api::new()
        .route(
            route(Method::GET, "/v1/releases", "The retained releases").answer::<ReleasesView>(),
            list::<O>,
        )
        .route(
            route(
                Method::POST,
                "/v1/releases/plan",
                "What a release lacks and would change",
            )
            .body::<PlanRequest>()
            .body_limit(REQUEST_BYTES_MAX)
            .answer::<Plan>(),
            plan::<O>,
        )
        .route(
            route(Method::POST, "/v1/releases/chunks", "Stores a batch of chunks")
                .body_file(BYTES)
                .body_limit(BATCH_BYTES_MAX),
            upload::<O>,
        )
        .route(
            route(Method::POST, "/v1/releases", "Activates an uploaded release")
                .body::<DeployRequest>()
                .body_limit(REQUEST_BYTES_MAX)
                .answer::<Activated>()
                .noting_answer(OUTCOME),
            deploy::<O>,
        )
        .route(
            route(Method::POST, "/v1/releases/rollback", "Activates the release before")
                .body::<ReleaseRollback>()
                .answer::<Activated>()
                .noting_answer(OUTCOME),
            roll_back::<O>,
        )
        .route(
            route(Method::DELETE, "/v1/releases/{number}", "Removes an inactive release").answer::<Announced>(),
            remove::<O>,
        )
        .merge(upgrades::api())
}

async fn list<O: Operations>(State(node): Node<O>) -> Answer<ReleasesView> {
    Ok(Json(node.deployer()?.list().await?))
}

async fn plan<O: Operations>(State(node): Node<O>, body: Result<Bytes, BytesRejection>) -> Answer<Plan> {
    let request = read_large(body).await?;
    Ok(Json(node.deployer()?.plan(request).await?))
}

async fn upload<O: Operations>(State(node): Node<O>, request: Request) -> Answer<Done> {
    let body = async {
        match tokio::time::timeout(BATCH_WITHIN, Bytes::from_request(request, &())).await {
            Ok(body) => body.map_err(|rejection| Failure::from(rejection).0),
            Err(_) => Err(Refusal::new(
                ErrorCode::Unavailable,
                "the batch took too long to arrive",
            )),
        }
    };
    node.deployer()?.upload(Box::pin(body)).await?;
    Ok(Json(Done {}))
}

async fn deploy<O: Operations>(
    State(node): Node<O>,
    Extension(Author(author)): Extension<Author>,
    hung_up: Option<Extension<HungUp>>,
    body: Result<Bytes, BytesRejection>,
) -> Answer<Activated> {
    let request = read_large(body).await?;
    let Extension(HungUp(hung_up)) = hung_up.unwrap_or_default();
    let mut activated = node.deployer()?.deploy(request, &author, &hung_up).await?;
    let domains = node.uncertified_domains().join(", ");
    if !domains.is_empty() {
        let warning = format!("players cannot connect until {domains} has a certificate: see `rookery status`");
        activated.warnings.push(warning);
    }
    Ok(Json(activated))
}

async fn roll_back<O: Operations>(
    State(node): Node<O>,
    hung_up: Option<Extension<HungUp>>,
    body: Result<Bytes, BytesRejection>,
) -> Answer<Activated> {
    let request = read(body)?;
    let Extension(HungUp(hung_up)) = hung_up.unwrap_or_default();
    Ok(Json(node.deployer()?.roll_back(request, &hung_up).await?))
}

async fn remove<O: Operations>(State(node): Node<O>, number: Result<Path<u64>, PathRejection>) -> Answer<Announced> {
    let Path(number) = number?;
    let unanswered = node.deployer()?.remove(number).await?;
    Ok(Json(Announced { unanswered }))
}

/// Parses a body of megabytes on a thread that serves no players.
async fn read_large<T: DeserializeOwned + Send + 'static>(body: Result<Bytes, BytesRejection>) -> Result<T, Failure> {
    let parsed = tokio::task::spawn_blocking(|| read(body)).await;
    parsed.map_err(|_| Refusal::new(ErrorCode::Unavailable, "reading the body was cut short"))?
}
