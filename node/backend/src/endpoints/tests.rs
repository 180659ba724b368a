//! Requests and webhooks to mocks on loopback.

use parking_lot::Mutex;
use rookery_config::Secret;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpListener;

use super::*;

const SECRET: &str = "whsec_c2VjcmV0LXNlY3JldC1zZWNyZXQtMTIzNDU=";

/// The requests that the mock server received: for each, the number of its connection and its text.
type Heard = Arc<Mutex<Vec<(usize, String)>>>;

/// Starts a server that answers by the last segment of the path.
async fn mock(tls: Option<tokio_rustls::TlsAcceptor>) -> (u16, Heard) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (port, heard) = (listener.local_addr().unwrap().port(), Heard::default());
    let all = heard.clone();
    tokio::spawn(async move {
        for number in 0..usize::MAX {
            let (stream, heard, tls) = (listener.accept().await.unwrap().0, all.clone(), tls.clone());
            tokio::spawn(async move {
                match tls {
                    None => serve(stream, number, heard).await,
                    Some(tls) => serve(tls.accept(stream).await?, number, heard).await,
                }
            });
        }
    });
    (port, heard)
}

async fn serve(mut stream: impl AsyncRead + AsyncWrite + Unpin, number: usize, heard: Heard) -> std::io::Result<()> {
    loop {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            head.push(stream.read_u8().await?.into());
        }
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
        let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
        stream.read_exact(&mut body).await?;
        heard
            .lock()
            .push((number, head.clone() + std::str::from_utf8(&body).unwrap()));
        let (first, repeated, pause_ms) = match head.split([' ', '?']).nth(1).unwrap().rsplit('/').next().unwrap() {
            "redirect" => (
                "HTTP/1.1 307 x\r\nlocation: /hidden/other\r\ncontent-length: 0\r\n\r\n",
                "",
                0,
            ),
            "silent" => ("", "", 0),
            "endless" => ("HTTP/1.1 200 x\r\n\r\n", "0123456789abcdef", 0),
            "dripping" => ("HTTP/1.1 200 x\r\n\r\n", "a", 50),
            "long-head" => (
                "HTTP/1.1 200 x\r\nname: ",
                "0123456789abcdef0123456789abcdef0123456789abcdef",
                0,
            ),
            "nonsense" => ("hidden\r\n\r\n", "", 0),
            _ => (
                "HTTP/1.1 201 x\r\nlocation: /hidden/1\r\nset-cookie: hidden\r\na: 1\r\na: 2\r\ncontent-length: 2\r\n\r\nok",
                "",
                0,
            ),
        };
        stream.write_all(first.as_bytes()).await?;
        while !repeated.is_empty() {
            stream.write_all(repeated.as_bytes()).await?;
            if pause_ms > 0 {
                tokio::time::sleep(Duration::from_millis(pause_ms)).await;
            }
        }
    }
}

/// Returns two endpoints on the same server: `studio`, with these extra configuration keys, and `other`.
fn endpoints(origin: &str, keys: &str) -> Endpoints {
    let text = format!(
        "[endpoints.other]\nurl = '{origin}'\nprivate = true\n\
         [endpoints.studio]\nurl = '{origin}/hidden?key=hidden'\nheaders.X-Api-Key = 'hidden'\n{keys}"
    );
    let mut config = Config::of_text(&text).unwrap();
    config.endpoints.by_name.get_mut("studio").unwrap().secret = Some(Secret::from(SECRET));
    Endpoints::new(&config, Metrics::new())
}

async fn ask(endpoints: &Endpoints, mut request: Value) -> Result<Value, String> {
    request["op"] = "http".into();
    request
        .as_object_mut()
        .unwrap()
        .entry("endpoint")
        .or_insert("studio".into());
    let answer = endpoints.request("shop", &request.to_string(), "id-1").await;
    let text = format!("{answer:?}");
    assert!(
        ["hidden", "127.0", "localhost"]
            .iter()
            .all(|secret| !text.contains(secret)),
        "{text}"
    );
    answer.map_err(|rejection| rejection.error)
}

fn webhook(path: &str) -> Webhook<'_> {
    Webhook {
        id: "job-1",
        module: "shop",
        is_of_server: false,
        endpoint: "studio",
        event: "item.\"bought\"",
        path: Some(path),
        data: r#"{"é":1}"#,
        at_ms: 1_800_000_000_123,
    }
}

#[tokio::test]
async fn a_request_has_the_operators_headers_and_its_answer_no_secret() {
    let (port, heard) = mock(None).await;
    let endpoints = endpoints(&format!("http://127.0.0.1:{port}"), "private = true");
    let answer = ask(
        &endpoints,
        json!({"path": "/items?a=1", "json": [1], "headers": {"X-Mine": "é"}}),
    )
    .await;
    let headers = json!({"a": "1, 2", "content-length": "2"});
    assert_eq!(answer, Ok(json!({"status": 201, "headers": headers, "body": "ok"})));
    ask(&endpoints, json!({"method": "delete"})).await.unwrap();
    let [(one, first), (other, second)] = &heard.lock().clone()[..] else {
        panic!()
    };
    assert!(first.starts_with("POST /hidden/items?key=hidden&a=1 HTTP/1.1\r\n") && first.ends_with("\r\n[1]"));
    let host = format!("host: 127.0.0.1:{port}");
    for line in [
        &host,
        "x-api-key: hidden",
        "content-type: application/json",
        "idempotency-key: id-1",
    ] {
        assert!(first.lines().any(|sent| sent == line), "{line} in {first}");
    }
    assert!(second.starts_with("DELETE /hidden?key=hidden "), "{second}");
    assert_eq!(one, other, "the connection is used again");
}

#[test]
fn retry_after_is_seconds_or_a_date() {
    let now = SystemTime::UNIX_EPOCH + Duration::from_secs(1_800_000_000);
    for (text, wait_s) in [
        (" 120", Some(120)),
        ("Fri, 15 Jan 2027 08:01:00 GMT", Some(60)),
        ("Fri, 15 Jan 2027 07:00:00 GMT", None),
        ("soon", None),
    ] {
        let answer = HeaderMap::from_iter([(hyper::header::RETRY_AFTER, HeaderValue::from_static(text))]);
        assert_eq!(
            headers::retry_after(&answer, now),
            wait_s.map(Duration::from_secs),
            "{text}"
        );
    }
}

#[tokio::test]
async fn a_request_that_breaks_a_rule_is_not_sent() {
    let (port, heard) = mock(None).await;
    let origin = format!("http://127.0.0.1:{port}");
    let refused = Err("refused".to_owned());
    let open = endpoints(&origin, "private = true");
    for request in [
        json!({"endpoint": "unknown"}),
        json!({"path": "/../admin"}),
        json!({"path": "?key=mine"}),
        json!({"method": "TRACE"}),
        json!({"headers": {"x-api-KEY": "mine"}}),
        json!({"headers": {"x_api_key": "mine"}}),
        json!({"headers": {"Host": "other"}}),
        json!({"headers": {"X-Original-URL": "/admin"}}),
        json!({"headers": {"Transfer-Encoding": "chunked"}}),
        json!({"headers": {"webhook-signature": "v1,a"}}),
        json!({"headers": {"a": "b\r\nc: d"}}),
        json!({"headers": {"a: b\r\nc": "d"}}),
    ] {
        assert_eq!(ask(&open, request.clone()).await, refused, "{request}");
    }
    for request in [json!({"url": "/"}), json!({"body": "a", "json": 1})] {
        assert_eq!(ask(&open, request).await, Err("invalid".into()));
    }
    for closed in [
        endpoints(&origin, "private = true\nmodules = ['duel']"),
        endpoints(&origin, ""),
        endpoints(&format!("http://localhost:{port}"), ""),
    ] {
        assert_eq!(ask(&closed, json!({})).await, refused);
        assert!(closed.send(webhook("")).await.is_err());
    }
    assert_eq!(*heard.lock(), []);
}

#[tokio::test]
async fn an_answer_that_redirects_never_comes_or_never_ends_is_cut_off() {
    let (port, heard) = mock(None).await;
    let origin = format!("http://127.0.0.1:{port}");
    let patient = endpoints(&origin, "private = true\nanswer_max = '1KiB'");
    let hasty = endpoints(&origin, "private = true\ntimeout = '200ms'");
    for (endpoints, path, error) in [
        (&patient, "redirect", "refused"),
        (&patient, "endless", "too_large"),
        (&patient, "long-head", "unreachable"),
        (&patient, "nonsense", "unreachable"),
        (&hasty, "silent", "timeout"),
        (&hasty, "dripping", "timeout"),
    ] {
        assert_eq!(ask(endpoints, json!({"path": path})).await, Err(error.into()), "{path}");
    }
    assert_eq!(
        patient.send(webhook("redirect")).await,
        Err(EndpointError::Redirect(307))
    );
    assert_eq!(patient.send(webhook("endless")).await.unwrap().status, StatusCode::OK);
    assert!(matches!(
        hasty.send(webhook("silent")).await,
        Err(EndpointError::Timeout(_))
    ));
    assert!(heard.lock().iter().all(|(_, request)| !request.contains("/other")));
}

#[tokio::test]
async fn a_full_queue_refuses_at_once_and_holds_up_no_other_endpoint() {
    let (port, heard) = mock(None).await;
    let keys = "private = true\nat_once = 2\ntimeout = '2m'";
    let endpoints = endpoints(&format!("http://127.0.0.1:{port}"), keys);
    let silent = || Box::pin(ask(&endpoints, json!({"path": "silent"})));
    let mut waiting: Vec<_> = std::iter::repeat_with(silent).take(OPEN_MAX).collect();
    for request in &mut waiting {
        assert!(futures_util::FutureExt::now_or_never(tokio::task::unconstrained(request)).is_none());
    }
    assert_eq!(silent().await, Err("busy".into()));
    ask(&endpoints, json!({"endpoint": "other"})).await.unwrap();
    assert!(heard.lock().len() <= 3);
    drop(waiting);
    assert_eq!(endpoints.metrics.endpoint_requests_open.get(), 0);
    ask(&endpoints, json!({})).await.unwrap();
}

#[tokio::test]
async fn a_webhook_goes_over_tls_only_to_a_trusted_host_and_another_library_verifies_it() {
    let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let key = rustls::pki_types::PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());
    let server = rustls::ServerConfig::builder_with_provider(rookery_config::key_pair::crypto_provider().into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth();
    let server = server.with_single_cert(vec![made.cert.der().clone()], key).unwrap();
    let (port, heard) = mock(Some(Arc::new(server).into())).await;
    let mut endpoints = endpoints(&format!("https://127.0.0.1:{port}"), "private = true");
    let untrusted = endpoints.send(webhook("")).await.unwrap_err();
    assert!(untrusted.to_string().contains("certificate"), "{untrusted}");

    let mut roots = rustls::RootCertStore::empty();
    roots.add(made.cert.der().clone()).unwrap();
    let studio = endpoints.by_name.get_mut("studio").unwrap();
    studio.client = connection::client(&studio.base, &studio.rules, Some(connection::trusting(roots))).unwrap();
    assert_eq!(endpoints.send(webhook("")).await.unwrap().status, StatusCode::CREATED);
    let (_, request) = heard.lock().remove(0);
    let (head, body) = request.split_once("\r\n\r\n").unwrap();
    let headers = head.lines().filter_map(|line| line.split_once(": "));
    let headers: HeaderMap = headers
        .map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()))
        .collect();
    standardwebhooks::Webhook::new(SECRET)
        .unwrap()
        .verify(body.as_bytes(), &headers)
        .unwrap();
    assert_eq!(headers["webhook-id"], "job-1");
    let expected =
        r#"{"type":"item.\"bought\"","timestamp":"2027-01-15T08:00:00.123Z","module":"shop","data":{"é":1}}"#;
    assert_eq!(body, expected);
}
