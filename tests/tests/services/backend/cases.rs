//! The cases that a node and both mocks answer alike (`rules/README.md`), on a node with each database.

use rookery_tests::harness::Encoding;

use super::*;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../typescript/test/backend/cases.ts");

async fn answers_the_shared_cases(builder: Builder) {
    let cluster = builder.start().await;
    publish_script(&cluster, SCRIPT).await;
    let player = cluster.node(0).guest(Encoding::Json).await;
    let id = player.create("cases").await;
    player.join(&id).await.unwrap();
    player.send(&id, 1, json!("play")).await;
    let suite: Value = serde_json::from_str(include_str!("../../../../rules/cases.json")).unwrap();
    let names = Vec::from_iter(suite["cases"].as_array().unwrap().iter().map(|case| &case[0]));
    let played = player.push_of("match.data").await;
    assert_eq!(played["data"], json!({"passed": names, "failed": []}));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_on_sqlite_answers_the_shared_cases() {
    answers_the_shared_cases(TestCluster::builder(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_node_on_postgres_answers_the_shared_cases() {
    answers_the_shared_cases(TestCluster::builder(1).postgres()).await;
}
