//! Tests a node that stops while a match is moving to it, as when all nodes are stopped at once. Only that node can save the match.

use rookery_tests::harness::{PATIENCE, SqlConnection};
use rustix::process::{Pid, Signal, kill_process};

use super::*;

/// How long the test holds up the match's arrival: long enough for the other matches' last saves, and shorter than a statement's timeout.
const A_MOMENT: Duration = Duration::from_millis(300);

async fn check_arrival_is_saved(has_backups: bool, parked_for: &str, takes: Duration) {
    let builder = TestCluster::builder(2).postgres().set("matches.store_every", "60s");
    let builder = builder.set("matches.parked_for", parked_for);
    let builder = if has_backups {
        builder
    } else {
        builder.without_backups()
    };
    let mut cluster = builder.start().await;
    let (ops, next) = (cluster.ops(0), cluster.node(1).name().to_owned());
    ops.publish(ledger()).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let game_match = ledger_on(&cluster, &ana, 0).await;
    let mut database = SqlConnection::open(cluster.store_url()).await;
    eventually("it has its backup", async || {
        !has_backups || ops.match_view(&game_match).await["backup"] == next
    })
    .await;
    ana.join(&game_match).await.unwrap();
    add(&ana, &game_match, 1, 42).await;

    database
        .run(&format!(
            "begin; select from matches where id = '{game_match}' for share"
        ))
        .await;
    let waiting = "select count(*) from pg_locks where not granted and pg_backend_pid() = any (pg_blocking_pids(pid))";
    tokio::select! {
        moved = move_to(&cluster, 0, &game_match, &next) => panic!("{moved:?}"),
        () = eventually("the next owner asks for the row", async || database.number(waiting).await > 0) => {}
    }
    // So that the node cannot end before the match has arrived.
    database.run("select from nodes for share").await;
    cluster.node_mut(0).kill();
    kill_process(Pid::from_raw(cluster.node(1).pid() as i32).unwrap(), Signal::INT).unwrap();
    tokio::time::sleep(takes).await;
    database.run("commit").await;
    assert!(cluster.node_mut(1).exited(PATIENCE).await.success());

    cluster.restart(0).await;
    cluster.restart(1).await;
    cluster.settled().await;
    let bob = cluster.node(0).guest(Encoding::Json).await;
    until_within(BACK_WITHIN, "the match runs again", async || {
        bob.join(&game_match).await.ok()
    })
    .await;
    assert_eq!(add(&bob, &game_match, 1, 1).await["sum"], 43);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_node_that_stops_saves_a_match_that_arrives_as_a_state() {
    check_arrival_is_saved(false, "24h", A_MOMENT).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_node_that_stops_saves_a_match_that_arrives_as_a_copy() {
    check_arrival_is_saved(true, "24h", A_MOMENT).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_node_that_stops_waits_for_a_match_that_takes_seconds_to_arrive() {
    check_arrival_is_saved(true, "0s", Duration::from_secs(4)).await;
}
