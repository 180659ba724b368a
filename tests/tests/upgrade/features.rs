//! Passwords of rooms, audiences, marks and game releases work in both directions between the released version and this one.

use rookery_tests::harness::placed::{move_to, output};
use rookery_tests::harness::{Encoding, TestCluster, eventually};
use serde_json::json;

use super::released::{Released, beside};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn passwords_audiences_marks_and_releases_work_between_both_versions() {
    let released = Released::find();
    let cluster = TestCluster::builder(2).program_on(0, &released.program()).start().await;
    let unsaved = beside("tally.ts").replace(r#"durability: "stored""#, r#"durability: "memory""#);
    cluster.ops(0).publish(&released.build(&unsaved)).await;
    let guest = async |node: usize| cluster.node(node).guest(Encoding::Json).await;
    for (here, there) in [(0, 1), (1, 0)] {
        let room = json!({"module": "tally", "password": "right"});
        let id = guest(here).await.create_with(room).await.unwrap();
        move_to(&cluster, &id, here).await;
        let (ana, eve) = (guest(there).await, guest(there).await);
        let knowing = json!({"match": id, "password": "right"});
        ana.ask("match.join", knowing.clone()).await.unwrap();
        eve.ask("watch.join", knowing.clone()).await.unwrap();
        ana.send_unnumbered(&id, json!({"type": "count"})).await;
        output(&ana, &id, |data| data["watchers"] == 1).await;
        eve.push_of("watch.clip").await;

        for (n, owner) in [(1, here), (2, there)] {
            move_to(&cluster, &id, owner).await;
            let guess = eve.ask("match.join", json!({"match": id, "password": "wrong"})).await;
            assert_eq!(guess.unwrap_err().code, "match.refused");
            ana.send(&id, n, json!({"type": "add", "add": 100})).await;
            output(&ana, &id, |data| data["sum"] == n * 100).await;
        }
        eventually("the replay has the marks of both owners", async || {
            let opened = eve.ask("replay.open", knowing.clone()).await;
            opened.is_ok_and(|opened| opened["marks"].as_array().is_some_and(|marks| marks.len() == 2))
        })
        .await;

        let queue = format!("queue-{here}");
        let settings = format!("node.page_headers.x-game = 'tally'\n[queues.{queue}]\nmodule = 'tally'\n");
        let release = json!({"id": format!("release-{here}"), "manifest": {"settings": settings}});
        let (status, deployed) = cluster.ops(here).post("/v1/releases", release).await;
        assert_eq!((status, &deployed["warnings"]), (200, &json!([])), "{deployed}");
        eve.ask("queue.join", json!({"queue": queue})).await.unwrap();
    }
}
