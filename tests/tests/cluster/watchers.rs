//! Tests what a lobby needs from real nodes: a match list that many clients can watch, the server's time, and the paths of a single-page
//! app.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use futures_util::future::join_all;
use rookery_client::{MatchList, Rookery};
use rookery_features::{full_scale, scaled};
use rookery_tests::harness::{Encoding, NodeSpec, PATIENCE, TestCluster};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

const NODES: usize = 3;
/// How long a node reuses one match list for all clients. `POLL` is how often a client polls.
const PERIOD: Duration = Duration::from_secs(2);
const POLL: Duration = Duration::from_millis(1500);

async fn total(cluster: &TestCluster, sample: &str) -> u64 {
    let mut sum = 0.0;
    for node in 0..NODES {
        sum += cluster
            .ops(node)
            .metric(sample)
            .await
            .expect("it is there from the start");
    }
    sum as u64
}

/// Starts `count` match list watchers across all nodes, each with its own session and with the polls spread evenly in time. Returns when
/// each has its first list.
async fn watchers(cluster: &TestCluster, count: usize) -> Vec<MatchList> {
    let mut games = Vec::new();
    for index in 0..count {
        let url = format!("http://{}", cluster.node(index % NODES).client_address());
        games.push(Rookery::connect(url).guest("Ana").await.unwrap());
    }
    let watching = games.iter().enumerate().map(async |(index, game)| {
        sleep(POLL.mul_f64(index as f64 / count as f64)).await;
        let mut list = game.watch_matches(json!({"module": "echo"}));
        timeout(PATIENCE, list.next()).await.unwrap().unwrap();
        list
    });
    join_all(watching).await
}

/// Counts the list requests between nodes during `periods` periods. Asserts that each node asks the others at most once per period.
async fn requests_during(cluster: &TestCluster, periods: u32) -> u64 {
    const REQUESTS: &str = "rookery_match_list_peer_requests_total";
    let began = Instant::now();
    let before = total(cluster, REQUESTS).await;
    sleep(periods * PERIOD).await;
    let requests = total(cluster, REQUESTS).await - before;
    // The time touches a period more at each end, and requests of the one before may have been under way.
    let touched = began.elapsed().as_secs() / PERIOD.as_secs() + 3;
    assert!(
        requests <= touched * (NODES * (NODES - 1)) as u64,
        "{requests} requests"
    );
    requests
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crowd_that_watches_a_list_costs_no_more_requests_between_nodes_than_ten_do() {
    const SHARED: &str = "rookery_match_lists_shared_total";
    let (crowd, periods) = scaled((45, 1), (1000, 10));
    let builder = TestCluster::builder(NODES).set("limits.accounts", "1000/s burst 1000");
    let cluster = builder.start().await;
    cluster.publish("echo").await;
    let mut lists = watchers(&cluster, 10).await;
    let of_ten = requests_during(&cluster, periods).await;
    lists.extend(watchers(&cluster, crowd - 10).await);
    let before = total(&cluster, SHARED).await;
    let of_crowd = requests_during(&cluster, periods).await;
    let shared = total(&cluster, SHARED).await - before;
    println!(
        "in {periods} periods: {of_ten} requests for 10 watchers, {of_crowd} for {crowd}, who shared {shared} answers"
    );
    // A measurement cuts a period at each end, so each node may have gathered once more or less.
    assert!(!full_scale() || of_crowd <= of_ten + 2 * (NODES * (NODES - 1)) as u64);

    // A plain list has a new match at once, although the node has an answer for watchers. Neither has a private one.
    let ana = cluster.node(0).guest(Encoding::MsgPack).await;
    ana.create_with(json!({"module": "echo", "private": true}))
        .await
        .unwrap();
    ana.ask("match.list", json!({"module": "echo", "shared": true}))
        .await
        .unwrap();
    let id = ana.create("echo").await;
    let fresh = ana.ask("match.list", json!({"module": "echo"})).await.unwrap();
    let ids: Vec<&Value> = fresh["matches"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| &it["match"])
        .collect();
    assert_eq!(ids, [&json!(id)]);
    for list in &mut lists {
        // A list leaves out a node that answers late.
        let mut listed = Vec::new();
        while listed.is_empty() {
            listed = timeout(PATIENCE, list.next()).await.unwrap().unwrap();
        }
        assert_eq!(
            listed.iter().map(|it| it.target.to_string()).collect::<Vec<_>>(),
            [id.as_str()]
        );
    }
    let other = ana.ask("match.list", json!({"module": "duel", "shared": true})).await;
    assert_eq!(other.unwrap()["matches"], json!([]));
    assert!(total(&cluster, SHARED).await > 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_serves_the_paths_of_a_single_page_app_and_tells_its_time() {
    let (dir, page) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    std::fs::write(page.path().join("index.html"), "<p>the app").unwrap();
    let mut spec = NodeSpec::new("node-1", dir.path());
    spec.set("node.page_dir", page.path().display());
    let mut wrong = spec.set("node.page_fallback", "dist/index.html").spawn();
    assert_eq!(wrong.exited(PATIENCE).await.code(), Some(64));
    assert!(
        wrong.log().contains("node.page_fallback: `dist/index.html`"),
        "{}",
        wrong.log()
    );

    let mut node = spec.set("node.page_fallback", "index.html").spawn();
    node.ready().await;
    for (path, status) in [("/rooms/42", 200), ("/rooms/main.js", 404), ("/v1/nothing", 404)] {
        let mut stream = TcpStream::connect(node.client_address()).await.unwrap();
        let request = format!("GET {path} HTTP/1.0\r\naccept: text/html\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        assert!(answer.starts_with(&format!("HTTP/1.0 {status}")), "{path}: {answer}");
        assert_eq!(answer.ends_with("<p>the app"), status == 200, "{path}: {answer}");
    }

    let unix_ms = || SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64;
    let before = unix_ms();
    let now = node.guest(Encoding::Json).await.opened()["now"].as_u64().unwrap();
    assert!((before..=unix_ms()).contains(&now), "{now}");
}
