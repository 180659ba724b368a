//! Tests the console's history views: a match's recording event by event, and the nodes' past metrics.

use rookery_tests::harness::{TestCluster, eventually, until};
use serde_json::{Value, json};

use rookery_tests::harness::placed::{command, create_on, output, seated};

const SCRIPT: &str = r#"import { t } from "rookery";
const State = t.struct({ hands: t.bySeat(t.struct({ card: t.int().owner() })) });
export default class {
  static manifest = { name: "dealer" };
  static schema = State;
  state = State.create();
  dealt = 0;
  message(ctx, from, input) {
    if (input.boom) input.nothing.here;
    console.log("dealing", input.card);
    this.state.hands.set(from, { card: input.card });
    ctx.send(from, ++this.dealt);
  }
}"#;

async fn timeline(cluster: &TestCluster, id: &str, rest: &str) -> (u16, Value) {
    cluster.ops(1).get(&format!("/v1/timelines/{id}{rest}")).await
}

/// Plays a match until it fails, and returns its id. Returns `None` if the first card (event 4) is missing from the recording. That can
/// happen because a recording begins at the last snapshot, and slow calls cause earlier snapshots.
async fn deal_until_it_fails(cluster: &TestCluster) -> Option<String> {
    let id = create_on(cluster, "dealer", 0).await;
    let (ana, _ben) = (seated(cluster, 1, &id).await, seated(cluster, 1, &id).await);
    let get = async |rest: &str| timeline(cluster, &id, rest).await;
    let first_of = |page: &Value| {
        page["first"]
            .as_u64()
            .map(|first| first as usize)
            .filter(|first| *first <= 4)
    };
    ana.send(&id, 1, json!({"card": 7})).await;
    output(&ana, &id, |dealt| dealt == 1).await;
    let (_, early) = get("").await;
    let first = first_of(&early)?;
    let kinds = early["events"].as_array().unwrap().iter().map(|event| &event["kind"]);
    assert_eq!(
        kinds.collect::<Vec<_>>(),
        ["start", "join", "join", "message"][first - 1..],
        "{early}"
    );

    ana.send(&id, 2, json!({"card": 9})).await;
    output(&ana, &id, |dealt| dealt == 2).await;
    let kept = format!("?recording={}", early["recording"].as_str().unwrap());
    assert_eq!(get(&kept).await.1, early, "the id keeps the events still");
    assert_eq!(get(&format!("/5{kept}")).await.0, 404);
    let (_, page) = get("?from=4&limit=1").await;
    first_of(&page)?;
    assert_eq!(
        (&page["last"], &page["events"]),
        (&json!(5), &json!([early["events"][4 - first]]))
    );

    let stored = || cluster.node(0).log_lines("recording of a failed match is kept").len();
    let before = stored();
    ana.send(&id, 3, json!({"boom": true})).await;
    ana.push_of("match.failed").await;
    eventually("the recording is stored", async || stored() > before).await;
    first_of(&get("").await.1)?;
    Some(id)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recording_is_stepped_through_on_another_node_while_its_match_plays_and_after_it_has_failed() {
    let mut cluster = TestCluster::builder(2).set("limits.match_failures", 1).start().await;
    let file = cluster.dir().join("match.ts");
    std::fs::write(&file, SCRIPT).unwrap();
    command(&cluster, 0, &format!("module publish {}", file.display())).await;
    let id = until("a recording has the first card", async || {
        deal_until_it_fails(&cluster).await
    })
    .await;
    let get = async |cluster: &TestCluster, rest: String| timeline(cluster, &id, &rest).await;
    cluster.node_mut(0).kill();
    assert_eq!(get(&cluster, String::new()).await.1["failed"], json!([6]));
    let (_, dealt) = get(&cluster, "/4".into()).await;
    assert_eq!(dealt["input"], json!({"card": 7}), "{dealt}");
    assert_eq!(dealt["outputs"][0]["said"]["data"], 1, "{dealt}");
    assert_eq!(dealt["log"], json!([{"level": "info", "text": "dealing 7"}]));
    assert_eq!(dealt["saved"]["dealt"], 1, "{dealt}");
    let shows_card = |event: &Value| event["state"].to_string().contains(r#""card":7"#);
    let seat = |index: usize| format!("/4?seat={}", dealt["seats"][index]["seat"]);
    let (own, other) = (get(&cluster, seat(0)).await.1, get(&cluster, seat(1)).await.1);
    assert_eq!([&dealt, &own, &other].map(shows_card), [true, true, false], "{other}");
    let (_, failed) = get(&cluster, "/6".into()).await;
    assert!(
        failed["failure"]["backtrace"][0]
            .as_str()
            .unwrap()
            .contains("match.ts:9:"),
        "{failed}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_figures_of_a_node_outlive_it() {
    let mut cluster = TestCluster::start(2).await;
    cluster.publish("echo").await;
    let id = create_on(&cluster, "echo", 0).await;
    let _ana = seated(&cluster, 0, &id).await;
    let name = cluster.node(0).name().to_owned();
    let busy_sample = async |cluster: &TestCluster| {
        let (_, history) = cluster.ops(1).get("/v1/cluster/history").await;
        let mut samples = history["samples"].as_array().unwrap().iter();
        samples
            .find(|sample| sample["node"] == name && sample["sessions"] == 1)
            .cloned()
    };
    eventually("the node is sampled", async || busy_sample(&cluster).await.is_some()).await;
    cluster.node_mut(0).kill();
    let sample = busy_sample(&cluster).await.unwrap();
    assert!(
        sample["matches"].as_u64() >= Some(1) && sample["memory_mib"].as_u64() > Some(10),
        "{sample}"
    );
    assert!(sample["cores"].as_f64() > Some(0.0), "{sample}");
}
