//! Tests raw WebTransport clients that have a wrong ticket, have none, or send too many datagrams.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use quinn::Connection;
use rookery_client::{Rookery, Transport};
use rookery_datagrams::envelope::{self, Envelope, Header};
use rookery_datagrams::webtransport::{HandshakeError, Session, dial};
use rookery_tests::harness::placed::metric_becomes;
use rookery_tests::harness::{Client, Encoding, Frame, PATIENCE, Socket, eventually};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use url::Url;

use super::*;

const UNUSED: &str = "rookery_datagram_unused_connections_total";

async fn asking(cluster: &TestCluster, node: usize) -> (Client, Value) {
    let address = cluster.node(node).client_address();
    let token = rookery_tests::harness::Account::guest(address).await.access_token;
    let client = Client::open_with(address, Encoding::Json, json!({"token": token, "datagrams": 1})).await;
    let offer = client.opened()["datagrams"].clone();
    (client, offer)
}

fn url(offer: &Value) -> Url {
    offer["url"].as_str().unwrap().parse().unwrap()
}

async fn connect(offer: &Value) -> Result<Connection, HandshakeError> {
    let hashes: Vec<String> = serde_json::from_value(offer["hashes"].clone()).unwrap();
    dial(&url(offer), &hashes, || unreachable!("there are hashes")).await
}

/// Opens a WebTransport session to the node that made `offer`, and presents `ticket`.
async fn show(offer: &Value, ticket: &Value) -> Result<Session, HandshakeError> {
    Session::open(connect(offer).await.unwrap(), url(offer), ticket.as_str().unwrap()).await
}

async fn assert_refused(offer: &Value, ticket: &Value) {
    let error = show(offer, ticket).await.err().expect("it opens nothing");
    assert!(format!("{error:?}").contains("403"), "{error:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_used_expired_or_foreign_ticket_opens_nothing() {
    let cluster = TestCluster::builder(3).set_on(0, "listen.datagrams", "127.0.0.1:0");
    let cluster = cluster.set_on(1, "listen.datagrams", "127.0.0.1:0").start().await;
    assert_eq!(asking(&cluster, 2).await.1, Value::Null, "they are off by default");
    assert_eq!(
        cluster.node(0).guest(Encoding::Json).await.opened()["datagrams"],
        Value::Null
    );
    let ((_slow, late), expires_at) = (asking(&cluster, 0).await, Instant::now() + Duration::from_secs(10));
    let ((ana, offer), (_ben, foreign)) = (asking(&cluster, 0).await, asking(&cluster, 1).await);
    for ticket in [
        &foreign["ticket"],
        &json!(""),
        &json!("0".repeat(32)),
        &json!("é&ticket="),
    ] {
        assert_refused(&offer, ticket).await;
    }
    let mut session = show(&offer, &offer["ticket"]).await.unwrap();
    assert_refused(&offer, &offer["ticket"]).await;
    let mut forged = offer.clone();
    forged["hashes"] = foreign["hashes"].clone();
    assert!(
        connect(&forged).await.is_err(),
        "the client trusts only the offered certificates"
    );

    // A connection ends with its socket, and so does a ticket.
    ana.ask("session.close", json!({})).await.unwrap();
    timeout(PATIENCE, session.ended()).await.unwrap();
    let (gone, unused) = asking(&cluster, 0).await;
    gone.ask("session.close", json!({})).await.unwrap();
    gone.closed().await;
    assert_refused(&unused, &unused["ticket"]).await;
    sleep_until(expires_at).await;
    assert_refused(&late, &late["ticket"]).await;
    metric_becomes(&cluster, 0, &connections("no_ticket"), 7.0).await;
    metric_becomes(&cluster, 0, UNUSED, 1.0).await;
    assert_eq!(metric(&cluster, 0, &connections("opened")).await, 1.0);
}

#[tokio::test(flavor = "multi_thread")]
async fn strangers_are_few_and_soon_gone_and_keep_no_player_out() {
    let cluster = with_datagrams(1).start().await;
    let (_ana, offer) = asking(&cluster, 0).await;
    let _own = show(&offer, &offer["ticket"]).await.unwrap();
    let loud = connect(&offer).await.unwrap();
    while loud.send_datagram(Bytes::from_static(&[0; 1_000])).is_ok() {
        sleep(Duration::from_millis(1)).await;
    }
    assert!(
        loud.stats().udp_tx.bytes < 2_000_000,
        "it was heard until its time was over"
    );
    let strangers = join_all((0..100).map(|_| connect(&offer))).await;
    let strangers: Vec<_> = strangers.into_iter().flatten().collect();
    // One more while the spare place of Ana's ticket lasts.
    assert!((16..=17).contains(&strangers.len()), "{}", strangers.len());

    let game = Rookery::connect(format!("http://{}", cluster.node(0).client_address()));
    let game = game.datagrams(true).guest("Ben").await.unwrap();
    eventually("Ben has datagrams", async || game.transport() == Transport::Datagrams).await;
    timeout(PATIENCE, join_all(strangers.iter().map(Connection::closed)))
        .await
        .unwrap();
    assert!(metric(&cluster, 0, &connections("turned_away")).await >= 83.0);
}

/// Firefox 153 opens an unused, speculative connection before each session. This test opens more of them than the limit on unauthenticated
/// connections from one address.
#[tokio::test(flavor = "multi_thread")]
async fn speculative_connections_keep_no_player_out_and_do_not_count_as_wrong_tickets() {
    const PLAYERS: u8 = 20;
    let cluster = with_datagrams(1).start().await;
    let mut players = Vec::new();
    for _ in 0..PLAYERS {
        let (client, offer) = asking(&cluster, 0).await;
        let unused = connect(&offer).await.unwrap();
        players.push((client, unused, show(&offer, &offer["ticket"]).await.unwrap()));
    }
    metric_becomes(&cluster, 0, UNUSED, PLAYERS.into()).await;
    assert_eq!(metric(&cluster, 0, &connections("no_ticket")).await, 0.0);
}

/// A datagram session whose frames the test numbers itself. It never answers the node's datagrams, so the node keeps sending its frames on
/// the WebSocket.
struct Raw {
    socket: Socket,
    session: Session,
}

impl Raw {
    async fn open(cluster: &TestCluster) -> Self {
        let address = cluster.node(0).client_address();
        let token = rookery_tests::harness::Account::guest(address).await.access_token;
        let mut socket = Socket::connect(address, Encoding::Json).await;
        let open = json!({"type": "session.open", "id": 1, "token": token, "datagrams": 1});
        socket.send(open.to_string().into()).await.unwrap();
        let offer = &next(&mut socket).await["datagrams"];
        let session = show(offer, &offer["ticket"]).await.unwrap();
        socket.send_message(envelope::mark(1).into()).await.unwrap();
        Self { socket, session }
    }

    fn ping(&self, number: u64) {
        let (mut datagram, frame) = (Vec::new(), json!({"type": "session.ping", "id": number}).to_string());
        envelope::write(&mut datagram, Header::default(), number, [frame.as_bytes()].into_iter());
        self.session.datagrams().send(&datagram);
    }

    /// Sends the ping `number` over the WebSocket, and returns the next pong, which may answer another ping.
    async fn ping_on_socket(&mut self, number: u64) -> Value {
        self.socket.send_message(envelope::mark(number).into()).await.unwrap();
        let frame = json!({"type": "session.ping", "id": number}).to_string();
        self.socket.send(frame.into()).await.unwrap();
        next(&mut self.socket).await
    }
}

async fn next(socket: &mut Socket) -> Value {
    match socket.next().await {
        Frame::Text(text) => serde_json::from_slice(&text).unwrap(),
        other => panic!("{other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn both_ways_share_the_sessions_rate_and_repeats_do_not_count() {
    // `session.open` is the first of the seven.
    let cluster = with_datagrams(1).set("limits.control", "1/s burst 7").start().await;
    let (mut raw, began) = (Raw::open(&cluster).await, Instant::now());
    let probe = raw.session.datagrams().receive().await.unwrap();
    assert!(Envelope::read(&probe).unwrap().header.asks);
    let mut answered = 0;
    for number in 1..=20 {
        let answer = if number % 2 == 1 {
            (0..10).for_each(|_| raw.ping(number));
            next(&mut raw.socket).await
        } else {
            raw.ping_on_socket(number).await
        };
        assert_eq!(answer["id"], number, "each is answered once");
        assert!(
            answer["type"] == "session.pong" || (number > 6 && answer["code"] == "rate_limited"),
            "{answer}"
        );
        answered += u64::from(answer["type"] == "session.pong");
    }
    assert!(answered <= 8 + began.elapsed().as_secs(), "{answered} were let through");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flood_of_repeats_or_a_damaged_datagram_costs_the_datagrams_and_not_the_session() {
    let cluster = with_datagrams(1).start().await;
    for (count, floods) in [(1.0, true), (2.0, false)] {
        let mut raw = Raw::open(&cluster).await;
        raw.ping(1);
        assert_eq!(next(&mut raw.socket).await["id"], 1);
        let (mut repeat, began) = (Vec::new(), Instant::now());
        envelope::write(&mut repeat, Header::default(), 1, [&[b' '; 900][..]].into_iter());
        while raw.session.connection().close_reason().is_none() {
            (0..15).for_each(|_| raw.session.datagrams().send(if floods { &repeat } else { b"\0" }));
            sleep(Duration::from_micros(100)).await;
            assert!(began.elapsed() < PATIENCE, "it is not expelled");
        }
        assert_eq!(raw.ping_on_socket(2).await["id"], 2);
        metric_becomes(&cluster, 0, &connections("expelled"), count).await;
    }
}
