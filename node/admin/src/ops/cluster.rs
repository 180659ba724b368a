//! Defines the operators' routes for the cluster, its nodes, queues and worlds.

use axum::Json;
use axum::body::Bytes;
use axum::extract::rejection::{BytesRejection, PathRejection};
use axum::extract::{Path, State};
use axum::http::Method;
use rookery_services::matchmaker::view::QueuesView;
use rookery_services::worlds::view::WorldsView;

use super::api::{Api, Class, Done, Route};
use super::failure::Answer;
use super::operations::Operations;
use super::request::{Node, read};
use super::view::{ClusterView, DrainOrdered, DrainRequest, JoinPeerRequest, Rebalanced};

pub(super) fn api<O: Operations>() -> Api<O> {
    Api::new()
        .route(
            Route::new(
                Method::GET,
                "/v1/cluster",
                Class::View,
                "The nodes, and what is wrong with them",
            )
            .answer::<ClusterView>(),
            cluster::<O>,
        )
        .route(
            Route::new(
                Method::POST,
                "/v1/cluster/join",
                Class::Deploy,
                "Joins a cluster through a peer",
            )
            .body::<JoinPeerRequest>()
            .noting(&["peer"]),
            join_peer::<O>,
        )
        .route(
            Route::new(
                Method::POST,
                "/v1/cluster/rebalance",
                Class::Deploy,
                "Evens out the nodes, one round",
            )
            .answer::<Rebalanced>(),
            rebalance::<O>,
        )
        .route(
            Route::new(
                Method::POST,
                "/v1/nodes/{name}/drain",
                Class::Deploy,
                "Makes a node leave; `*` is the one that is asked",
            )
            .body::<DrainRequest>()
            .answer::<DrainOrdered>()
            .noting(&["deadline_ms"]),
            drain::<O>,
        )
        .route(
            Route::new(
                Method::POST,
                "/v1/nodes/{name}/forget",
                Class::Deploy,
                "Counts a node that will not return as dead",
            ),
            forget_node::<O>,
        )
        .route(
            Route::new(
                Method::POST,
                "/v1/faults/cut-data-links",
                Class::Deploy,
                "Closes the data connections; needs `ops.faults`",
            ),
            cut_data_links::<O>,
        )
        .route(
            Route::new(Method::GET, "/v1/queues", Class::View, "The queues of the matchmaker").answer::<QueuesView>(),
            queues::<O>,
        )
        .route(
            Route::new(Method::GET, "/v1/worlds", Class::View, "The worlds and their zones").answer::<WorldsView>(),
            worlds::<O>,
        )
}

async fn cluster<O: Operations>(State(node): Node<O>) -> Answer<ClusterView> {
    Ok(Json(node.cluster().await?))
}

async fn join_peer<O: Operations>(State(node): Node<O>, body: Result<Bytes, BytesRejection>) -> Answer<Done> {
    let request: JoinPeerRequest = read(body)?;
    node.join_peer(&request.peer).await?;
    Ok(Json(Done {}))
}

async fn rebalance<O: Operations>(State(node): Node<O>) -> Answer<Rebalanced> {
    Ok(Json(node.rebalance().await?))
}

async fn drain<O: Operations>(
    State(node): Node<O>,
    name: Result<Path<String>, PathRejection>,
    body: Result<Bytes, BytesRejection>,
) -> Answer<DrainOrdered> {
    let Path(name) = name?;
    let request: DrainRequest = read(body)?;
    Ok(Json(node.drain(&name, request).await?))
}

async fn forget_node<O: Operations>(State(node): Node<O>, name: Result<Path<String>, PathRejection>) -> Answer<Done> {
    let Path(name) = name?;
    node.forget_node(&name).await?;
    Ok(Json(Done {}))
}

async fn cut_data_links<O: Operations>(State(node): Node<O>) -> Answer<Done> {
    node.cut_data_links()?;
    Ok(Json(Done {}))
}

async fn queues<O: Operations>(State(node): Node<O>) -> Answer<QueuesView> {
    Ok(Json(node.queues().await?))
}

async fn worlds<O: Operations>(State(node): Node<O>) -> Answer<WorldsView> {
    Ok(Json(node.worlds().await?))
}
