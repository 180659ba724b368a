//! Tests `stored` matches that are restored from their journals, in cases where `save` or `load` could not restore them.

use std::time::Duration;

use rookery_tests::harness::{Encoding, TestCluster, eventually, rookery_binary, until, until_within};
use serde_json::json;

use super::{BACK_WITHIN, add, ledger_cluster, saved_after};

const TERRAIN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/guests/terrain/match.ts");

/// Runs a command that must succeed against the node with this index, and returns its output.
async fn printed(cluster: &TestCluster, index: usize, arguments: &[&str]) -> String {
    let ops = format!("http://{}", cluster.node(index).ops_address());
    let mut command = tokio::process::Command::new(rookery_binary());
    let output = command.args(arguments).args(["--ops", &ops]).output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Stops a node cleanly, starts it again, and waits until the match runs.
async fn restart(cluster: &mut TestCluster, index: usize, game_match: &str) {
    cluster.node_mut(index).terminate();
    cluster.node_mut(index).exited(Duration::from_secs(40)).await;
    cluster.restart(index).await;
    runs(cluster, index, game_match).await;
}

async fn runs(cluster: &TestCluster, index: usize, game_match: &str) {
    until_within(BACK_WITHIN, "the match runs again", async || {
        let view = cluster.ops(index).match_view(game_match).await;
        assert_ne!(view["status"], "failed", "{view}");
        view["state_hash"].is_string().then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_match_whose_save_refuses_survives_the_loss_of_owner_and_backup_and_a_restart() {
    let mut cluster = TestCluster::start(3).await;
    printed(&cluster, 0, &["module", "publish", TERRAIN]).await;
    let creator = cluster.node(0).guest(Encoding::Json).await;
    let game_match = creator.create("terrain").await;
    let [owner, backup] = until("it has a backup", async || {
        let view = cluster.ops(0).match_view(&game_match).await;
        Some([view["owner"].as_str()?, view["backup"].as_str()?].map(|name| cluster.index_of(name)))
    })
    .await;
    let third = 3 - owner - backup;
    let ana = cluster.node(third).guest(Encoding::Json).await;
    ana.join(&game_match).await.unwrap();
    add(&ana, &game_match, 1, 40).await;

    tokio::time::sleep(Duration::from_millis(2_500)).await;
    saved_after(&cluster, owner, 1.0).await;

    for node in [owner, backup] {
        cluster.node_mut(node).kill();
    }
    for node in [owner, backup] {
        let path = format!("/v1/nodes/{}/forget", cluster.node(node).name());
        eventually("it is forgotten", async || {
            cluster.ops(third).post(&path, json!({})).await.0 == 200
        })
        .await;
    }
    assert_eq!(ana.push_of("match.reset").await["n"], 1);
    assert_eq!(add(&ana, &game_match, 2, 1).await, json!({"sum": 41, "inputs": 2}));

    restart(&mut cluster, third, &game_match).await;
    let ben = cluster.node(third).guest(Encoding::Json).await;
    ben.join(&game_match).await.unwrap();
    assert_eq!(add(&ben, &game_match, 1, 1).await, json!({"sum": 42, "inputs": 3}));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clean_restart_needs_no_load() {
    for parked_for in ["0s", "1h"] {
        let mut cluster = TestCluster::builder(1)
            .set("matches.parked_for", parked_for)
            .start()
            .await;
        cluster.ops(0).publish(rookery_tests::harness::ledger()).await;
        let ana = cluster.node(0).guest(Encoding::Json).await;
        let game_match = ana.create("ledger").await;
        ana.join(&game_match).await.unwrap();
        ana.send(&game_match, 1, json!({"stubborn": true})).await;
        add(&ana, &game_match, 2, 42).await;
        restart(&mut cluster, 0, &game_match).await;
        let ben = cluster.node(0).guest(Encoding::Json).await;
        ben.join(&game_match).await.unwrap();
        assert_eq!(add(&ben, &game_match, 1, 1).await["sum"], 43);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_match_that_the_database_does_not_take_shows_as_not_being_saved() {
    let cluster = ledger_cluster(1).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let game_match = ana.create("ledger").await;
    ana.join(&game_match).await.unwrap();
    let database = sqlx::SqlitePool::connect(cluster.store_url()).await.unwrap();
    let unsaved = async |count: f64| {
        let counts = async || cluster.ops(0).metric("rookery_matches_unsaved").await == Some(count);
        eventually("the metric follows", counts).await;
    };

    let refuse = "create trigger no_saves before insert on journals begin select raise(abort, 'no'); end";
    sqlx::raw_sql(refuse).execute(&database).await.unwrap();
    unsaved(1.0).await;
    for command in [&["status"][..], &["match", "show", &game_match]] {
        let said = printed(&cluster, 0, command).await;
        let is_named = said.contains("not being saved") && said.contains(&game_match);
        assert!(is_named && said.contains("the database did not take"), "{said}");
    }

    sqlx::raw_sql("drop trigger no_saves").execute(&database).await.unwrap();
    unsaved(0.0).await;
    assert!(!printed(&cluster, 0, &["status"]).await.contains("saved"));
}
