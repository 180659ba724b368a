//! The released version knows neither releases nor their class of tokens.

use rookery_tests::harness::{TestCluster, eventually};
use serde_json::json;

use super::released::Released;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn no_release_is_deployed_beside_a_released_node_and_that_refuses_its_token() {
    let mut cluster = TestCluster::builder(2)
        .program_on(1, &Released::find().program())
        .start()
        .await;
    let ops = cluster.ops(0);
    let request = json!({"id": "0123456789", "manifest": {"files": {"empty": {"bytes": 0, "chunks": []}}}});
    let (status, refusal) = ops.post("/v1/releases", request.clone()).await;
    assert!(
        status == 403 && refusal.to_string().contains(cluster.node(1).name()),
        "{refusal}"
    );

    let (_, made) = ops
        .post("/v1/operators", json!({"name": "ci", "classes": ["release"]}))
        .await;
    let asking = ureq::get(format!("http://{}/v1/operator", cluster.node(1).ops_address()))
        .header("authorization", format!("Bearer {}", made["token"].as_str().unwrap()));
    let answer = tokio::task::spawn_blocking(|| asking.call()).await.unwrap();
    assert!(matches!(answer, Err(ureq::Error::StatusCode(401))), "{answer:?}");

    cluster.node_mut(1).terminate();
    eventually("it is deployed", async || {
        ops.post("/v1/releases", request.clone()).await.0 == 200
    })
    .await;
}
