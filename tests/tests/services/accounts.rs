//! Tests an account's lifecycle across nodes: a guest who claims a name keeps all their data, and signing out takes effect on every node.

use std::time::{Duration, Instant};

use rookery_tests::harness::{Account, Client, Closing, Encoding, TestCluster};
use serde_json::{Value, json};

fn account(answer: &Value) -> Account {
    let text = |field: &str| answer[field].as_str().expect("the field is text").to_owned();
    Account {
        player: text("player"),
        access_token: text("access_token"),
        refresh_token: text("refresh_token"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn who_signs_out_is_out_on_every_node_within_seconds() {
    let cluster = TestCluster::start(2).await;
    let [here, there] = [0, 1].map(|node| cluster.node(node).client_address());
    let ana = Account::guest(here).await;
    let sessions = [
        Client::open(here, Encoding::Json, &ana).await,
        Client::open(there, Encoding::MsgPack, &ana).await,
    ];
    let ben = cluster.node(1).guest(Encoding::Json).await;

    let asked = Instant::now();
    let logout = json!({"refresh_token": ana.refresh_token});
    let ops = rookery_tests::harness::Ops::new(here);
    assert_eq!(ops.post("/v1/auth/logout", logout).await.0, 200);
    for session in &sessions {
        let signed_out = Closing {
            code: Some(1008),
            reason: "signed_out".into(),
        };
        assert_eq!(session.closed().await, signed_out);
    }
    assert!(asked.elapsed() < Duration::from_secs(8), "{:?}", asked.elapsed());
    let again = Client::try_open_with(there, Encoding::Json, json!({"token": ana.access_token})).await;
    assert!(again.is_err(), "the token is void");
    assert!(ben.is_open(), "nobody else is signed out");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guest_who_gets_a_name_keeps_everything() {
    let cluster = TestCluster::start(2).await;
    cluster.publish("echo").await;
    let [here, there] = [0, 1].map(|node| cluster.node(node).client_address());
    let guest = Account::guest(here).await;
    let playing = Client::open(here, Encoding::Json, &guest).await;
    let value = json!({"collection": "deck", "key": "one", "value": [1, 2]});
    playing.ask("storage.put", value).await.unwrap();
    let game = playing.create("echo").await;
    let seat = playing.join(&game).await.unwrap()["seat"].clone();

    let body = json!({"name": "Ana", "password": "correct horse"});
    let claimed = tokio::task::spawn_blocking({
        let (url, token, body) = (
            format!("http://{there}/v1/auth/claim"),
            guest.access_token.clone(),
            body.clone(),
        );
        move || {
            let request = ureq::post(&url).header("authorization", format!("Bearer {token}"));
            request
                .send_json(&body)
                .unwrap()
                .body_mut()
                .read_json::<Value>()
                .unwrap()
        }
    });
    let claimed = account(&claimed.await.unwrap());
    assert_eq!(claimed.player, guest.player);

    // On another device, by name and password.
    let (status, login) = rookery_tests::harness::Ops::new(there)
        .post("/v1/auth/login", body)
        .await;
    assert_eq!(status, 200, "{login}");
    let elsewhere = Client::open(there, Encoding::Json, &account(&login)).await;
    assert_eq!(elsewhere.player(), guest.player);
    let kept = elsewhere
        .ask("storage.get", json!({"collection": "deck", "key": "one"}))
        .await;
    assert_eq!(kept.unwrap()["value"], json!([1, 2]));
    assert!(playing.is_open(), "the session goes on");
    let joined = elsewhere.join(&game).await.unwrap();
    assert_eq!(joined["seat"], seat, "the seat is the player's");
    let next = elsewhere.create("echo").await;
    assert_eq!(elsewhere.join(&next).await.unwrap()["players"][0]["name"], "Ana");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_class_registers_and_signs_in_together_from_one_address() {
    let (cluster, pupils) = (TestCluster::start(2).await, rookery_features::scaled(60, 200));
    // Each node has its own `limits.accounts`.
    for (node, path) in [(0, "/v1/auth/register"), (1, "/v1/auth/login")] {
        let http = &rookery_tests::harness::Ops::new(cluster.node(node).client_address());
        let pupil = |number| async move {
            loop {
                let body = json!({"name": format!("pupil{number}"), "password": "correct horse"});
                let (asked, (status, answer)) = (Instant::now(), http.post(path, body).await);
                if status == 200 {
                    break;
                }
                // On a busy machine a password may wait for as long as the queue allows.
                let has_waited = asked.elapsed() >= Duration::from_secs(6);
                assert!(has_waited && answer["details"]["retry_ms"].is_u64(), "{answer}");
            }
        };
        futures_util::future::join_all((0..pupils).map(pupil)).await;
        let checked = cluster.ops(node).metric("rookery_password_wait_seconds_count").await;
        assert_eq!(checked, Some(f64::from(pupils)));
    }
}
