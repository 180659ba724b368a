//! Tests a node with high latency to the database: the round trips of each kind of request, and what happens without a nearer node.

use std::time::Duration;

use rookery_tests::harness::placed::create_on;
use rookery_tests::harness::{
    Account, BANK, Client, Encoding, Ops, SqlConnection, TestCluster, eventually, publish_script,
};
use serde_json::{Value, json};

const FAR: usize = 1;

/// The most round trips to the database's region that each kind of request may take. Raising a number makes every distant player wait
/// longer.
const ROUND_TRIPS: &[(&str, u32)] = &[
    ("sign-in", 2),
    ("refresh", 2),
    ("purchase", 2),
    ("storage.put", 1),
    ("storage.get", 1),
    ("channel.send", 1),
    ("party.create", 1),
    ("match.create", 4),
    ("match.quick", 4),
    ("end with a prize", 3),
];

/// The database operations that a node runs periodically, which are left out of the count of round trips.
const PERIODIC: [&str; 7] = [
    "pulse",
    "ping",
    "renew_node",
    "inspect",
    "acquire_lease",
    "list_nodes",
    "append_samples",
];

/// Counts the distant node's round trips to the database's region. A relayed operation counts as one, and one that the node runs itself as
/// a transaction of three.
async fn trips(cluster: &TestCluster) -> u32 {
    let trips = |line: &str| {
        let (operation, count) = line
            .strip_prefix("rookery_store_seconds_count{operation=\"")?
            .split_once("\"} ")?;
        let each = if operation == "relayed" { 1 } else { 3 };
        (!PERIODIC.contains(&operation)).then(|| each * count.parse::<u32>().unwrap())
    };
    cluster.ops(FAR).metrics().await.lines().filter_map(trips).sum()
}

async fn call(player: &Client, function: &str, data: Value) -> bool {
    let fields = json!({"module": "bank", "function": function, "data": data});
    let answer = player.ask("function.call", fields).await;
    answer
        .inspect_err(|refused| assert_eq!(refused.code, "function.refused", "{refused:?}"))
        .is_ok()
}

async fn trips_of(cluster: &TestCluster, kind: &str) -> u32 {
    let address = cluster.node(FAR).client_address();
    let account = Account::guest(address).await;
    let (player, mut id) = (Client::open(address, Encoding::Json, &account).await, String::new());
    let value = json!({"collection": "deck", "key": "one", "value": 1});
    let line = json!({"channel": "room:hall", "text": "hello"});
    match kind {
        "purchase" => assert!(call(&player, "redeem", player.player().into()).await),
        "channel.send" => drop(player.ask("channel.join", line.clone()).await.unwrap()),
        "storage.get" => drop(player.ask("storage.put", value.clone()).await.unwrap()),
        "end with a prize" => {
            id = create_on(cluster, "bank", FAR).await;
            player.join(&id).await.unwrap();
        }
        _ => {}
    }
    // A new session reads its inbox, tickets and party in the background.
    let (mut earlier, mut before) = (0, trips(cluster).await);
    while earlier != before {
        tokio::time::sleep(Duration::from_millis(150)).await;
        (earlier, before) = (before, trips(cluster).await);
    }
    match kind {
        "sign-in" => drop(Account::guest(address).await),
        "refresh" => {
            let token = json!({"refresh_token": account.refresh_token});
            assert_eq!(Ops::new(address).post("/v1/auth/refresh", token).await.0, 200);
        }
        "purchase" => assert!(call(&player, "buy", Value::Null).await),
        "storage.put" | "storage.get" => drop(player.ask(kind, value).await.unwrap()),
        "channel.send" => drop(player.ask(kind, line).await.unwrap()),
        "party.create" => drop(player.ask(kind, json!({})).await.unwrap()),
        "match.create" => drop(player.create("bank").await),
        "match.quick" => drop(
            player
                .ask(kind, json!({"module": "bank", "label": {"of": player.player()}}))
                .await
                .unwrap(),
        ),
        _ => {
            player
                .send(&id, 1, json!({"key": "prize", "gold": 1, "finish": true}))
                .await;
            player.push_of("match.ended").await;
        }
    }
    trips(cluster).await - before
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_far_node_makes_few_round_trips_wins_contended_rows_and_goes_on_without_the_near_one() {
    let builder = TestCluster::builder(2).postgres().set("limits.accounts", "1000/s");
    let mut cluster = builder
        .set_on(0, "node.region", "eu")
        .set_on(FAR, "node.region", "us")
        .start()
        .await;
    publish_script(&cluster, BANK).await;
    let _proxy = cluster.restart_behind_proxy(FAR, Duration::from_millis(10)).await;
    let is_relayed = async || !cluster.node(FAR).log_lines("a nearer node runs").is_empty();
    eventually("it has found the near node", is_relayed).await;

    // Other work may fall into one attempt, but not into all.
    let mut over = Vec::new();
    for (kind, most) in ROUND_TRIPS {
        let mut counts = vec![trips_of(&cluster, kind).await];
        while counts.last() > Some(most) && counts.len() < 20 {
            counts.push(trips_of(&cluster, kind).await);
        }
        over.extend((!(1..=*most).contains(counts.last().unwrap())).then_some((kind, counts)));
    }
    assert_eq!(over, []);

    let mut buyers = Vec::new();
    for node in [0, 0, 0, FAR, FAR, FAR] {
        buyers.push(cluster.node(node).guest(Encoding::Json).await);
    }
    assert!(call(&buyers[0], "redeem", "the purse".into()).await);
    let buying = buyers
        .iter()
        .chain(&buyers)
        .map(|buyer| call(buyer, "buyFrom", buyers[0].player().into()));
    let bought = futures_util::future::join_all(buying).await;
    assert_eq!(bought.iter().filter(|has| **has).count(), 10);
    let swords = "select sum(value)::bigint from counters where name = 'swords'";
    assert_eq!(SqlConnection::open(cluster.store_url()).await.number(swords).await, 10);
    assert_eq!(
        cluster.ops(FAR).metric("rookery_function_runs_locked_total").await,
        Some(0.0)
    );

    cluster.node_mut(0).kill();
    let is_alone = async || !cluster.node(FAR).log_lines("no node is nearer").is_empty();
    eventually("it has given the near node up", is_alone).await;
    assert!(call(&buyers[5], "redeem", "alone".into()).await);
}
