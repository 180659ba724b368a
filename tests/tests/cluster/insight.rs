//! Tests the diagnostics that a script's author gets for matches in production, through any node. Also tests calls that are slow but
//! legitimate.

use std::process::{Command, Stdio};

use rookery_tests::harness::{Encoding, TestCluster, eventually, hostile, rookery_binary, until};
use serde_json::{Value, json};

use rookery_tests::harness::placed::{command, create_on, output, seated};

const SCRIPT: &str = r#"function think(turns: number): number {
  let sum = 0;
  for (let i = 0; i < turns; i++) sum += i % 7;
  return sum;
}
export default class {
  static manifest = { name: "thinker", tickHz: 50, durability: "replicated", cpuMs: 1500 };
  turns = 0;
  tick() { think(this.turns); }
  message(ctx, from, input) {
    console.log("heard", input.say);
    if (input.boom) input.nothing.here;
    this.turns = input.turns ?? 0;
    ctx.send(from, think(input.think ?? 0));
  }
}"#;

async fn with_thinker(cluster: &TestCluster) -> String {
    let file = cluster.dir().join("match.ts");
    std::fs::write(&file, SCRIPT).unwrap();
    command(cluster, 0, &format!("module publish {}", file.display())).await;
    create_on(cluster, "thinker", 0).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scripts_lines_and_errors_are_followed_from_another_node_and_kept_with_its_record() {
    let mut cluster = TestCluster::builder(2).set("limits.match_failures", 2).start().await;
    let id = with_thinker(&cluster).await;
    let ana = seated(&cluster, 1, &id).await;
    let ops = format!("http://{}", cluster.node(1).ops_address());
    let mut follower = Command::new(rookery_binary());
    follower.args(["match", "logs", &id, "--follow", "--ops", &ops]);
    let follower = follower.stdout(Stdio::piped()).spawn().unwrap();
    ana.send(&id, 1, json!({"say": "one\n\u{1b}[2Jtwo"})).await;
    output(&ana, &id, Value::is_number).await;
    let (_, page) = cluster.ops(1).get(&format!("/v1/matches/{id}/logs")).await;
    assert_eq!(page["lines"][0]["text"], "heard one\n\u{1b}[2Jtwo", "{page}");
    for n in [2, 3] {
        ana.send(&id, n, json!({"boom": true})).await;
    }
    ana.push_of("match.failed").await;
    let followed = tokio::task::spawn_blocking(|| follower.wait_with_output());
    let followed = String::from_utf8(followed.await.unwrap().unwrap().stdout).unwrap();
    let (error, frame) = (
        "uncaught TypeError: cannot read property 'here'",
        "at message (match.ts:12:",
    );
    assert!(followed.contains("info  heard one\n    \u{fffd}[2Jtwo\n"), "{followed}");
    assert_eq!(
        (followed.matches(error).count(), followed.matches(frame).count()),
        (2, 2),
        "{followed}"
    );

    let file = cluster.dir().join("failed.recording");
    let recording = format!("/v1/matches/{id}/recording");
    eventually("the recording is kept", async || {
        !matches!(cluster.ops(1).get_text(&recording).await, Ok((404, _)))
    })
    .await;
    cluster.node_mut(0).kill();
    assert_eq!(command(&cluster, 1, &format!("match logs {id}")).await, followed);
    let shown = command(&cluster, 1, &format!("match show {id}")).await;
    assert!(shown.contains(error) && shown.contains(frame), "{shown}");
    let (_, records) = cluster.ops(1).get("/v1/records").await;
    let message = records["records"][0]["failure"]["message"].as_str();
    assert!(message.is_some_and(|message| message.starts_with(error)), "{records}");
    command(&cluster, 1, &format!("match export {id} --out {}", file.display())).await;
    let replayed = Command::new(rookery_binary())
        .args(["match", "replay"])
        .arg(&file)
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&replayed.stderr);
    assert!(
        replayed.status.success() && said.contains(error) && said.contains(frame),
        "{said}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_calls_are_answered_and_slow_ticks_are_told_and_profiled() {
    let cluster = TestCluster::start(2).await;
    let id = with_thinker(&cluster).await;
    let ana = seated(&cluster, 1, &id).await;
    ana.send(&id, 1, json!({"think": 1_400_000, "turns": 700_000})).await;
    assert_eq!(output(&ana, &id, Value::is_number).await, 4_200_000);
    eventually("it says that it is slow", async || {
        let log = command(&cluster, 1, &format!("match logs {id}")).await;
        log.contains("times a second instead of 50: a tick takes")
    })
    .await;
    let file = cluster.dir().join("slow.recording");
    command(&cluster, 1, &format!("match export {id} --out {}", file.display())).await;
    for target in [id.clone(), file.display().to_string()] {
        let profile = command(&cluster, 1, &format!("match profile {target} --seconds 1 --json")).await;
        let profile: Value = serde_json::from_str(&profile).unwrap();
        let busiest = profile["functions"].as_array().unwrap().iter();
        let busiest = busiest.max_by_key(|function| function["own"].as_u64()).unwrap();
        assert_eq!(
            (&busiest["name"], &busiest["place"]),
            (&json!("think"), &json!("match.ts:1"))
        );
    }
    ana.send(&id, 2, json!({})).await;
    assert_eq!(output(&ana, &id, Value::is_number).await, 0);
    let view = cluster.ops(1).match_view(&id).await;
    let budgets = view["usage"]["budgets"].as_array().unwrap();
    let call = budgets.iter().find(|budget| budget["name"] == "call_us").unwrap();
    assert!(
        call["used"].as_u64() > Some(10_000) && call["limit"] == 1_500_000,
        "{view}"
    );
    assert!(view["failures"].as_array().is_none_or(Vec::is_empty), "{view}");
    let skipped = "rookery_match_ticks_skipped_total{module=\"thinker\"}";
    assert!(cluster.ops(0).metric(skipped).await > Some(0.0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_panic_in_start_is_in_the_record_with_its_place() {
    let cluster = TestCluster::start(1).await;
    cluster.ops(0).publish(hostile()).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let order = json!({"module": "hostile", "params": {"do": "trap", "in": "start"}});
    ana.create_with(order).await.unwrap_err();
    let message = until("the record says why", async || {
        let (_, records) = cluster.ops(0).get("/v1/records").await;
        Some(records["records"][0]["failure"]["message"].as_str()?.to_owned())
    })
    .await;
    assert!(
        message.starts_with("panicked at ") && message.contains("src/lib.rs:"),
        "{message}"
    );
}
