//! Tests `stored` matches under lasting failures: a database outage, a dead node, or a match that can never start. Nodes must pause between
//! retries, and anyone who waits must be told.

use std::time::Duration;

use rookery_tests::harness::{Client, Encoding, Ops, TestCluster, courier, eventually, ledger, until};
use serde_json::{Value, json};
use tokio::time::Instant;

async fn world(ops: &Ops) -> Value {
    ops.get("/v1/worlds").await.1["worlds"][0].clone()
}

async fn reads(ops: &Ops) -> f64 {
    let reads = ops
        .metric("rookery_store_seconds_count{operation=\"read_match\"}")
        .await;
    reads.expect("the metric is there from the start")
}

/// Mail to a zone whose node has just died waits for whoever takes the zone over.
#[tokio::test(flavor = "multi_thread")]
async fn a_dead_node_does_not_make_the_others_ask_the_store_without_a_pause() {
    let builder = TestCluster::builder(3)
        .without_backups()
        .set("worlds.w.zones.a", "ledger");
    let mut cluster = builder.set("worlds.w.zones.b", "ledger").start().await;
    let ops = cluster.ops(0);
    ops.publish(ledger()).await;
    ops.publish(courier()).await;
    eventually("the world is online", async || {
        world(&ops).await["online"] == json!(true)
    })
    .await;
    let here = cluster.node(0).name().to_owned();
    let zones = world(&ops).await["zones"].clone();
    let mut zones = zones.as_array().expect("a list").iter();
    let zone = zones
        .find(|zone| zone["owner"] != json!(here))
        .expect("zones spread")
        .clone();
    let owner = zone["owner"].as_str().expect("the zone runs").to_owned();
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let writer = until("a match of this node writes", async || {
        let writer = ana.create("courier").await;
        (ops.match_view(&writer).await["owner"] == json!(here)).then_some(writer)
    })
    .await;
    ana.join(&writer).await.expect("the match takes players");

    let dead = cluster.index_of(&owner);
    cluster.node_mut(dead).kill();
    let (before, since) = (reads(&ops).await, Instant::now());
    let letter = json!({"tell": format!("w/{}", zone["zone"].as_str().unwrap()), "text": "are you there?"});
    ana.send(&writer, 1, letter).await;
    eventually("the zone runs elsewhere", async || {
        let world = world(&ops).await;
        let mut zones = world["zones"].as_array().expect("a list").iter();
        zones.any(|now| now["zone"] == zone["zone"] && now["owner"] != json!(owner) && now["state"] == "running")
    })
    .await;
    let a_second = (reads(&ops).await - before) / since.elapsed().as_secs_f64();
    assert!(a_second < 10.0, "{a_second} reads of matches a second");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_match_that_is_refused_with_a_text_that_no_database_keeps_ends_as_failed() {
    let cluster = TestCluster::builder(1).postgres().start().await;
    cluster.publish("duel").await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let refused = ana.create_with(json!({"module": "duel", "params": {"\0": 1}})).await;
    let refused = refused.expect_err("duel has no such parameter");
    assert_eq!(refused.code, "match.refused", "{refused:?}");
    let ops = cluster.ops(0);
    let record = until("the match is over", async || {
        let (_, page) = ops.get("/v1/records").await;
        page["records"].get(0).cloned()
    })
    .await;
    assert_eq!(record["status"], "failed", "{record}");
    assert!(
        record["reason"].as_str().is_some_and(|reason| !reason.is_empty()),
        "{record}"
    );
    // What is looked for by such a text is not there, and that is no outage.
    let missing = ana.join("no\0name").await.expect_err("there is no such match");
    assert_eq!(missing.code, "match.not_found");
    let missing = ana.create_with(json!({"module": "du\0el"})).await;
    assert_eq!(missing.expect_err("there is no such module").code, "module.not_found");
}

/// A `stored` match on the node with this index, and its player there or elsewhere.
async fn ledger_on(cluster: &TestCluster, player: &Client, index: usize) -> String {
    let game_match = until("a ledger is placed there", async || {
        let game_match = player.create("ledger").await;
        (cluster.ops(0).match_view(&game_match).await["owner"] == cluster.node(index).name()).then_some(game_match)
    })
    .await;
    player.join(&game_match).await.expect("the ledger takes players");
    game_match
}

async fn sum_is(player: &Client, sum: i64) {
    player
        .push_where("the sum", |push| push["data"]["sum"] == json!(sum))
        .await;
}

/// The match's entry in the operators' list.
async fn listed(ops: &Ops, game_match: &str) -> Value {
    let (status, page) = ops.get("/v1/matches").await;
    assert_eq!(status, 200, "{page}");
    let mut matches = page["matches"].as_array().expect("a list").iter();
    let shown = matches.find(|shown| shown["match"] == game_match);
    shown.unwrap_or_else(|| panic!("{game_match} is not in {page}")).clone()
}

/// The expected time from the start of a database outage until a match pauses. It pauses when its 10 s lease expires, counted from the last
/// renewal, plus half a second.
const STANDS_STILL_AFTER: std::ops::Range<Duration> = Duration::from_secs(5)..Duration::from_secs(14);

const OUTAGE: Duration = Duration::from_secs(15);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn players_and_operators_hear_that_stored_matches_wait_for_the_store_and_that_they_go_on() {
    let cluster = TestCluster::builder(2).without_backups().postgres().start().await;
    cluster.ops(0).publish(ledger()).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let ben = cluster.node(1).guest(Encoding::MsgPack).await;
    ledger_on(&cluster, &cluster.node(0).guest(Encoding::Json).await, 0).await;
    let game_match = ledger_on(&cluster, &ana, 1).await;
    ben.join(&game_match).await.unwrap();
    ana.send(&game_match, 1, json!({"add": 1})).await;
    sum_is(&ana, 1).await;

    let outage = cluster.take_store().await;
    let began = Instant::now();
    for player in [&ana, &ben] {
        let waiting = player.push_of("match.waiting").await;
        assert_eq!(
            (&waiting["match"], &waiting["why"]),
            (&json!(game_match), &json!("store"))
        );
    }
    assert!(STANDS_STILL_AFTER.contains(&began.elapsed()), "{:?}", began.elapsed());
    let shown = listed(&cluster.ops(0), &game_match).await;
    assert_eq!(shown["waits"], "store", "{shown}");
    ana.send(&game_match, 2, json!({"add": 1})).await;
    tokio::time::sleep_until(began + OUTAGE).await;
    outage.end().await;

    // Whoever has nothing to say hears that it goes on, too; and what was sent meanwhile is not lost.
    let goes_on = ben.push_where("it goes on", |push| push["type"] == "match.ack").await;
    assert_eq!((&goes_on["match"], &goes_on["n"]), (&json!(game_match), &json!(0)));
    sum_is(&ana, 2).await;
    let shown = listed(&cluster.ops(0), &game_match).await;
    assert!(shown.get("waits").is_none(), "{shown}");
    // Each node renews its lease at its own time.
    eventually("the other node's matches go on too", async || {
        let (status, page) = cluster.ops(0).get("/v1/matches").await;
        status == 200 && !page.to_string().contains("waits")
    })
    .await;
    let owner = cluster.node(1);
    assert_eq!(owner.log_lines("matches stand still until it does").len(), 1);
    // The log is written up to a quarter of a second after the matches continue.
    eventually("it is said that they go on", async || {
        !owner.log_lines("its matches go on").is_empty()
    })
    .await;
    assert_eq!(owner.log_lines("its matches go on").len(), 1);
    let pauses = owner
        .ops()
        .metric("rookery_match_pause_seconds_count{reason=\"store\"}")
        .await;
    assert!(pauses.is_some_and(|pauses| pauses >= 1.0), "{pauses:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_node_that_stops_while_the_store_is_away_saves_its_last_states_when_it_is_back() {
    let builder = TestCluster::builder(1).postgres();
    let mut cluster = builder.set("drain.deadline", "25s").start().await;
    cluster.ops(0).publish(ledger()).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let game_match = ledger_on(&cluster, &ana, 0).await;
    ana.send(&game_match, 1, json!({"add": 1})).await;
    sum_is(&ana, 1).await;
    let pid = cluster.node(0).pid();

    let outage = cluster.take_store().await;
    ana.send(&game_match, 2, json!({"add": 1})).await;
    sum_is(&ana, 2).await;
    terminate(pid);
    tokio::time::sleep(Duration::from_secs(8)).await;
    outage.end().await;
    cluster.node_mut(0).exited(Duration::from_secs(25)).await;
    assert_eq!(cluster.node(0).log_lines("matches were saved a last time").len(), 1);

    cluster.restart(0).await;
    let ben = cluster.node(0).guest(Encoding::Json).await;
    until("the ledger runs again", async || ben.join(&game_match).await.ok()).await;
    ben.send(&game_match, 1, json!({"add": 1})).await;
    sum_is(&ben, 3).await;
}

/// Sends SIGTERM to a node by its process id, for use while an outage has borrowed the `TestCluster`.
fn terminate(pid: u32) {
    let pid = rustix::process::Pid::from_raw(pid as i32).expect("a process has an id");
    rustix::process::kill_process(pid, rustix::process::Signal::TERM).expect("our own child can be signalled");
}
