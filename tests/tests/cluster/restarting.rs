//! A restart of all nodes, as players see it: a pause, after which they play on in their seats. `scripts/bench restart` measures its length.

use std::time::Duration;

use rookery_client::{Event, Over, Rookery};
use rookery_features::scaled;
use rookery_tests::harness::placed::{metric_becomes, move_to, output};
use rookery_tests::harness::tables::{Fate, Size, Tables};
use rookery_tests::harness::{
    Account, Client, Encoding, PATIENCE, SqlConnection, TestCluster, eventually, publish_script,
};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

/// A small workload, with turns so fast that inputs are in flight when the nodes stop.
const SMALL: Size = Size {
    matches: 12,
    players_per_match: 4,
    thinking: Duration::from_millis(10),
    scripts: &["stored"],
};

const TALLY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/guests/tally/memory.ts");

/// The most matches that one transaction parks.
const BATCH: usize = 64;

/// Waits until the nodes together own exactly `matches` matches. More would mean that a match runs twice.
async fn own(cluster: &TestCluster, matches: usize) {
    eventually("each match runs on one node", async || {
        let mut owned = 0;
        for node in cluster.nodes() {
            let metrics = node.ops().metrics().await;
            let lines = metrics
                .lines()
                .filter(|line| line.starts_with("rookery_matches{") && line.contains("role=\"owner\""));
            owned += lines
                .filter_map(|line| line.rsplit(' ').next()?.parse::<usize>().ok())
                .sum::<usize>();
        }
        owned == matches
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_match_plays_on_after_a_restart_of_its_only_node() {
    let size = scaled(SMALL, Size::FULL);
    let mut tables = Tables::start(TestCluster::builder(1), size).await;
    tables.stop().await;
    if scaled(false, true) {
        tables.forget_compiled_code();
    }
    tables.start_again().await;
    tables.all_play().await;
    own(&tables.cluster, size.matches).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn every_match_plays_on_after_three_nodes_were_stopped_together() {
    let scripts = &["replicated"];
    let size = scaled(Size { scripts, ..SMALL }, Size::FULL);
    let mut tables = Tables::start(TestCluster::builder(3).postgres(), size).await;
    for _ in 0..2 {
        tables.stop().await;
        tables.start_again().await;
        tables.all_play().await;
        own(&tables.cluster, size.matches).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_kill_in_the_middle_of_parking_each_match_continues_or_is_reported_as_lost() {
    let small = Size {
        matches: 102,
        players_per_match: 2,
        thinking: Duration::from_millis(250),
        scripts: &[],
    };
    let size = scaled(small, Size::FULL);
    let mut tables = Tables::start(TestCluster::builder(1), size).await;
    let mut sql = SqlConnection::open(tables.cluster.store_url()).await;
    let room = BATCH.max(size.matches / 2);
    // The transaction that would park more never ends.
    sql.run(&format!(
        "create trigger hang before insert on parked when (select count(*) from parked) >= {room} begin
         select count(*) from matches a, matches b, matches c, matches d, matches e, matches f; end"
    ))
    .await;
    tables.cluster.node_mut(0).terminate();
    let count = "select count(*) from parked";
    eventually("some are parked", async || {
        sql.number(count).await as usize > room - BATCH
    })
    .await;
    tables.cluster.node_mut(0).kill();
    sql.run("drop trigger hang").await;
    let parked = sql.number(count).await as usize;

    tables.start_again().await;
    let (mut continued, mut lost) = (0, 0);
    for (id, module, fate) in tables.fates().await {
        let view = tables.cluster.ops(0).match_view(&id).await;
        match (&fate, view["status"].as_str(), !module.ends_with("memory")) {
            (Fate::Continues, Some("running"), _) => continued += 1,
            (Fate::Restored, Some("running"), true) => {}
            (Fate::Lost, Some("lost"), false) => lost += 1,
            _ => panic!("{fate:?}: {view}"),
        }
    }
    assert_eq!(continued, parked);
    assert!(continued < size.matches);
    own(&tables.cluster, size.matches - lost).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_program_without_a_resume_token_finds_its_seat_and_so_does_a_spectator() {
    let mut cluster = TestCluster::start(1).await;
    publish_script(&cluster, TALLY).await;
    let address = cluster.node(0).client_address();
    let (anas, bens) = (Account::guest(address).await, Account::guest(address).await);
    let open = async |account| Client::open(address, Encoding::Json, account).await;
    let (ana, ben) = (open(&anas).await, open(&bens).await);
    let quick = json!({"module": "tally-memory", "resume": true});
    let first = ana.ask("match.quick", quick.clone()).await.unwrap();
    let id = first["match"].as_str().unwrap();
    let watch = json!({"match": id, "role": "spectator"});
    let watching = ben.ask("match.join", watch.clone()).await.unwrap();
    ana.send(id, 1, json!("1")).await;
    output(&ben, id, |said| said["input"] == 1).await;

    cluster.node_mut(0).terminate();
    for client in [&ana, &ben] {
        assert_eq!(client.push_of("match.waiting").await["why"], "parked");
    }
    cluster.node_mut(0).exited(PATIENCE).await;
    cluster.restart(0).await;

    let (ana, ben) = (open(&anas).await, open(&bens).await);
    let (current, again) = tokio::join!(ana.ask("player.current", json!({})), ana.ask("match.quick", quick));
    assert_eq!(current.unwrap()["seats"][0]["match"], id);
    let again = again.unwrap();
    assert_eq!(
        [&again["match"], &again["seat"], &again["n"]],
        [&first["match"], &first["seat"], &json!(1)]
    );
    assert_eq!(ben.ask("match.join", watch).await.unwrap()["seat"], watching["seat"]);
    for n in [1, 2] {
        ana.send(id, n, json!(n.to_string())).await;
    }
    assert_eq!(output(&ben, id, |said| said["input"] == 2).await["output"], 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gateway_that_lives_on_holds_its_players_while_their_match_is_parked() {
    let mut cluster = TestCluster::start(2).await;
    publish_script(&cluster, TALLY).await;
    let quick = json!({"module": "tally-memory"});
    let ana = cluster.node(1).guest(Encoding::Json).await;
    let first = ana.ask("match.quick", quick.clone()).await.unwrap();
    let id = first["match"].as_str().unwrap();
    move_to(&cluster, id, 0).await;
    let mut sql = SqlConnection::open(cluster.store_url()).await;
    sql.run(
        "create trigger stay before update of epoch on matches when old.owner_generation = 0 begin select raise(ignore); end",
    )
    .await;

    // Ctrl-C parks without moving anything.
    kill_process(Pid::from_raw(cluster.node(0).pid() as i32).unwrap(), Signal::INT).unwrap();
    ana.push_where("the pause", |push| push["why"] == "parked").await;
    ana.send(id, 1, json!("1")).await;
    cluster.node_mut(0).exited(PATIENCE).await;
    let ben = cluster.node(1).guest(Encoding::Json).await;
    ben.tell("match.join", json!({"match": id})).await;
    ben.push_where("the pause", |push| push["why"] == "parked").await;
    metric_becomes(&cluster, 1, "rookery_matches_parked", 1.0).await;
    let stranger = cluster.node(1).guest(Encoding::Json).await;
    assert_ne!(stranger.ask("match.quick", quick).await.unwrap()["match"], id);
    sql.run("drop trigger stay").await;
    output(&ana, id, |said| said["input"] == 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_player_learns_that_their_match_was_parked_for_too_long() {
    let mut cluster = TestCluster::start(1).await;
    cluster.publish("echo").await;
    let url = format!("http://{}", cluster.node(0).client_address());
    let game = Rookery::connect(url).guest("Ana").await.unwrap();
    let id = game.create("echo", json!({})).await.unwrap();
    let table = game.join(&id, ()).await.unwrap();
    cluster.node_mut(0).terminate();
    cluster.node_mut(0).exited(PATIENCE).await;
    let input = table.submit(json!({"all": 1})).await.unwrap();
    let mut sql = SqlConnection::open(cluster.store_url()).await;
    sql.run("update parked set parked_at = 1").await;
    cluster.restart(0).await;

    tokio::time::timeout(PATIENCE, input).await.unwrap().unwrap_err();
    let mut last = None;
    while let Some(event) = table.next().await {
        last = Some(event);
    }
    assert_eq!(last, Some(Event::Over(Over::Failed("parked_too_long".into()))));
}
