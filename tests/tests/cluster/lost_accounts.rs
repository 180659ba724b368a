//! Tests players whose accounts, sign-ins or sanctions were lost in a database restore or failover.

use rookery_tests::harness::placed::{command, metric_becomes};
use rookery_tests::harness::{Account, Client, Encoding, Ops, PATIENCE, SqlConnection, TestCluster, eventually};
use serde_json::{Value, json};

async fn session(cluster: &TestCluster, node: usize, account: &Account) -> Client {
    Client::open(cluster.node(node).client_address(), Encoding::Json, account).await
}

async fn auth(cluster: &TestCluster, call: &str, token: &str, body: Value) -> (u16, Value) {
    let http = Ops::new(cluster.node(0).client_address()).with_token(token);
    http.post(&format!("/v1/auth/{call}"), body).await
}

async fn sign_in(cluster: &TestCluster, call: &str, body: Value) -> Account {
    let (status, answer) = auth(cluster, call, "", body).await;
    assert_eq!(status, 200, "{answer}");
    let text = |field: &str| answer[field].as_str().unwrap().to_owned();
    Account {
        player: text("player"),
        access_token: text("access_token"),
        refresh_token: text("refresh_token"),
    }
}

async fn number(cluster: &TestCluster, sql: &str) -> i64 {
    SqlConnection::open(cluster.store_url()).await.number(sql).await
}

fn ana(password: &str) -> Value {
    json!({"name": "Ana", "password": password})
}

async fn a_restore_leaves_no_player_without_an_account(mut cluster: TestCluster, is_postgres: bool) {
    sign_in(&cluster, "register", ana("correct horse")).await;
    let file = cluster.dir().join("backup.db");
    let backup = match is_postgres {
        true => Some(cluster.snapshot().await),
        false => {
            let mut database = SqlConnection::open(cluster.store_url()).await;
            database.run(&format!("vacuum into '{}'", file.display())).await;
            None
        }
    };
    let older = sign_in(&cluster, "login", ana("correct horse")).await;
    let (anew, resuming) = (
        sign_in(&cluster, "guest", json!({"device": "phone"})).await,
        sign_in(&cluster, "guest", json!({})).await,
    );
    let resume = json!({"resume": {"token": session(&cluster, 0, &resuming).await.opened()["resume_token"]}});
    cluster.node_mut(0).terminate();
    cluster.node_mut(0).exited(PATIENCE).await;
    match backup {
        Some(backup) => cluster.fail_over_to(backup).await,
        None => {
            let path = cluster.store_url().strip_prefix("sqlite://").unwrap();
            for log in ["wal", "shm"] {
                let _ = std::fs::remove_file(format!("{path}-{log}"));
            }
            std::fs::rename(file, path).unwrap();
        }
    }
    cluster.restart(0).await;

    let address = cluster.node(0).client_address();
    let stays = session(&cluster, 0, &older).await;
    let resumed = Client::open_with(address, Encoding::Json, resume.clone()).await;
    for (account, client) in [(&anew, session(&cluster, 0, &anew).await), (&resuming, resumed)] {
        let path = format!("/v1/players/{}", account.player);
        eventually("the player has an account", async || {
            cluster.ops(0).get(&path).await.0 == 200
        })
        .await;
        assert_eq!(client.closed().await.reason, "signed_out");
        command(&cluster, 0, &format!("player export {}", account.player)).await;
    }
    for open in [resume, json!({"token": anew.access_token})] {
        assert!(Client::try_open_with(address, Encoding::Json, open).await.is_err());
    }
    let next = sign_in(&cluster, "guest", json!({"device": "phone"})).await;
    assert_ne!(next.player, anew.player);
    stays.ask("session.ping", json!({})).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_of_sqlite_leaves_no_player_without_an_account() {
    a_restore_leaves_no_player_without_an_account(TestCluster::start(1).await, false).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_restore_of_postgres_leaves_no_player_without_an_account() {
    a_restore_leaves_no_player_without_an_account(TestCluster::builder(1).postgres().start().await, true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_of_the_password_ends_a_sign_in_whose_row_is_lost() {
    let cluster = TestCluster::start(1).await;
    let thief = sign_in(&cluster, "register", ana("correct horse")).await;
    let stolen = session(&cluster, 0, &thief).await;
    let mut database = SqlConnection::open(cluster.store_url()).await;
    database.run("delete from refresh_tokens").await;
    let owner = sign_in(&cluster, "login", ana("correct horse")).await;
    let own = session(&cluster, 0, &owner).await;
    // By then the sessions were checked once, before the change.
    let seen = "select count(*) from players where seen_at is not null";
    eventually("the player is noted", async || number(&cluster, seen).await == 1).await;

    let change = json!({"current": "correct horse", "password": "battery staple"});
    assert_eq!(auth(&cluster, "password", &owner.access_token, change).await.0, 200);
    assert_eq!(stolen.closed().await.reason, "signed_out");
    let resume = json!({"resume": {"token": stolen.opened()["resume_token"]}});
    let resumed = Client::try_open_with(cluster.node(0).client_address(), Encoding::Json, resume);
    assert!(resumed.await.is_err());
    own.ask("session.ping", json!({})).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_loss_is_reported_and_mended_although_only_a_dead_node_had_written() {
    let mut cluster = TestCluster::builder(2).postgres().start().await;
    let address = cluster.node(0).client_address();
    let (banned, muted) = (Account::guest(address).await, Account::guest(address).await);
    let impose = async |node: usize, account: &Account, kind: &str| {
        let path = format!("/v1/players/{}/{kind}", account.player);
        let (status, answer) = cluster
            .ops(node)
            .put(&path, json!({"reason": "spam"}).to_string())
            .await;
        assert_eq!(status, 200, "{answer}");
    };
    impose(1, &muted, "mute").await;
    // A real copy would also lack the other node's renewals, so only this node's counters go back.
    let mut database = SqlConnection::open(cluster.store_url()).await;
    let name = cluster.node(0).name();
    let keep = format!("create temporary table kept as select * from write_marks where node = '{name}'");
    database.run(&keep).await;
    impose(0, &banned, "ban").await;
    let lose = format!(
        "delete from sanctions; delete from write_marks where node = '{name}'; insert into write_marks select * from kept"
    );
    cluster.node_mut(0).kill();
    database.run(&lose).await;
    cluster.switch_over().await;

    metric_becomes(&cluster, 1, "rookery_store_writes_lost_total", 1.0).await;
    assert!(command(&cluster, 1, "status").await.contains("lost writes"));
    let sanctions = "select count(distinct kind) from sanctions where reason = 'spam'";
    eventually("both are written again", async || {
        number(&cluster, sanctions).await == 2
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_link_that_loses_a_deadlock_is_repeated() {
    let cluster = TestCluster::builder(1).postgres().start().await;
    sign_in(&cluster, "guest", json!({"device": "phone"})).await;
    let ana = sign_in(&cluster, "guest", json!({})).await;
    // It holds the device and then locks the player, as a group of sign-ins does.
    let mut rival = SqlConnection::open(cluster.store_url()).await;
    rival
        .run("begin; set local deadlock_timeout = '1min'; delete from credentials")
        .await;
    let closing_the_circle = async {
        let waiting =
            "select count(*) from pg_stat_activity where datname = current_database() and wait_event = 'transactionid'";
        eventually("the link waits", async || number(&cluster, waiting).await > 0).await;
        let lock = format!("update players set name = name where id = '{}'; commit", ana.player);
        rival.run(&lock).await;
    };
    let linking = auth(&cluster, "link", &ana.access_token, json!({"device": "phone"}));
    let ((status, answer), ()) = tokio::join!(linking, closing_the_circle);
    assert_eq!(status, 200, "{answer}");
}
