//! Tests that one node's view is not enough to declare another dead: the database and a majority decide. Also tests that operators and
//! players are told which matches wait for dead nodes.

use std::time::{Duration, Instant};

use rookery_tests::harness::{Encoding, Network, Relays, TestCluster, eventually, ledger, mirror, until};
use serde_json::{Value, json};

use rookery_tests::harness::placed::{command, create_on, metric_becomes, output, pair, seated};

/// The length of a long partition. It is enough for gossip to declare a node dead, for another node to trust that, and for two lease
/// renewals to be missed.
const LONG_CUT: Duration = Duration::from_secs(12);

async fn is_ready(cluster: &TestCluster, node: usize) -> bool {
    cluster.ops(node).get_text("/readyz").await.unwrap().0 == 200
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_is_cut_off_writes_nothing_off_and_sends_its_players_on() {
    let relays = Relays::start(3).await;
    let cluster = TestCluster::builder(3).on(&relays).start().await;
    cluster.publish("echo").await;
    let (cut_off, healthy) = (
        create_on(&cluster, "echo", 0).await,
        create_on(&cluster, "echo", 1).await,
    );
    let (ana, ben) = (seated(&cluster, 0, &healthy).await, seated(&cluster, 2, &healthy).await);
    relays.isolate(0);
    tokio::time::sleep(LONG_CUT).await;
    for id in [&cut_off, &healthy] {
        assert_eq!(cluster.ops(2).match_view(id).await["status"], "running");
    }
    ben.send(&healthy, 1, json!(1)).await;
    output(&ben, &healthy, Value::is_number).await;

    let away = ana.push_of("session.going_away").await;
    assert_eq!(
        (&away["reason"], away["nodes"].as_array().unwrap().len()),
        (&json!("unreachable"), 2)
    );
    ana.closed().await;
    assert_eq!(
        [
            is_ready(&cluster, 0).await,
            is_ready(&cluster, 1).await,
            is_ready(&cluster, 2).await
        ],
        [false, true, true]
    );
    metric_becomes(&cluster, 0, "rookery_cut_off", 1.0).await;
    let forgotten = cluster.ops(1).post("/v1/nodes/node-1/forget", json!({})).await;
    assert_eq!(forgotten.1["code"], "forbidden", "it renews its row");

    relays.heal_all();
    cluster.settled().await;
    assert!(is_ready(&cluster, 0).await);
    let cleo = seated(&cluster, 1, &cut_off).await;
    cleo.send(&cut_off, 1, json!(2)).await;
    output(&cleo, &cut_off, Value::is_number).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_nodes_that_do_not_hear_each_other_the_older_one_goes_on_with_all_replicated_matches() {
    let relays = Relays::start(2).await;
    let mut cluster = TestCluster::builder(2).on(&relays).start().await;
    cluster.ops(0).publish(mirror()).await;
    let ids = [
        create_on(&cluster, "mirror", 0).await,
        create_on(&cluster, "mirror", 1).await,
    ];
    let ana = cluster.node(0).guest(Encoding::Json).await;
    for id in &ids {
        pair(&cluster, 0, id).await;
        ana.join(id).await.unwrap();
    }
    relays.isolate(1);
    tokio::time::sleep(LONG_CUT).await;
    for id in &ids {
        ana.send(id, 1, json!(1)).await;
        output(&ana, id, Value::is_number).await;
    }
    assert_eq!(
        [is_ready(&cluster, 0).await, is_ready(&cluster, 1).await],
        [true, false]
    );
    cluster.node_mut(0).kill();
    eventually("the last node takes players", async || is_ready(&cluster, 1).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_majority_continues_a_stored_match_whose_two_nodes_died_without_waiting_for_their_leases() {
    let mut cluster = TestCluster::start(5).await;
    cluster.ops(0).publish(ledger()).await;
    let id = create_on(&cluster, "ledger", 0).await;
    let (owner, backup) = pair(&cluster, 0, &id).await;
    let ana = seated(&cluster, if backup == 1 { 2 } else { 1 }, &id).await;
    ana.send(&id, 1, json!({"add": 5})).await;
    // Two renewals: with the first a node offers itself as a witness, and with the second the others name it.
    tokio::time::sleep(Duration::from_secs(7)).await;
    cluster.node_mut(owner).kill();
    cluster.node_mut(backup).kill();
    let killed = Instant::now();
    assert_eq!(ana.push_of("match.waiting").await["why"], "owner");
    ana.push_of("match.reset").await;
    println!("the match plays again after {:?}", killed.elapsed());
    assert!(
        killed.elapsed() > Duration::from_secs(17),
        "the pair may have played on until then"
    );
    assert_eq!(
        output(&ana, &id, |data| data["view"].is_object()).await["view"]["sum"],
        5
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn without_the_store_a_pair_plays_on_with_a_majority_and_stands_still_without_one() {
    let relays = Relays::start(5).await;
    let cluster = TestCluster::builder(5)
        .postgres()
        .short_timing()
        .on(&relays)
        .start()
        .await;
    cluster.ops(0).publish(ledger()).await;
    let id = create_on(&cluster, "ledger", 0).await;
    let (owner, backup) = pair(&cluster, 0, &id).await;
    let ana = seated(&cluster, owner, &id).await;
    tokio::time::sleep(Duration::from_secs(4)).await;
    let outage = cluster.take_store().await;
    let began = Instant::now();
    // The lease holds for 10 s without a majority, and for 20 s with one.
    relays.partition(&[&[owner, backup]]);
    assert_eq!(ana.push_of("match.waiting").await["why"], "store");
    assert!(began.elapsed() < Duration::from_secs(13), "{:?}", began.elapsed());
    relays.heal_all();
    ana.push_of("match.ack").await;
    ana.send(&id, 1, json!({"add": 5})).await;
    output(&ana, &id, |data| data["sum"] == 5).await;
    outage.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn matches_of_nodes_that_nobody_remembers_are_shown_and_their_players_told() {
    let mut cluster = TestCluster::start(2).await;
    cluster.ops(0).publish(ledger()).await;
    let id = create_on(&cluster, "ledger", 0).await;
    pair(&cluster, 0, &id).await;
    cluster.node_mut(0).kill();
    cluster.node_mut(1).kill();
    let mut newcomer = cluster.newcomer("node-3").spawn();
    let ops = newcomer.ready().await.ops();
    cluster.adopt(newcomer);
    let silent = until("both are silent", async || {
        ops.get("/v1/cluster").await.1["silent"]
            .as_array()
            .filter(|silent| silent.len() == 2)
            .cloned()
    })
    .await;
    assert_eq!(
        (&silent[0]["name"], &silent[0]["stranded"]),
        (&json!("node-1"), &json!(1))
    );
    assert!(silent[0]["left_ms"].as_u64() > Some(800_000), "{silent:?}");
    let status = command(&cluster, 2, "status").await;
    assert!(
        status.contains("node-2: silent for") && status.contains("1 matches wait for it, for 14m more"),
        "{status}"
    );
    let listed = command(&cluster, 2, "match list").await;
    assert!(listed.contains(&id) && listed.contains("waits for owner"), "{listed}");
    metric_becomes(&cluster, 2, "rookery_matches_stranded", 1.0).await;
    metric_becomes(&cluster, 2, "rookery_nodes_silent", 2.0).await;

    let ana = cluster.node(2).guest(Encoding::Json).await;
    let (joined, ()) = tokio::join!(ana.join(&id), async {
        assert_eq!(ana.push_of("match.waiting").await["why"], "owner");
        assert_eq!(command(&cluster, 2, "node forget --silent").await.lines().count(), 2);
    });
    joined.unwrap();
    metric_becomes(&cluster, 2, "rookery_matches_stranded", 0.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn measured_a_quiet_match_goes_on_as_soon_as_a_busy_one_when_its_owner_crashes() {
    let mut cluster = TestCluster::builder(3).set("cluster.profile", "default").start().await;
    cluster.ops(0).publish(mirror()).await;
    let id = create_on(&cluster, "mirror", 0).await;
    let (owner, backup) = pair(&cluster, 0, &id).await;
    let ana = seated(&cluster, 3 - owner - backup, &id).await;
    tokio::time::sleep(Duration::from_secs(2)).await;
    let killed = Instant::now();
    cluster.node_mut(owner).kill();
    ana.send(&id, 1, json!(1)).await;
    output(&ana, &id, Value::is_number).await;
    println!("the match plays again after {:?}", killed.elapsed());
    assert!(
        killed.elapsed() < Duration::from_secs(3),
        "gossip alone takes 4.5 s at least"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn players_do_not_hear_of_the_store_while_it_is_healthy() {
    let mut cluster = TestCluster::builder(3).set("cluster.profile", "default").start().await;
    cluster.ops(0).publish(mirror()).await;
    let id = create_on(&cluster, "mirror", 0).await;
    let (_, backup) = pair(&cluster, 0, &id).await;
    let ana = seated(&cluster, 0, &id).await;
    cluster.node_mut(1).stop();
    cluster.node_mut(2).stop();
    ana.send(&id, 1, json!(1)).await;
    assert_eq!(ana.push_of("match.waiting").await["why"], "backup");
    // The next backup answers at last, and the swap that names it follows.
    cluster.node_mut(3 - backup).cont();
    let push = ana
        .push_where("the echo", |push| push["why"] == "store" || push["data"] == 1)
        .await;
    assert_eq!(push["type"], "match.data", "{push}");
}
