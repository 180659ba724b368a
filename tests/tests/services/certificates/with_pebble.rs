//! Tests real ACME validations and renewals against Pebble.

use std::time::{Duration, Instant};

use rookery_tests::harness::{Account, Client, Encoding, eventually};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::handshake::{next_shown, shown, tunnel};
use super::pebble::Pebble;
use super::{NAME, failure, lone, restart, several, start, status, view};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs pebble"]
async fn three_nodes_renew_once_between_them_under_play_and_survive_an_authority_that_is_down() {
    let lifetime_s = rookery_features::scaled(16, 61);
    let (mut pebble, began) = (Pebble::start(lifetime_s).await, Instant::now());
    let builder = several(3, pebble.settings()).set_on(0, "listen.client", pebble.tls);
    let mut cluster = builder.set_on(0, "listen.http", pebble.http).start().await;
    cluster.publish("echo").await;
    let first = next_shown(cluster.nodes(), NAME, None).await;
    let mut players = Vec::new();
    for node in cluster.nodes() {
        let address = tunnel(node, NAME).await;
        players.push(Client::open(address, Encoding::Json, &Account::guest(address).await).await);
    }
    let game_match = players[0].create("echo").await;
    for player in &players {
        player.join(&game_match).await.unwrap();
    }
    let is_over = std::cell::Cell::new(false);
    let play = async {
        for n in (1..).take_while(|_| !is_over.get()) {
            players[0].send(&game_match, n, json!({"all": n})).await;
            for player in &players {
                assert_eq!(player.push_of("match.data").await["data"]["all"], n);
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    let renew = async {
        next_shown(cluster.nodes(), NAME, Some(&first)).await;
        // Two, unless the machine was so slow that a third was due.
        let (issued, due) = (
            pebble.issued(),
            1 + began.elapsed().as_secs() / ((lifetime_s - 1) * 2 / 3),
        );
        assert!((2..=due).contains(&issued), "{issued} certificates");

        pebble.process.stop();
        let is_said = async || {
            view(cluster.node(2)).await["failures"]
                .to_string()
                .contains("cannot reach the authority")
        };
        eventually("the outage is said", is_said).await;
        let kept = next_shown(cluster.nodes(), NAME, None).await;
        assert_eq!(cluster.ops(2).metric("rookery_acme_overdue").await, Some(1.0));
        cluster.add("late").await;
        assert_eq!(shown(cluster.node(3), NAME).await.unwrap(), kept);

        pebble.process.cont();
        next_shown(cluster.nodes(), NAME, Some(&kept)).await;
        is_over.set(true);
    };
    tokio::join!(play, renew);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs pebble"]
async fn a_node_answers_either_challenge_for_another_with_other_names_and_an_address() {
    let check = async |key: &str| {
        let pebble = Pebble::start(3_600).await;
        let open = if key == "listen.http" { pebble.http } else { pebble.tls };
        let builder = several(2, pebble.settings()).set_on(0, key, open);
        let cluster = builder
            .set_on(1, "tls.acme.domains", "two.test, 127.0.0.1")
            .start()
            .await;
        next_shown([cluster.node(0)], NAME, None).await;
        let second = next_shown([cluster.node(1)], "two.test", None).await;
        assert_eq!(shown(cluster.node(1), "127.0.0.1").await.unwrap(), second);
        let line = "certificate for 127.0.0.1, two.test on node-2: valid until";
        eventually(line, async || status(cluster.node(0)).await.contains(line)).await;
        assert_eq!(pebble.issued(), 2);
    };
    tokio::join!(check("listen.client"), check("listen.http"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs pebble"]
async fn an_operator_is_led_to_the_cure_and_plain_http_redirects_beside_idle_connections() {
    let (pebble, dir) = (Pebble::start(3_600).await, tempfile::tempdir().unwrap());
    let mut spec = lone("node", dir.path(), pebble.settings());
    spec.argument("--domain=https://Play.Test./")
        .argument("--domain=zoë.test");
    let mut node = start(spec.set("tls.acme.ca", "")).await;
    failure(&node, "needs tls.acme.ca").await;

    for (key, value) in pebble.settings() {
        node.next_life().set(key, value);
    }
    restart(&mut node).await;
    failure(&node, "HTTP-01").await;
    let said = status(&node).await;
    for words in [
        "none yet, next try",
        "port 443 is open",
        "port 80 is open",
        "DNS",
        "SIGHUP",
    ] {
        assert!(said.contains(words), "{said}");
    }
    eventually("it is logged", async || node.log().contains("port 80 is open")).await;
    assert_eq!(node.ops().get_text("/readyz").await.unwrap().0, 200);

    node.next_life().set("listen.http", pebble.http);
    restart(&mut node).await;
    next_shown([&node], "xn--zo-ija.test", None).await;
    let mut idle = Vec::new();
    for _ in 0..100 {
        idle.push(TcpStream::connect(pebble.http).await.unwrap());
    }
    let port = node.client_address().port();
    for (host, path, expected) in [
        (
            "XN--zo-ija.test:80",
            "/a?b=%20",
            format!("location: https://xn--zo-ija.test:{port}/a?b=%20\r\n"),
        ),
        (
            "other.test",
            "//x",
            format!("location: https://play.test:{port}//x\r\n"),
        ),
        (NAME, "/é", format!("location: https://{NAME}:{port}/é\r\n")),
        (NAME, "/.well-known/acme-challenge/unknown", "HTTP/1.1 404".into()),
    ] {
        let (mut stream, mut answer) = (TcpStream::connect(pebble.http).await.unwrap(), String::new());
        stream
            .write_all(format!("GET {path} HTTP/1.1\r\nhost: {host}\r\n\r\n").as_bytes())
            .await
            .unwrap();
        stream.read_to_string(&mut answer).await.unwrap();
        assert!(answer.contains(&expected), "{answer}");
    }
    assert_eq!(idle[0].read(&mut [0]).await.unwrap(), 0);
}
