//! Defines the operators' routes for jobs and schedules, and their answers. Jobs and schedules live entirely in the database.

use std::time::SystemTime;

use axum::Json;
use axum::body::Bytes;
use axum::extract::rejection::{BytesRejection, PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::http::Method;
use rookery_backend::schedules::declarations;
use rookery_hosting::modules::unavailable;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_rules::schedule::Missed;
use rookery_store::{JobQuery, JobRow, JobTarget, Store, StoreError};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::api::{Api, Class, Done, Route};
use super::failure::{Answer, Failure};
use super::operations::Operations;
use super::request::{Node, PAGE_LEN, PAGE_LEN_MAX, read};

type Body = Result<Bytes, BytesRejection>;
type Id = Result<Path<String>, PathRejection>;

/// A job. Times are Unix milliseconds.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct JobView {
    pub id: String,
    /// `waiting`, `running` or `failed`.
    pub state: String,
    /// `function`, `webhook` or `signal`.
    pub kind: String,
    pub module: String,
    /// The function, the endpoint or the match.
    pub target: String,
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub event: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The job's data. Lists of jobs omit it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub data: Option<Box<RawValue>>,
    pub attempts: u32,
    pub error: Option<String>,
    pub created_at: u64,
    pub next_at: Option<u64>,
    pub failed_at: Option<u64>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct JobPage {
    pub jobs: Vec<JobView>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

/// Selects a page of failed jobs to retry or delete.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FailedJobs {
    pub module: Option<String>,
    pub target: Option<String>,
    pub cursor: Option<String>,
}

/// How many jobs were retried or deleted. With a cursor there may be more.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct JobsChanged {
    pub count: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ScheduleView {
    pub module: String,
    pub name: String,
    pub job: String,
    pub cron: String,
    pub time_zone: String,
    pub missed: Missed,
    /// When the schedule is due next. None if it has no further due time.
    pub next_at: Option<u64>,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SchedulesView {
    pub schedules: Vec<ScheduleView>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ListRequest {
    state: Option<Listed>,
    module: Option<String>,
    target: Option<String>,
    cursor: Option<String>,
    limit: Option<u32>,
}

#[derive(PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Listed {
    /// The jobs that are waiting or running.
    Waiting,
    Failed,
}

pub(super) fn api<O: Operations>() -> Api<O> {
    Api::new()
        .route(
            Route::new(
                Method::GET,
                "/v1/jobs",
                Class::View,
                "A page of the jobs that wait, run or have failed",
            )
            .query::<ListRequest>()
            .answer::<JobPage>(),
            list::<O>,
        )
        .route(
            Route::new(Method::POST, "/v1/jobs/retry", Class::Deploy, "Runs failed jobs again")
                .body::<FailedJobs>()
                .answer::<JobsChanged>()
                .noting(&["module", "target"])
                .noting_answer(&["count"]),
            retry_failed::<O>,
        )
        .route(
            Route::new(Method::POST, "/v1/jobs/delete", Class::Deploy, "Deletes failed jobs")
                .body::<FailedJobs>()
                .answer::<JobsChanged>()
                .noting(&["module", "target"])
                .noting_answer(&["count"]),
            delete_failed::<O>,
        )
        .route(
            Route::new(Method::GET, "/v1/jobs/{id}", Class::View, "A job with its data").answer::<JobView>(),
            show::<O>,
        )
        .route(
            Route::new(Method::DELETE, "/v1/jobs/{id}", Class::Deploy, "Deletes a job"),
            delete::<O>,
        )
        .route(
            Route::new(Method::POST, "/v1/jobs/{id}/retry", Class::Deploy, "Runs a job now"),
            retry::<O>,
        )
        .route(
            Route::new(
                Method::GET,
                "/v1/schedules",
                Class::View,
                "The schedules with their next times",
            )
            .answer::<SchedulesView>(),
            schedules::<O>,
        )
}

async fn list<O: Operations>(
    State(node): Node<O>,
    request: Result<Query<ListRequest>, QueryRejection>,
) -> Answer<JobPage> {
    let Query(request) = request?;
    let limit = request.limit.unwrap_or(PAGE_LEN).clamp(1, PAGE_LEN_MAX);
    let query = JobQuery {
        failed: request.state.map(|state| state == Listed::Failed),
        module: request.module,
        target: request.target,
        after: request.cursor,
        limit: limit + 1,
    };
    let mut rows = store(&*node)?.list_jobs(&query).await.map_err(away)?;
    let has_more = rows.len() > limit as usize;
    rows.truncate(limit as usize);
    let cursor = rows.last().filter(|_| has_more).map(|last| last.id.clone());
    let jobs = rows.into_iter().map(view).collect();
    Ok(Json(JobPage { jobs, cursor }))
}

async fn show<O: Operations>(State(node): Node<O>, id: Id) -> Answer<JobView> {
    let row = store(&*node)?.read_job(&id?.0).await.map_err(away)?;
    Ok(Json(view(row.ok_or_else(not_found)?)))
}

async fn retry<O: Operations>(State(node): Node<O>, id: Id) -> Answer<Done> {
    let (Path(id), store) = (id?, store(&*node)?);
    if store.retry_job(&id).await.map_err(away)? {
        return Ok(Json(Done {}));
    }
    store.read_job(&id).await.map_err(away)?.ok_or_else(not_found)?;
    Err(Refusal::new(ErrorCode::StorageConflict, "the job is running").into())
}

async fn delete<O: Operations>(State(node): Node<O>, id: Id) -> Answer<Done> {
    let is_deleted = store(&*node)?.delete_job(&id?.0).await.map_err(away)?;
    is_deleted.then_some(Json(Done {})).ok_or_else(not_found)
}

async fn retry_failed<O: Operations>(State(node): Node<O>, body: Body) -> Answer<JobsChanged> {
    let query = failed(read(body)?);
    changed(store(&*node)?.retry_jobs(&query).await)
}

async fn delete_failed<O: Operations>(State(node): Node<O>, body: Body) -> Answer<JobsChanged> {
    let query = failed(read(body)?);
    changed(store(&*node)?.delete_jobs(&query).await)
}

async fn schedules<O: Operations>(State(node): Node<O>) -> Answer<SchedulesView> {
    let heads = store(&*node)?.list_module_heads().await.map_err(away)?;
    let rows = store(&*node)?.list_schedules().await.map_err(away)?;
    let own_now_ms = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64;
    let schedules = declarations(&heads).into_iter().map(|declared| {
        let row = rows
            .iter()
            .find(|row| (&row.module, &row.name) == (&declared.module, &declared.name));
        let from_ms = row.map_or(own_now_ms, |row| row.now_ms.max(row.done_until_ms));
        ScheduleView {
            module: declared.module,
            name: declared.name,
            time_zone: declared.schedule.zone_name().to_owned(),
            job: declared.schedule.job,
            cron: declared.schedule.cron,
            missed: declared.schedule.missed.unwrap_or_default(),
            next_at: declared.calendar.after(from_ms),
        }
    });
    let schedules = schedules.collect();
    Ok(Json(SchedulesView { schedules }))
}

fn store<O: Operations>(node: &O) -> Result<&Store, Failure> {
    Ok(node.backend()?.context().store())
}

fn failed(request: FailedJobs) -> JobQuery {
    JobQuery {
        failed: Some(true),
        module: request.module,
        target: request.target,
        after: request.cursor,
        limit: PAGE_LEN_MAX,
    }
}

fn changed(ids: Result<Vec<String>, StoreError>) -> Answer<JobsChanged> {
    let mut ids = ids.map_err(away)?;
    let count = ids.len() as u64;
    let cursor = ids.pop().filter(|_| count == u64::from(PAGE_LEN_MAX));
    Ok(Json(JobsChanged { count, cursor }))
}

fn view(row: JobRow) -> JobView {
    let state = match (row.failed_at_ms, row.is_claimed) {
        (Some(_), _) => "failed",
        (None, true) => "running",
        (None, false) => "waiting",
    };
    let (kind, target) = (row.target.kind().to_owned(), row.target.name().to_owned());
    let (event, path) = match row.target {
        JobTarget::Webhook { event, path, .. } => (Some(event), path),
        JobTarget::Function { .. } | JobTarget::Signal { .. } => (None, None),
    };
    JobView {
        id: row.id,
        state: state.into(),
        kind,
        module: row.module,
        target,
        event,
        path,
        data: RawValue::from_string(row.data).ok(),
        attempts: row.attempts,
        error: row.error,
        created_at: row.created_at_ms,
        next_at: (state == "waiting").then_some(row.run_at_ms),
        failed_at: row.failed_at_ms,
    }
}

fn away(error: StoreError) -> Failure {
    unavailable(&error).into()
}

fn not_found() -> Failure {
    Refusal::new(
        ErrorCode::StorageNotFound,
        "there is no such job; one that is done is not kept",
    )
    .into()
}
