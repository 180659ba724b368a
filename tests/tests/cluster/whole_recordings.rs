//! Matches that are recorded from their start to their end.

use std::process::Command;

use rookery_tests::harness::placed::{command, metric_becomes, move_to, output, pair, seated};
use rookery_tests::harness::{
    Builder, Client, Encoding, PATIENCE, SqlConnection, TestCluster, eventually, rookery_binary, until,
};
use serde_json::{Value, json};

const SCRIPT: &str = r#"export default class {
  static manifest = { name: "dealer", version: "1.0.0", durability: "replicated" };
  dealt = 0;
  message(ctx, from, input) {
    ctx.setLabel({ last: input.says ?? "" });
    ctx.send(from, { card: input.card, dealt: ++this.dealt, by: "first" });
    if (input.last) ctx.finish({ dealt: this.dealt });
  }
}"#;

async fn publish(cluster: &TestCluster, node: usize, source: &str) {
    let file = cluster.dir().join("match.ts");
    std::fs::write(&file, source).unwrap();
    command(cluster, node, &format!("module publish {}", file.display())).await;
}

/// Sends each card as the input with the same number, padded with `bytes` extra bytes.
async fn deal(player: &Client, id: &str, cards: std::ops::RangeInclusive<u64>, bytes: usize) {
    for card in cards {
        let padding = "x".repeat(bytes);
        player.send(id, card, json!({"card": card, "padding": padding})).await;
        output(player, id, |dealt| dealt["card"] == card).await;
    }
}

async fn timeline(cluster: &TestCluster, node: usize, id: &str) -> (u16, Value) {
    cluster.ops(node).get(&format!("/v1/timelines/{id}?limit=1000")).await
}

/// The cards of a timeline, each with the number of its event.
fn cards(timeline: &Value) -> Vec<(u64, u64)> {
    let card = |event: &Value| {
        let digits = event["preview"].as_str()?.strip_prefix(r#"{"card":"#)?;
        Some((digits.split([',', '}']).next()?.parse().ok()?, event["event"].as_u64()?))
    };
    timeline["events"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(card)
        .collect()
}

fn has_cards(timeline: &Value, count: u64) -> bool {
    let is_whole = timeline["first"] == 1 && timeline["gaps"].is_null() && timeline["diverged"].is_null();
    is_whole && cards(timeline).into_iter().map(|(card, _)| card).eq(1..=count)
}

async fn end(cluster: &TestCluster, node: usize, id: &str) {
    command(cluster, node, &format!("match end {id}")).await;
    until_over(cluster, node, id).await;
}

async fn until_over(cluster: &TestCluster, node: usize, id: &str) {
    let is_over = async || cluster.ops(node).match_view(id).await["record"].is_object();
    eventually("the match is over", is_over).await;
}

async fn count(cluster: &TestCluster, sql: &str) -> i64 {
    SqlConnection::open(cluster.store_url()).await.number(sql).await
}

async fn a_match_is_recorded_through_all_that_happens_to_it(builder: Builder) {
    let mut cluster = builder.set("modules.dealer.record", "ALL").short_timing().start().await;
    publish(&cluster, 2, SCRIPT).await;
    let id = cluster.node(2).guest(Encoding::Json).await.create("dealer").await;
    let (ana, first_version) = (
        seated(&cluster, 2, &id).await,
        cluster.ops(2).match_view(&id).await["digest"].clone(),
    );
    // More than the journal of an undo, and than a chapter.
    deal(&ana, &id, 1..=25, 50_000).await;
    for (node, cards) in [(1, 26..=27), (0, 28..=30)] {
        move_to(&cluster, &id, node).await;
        deal(&ana, &id, cards, 0).await;
    }
    eventually("the live match has all its events", async || {
        has_cards(&timeline(&cluster, 1, &id).await.1, 30)
    })
    .await;

    publish(
        &cluster,
        2,
        &SCRIPT.replace("first", "second").replace("1.0.0", "1.1.0"),
    )
    .await;
    command(&cluster, 2, &format!("match upgrade {id}")).await;
    deal(&ana, &id, 31..=32, 0).await;
    cluster.node_mut(0).terminate();
    cluster.node_mut(0).exited(PATIENCE).await;
    move_to(&cluster, &id, 1).await;
    eventually("the last node has the copy", async || {
        pair(&cluster, 2, &id).await == (1, 2)
    })
    .await;
    deal(&ana, &id, 33..=35, 0).await;
    let is_whole = async || has_cards(&timeline(&cluster, 2, &id).await.1, 35);
    eventually("the store has the events up to the last base", is_whole).await;
    // What came before the backup's snapshot is written then. The last cards are still on the owner's tape, unless it was just cut.
    metric_becomes(&cluster, 1, "rookery_recording_waiting_bytes", 0.0).await;
    cluster.node_mut(1).kill();
    ana.send(&id, 36, json!({"card": 36, "says": "\u{1b}[2J\nred"})).await;
    output(&ana, &id, |dealt| dealt["card"] == 36).await;
    let (_, list) = cluster.ops(2).get("/v1/matches").await;
    assert_eq!(list["matches"][0]["label"], json!({"last": "\u{1b}[2J\nred"}), "{list}");
    let listed = command(&cluster, 2, "match list").await;
    let cells: Vec<&str> = listed.lines().nth(1).unwrap().split_whitespace().rev().collect();
    assert_eq!(cells[0], "last=\u{fffd}[2J\u{fffd}red", "{listed}");
    assert!(cells[1].ends_with(['s', 'm']) && cells[1].len() <= 3, "{listed}");

    ana.send(&id, 37, json!({"card": 37, "last": true})).await;
    until_over(&cluster, 2, &id).await;
    let whole = until("the ended match has all its events", async || {
        Some(timeline(&cluster, 2, &id).await.1).filter(|whole| has_cards(whole, 37))
    })
    .await;
    let (ops, cards) = (cluster.ops(2), cards(&whole));
    for &(card, event) in cards.iter().chain(cards.iter().rev().step_by(9)) {
        let (_, shown) = ops.get(&format!("/v1/timelines/{id}/{event}")).await;
        let by = if card <= 30 { "first" } else { "second" };
        let said = json!({"card": card, "dealt": card, "by": by});
        assert_eq!(
            (&shown["outputs"][0]["said"]["data"], &shown["saved"]["dealt"]),
            (&said, &json!(card)),
            "{event}"
        );
    }
    assert!(
        command(&cluster, 2, "records --recorded --module dealer")
            .await
            .contains(&id)
    );
    assert!(ops.match_view(&id).await["recorded"]["bytes"].as_u64() > Some(25 * 50_000));

    let file = cluster.dir().join("whole.recording");
    command(&cluster, 2, &format!("match export {id} --out {}", file.display())).await;
    let mut replay = Command::new(rookery_binary());
    replay.args(["match", "replay", "--effects", "--diff"]).arg(&file);
    let replayed = tokio::task::spawn_blocking(move || replay.output())
        .await
        .unwrap()
        .unwrap();
    assert!(replayed.status.success() && replayed.stderr.is_empty(), "{replayed:?}");
    let text = String::from_utf8(replayed.stdout).unwrap();
    let lines = text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    assert!(
        lines
            .filter_map(|line| line["said"]["data"]["dealt"].as_u64())
            .eq(1..=37),
        "{text}"
    );
    assert!(
        text.ends_with(&format!(" events {}\n", whole["last"])) && !text.contains("replayed"),
        "{text}"
    );

    let removal = format!("/v1/modules/dealer@{}", first_version.as_str().unwrap());
    let (_, refused) = ops.delete(&removal).await;
    assert!(
        refused.to_string().contains("recordings of matches need it"),
        "{refused}"
    );
    assert_eq!(ops.delete(&format!("{removal}?force=true")).await.0, 200);
    assert!(has_cards(&timeline(&cluster, 2, &id).await.1, 37));

    assert_eq!(ops.delete(&format!("/v1/players/{}", ana.player())).await.0, 200);
    let left = "select (select count(*) from recording_pieces) + (select bytes from recordings_total)";
    eventually("nothing is left", async || count(&cluster, left).await == 0).await;
    let kept = format!(
        "/v1/timelines/{id}/1?recording={}",
        whole["recording"].as_str().unwrap()
    );
    assert_eq!((ops.get(&kept).await.0, timeline(&cluster, 2, &id).await.0), (404, 404));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recording_stays_whole_through_moves_an_upgrade_a_drain_and_a_killed_owner() {
    a_match_is_recorded_through_all_that_happens_to_it(TestCluster::builder(3)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_recording_stays_whole_on_postgres() {
    a_match_is_recorded_through_all_that_happens_to_it(TestCluster::builder(3).postgres()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn recordings_outlast_an_outage_stop_at_their_bound_and_make_room_for_newer_ones() {
    let builder = TestCluster::builder(1).set("modules.echo.record", "100 %");
    let builder = builder.set("matches.recording_size", "200KiB");
    let cluster = builder.set("matches.recordings_total", "250KiB").start().await;
    let (ops, ana) = (cluster.ops(0), cluster.node(0).guest(Encoding::Json).await);
    cluster.publish("echo").await;
    cluster.publish("arena").await;
    let start = async |module| {
        let id = ana.create(module).await;
        ana.join(&id).await.unwrap();
        id
    };
    let (unrecorded, early) = (start("arena").await, start("echo").await);
    end(&cluster, 0, &unrecorded).await;
    assert!(ops.match_view(&unrecorded).await["recorded"].is_null());

    let outage = cluster.take_store().await;
    deal(&ana, &early, 1..=3, 20_000).await;
    let waits = async || ops.metric("rookery_recording_waiting_bytes").await > Some(60_000.0);
    eventually("the pieces wait", waits).await;
    outage.end().await;
    eventually("they are written", async || {
        ops.metric("rookery_recording_written_bytes_total").await > Some(60_000.0)
    })
    .await;
    end(&cluster, 0, &early).await;
    eventually("it is whole", async || {
        has_cards(&timeline(&cluster, 0, &early).await.1, 3)
    })
    .await;

    let long = start("echo").await;
    deal(&ana, &long, 1..=9, 20_000).await;
    eventually("the earlier one has made room", async || {
        ops.match_view(&early).await["recorded"].is_null()
    })
    .await;
    deal(&ana, &long, 10..=12, 20_000).await;
    end(&cluster, 0, &long).await;
    let stopped = until("its owner has forgotten its last moments", async || {
        let (_, stopped) = timeline(&cluster, 0, &long).await;
        Some(stopped).filter(|stopped| stopped["gaps"][0]["kind"] == "stopped" && stopped["gaps"][0]["next"].is_null())
    })
    .await;
    assert_eq!(
        (&stopped["first"], &stopped["recorded"]["stopped"]),
        (&json!(1), &json!("matches.recording_size"))
    );
    assert!(
        cards(&stopped).len() < 12 && stopped["recorded"]["bytes"].as_u64() <= Some(200 << 10),
        "{stopped}"
    );
    for counter in ["rookery_recordings_stopped_total", "rookery_recordings_evicted_total"] {
        assert_eq!(ops.metric(counter).await, Some(1.0), "{counter}");
    }
    let (status, refusal) = timeline(&cluster, 0, &early).await;
    assert!(
        status == 404 && refusal.to_string().contains("matches.recordings_total"),
        "{refusal}"
    );
    assert_eq!(count(&cluster, "select count(*) from recorded_matches").await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_match_that_continues_from_a_save_has_a_gap_and_its_recording_expires() {
    let builder = TestCluster::builder(2).without_backups().short_timing();
    let builder = builder.set("matches.record", "all").set("matches.recordings_for", "1s");
    let mut cluster = builder.start().await;
    publish(&cluster, 1, &SCRIPT.replace("replicated", "stored")).await;
    let id = cluster.node(1).guest(Encoding::Json).await.create("dealer").await;
    move_to(&cluster, &id, 0).await;
    let ana = seated(&cluster, 1, &id).await;
    deal(&ana, &id, 1..=3, 0).await;
    let third = until("the store has the cards", async || {
        let (_, live) = timeline(&cluster, 1, &id).await;
        has_cards(&live, 3).then(|| cards(&live)[2].1)
    })
    .await;
    let saved = format!("select count(*) from journals where last_event >= {third}");
    eventually("they are saved", async || count(&cluster, &saved).await > 0).await;
    let written = async || cluster.ops(0).metric("rookery_matches_recorded").await == Some(1.0);
    eventually("the match counts as recorded", written).await;
    cluster.node_mut(0).kill();
    let restored = until("the match is restored", async || {
        Some(timeline(&cluster, 1, &id).await.1).filter(|live| live["gaps"][0]["kind"] == "restored")
    })
    .await;
    assert_eq!(restored["first"], 1, "{restored}");
    let next = format!("/v1/timelines/{id}/{}", restored["gaps"][0]["next"]);
    let (_, loaded) = cluster.ops(1).get(&next).await;
    assert_eq!(loaded["kind"], "signal", "{loaded}");
    // A small correction of the clock does not hold up the deletion.
    let step = "begin immediate; drop view clock;
                create view clock as select cast(unixepoch('subsec') * 1000 as integer) + 2000 as now_ms; commit";
    SqlConnection::open(cluster.store_url()).await.run(step).await;
    end(&cluster, 1, &id).await;
    eventually("it is deleted", async || {
        count(&cluster, "select count(*) from recording_pieces").await == 0
    })
    .await;
}
