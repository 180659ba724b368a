//! Tests that a match whose manifest names no durability survives any crash, and pays once.

use std::time::Duration;

use rookery_tests::harness::placed::command;
use rookery_tests::harness::{
    Account, Client, Encoding, SqlConnection, TestCluster, eventually, publish_script, until, until_within,
};
use serde_json::{Value, json};

use super::BACK_WITHIN;

/// What was taken from the chest is at the top level, and is noted only after the commit's answer.
const CHEST: &str = r#"
const chest = [10, 20];
let taken = 0;
export default class {
  static manifest = { name: "chest", tickHz: 5, graceMs: 60000 };
  join(ctx, { id }) { this.id = id; }
  async message(ctx, seat, input) {
    const gold = input === "take" && chest.pop();
    if (gold) {
      await ctx.commit().add(this.id, "gold", gold);
      taken += gold;
    }
    ctx.send(seat, { taken });
  }
}"#;

async fn open(cluster: &TestCluster, node: usize, account: &Account, game_match: &str) -> Client {
    let client = Client::open(cluster.node(node).client_address(), Encoding::Json, account).await;
    until_within(BACK_WITHIN, "the player is seated", async || {
        client.join(game_match).await.ok()
    })
    .await;
    client
}

async fn chest(cluster: &TestCluster) -> (Account, String) {
    let file = cluster.dir().join("match.js");
    std::fs::write(&file, CHEST).unwrap();
    publish_script(cluster, file).await;
    let account = Account::guest(cluster.node(0).client_address()).await;
    let creator = Client::open(cluster.node(0).client_address(), Encoding::Json, &account).await;
    let game_match = creator.create("chest").await;
    (account, game_match)
}

async fn act(client: &Client, game_match: &str, input: &str) -> Value {
    client.send_unnumbered(game_match, json!(input)).await;
    let told = client.push_where("the answer", |push| push["data"]["taken"].is_number());
    told.await["data"]["taken"].clone()
}

async fn gold(client: &Client) -> Value {
    let listed = client.ask("counter.list", json!({"module": "chest"})).await.unwrap();
    listed["counters"]["gold"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chest_pays_once_although_all_nodes_die_right_after_each_payment() {
    for nodes in [1, 2] {
        let mut cluster = TestCluster::start(nodes).await;
        let (account, game_match) = chest(&cluster).await;
        for (before, after) in [(0, 20), (20, 30), (30, 30)] {
            let ana = open(&cluster, 0, &account, &game_match).await;
            eventually("the code after the `await` has run", async || {
                act(&ana, &game_match, "look").await == before
            })
            .await;
            ana.send_unnumbered(&game_match, json!("take")).await;
            until("the gold is paid", async || (gold(&ana).await == after).then_some(())).await;
            (0..nodes).for_each(|node| cluster.node_mut(node).kill());
            for node in 0..nodes {
                cluster.restart(node).await;
            }
        }
        assert_eq!(gold(&open(&cluster, 0, &account, &game_match).await).await, 30);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_database_a_match_plays_on_and_its_payment_waits() {
    let cluster = TestCluster::start(1).await;
    let (account, game_match) = chest(&cluster).await;
    let ana = open(&cluster, 0, &account, &game_match).await;
    let outage = cluster.take_store().await;
    ana.send_unnumbered(&game_match, json!("take")).await;
    // Longer than a lease.
    tokio::time::sleep(Duration::from_secs(12)).await;
    assert_eq!(act(&ana, &game_match, "look").await, 0);
    assert_eq!(cluster.ops(0).metric("rookery_matches_unsaved").await, Some(1.0));
    outage.end().await;
    ana.push_where("the payment", |push| push["data"]["taken"] == 20).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_match_that_cannot_be_restored_keeps_what_was_stored_until_that_is_mended() {
    let mut cluster = TestCluster::start(1).await;
    let (account, game_match) = chest(&cluster).await;
    let ana = open(&cluster, 0, &account, &game_match).await;
    assert_eq!(act(&ana, &game_match, "take").await, 20);
    cluster.node_mut(0).kill();
    let mut database = SqlConnection::open(cluster.store_url()).await;
    database.run("create table kept as select * from journals").await;
    database.run("update journals set bytes = x'00'").await;
    cluster.restart(0).await;
    until_within(BACK_WITHIN, "`status` says why", async || {
        let status = command(&cluster, 0, "status").await;
        status.contains("its journal cannot be read").then_some(())
    })
    .await;
    database.run("replace into journals select * from kept").await;
    let ana = open(&cluster, 0, &account, &game_match).await;
    ana.send_unnumbered(&game_match, json!("take")).await;
    ana.push_where("the rest", |push| push["data"]["taken"] == 30).await;
}
