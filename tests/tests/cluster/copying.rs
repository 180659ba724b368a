//! Tests migrating from a single node on SQLite to a cluster on PostgreSQL, as docs/reference/operating.md describes it.

use std::path::Path;
use std::process::Command;

use rookery_tests::harness::{
    Account, Client, Database, Encoding, NodeProcess, NodeSpec, Ops, PATIENCE, bundled, eventually, rookery_binary,
};
use serde_json::{Value, json};

/// Returns the exit code of `rookery store copy`, and all that it printed.
async fn copy(data_dir: &Path, to: &str) -> (Option<i32>, String) {
    let mut command = Command::new(rookery_binary());
    command.args(["store", "copy", "--to", to, "--data-dir"]).arg(data_dir);
    let output = tokio::task::spawn_blocking(move || command.output())
        .await
        .unwrap()
        .unwrap();
    let printed = [output.stderr, output.stdout].concat();
    (output.status.code(), String::from_utf8(printed).unwrap())
}

fn with_village(name: &str, dir: &Path) -> NodeSpec {
    let mut spec = NodeSpec::new(name, dir);
    spec.set("worlds.village.zones.square", "village");
    spec
}

/// Enters the village once it is online, and returns the zone's match.
async fn enter(node: &NodeProcess, client: &Client) -> String {
    eventually("the village is online", async || {
        node.ops().get("/v1/worlds").await.1["worlds"][0]["online"] == json!(true)
    })
    .await;
    let joined = client.ask("world.enter", json!({"world": "village"})).await.unwrap();
    joined["match"].as_str().unwrap().to_owned()
}

async fn carries_the_coin(client: &Client) {
    let shows_it = |push: &Value| push["data"]["carried"][0] == "coin";
    client.push_where("a row with the coin", shows_it).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_lone_node_becomes_a_cluster_and_its_players_find_everything_again() {
    let (dir, target) = (tempfile::tempdir().unwrap(), Database::empty().await);
    let mut lone = with_village("lone", dir.path()).spawn();
    lone.ready().await;
    lone.ops().publish(bundled("village")).await;
    let mut account = Account::guest(lone.client_address()).await;
    let ana = Client::open(lone.client_address(), Encoding::Json, &account).await;
    let deck = json!({"collection": "deck", "key": "one", "value": [1, "🦀"]});
    ana.ask("storage.put", deck.clone()).await.unwrap();
    ana.ask("channel.join", json!({"channel": "room:hall"})).await.unwrap();
    let line = json!({"channel": "room:hall", "text": "before"});
    ana.ask("channel.send", line.clone()).await.unwrap();
    let zone = enter(&lone, &ana).await;
    ana.send(&zone, 1, json!("get coin")).await;
    carries_the_coin(&ana).await;

    let data_dir = dir.path().join("lone");
    let (code, said) = copy(&data_dir, target.url()).await;
    assert!(code == Some(1) && said.contains("in use by lone: stop"), "{said}");
    lone.terminate();
    lone.exited(PATIENCE).await;
    let (code, said) = copy(&data_dir, target.url()).await;
    assert!(code == Some(0) && said.contains("compared them"), "{said}");
    let (code, said) = copy(&data_dir, target.url()).await;
    assert!(code == Some(1) && said.contains("not empty"), "{said}");

    let mut nodes: Vec<NodeProcess> = Vec::new();
    for name in ["one", "two"] {
        let mut spec = with_village(name, dir.path());
        spec.set("store.url", target.url())
            .set("cluster.secret", "a secret that the lone node did not have");
        if let Some(first) = nodes.first() {
            spec.set("cluster.seeds", first.peer_address());
        }
        let mut node = spec.spawn();
        node.ready().await;
        nodes.push(node);
    }
    let address = nodes[1].client_address();
    let refresh = json!({"refresh_token": account.refresh_token});
    let (status, renewed) = Ops::new(address).post("/v1/auth/refresh", refresh).await;
    assert_eq!((status, &renewed["player"]), (200, &json!(account.player)));
    account.access_token = renewed["access_token"].as_str().unwrap().into();
    let ana = Client::open(address, Encoding::Json, &account).await;
    assert_eq!(enter(&nodes[1], &ana).await, zone);
    carries_the_coin(&ana).await;
    let kept = ana
        .ask("storage.get", json!({"collection": "deck", "key": "one"}))
        .await;
    assert_eq!(kept.unwrap()["value"], deck["value"]);
    ana.ask("channel.join", json!({"channel": "room:hall", "since": 0}))
        .await
        .unwrap();
    assert_eq!(ana.push_of("channel.message").await["text"], "before");
    assert_eq!(ana.ask("channel.send", line).await.unwrap()["message"], 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_that_cannot_begin_says_why_and_shows_no_password() {
    let dir = tempfile::tempdir().unwrap();
    let (code, said) = copy(dir.path(), "postgres://ana:hunter/2@127.0.0.1:1/rookery").await;
    assert!(
        code == Some(64) && said.contains("--to ") && said.contains("%2F"),
        "{said}"
    );
    assert!(!said.contains("hunter"), "{said}");
    let (code, said) = copy(dir.path(), " POSTGRES://ana:hunter2@127.0.0.1:1/rookery").await;
    assert!(code == Some(1) && said.contains("the source is missing"), "{said}");
    assert!(!said.contains("hunter"), "{said}");
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0, "no source is made");
}
