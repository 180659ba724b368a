//! Tests that the poller reads TLS sockets and the writers write them correctly, however TLS records and WebSocket frames are split.

use std::io::Write as _;

use rand::{RngExt, SeedableRng};
use tokio_rustls::client::TlsStream;

use super::direct::{request, until_read_directly, whole};
use super::*;

type Stream = TlsStream<TcpStream>;

/// A gateway with TLS, and how to connect to it.
struct Secure {
    gateway: Gateway,
    connector: tokio_rustls::TlsConnector,
}

impl Secure {
    async fn start() -> Self {
        let made = rcgen::generate_simple_self_signed(vec!["localhost".to_string()]).unwrap();
        let (cert, key) = (made.cert.pem(), made.signing_key.serialize_pem());
        let pair = tls::Pair::read(cert.as_bytes(), key.as_bytes()).unwrap();
        let gateway = Gateway::start(Settings {
            tls: Some(tls::server_config(tls::CertificateResolver::new(&pair)).unwrap()),
            control: Rate {
                per_second: 1_000_000,
                burst: 1_000_000,
            },
            ..Settings::default()
        })
        .await;
        let mut roots = rustls::RootCertStore::empty();
        roots.add(made.cert.der().clone()).unwrap();
        let config = rustls::ClientConfig::builder_with_provider(Arc::new(rookery_config::key_pair::crypto_provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        let connector = Arc::new(config).into();
        Self { gateway, connector }
    }

    async fn connect(&self) -> Stream {
        let stream = TcpStream::connect(self.gateway.address).await.unwrap();
        stream.set_nodelay(true).unwrap();
        let name = "localhost".try_into().unwrap();
        self.connector.connect(name, stream).await.unwrap()
    }

    /// A client with an open session that the poller reads, and its outbox.
    async fn opened(&mut self) -> (Client<Stream>, Arc<Outbox>) {
        let mut client = Client::upgrade(self.connect().await, &[]).await.unwrap();
        client.open().await;
        until_read_directly(&mut self.gateway, client.socket.get_mut()).await;
        (client, self.gateway.outboxes.recv().await.unwrap())
    }

    async fn expect_request(&mut self, id: i64) {
        let event = self.gateway.event().await;
        assert!(
            matches!(event, SessionEvent::Request(heard, _) if heard == Some(id)),
            "{event:?} for {id}"
        );
    }
}

/// Encrypts these bytes, and returns the records instead of sending them.
fn records(stream: &mut Stream, bytes: &[u8]) -> Vec<u8> {
    let (connection, mut records) = (stream.get_mut().1, Vec::new());
    connection.set_buffer_limit(None);
    connection.writer().write_all(bytes).unwrap();
    while connection.wants_write() {
        connection.write_tls(&mut records).unwrap();
    }
    records
}

async fn send_raw(stream: &mut Stream, bytes: &[u8]) {
    stream.get_mut().0.write_all(bytes).await.unwrap();
}

/// Reads the stream to its end. Fails if the stream ends without a TLS `close_notify`.
async fn rest(stream: &mut Stream) -> std::io::Result<Vec<u8>> {
    let mut rest = Vec::new();
    timeout(TIMEOUT, stream.read_to_end(&mut rest)).await.unwrap()?;
    Ok(rest)
}

#[tokio::test]
async fn clients_are_served_over_tls() {
    let mut secure = Secure::start().await;
    secure.opened().await;
    assert!(secure.gateway.dial(&[]).await.is_err());
    assert!(matches!(
        tls::Pair::read(b"", b""),
        Err(rookery_config::key_pair::TlsError::NoCertificate)
    ));
    let made = rcgen::generate_simple_self_signed(vec!["localhost".to_string()]).unwrap();
    assert!(tls::Pair::read(made.cert.pem().as_bytes(), b"no key").is_err());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_keep_their_order_however_records_are_cut() {
    let mut secure = Secure::start().await;
    let (mut client, _outbox) = secure.opened().await;
    let stream = client.socket.get_mut();
    for seed in 0..40 {
        until_read_directly(&mut secure.gateway, stream).await;
        let mut random = rand_xoshiro::SplitMix64::seed_from_u64(seed);
        let (count, mut frames, mut bytes) = (random.random_range(1..100), Vec::new(), Vec::new());
        for id in 0..count {
            let is_large = random.random_range(0..10 + seed * 5) == 0;
            let padding = if is_large { random.random_range(0..60_000) } else { 0 };
            frames.extend(whole(&request(id, padding)));
        }
        for piece in frames.chunks(random.random_range(frames.len() / 20..=frames.len())) {
            bytes.extend(records(stream, piece));
        }
        if seed % 4 == 0 {
            stream.get_mut().1.refresh_traffic_keys().unwrap();
            bytes.extend(records(stream, &[]));
        }
        for piece in bytes.chunks(random.random_range(bytes.len() / 20..=bytes.len())) {
            send_raw(stream, piece).await;
            sleep(Duration::from_millis(random.random_range(0..2))).await;
        }
        for id in 0..count {
            secure.expect_request(id).await;
        }
    }
    client.send(r#"{"type":"session.ping","id":5}"#).await;
    assert_eq!(client.receive().await.get("id"), Some(&Tree::Int(5)));
}

#[tokio::test]
async fn a_record_that_comes_byte_by_byte_is_read_by_the_poller() {
    let mut secure = Secure::start().await;
    let (mut client, _outbox) = secure.opened().await;
    let stream = client.socket.get_mut();
    for byte in records(stream, &whole(&request(WHO_READS, 0))) {
        send_raw(stream, &[byte]).await;
        sleep(Duration::from_millis(1)).await;
    }
    assert_eq!(secure.gateway.event().await, SessionEvent::Read { is_direct: true });
}

#[tokio::test]
async fn requests_in_the_record_of_the_upgrade_are_read() {
    const UPGRADE: &[u8] = b"GET /v1/ws HTTP/1.1\r\nhost: here\r\nconnection: upgrade\r\nupgrade: websocket\r\n\
        sec-websocket-version: 13\r\nsec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n";
    let mut secure = Secure::start().await;
    let mut stream = secure.connect().await;
    // More than HTTP reads at once, so that the rest waits decrypted.
    let open = whole(br#"{"type":"session.open","id":1,"token":"good"}"#);
    let bytes = [UPGRADE, &open, &whole(&request(7, 12_000))].concat();
    stream.write_all(&bytes).await.unwrap();
    stream.flush().await.unwrap();
    secure.expect_request(7).await;
}

#[tokio::test]
async fn a_slow_reader_gets_large_and_small_frames_whole_and_in_order() {
    let mut secure = Secure::start().await;
    let (mut client, outbox) = secure.opened().await;
    let fill = |n: i64| "x".repeat([0, 200, 16_384, 200_000][n as usize % 4]);
    for _ in 0..2 {
        // Until the socket is full, and frames stay in the outbox.
        let mut pushed = 0;
        while outbox.waiting() < 8 {
            outbox.push(format!(r#"{{"n":{pushed},"fill":"{}"}}"#, fill(pushed)).into());
            pushed += 1;
            sleep(Duration::from_millis(1)).await;
        }
        client.socket.send(Message::Ping("p".into())).await.unwrap();
        let (mut next, mut has_pong) = (0, false);
        while next < pushed || !has_pong {
            match client.next().await.unwrap() {
                Message::Pong(_) => has_pong = true,
                message => {
                    assert!(message.to_text().unwrap() == format!(r#"{{"n":{next},"fill":"{}"}}"#, fill(next)));
                    next += 1;
                }
            }
        }
        until_read_directly(&mut secure.gateway, client.socket.get_mut()).await;
    }
}

#[tokio::test]
async fn a_client_that_does_not_read_is_told_why_and_tls_is_ended() {
    let mut secure = Secure::start().await;
    let (mut client, outbox) = secure.opened().await;
    let frame = Bytes::from(format!("\"{}\"", "x".repeat(60_000)));
    let pushing = Instant::now();
    while outbox.is_open() {
        assert!(pushing.elapsed() < TIMEOUT);
        outbox.push(frame.clone());
        sleep(Duration::from_millis(1)).await;
    }
    assert_closed(client.closed().await, Close::SLOW_CONSUMER);
    assert_eq!(rest(client.socket.get_mut()).await.unwrap(), b"");
    assert_eq!(secure.gateway.event().await, SessionEvent::Closed);
}

#[tokio::test]
async fn a_clients_close_is_answered_and_tls_is_ended() {
    let mut secure = Secure::start().await;
    let (mut client, _outbox) = secure.opened().await;
    let stream = client.socket.get_mut();
    stream.write_all(&[0x88, 0x82, 0, 0, 0, 0, 0x03, 0xe8]).await.unwrap();
    stream.flush().await.unwrap();
    assert_eq!(rest(stream).await.unwrap(), [0x88, 2, 0x03, 0xe8]);
    assert_eq!(secure.gateway.event().await, SessionEvent::Closed);
}

#[tokio::test]
async fn every_end_that_comes_with_a_request_closes_the_session_after_it() {
    let mut secure = Secure::start().await;
    for end in ["close_notify", "half a record", "a damaged record"] {
        let (mut client, _outbox) = secure.opened().await;
        let stream = client.socket.get_mut();
        let mut bytes = records(stream, &whole(&request(1, 0)));
        if end == "close_notify" {
            stream.get_mut().1.send_close_notify();
            bytes.extend(records(stream, &[]));
        } else {
            bytes.extend(records(stream, &whole(&request(2, 0))));
            let last = bytes.pop().unwrap();
            bytes.extend((end == "a damaged record").then_some(!last));
        }
        send_raw(stream, &bytes).await;
        if end == "half a record" {
            stream.get_mut().0.shutdown().await.unwrap();
        }
        secure.expect_request(1).await;
        assert_eq!(secure.gateway.event().await, SessionEvent::Closed, "{end}");
        if end == "a damaged record" {
            let error = rest(stream).await.unwrap_err().to_string();
            assert!(error.contains("BadRecordMac"), "{error}");
        }
    }
}
