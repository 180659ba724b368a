//! Measures how fast many players are matched. The figures need an otherwise idle machine, so scripts/test runs tests named `measured` on
//! their own.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use rookery_features::scaled;
use rookery_tests::harness::Builder;
use serde_json::json;
use tokio::task::JoinSet;

use super::{crowded, queue, sessions};

/// The number of players who queue in the load test.
const CROWD: usize = 2_000;

/// The limit for the 99th percentile of the time from the response to `queue.join` until `queue.matched`. Even a busy machine meets it.
const MATCHED_WITHIN: Duration = Duration::from_millis(1_500);

/// Returns the interval between two players joining the queue: 500 join per second, or 200 in a debug build. With `ROOKERY_ARRIVAL_US=0`
/// all join at once.
fn arrival() -> Duration {
    let wanted = std::env::var("ROOKERY_ARRIVAL_US").ok().and_then(|us| us.parse().ok());
    Duration::from_micros(wanted.unwrap_or(if cfg!(debug_assertions) { 5_000 } else { 2_000 }))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crowd_on_three_nodes_is_matched_within_a_second_and_a_half_each_ticket_once() {
    crowd_is_matched(crowded()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_crowd_on_three_nodes_is_matched_as_fast_on_postgresql() {
    crowd_is_matched(crowded().postgres()).await;
}

async fn crowd_is_matched(builder: Builder) {
    let cluster = builder.start().await;
    cluster.publish("duel").await;
    let count = scaled(CROWD * 2 / 5, CROWD) / 2 * 2;
    let mut playing = JoinSet::new();
    let clients = sessions(&cluster, count).await;
    let (begin, arrival) = (tokio::time::Instant::now(), arrival());
    for (no, client) in clients.into_iter().enumerate() {
        playing.spawn(async move {
            tokio::time::sleep_until(begin + arrival * no as u32).await;
            let asked = Instant::now();
            let ticket = queue(&client, "duel", json!({})).await;
            let waiting = Instant::now();
            let matched = client.push_of("queue.matched").await;
            assert_eq!(matched["ticket"], ticket);
            let target = matched["match"].as_str().unwrap().to_owned();
            (client, ticket, target, waiting - asked, waiting.elapsed())
        });
    }
    let (mut clients, mut answers, mut waits) = (Vec::new(), Vec::new(), Vec::new());
    let mut matches: BTreeMap<String, Vec<String>> = BTreeMap::new();
    while let Some(played) = playing.join_next().await {
        let (client, ticket, target, answered, waited) = played.unwrap();
        clients.push(client);
        answers.push(answered);
        waits.push(waited);
        matches.entry(target).or_default().push(ticket);
    }
    answers.sort();
    waits.sort();
    let quantile = |times: &[Duration], percent: usize| times[(times.len() - 1) * percent / 100];
    eprintln!(
        "{count} tickets: queue.join answered after {:?} p50 {:?} p99, matched {:?} p50 {:?} p99 later",
        quantile(&answers, 50),
        quantile(&answers, 99),
        quantile(&waits, 50),
        quantile(&waits, 99)
    );
    assert_eq!(matches.len(), count / 2);
    assert!(matches.values().all(|tickets| tickets.len() == 2), "{matches:?}");
    let tickets: BTreeSet<&String> = matches.values().flatten().collect();
    assert_eq!(tickets.len(), count, "each ticket is in one match");
    assert!(quantile(&waits, 99) <= MATCHED_WITHIN, "p99 {:?}", quantile(&waits, 99));
    // Nobody hears of it a second time.
    for client in &clients {
        while let Ok(Some(push)) = client.next_push_within(Duration::from_millis(1)).await {
            assert_ne!(push["type"], "queue.matched", "told twice");
        }
    }
}
