//! The operators' HTTP interface: health, metrics, and requests about the whole cluster, which any node answers.
//!
//! Routes are declared by subject in `ops/`, and enter the router only through the table of [`api`], each behind its check of rights.
//! The requests are carried out by [`Operations`], which the node implements.

mod access;
pub mod api;
pub mod audit;
mod cluster;
pub mod content;
pub mod counters;
mod entry;
mod failure;
pub mod functions;
mod guard;
mod health;
pub mod history;
pub mod insight;
pub mod jobs;
pub mod leaderboards;
mod local;
mod matches;
pub mod mods;
pub mod modules;
mod openapi;
mod operations;
pub mod operators;
mod orders;
pub mod players;
pub mod public;
mod releases;
mod request;
pub mod social;
pub mod state;
pub mod timeline;
pub mod view;

#[cfg(test)]
mod tests;

use std::io;
use std::sync::Arc;

use axum::Router;
use rookery_base::metrics::Metrics;
use rookery_boxed::boxed;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use self::access::Access;
use self::guard::Guard;
pub use self::local::LocalPeer;
pub use self::operations::Operations;

/// The routes of the operators' listener. `token` is `ops.token`, and `groups` is `ops.group`.
pub fn router<O: Operations>(
    operations: Arc<O>,
    metrics: Arc<Metrics>,
    token: Option<&str>,
    groups: &[String],
) -> Router {
    let access = Access::new(token, groups, operations.tokens().cloned());
    Guard::new(access, operations.audit().cloned(), Arc::clone(&metrics))
        .protect(declared(metrics))
        .with_state(operations)
        .merge(crate::pages::console::routes(token.is_some()))
}

fn declared<O: Operations>(metrics: Arc<Metrics>) -> api::Api<O> {
    let api = health::api(metrics)
        .merge(cluster::api())
        .merge(history::api())
        .merge(matches::api())
        .merge(orders::api())
        .merge(insight::api())
        .merge(state::api())
        .merge(timeline::api())
        .merge(modules::api())
        .merge(mods::api())
        .merge(mods::own::api())
        .merge(releases::api())
        .merge(functions::api())
        .merge(counters::api())
        .merge(jobs::api())
        .merge(content::api())
        .merge(leaderboards::api())
        .merge(players::api())
        .merge(social::api())
        .merge(operators::api())
        .merge(audit::api());
    openapi::with_document(api)
}

/// Serves the routes until the shutdown. Running requests are completed.
#[boxed]
pub async fn serve(listener: TcpListener, router: Router, shutdown: CancellationToken) -> io::Result<()> {
    axum::serve(listener, router.into_make_service_with_connect_info::<LocalPeer>())
        .with_graceful_shutdown(shutdown.cancelled_owned())
        .await
}
