//! Tests unplanned faults: nodes that are killed, frozen or partitioned, and database outages.

use std::time::{Duration, Instant};

use rookery_features::scaled;
use rookery_test_proxy::Trouble;
use rookery_tests::harness::{Network, Relays, TestCluster, eventually};
use serde_json::json;

use super::crowd::{Crowd, Resets, three_nodes, url};
use super::report::{self, seconds, size};

/// Moves every third match to `node`. Matches stay where they were taken over, so a restarted node would otherwise own none.
async fn give_share(cluster: &TestCluster, crowd: &Crowd, node: usize) {
    for table in crowd.tables.iter().skip(node).step_by(3) {
        let to = json!({"to": cluster.node(node).name()});
        let (ops, path) = (cluster.ops(node), format!("/v1/matches/{}/move", table.id));
        // The order is refused while the match is being moved already, or when the node does not take it in time.
        eventually("the match moves", async || {
            let (status, answer) = ops.post(&path, to.clone()).await;
            assert!(status == 200 || status == 503, "{status} {answer}");
            status == 200
        })
        .await;
    }
}

async fn kill_nodes(profile: &str, kills: usize, limit_ms: u128) {
    let builder = three_nodes().postgres();
    let mut cluster = builder.set("cluster.profile", profile).start().await;
    let matches = std::env::var("ROOKERY_CHAOS_MATCHES").map_or(300, |given| given.parse().expect("a number"));
    let mut crowd = Crowd::seat(&cluster, size(3, matches), 0, Resets::Never).await;
    let (mut every, mut times) = (tokio::time::interval(Duration::from_secs(size(1, 20))), Vec::new());
    for kill in 0..kills {
        every.tick().await;
        let mut victim = rand::random_range(0..3);
        let mut owned = crowd.with(&cluster, "owner", victim).await;
        // Matches stay where they were taken over, so a node that has returned owns none. Every other kill at least hits an owner.
        while owned.is_empty() && kill % 2 == 0 {
            victim = (victim + 1) % 3;
            owned = crowd.with(&cluster, "owner", victim).await;
        }
        let killed = Instant::now();
        cluster.node_mut(victim).kill();
        seconds(1, 1).await;
        crowd.plays().await;
        times.extend(
            owned
                .iter()
                .map(|table| table.went_on(killed, killed).unwrap_or(Duration::from_secs(1))),
        );
        let seed = cluster.node((victim + 1) % 3).peer_address();
        cluster.node_mut(victim).next_life().set("cluster.seeds", seed);
        cluster.restart(victim).await;
        crowd.recovered(&cluster).await;
    }
    let done = format!("`kill -9` of a random node, {kills} times; it is started again when all matches play");
    crowd.finish(&format!("kills, `{profile}`"), &done).await;
    report::times(
        &format!("from the kill to the next output of a match that was taken over, `{profile}`"),
        times,
        99,
        limit_ms,
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn killed_nodes_lose_nothing_on_a_lan() {
    kill_nodes("lan", size(scaled(1, 3), 10), 3_000).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn killed_nodes_lose_nothing_by_default() {
    kill_nodes("default", size(1, 10), 8_000).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn an_owner_that_was_stopped_or_cut_off_is_never_heard_beside_the_next_one() {
    const OWNER: usize = 2;
    let relays = Relays::start(3).await;
    // Only who began on that node may be reset: nobody else is to be sent there.
    let builder = three_nodes().postgres().set("cluster.rebalance", false);
    let mut cluster = builder.on(&relays).start().await;
    let store = cluster.restart_behind_proxy(OWNER, Duration::ZERO).await;
    let mut crowd = Crowd::seat(&cluster, size(3, 30), 0, Resets::OfPlayersOn(OWNER)).await;

    give_share(&cluster, &crowd, OWNER).await;
    crowd.recovered(&cluster).await;
    cluster.node_mut(OWNER).stop();
    seconds(5, 20).await;
    crowd.plays().await;
    cluster.node_mut(OWNER).cont();
    crowd.recovered(&cluster).await;

    let cuts: [(&str, &dyn Fn(usize)); 6] = [
        ("from a backup", &|backup| relays.cut(OWNER, backup)),
        ("one way", &|backup| relays.cut_one_way(backup, OWNER)),
        ("from the store", &|_| store.set(Some(Trouble::Silent))),
        ("from all nodes", &|_| relays.isolate(OWNER)),
        ("from all nodes and the store", &|_| {
            relays.isolate(OWNER);
            store.set(Some(Trouble::Silent));
        }),
        ("from a backup and the store", &|backup| {
            relays.cut(OWNER, backup);
            store.set(Some(Trouble::Silent));
        }),
    ];
    for (index, (how, cut)) in cuts.iter().enumerate() {
        println!("the owner is cut off {how}");
        give_share(&cluster, &crowd, OWNER).await;
        crowd.recovered(&cluster).await;
        let view = cluster.ops(OWNER).match_view(&crowd.tables[OWNER].id).await;
        cut(cluster.index_of(view["backup"].as_str().expect("a backup")));
        seconds(3, 12).await;
        // In the last case the owner is alive for all, and can replace nobody: its matches wait.
        if index + 1 < cuts.len() {
            crowd.plays().await;
        }
        relays.heal_all();
        store.set(None);
        crowd.recovered(&cluster).await;
        seconds(2, 4).await;
    }
    let done = format!(
        "SIGSTOP of an owner for {} s; then it is cut off for {} s each: {}",
        size(5, 20),
        size(3, 12),
        cuts.map(|(how, _)| how).join(", ")
    );
    crowd.finish("partitions", &done).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn matches_play_without_the_store_and_a_dead_nodes_matches_return_with_it() {
    let cluster = three_nodes().postgres().start().await;
    let mut crowd = Crowd::seat(&cluster, size(3, 100), 0, Resets::Never).await;
    give_share(&cluster, &crowd, 2).await;
    crowd.recovered(&cluster).await;
    let owned = crowd.with(&cluster, "owner", 2).await;

    let outage = cluster.take_store().await;
    seconds(2, 20).await;
    for game in &crowd.games {
        game.prefer(url(&cluster, rand::random_range(0..3))).await;
        game.cut().await;
    }
    seconds(2, 20).await;
    crowd.plays().await;
    let killed = Instant::now();
    let pid = rustix::process::Pid::from_raw(cluster.node(2).pid() as i32).expect("a process");
    rustix::process::kill_process(pid, rustix::process::Signal::KILL).expect("it is ours");
    seconds(6, 20).await;
    outage.end().await;
    let returned = Instant::now();
    crowd.plays().await;
    let times = owned
        .iter()
        .map(|table| table.went_on(killed, returned).expect("it had no owner"));
    report::times(
        "from the store's return to the next output of the dead node's matches",
        times.collect(),
        100,
        5_000,
    );
    seconds(1, 5).await;
    let done = format!(
        "PostgreSQL is away for {} s; meanwhile every player resumes on a random node, and then a node is killed",
        size(10, 60)
    );
    crowd.finish("outage", &done).await;
}
