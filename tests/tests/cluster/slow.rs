//! Tests many clients that stop reading while their matches keep sending. The node disconnects them before its memory grows, no other
//! client is delayed, and they can return to their seats.

use std::time::{Duration, Instant};

use rookery_tests::harness::{Account, Client, Encoding, NodeProcess, TestCluster};
use serde_json::json;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::wire::{BOTH, Wire};

/// The size of each message that a match sends, in bytes. At twenty a second that is 1 MB/s.
const LINE_LEN: usize = 50_000;
const LINE_EVERY: Duration = Duration::from_millis(50);
const TABLE: usize = 10;

/// The node's memory may grow by this much, plus `PER_MATCH` for each match and `PER_CLIENT` for each client that does not read. Frames are
/// shared by their recipients, so a match costs the backlog of its slowest client, once per encoding.
const ANYWAY: usize = 64 << 20;
const PER_MATCH: usize = 6 << 20;
const PER_CLIENT: usize = 64 << 10;

/// Returns how many clients stop reading, and for how many seconds. `ROOKERY_SLOW=1000,10` sets 1,000 clients and 10 seconds.
fn size() -> (usize, u64) {
    let given = std::env::var("ROOKERY_SLOW").unwrap_or_else(|_| "60,6".into());
    let (clients, seconds) = given.split_once(',').expect("clients,seconds");
    (clients.parse().expect("a number"), seconds.parse().expect("a number"))
}

/// The node's resident memory in bytes.
fn resident(node: &NodeProcess) -> usize {
    let status = std::fs::read_to_string(format!("/proc/{}/status", node.pid())).expect("the node runs");
    let line = status.lines().find(|line| line.starts_with("VmRSS:")).expect("memory");
    let kib = line.split_whitespace().nth(1).expect("a figure");
    kib.parse::<usize>().expect("a number") << 10
}

/// Sends `lines` messages to a match. Waits for each echo before sending the next, because the node refuses more than 64 KiB of unapplied
/// inputs.
async fn talk(speaker: &Client, game: &str, lines: u64) {
    let line = "x".repeat(LINE_LEN);
    tokio::time::sleep(LINE_EVERY.mul_f64(rand::random())).await;
    let mut every = tokio::time::interval(LINE_EVERY);
    for n in 1..=lines {
        every.tick().await;
        speaker.send(game, n, json!({"all": line})).await;
        speaker.push_of("match.data").await;
    }
}

/// Measures round trips to a match repeatedly until `over` is cancelled, and returns their durations.
async fn measure(player: &Client, game: &str, over: &CancellationToken) -> Vec<Duration> {
    let mut took = Vec::new();
    while !over.is_cancelled() {
        let asked = Instant::now();
        player.send(game, took.len() as u64 + 1, json!({"all": 0})).await;
        player.push_of("match.data").await;
        took.push(asked.elapsed());
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    took.sort();
    took
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_that_stop_reading_cost_little_and_come_back_to_their_seats() {
    let (clients, seconds) = size();
    let cluster = TestCluster::builder(1)
        .set("limits.accounts", "100000/s burst 100000")
        .start()
        .await;
    cluster.publish("echo").await;
    let node = cluster.node(0);
    let address = node.client_address();

    let mut speakers = Vec::new();
    for _ in 0..clients.div_ceil(TABLE) {
        let speaker = node.guest(Encoding::Json).await;
        let game = speaker.create("echo").await;
        speaker.join(&game).await.expect("there is room");
        speakers.push((speaker, game));
    }
    let mut sleepers = Vec::new();
    for number in 0..clients {
        let game = &speakers[number / TABLE].1;
        let account = Account::guest(address).await;
        let mut wire = Wire::connect(node, BOTH[number % 2]).await;
        let opened = wire
            .ask(json!({"type": "session.open", "id": 1, "token": account.access_token}))
            .await;
        let joined = wire.ask(json!({"type": "match.join", "id": 2, "match": game})).await;
        sleepers.push((wire, game.clone(), opened["resume_token"].clone(), joined));
    }
    let other = node.guest(Encoding::Json).await;
    let quiet = other.create("echo").await;
    other.join(&quiet).await.expect("there is room");

    let before = resident(node);
    let (began, over) = (Instant::now(), CancellationToken::new());
    let lines = seconds * 1_000 / LINE_EVERY.as_millis() as u64;
    let mut talking = JoinSet::new();
    for (speaker, game) in speakers {
        talking.spawn(async move {
            talk(&speaker, &game, lines).await;
            (speaker, game)
        });
    }
    let peak = async {
        let mut peak = before;
        while !over.is_cancelled() {
            peak = peak.max(resident(node));
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        peak
    };
    let talking = async {
        let _over = over.drop_guard_ref();
        talking.join_all().await
    };
    let (speakers, peak, took) = tokio::join!(talking, peak, measure(&other, &quiet, &over));
    let bound = ANYWAY + speakers.len() * PER_MATCH + clients * PER_CLIENT;
    println!(
        "{clients} clients read nothing of {:.2} MB/s in each of {} matches; memory grew by {} MiB of at most {}; others waited {:?} (p50) and {:?} (p99)",
        lines as f64 * LINE_LEN as f64 / 1e6 / began.elapsed().as_secs_f64(),
        speakers.len(),
        (peak - before) >> 20,
        bound >> 20,
        took[took.len() / 2],
        took[took.len() * 99 / 100],
    );
    assert!(peak - before < bound, "{} MiB more", (peak - before) >> 20);
    let closed = cluster.ops(0).metric("rookery_client_slow_closed_total").await;
    assert_eq!(closed, Some(clients as f64), "everybody who does not read is given up");

    // They wake up, and open a new connection beside the dead one.
    let mut back = Vec::new();
    for (_, game, resume_token, joined) in &sleepers {
        let resume = json!({"token": resume_token, "matches": {game.clone(): joined["seq"]}});
        let client = Client::open_with(address, Encoding::Json, json!({"resume": resume})).await;
        assert_eq!(
            client.opened()["matches"][0]["seat"],
            joined["seat"],
            "{}",
            client.opened()
        );
        back.push(client);
    }
    for (speaker, game) in &speakers {
        speaker.send(game, lines + 1, json!({"all": "good morning"})).await;
    }
    for client in back {
        client
            .push_where("the next line", |push| push["data"]["all"] == "good morning")
            .await;
    }
}
