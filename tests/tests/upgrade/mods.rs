//! A node of the released version never runs a mod, and knows no modder.

use rookery_tests::harness::{Encoding, TestCluster, bundled, eventually};
use serde_json::json;

use super::released::Released;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn mods_wait_beside_the_released_version_and_it_never_runs_one() {
    let released = Released::find();
    let mut cluster = TestCluster::builder(2).program_on(0, &released.program()).start().await;
    let modder = json!({"name": "ana", "classes": ["mod"]});
    let (status, made) = cluster.ops(1).post("/v1/operators", modder).await;
    assert_eq!(status, 200, "{made}");
    let token = made["token"].as_str().unwrap();
    assert_eq!(cluster.ops(0).get("/v1/operators").await.1["operators"], json!([]));
    assert_eq!(
        cluster
            .ops(0)
            .with_token(token)
            .put("/v1/modules", bundled("echo"))
            .await
            .0,
        401
    );
    let ana = cluster.ops(1).with_token(token);
    let (_, refusal) = ana.put("/v1/mod/modules", bundled("echo")).await;
    assert!(
        refusal["details"]["reason"].as_str().unwrap().contains("is upgraded"),
        "{refusal}"
    );

    cluster.node_mut(0).kill();
    eventually("the mod is published without the older node", async || {
        ana.put("/v1/mod/modules", bundled("echo")).await.0 == 200
    })
    .await;
    let player = cluster.node(1).guest(Encoding::Json).await;
    player.join(&player.create("ana.echo").await).await.unwrap();

    cluster.restart(0).await;
    let (old, echo) = (
        cluster.node(0).guest(Encoding::Json).await,
        json!({"module": "ana.echo"}),
    );
    for _ in 0..8 {
        assert!(old.create_with(echo.clone()).await.is_err());
    }
    let (_, listed) = cluster.ops(1).get("/v1/matches").await;
    assert_eq!(listed["matches"].as_array().unwrap().len(), 1, "{listed}");
    let metrics = cluster.ops(0).metrics().await;
    let mut counts = metrics.lines().filter(|line| line.starts_with("rookery_matches{"));
    assert!(counts.all(|line| line.ends_with(" 0")), "{metrics}");
}
