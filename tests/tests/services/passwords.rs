//! Tests passwords on real nodes: a change, a reset with an operator's code or through the guide's webhook, and a database failover that
//! loses both.

use axum::Json;
use futures_util::future::join_all;
use rookery_tests::harness::placed::command;
use rookery_tests::harness::{Account, Client, Encoding, Ops, TestCluster, eventually, publish_script, until};
use serde_json::{Value, json};

const OLD: &str = "correct horse";
const NEW: &str = "battery staple";

/// Calls an account route, and retries while the node has no database or is too busy.
async fn auth(cluster: &TestCluster, node: usize, call: &str, token: &str, body: Value) -> (u16, Value) {
    let (http, path) = (
        Ops::new(cluster.node(node).client_address()),
        format!("/v1/auth/{call}"),
    );
    let http = http.with_token(token);
    until("accounts are available", async || {
        let (status, answer) = http.post(&path, body.clone()).await;
        (status != 503 && !answer.to_string().contains("passwords wait")).then_some((status, answer))
    })
    .await
}

async fn sign_in(cluster: &TestCluster, node: usize, call: &str, name: &str, password: &str) -> Option<Account> {
    let (_, answer) = auth(cluster, node, call, "", json!({"name": name, "password": password})).await;
    let text = |field: &str| answer[field].as_str().map(str::to_owned);
    Some(Account {
        player: text("player")?,
        access_token: text("access_token")?,
        refresh_token: text("refresh_token")?,
    })
}

async fn session(cluster: &TestCluster, node: usize, account: &Account) -> Client {
    Client::open(cluster.node(node).client_address(), Encoding::Json, account).await
}

async fn code_for(cluster: &TestCluster, account: &Account) -> Value {
    let path = format!("/v1/players/{}/password-reset", account.player);
    cluster.ops(0).post(&path, json!({})).await.1["code"].take()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_change_signs_others_out_on_all_nodes_and_one_of_twenty_uses_of_a_code_succeeds() {
    let cluster = TestCluster::builder(3).postgres().start().await;
    let ana = sign_in(&cluster, 0, "register", "Ana", OLD).await.unwrap();
    let thief = sign_in(&cluster, 1, "login", "Ana", OLD).await.unwrap();
    let (own, stolen) = (session(&cluster, 1, &ana).await, session(&cluster, 2, &thief).await);
    auth(&cluster, 1, "link", &thief.access_token, json!({"device": "phone"})).await;

    let change = json!({"current": OLD, "password": NEW});
    let (status, changed) = auth(&cluster, 0, "password", &ana.access_token, change).await;
    assert_eq!(status, 200, "{changed}");
    let [left] = &changed["credentials"].as_array().unwrap()[..] else {
        panic!("{changed}")
    };
    assert_eq!(left["kind"], "password");
    assert_eq!(stolen.closed().await.reason, "signed_out");
    own.ask("session.ping", json!({})).await.unwrap();

    let code = command(&cluster, 1, &format!("player reset-code {}", ana.player)).await;
    let reset = |no: usize| json!({"code": code, "password": format!("password {no}")});
    let answers = join_all((0..20).map(|no| auth(&cluster, no % 3, "reset", "", reset(no)))).await;
    let winners = Vec::from_iter((0..20).filter(|no| answers[*no].0 == 200));
    let refused = answers
        .iter()
        .filter(|(_, answer)| answer["details"]["reason"] == "code");
    assert_eq!((winners.len(), refused.count()), (1, 19), "{answers:?}");
    assert_eq!(answers[winners[0]].1["name"], "Ana");
    assert_eq!(own.closed().await.reason, "signed_out");
    let password = format!("password {}", winners[0]);
    assert!(sign_in(&cluster, 2, "login", "Ana", &password).await.is_some());

    let (_, shown) = cluster.ops(2).get(&format!("/v1/players/{}", ana.player)).await;
    let events = shown["password_events"].as_array().unwrap().iter();
    assert_eq!(
        json!(Vec::from_iter(events.map(|one| [&one["event"], &one["author"]]))),
        json!([
            ["reset", "operator:ops.token"],
            ["code_issued", "operator:ops.token"],
            ["changed", null]
        ])
    );
    let shown = command(&cluster, 0, &format!("player show {}", ana.player)).await;
    assert!(
        shown.contains("changed at") && shown.contains("with a code from operator:ops.token"),
        "{shown}"
    );
    let changes = cluster
        .ops(0)
        .metric("rookery_password_events_total{event=\"changed\"}")
        .await;
    assert_eq!(changes, Some(1.0));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_guide_sends_a_code_by_a_webhook_and_the_class_view_never_sees_it() {
    let (told, mut heard) = tokio::sync::mpsc::unbounded_channel();
    // The mailer fails, so that the webhook stays for operators to read.
    let mailer = move |Json(webhook): Json<Value>| async move {
        told.send(webhook).unwrap();
        axum::http::StatusCode::GONE
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(mailer)).into_future());
    let cluster = TestCluster::builder(1)
        .set("endpoints.mailer.url", &url)
        .set("endpoints.mailer.private", true)
        .set("endpoints.mailer.secret", "whsec_c2VjcmV0LXNlY3JldC1zZWNyZXQtMTIzNDU=")
        .set("endpoints.mailer.events", "player.password_changed");
    let (cluster, guide) = (
        cluster.start().await,
        include_str!("../../../docs/guides/games/passwords.md"),
    );
    let script = guide.split("```ts\n").find(|block| block.starts_with("// recovery.ts"));
    let file = cluster.dir().join("recovery.ts");
    std::fs::write(&file, script.unwrap().split_once("```").unwrap().0).unwrap();
    publish_script(&cluster, file).await;
    let mut next_webhook = async || {
        let webhook = tokio::time::timeout(std::time::Duration::from_secs(60), heard.recv()).await;
        webhook.unwrap().unwrap()
    };

    let ana = sign_in(&cluster, 0, "register", "Ana", OLD).await.unwrap();
    let (own, guest) = (
        session(&cluster, 0, &ana).await,
        cluster.node(0).guest(Encoding::Json).await,
    );
    let call = |function, data: &str| json!({"module": "recovery", "function": function, "data": data});
    own.ask("function.call", call("setEmail", "ana@example.net"))
        .await
        .unwrap();
    assert!(
        own.ask("function.call", call("setEmail", "eve@example.net"))
            .await
            .is_err()
    );
    for player in ["nobody", guest.player(), &ana.player] {
        guest.ask("function.call", call("forgot", player)).await.unwrap();
    }
    let webhook = next_webhook().await;
    let code = webhook["data"]["code"].as_str().unwrap();
    assert_eq!(webhook["data"]["to"], "ana@example.net");

    let token = async |class: &str| {
        let (_, made) = cluster
            .ops(0)
            .post("/v1/operators", json!({"name": class, "classes": [class]}))
            .await;
        cluster.ops(0).with_token(made["token"].as_str().unwrap())
    };
    let (viewer, of_ana) = (token("view").await, format!("/v1/players/{}", ana.player));
    let jobs = until("only the failed webhook is left", async || {
        let jobs = viewer.get("/v1/jobs").await.1["jobs"].take();
        (jobs.as_array()?.len() == 1 && jobs[0]["state"] == "failed").then_some(jobs)
    });
    let job = format!("/v1/jobs/{}", jobs.await[0]["id"].as_str().unwrap());
    let value = json!({"collection": "notes", "key": "link", "value": format!("?code={code}&x")});
    cluster
        .ops(0)
        .put(&format!("{of_ana}/storage"), value.to_string())
        .await;
    for path in [job, format!("{of_ana}/storage")] {
        let shown = viewer.get(&path).await.1.to_string();
        assert!(
            shown.contains("rookery_reset_****") && !shown.contains(&code[14..]),
            "{shown}"
        );
    }
    let issue = format!("{of_ana}/password-reset");
    assert_eq!(viewer.post(&issue, json!({})).await.0, 403);
    assert_eq!(token("moderate").await.post(&issue, json!({})).await.0, 403);
    assert_eq!(token("deploy").await.post(&issue, json!({})).await.0, 200);
    assert!(!viewer.get("/v1/audit").await.1.to_string().contains("rookery_reset_"));

    let reset = json!({"code": code, "password": NEW});
    assert_eq!(auth(&cluster, 0, "reset", "", reset).await.0, 200);
    let told = next_webhook().await;
    assert_eq!(
        json!([told["type"], told["data"]["player"], told["data"]["event"]]),
        json!(["player.password_changed", ana.player, "reset"])
    );
    assert_eq!(
        viewer.get(&of_ana).await.1["password_events"][0]["author"],
        "module:recovery"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_change_and_a_reset_outlive_the_writes_and_the_node_that_made_them() {
    let mut cluster = TestCluster::builder(2).postgres().start().await;
    let ana = sign_in(&cluster, 0, "register", "Ana", OLD).await.unwrap();
    let ben = sign_in(&cluster, 0, "register", "Ben", OLD).await.unwrap();
    let thief = sign_in(&cluster, 0, "login", "Ana", OLD).await.unwrap();
    auth(&cluster, 0, "link", &thief.access_token, json!({"device": "phone"})).await;
    let reset = json!({"code": code_for(&cluster, &ben).await, "password": NEW});
    let behind = cluster.snapshot().await;

    let change = json!({"current": OLD, "password": NEW});
    assert_eq!(auth(&cluster, 0, "password", &ana.access_token, change).await.0, 200);
    let leaving = session(&cluster, 1, &ben).await;
    assert_eq!(auth(&cluster, 0, "reset", "", reset.clone()).await.0, 200);
    leaving.closed().await;
    // The surviving node finds the loss by a write of its own.
    Account::guest(cluster.node(1).client_address()).await;
    cluster.node_mut(0).kill();
    cluster.fail_over_to(behind).await;

    let (_, by_device) = auth(&cluster, 1, "guest", "", json!({"device": "phone"})).await;
    assert_ne!(by_device["player"], ana.player);
    assert!(sign_in(&cluster, 1, "login", "Ana", OLD).await.is_none());
    eventually("Ben's reset is written again", async || {
        let (_, shown) = cluster.ops(1).get(&format!("/v1/players/{}", ben.player)).await;
        shown["password_events"][0]["event"] == "reset"
    })
    .await;
    assert_eq!(auth(&cluster, 1, "reset", "", reset).await.0, 401);
    for (account, status) in [(&ana, 200), (&thief, 401), (&ben, 401)] {
        let refresh = json!({"refresh_token": account.refresh_token});
        assert_eq!(auth(&cluster, 1, "refresh", "", refresh).await.0, status);
    }
    for name in ["Ana", "Ben"] {
        assert!(sign_in(&cluster, 1, "login", name, NEW).await.is_some());
    }
}
