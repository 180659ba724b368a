//! Commits, functions and gates on real nodes.

mod answers;
mod calling;
mod cases;
mod contention;
mod functions;
mod gates;
mod names;
mod reads;
mod rewards;
mod seats;
mod shares;

use rookery_tests::harness::{BANK, Builder, Client, Refused, TestCluster, publish_script};
use serde_json::{Value, json};

async fn with_bank(builder: Builder) -> TestCluster {
    let unlimited = "100000/s burst 100000";
    let builder = builder
        .set("limits.accounts", unlimited)
        .set("limits.control", unlimited);
    let cluster = builder.start().await;
    publish_script(&cluster, BANK).await;
    cluster
}

async fn publish(cluster: &TestCluster, name: &str, script: &str) {
    let file = cluster.dir().join(format!("{name}.ts"));
    std::fs::write(&file, script).unwrap();
    publish_script(cluster, file).await;
}

async fn call(player: &Client, function: &str, mut fields: Value) -> Result<Value, Refused> {
    fields["function"] = function.into();
    fields.as_object_mut().unwrap().entry("module").or_insert("bank".into());
    Ok(player.ask("function.call", fields).await?["data"].take())
}

async fn grant(cluster: &TestCluster, data: Value) {
    let (status, answer) = cluster
        .ops(0)
        .post("/v1/functions/bank/grant", json!({"data": data}))
        .await;
    assert_eq!(status, 200, "{answer}");
}

async fn counters(cluster: &TestCluster, owner: &str) -> Value {
    cluster.ops(0).get(&format!("/v1/counters/bank?owner={owner}")).await.1["counters"].take()
}

/// The amounts in the ledger of an owner's gold, the newest first.
async fn ledger(cluster: &TestCluster, owner: &str) -> Vec<i64> {
    let path = format!("/v1/ledger/bank?owner={owner}&name=gold&limit=1000");
    let (_, page) = cluster.ops(0).get(&path).await;
    let lines = page["lines"].as_array().unwrap_or_else(|| panic!("{page}"));
    lines.iter().map(|line| line["amount"].as_i64().unwrap()).collect()
}
