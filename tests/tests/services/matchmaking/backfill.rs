//! Tests backfill: running matches that ask for players get them from the queue, also when the match moves, loses its owner or ends.

use std::time::Duration;

use rookery_tests::harness::{Builder, Client, Encoding, TestCluster, eventually, publish_script};
use serde_json::{Value, json};

use super::{hears, queue};
use rookery_tests::harness::placed::{command, metric_becomes, move_to, output, pair};

const SCRIPT: &str = r#"export default class {
  static manifest = { name: "table", maxPlayers: 6, durability: "replicated" };
  start(ctx) { ctx.setJoinable(false); }
  signal(ctx, signal) {
    if (signal.topic !== "operator") ctx.send("everyone", signal);
    else if (signal.data === "finish") ctx.finish(null);
    else ctx.openBackfill(signal.data);
  }
}"#;

const SEATS: &str = "rookery_backfill_seats";

fn tables(nodes: usize) -> Builder {
    TestCluster::builder(nodes)
        .set("queues.table.module", "table")
        .set("queues.table.match_on", "mode")
        .set("queues.table.teams", 2)
}

/// Has a match ask for players, and waits until its node has announced that.
async fn open(cluster: &TestCluster, owner: usize, id: &str, seats: u32) {
    command(cluster, owner, &format!("match signal {id} {seats}")).await;
    metric_becomes(cluster, owner, SEATS, seats.into()).await;
}

async fn queued(cluster: &TestCluster, node: usize, mode: &str) -> (Client, String) {
    let client = cluster.node(node).guest(Encoding::Json).await;
    let ticket = queue(&client, "table", json!({"mode": mode})).await;
    (client, ticket)
}

async fn match_of(client: &Client) -> String {
    let matched = client.push_of("queue.matched").await;
    matched["match"].as_str().unwrap().to_owned()
}

/// A match that the queue has formed, and its two players.
async fn playing(cluster: &TestCluster) -> (String, [Client; 2]) {
    let file = cluster.dir().join("match.ts");
    std::fs::write(&file, SCRIPT).unwrap();
    publish_script(cluster, file).await;
    let players = [queued(cluster, 0, "ctf").await.0, queued(cluster, 0, "ctf").await.0];
    let mut id = String::new();
    for player in &players {
        id = match_of(player).await;
        player.join(&id).await.unwrap();
    }
    (id, players)
}

async fn state_of(client: &Client, ticket: &str) -> Value {
    client.ask("queue.status", json!({"ticket": ticket})).await.unwrap()["state"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_closed_match_gets_the_players_that_it_asks_for_through_a_move_and_a_killed_owner() {
    let mut cluster = tables(3).short_timing().start().await;
    let (id, [ana, _ben]) = playing(&cluster).await;
    move_to(&cluster, &id, 1).await;
    open(&cluster, 1, &id, 2).await;
    move_to(&cluster, &id, 2).await;
    let (stranger, strange_ticket) = queued(&cluster, 0, "koth").await;
    let (cem, _) = queued(&cluster, 1, "ctf").await;
    let matched = cem.push_of("queue.matched").await;
    assert_eq!(
        (&matched["match"], &matched["players"][0]["player"]),
        (&json!(id), &json!(cem.player()))
    );
    let added = output(&ana, &id, |data| data["topic"] == "invitee.added").await;
    assert_eq!(
        (&added["player_id"], &added["properties"]),
        (&json!(cem.player()), &json!({"mode": "ctf"}))
    );
    assert_eq!(pair(&cluster, 0, &id).await.0, 2);
    cluster.node_mut(2).kill();
    let (dan, _) = queued(&cluster, 0, "ctf").await;
    let second = dan.push_of("queue.matched").await;
    assert_eq!(
        (&second["match"], second["team"] != matched["team"]),
        (&json!(id), true)
    );
    for client in [&cem, &dan] {
        eventually("the player has a seat", async || client.join(&id).await.is_ok()).await;
    }
    // The match has room for two more, and does not ask for them.
    let others = [queued(&cluster, 0, "ctf").await.0, queued(&cluster, 1, "ctf").await.0];
    assert_ne!(match_of(&others[0]).await, id);
    assert_eq!(state_of(&stranger, &strange_ticket).await, "waiting");
    assert_eq!(stranger.join(&id).await.unwrap_err().code, "match.closed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_seat_that_is_given_up_goes_to_the_next_and_a_ticket_outlives_the_match() {
    let cluster = tables(1).start().await;
    let (id, [ana, _ben]) = playing(&cluster).await;
    open(&cluster, 0, &id, 1).await;
    let (cem, first) = queued(&cluster, 0, "ctf").await;
    assert_eq!(match_of(&cem).await, id);
    let (dan, second) = queued(&cluster, 0, "ctf").await;
    assert!(
        dan.next_push_within(Duration::from_millis(500)).await.is_err(),
        "the seat is Cem's"
    );
    cem.ask("queue.leave", json!({"ticket": first})).await.unwrap();
    let absent = output(&ana, &id, |data| data["topic"] == "invitee.absent").await;
    assert_eq!(
        (&absent["player_id"], match_of(&dan).await),
        (&json!(cem.player()), id.clone())
    );
    metric_becomes(&cluster, 0, "rookery_tickets_backfilled_total{queue=\"table\"}", 2.0).await;
    command(&cluster, 0, &format!("match signal {id} \"finish\"")).await;
    hears(&dan, "queue.state", |state| state["state"] == "waiting").await;
    let (eva, _) = queued(&cluster, 0, "ctf").await;
    let matched = dan.push_of("queue.matched").await;
    assert_eq!(
        (&matched["ticket"], &matched["match"]),
        (&json!(second), &json!(match_of(&eva).await))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_private_match_of_a_module_of_0_1_0_gets_players_from_the_queue_of_its_module() {
    let cluster = TestCluster::builder(1)
        .set("queues.old.module", "conformance")
        .start()
        .await;
    cluster
        .ops(0)
        .publish(include_bytes!("../../../kept/match-1.0.0/rust.wasm"))
        .await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let id = ana
        .create_with(json!({"module": "conformance", "private": true}))
        .await
        .unwrap();
    ana.join(&id).await.unwrap();
    // `backfill 1` in base64.
    ana.send(&id, 1, json!("YmFja2ZpbGwgMQ==")).await;
    let ben = cluster.node(0).guest(Encoding::Json).await;
    queue(&ben, "old", json!({})).await;
    assert_eq!(match_of(&ben).await, id);
    ben.join(&id).await.unwrap();
}
