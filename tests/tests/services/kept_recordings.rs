//! Tests a module's control over its recordings: whether they exist, their marks, and how long they are kept. Also tests the limit on
//! seated spectators.

use rookery_tests::harness::placed::{command, move_to, output, pair, seated};
use rookery_tests::harness::{Client, Encoding, SqlConnection, TestCluster, eventually, until};
use serde_json::{Value, json};

const SCRIPT: &str = r#"export default class {
  static manifest = { name: "pitch", durability: "replicated", maxSpectators: 5000 };
  start(ctx) { ctx.mark("start"); }
  message(ctx, from, { mark, days }, n) {
    ctx.mark(mark);
    this.days = days;
    ctx.send(from, { n, at: ctx.nowMs });
  }
  answer() { throw new Error("an answer has reached the match"); }
  signal(ctx, { topic }) {
    if (topic !== "match.ending") return;
    ctx.mark("whistle");
    if (this.days) ctx.keepRecording(this.days);
  }
}"#;

const GATE: &str = "export const gates = { replay: () => true };";

async fn publish(cluster: &TestCluster, gate: &str) {
    let file = cluster.dir().join("match.ts");
    std::fs::write(&file, format!("{SCRIPT}\n{gate}")).unwrap();
    command(cluster, 0, &format!("module publish {}", file.display())).await;
}

/// Sends input `n`, and returns the mark that it should leave in the recording.
async fn play(player: &Client, id: &str, n: u64, input: Value) -> Value {
    player.send(id, n, input.clone()).await;
    json!({"at": output(player, id, |sent| sent["n"] == n).await["at"], "text": input["mark"]})
}

async fn count(cluster: &TestCluster, rows: &str) -> i64 {
    let sql = format!("select count(*) from {rows}");
    SqlConnection::open(cluster.store_url()).await.number(&sql).await
}

async fn marks_at_the_end(viewer: &Client, id: &str) -> Vec<Value> {
    until("the whole replay opens", async || {
        let opened = viewer.ask("replay.open", json!({"match": id})).await.ok()?;
        let marks = opened["marks"].as_array()?;
        marks
            .iter()
            .any(|mark| mark["text"] == "whistle")
            .then(|| marks.clone())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn marks_count_once_across_a_take_over_and_a_kept_recording_outlives_the_others() {
    let builder = TestCluster::builder(3).short_timing().set("matches.records_for", "2s");
    let mut cluster = builder.start().await;
    publish(&cluster, GATE).await;
    let viewer = cluster.node(0).guest(Encoding::Json).await;
    let kept = viewer.create("pitch").await;
    move_to(&cluster, &kept, 1).await;
    eventually("it has a backup", async || pair(&cluster, 0, &kept).await.0 == 1).await;
    let ana = seated(&cluster, 0, &kept).await;
    let before = play(&ana, &kept, 1, json!({"mark": "Zoë scores"})).await;
    cluster.node_mut(1).kill();
    let after = play(&ana, &kept, 2, json!({"mark": "again"})).await;
    play(&ana, &kept, 3, json!({"mark": "é".repeat(101), "days": 365})).await;
    command(&cluster, 0, &format!("match end {kept}")).await;
    let marks = marks_at_the_end(&viewer, &kept).await;
    assert!(
        marks.len() == 4 && marks.contains(&before) && marks.contains(&after),
        "{marks:?}"
    );
    eventually("the author is told of both bounds", async || {
        let trouble = cluster.ops(0).match_view(&kept).await["trouble"].to_string();
        let log = command(&cluster, 0, &format!("match logs {kept}")).await;
        trouble.contains("1 to 200 bytes") && log.contains("30.0 days, not 365.0 (matches.recordings_for_max)")
    })
    .await;

    let usual = viewer.create("pitch").await;
    eventually("both are recorded", async || {
        count(&cluster, "recorded_matches").await == 2
    })
    .await;
    command(&cluster, 0, &format!("match end {usual}")).await;
    for (table, left) in [("matches", 1), ("recorded_matches", 1), ("recording_marks", 4)] {
        eventually("the later match is forgotten", async || {
            count(&cluster, table).await == left
        })
        .await;
    }
    let late = cluster.node(2).guest(Encoding::Json).await;
    assert_eq!(marks_at_the_end(&late, &kept).await, marks);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recording_begins_with_the_upgrade_that_adds_the_gate() {
    let cluster = TestCluster::builder(1).start().await;
    publish(&cluster, "").await;
    let viewer = cluster.node(0).guest(Encoding::Json).await;
    let id = viewer.create("pitch").await;
    let ana = seated(&cluster, 0, &id).await;
    play(&ana, &id, 1, json!({"mark": "unrecorded"})).await;
    publish(&cluster, GATE).await;
    let refused = format!(
        "{:?}",
        viewer.ask("replay.open", json!({"match": id})).await.unwrap_err()
    );
    assert!(refused.contains("its version of the module has no gate"), "{refused}");

    command(&cluster, 0, &format!("match upgrade {id}")).await;
    eventually("operators see that it is recorded", async || {
        cluster.ops(0).match_view(&id).await["recorded"].is_object()
    })
    .await;
    let goal = play(&ana, &id, 2, json!({"mark": "goal"})).await;
    command(&cluster, 0, &format!("match end {id}")).await;
    let marks = marks_at_the_end(&viewer, &id).await;
    assert_eq!((marks.len(), &marks[0]), (2, &goal), "{marks:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_operator_overrules_the_gate_and_bounds_seated_spectators() {
    let builder = TestCluster::builder(1).set("matches.record", "failed");
    let cluster = builder.set("matches.spectators_max", "1").start().await;
    publish(&cluster, GATE).await;
    let guest = async || cluster.node(0).guest(Encoding::Json).await;
    let (first, second) = (guest().await, guest().await);
    let id = first.create("pitch").await;
    let spectate = async |client: &Client| {
        client
            .ask("match.join", json!({"match": id, "role": "spectator"}))
            .await
    };
    spectate(&first).await.unwrap();
    let refused = format!("{:?}", spectate(&second).await.unwrap_err());
    assert!(
        refused.contains("matches.spectators_max") && refused.contains("audience"),
        "{refused}"
    );
    let ana = seated(&cluster, 0, &id).await;
    first.ask("match.leave", json!({"match": id})).await.unwrap();
    eventually("the seat is free", async || spectate(&second).await.is_ok()).await;

    play(&ana, &id, 1, json!({"mark": "goal", "days": 10})).await;
    command(&cluster, 0, &format!("match end {id}")).await;
    eventually("it is over", async || {
        count(&cluster, "matches where status = 'ended'").await == 1
    })
    .await;
    for rows in [
        "recorded_matches",
        "recording_marks",
        "matches where kept_for is not null",
    ] {
        assert_eq!(count(&cluster, rows).await, 0, "{rows}");
    }
    assert!(!cluster.ops(0).match_view(&id).await["trouble"][0].is_object());
    let refused = format!("{:?}", ana.ask("replay.open", json!({"match": id})).await.unwrap_err());
    assert!(refused.contains("matches.record leaves it out"), "{refused}");
}
