//! Tests scripts across versions. A built script is an ordinary component, so the released version runs and stores it too. This version
//! must test and build projects that the released version generated. The other test files use `tally.ts` as the released version builds it.

use std::process::Command;

use rookery_features::full_scale;
use rookery_tests::harness::{Encoding, TestCluster, rookery_binary};
use serde_json::json;

use super::released::{Released, printed};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/guests/movers/match.ts");

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn the_released_version_plays_a_script_and_this_one_replays_that() {
    let released = Released::find();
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

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn a_project_of_the_released_version_passes_its_tests_and_is_built() {
    let released = Released::find();
    let dir = tempfile::tempdir().expect("a directory");
    let templates: &[&str] = match full_scale() {
        true => &["realtime", "turn-based", "zone", "arena", "cards", "physics"],
        false => &["arena", "cards"],
    };
    for &template in templates {
        let path = dir.path().join(template);
        let project = path.to_str().expect("a plain path");
        printed(
            &released.program(),
            &["new", project, "--lang", "ts", "--template", template],
        )
        .await;
        if template == "physics" {
            let mut npm = Command::new("npm");
            npm.args(["ci", "--ignore-scripts", "--no-audit", "--no-fund"]);
            let installed = npm.current_dir(&path).output().expect("npm is installed");
            assert!(installed.status.success(), "{installed:?}");
        }
        printed(rookery_binary(), &["test", project]).await;
        // Its page is built by Vite.
        if template == "cards" {
            continue;
        }
        printed(
            rookery_binary(),
            &["build", project, "--server", "https://play.example"],
        )
        .await;
        for file in [&format!("{template}.wasm"), "dist/index.html"] {
            assert!(path.join(file).is_file(), "{template}: no {file}");
        }
    }
    // The other names of the languages, which `--help` does not show.
    for language in ["typescript", "rs"] {
        printed(rookery_binary(), &["new", "--lang", language, "--help"]).await;
    }
}
