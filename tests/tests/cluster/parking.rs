//! Tests what happens to matches when their node stops: which are parked (saved to the database), which node resumes them, and what happens
//! to the rest.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use rookery_test_guest::{Guest, tape};
use rookery_tests::harness::placed::{command, create_on, metric_becomes, move_to, output, pair, seated};
use rookery_tests::harness::{
    Account, Builder, Client, Encoding, PATIENCE, SqlConnection, TestCluster, eventually, ledger, publish_script, until,
};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::ending::{scribe, stored};

/// A match script that applies five inputs a second and has no grace period for reconnecting. Its timer fires after the last of ten inputs.
const PARLOUR: &str = r#"
export default class {
  static manifest = { name: "parlour", durability: "memory", tickHz: 5, pace: true, graceMs: 0 };
  heard = [];
  tick() {}
  leave(ctx, seat, reason) { this.heard.push(reason); }
  signal(ctx, { topic }) { this.heard.push(topic); }
  message(ctx, seat, card) {
    if (card === 1) ctx.setTimer(1, 3000);
    ctx.send("everyone", { card, began: ctx.unixMs - ctx.nowMs });
  }
  timer(ctx) { ctx.send("everyone", { heard: this.heard, began: ctx.unixMs - ctx.nowMs }); }
}"#;

macro_rules! on_both_databases {
    ($($test:ident,)*) => {$(
        mod $test {
            use super::TestCluster;

            #[tokio::test(flavor = "multi_thread")]
            async fn sqlite() {
                super::$test(TestCluster::builder).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            #[ignore = "needs PostgreSQL"]
            async fn postgres() {
                super::$test(|nodes| TestCluster::builder(nodes).postgres()).await;
            }
        }
    )*};
}

on_both_databases! {
    a_match_continues_once_with_its_seats_its_timer_and_the_inputs_that_waited,
    a_match_that_does_not_fit_or_waits_too_long_gets_its_last_call_unless_it_is_stored,
    passwords_and_saved_states_are_parked_and_a_damaged_image_is_reported,
    other_nodes_resume_the_matches_of_one_node_and_of_a_whole_cluster,
}

async fn stop(cluster: &mut TestCluster, nodes: &[usize], signal: Signal) {
    stop_with_code(cluster, nodes, signal, 0).await;
}

async fn stop_with_code(cluster: &mut TestCluster, nodes: &[usize], signal: Signal, code: i32) {
    for node in nodes {
        kill_process(Pid::from_raw(cluster.node(*node).pid() as i32).unwrap(), signal).unwrap();
    }
    for node in nodes {
        let status = cluster.node_mut(*node).exited(PATIENCE).await;
        assert_eq!(status.code(), Some(code), "{}", cluster.node(*node).log());
    }
}

async fn runs(cluster: &TestCluster, asked: usize, id: &str) -> Value {
    until("the match runs", async || {
        let view = cluster.ops(asked).match_view(id).await;
        assert!(view["record"].is_null(), "{view}");
        view["state_hash"].is_string().then_some(view)
    })
    .await
}

async fn ends(cluster: &TestCluster, id: &str, status: &str, reason: &str) {
    let record = until("the match is over", async || {
        Some(cluster.ops(0).match_view(id).await["record"].take()).filter(Value::is_object)
    })
    .await;
    assert_eq!([&record["status"], &record["reason"]], [status, reason]);
}

/// Sends one digit to a match of the test guest `tape`, and returns all digits that the match has received so far.
async fn taped(player: &Client, id: &str, digit: u64) -> Value {
    player.send_unnumbered(id, json!(digit)).await;
    output(player, id, Value::is_string).await
}

/// Adds a trigger that keeps any node from claiming this match once it is parked. Works on SQLite only.
async fn keep_parked(cluster: &TestCluster, id: &str) -> SqlConnection {
    let mut database = SqlConnection::open(cluster.store_url()).await;
    let keep = format!(
        "create trigger kept before update of owner_generation on matches
         when old.owner_generation = 0 and old.id = '{id}' begin select raise(ignore); end"
    );
    database.run(&keep).await;
    database
}

fn parkings(outcome: &str) -> String {
    format!("rookery_match_parkings_total{{outcome=\"{outcome}\"}}")
}

async fn a_match_continues_once_with_its_seats_its_timer_and_the_inputs_that_waited(builder: fn(usize) -> Builder) {
    let mut cluster = builder(1).set("matches.record", "all").start().await;
    let file = cluster.dir().join("parlour.js");
    std::fs::write(&file, PARLOUR).unwrap();
    publish_script(&cluster, file).await;
    let id = create_on(&cluster, "parlour", 0).await;
    let (ana, ben) = (seated(&cluster, 0, &id).await, seated(&cluster, 0, &id).await);
    for card in 1..=10 {
        ana.send(&id, card, json!(card)).await;
    }
    // The node has read all ten when it answers this.
    ana.ask("match.list", json!({})).await.unwrap();
    let first = ben.push_of("match.data").await;
    stop(&mut cluster, &[0], Signal::INT).await;
    assert_eq!(ben.push_of("match.waiting").await["why"], "parked");
    let stopped = Instant::now();
    tokio::time::sleep(Duration::from_millis(500)).await;
    let away_ms = stopped.elapsed().as_millis() as u64;

    // Ana does not come back, so nobody sends her inputs again.
    cluster.restart(0).await;
    runs(&cluster, 0, &id).await;
    let resume = json!({"resume": {"token": ben.opened()["resume_token"], "matches": {&id: first["seq"]}}});
    let ben = Client::open_with(cluster.node(0).client_address(), Encoding::Json, resume).await;
    let (mut cards, mut bell) = (Vec::new(), Value::Null);
    while cards.len() < 9 || bell.is_null() {
        let data = output(&ben, &id, Value::is_object).await;
        match data["card"].as_u64() {
            Some(card) => cards.push(card),
            None => bell = data,
        }
    }
    assert_eq!((cards, &bell["heard"]), (Vec::from_iter(2..=10), &json!([])));
    ben.send(&id, 1, json!(11)).await;
    let [before, after] =
        [&first["data"], &output(&ben, &id, Value::is_object).await].map(|data| data["began"].as_u64().unwrap());
    assert!(
        after >= before + away_ms,
        "only the wall clock ran on: {before} {after}"
    );
    let (_, timeline) = cluster.ops(0).get(&format!("/v1/timelines/{id}")).await;
    assert_eq!(
        (&timeline["first"], &timeline["gaps"]),
        (&json!(1), &Value::Null),
        "{timeline}"
    );

    cluster.node_mut(0).kill();
    cluster.restart(0).await;
    ends(&cluster, &id, "lost", "node_died").await;
    let mut database = SqlConnection::open(cluster.store_url()).await;
    eventually("its image is deleted", async || {
        database.number("select count(*) from parked").await == 0
    })
    .await;
}

async fn a_match_that_does_not_fit_or_waits_too_long_gets_its_last_call_unless_it_is_stored(
    builder: fn(usize) -> Builder,
) {
    for (key, value, signal, reason) in [
        ("matches.parked_for", "1ms", Signal::TERM, "parked_too_long"),
        ("drain.deadline", "0s", Signal::TERM, "not_parked"),
        ("matches.parked_for", "0s", Signal::INT, "draining"),
    ] {
        let mut cluster = builder(1).set(key, value).start().await;
        cluster.ops(0).publish(&scribe()).await;
        cluster.ops(0).publish(ledger()).await;
        let account = Account::guest(cluster.node(0).client_address()).await;
        let ana = Client::open(cluster.node(0).client_address(), Encoding::Json, &account).await;
        let named = ana
            .create_with(json!({"module": "tape", "name": "final"}))
            .await
            .unwrap();
        let kept = ana.create("ledger").await;
        ana.join(&named).await.unwrap();
        stop_with_code(&mut cluster, &[0], signal, if reason == "not_parked" { 74 } else { 0 }).await;

        cluster.restart(0).await;
        ends(&cluster, &named, "failed", reason).await;
        let ana = Client::open(cluster.node(0).client_address(), Encoding::Json, &account).await;
        assert_eq!(stored(&ana, "match.ending").await, json!({"reason": "draining"}));
        runs(&cluster, 0, &kept).await;
        metric_becomes(
            &cluster,
            0,
            &parkings("expired"),
            f64::from(reason == "parked_too_long"),
        )
        .await;
        metric_becomes(&cluster, 0, &parkings("not_parked"), f64::from(reason == "not_parked")).await;
    }
}

async fn passwords_and_saved_states_are_parked_and_a_damaged_image_is_reported(builder: fn(usize) -> Builder) {
    let mut cluster = builder(1).start().await;
    let (ops, ana) = (cluster.ops(0), cluster.node(0).guest(Encoding::Json).await);
    ops.publish(&tape("1.0.0").component()).await;
    let locked = ana
        .create_with(json!({"module": "tape", "name": "den", "password": "sesame"}))
        .await
        .unwrap();
    let damaged = ana.create("tape").await;
    ops.publish(&tape("2.0.0").declining_images().component()).await;
    ops.publish(&Guest::new("mute").declining_images().component()).await;
    let (saved, mute) = (ana.create("tape").await, ana.create("mute").await);
    ana.join(&saved).await.unwrap();
    taped(&ana, &saved, 1).await;
    stop(&mut cluster, &[0], Signal::TERM).await;
    let cut = format!("update parked set image = substr(image, 1, 40) where match_id = '{damaged}'");
    SqlConnection::open(cluster.store_url()).await.run(&cut).await;

    // A node that does not park resumes all the same.
    cluster.node_mut(0).next_life().set("matches.parked_for", "0s");
    cluster.restart(0).await;
    let ben = seated(&cluster, 0, &saved).await;
    assert_eq!(taped(&ben, &saved, 2).await, "12");
    assert_eq!(ben.join("den").await.unwrap_err().code, "match.refused");
    let joined = ben
        .ask("match.join", json!({"match": "den", "password": "sesame"}))
        .await;
    assert_eq!(joined.unwrap()["match"], locked);
    ends(&cluster, &mute, "failed", "draining").await;
    ends(&cluster, &damaged, "lost", "copy_unusable").await;
}

async fn other_nodes_resume_the_matches_of_one_node_and_of_a_whole_cluster(builder: fn(usize) -> Builder) {
    let mut cluster = builder(3).start().await;
    let mut guest = tape("1.0.0");
    guest.durability = 1;
    cluster.ops(0).publish(&guest.component()).await;
    let id = create_on(&cluster, "tape", 2).await;
    pair(&cluster, 0, &id).await;
    let ana = seated(&cluster, 0, &id).await;
    taped(&ana, &id, 1).await;
    stop(&mut cluster, &[2], Signal::INT).await;
    ana.send(&id, 1, json!(2)).await;
    assert_eq!(output(&ana, &id, Value::is_string).await, "12");

    let mut ids = vec![id.clone()];
    for _ in 0..30 {
        let (_, created) = cluster.ops(0).post("/v1/matches", json!({"module": "tape"})).await;
        ids.push(created["match"].as_str().unwrap().into());
    }
    stop(&mut cluster, &[0, 1], Signal::TERM).await;
    // Node 2 has parked none of them.
    cluster.node_mut(2).next_life().set("cluster.seeds", "");
    cluster.restart(2).await;
    let mut owners = BTreeSet::new();
    for id in &ids {
        owners.insert(
            runs(&cluster, 2, id).await["owner"]
                .as_str()
                .map(|name| cluster.index_of(name)),
        );
    }
    assert_eq!(owners, [Some(2)].into());
    assert_eq!(taped(&seated(&cluster, 2, &id).await, &id, 3).await, "123");
    metric_becomes(&cluster, 2, &parkings("resumed"), 31.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drain_parks_what_it_cannot_move_without_waiting_for_its_deadline() {
    let mut cluster = TestCluster::builder(2)
        .without_backups()
        .set("drain.deadline", "30m")
        .start()
        .await;
    cluster.ops(0).publish(&tape("1.0.0").component()).await;
    let id = create_on(&cluster, "tape", 1).await;
    let ana = seated(&cluster, 0, &id).await;
    taped(&ana, &id, 1).await;
    stop(&mut cluster, &[1], Signal::TERM).await;
    ana.send(&id, 1, json!(2)).await;
    assert_eq!(output(&ana, &id, Value::is_string).await, "12");
    metric_becomes(&cluster, 0, &parkings("resumed"), 1.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn matches_with_players_are_parked_first_and_operators_see_and_end_one_that_stays_parked() {
    let mut cluster = TestCluster::start(1).await;
    cluster.ops(0).publish(&tape("1.0.0").component()).await;
    for _ in 0..70 {
        assert_eq!(
            cluster.ops(0).post("/v1/matches", json!({"module": "tape"})).await.0,
            200
        );
    }
    let id = create_on(&cluster, "tape", 0).await;
    let _ana = seated(&cluster, 0, &id).await;
    let mut database = keep_parked(&cluster, &id).await;
    stop(&mut cluster, &[0], Signal::TERM).await;
    // The batch of 64 that it leads may be written after the other one.
    let place = database.number("select rowid from parked where players = 1").await;
    assert!([1, 8].contains(&place), "{place}");

    cluster.restart(0).await;
    metric_becomes(&cluster, 0, "rookery_matches_parked", 1.0).await;
    let listed = command(&cluster, 0, "match list").await;
    assert!(
        listed.lines().any(|line| line.contains(&id) && line.contains("parked")),
        "{listed}"
    );
    assert_eq!(cluster.ops(0).match_view(&id).await["status"], "parked");
    command(&cluster, 0, &format!("match end {id}")).await;
    assert_eq!(cluster.ops(0).match_view(&id).await["status"], "ended");
    metric_becomes(&cluster, 0, "rookery_matches_parked", 0.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_mail_of_a_match_waits_through_a_restart_for_its_parked_target() {
    let mut cluster = TestCluster::start(1).await;
    let guest = tape("1.0.0").on("message", "(call $tell (i32.const 1) @'den' @'7') (call $finish @'1')");
    cluster
        .ops(0)
        .publish(&guest.on("receive", "(call $finish @'2')").component())
        .await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let target = ana.create_with(json!({"module": "tape", "name": "den"})).await.unwrap();
    let mut database = keep_parked(&cluster, &target).await;
    stop(&mut cluster, &[0], Signal::TERM).await;
    cluster.restart(0).await;
    let sender = create_on(&cluster, "tape", 0).await;
    let ben = seated(&cluster, 0, &sender).await;
    ben.send(&sender, 1, json!(1)).await;
    ben.push_of("match.ended").await;
    stop(&mut cluster, &[0], Signal::TERM).await;

    database.run("drop trigger kept").await;
    cluster.restart(0).await;
    for (id, outcome) in [(sender, 1), (target, 2)] {
        eventually("it ends", async || {
            cluster.ops(0).match_view(&id).await["outcome"] == outcome
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_match_whose_image_the_database_refuses_is_ended() {
    let mut cluster = TestCluster::builder(1).set("drain.deadline", "12s").start().await;
    cluster.ops(0).publish(&tape("1.0.0").component()).await;
    let id = create_on(&cluster, "tape", 0).await;
    let refuse = "create trigger no_room before insert on parked begin select raise(abort, 'no'); end";
    SqlConnection::open(cluster.store_url()).await.run(refuse).await;
    stop_with_code(&mut cluster, &[0], Signal::TERM, 74).await;
    assert_eq!(cluster.node(0).log_lines("not all matches were parked").len(), 1);
    cluster.restart(0).await;
    ends(&cluster, &id, "failed", "not_parked").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn the_clock_of_a_match_stands_still_while_its_claim_waits_for_the_database() {
    let mut cluster = TestCluster::builder(1).postgres().start().await;
    let file = cluster.dir().join("parlour.js");
    std::fs::write(&file, PARLOUR).unwrap();
    publish_script(&cluster, file).await;
    let id = create_on(&cluster, "parlour", 0).await;
    let began_ms = async |cluster: &TestCluster| {
        let player = seated(cluster, 0, &id).await;
        player.send(&id, 1, json!(0)).await;
        output(&player, &id, Value::is_object).await["began"].as_u64().unwrap()
    };
    let before = began_ms(&cluster).await;
    stop(&mut cluster, &[0], Signal::TERM).await;
    let (stopped, mut database) = (Instant::now(), SqlConnection::open(cluster.store_url()).await);
    database.run("begin; select from matches for share").await;
    cluster.restart(0).await;
    let waiting = "select count(*) from pg_locks where not granted and pg_backend_pid() = any (pg_blocking_pids(pid))";
    eventually("the node claims the match", async || database.number(waiting).await > 0).await;
    tokio::time::sleep(Duration::from_millis(2_500)).await;
    let away_ms = stopped.elapsed().as_millis() as u64;
    database.run("commit").await;
    runs(&cluster, 0, &id).await;
    assert!(began_ms(&cluster).await >= before + away_ms);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_player_who_is_sent_on_to_a_node_that_stops_too_keeps_their_seat() {
    let mut cluster = TestCluster::start(2).await;
    let file = cluster.dir().join("parlour.js");
    std::fs::write(&file, PARLOUR).unwrap();
    publish_script(&cluster, file).await;
    let id = create_on(&cluster, "parlour", 0).await;
    let ana = seated(&cluster, 0, &id).await;
    // Node 1 is slow to say that it stops.
    cluster.node_mut(1).stop();
    for node in [1, 0] {
        cluster.node_mut(node).terminate();
    }
    ana.push_of("session.going_away").await;
    drop(ana);
    tokio::time::sleep(Duration::from_millis(500)).await;
    cluster.node_mut(1).cont();
    for node in [0, 1] {
        assert!(cluster.node_mut(node).exited(PATIENCE).await.success());
    }
    cluster.node_mut(0).next_life().set("cluster.seeds", "");
    cluster.restart(0).await;
    assert_eq!(runs(&cluster, 0, &id).await["players"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_match_continues_after_a_player_was_erased_while_it_was_parked_and_its_image_goes() {
    let mut cluster = TestCluster::start(1).await;
    cluster.ops(0).publish(&tape("1.0.0").component()).await;
    let id = create_on(&cluster, "tape", 0).await;
    let ana = seated(&cluster, 0, &id).await;
    taped(&ana, &id, 1).await;
    let mut database = keep_parked(&cluster, &id).await;
    stop(&mut cluster, &[0], Signal::TERM).await;
    cluster.restart(0).await;
    command(&cluster, 0, &format!("player erase {}", ana.player())).await;
    database.run("drop trigger kept").await;

    runs(&cluster, 0, &id).await;
    let resume = json!({"resume": {"token": ana.opened()["resume_token"], "matches": {&id: 0}}});
    let back = Client::try_open_with(cluster.node(0).client_address(), Encoding::Json, resume).await;
    assert!(back.is_err());
    assert_eq!(taped(&seated(&cluster, 0, &id).await, &id, 2).await, "12");
    eventually("its image is deleted", async || {
        database.number("select count(*) from parked").await == 0
    })
    .await;
}

/// A match script that reports, in match time, when a player was last away and when a seat was first given up.
const PORCH: &str = r#"
export default class {
  static manifest = { name: "porch", version: "1.0.0", durability: "DURABILITY", graceMs: 50 };
  away = null;
  left = null;
  signal(ctx, { topic }) { if (topic === "seat.away") this.away = ctx.nowMs; }
  leave(ctx) { this.left ??= ctx.nowMs; }
  message(ctx) { ctx.send("everyone", { away: this.away, left: this.left, now: ctx.nowMs }); }
}"#;

async fn publish_porch(cluster: &TestCluster, durability: &str, version: &str) {
    let file = cluster.dir().join("porch.js");
    std::fs::write(&file, PORCH.replace("DURABILITY", durability).replace("1.0.0", version)).unwrap();
    publish_script(cluster, file).await;
}

/// Waits until the match has run for longer than its grace period with a player away. Asserts that no seat was given up in the match's
/// first 30 s.
async fn holds_its_seats(cluster: &TestCluster, node: usize, id: &str, after: &str) {
    let watcher = cluster.node(node).guest(Encoding::Json).await;
    until("the match takes players", async || watcher.join(id).await.ok()).await;
    let mut since_ms = None;
    let told = until("a grace period would be over", async || {
        watcher.send_unnumbered(id, json!(0)).await;
        let told = watcher.push_of("match.data").await["data"].take();
        let now_ms = told["now"].as_u64().filter(|_| !told["away"].is_null())?;
        (now_ms > *since_ms.get_or_insert(now_ms) + 200).then_some(told)
    })
    .await;
    assert!(
        told["left"].as_u64().is_none_or(|at_ms| at_ms >= 30_000),
        "after {after}: {told}"
    );
}

/// A match that node 0 has parked and node 1 has resumed, with a player who is away.
async fn resumed_porch(builder: Builder, durability: &str) -> (TestCluster, String) {
    // The match is empty while its next version compiles.
    let builder = builder.set("matches.empty_after", "30m");
    let mut cluster = builder.set("cluster.rebalance", false).short_timing().start().await;
    publish_porch(&cluster, durability, "1.0.0").await;
    let id = create_on(&cluster, "porch", 0).await;
    // Now, so that compiling takes nothing of the hold.
    publish_porch(&cluster, durability, "1.0.1").await;
    stop(&mut cluster, &[0], Signal::INT).await;
    runs(&cluster, 1, &id).await;
    drop(seated(&cluster, 1, &id).await);
    holds_its_seats(&cluster, 1, &id, "the restart").await;
    cluster.restart(0).await;
    cluster.settled().await;
    (cluster, id)
}

#[tokio::test(flavor = "multi_thread")]
async fn seats_stay_held_through_a_move_an_upgrade_and_a_take_over_by_the_backup() {
    let (mut cluster, id) = resumed_porch(TestCluster::builder(2), "replicated").await;
    move_to(&cluster, &id, 0).await;
    holds_its_seats(&cluster, 0, &id, "a move").await;
    command(&cluster, 0, &format!("match upgrade {id}")).await;
    holds_its_seats(&cluster, 0, &id, "an upgrade").await;
    assert_eq!(pair(&cluster, 0, &id).await, (0, 1));
    cluster.node_mut(0).kill();
    cluster.restart(0).await;
    holds_its_seats(&cluster, 1, &id, "a take-over").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn seats_stay_held_through_a_move_of_a_saved_state_and_a_restore() {
    let (mut cluster, id) = resumed_porch(TestCluster::builder(2).without_backups(), "stored").await;
    move_to(&cluster, &id, 0).await;
    holds_its_seats(&cluster, 0, &id, "a move").await;
    eventually("its new owner has saved it", async || {
        cluster
            .ops(0)
            .metric("rookery_match_saves_total{outcome=\"written\"}")
            .await
            > Some(0.0)
    })
    .await;
    cluster.node_mut(0).kill();
    cluster.restart(0).await;
    holds_its_seats(&cluster, 0, &id, "a restore").await;
}
