//! A script is an ordinary component, so the released version runs it too, and keeps it in the same way.

use rookery_tests::harness::{Encoding, TestCluster, rookery_binary};
use serde_json::json;

use super::released::{Released, printed};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/guests/movers/match.ts");

#[tokio::test(flavor = "multi_thread")]
async fn the_released_version_plays_a_script_and_this_one_replays_that() {
    let Some(released) = Released::find() else { return };
    let cluster = TestCluster::builder(1).program_on(0, &released.program()).start().await;
    let ops = format!("http://{}", cluster.node(0).ops_address());
    printed(rookery_binary(), &["module", "publish", SCRIPT, "--ops", &ops]).await;
    let player = cluster.node(0).guest(Encoding::Json).await;
    let target = player.create("movers").await;
    player.join(&target).await.unwrap();
    player.send(&target, 1, json!({"steer": 1})).await;
    assert_eq!(player.push_of("match.data").await["data"], json!({"steer": 1}));

    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("movers.recording").display().to_string();
    printed(
        &released.program(),
        &["match", "export", &target, "--out", &file, "--ops", &ops],
    )
    .await;
    // It fails unless it comes to the recorded state.
    printed(rookery_binary(), &["match", "replay", &file, "--diff"]).await;
}
