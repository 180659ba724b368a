//! The routes for supervisors and for Prometheus. Supervisors have no token, so `/healthz` and `/readyz` need none.

use std::sync::Arc;

use axum::extract::State;
use axum::http::{Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use rookery_base::metrics::Metrics;

use super::api::{Api, Class, Need, Route, TEXT};
use super::operations::Operations;
use super::request::Node;

pub(super) fn api<O: Operations>(metrics: Arc<Metrics>) -> Api<O> {
    Api::new()
        .route(
            Route::new(Method::GET, "/healthz", Need::Nothing, "Whether the process lives").answer_file(TEXT),
            async || "alive\n",
        )
        .route(
            Route::new(Method::GET, "/readyz", Need::Nothing, "Whether the node takes players").answer_file(TEXT),
            ready::<O>,
        )
        .route(
            Route::new(
                Method::GET,
                "/metrics",
                Class::View,
                "The metrics of this node, for Prometheus",
            )
            .answer_file(TEXT),
            move || async move { render(&metrics) },
        )
}

async fn ready<O: Operations>(State(node): Node<O>) -> Response {
    match node.ready() {
        Ok(None) => "ready\n".into_response(),
        Ok(Some(impairment)) => format!("ready\nnote: {impairment}\n").into_response(),
        Err(why) => (StatusCode::SERVICE_UNAVAILABLE, format!("not ready: {why}\n")).into_response(),
    }
}

fn render(metrics: &Metrics) -> Response {
    (
        [(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")],
        metrics.render(),
    )
        .into_response()
}
