//! Test helpers that place matches on chosen nodes and inspect them.

use std::process::Command;
use std::time::Duration;

use super::{Client, Encoding, TestCluster, eventually, rookery_binary, until};
use serde_json::{Value, json};

/// Waits until the match has an owner and a backup, and returns their node indexes. `asked` is the node to query.
pub async fn pair(cluster: &TestCluster, asked: usize, id: &str) -> (usize, usize) {
    until("the match has a backup", async || {
        let view = cluster.ops(asked).match_view(id).await;
        Some((
            cluster.index_of(view["owner"].as_str()?),
            cluster.index_of(view["backup"].as_str()?),
        ))
    })
    .await
}

pub async fn move_to(cluster: &TestCluster, id: &str, node: usize) {
    let (path, to) = (
        format!("/v1/matches/{id}/move"),
        json!({"to": cluster.node(node).name()}),
    );
    eventually("the match has moved", async || {
        cluster.ops(node).post(&path, to.clone()).await.0 == 200
    })
    .await;
}

/// Creates a match, moves it to `node`, and returns its id.
pub async fn create_on(cluster: &TestCluster, module: &str, node: usize) -> String {
    let id = cluster.node(node).guest(Encoding::Json).await.create(module).await;
    move_to(cluster, &id, node).await;
    id
}

pub async fn seated(cluster: &TestCluster, node: usize, id: &str) -> Client {
    let player = cluster.node(node).guest(Encoding::Json).await;
    player.join(id).await.unwrap();
    player
}

/// Waits for the next output of match `id` that satisfies `fits`. Panics if any match is reset, lost or fails first.
pub async fn output(player: &Client, id: &str, fits: impl Fn(&Value) -> bool) -> Value {
    let is_loss = |push: &Value| {
        ["match.reset", "match.lost", "match.failed"]
            .iter()
            .any(|kind| push["type"] == *kind)
    };
    let push = player
        .push_where("an output", |push| {
            is_loss(push) || push["match"] == id && fits(&push["data"])
        })
        .await;
    assert_eq!(push["type"], "match.data", "{push}");
    push["data"].clone()
}

/// All pushes that the node has queued for this client by now, and that were not read yet.
pub async fn pushed_so_far(player: &Client) -> Vec<Value> {
    player.ask("session.ping", json!({})).await.unwrap();
    let mut pushes = Vec::new();
    while let Ok(Some(push)) = player.next_push_within(Duration::ZERO).await {
        pushes.push(push);
    }
    pushes
}

pub async fn metric_becomes(cluster: &TestCluster, node: usize, sample: &str, value: f64) {
    eventually(sample, async || cluster.ops(node).metric(sample).await == Some(value)).await;
}

/// Runs an operator's command against a node, and returns what it printed.
pub async fn command(cluster: &TestCluster, node: usize, arguments: &str) -> String {
    let mut command = Command::new(rookery_binary());
    command
        .args(arguments.split(' '))
        .arg("--ops")
        .arg(format!("http://{}", cluster.node(node).ops_address()));
    let output = tokio::task::spawn_blocking(move || command.output())
        .await
        .unwrap()
        .unwrap();
    assert!(
        output.status.success(),
        "{arguments}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap()
}
