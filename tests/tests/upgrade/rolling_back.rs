//! A backup of the released version follows a match through a failed timer and a rollback, and takes it over.

use rookery_test_guest::{breaking_tape, tape};
use rookery_tests::harness::{Encoding, TestCluster, eventually, until};
use serde_json::json;

use super::released::Released;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn a_released_backup_takes_over_a_match_whose_timer_failed_and_that_was_rolled_back() {
    let builder = TestCluster::builder(3).program_on(0, &Released::find().program());
    // The third node confirms the death.
    let mut cluster = builder.set_on(2, "node.without", "backups").start().await;
    let ops = cluster.ops(1);
    let bad = breaking_tape("2.0.0", 2).on("timer", "unreachable");
    let bad = bad.on("signal", "(call $publish_all @'new' @'0')");
    let bad = bad.on(
        "message",
        format!(
            "{} (call $set_timer (i32.const 1) (i32.const 1))",
            rookery_test_guest::TAPE_APPEND
        ),
    );
    let [good, bad] = [tape("1.0.0"), bad].map(|mut guest| {
        guest.durability = 1;
        guest.component()
    });
    let first = ops.publish(&good).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let game_match = until("a match is here, with its backup on the released node", async || {
        let game_match = ana.create("tape").await;
        let view = ops.match_view(&game_match).await;
        (view["owner"] == cluster.node(1).name() && view["backup"] == cluster.node(0).name()).then_some(game_match)
    })
    .await;
    ana.join(&game_match).await.unwrap();
    ops.publish(&bad).await;
    let path = format!("/v1/matches/{game_match}/upgrade");
    eventually("it is upgraded", async || ops.post(&path, json!({})).await.0 == 200).await;
    for n in 1..=2 {
        ana.send(&game_match, n, json!(n)).await;
    }
    eventually("it has returned", async || {
        ops.match_view(&game_match).await["digest"] == first
    })
    .await;
    ana.send(&game_match, 3, json!(3)).await;
    ana.push_where("the tape", |push| push["data"] == "123").await;

    cluster.node_mut(1).kill();
    ana.send(&game_match, 4, json!(4)).await;
    let push = ana
        .push_where("the tape", |push| {
            push["data"] == "1234" || push["type"] == "match.lost"
        })
        .await;
    assert_eq!(push["data"], "1234", "{push}");
    assert_eq!(cluster.ops(0).match_view(&game_match).await["digest"], first);
}
