//! Tests a node that cannot write to the database. It recovers where it can, reports the cause, and is not ready while it is the only node
//! affected.

use std::io::BufRead;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rookery_test_proxy::{Proxy, Speed, Trouble};
use rookery_tests::harness::placed::{command, create_on, metric_becomes, output, seated};
use rookery_tests::harness::{
    Account, Client, Database, Encoding, NodeProcess, NodeSpec, Ops, SqlConnection, TestCluster, eventually, until,
};
use serde_json::{Value, json};
use sqlx::Connection;

const DOWN_HERE: &str = "rookery_store_down_here";

async fn sign_in(node: &NodeProcess) -> (u16, Value) {
    Ops::new(node.client_address()).post("/v1/auth/guest", json!({})).await
}

async fn readiness(node: &NodeProcess) -> (u16, String) {
    node.ops().get_text("/readyz").await.unwrap()
}

async fn until_unready(node: &NodeProcess) -> String {
    let why = async || Some(readiness(node).await).filter(|(status, _)| *status == 503);
    until("it is not ready", why).await.1
}

async fn until_well(node: &NodeProcess) {
    eventually("it is well", async || readiness(node).await.1 == "ready\n").await;
}

fn fault(cause: &str) -> String {
    format!("rookery_store_fault{{cause=\"{cause}\"}}")
}

/// A PostgreSQL server for this test alone, with a logical replication stream that reads its database. Both stop when standard input
/// closes.
struct Streamed(Child);

impl Streamed {
    fn start() -> (Self, String) {
        let stream = "pg_recvlogical -d $ROOKERY_TEST_POSTGRES -S stream -P test_decoding -f /dev/null --no-loop";
        let script = format!("{stream} --create-slot --start & echo $ROOKERY_TEST_POSTGRES; cat; kill $!");
        let mut child = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/with-postgres"))
            .args(["sh", "-c", &script])
            .env("ROOKERY_POSTGRES_WAL_LEVEL", "logical")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let said = std::io::BufReader::new(child.stdout.as_mut().unwrap()).lines().next();
        (Self(child), said.expect("a server of our own").unwrap())
    }
}

impl Drop for Streamed {
    fn drop(&mut self) {
        drop(self.0.stdin.take());
        let _ = self.0.wait();
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn commits_that_break_keep_no_connection_for_the_waits_of_others() {
    let (_server, url) = Streamed::start();
    let proxy = Proxy::to(&url, Speed::default()).await;
    let builder = TestCluster::builder(1).set("store.url", proxy.url());
    let builder = builder.set("store.connections", 3).set("limits.accounts", "1000/s");
    let cluster = builder.start().await;
    let outlives_broken_commits_beside = async |event: &str| {
        let waiting = format!(
            "select count(*) from pg_stat_activity where wait_event ilike '{event}' and query_start < now() - interval '1s'"
        );
        let waits = async || SqlConnection::open(&url).await.number(&waiting).await == 1;
        eventually("another session waits", waits).await;
        for _ in 0..8 {
            proxy.lose_answer_to_commit_of("raise_mark");
            eventually("a commit breaks", async || {
                sign_in(cluster.node(0)).await;
                proxy.has_lost_answer()
            })
            .await;
            eventually("it writes again", async || sign_in(cluster.node(0)).await.0 == 200).await;
        }
    };
    outlives_broken_commits_beside("WalSenderWaitForWal").await;

    // Only this session asks for a standby. The stream would do as one, if it had that name.
    let mut stranger = sqlx::PgConnection::connect(&url).await.unwrap();
    let mut sql = SqlConnection::open(&url).await;
    sql.run("alter system set synchronous_standby_names = 'absent'").await;
    sql.run("select pg_reload_conf()").await;
    tokio::spawn(async move {
        let write = "set synchronous_commit = on; create table stranger (); drop table stranger";
        while sqlx::raw_sql(write).execute(&mut stranger).await.is_ok() {}
    });
    outlives_broken_commits_beside("SyncRep").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn an_outage_that_a_proxy_reports_in_its_own_code_is_waited_for_and_is_unavailable() {
    let (database, dir) = (Database::empty().await, tempfile::tempdir().unwrap());
    let proxy = Proxy::to(database.url(), Speed::default()).await;
    proxy.close_with("FATAL", "XX000");
    proxy.set(Some(Trouble::Closed));
    let mut spec = NodeSpec::new("patient", dir.path());
    spec.set("store.url", proxy.url()).set("limits.accounts", "1000/s");
    let mut node = spec.set("store.wait", "5m").spawn();
    let has_tried = async || node.log().contains("the proxy has lost its server");
    eventually("it has tried in vain", has_tried).await;
    assert!(node.log().contains("waiting for the database"), "{}", node.log());
    proxy.set(None);
    node.ready().await;

    let failure = async || Some(sign_in(&node).await).filter(|(status, _)| *status != 200);
    let is_unavailable = |(status, body): &(u16, Value)| *status == 503 && body["code"] == "unavailable";
    for (severity, code) in [
        ("ERROR", "XX000"),
        ("ERROR", "55000"),
        ("ERROR", "ZZ999"),
        ("FATAL", "22023"),
    ] {
        proxy.close_with(severity, code);
        let in_commit = until("a commit fails", async || {
            proxy.lose_answer_to_commit_of("raise_mark");
            failure().await
        })
        .await;
        assert!(is_unavailable(&in_commit), "{code}: {in_commit:?}");
        proxy.set(Some(Trouble::Closed));
        for _ in 0..3 {
            let in_connecting = until("it cannot connect", failure).await;
            assert!(is_unavailable(&in_connecting), "{code}: {in_connecting:?}");
        }
        proxy.set(None);
        eventually("it writes again", async || failure().await.is_none()).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_lone_node_whose_database_accepts_no_connections_stays_ready_and_says_so() {
    let cluster = TestCluster::builder(1).postgres().start().await;
    let outage = cluster.take_store().await;
    metric_becomes(&cluster, 0, "rookery_store_up", 0.0).await;
    let (status, body) = sign_in(cluster.node(0)).await;
    assert_eq!((status, &body["code"]), (503, &json!("unavailable")));
    metric_becomes(&cluster, 0, &fault("login"), 1.0).await;
    let said = command(&cluster, 0, "status").await;
    assert!(said.contains("accepting connections; let the database"), "{said}");
    assert_eq!(readiness(cluster.node(0)).await.0, 200);
    outage.end().await;
    metric_becomes(&cluster, 0, &fault("login"), 0.0).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_node_is_not_ready_only_while_it_alone_cannot_write_and_its_players_play_on() {
    let mut cluster = TestCluster::builder(2).postgres().short_timing().start().await;
    let proxy = cluster.restart_behind_proxy(1, Duration::ZERO).await;
    let (well, cut) = (cluster.node(0), cluster.node(1));
    cluster.publish("echo").await;
    let id = create_on(&cluster, "echo", 0).await;
    let (ana, account) = (
        seated(&cluster, 1, &id).await,
        Account::guest(well.client_address()).await,
    );
    let ben = Client::open(cut.client_address(), Encoding::Json, &account).await;

    proxy.set(Some(Trouble::Closed));
    let why = until_unready(cut).await;
    assert!(why.contains("cannot write while other nodes can"), "{why}");
    assert_eq!(readiness(well).await, (200, "ready\n".into()));
    let said = command(&cluster, 0, "status").await;
    assert!(
        said.contains("node-2: it cannot write") && said.contains("store.url"),
        "{said}"
    );
    let unready = Vec::from_iter(said.lines().filter(|line| line.contains(" unready ")));
    assert!(matches!(unready[..], [line] if line.starts_with("node-2")), "{said}");
    for sample in [DOWN_HERE, &fault("unreachable")] {
        assert_eq!(
            [well.ops().metric(sample).await, cut.ops().metric(sample).await],
            [0.0, 1.0].map(Some)
        );
    }
    ana.send(&id, 1, json!(1)).await;
    output(&ana, &id, Value::is_number).await;
    let open = |fields| Client::try_open_with(cut.client_address(), Encoding::Json, fields);
    let refused = open(json!({"token": account.access_token})).await.err();
    assert!(format!("{refused:?}").contains("not_ready"), "{refused:?}");
    let resumed = open(json!({"resume": {"token": ben.opened()["resume_token"]}})).await;
    assert!(resumed.is_ok(), "{:?}", resumed.err());
    eventually("new matches avoid it", async || {
        let mut all_start = true;
        for _ in 0..4 {
            all_start &= well.ops().post("/v1/matches", json!({"module": "echo"})).await.0 < 300;
        }
        all_start
    })
    .await;

    let outage = cluster.take_store().await;
    metric_becomes(&cluster, 0, "rookery_store_up", 0.0).await;
    eventually("both take players", async || readiness(cut).await.0 == 200).await;
    // The database returns for one node a moment before the other.
    let recovery = async {
        outage.end().await;
        metric_becomes(&cluster, 0, "rookery_store_up", 1.0).await;
        proxy.set(None);
        until_well(cut).await;
    };
    let watching = async {
        while [readiness(well).await.0, readiness(cut).await.0] == [200, 200] {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::select! {
        () = recovery => {}
        () = watching => panic!("a node was not ready"),
    }
    ana.send(&id, 2, json!("on")).await;
    output(&ana, &id, |data| data == "on").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_node_whose_user_may_not_write_names_that_cause() {
    let mut cluster = TestCluster::builder(2).postgres().short_timing().start().await;
    let (mut url, user) = (
        url::Url::parse(cluster.store_url()).unwrap(),
        format!("u{}", rand::random::<u64>()),
    );
    let mut sql = SqlConnection::open(cluster.store_url()).await;
    let grant = format!("grant all on all tables in schema public to {user}");
    sql.run(&format!("create role {user} login password '{user}'; {grant}"))
        .await;
    url.set_username(&user).and(url.set_password(Some(&user))).unwrap();
    cluster.node_mut(1).next_life().set("store.url", url);
    cluster.restart(1).await;
    cluster.settled().await;
    let node = cluster.node(1);

    sql.run(&format!("revoke insert on players from {user}")).await;
    assert_eq!(sign_in(node).await.1["code"], "unavailable");
    metric_becomes(&cluster, 1, &fault("denied"), 1.0).await;
    let said = command(&cluster, 0, "status").await;
    assert!(said.contains("permission denied for table players; grant"), "{said}");

    sql.run(&format!(
        "revoke insert, update on all tables in schema public from {user}"
    ))
    .await;
    assert!(until_unready(node).await.contains("permission denied"));
    sql.run(&grant).await;
    until_well(node).await;

    let reconnect = format!("select pg_terminate_backend(pid) from pg_stat_activity where usename = '{user}'");
    sql.run(&format!("alter role {user} set default_transaction_read_only = on"))
        .await;
    sql.run(&reconnect).await;
    assert!(until_unready(node).await.contains("read-only transaction"));
    assert_eq!(node.ops().metric(&fault("read_only")).await, Some(1.0));
    sql.run(&format!("alter role {user} reset all")).await;
    until_well(node).await;
    assert_eq!(sign_in(node).await.0, 200);
}
