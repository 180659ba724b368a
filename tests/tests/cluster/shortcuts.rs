//! Clients move their socket to the node that owns their match, and stay where that would not help or does not work.

use std::time::{Duration, Instant};

use rookery_client::{Encoding, Event, LinkState, Match, Rookery};
use rookery_tests::harness::{self, TestCluster};
use serde_json::json;
use tokio::net::TcpListener;

use rookery_tests::harness::placed::{command, create_on, move_to};

const OFFERED: &str = "rookery_shortcuts_offered_total";
/// The timeout for a node's offer to move the socket to the match's owner. An offer comes two to three seconds after a join.
const OFFERED_WITHIN: Duration = Duration::from_millis(3500);

fn url(cluster: &TestCluster, node: usize) -> String {
    format!("http://{}", cluster.node(node).client_address())
}

async fn guest(cluster: &TestCluster, node: usize) -> Rookery {
    Rookery::connect(url(cluster, node)).guest("Ana").await.unwrap()
}

/// Creates a match of echo and moves it to this node, which keeps rebalancing from moving it again.
async fn match_on(cluster: &TestCluster, node: usize) -> String {
    let id = create_on(cluster, "echo", (node + 1) % 3).await;
    move_to(cluster, &id, node).await;
    id
}

/// Sends numbers without a pause until `is_done`, and checks that each comes back once and in order, on a link that stays online.
async fn play_until(game: &Rookery, seat: &Match, is_done: impl AsyncFn() -> bool) {
    let (since, mut applied, mut left) = (Instant::now(), Vec::new(), 20);
    while left > 0 {
        assert!(since.elapsed().as_secs() < 30, "still on {}", game.status().node);
        assert_eq!(game.status().link, LinkState::Online);
        applied.push(seat.submit(json!({"all": applied.len()})).await.unwrap());
        tokio::time::sleep(Duration::from_millis(4)).await;
        if left < 20 || is_done().await {
            left -= 1;
        }
    }
    let count = applied.len();
    for input in applied {
        input.await.expect("every input is applied");
    }
    let mut heard = 0;
    while heard < count {
        match seat.next().await.expect("the match goes on") {
            Event::Data { data, .. } => {
                assert_eq!(data.json()["all"], heard);
                heard += 1;
            }
            Event::Reset { .. } | Event::Over(_) | Event::Seated(_) => panic!("the seat was lost after {heard}"),
            Event::Value { .. } | Event::Players(_) | Event::Waiting(_) | Event::Moved(_) => {}
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_move_to_the_owner_of_their_only_match_and_no_input_is_lost_or_doubled() {
    let builder = TestCluster::builder(3).set("cluster.rebalance", false);
    let cluster = builder.set_on(2, "cluster.direct", false).start().await;
    cluster.publish("echo").await;
    let (here, there) = (match_on(&cluster, 0).await, match_on(&cluster, 1).await);
    // These stay: one is in matches of two nodes, one learns no nodes, one is on a node that makes no offers, and one does not ask for them.
    let (torn, switched_off) = (guest(&cluster, 0).await, guest(&cluster, 2).await);
    let shy = Rookery::connect(url(&cluster, 0)).learn_nodes(false).guest("Ben").await;
    let (shy, mut seats) = (shy.unwrap(), Vec::new());
    for (game, id) in [(&torn, &here), (&torn, &there), (&shy, &there), (&switched_off, &there)] {
        seats.push(game.join(id, ()).await.unwrap());
    }
    let earlier = cluster.node(0).guest(harness::Encoding::Json).await;
    earlier.join(&there).await.unwrap();

    let (cluster, owner) = (&cluster, cluster.node(1).name());
    let play = async |encoding| {
        let game = Rookery::connect(url(cluster, 0)).encoding(encoding).guest("Cem").await;
        let game = game.unwrap();
        let seat = game.join(&match_on(cluster, 1).await, ()).await.unwrap();
        play_until(&game, &seat, async || game.status().node == owner).await;
        assert_eq!(game.status().url, url(cluster, 1));
        (game, seat)
    };
    let _moved = tokio::join!(play(Encoding::Json), play(Encoding::MsgPack));
    assert_eq!(cluster.ops(0).metric(OFFERED).await, Some(2.0));
    assert_eq!(cluster.ops(2).metric(OFFERED).await, Some(0.0));

    // The owner has the most sessions now, and does not send on those that would come back.
    drop((seats, torn, shy, switched_off, earlier));
    let mut crowd = Vec::new();
    for _ in 0..6 {
        let game = guest(cluster, 1).await;
        crowd.push((game.join(&there, ()).await.unwrap(), game));
    }
    command(cluster, 1, "rebalance").await;
    let sent_on = cluster.ops(1).metric("rookery_sessions_sent_on_total").await;
    assert_eq!(sent_on, Some(0.0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_keeps_its_socket_when_the_owner_cannot_be_reached_or_is_behind_a_balancer() {
    // Nobody answers at either. Node 1 has a URL of its own, and nodes 2 and 3 share one.
    let own = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let shared = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut builder = TestCluster::builder(4).set("cluster.rebalance", false);
    for (node, listener) in [(1, &own), (2, &shared), (3, &shared)] {
        builder = builder.set_on(node, "advertise.client", listener.local_addr().unwrap());
    }
    let cluster = builder.start().await;
    cluster.publish("echo").await;
    let (ana, ben) = (guest(&cluster, 0).await, guest(&cluster, 0).await);
    let _balanced = ben.join(&match_on(&cluster, 2).await, ()).await.unwrap();
    let seat = ana.join(&match_on(&cluster, 1).await, ()).await.unwrap();

    let since = Instant::now();
    let turned_away = tokio::spawn(async move { drop(own.accept().await) });
    let is_done = async || turned_away.is_finished() && since.elapsed() > OFFERED_WITHIN;
    play_until(&ana, &seat, is_done).await;
    assert_eq!(ana.status().node, cluster.node(0).name());
    assert_eq!(cluster.ops(0).metric(OFFERED).await, Some(1.0));
    let resumed = "rookery_sessions_resumed_total{from=\"this_node\"}";
    assert_eq!(cluster.ops(0).metric(resumed).await, Some(0.0));
}
