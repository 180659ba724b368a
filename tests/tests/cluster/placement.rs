//! Tests the placement of matches, backups and sessions on nodes: by zone, by which modules a node has compiled, and evenly.

use std::time::{Duration, Instant};

use rookery_test_proxy::Trouble;
use rookery_tests::harness::{Encoding, Outage, TestCluster, eventually, mirror};
use serde_json::{Value, json};

use rookery_tests::harness::placed::{command, create_on, move_to, output, pair, seated};

/// Returns each node's number of `matches` or `sessions`, as `of` selects.
async fn counts(cluster: &TestCluster, of: &str) -> Vec<u64> {
    let nodes = cluster.ops(0).get("/v1/cluster").await.1["nodes"].clone();
    nodes
        .as_array()
        .unwrap()
        .iter()
        .map(|node| node[of].as_u64().unwrap())
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_is_in_another_zone_than_its_owner_also_after_a_move_within_one() {
    let zones = ["eu-1a", " EU-1A", "eu-1b", "eu-1b"].into_iter().enumerate();
    let cluster = zones
        .fold(TestCluster::builder(4), |builder, (node, zone)| {
            builder.set_on(node, "node.zone", zone)
        })
        .start()
        .await;
    cluster.ops(0).publish(mirror()).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    for _ in 0..20 {
        let (owner, backup) = pair(&cluster, 0, &ana.create("mirror").await).await;
        assert_ne!(owner / 2, backup / 2);
    }
    let id = create_on(&cluster, "mirror", 0).await;
    move_to(&cluster, &id, 1).await;
    eventually("the backup has left the zone", async || {
        pair(&cluster, 0, &id).await.1 >= 2
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_on_an_empty_directory_is_ready_only_with_the_modules_that_are_in_use() {
    let mut cluster = TestCluster::start(1).await;
    let in_use = cluster.ops(0).publish(mirror()).await;
    create_on(&cluster, "mirror", 0).await;
    // Nothing compiles a version ahead of its use that is not the newest.
    cluster.ops(0).publish(&[mirror(), &[0, 3, 1, b'v', 2]].concat()).await;
    // A node that is stopped in the middle of a write would keep the file from the newcomer.
    let Outage::Sqlite(lock) = cluster.take_store().await else {
        unreachable!("the store is a file")
    };
    cluster.node_mut(0).stop();
    Outage::Sqlite(lock).end().await;
    let mut newcomer = cluster.newcomer("node-2").compiling_alone().spawn();
    let (_, listed) = newcomer.ready().await.ops().get("/v1/modules").await;
    let module = listed["modules"]
        .as_array()
        .unwrap()
        .iter()
        .find(|module| module["digest"] == in_use);
    assert_eq!(module.unwrap()["compiled"], json!(["node-2"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_match_survives_the_death_of_its_new_owner_at_the_end_of_a_move() {
    let mut cluster = TestCluster::start(3).await;
    cluster.ops(0).publish(mirror()).await;
    let id = create_on(&cluster, "mirror", 0).await;
    let ana = seated(&cluster, 2, &id).await;
    // Enough that a new copy would take a moment.
    for n in 1..=32 {
        ana.send(&id, n, json!("grow")).await;
    }
    ana.send(&id, 33, json!("count")).await;
    output(&ana, &id, Value::is_number).await;
    move_to(&cluster, &id, 1).await;
    cluster.node_mut(1).kill();
    ana.send(&id, 34, json!("count")).await;
    assert_eq!(output(&ana, &id, Value::is_number).await, 33);
    assert_eq!(pair(&cluster, 0, &id).await, (0, 2));
}

#[tokio::test(flavor = "multi_thread")]
async fn with_rebalancing_turned_off_nothing_moves_until_an_operator_asks() {
    let mut cluster = TestCluster::builder(1).set("cluster.rebalance", false).start().await;
    cluster.ops(0).publish(mirror()).await;
    let mut players = Vec::new();
    for _ in 0..9 {
        let player = cluster.node(0).guest(Encoding::Json).await;
        let id = player.create("mirror").await;
        player.join(&id).await.unwrap();
        players.push((player, id));
    }
    cluster.add("node-2").await;
    cluster.add("node-3").await;
    tokio::time::sleep(Duration::from_secs(16)).await;
    assert_eq!(counts(&cluster, "matches").await, [9, 0, 0]);

    let said = command(&cluster, 1, "rebalance").await;
    assert!(said.contains("6 matches"), "{said}");
    assert_eq!(counts(&cluster, "matches").await, [3, 3, 3]);
    // These clients do not follow: each is asked once, and is served as before.
    assert_eq!(cluster.ops(0).metric("rookery_sessions_sent_on_total").await, Some(9.0));
    for (player, id) in &players {
        assert_eq!(player.push_of("session.going_away").await["reason"], "rebalance");
        player.send(id, 1, json!(1)).await;
        output(player, id, Value::is_number).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_match_whose_row_names_the_next_owner_before_its_move_ends_is_no_conflict() {
    let builder = TestCluster::builder(2).postgres().set("cluster.rebalance", false);
    let mut cluster = builder.set("limits.created_per_player", 16).start().await;
    cluster.ops(0).publish(mirror()).await;
    // The second node learns this late that it has become the owner.
    let _proxy = cluster.restart_behind_proxy(1, Duration::from_millis(50)).await;
    let (ops, player) = (cluster.ops(0), cluster.node(0).guest(Encoding::Json).await);
    let shuttle = async |number: u64| {
        let id = player.create("mirror").await;
        let path = format!("/v1/matches/{id}/move");
        tokio::time::sleep(Duration::from_millis(37 * number)).await;
        // A node compares its matches with their rows every five seconds.
        let began = Instant::now();
        while began.elapsed() < Duration::from_secs(10) {
            for to in [1, 0].map(|node| json!({"to": cluster.node(node).name()})) {
                eventually("it has moved", async || ops.post(&path, to.clone()).await.0 == 200).await;
            }
        }
    };
    futures_util::future::join_all((0..16).map(shuttle)).await;
    for node in 0..2 {
        let conflicts = cluster.ops(node).metric("rookery_ownership_conflicts_total").await;
        assert_eq!(conflicts, Some(0.0));
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_move_that_begins_and_ends_while_its_row_is_read_is_no_conflict() {
    let builder = TestCluster::builder(2).postgres().set("cluster.rebalance", false);
    let mut cluster = builder.set("cluster.profile", "default").start().await;
    cluster.ops(0).publish(mirror()).await;
    let proxy = cluster.restart_behind_proxy(1, Duration::ZERO).await;
    let id = create_on(&cluster, "mirror", 1).await;
    // A move to the backup takes no write of the owner.
    assert_eq!(pair(&cluster, 1, &id).await, (1, 0));
    let (ops, path) = (cluster.ops(1), format!("/v1/matches/{id}/move"));
    let (target, to) = (cluster.ops(0), json!({"to": cluster.node(0).name()}));

    // The move has read the row, and waits for the other node to compile.
    cluster.node_mut(0).stop();
    let standstill = async {
        tokio::time::sleep(Duration::from_millis(300)).await;
        // After a standstill a node reads the rows of its matches. That read is held up on its way.
        cluster.node_mut(1).stop();
        proxy.set(Some(Trouble::Silent));
        tokio::time::sleep(Duration::from_millis(1_100)).await;
        cluster.node_mut(1).cont();
        tokio::time::sleep(Duration::from_millis(200)).await;
        cluster.node_mut(0).cont();
    };
    let is_moved = async || {
        let owner = target.match_view(&id).await["owner"].take();
        owner == to["to"]
    };
    let released = async {
        standstill.await;
        // On a busy machine the move may be refused, or may wait for the database itself.
        let _ = tokio::time::timeout(Duration::from_secs(2), eventually("it has moved", is_moved)).await;
        tokio::time::sleep(Duration::from_millis(200)).await;
        proxy.set(None);
    };
    tokio::join!(ops.post(&path, to.clone()), released);
    move_to(&cluster, &id, 0).await;
    tokio::time::sleep(Duration::from_millis(500)).await;
    assert_eq!(ops.metric("rookery_ownership_conflicts_total").await, Some(0.0));
}
