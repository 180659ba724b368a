//! Tests what a queue reads from the database instead of trusting the client: ratings and blocks.

use rookery_tests::harness::{Client, Encoding, TestCluster, eventually, publish_script};
use serde_json::{Value, json};

use super::{duels, queue};
use rookery_tests::harness::placed::output;

const SCRIPT: &str = r#"export const leaderboards = { rating: { keep: "sum", initial: 1000 } };
export const functions = { win(ctx, points) { ctx.commit.submit("rating", ctx.player.id, points); } };
export default class {
  static manifest = { name: "ranked", maxPlayers: 4 };
  start(ctx, { invited }) { this.seen = Object.fromEntries(invited.map((one) => [one.playerId, one.properties.rating])); }
  join(ctx) { ctx.send("everyone", this.seen); }
}"#;

async fn rated(cluster: &TestCluster, node: usize, points: i64) -> Client {
    let client = cluster.node(node).guest(Encoding::Json).await;
    if points != 0 {
        let call = json!({"module": "ranked", "function": "win", "data": points});
        client.ask("function.call", call).await.unwrap();
    }
    client
}

/// Joins the match that this client is matched into, and returns the players' ratings as that match has received them.
async fn seen_by_match_of(client: &Client) -> Value {
    let matched = client.push_of("queue.matched").await;
    let id = matched["match"].as_str().unwrap();
    client.join(id).await.unwrap();
    output(client, id, |_| true).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_queue_reads_ratings_from_its_board_whatever_clients_state_and_whichever_node_took_their_tickets() {
    let mut builder = TestCluster::builder(2).short_timing();
    for (queue, board) in [("ranked", "rating"), ("mistyped", "ratnig")] {
        builder = builder.set(&format!("queues.{queue}.module"), "ranked");
        builder = builder.set_on(0, &format!("queues.{queue}.skill.board"), board);
        builder = builder.set_on(0, &format!("queues.{queue}.skill.window"), 100);
    }
    // The second node names no board, so it stores what clients state. It is away until the first has the queue's lease.
    let mut cluster = builder.start().await;
    let file = cluster.dir().join("match.ts");
    std::fs::write(&file, SCRIPT).unwrap();
    publish_script(&cluster, file).await;
    cluster.node_mut(1).kill();
    eventually("the first node forms the matches", async || {
        cluster.ops(0).get("/v1/queues").await.1["queues"][1]["former"] == cluster.node(0).name()
    })
    .await;
    cluster.restart(1).await;
    let (strong, beginner) = (rated(&cluster, 1, 900).await, rated(&cluster, 0, 0).await);
    let (other, equal) = (rated(&cluster, 0, 50).await, rated(&cluster, 0, 850).await);
    for (client, stated) in [
        (&strong, json!(1000)),
        (&beginner, json!("1900")),
        (&other, json!(1900)),
        (&equal, json!(0)),
    ] {
        queue(client, "ranked", json!({"rating": stated})).await;
    }
    assert_eq!(
        seen_by_match_of(&strong).await,
        json!({strong.player(): 1900, equal.player(): 1850})
    );
    assert_eq!(
        seen_by_match_of(&beginner).await,
        json!({beginner.player(): 1000, other.player(): 1050})
    );

    let (leader, member) = (rated(&cluster, 0, 0).await, rated(&cluster, 0, 900).await);
    let code = leader.ask("party.create", json!({})).await.unwrap()["code"].clone();
    member.ask("party.join", json!({"code": code})).await.unwrap();
    leader
        .ask("queue.join", json!({"queue": "ranked", "party": code}))
        .await
        .unwrap();
    assert_eq!(
        seen_by_match_of(&leader).await,
        json!({leader.player(): 1000, member.player(): 1900})
    );
    let refused = leader
        .ask("queue.join", json!({"queue": "mistyped"}))
        .await
        .unwrap_err();
    assert_eq!(refused.code, "module.invalid");
}

#[tokio::test(flavor = "multi_thread")]
async fn two_of_whom_one_blocks_the_other_are_matched_with_others() {
    let cluster = duels(1).start().await;
    cluster.publish("duel").await;
    let mut clients = Vec::new();
    for _ in 0..4 {
        clients.push(cluster.node(0).guest(Encoding::Json).await);
    }
    clients[1]
        .ask("block.add", json!({"player": clients[0].player()}))
        .await
        .unwrap();
    for client in &clients {
        queue(client, "duel", json!({})).await;
    }
    let mut matches = Vec::new();
    for client in &clients {
        matches.push(client.push_of("queue.matched").await["match"].clone());
    }
    assert_eq!((&matches[0], &matches[1]), (&matches[2], &matches[3]));
}
