//! Matches that sleep beside a node of the released version, which would resume every parked row.

use std::time::Duration;

use rookery_tests::harness::placed::{move_to, output};
use rookery_tests::harness::{Encoding, TestCluster, eventually, publish_script};
use serde_json::json;

use super::released::Released;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn nothing_falls_asleep_beside_the_released_node_and_one_that_returns_leaves_sleepers_alone() {
    let released = Released::find();
    let builder = TestCluster::builder(2).short_timing();
    let mut cluster = builder.program_on(1, &released.program()).start().await;
    let (file, source) = (
        cluster.dir().join("match.js"),
        include_str!("../../guests/sleeper/match.js"),
    );
    std::fs::write(&file, source.replace("graceMs: YEAR_MS", "graceMs: 3_600_000")).unwrap();
    publish_script(&cluster, file).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let id = ana.create("sleeper").await;
    move_to(&cluster, &id, 0).await;
    ana.join(&id).await.unwrap();
    ana.ask("match.send", json!({"match": id, "n": 1, "data": ["note", "kept"]}))
        .await
        .unwrap();
    ana.ask("match.detach", json!({"match": id})).await.unwrap();
    let (status, refusal) = cluster.ops(0).post(&format!("/v1/matches/{id}/sleep"), json!({})).await;
    assert!(
        status == 503 && refusal["message"].as_str().unwrap().contains("node-2"),
        "{refusal}"
    );
    // Several times `sleepAfterMs`.
    tokio::time::sleep(Duration::from_secs(2)).await;
    let view = cluster.ops(0).match_view(&id).await;
    assert_eq!(
        (&view["status"], &view["awake"]),
        (&json!("running"), &json!("node node-2 runs a release without sleep"))
    );

    cluster.node_mut(1).terminate();
    cluster.node_mut(1).exited(Duration::from_secs(30)).await;
    eventually("it sleeps", async || {
        cluster.ops(0).match_view(&id).await["status"] == "sleeping"
    })
    .await;
    let epoch = cluster.ops(0).match_view(&id).await["epoch"].clone();
    cluster.restart(1).await;
    cluster.settled().await;
    // A join has the released node look at the row, and it looks for parked and abandoned matches meanwhile.
    let ben = cluster.node(1).guest(Encoding::Json).await;
    let joining = ben.join(&id);
    tokio::pin!(joining);
    assert!(
        tokio::time::timeout(Duration::from_secs(5), &mut joining)
            .await
            .is_err()
    );
    assert_eq!(cluster.ops(0).match_view(&id).await["epoch"], epoch);

    ana.join(&id).await.unwrap();
    joining.await.unwrap();
    output(&ben, &id, |data| data["diary"] == json!(["kept"])).await;
}
