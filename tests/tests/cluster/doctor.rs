//! `rookery doctor` finds each ordinary mistake with its remedy, finds nothing where all is well, and changes nothing.

use std::path::{Path, PathBuf};

use rookery_tests::harness::{Database, NodeSpec, SqlConnection, TestCluster, free_ports};
use serde_json::Value;

/// Runs the doctor with a node's settings. Returns a line for each finding.
async fn findings(spec: &NodeSpec) -> Vec<String> {
    let mut command = tokio::process::Command::from(spec.command(&["doctor", "--json"]));
    let output = command.output().await.unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    let findings = report["findings"].as_array().unwrap();
    assert_eq!(output.status.success(), findings.is_empty(), "{report}");
    assert_eq!(report["ok"], findings.is_empty());
    let line = |finding: &Value| {
        ["check", "problem", "remedy"]
            .map(|field| finding[field].as_str().unwrap())
            .join(": ")
    };
    findings.iter().map(line).collect()
}

async fn finds_nothing(spec: &NodeSpec) {
    assert_eq!(findings(spec).await, [""; 0]);
}

/// Runs the doctor, and asserts that it reports exactly one finding, which contains all of `words`.
async fn finds(spec: &NodeSpec, words: &[&str]) {
    let found = findings(spec).await;
    let has_all = |finding: &String| words.iter().all(|word| finding.contains(word));
    assert!(found.len() == 1 && has_all(&found[0]), "{words:?}: {found:#?}");
}

fn with(spec: &NodeSpec, key: &str, value: impl std::fmt::Display) -> NodeSpec {
    spec.clone().set(key, value).clone()
}

fn files(dir: &Path) -> Vec<PathBuf> {
    let mut files = Vec::from_iter(std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()));
    files.sort();
    files
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lone_node_is_well_before_while_and_after_it_runs_and_no_file_appears() {
    let dir = tempfile::tempdir().unwrap();
    let spec = NodeSpec::new("lone", dir.path());
    finds_nothing(&spec).await;
    assert!(files(dir.path()).is_empty());

    let mut node = spec.spawn();
    let running = node.ready().await.next_life().clone();
    finds_nothing(&running).await;
    let other = with(&running, "node.name", "other");
    finds(&other, &["ports", "cannot listen on", "listen.client"]).await;
    let twin = with(
        &with(&spec, "node.data_dir", "twin"),
        "store.url",
        "sqlite://lone/rookery.db",
    );
    finds(&twin, &["another process runs as node lone", "node.name"]).await;

    node.terminate();
    node.exited(rookery_tests::harness::PATIENCE).await;
    let mut store = SqlConnection::open(&format!("sqlite://{}/lone/rookery.db", dir.path().display())).await;
    finds_nothing(&running).await;
    store.run("update meta set min_build = 1000000").await;
    let SqlConnection::Sqlite(store) = store else {
        unreachable!()
    };
    sqlx::Connection::close(store).await.unwrap();
    let before = files(&dir.path().join("lone"));
    finds(&running, &["needs build 1000000"]).await;
    assert_eq!(files(&dir.path().join("lone")), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn mistakes_of_the_settings_and_the_machine_are_found() {
    let dir = tempfile::tempdir().unwrap();
    let spec = NodeSpec::new("lone", dir.path());
    finds(&with(&spec, "cluster.name", "\"prod\""), &["quotation marks"]).await;
    finds(
        &with(&spec, "advertise.peer", "${IP}:7701"),
        &["not expanded", "advertise.peer"],
    )
    .await;
    finds(&with(&spec, "limits.connections", u32::MAX), &["open_files", "ulimit"]).await;

    let (key, mut expired) = (rcgen::KeyPair::generate().unwrap(), rcgen::CertificateParams::default());
    expired.not_after = rcgen::date_time_ymd(2020, 1, 1);
    let pem = expired.self_signed(&key).unwrap().pem() + &key.serialize_pem();
    std::fs::write(dir.path().join("both.pem"), pem).unwrap();
    let secure = with(&with(&spec, "tls.cert", "both.pem"), "tls.key", "both.pem");
    finds(&secure, &["has expired", "tls.cert"]).await;

    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("postgres://rookery:hush@{}/rookery", silent.local_addr().unwrap());
    finds(
        &with(&spec, "store.url", url),
        &["cannot open the database", "store.url"],
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn an_empty_database_stays_empty_and_too_large_a_pool_is_found() {
    let (dir, database) = (tempfile::tempdir().unwrap(), Database::empty().await);
    let spec = with(&NodeSpec::new("first", dir.path()), "store.url", database.url());
    finds_nothing(&spec).await;
    let tables = "select count(*) from pg_tables where schemaname = current_schema()";
    assert_eq!(SqlConnection::open(database.url()).await.number(tables).await, 0);
    finds(
        &with(&spec, "store.connections", 100_000),
        &["more connections", "store.connections"],
    )
    .await;
    finds(
        &with(&spec, "store.url", format!("{}x", database.url())),
        &["does not exist"],
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_keeps_a_newcomer_from_its_cluster_is_found_and_the_cluster_is_left_alone() {
    let mut cluster = TestCluster::start(2).await;
    finds_nothing(cluster.node_mut(1).next_life()).await;
    let unused = || format!("127.0.0.1:{}", free_ports(1)[0]);
    let newcomer = |key, value: &str| {
        let spec = with(&cluster.newcomer("node-3"), "listen.peer", unused());
        with(&spec, key, value)
    };
    finds_nothing(&newcomer("node.zone", "a")).await;

    let copy = cluster.dir().join("copy.db").display().to_string();
    let mut store = SqlConnection::open(cluster.store_url()).await;
    store.run(&format!("vacuum into '{copy}'")).await;
    let seed = cluster.node(0).peer_address().to_string();
    let mistakes = [
        ("cluster.secret", &*"x".repeat(32), ["peers", "cluster.secret"]),
        ("cluster.name", "other", ["peers", "cluster.name"]),
        ("cluster.seeds", &unused(), ["peers", "UDP"]),
        ("advertise.peer", &seed, ["node-1", "advertise.peer"]),
        ("node.name", "node-1", ["another process runs", "node.name"]),
        ("store.url", "", ["node-1 is not registered", "store.url"]),
        ("store.url", &format!("sqlite://{copy}"), ["is a copy", "store.url"]),
    ]
    .map(|(key, value, words)| (with(&newcomer(key, value), "node.data_dir", "unborn"), words));
    futures_util::future::join_all(mistakes.iter().map(|(spec, words)| finds(spec, words))).await;

    assert_eq!(store.number("select count(*) from nodes").await, 2);
    assert!(!cluster.dir().join("unborn").exists());
    assert_eq!(cluster.ops(0).members("ready").await, ["node-1", "node-2"]);
}
