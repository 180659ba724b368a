//! Tests many players who press "play" at the same time: all get a seat, and an opponent.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures_util::StreamExt as _;
use rookery_tests::harness::{Account, Client, Encoding, Refused, TestCluster};
use serde_json::{Value, json};

/// Starts a cluster whose sign-in rate limit allows many players from one address.
async fn crowded(nodes: usize) -> TestCluster {
    let builder = TestCluster::builder(nodes).set("limits.accounts", "100000/s burst 100000");
    let cluster = builder.start().await;
    cluster.publish("duel").await;
    cluster
}

/// Opens `count` sessions, round-robin over all nodes.
async fn sessions(cluster: &TestCluster, count: usize) -> Vec<Client> {
    let addresses: Vec<_> = cluster.nodes().iter().map(|node| node.client_address()).collect();
    let opened = futures_util::stream::iter(0..count).map(|no| {
        let address = addresses[no % addresses.len()];
        async move {
            let account = Account::guest(address).await;
            Client::open(address, Encoding::Json, &account).await
        }
    });
    opened.buffer_unordered(32).collect().await
}

async fn play(client: &Client) -> Result<String, Refused> {
    let joined = client.ask("match.quick", json!({"module": "duel"})).await?;
    Ok(joined["match"].as_str().expect("an id").to_owned())
}

/// Returns how many database statements the nodes have run so far.
async fn statements(cluster: &TestCluster) -> f64 {
    let mut sum = 0.0;
    for node in 0..cluster.nodes().len() {
        let text = cluster.ops(node).metrics().await;
        let counts = text
            .lines()
            .filter(|line| line.starts_with("rookery_store_seconds_count"));
        sum += counts
            .filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok())
            .sum::<f64>();
    }
    sum
}

/// Has `players` players press "play" at once. Asserts that all are seated in time and in pairs, except for a few who wait for the next
/// player.
async fn all_play(nodes: usize, players: usize, within: Duration) {
    let cluster = crowded(nodes).await;
    let clients = sessions(&cluster, players).await;
    let (before, began) = (statements(&cluster).await, Instant::now());
    let answers = futures_util::future::join_all(clients.iter().map(play)).await;
    let took = began.elapsed();
    let asked = statements(&cluster).await - before;
    let mut matches: BTreeMap<&str, usize> = BTreeMap::new();
    let mut refused: BTreeMap<String, usize> = BTreeMap::new();
    for answer in &answers {
        match answer {
            Ok(target) => *matches.entry(target).or_default() += 1,
            Err(refusal) => *refused.entry(refusal.code.clone()).or_default() += 1,
        }
    }
    let alone = matches.values().filter(|players| **players == 1).count();
    println!(
        "{players} on {nodes} nodes: {took:?}, {} matches, {alone} wait alone, {asked} statements, refused {refused:?}",
        matches.len(),
    );
    assert!(refused.is_empty(), "{refused:?}");
    assert!(took < within, "{took:?}");
    assert!(alone <= nodes + 1, "{alone} wait alone in {} matches", matches.len());
}

#[tokio::test(flavor = "multi_thread")]
async fn all_of_a_crowd_that_presses_play_on_one_node_are_seated_in_pairs() {
    all_play(1, 40, Duration::from_secs(10)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_of_a_crowd_that_presses_play_on_three_nodes_are_seated_in_pairs() {
    all_play(3, 200, Duration::from_secs(20)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_thousand_who_press_play_at_once_are_seated_in_pairs() {
    all_play(3, 1_000, Duration::from_secs(30)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn who_presses_play_meets_who_waits_and_not_who_has_dropped_out() {
    let cluster = crowded(2).await;
    let [dropped, waiting, newcomer, watcher] = [0, 1, 0, 1].map(|node| cluster.node(node).guest(Encoding::Json));
    let (dropped, watcher) = (dropped.await, watcher.await);
    let left_behind = play(&dropped).await.unwrap();
    let watching = json!({"match": left_behind, "role": "spectator"});
    watcher.ask("match.join", watching).await.unwrap();
    drop(dropped);
    let is_away = |push: &Value| push["type"] == "match.players" && push["away"] != json!([]);
    watcher.push_where("the player is away", is_away).await;

    let waiting = waiting.await;
    let target = play(&waiting).await.unwrap();
    assert_ne!(target, left_behind, "nobody is connected there");
    let newcomer = newcomer.await;
    assert_eq!(play(&newcomer).await.unwrap(), target, "somebody waits there");
    let begins = |push: &Value| push["data"]["event"] == "begin";
    newcomer.push_where("the duel begins", begins).await;
}
