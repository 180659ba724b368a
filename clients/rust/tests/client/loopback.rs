//! A mock server on loopback, whose answers to account calls over HTTP and to WebSocket messages come from the test.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::{SinkExt, StreamExt};
use rookery_client::Rookery;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_tungstenite::tungstenite::Message as Frame;
use tokio_tungstenite::tungstenite::handshake::server::{ErrorResponse, Request, Response};

type Answer = dyn Fn(usize, &Value) -> Vec<Value> + Send + Sync;

/// What the mock server has received, on all its connections.
#[derive(Default)]
pub(super) struct Heard {
    /// The account calls received, each as its name, a space and its body.
    pub(super) accounts: Vec<String>,
    /// The messages received, each with the number of the connection that it came on.
    pub(super) messages: Vec<(usize, Value)>,
    /// The numbers of the connections that have ended.
    pub(super) ended: Vec<usize>,
}

pub(super) struct Server {
    pub(super) address: SocketAddr,
    pub(super) heard: Arc<Mutex<Heard>>,
}

impl Server {
    /// Starts a server that replies to each message with what `answer` returns. `answer` also gets the number of the connection, counted
    /// from 1.
    pub(super) async fn start(answer: impl Fn(usize, &Value) -> Vec<Value> + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let heard: Arc<Mutex<Heard>> = Arc::default();
        let (noting, answer): (_, Arc<Answer>) = (Arc::clone(&heard), Arc::new(answer));
        tokio::spawn(async move {
            let mut sockets = 0;
            while let Ok((stream, _)) = listener.accept().await {
                let mut start = [0; 4];
                stream.peek(&mut start).await.unwrap();
                if &start == b"POST" {
                    tokio::spawn(account(stream, Arc::clone(&noting)));
                } else {
                    sockets += 1;
                    tokio::spawn(socket(sockets, stream, Arc::clone(&noting), Arc::clone(&answer)));
                }
            }
        });
        Self { address, heard }
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    pub(super) async fn guest(&self) -> Rookery {
        Rookery::connect(self.url()).guest("Ana").await.unwrap()
    }

    /// Waits until `is_so` holds for what the server has received.
    pub(super) async fn eventually(&self, what: &str, is_so: impl Fn(&Heard) -> bool) {
        let waiting = async {
            while !is_so(&self.heard.lock().unwrap()) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        let waited = tokio::time::timeout(Duration::from_secs(15), waiting).await;
        assert!(
            waited.is_ok(),
            "not within 15 s: {what}; {:?}",
            self.heard.lock().unwrap().messages
        );
    }
}

/// A server script that answers `session.open`, and nothing else.
pub(super) fn opens(_: usize, asked: &Value) -> Vec<Value> {
    let opened = json!({
        "type": "session.opened", "id": asked["id"], "session": "s", "player": "p", "node": "n", "nodes": [], "resume_token": "r",
        "resumed": false, "matches": [], "gone": [], "grace_ms": 1, "heartbeat_ms": 15000, "now": 0,
    });
    if asked["type"] == "session.open" {
        vec![opened]
    } else {
        Vec::new()
    }
}

pub(super) fn refuses(asked: &Value, code: &str, details: Value) -> Vec<Value> {
    vec![json!({"type": "error", "id": asked["id"], "code": code, "message": "no", "details": details})]
}

/// Returns the `match.joined` answer that seats the player in match `m`.
pub(super) fn joins(asked: &Value) -> Value {
    json!({
        "type": "match.joined", "id": asked["id"], "match": "m", "module": "x", "seat": 1, "seq": 10, "n": 0, "at": 0, "codec": "json",
        "players": [{"seat": 1, "player": "p", "name": "Ana", "role": "player"}], "tick_hz": 0,
    })
}

async fn account(mut stream: TcpStream, heard: Arc<Mutex<Heard>>) {
    let mut request = Vec::new();
    let (call, body, bearer) = loop {
        let mut part = [0; 1024];
        let len = stream.read(&mut part).await.unwrap();
        request.extend_from_slice(&part[..len]);
        let text = String::from_utf8_lossy(&request).into_owned();
        // The body is one JSON object, which is whole when it can be read.
        if let Some((head, body)) = text.split_once("\r\n\r\n").filter(|(_, body)| body.ends_with('}')) {
            let path = head.split(' ').nth(1).unwrap();
            let body: Value = serde_json::from_str(body).unwrap();
            let bearer = head
                .lines()
                .find_map(|line| line.strip_prefix("authorization: Bearer "));
            let call = path.rsplit('/').next().unwrap().to_owned();
            break (call, body.to_string(), bearer.map(str::to_owned));
        }
    };
    let count = {
        let mut heard = heard.lock().unwrap();
        heard.accounts.push(format!("{call} {body}"));
        heard.accounts.len()
    };
    if body.contains("slow") {
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    let (status, answer) = if body.contains("stolen") || bearer.as_deref() == Some("expired") {
        (
            "401 Unauthorized",
            json!({"code": "unauthenticated", "message": "no", "details": {}}),
        )
    } else if body.contains("overrun") || body.contains("crowded") && count < 3 {
        let refusal = json!({"code": "rate_limited", "message": "no", "details": {"retry_ms": 25_000}});
        ("429 Too Many Requests", refusal)
    } else if let Some(code) = ["internal", "draining"].into_iter().find(|code| body.contains(code)) {
        ("503 Service Unavailable", json!({"code": code, "message": "no"}))
    } else if body.contains("balanced") {
        ("504 Gateway Timeout", json!("<html>Gateway Timeout</html>"))
    } else if body.contains("forged") {
        let refusal = json!({"code": "unauthenticated", "message": "no", "details": {"provider": "steam"}});
        ("401 Unauthorized", refusal)
    } else if let Some(bearer) = bearer {
        let credential = json!({"kind": "provider", "provider": call, "subject": bearer, "created_at": 1});
        ("200 OK", json!({"credentials": [credential]}))
    } else if call == "provider" {
        let tokens =
            json!({"player": "p", "access_token": "a", "name": "Ana", "created": true, "provider_token": "theirs"});
        ("200 OK", tokens)
    } else {
        let token = format!("{call}-{count}");
        (
            "200 OK",
            json!({"player": "p", "access_token": token, "refresh_token": "again", "expires_in": 3600}),
        )
    };
    let answer = answer.as_str().map_or_else(|| answer.to_string(), str::to_owned);
    let head = format!(
        "HTTP/1.1 {status}\r\ncontent-type: application/json\r\ncontent-length: {}\r\nconnection: close\r\n\r\n",
        answer.len()
    );
    stream.write_all((head + &answer).as_bytes()).await.unwrap();
}

async fn socket(number: usize, stream: TcpStream, heard: Arc<Mutex<Heard>>, answer: Arc<Answer>) {
    let accept = |request: &Request, mut response: Response| -> Result<Response, ErrorResponse> {
        let protocol = request.headers()["sec-websocket-protocol"].clone();
        response.headers_mut().insert("sec-websocket-protocol", protocol);
        Ok(response)
    };
    let mut socket = tokio_tungstenite::accept_hdr_async(stream, accept).await.unwrap();
    while let Some(Ok(frame)) = socket.next().await {
        let Frame::Text(text) = frame else { continue };
        let asked: Value = serde_json::from_str(&text).unwrap();
        let answers = answer(number, &asked);
        heard.lock().unwrap().messages.push((number, asked));
        for answer in answers {
            if socket.feed(Frame::text(answer.to_string())).await.is_err() {
                break;
            }
        }
        let _ = socket.flush().await;
    }
    heard.lock().unwrap().ended.push(number);
}
