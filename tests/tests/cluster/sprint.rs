//! Tests the backend through the Rust SDK, by running the example `sprint` on a node.

use rookery_tests::harness::{Client, Encoding, TestCluster, eventually};
use serde_json::{Value, json};

const SPRINT: &[u8] = include_bytes!("../../../examples/sprint/sprint.wasm");

async fn buy(player: &Client, key: &str) -> Result<Value, Value> {
    let call = json!({"module": "sprint", "function": "buy", "data": "boots", "key": key});
    let answer = player.ask("function.call", call).await;
    answer
        .map(|result| result["data"].clone())
        .map_err(|refused| refused.details["reason"].clone())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_winner_of_a_sprint_is_paid_and_rated_and_buys_boots_once() {
    let cluster = TestCluster::builder(1).start().await;
    cluster.ops(0).publish(SPRINT).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let ben = cluster.node(0).guest(Encoding::Json).await;
    assert_eq!(buy(&ana, "early").await, Err(json!("not enough gold")));

    let game_match = ana.create("sprint").await;
    ana.join(&game_match).await.unwrap();
    ben.join(&game_match).await.unwrap();
    ana.push_where("the race begins", |push| push["data"]["throw"] == true)
        .await;
    ben.ask("match.leave", json!({"match": game_match})).await.unwrap();
    assert_eq!(ana.push_of("match.ended").await["result"]["winner"], ana.player());
    eventually("the record is written", async || {
        cluster.ops(0).match_view(&game_match).await["record"].is_object()
    })
    .await;

    let top = ana.ask("leaderboard.top", json!({"module": "sprint", "board": "rating"}));
    let entries = top.await.unwrap()["entries"].clone();
    assert_eq!(entries[0]["owner"], ana.player());
    assert_eq!([&entries[0]["score"], &entries[1]["score"]], [1_016, 984]);
    assert_eq!(buy(&ana, "first").await, Ok(json!(5)));
    assert_eq!(buy(&ana, "first").await, Ok(json!(5)));
    assert_eq!(buy(&ana, "second").await, Err(json!("you have boots already")));
}
