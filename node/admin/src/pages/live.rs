//! The view of the cluster for the demo page: its nodes, and the owner of each public match. It is served on the client
//! listener only if `node.demo_page` is set, because it reveals more than strangers need to know.

use std::sync::Arc;
use std::time::Duration;

use axum::routing::get;
use axum::{Json, Router};
use rookery_cluster::context::NodeContext;
use serde::Serialize;

use crate::operations::Operator;
use crate::ops::Operations;
use crate::ops::view::PageRequest;

/// The maximum number of matches in the view.
const MATCHES_MAX: u32 = 50;

/// How long the cluster view waits for the database. The demo page gives up after 3 s, and should show the nodes even in an outage.
const ROWS_WITHIN: Duration = Duration::from_secs(2);

#[derive(Serialize)]
struct ClusterPicture {
    cluster: String,
    /// The answering node.
    node: String,
    nodes: Vec<Node>,
    matches: Vec<Match>,
}

#[derive(Serialize)]
struct Node {
    name: String,
    state: String,
    client: String,
    sessions: u64,
    matches: u64,
}

#[derive(Serialize)]
struct Match {
    #[serde(rename = "match")]
    id: String,
    module: String,
    /// The registered name, such as `village/square` for a zone.
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    owner: String,
    players: u32,
}

/// The route of the view.
pub fn routes(context: &Arc<NodeContext>, operator: &Arc<Operator>) -> Router {
    let (context, operator) = (Arc::clone(context), Arc::clone(operator));
    Router::new().route(
        "/v1/demo/cluster",
        get(move || async move { Json(picture(&context, &operator).await) }),
    )
}

async fn picture(context: &NodeContext, operator: &Operator) -> ClusterPicture {
    let nodes = operator
        .cluster()
        .await
        .map(|cluster| cluster.nodes)
        .unwrap_or_default();
    let page = PageRequest {
        limit: Some(MATCHES_MAX),
        ..PageRequest::default()
    };
    let mut matches = operator
        .matches(page)
        .await
        .map(|page| page.matches)
        .unwrap_or_default();
    // The id and the name of a private match admit their holder. Without the store no match is known to be public.
    let ids: Vec<_> = matches.iter().map(|view| view.id).collect();
    let read = tokio::time::timeout(ROWS_WITHIN, context.store().read_matches(&ids)).await;
    let rows = read.ok().and_then(Result::ok).unwrap_or_default();
    matches.retain(|view| rows.get(&view.id).is_some_and(|row| !row.private));
    ClusterPicture {
        cluster: context.config().cluster.name.clone(),
        node: context.local().name.to_string(),
        nodes: nodes
            .into_iter()
            .map(|node| Node {
                name: node.name,
                state: node.state,
                client: node.client,
                sessions: node.sessions,
                matches: node.matches,
            })
            .collect(),
        matches: matches
            .into_iter()
            .map(|view| Match {
                id: view.id.to_string(),
                module: view.module,
                name: view.name,
                owner: view.owner,
                players: view.players,
            })
            .collect(),
    }
}
