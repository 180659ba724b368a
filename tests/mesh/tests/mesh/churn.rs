//! Tests hundreds of groups being joined and left on five real nodes: what that costs, that no change is lost, and that nothing leaks.

use std::collections::BTreeMap;
use std::time::Duration;

use rookery_features::scaled;
use rookery_mesh_tests::{Answer, EventKind, Figures, MeshCluster, Order, PATIENCE, Pace, now_us, until_within};
use tokio::time::sleep;

const NODES: usize = 5;

/// One group in this many is joined and never left.
const STAY_ONE_OF: u64 = 20;

/// How many groups each node joins per second. It leaves them a second later.
fn joins_per_s() -> u64 {
    scaled(20, 100)
}

/// How long the nodes keep joining groups. A node may be in at most 800, counting those that it left in the last quarter of an hour.
const LASTS: Duration = Duration::from_secs(6);

/// The time within which groups that were left must disappear from gossip. A group stays advertised for ten seconds after its last member
/// has left.
const FORGOTTEN_WITHIN: Duration = Duration::from_secs(30);

async fn stats(cluster: &MeshCluster, name: &str) -> Vec<u64> {
    let mut figures = Vec::new();
    for node in cluster.nodes() {
        figures.push(node.report().await.stats[name]);
    }
    figures
}

/// Joins one group after the other on the first node while the others watch, and returns how long each took to be seen by all.
async fn seen_meanwhile(cluster: &MeshCluster, count: usize) -> Vec<u64> {
    let mut times = Vec::new();
    for number in 0..count {
        let group = format!("seen/{number}");
        for other in cluster.others(0) {
            other
                .does(Order::Watch {
                    groups: vec![group.clone()],
                })
                .await;
        }
        let joined_us = cluster.node(0).join([&group]).await;
        let mut last_us = joined_us;
        for other in cluster.others(0) {
            let what = format!("{} sees {group}", other.name());
            let is_seen = |event: &rookery_mesh_tests::Event| match &event.kind {
                EventKind::Group { group: of, nodes } if *of == group && nodes.len() == 1 => Some(event.at_us),
                _ => None,
            };
            let since = joined_us.saturating_sub(1_000_000);
            last_us = last_us.max(other.until_event(PATIENCE, &what, since, is_seen).await);
        }
        times.push(last_us - joined_us);
        for other in cluster.others(0) {
            other
                .does(Order::Unwatch {
                    groups: vec![group.clone()],
                })
                .await;
        }
        cluster.node(0).leave([&group]).await;
    }
    times
}

async fn churn(cluster: &MeshCluster) -> BTreeMap<String, String> {
    let (began_us, mut used_us, mut rss_before) = (now_us(), 0, 0);
    for node in cluster.nodes() {
        let report = node.report().await;
        used_us += report.used_us;
        rss_before = report.rss.max(rss_before);
    }
    let orders: Vec<_> = cluster
        .nodes()
        .iter()
        .map(|node| {
            node.give(Order::Churn {
                prefix: node.name().to_owned(),
                joins_per_s: joins_per_s(),
                stay_one_of: STAY_ONE_OF,
                for_ms: LASTS.as_millis() as u64,
            })
        })
        .collect();
    sleep(LASTS / 4).await;
    let times = seen_meanwhile(cluster, 10).await;
    println!(
        "while groups come and go, a registration until the last of five nodes sees it: {}",
        Figures::of(times)
    );
    let (mut rss, mut keys, mut deleted) = (0, 0, 0);
    for node in cluster.nodes() {
        let report = node.report().await;
        rss = report.rss.max(rss);
        keys = report.stats["own_keys"].max(keys);
        deleted = report.stats["own_keys_deleted"].max(deleted);
    }
    let (mut staying, mut joined, mut slowest_us) = (BTreeMap::new(), 0, 0);
    for (node, order) in cluster.nodes().iter().zip(orders) {
        let answer = tokio::time::timeout(LASTS + PATIENCE, order).await;
        let Ok(Ok((
            _,
            Answer::Churned {
                joined: count,
                slowest_us: slowest,
                staying: groups,
            },
        ))) = answer
        else {
            panic!("{} did not churn: {answer:?}", node.name());
        };
        joined += count;
        slowest_us = slowest.max(slowest_us);
        staying.extend(groups.into_iter().map(|group| (group, node.name().to_owned())));
    }
    let mut used_after_us = 0;
    for node in cluster.nodes() {
        used_after_us += node.report().await.used_us;
    }
    let share = (used_after_us - used_us) as f64 / (now_us() - began_us) as f64 / NODES as f64;
    println!(
        "{joined} groups joined and left by {NODES} nodes in {LASTS:?}: {:.1} % of a core a node, at most {:.1} MB where \
         it was {:.1}, {keys} keys and {deleted} deleted ones in gossip, \
         no join or departure took longer than {slowest_us} us",
        share * 100.0,
        rss as f64 / 1e6,
        rss_before as f64 / 1e6,
    );
    staying
}

/// Waits until every node lists exactly the joining node for each group that stays, and no node for the groups that were left.
async fn all_agree(cluster: &MeshCluster, staying: &BTreeMap<String, String>, joins: u64) {
    let passed: Vec<String> = (0..joins)
        .filter(|number| number % STAY_ONE_OF == 7)
        .flat_map(|number| (0..NODES).map(move |node| format!("n{node}/{number}")))
        .collect();
    let groups: Vec<String> = staying.keys().chain(&passed).cloned().collect();
    for node in cluster.nodes() {
        let what = format!("{} knows exactly who is in {} groups", node.name(), groups.len());
        until_within(PATIENCE, &what, async || {
            let order = Order::Groups { groups: groups.clone() };
            let (_, Answer::Groups { nodes }) = node.tell(order, PATIENCE).await else {
                panic!("{} does not say who is in groups", node.name());
            };
            let right = |(group, nodes): (&String, &Vec<String>)| match staying.get(group) {
                Some(owner) => nodes == std::slice::from_ref(owner),
                None => nodes.is_empty(),
            };
            nodes.iter().all(right).then_some(())
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn groups_that_come_and_go_leave_nothing_behind_and_none_is_lost() {
    let cluster = MeshCluster::start(NODES, Pace::Default).await;
    let staying = churn(&cluster).await;
    all_agree(&cluster, &staying, joins_per_s() * LASTS.as_secs()).await;
    let what = "gossip states what stays, and nothing else";
    until_within(FORGOTTEN_WITHIN, what, async || {
        let stated: u64 = stats(&cluster, "groups_in_gossip").await.iter().sum();
        (stated == staying.len() as u64).then_some(())
    })
    .await;
    for node in cluster.nodes() {
        let own = staying.iter().filter(|(_, owner)| *owner == node.name());
        node.leave(own.map(|(group, _)| group)).await;
    }
    until_within(FORGOTTEN_WITHIN, "nothing is left when all are left", async || {
        let stated: u64 = stats(&cluster, "groups_in_gossip").await.iter().sum();
        (stated == 0).then_some(())
    })
    .await;
    let suspicions: u64 = stats(&cluster, "suspicions_total").await.iter().sum();
    println!("suspicions meanwhile: {suspicions}");
}
