//! Has 200 players register at once from one address, and then sign in at once, beside a match, for `scripts/bench passwords`. It starts
//! one node of `ROOKERY_BIN` with default settings, and prints one line of JSON. No call is repeated.

use std::cell::Cell;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use rookery_tests::harness::placed::output;
use rookery_tests::harness::{Client, Encoding, Ops, TestCluster};
use serde_json::json;

const PLAYERS: usize = 200;

/// The time before each crowd. `limits.accounts` allows a whole burst again after 10 s.
const QUIET: Duration = Duration::from_secs(11);

const INPUT_EVERY: Duration = Duration::from_millis(5);

#[tokio::main]
async fn main() {
    let cluster = TestCluster::start(1).await;
    cluster.publish("echo").await;
    let player = cluster.node(0).guest(Encoding::Json).await;
    let id = player.create("echo").await;
    player.join(&id).await.expect("the match has room");

    let (http, mut figures) = (Ops::new(cluster.node(0).client_address()), json!({}));
    for call in ["register", "login"] {
        let ((), before) = beside_match(&player, &id, tokio::time::sleep(QUIET)).await;
        let (path, began) = (format!("/v1/auth/{call}"), Instant::now());
        let pupil = |number| json!({"name": format!("pupil{number}"), "password": "correct horse"});
        // In a task of its own, so that opening its connections does not hold up the player.
        let http = http.clone();
        let crowd =
            tokio::spawn(async move { join_all((0..PLAYERS).map(|number| http.post(&path, pupil(number)))).await });
        let (answers, during) = beside_match(&player, &id, crowd).await;
        let answers = answers.expect("every call is answered");
        figures[format!("{call}_s")] = began.elapsed().as_secs_f64().into();
        figures[format!("{call}_successes")] = answers.iter().filter(|(status, _)| *status == 200).count().into();
        for (when, times) in [("before", before), ("during", during)] {
            for (name, percent) in [("p50", 50), ("p99", 99), ("max", 100)] {
                let time = times[(times.len() - 1) * percent / 100];
                figures[format!("{call}_{when}_{name}_ms")] = (time.as_secs_f64() * 1e3).into();
            }
        }
    }
    println!("{figures}");
}

/// Plays until the work is done. Returns its result and the match's answer times, sorted.
async fn beside_match<T>(player: &Client, id: &str, work: impl Future<Output = T>) -> (T, Vec<Duration>) {
    let is_done = Cell::new(false);
    let working = async {
        let result = work.await;
        is_done.set(true);
        result
    };
    let playing = async {
        let mut times = Vec::new();
        while times.is_empty() || !is_done.get() {
            let sent = Instant::now();
            player.send_unnumbered(id, json!("ping")).await;
            output(player, id, |data| data == "ping").await;
            times.push(sent.elapsed());
            tokio::time::sleep(INPUT_EVERY).await;
        }
        times.sort_unstable();
        times
    };
    tokio::join!(working, playing)
}
