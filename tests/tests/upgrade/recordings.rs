//! Recordings of the released version and of earlier ones replay to the same state in this one, with the same outputs.

use rookery_test_guest::tape;
use rookery_tests::harness::{Client, Encoding, NodeProcess, TestCluster, eventually, rookery_binary, until};
use serde_json::{Value, json};

use super::comparison::Comparison;
use super::kept::Kept;
use super::released::{Released, printed};

/// Returns the modules to record, each with the input that is sent to it before each export.
fn played() -> [(&'static str, Value); 7] {
    [
        ("echo", json!({"all": "hello"})),
        ("duel", json!({"move": "guard"})),
        // A steer to the right, in bytes.
        ("arena", json!("AX8A")),
        ("ledger", json!({"add": 3, "wait": 20, "put": "total"})),
        (
            "courier",
            json!({"take": 1, "say": ["room:hall", "hello"], "keep": "coin", "value": 7}),
        ),
        ("village", json!("say good morning")),
        ("tally", json!({"type": "add", "add": 3})),
    ]
}

/// Exports a match's recording with the released version's command, and returns that version's replay output. Returns `None` if the match
/// has sent nothing since the snapshot that the recording starts from.
async fn recorded(released: &Released, node: &NodeProcess, target: &str, file: &str) -> Option<String> {
    let ops = format!("http://{}", node.ops_address());
    let program = released.program();
    printed(&program, &["match", "export", target, "--out", file, "--ops", &ops]).await;
    let replayed = printed(&program, &["match", "replay", file, "--effects"]).await;
    (replayed.lines().count() > 3).then_some(replayed)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn what_the_released_version_recorded_is_replayed_to_the_same_state() {
    let released = Released::find();
    let dir = tempfile::tempdir().expect("a directory");
    let kept = Kept::to_write();
    let cluster = TestCluster::builder(1)
        .program_on(0, &released.program())
        .set("modules.tape.record", "all")
        .start()
        .await;
    let node = cluster.node(0);
    let players = [node.guest(Encoding::Json).await, node.guest(Encoding::Json).await];
    for (module, input) in played() {
        node.ops().publish(&released.component(module)).await;
        let target = players[0].create(module).await;
        for player in &players {
            player.join(&target).await.unwrap();
        }
        let path = dir.path().join(format!("{module}.recording"));
        let file = path.to_str().expect("a plain path");
        let then = until("a recording has something in it", async || {
            say(&players, &target, &input).await;
            recorded(&released, node, &target, file).await
        })
        .await;
        kept.write(
            &format!("recordings/{module}.recording"),
            std::fs::read(file).expect("it was exported"),
        );
        kept.write(&format!("recordings/{module}.txt"), then);
        for player in &players {
            // The duel is over with the first who goes.
            let _ = player.ask("match.leave", json!({"match": target})).await;
        }
    }
    keep_whole(&released, node, &players, &kept).await;
    drop(cluster);
    replay_all(&kept).await;
}

/// Records a match across an upgrade. That gives two chapters, which have a file format of their own.
async fn keep_whole(released: &Released, node: &NodeProcess, players: &[Client], kept: &Kept) {
    let ops = node.ops();
    ops.publish(&tape("1.0.0").component()).await;
    let target = players[0].create("tape").await;
    for player in players {
        player.join(&target).await.unwrap();
    }
    say(players, &target, &json!(1)).await;
    ops.publish(&tape("2.0.0").component()).await;
    let path = format!("/v1/matches/{target}/upgrade");
    eventually("it is upgraded", async || ops.post(&path, json!({})).await.0 == 200).await;
    say(players, &target, &json!(2)).await;
    let file = "recordings/tape.recording";
    let then = until("the export has both chapters", async || {
        let then = recorded(released, node, &target, &kept.path(file)).await?;
        kept.bytes(file).starts_with(b"rookrec\x02").then_some(then)
    });
    kept.write("recordings/tape.txt", then.await);
}

#[tokio::test(flavor = "multi_thread")]
async fn every_kept_recording_is_replayed_to_the_same_state() {
    for kept in Kept::all() {
        replay_all(&kept).await;
    }
}

/// Replays each recording with this version, and compares that with what the release printed.
async fn replay_all(kept: &Kept) {
    let files = kept.files("recordings");
    let modules: Vec<&str> = files.iter().filter_map(|file| file.strip_suffix(".txt")).collect();
    assert_eq!(2 * modules.len(), files.len(), "each recording has its text: {files:?}");
    for module in modules {
        let file = kept.path(&format!("recordings/{module}.recording"));
        let now = printed(rookery_binary(), &["match", "replay", &file, "--effects", "--diff"]).await;
        assert_same(&file, &kept.text(&format!("recordings/{module}.txt")), &now);
    }
}

async fn say(players: &[Client], target: &str, input: &Value) {
    for player in players {
        for _ in 0..3 {
            player.send_unnumbered(target, input.clone()).await;
        }
        // All of them are in when this is answered.
        let last = player.ask("match.send", json!({"match": target, "data": input})).await;
        last.expect("the input is applied");
    }
}

/// Asserts that two replay outputs have the same lines, that each line still has all its old fields, and that the final state is the same.
fn assert_same(module: &str, then: &str, now: &str) {
    let mut comparison = Comparison::of_the_same(&[]);
    let (thens, nows) = (then.lines(), now.lines());
    assert_eq!(
        then.lines().count(),
        now.lines().count(),
        "{module}: then\n{then}\nnow\n{now}"
    );
    for (then, now) in thens.zip(nows) {
        let [then, now] = [then, now].map(|line| serde_json::from_str(line).unwrap_or_else(|_| json!(line)));
        comparison.compare(module, &then, &now);
    }
    comparison.assert_nothing_is_lost();
    assert!(
        now.lines().last().is_some_and(|line| line.starts_with("hash ")),
        "{module}: {now}"
    );
}
