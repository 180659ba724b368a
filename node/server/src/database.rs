//! Opens the configured database. While the node waits for the database or migrates it, the operators' HTTP listener reports that status.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Router;
use axum::http::StatusCode;
use axum::routing::get;
use rookery_admin::ops;
use rookery_auth::OpenError;
use rookery_base::metrics::Metrics;
use rookery_base::{backoff, standstill};
use rookery_config::Config;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::migrate::Status;
use rookery_store::{OPERATIONS, Store, StoreError, StoreOptions};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

/// How long opening the database may take before the operators' listener starts to report the wait. An available database opens sooner.
const ANSWER_AFTER: Duration = Duration::from_secs(2);

/// How long requests that arrived during the wait for the database get to finish once it is open.
const FINISH_WITHIN: Duration = Duration::from_millis(500);

/// Runs a startup step, and retries it with backoff while the database is unavailable, for as long as `store.wait` allows.
pub(super) async fn patiently<T, F>(
    config: &Config,
    stop: &CancellationToken,
    step: impl Fn() -> F,
) -> anyhow::Result<T>
where
    F: Future<Output = anyhow::Result<T>>,
{
    let (mut until, mut backoff) = (Instant::now() + config.store.wait, backoff::STORE);
    loop {
        let (done, stood_still) = standstill::during(step()).await;
        until += stood_still;
        match done {
            Err(error) if is_outage(&error) && Instant::now() < until => {
                tracing::warn!(error = format!("{error:#}"), "waiting for the database");
                let paused = stop.run_until_cancelled(standstill::during(backoff.pause())).await;
                until += paused.ok_or(error)?.1;
            }
            done => return done,
        }
    }
}

fn is_outage(error: &anyhow::Error) -> bool {
    let cause = match error.downcast_ref() {
        Some(OpenError::Store(cause)) => Some(cause),
        _ => error.downcast_ref::<StoreError>(),
    };
    let refused = error.downcast_ref::<Refusal>().map(|refusal| refusal.code);
    cause.is_some_and(StoreError::is_unavailable) || refused == Some(ErrorCode::Unavailable)
}

/// Opens the store. If that takes long, the operators' listener answers meanwhile: a supervisor must not kill a node
/// that migrates, or is configured to wait.
pub(super) async fn open(config: &Config, metrics: &Arc<Metrics>, operators: &TcpListener) -> anyhow::Result<Store> {
    metrics.store_operations(OPERATIONS);
    let observing = Arc::clone(metrics);
    let options = StoreOptions {
        observe: Some(Arc::new(move |operation, took| {
            observing.store_operation(operation, took)
        })),
        reach_within: config.store.wait,
        connections: config.store.connections,
    };
    let url = config.store_url();
    let migration = Arc::new(Status::default());
    let mut opening = std::pin::pin!(Store::open_reporting(&url, options, &migration));
    tokio::select! {
        store = &mut opening => return Ok(store?),
        () = tokio::time::sleep(ANSWER_AFTER) => {}
    }
    let done = CancellationToken::new();
    let answering = ops::serve(
        rookery_platform::net::clone_listener(operators)?,
        waiting(Arc::clone(&migration)),
        done.clone(),
    );
    let answering = async {
        tokio::select! {
            _ = answering => {}
            // A client that sends half a request must not keep the node from starting.
            () = async { done.cancelled().await; tokio::time::sleep(FINISH_WITHIN).await } => {}
        }
    };
    let opened = async {
        let store = opening.await;
        done.cancel();
        store
    };
    let (store, ()) = tokio::join!(opened, answering);
    Ok(store?)
}

fn waiting(migration: Arc<Status>) -> Router {
    let why = move || {
        let doing = migration.doing().map(|doing| format!(": {doing}")).unwrap_or_default();
        std::future::ready((
            StatusCode::SERVICE_UNAVAILABLE,
            format!("waiting for the database{doing}\n"),
        ))
    };
    Router::new().route("/healthz", get(async || "alive\n")).fallback(why)
}
