//! The server's side of a deploy: what one activation changes, and what a refused or repeated one does not.

pub(crate) mod project;
mod public;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::signature::{Ed25519KeyPair, KeyPair};
use rookery_tests::harness::placed::metric_becomes;
use rookery_tests::harness::{Encoding, NodeProcess, SqlConnection, TestCluster, bundled, eventually, witness};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use self::project::{MODULE, Project, accepted, new_id, sha256};

const DEPLOY: &str = "/v1/releases";
const ROLLBACK: &str = "/v1/releases/rollback";
const ACTIVE: &str = "rookery_release_active";

fn version(number: usize) -> String {
    sha256(&witness("memory", number))
}

/// Asserts, without waiting, that each node runs this game release, with the module and the queue of version `game` of the test project.
async fn all_run(cluster: &TestCluster, release: u64, game: usize) {
    for node in cluster.nodes() {
        let id = accepted(node, "/v1/matches", json!({"module": MODULE})).await["match"].take();
        assert_eq!(
            node.ops().match_view(id.as_str().unwrap()).await["digest"],
            version(game)
        );
        assert_eq!(node.ops().get("/v1/cluster").await.1["release"]["number"], release);
        let queues = node.ops().get("/v1/queues").await.1.to_string();
        assert!(queues.contains(&format!("\"q{game}\"")), "{queues}");
    }
}

async fn refused(node: &NodeProcess, path: &str, body: Value, cause: &str) {
    let (status, answer) = node.ops().post(path, body).await;
    assert!(
        (400..500).contains(&status) && answer.to_string().contains(cause),
        "{cause}: {answer}"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn deploys_and_rollbacks_hold_on_all_nodes_at_once_and_happen_once() {
    let cluster = TestCluster::builder(2)
        .postgres()
        .set("limits.module_versions", 1)
        .start()
        .await;
    let (a, b) = (cluster.node(0), cluster.node(1));
    refused(a, ROLLBACK, json!({"id": new_id()}), "no release is deployed").await;
    let first = Project::game(1).upload(a, None).await;
    let twice = tokio::join!(accepted(a, DEPLOY, first.clone()), accepted(b, DEPLOY, first.clone()));
    assert_eq!(twice.0, twice.1);
    all_run(&cluster, 1, 1).await;

    let games = [Project::game(2), Project::game(3)];
    let both = tokio::join!(games[0].deploy(a), games[1].deploy(b));
    let (second, third) = if both.0["number"] == 2 { (2, 3) } else { (3, 2) };
    assert_eq!(accepted(b, DEPLOY, first).await, twice.0);
    // A rollback does not need the version to be published.
    let pruned = format!("/v1/modules/{MODULE}@{}", version(second));
    assert_eq!(a.ops().delete(&pruned).await.0, 200);
    all_run(&cluster, 3, third).await;

    let back = json!({"id": new_id()});
    tokio::join!(accepted(a, ROLLBACK, back.clone()), accepted(b, ROLLBACK, back));
    all_run(&cluster, 2, second).await;
    refused(a, ROLLBACK, json!({"id": new_id(), "from": 3}), "release 2 is active").await;
    accepted(b, ROLLBACK, json!({"id": new_id()})).await;
    all_run(&cluster, 1, 1).await;
    refused(a, ROLLBACK, json!({"id": new_id()}), "no release before 1").await;

    // An unchanged project makes no release, and takes its module's name back.
    a.ops().publish(&witness("memory", 2)).await;
    let again = Project::game(1).deploy(b).await;
    assert_eq!(again["changes"]["modules"][0]["from"], version(2));
    all_run(&cluster, 1, 1).await;
    let unchanged = "rookery_release_activations_total{outcome=\"unchanged\"}";
    assert_eq!(b.ops().metric(unchanged).await, Some(1.0));
    let last = Project::page(4).deploy(a).await;
    assert_eq!(
        (&last["number"], &last["changes"]["dropped_modules"]),
        (&json!(4), &json!([MODULE]))
    );
    accepted(b, "/v1/matches", json!({"module": MODULE})).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_node_that_is_killed_within_the_transaction_and_a_failover_each_leave_a_whole_release() {
    let mut cluster = TestCluster::builder(1).postgres().start().await;
    Project::game(1).deploy(cluster.node(0)).await;
    let request = Project::game(2).upload(cluster.node(0), None).await;
    // The transaction writes to this table last.
    let mut sql = SqlConnection::open(cluster.store_url()).await;
    sql.run("begin; lock table release_requests in exclusive mode").await;
    let (ops, repeated) = (cluster.ops(0), request.clone());
    let deploying =
        tokio::spawn(async move { while let Ok((503, _)) = ops.post_text(DEPLOY, repeated.clone()).await {} });
    let waits = "select count(*) from pg_locks where relation = 'release_requests'::regclass and not granted";
    eventually("the transaction waits", async || sql.number(waits).await > 0).await;
    cluster.node_mut(0).kill();
    deploying.await.unwrap();
    drop(sql);
    cluster.restart(0).await;
    all_run(&cluster, 1, 1).await;

    let snapshot = cluster.snapshot().await;
    eventually("it is deployed", async || {
        cluster.ops(0).post(DEPLOY, request.clone()).await.0 == 200
    })
    .await;
    metric_becomes(&cluster, 0, ACTIVE, 2.0).await;
    cluster.fail_over_to(snapshot).await;
    metric_becomes(&cluster, 0, ACTIVE, 1.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_deploy_changes_nothing_and_the_answer_names_what_a_node_overrides() {
    let own_page = tempfile::tempdir().unwrap();
    let cluster = TestCluster::builder(2)
        .set("releases.storage", "3MiB")
        .set_on(1, "limits.module", "1MiB")
        .set_on(1, "node.page_dir", own_page.path().display())
        .set_on(1, "queues.q1.module", "echo")
        .start()
        .await;
    let node = cluster.node(0);
    let warnings = Project::game(1).deploy(node).await["warnings"].to_string();
    for part in [cluster.node(1).name(), "node.page_dir", "queues.q1"] {
        assert!(warnings.contains(part), "{warnings}");
    }
    let with = |change: &dyn Fn(&mut Project)| {
        let mut project = Project::game(2);
        change(&mut project);
        project
    };
    for (project, cause) in [
        (with(&|it| it.files.extend([("../out", vec![1])])), "../out"),
        (with(&|it| it.settings = "ops.faults = true".into()), "ops.faults"),
        (
            with(&|it| it.settings = "queues.a.module = 'none'".into()),
            "queues.a.module",
        ),
        (
            with(&|it| it.settings = "node.page_fallback = 'app.html'".into()),
            "app.html",
        ),
        (Project::game(2), "not stored"),
    ] {
        let mut request = project.offer(None);
        request["id"] = new_id();
        refused(node, DEPLOY, request, cause).await;
    }
    // A custom section of 1 MiB, which is too much for the second node alone.
    let padded = [bundled("echo"), &[0, 0x80, 0x80, 0x40], &vec![0; 1 << 20]].concat();
    for (name, component, cause) in [
        ("zoo", b"no component".to_vec(), "module.invalid"),
        ("zoo", witness("memory", 1), "has the name"),
        ("echo", padded, "limits.module"),
    ] {
        let project = with(&|it| it.modules.extend([(name, component.clone())]));
        refused(node, DEPLOY, project.upload(node, None).await, cause).await;
    }
    let large = with(&|it| {
        it.files
            .extend([("film", [1, 2, 3].map(|n| vec![n; 1 << 20]).concat())])
    });
    refused(node, "/v1/releases/plan", large.offer(None), "releases.storage").await;
    assert_eq!(node.ops().get("/v1/modules").await.1["modules"][1], Value::Null);
    all_run(&cluster, 1, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn old_releases_go_by_age_and_count_with_all_that_only_they_had() {
    let cluster = TestCluster::builder(1).set("releases.keep", 2).start().await;
    let (node, mut sql) = (cluster.node(0), SqlConnection::open(cluster.store_url()).await);
    for game in 1..=3 {
        Project::game(game).deploy(node).await;
    }
    Project::page(98).upload(node, None).await;
    assert_eq!(sql.number("select count(*) from releases").await, 3);
    sql.run("update releases set replaced_at = replaced_at - 86400000; update release_chunks set wanted_at = 1")
        .await;
    let pending = Project::page(99).upload(node, None).await;
    Project::game(3).deploy(node).await;
    // A manifest, a module and a file of two releases, and the pending file.
    for (table, left) in [("releases", 2), ("modules", 2), ("release_contents", 7)] {
        eventually(table, async || {
            sql.number(&format!("select count(*) from {table}")).await == left
        })
        .await;
    }
    accepted(node, ROLLBACK, json!({"id": new_id()})).await;
    all_run(&cluster, 2, 2).await;
    accepted(node, DEPLOY, pending).await;
    for (number, status) in [(4, 409), (3, 200), (3, 404)] {
        assert_eq!(node.ops().delete(&format!("/v1/releases/{number}")).await.0, status);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn with_keys_a_release_is_verified_when_it_is_deployed_and_when_it_is_loaded() {
    let [ours, other] = [1, 2].map(|seed| Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap());
    let mut cluster = TestCluster::builder(1).start().await;
    let game = Project::game(1);
    Project::page(0).deploy(cluster.node(0)).await;
    game.deploy(cluster.node(0)).await;
    cluster.node_mut(0).kill();
    cluster
        .node_mut(0)
        .next_life()
        .set("modules.keys", STANDARD.encode(ours.public_key()));
    cluster.restart(0).await;
    let node = cluster.node(0);
    assert_eq!(node.ops().metric(ACTIVE).await, Some(-1.0));
    for key in [None, Some(&other)] {
        let mut request = Project::page(1).offer(key);
        request["id"] = new_id();
        refused(node, DEPLOY, request, "module.unsigned").await;
    }
    accepted(node, DEPLOY, game.upload(node, Some(&ours)).await).await;
    all_run(&cluster, 2, 1).await;
    refused(node, ROLLBACK, json!({"id": new_id()}), "module.unsigned").await;

    let mut sql = SqlConnection::open(cluster.store_url()).await;
    sql.run(
        "update releases set (digest, manifest) = (select digest, manifest from releases where number = 1);
         update release_state set mark = mark + 1",
    )
    .await;
    metric_becomes(&cluster, 0, ACTIVE, -1.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_routes_of_releases_upgrade_only_its_own_matches_and_only_to_its_version() {
    let cluster = TestCluster::start(1).await;
    let (node, name) = (cluster.node(0), "witness-stored");
    let game = |version| Project {
        modules: [(name, witness("stored", version))].into(),
        ..Project::default()
    };
    let old = game(1).deploy(node).await["changes"]["modules"][0]["digest"].take();
    cluster.publish("echo").await;
    let ana = node.guest(Encoding::Json).await;
    let own = ana
        .create_with(json!({"module": name, "name": "anas-room"}))
        .await
        .unwrap();
    ana.join(&own).await.unwrap();
    let foreign = ana.create("echo").await;
    let new = game(2).deploy(node).await["changes"]["modules"][0]["digest"].take();
    let listed = node.ops().get("/v1/releases/matches").await.1.to_string();
    assert!(
        listed.contains(&own) && !listed.contains(&foreign) && !listed.contains("anas-room"),
        "{listed}"
    );
    let upgrade = |id: &str| format!("/v1/releases/matches/{id}/upgrade");
    refused(node, &upgrade(&foreign), json!({}), "match.not_found").await;
    refused(node, &upgrade(&own), json!({"to": old}), "storage.conflict").await;
    accepted(node, &upgrade(&own), json!({})).await;
    assert_eq!(
        node.ops().get(&format!("/v1/releases/matches/{own}")).await.1["digest"],
        new
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_module_stays_closed_to_clients_when_its_release_is_refused_or_gone() {
    let mut cluster = TestCluster::start(1).await;
    let mut closed = Project::game(1);
    let key = format!("[modules.{MODULE}]\ncreate = 'server'");
    closed.settings += &key;
    closed.deploy(cluster.node(0)).await;
    cluster.node_mut(0).kill();
    let mut sql = SqlConnection::open(cluster.store_url()).await;
    sql.run("update releases set manifest = '[]'").await;
    cluster.restart(0).await;
    let (node, ana) = (cluster.node(0), cluster.node(0).guest(Encoding::Json).await);
    let refusal = async || ana.create_with(json!({"module": MODULE})).await.unwrap_err().code;
    assert_eq!(refusal().await, "forbidden");
    assert_eq!(
        ana.ask("queue.join", json!({"queue": "q1"})).await.unwrap_err().code,
        "unavailable"
    );
    let chat = ana.ask("channel.join", json!({"channel": "world:isle"})).await;
    assert_eq!(chat.unwrap_err().code, "unavailable");
    let mut only_its_key = Project::page(3);
    only_its_key.settings += &key;
    for project in [
        Project::page(1),
        closed,
        Project::page(2),
        only_its_key,
        Project::page(4),
    ] {
        project.deploy(node).await;
        assert_eq!(refusal().await, "forbidden");
    }
    Project::game(1).deploy(node).await;
    ana.create(MODULE).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_caller_who_hangs_up_before_the_transaction_deploys_nothing() {
    let cluster = TestCluster::builder(1).postgres().start().await;
    let body = Project::game(1).upload(cluster.node(0), None).await.to_string();
    let mut sql = SqlConnection::open(cluster.store_url()).await;
    sql.run("begin; lock table release_chunks in exclusive mode").await;
    let mut stream = TcpStream::connect(cluster.node(0).ops_address()).await.unwrap();
    let request = format!("POST {DEPLOY} HTTP/1.1\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    stream.write_all(request.as_bytes()).await.unwrap();
    let entries = |column: &str| format!("select count({column}) from audit where route = '{DEPLOY}'");
    eventually("it has begun", async || sql.number(&entries("id")).await == 1).await;
    stream.shutdown().await.unwrap();
    let _ = stream.read_to_end(&mut Vec::new()).await;
    sql.run("rollback").await;
    eventually("it has ended", async || sql.number(&entries("status")).await == 1).await;
    assert_eq!(sql.number("select count(*) from releases").await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_storage_gives_up_the_chunks_that_no_release_has() {
    let cluster = TestCluster::builder(1).set("releases.storage", "100KiB").start().await;
    let film = |fill: u8| Project {
        files: [("film", vec![fill; 60_000])].into(),
        ..Project::default()
    };
    film(1).upload(cluster.node(0), None).await;
    let mut sql = SqlConnection::open(cluster.store_url()).await;
    sql.run("update release_chunks set wanted_at = wanted_at - 120000")
        .await;
    film(2).deploy(cluster.node(0)).await;
}
