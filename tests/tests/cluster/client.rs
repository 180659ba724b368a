//! The Rust client on real nodes: a match is played through cut sockets and the death of the node that the players are connected to.

use rookery_client::{Encoding, Event, Match, Rookery};
use rookery_tests::harness::{NodeProcess, TestCluster};
use serde_json::json;

async fn guest(node: &NodeProcess, encoding: Encoding, name: &str) -> Rookery {
    let url = format!("http://{}", node.client_address());
    let game = Rookery::connect(url).encoding(encoding).guest(name).await;
    game.expect("the node makes a guest")
}

/// Returns the next `count` numbers that the match sends.
async fn numbers(seat: &Match, count: usize) -> Vec<u64> {
    let mut heard = Vec::new();
    while heard.len() < count {
        match seat.next().await.expect("the match goes on") {
            Event::Data { data, .. } => heard.push(data.json()["all"].as_u64().expect("a number")),
            Event::Reset { .. } | Event::Over(_) => panic!("after {heard:?} something is missing"),
            Event::Seated(_) | Event::Value { .. } | Event::Players(_) | Event::Waiting(_) | Event::Moved(_) => {}
        }
    }
    heard
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_plays_on_through_cut_sockets_and_the_death_of_its_node() {
    let mut cluster = TestCluster::start(3).await;
    cluster.publish("echo").await;
    let ben = guest(cluster.node(0), Encoding::Json, "Ben").await;
    let id = ben.create("echo", json!({})).await.unwrap();
    let theirs = ben.join(&id, ()).await.unwrap();
    let owner = cluster.ops(0).match_view(&id).await["owner"].clone();
    // Ben and the match stay; Ana's node dies.
    let dies = (1..3)
        .find(|node| owner != cluster.node(*node).name())
        .expect("two nodes");
    let ana = guest(cluster.node(dies), Encoding::MsgPack, "Ana").await;
    let mine = ana.join(&id, ()).await.unwrap();
    assert_eq!(ana.status().node, cluster.node(dies).name());

    let mut applied = Vec::new();
    for number in 1..=60 {
        match number {
            15 => ana.cut().await,
            30 => ana.leave_half_open().await,
            45 => cluster.node_mut(dies).kill(),
            _ => {}
        }
        applied.push(mine.submit(json!({"all": number})).await.unwrap());
        tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    }
    for input in applied {
        input.await.expect("every input is applied");
    }
    let said: Vec<u64> = (1..=60).collect();
    assert_eq!(numbers(&theirs, 60).await, said);
    assert_eq!(numbers(&mine, 60).await, said);
    assert_ne!(ana.status().node, cluster.node(dies).name());
    assert_eq!(theirs.players()[&mine.seat()].name, "Ana");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_leaves_a_node_that_falls_silent_before_it_would_give_the_connection_up() {
    let mut cluster = TestCluster::start(3).await;
    cluster.publish("echo").await;
    let ben = guest(cluster.node(0), Encoding::Json, "Ben").await;
    let id = ben.create("echo", json!({})).await.unwrap();
    let owner = cluster.ops(0).match_view(&id).await["owner"].clone();
    let stops = (1..3).find(|node| owner != cluster.node(*node).name()).unwrap();
    let ana = guest(cluster.node(stops), Encoding::Json, "Ana").await;
    let mine = ana.join(&id, ()).await.unwrap();

    cluster.node_mut(stops).stop();
    let since = std::time::Instant::now();
    mine.submit(json!({"all": 1})).await.unwrap().await.unwrap();
    // Without a probe that is answered the client waits for 10 s.
    assert!(since.elapsed().as_secs() < 8, "{:?}", since.elapsed());
    assert_eq!(numbers(&mine, 1).await, [1]);
    assert_ne!(ana.status().node, cluster.node(stops).name());
}
