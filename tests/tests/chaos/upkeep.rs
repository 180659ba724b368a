//! Tests planned maintenance: moving matches, and rolling restarts.

use std::process::Stdio;
use std::time::Duration;

use rookery_tests::harness::{TestCluster, until};
use serde_json::json;
use tokio::io::{AsyncBufReadExt, BufReader};

use super::crowd::{Crowd, Resets, three_nodes, url};
use super::report::{self, seconds, size};

/// Moves a match to `node`, with retries. Returns whether the first attempt succeeded.
async fn move_to(cluster: &TestCluster, id: &str, node: usize) -> bool {
    let to = json!({"to": cluster.node(node).name()});
    // Beside other tests the next owner may stand still for seconds. Then the order is refused, and the match stays or is taken late.
    for tries in 1.. {
        let (status, answer) = cluster.ops(0).post(&format!("/v1/matches/{id}/move"), to.clone()).await;
        if status == 200 {
            return tries == 1;
        }
        assert!(status == 503 && tries < size(5, 1), "{status} {answer}");
    }
    unreachable!()
}

async fn move_around(mib: u64, moves: usize, limit_ms: u128) {
    let cluster = three_nodes().postgres().start().await;
    let crowd = Crowd::seat(&cluster, 1, mib, Resets::Never).await;
    let id = crowd.tables[0].id.clone();
    let mut owner = cluster.index_of(cluster.ops(0).match_view(&id).await["owner"].as_str().unwrap());
    // A match that was taken late has no pause in the log, so only moves at the first order count.
    let (mut prompt, mut ordered) = (0, 0);
    while prompt < moves {
        assert!(
            ordered < moves + 10,
            "only {prompt} of {ordered} moves were made at the first order"
        );
        owner = (owner + rand::random_range(1..3)) % 3;
        prompt += usize::from(move_to(&cluster, &id, owner).await);
        ordered += 1;
    }
    let done = format!("a match of {mib} MiB that do not compress is moved {moves} times, one move after the other");
    let _seated = crowd.finish(&format!("moves, {mib} MiB"), &done).await;
    let lines = cluster
        .nodes()
        .iter()
        .flat_map(|node| node.log_lines("a match was moved"));
    let pause = |line: String| {
        line.rsplit_once("pause_ms=")?
            .1
            .trim()
            .parse()
            .ok()
            .map(Duration::from_millis)
    };
    let pauses: Vec<Duration> = lines.filter_map(pause).collect();
    assert!(
        (moves..=ordered).contains(&pauses.len()),
        "{} pauses for {ordered} moves",
        pauses.len()
    );
    report::times(&format!("pause of a move, {mib} MiB"), pauses, 99, limit_ms);

    // An owner that is still busy with the image does not answer in time, and the view then has no hash.
    let hash = async || {
        until("the owner tells the state's hash", async || {
            let view = cluster.ops(0).match_view(&id).await;
            view["state_hash"].as_str().map(str::to_owned)
        })
        .await
    };
    let before = hash().await;
    for step in 1..=3 {
        move_to(&cluster, &id, (owner + step) % 3).await;
        assert_eq!(hash().await, before);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_match_moves_while_it_is_played_and_keeps_its_state() {
    move_around(1, size(30, 1_000), 50).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_large_match_moves_while_it_is_played_and_keeps_its_state() {
    move_around(16, size(2, 1_000), 250).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_rolling_restart_drops_no_match_and_no_session() {
    let builder = three_nodes().postgres();
    let mut cluster = builder.set("drain.deadline", size("8s", "25s")).start().await;
    let mut crowd = Crowd::seat(&cluster, size(3, 300), 0, Resets::Never).await;
    // clients/typescript/test/table.ts, which scripts/chaos has compiled.
    let mut web = None;
    if let Some(script) = std::env::var_os("ROOKERY_CHAOS_TABLE") {
        let mut node = tokio::process::Command::new("node");
        node.arg(script).args((0..3).map(|node| url(&cluster, node)));
        let mut table = node
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .expect("Node.js");
        let mut said = BufReader::new(table.stdout.take().unwrap()).lines();
        assert_eq!(said.next_line().await.unwrap().as_deref(), Some("playing"));
        web = Some((table, said));
    }
    for node in 0..3 {
        cluster.node_mut(node).terminate();
        assert!(cluster.node_mut(node).exited(Duration::from_secs(40)).await.success());
        let seed = cluster.node((node + 1) % 3).peer_address();
        cluster.node_mut(node).next_life().set("cluster.seeds", seed);
        cluster.restart(node).await;
        crowd.recovered(&cluster).await;
    }
    seconds(1, 2).await;
    let mut done = "each node gets SIGTERM, drains, and is started again".to_owned();
    if let Some((mut table, mut said)) = web {
        let ended = tokio::time::timeout(Duration::from_secs(30), table.wait()).await;
        assert!(
            ended.expect("it hears the rest").unwrap().success(),
            "the TypeScript client saw an error"
        );
        done += &format!("; {}", said.next_line().await.unwrap().unwrap());
    }
    crowd.finish("rolling restart", &done).await;
}
