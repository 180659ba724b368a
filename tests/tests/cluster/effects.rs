//! Tests that a match's effects happen once and in order, whatever happens to the database, the match or its node.

use std::time::Duration;

use rookery_tests::harness::{Builder, Client, Encoding, TestCluster, courier, eventually, ledger, until};
use serde_json::{Value, json};
use sqlx::{Connection, PgConnection};

async fn start(builder: Builder) -> TestCluster {
    let cluster = builder.postgres().start().await;
    cluster.ops(0).publish(courier()).await;
    cluster.ops(0).publish(ledger()).await;
    cluster
}

/// A match on the node with this index, and its player on the first node.
async fn played(cluster: &TestCluster, module: &str, index: usize) -> (String, Client) {
    let player = cluster.node(0).guest(Encoding::Json).await;
    let game_match = until("a match is placed there", async || {
        let game_match = player.create(module).await;
        let owner = cluster.ops(0).match_view(&game_match).await["owner"].clone();
        if owner != cluster.node(index).name() {
            cluster
                .ops(0)
                .post(&format!("/v1/matches/{game_match}/end"), json!({}))
                .await;
            return None;
        }
        Some(game_match)
    })
    .await;
    player.join(&game_match).await.expect("the match takes players");
    (game_match, player)
}

async fn connect(cluster: &TestCluster) -> PgConnection {
    PgConnection::connect(cluster.store_url())
        .await
        .expect("the database answers")
}

async fn count(cluster: &TestCluster, query: &'static str) -> i64 {
    let counted = sqlx::query_scalar(query).fetch_one(&mut connect(cluster).await).await;
    counted.expect("the query is right")
}

/// Runs `statement` in a transaction, and holds its locks until the returned connection is dropped.
async fn lock(cluster: &TestCluster, statement: &'static str) -> PgConnection {
    let mut connection = connect(cluster).await;
    for statement in ["begin", statement] {
        sqlx::raw_sql(statement).execute(&mut connection).await.unwrap();
    }
    connection
}

/// Returns the match's status and the total number of stored values, read in one statement.
async fn record(cluster: &TestCluster, game_match: &str) -> (String, i64) {
    let query = sqlx::query_as("select status, (select count(*) from storage) from matches where id = $1");
    let found = query.bind(game_match).fetch_one(&mut connect(cluster).await).await;
    found.expect("the match has a row")
}

/// Returns how many stored values exist when the match's status is first seen to be `ended`.
async fn values_at_the_end(cluster: &TestCluster, game_match: &str) -> i64 {
    let (status, values) = until("the record is written", async || {
        let (status, values) = record(cluster, game_match).await;
        (!["starting", "running"].contains(&status.as_str())).then_some((status, values))
    })
    .await;
    assert_eq!(status, "ended");
    values
}

/// Returns the next storage result that the courier match forwards to the player: `[key, version, value]`, or the error.
async fn kept(player: &Client) -> Value {
    let is_answer = |push: &Value| push["data"]["kept"].is_number() || push["data"]["answer"].is_number();
    let push = player.push_where("an answer to the match", is_answer).await;
    match &push["data"]["error"] {
        Value::Null => push["data"]["values"][0].clone(),
        error => error.clone(),
    }
}

/// Waits until the match has applied all that this player sent before.
async fn applied(player: &Client, game_match: &str) {
    player.send_unnumbered(game_match, json!({"ask": true})).await;
    player
        .push_where("its answer", |push| push["data"]["held"].is_number())
        .await;
}

/// The length of the database outage. It is longer than one attempt waits for a lock.
const OUTAGE: Duration = Duration::from_secs(2);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn what_a_match_does_last_while_the_store_is_away_happens_before_its_record_says_ended() {
    let cluster = start(TestCluster::builder(1)).await;
    let (finishing, ana) = played(&cluster, "courier", 0).await;
    let (saved, ben) = played(&cluster, "ledger", 0).await;
    let cleo = cluster.node(0).guest(Encoding::Json).await;
    let post = cleo.create_with(json!({"module": "courier", "name": "post"})).await;
    cleo.join(&post.unwrap()).await.unwrap();

    let outage = cluster.take_store().await;
    let last = json!({"keep": "prize", "say": ["room:hall", "bye"], "tell": "post", "text": "done", "finish": true});
    ana.send(&finishing, 1, last).await;
    ben.send(&saved, 1, json!({"add": 7, "put": "sum", "finish": true}))
        .await;
    for player in [&ana, &ben] {
        player.push_of("match.ended").await;
    }
    tokio::time::sleep(OUTAGE).await;
    outage.end().await;

    assert!(values_at_the_end(&cluster, &finishing).await >= 1);
    assert_eq!(count(&cluster, "select count(*) from channel_lines").await, 1);
    assert_eq!(values_at_the_end(&cluster, &saved).await, 2);
    assert_eq!(cluster.ops(0).match_view(&saved).await["saved"]["state"]["sum"], 7);
    cleo.push_where("the letter", |push| push["data"]["mail"] == "done")
        .await;
    let ops = cluster.ops(0);
    assert!(ops.metric("rookery_effects_repeated_total").await >= Some(2.0));
    for gauge in ["rookery_effects_waiting", "rookery_matches_ending"] {
        eventually(gauge, async || ops.metric(gauge).await == Some(0.0)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_write_whose_commit_is_not_answered_happens_once_and_the_match_hears_that() {
    let mut cluster = start(TestCluster::builder(1)).await;
    let proxy = cluster.restart_behind_proxy(0, Duration::ZERO).await;
    let (game_match, ana) = played(&cluster, "courier", 0).await;
    proxy.lose_answer_to_commit_of("talisman");
    // A second application would be a conflict.
    ana.send(&game_match, 1, json!({"keep": "talisman", "value": 5, "version": ""}))
        .await;
    ana.send(&game_match, 2, json!({"recall": "talisman"})).await;
    let written = kept(&ana).await;
    assert!(proxy.has_lost_answer());
    assert_eq!(written[0], "talisman", "{written}");
    assert_eq!(kept(&ana).await, json!(["talisman", written[1], 5]));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_backup_writes_what_a_finished_match_could_not_before_its_node_died() {
    let mut cluster = start(TestCluster::builder(2)).await;
    let (game_match, ana) = played(&cluster, "ledger", 1).await;
    eventually("it has a backup", async || {
        cluster.ops(0).match_view(&game_match).await["backup"].is_string()
    })
    .await;
    let pid = cluster.node(1).pid();

    let outage = cluster.take_store().await;
    ana.send(&game_match, 1, json!({"put": "before"})).await;
    tokio::time::sleep(OUTAGE).await;
    ana.send(&game_match, 2, json!({"put": "last", "finish": true})).await;
    ana.push_of("match.ended").await;
    signal(pid, rustix::process::Signal::KILL);
    outage.end().await;
    cluster.node_mut(1).exited(Duration::from_secs(10)).await;

    assert_eq!(values_at_the_end(&cluster, &game_match).await, 2);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_match_that_is_restored_from_its_last_state_writes_what_is_left_and_ends() {
    let mut cluster = start(TestCluster::builder(1)).await;
    let (game_match, ana) = played(&cluster, "ledger", 0).await;
    let held = lock(&cluster, "lock table storage in exclusive mode").await;
    ana.send(&game_match, 1, json!({"add": 7, "put": "last", "finish": true}))
        .await;
    ana.push_of("match.ended").await;
    tokio::time::sleep(OUTAGE).await;
    assert_eq!(record(&cluster, &game_match).await, ("running".into(), 0));
    let view = cluster.ops(0).match_view(&game_match).await;
    assert_eq!((&view["status"], &view["waits"]), (&json!("running"), &json!("store")));
    assert_eq!(cluster.ops(0).metric("rookery_matches_ending").await, Some(1.0));

    cluster.node_mut(0).kill();
    drop(held);
    cluster.restart(0).await;
    assert_eq!(values_at_the_end(&cluster, &game_match).await, 1);
    assert_eq!(cluster.ops(0).match_view(&game_match).await["outcome"]["sum"], 7);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_node_that_stops_waits_for_the_last_writes_of_its_matches() {
    let mut cluster = start(TestCluster::builder(1).set("matches.parked_for", "0s")).await;
    let (finishing, ana) = played(&cluster, "courier", 0).await;
    let (drained, ben) = played(&cluster, "courier", 0).await;

    let outage = cluster.take_store().await;
    ana.send(&finishing, 1, json!({"keep": "prize", "finish": true})).await;
    ben.send(&drained, 1, json!({"keep": "prize"})).await;
    ana.push_of("match.ended").await;
    applied(&ben, &drained).await;
    signal(cluster.node(0).pid(), rustix::process::Signal::TERM);
    tokio::time::sleep(OUTAGE).await;
    outage.end().await;

    assert!(cluster.node_mut(0).exited(Duration::from_secs(25)).await.success());
    assert_eq!(record(&cluster, &finishing).await, ("ended".into(), 2));
    assert_eq!(record(&cluster, &drained).await, ("failed".into(), 2));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_write_that_was_under_way_when_its_match_was_parked_is_made_once() {
    let mut cluster = start(TestCluster::builder(1)).await;
    let (game_match, ana) = played(&cluster, "courier", 0).await;
    let outage = cluster.take_store().await;
    ana.send(&game_match, 1, json!({"keep": "prize"})).await;
    applied(&ana, &game_match).await;
    signal(cluster.node(0).pid(), rustix::process::Signal::TERM);
    ana.closed().await;
    outage.end().await;
    assert!(cluster.node_mut(0).exited(Duration::from_secs(40)).await.success());

    cluster.restart(0).await;
    // A parked match is resumed for this.
    let path = format!("/v1/matches/{game_match}/end");
    eventually("it is ended", async || {
        cluster.ops(0).post(&path, json!({})).await.0 == 200
    })
    .await;
    assert_eq!(values_at_the_end(&cluster, &game_match).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_write_that_is_stuck_holds_up_its_own_match_and_no_other() {
    let cluster = start(TestCluster::builder(1)).await;
    let (stuck, ana) = played(&cluster, "courier", 0).await;
    let (other, ben) = played(&cluster, "courier", 0).await;
    ana.send_unnumbered(&stuck, json!({"keep": "door", "value": 1})).await;
    kept(&ana).await;

    let held = lock(&cluster, "select 1 from storage where key = 'door' for update").await;
    for key in ["door", "behind"] {
        ana.send_unnumbered(&stuck, json!({"keep": key, "value": 2})).await;
    }
    applied(&ana, &stuck).await;
    let (status, _) = cluster
        .ops(0)
        .post(&format!("/v1/matches/{stuck}/end"), json!({}))
        .await;
    assert_eq!(status, 200);
    // The first is too long for an index of PostgreSQL, and the others share its attempt.
    let too_long: String = (0..400).map(|_| format!("{:016x}", rand::random::<u64>())).collect();
    for (key, value) in [(too_long.as_str(), 0), ("coin", 1), ("coin", 2), ("coin", 3)] {
        ben.send_unnumbered(&other, json!({"keep": key, "value": value})).await;
    }
    ben.send_unnumbered(&other, json!({"recall": "coin"})).await;
    assert_eq!(kept(&ben).await, "Refused");
    for _ in 0..3 {
        assert_eq!(kept(&ben).await[0], "coin");
    }
    assert_eq!(kept(&ben).await[2], 3);
    tokio::time::sleep(OUTAGE).await;
    assert_eq!(record(&cluster, &stuck).await, ("running".into(), 2));

    drop(held);
    assert_eq!(values_at_the_end(&cluster, &stuck).await, 3);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn the_store_forgets_the_effects_of_a_match_that_plays_on() {
    let cluster = start(TestCluster::builder(2)).await;
    let (game_match, ana) = played(&cluster, "ledger", 0).await;
    let put = async || {
        ana.send_unnumbered(&game_match, json!({"put": "sum"})).await;
        let answer = ana.push_where("its answer", |push| push["data"]["put"].is_number());
        assert_eq!(answer.await["data"]["ok"], true);
    };
    put().await;
    // The newest effect may be forgotten too by the time of the query.
    let oldest = async || count(&cluster, "select coalesce(min(event), 0) from applied_effects").await;
    let first = oldest().await;
    eventually("the first effect is forgotten", async || {
        put().await;
        oldest().await > first
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn writes_that_are_under_way_while_their_match_moves_happen_once_and_in_order() {
    // With backups the match moves as a copy, and without them by its saved state.
    for builder in [TestCluster::builder(2), TestCluster::builder(2).without_backups()] {
        let mut cluster = start(builder).await;
        cluster.restart_behind_proxy(1, Duration::from_millis(5)).await;
        let (game_match, ana) = played(&cluster, "courier", 0).await;
        for round in 0..4 {
            let inputs = round * 20 + 1..=round * 20 + 20;
            let (ops, path) = (cluster.ops(0), format!("/v1/matches/{game_match}/move"));
            let moving = ops.post(&path, json!({"to": cluster.node((round as usize + 1) % 2).name()}));
            let writing = async {
                for n in inputs.clone() {
                    // A second application would be a conflict.
                    ana.send(&game_match, n, json!({"keep": n.to_string(), "version": ""}))
                        .await;
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
            };
            let ((status, answer), ()) = tokio::join!(moving, writing);
            assert_eq!(status, 200, "{answer}");
            for n in inputs {
                let written = kept(&ana).await;
                assert_eq!(written[0], n.to_string(), "{written}");
            }
        }
    }
}

/// Sends a signal to a node by its process id, for use while an outage has borrowed the `TestCluster`.
fn signal(pid: u32, signal: rustix::process::Signal) {
    let pid = rustix::process::Pid::from_raw(pid as i32).expect("a process has an id");
    rustix::process::kill_process(pid, signal).expect("our own child can be signalled");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_player_who_returns_before_the_record_is_written_still_gets_the_result() {
    let cluster = start(TestCluster::builder(1)).await;
    let (game_match, ana) = played(&cluster, "courier", 0).await;
    let held = lock(&cluster, "lock table storage").await;
    ana.send(&game_match, 1, json!({"keep": "prize", "finish": true})).await;
    ana.push_of("match.ended").await;
    assert_eq!(ana.join(&game_match).await.unwrap_err().code, "unavailable");
    drop(held);
    values_at_the_end(&cluster, &game_match).await;
    let refused = ana.join(&game_match).await.unwrap_err();
    assert_eq!(refused.details, json!({"status": "ended", "result": "done"}));
}
