//! Runs a script of client and operator requests against one node, and records the responses. conversation.txt describes the script's
//! format.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use ring::digest::{SHA256, digest};
use rookery_tests::harness::{Client, Encoding, NodeProcess, PATIENCE, Trouble};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::kept::hex;
use super::released::Released;

const LOOK_AGAIN_AFTER: Duration = Duration::from_millis(50);

/// The most other pushes to read while waiting for an expected one. A ticking match keeps sending, so the wait would otherwise never end.
const PUSHES_MAX: usize = 1_000;

/// A line of the conversation script, and the response that it got.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Said {
    pub(super) line: String,
    pub(super) heard: Value,
}

/// A parsed line of the conversation script.
pub(super) struct Line {
    pub(super) text: &'static str,
    pub(super) who: &'static str,
    pub(super) what: &'static str,
    pub(super) rest: &'static str,
    until: Option<&'static str>,
    /// The space-separated names of the response's fields whose values are volatile.
    momentary: &'static str,
}

pub(super) fn lines(script: &'static str) -> impl Iterator<Item = Line> {
    let lines = script.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|text| {
        let (said, momentary) = text.split_once(" ! ").unwrap_or((text, ""));
        let (said, until) = match said.split_once(" ~ ") {
            Some((said, until)) => (said, Some(until)),
            None => (said, None),
        };
        let mut words = said.splitn(3, ' ');
        let mut word = || words.next().unwrap_or_default();
        Line {
            text,
            who: word(),
            what: word(),
            rest: word(),
            until,
            momentary,
        }
    })
}

/// The state that the script's clients have learned from a cluster, such as ids and tokens. It carries over from one script to the next.
#[derive(Default)]
pub(super) struct Conversation {
    /// The latest response values that each client of the script has received, keyed by `who.key`.
    pub(super) told: BTreeMap<String, Value>,
    /// The release whose components a script's `@name` refers to.
    released: Option<Released>,
}

impl Conversation {
    /// Creates a conversation whose scripts can publish the released version's components.
    pub(super) fn with(released: &Released) -> Self {
        Self {
            told: BTreeMap::new(),
            released: Some(released.clone()),
        }
    }

    /// Sends all lines of the script to a node in order, over new sockets, and returns the responses.
    pub(super) async fn play(&mut self, script: &'static str, node: &NodeProcess, encoding: Encoding) -> Vec<Said> {
        let mut speakers = Speakers {
            node,
            encoding,
            released: self.released.as_ref(),
            clients: BTreeMap::new(),
            told: &mut self.told,
        };
        let mut all = Vec::new();
        for line in lines(script) {
            let mut heard = speakers.say_until(&line).await;
            line.momentary
                .split_whitespace()
                .for_each(|name| blank(&mut heard, name));
            all.push(Said {
                line: line.text.into(),
                heard,
            });
        }
        all
    }
}

struct Speakers<'a> {
    node: &'a NodeProcess,
    encoding: Encoding,
    released: Option<&'a Released>,
    clients: BTreeMap<&'static str, Client>,
    told: &'a mut BTreeMap<String, Value>,
}

impl Speakers<'_> {
    /// Sends a script line's request. If the line waits for some text in the response, repeats the request until that text appears.
    async fn say_until(&mut self, line: &Line) -> Value {
        let since = Instant::now();
        loop {
            let heard = self.say(line).await;
            if line.until.is_none_or(|text| heard.to_string().contains(text)) {
                return heard;
            }
            let waited = since.elapsed();
            assert!(
                waited < PATIENCE,
                "{} of {}: still {heard}",
                line.text,
                self.node.name()
            );
            tokio::time::sleep(LOOK_AGAIN_AFTER).await;
        }
    }

    async fn say(&mut self, line: &Line) -> Value {
        let rest = self.fill_in(line.rest);
        let heard = match line.what.trim_end_matches("+TOKEN") {
            "GET" | "POST" | "PUT" | "DELETE" => self.call(line, &rest).await,
            "<" => self.hear(line, &rest).await,
            "session.open" => {
                let client = Client::try_open_with(self.node.client_address(), self.encoding, fields(&rest)).await;
                match client {
                    Ok(client) => {
                        let opened = client.opened().clone();
                        self.clients.insert(line.who, client);
                        opened
                    }
                    Err(trouble) => refusal(line, trouble),
                }
            }
            kind => {
                let answer = self.client(line).attempt(kind, fields(&rest)).await;
                answer.unwrap_or_else(|trouble| refusal(line, trouble))
            }
        };
        for (key, value) in heard.as_object().into_iter().flatten() {
            self.told.insert(format!("{}.{key}", line.who), value.clone());
            for (field, value) in value.get(0).unwrap_or(value).as_object().into_iter().flatten() {
                self.told.insert(format!("{}.{key}_{field}", line.who), value.clone());
            }
        }
        heard
    }

    fn client(&self, line: &Line) -> &Client {
        let client = self.clients.get(line.who);
        client.unwrap_or_else(|| panic!("{}: there is no session", line.text))
    }

    async fn hear(&self, line: &Line, rest: &str) -> Value {
        let (kind, text) = rest.split_once(' ').unwrap_or((rest, ""));
        let client = self.client(line);
        let mut others = Vec::new();
        loop {
            match client.next_push_within(PATIENCE).await {
                Ok(Some(push)) if push["type"] == kind && push.to_string().contains(text) => return push,
                Ok(Some(push)) => others.push(push),
                Err(_) => panic!("{} of {} did not come, but {others:?}", line.text, self.node.name()),
                Ok(None) => panic!(
                    "{} of {}: the connection closed after {others:?}",
                    line.text,
                    self.node.name()
                ),
            }
            assert!(
                others.len() < PUSHES_MAX,
                "{} of {} is not among {others:?}",
                line.text,
                self.node.name()
            );
        }
    }

    async fn call(&mut self, line: &Line, rest: &str) -> Value {
        let (path, body) = rest.split_once(' ').unwrap_or((rest, ""));
        let body = match body.strip_prefix('+') {
            Some(content) => self.chunk(&self.content(content)),
            None => self.content(body),
        };
        let (address, token) = match line.who.starts_with("ops") {
            true => (self.node.ops_address(), "token"),
            false => (self.node.client_address(), "access_token"),
        };
        let (method, token) = match line.what.strip_suffix("+TOKEN") {
            Some(method) => (method, Some(self.fill_in(&format!("${}.{token}", line.who)))),
            None => (line.what, None),
        };
        let (status, answer) = http(method, address, path, token, body).await;
        match answer {
            // The fields beside the status, so that they can be named.
            Value::Object(mut fields) => {
                fields.insert("http".into(), status.into());
                fields.into()
            }
            other => json!({"http": status, "body": other}),
        }
    }

    fn content(&self, text: &str) -> Vec<u8> {
        match text.strip_prefix('@') {
            Some(component) => self.released.expect("a version to take it from").component(component),
            None => text.into(),
        }
    }

    /// Frames a chunk of a release, and notes its digest and length for the manifest.
    fn chunk(&mut self, content: &[u8]) -> Vec<u8> {
        let digest = digest(&SHA256, content);
        self.told.insert("chunk.digest".into(), hex(digest.as_ref()).into());
        self.told.insert("chunk.bytes".into(), content.len().into());
        [digest.as_ref(), &(content.len() as u32).to_be_bytes(), content].concat()
    }

    /// Replaces each `$who.key` in `text` with the value that this client has last received.
    fn fill_in(&self, text: &str) -> String {
        let mut pieces = text.split('$');
        let mut filled = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            let is_of_name = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
            let (who, rest) = piece.split_once('.').expect("`$` is followed by `who.key`");
            let key_len = rest.find(|letter: char| !is_of_name(letter)).unwrap_or(rest.len());
            let (key, rest) = rest.split_at(key_len);
            let told = self.told.get(&format!("{who}.{key}"));
            let value = told.unwrap_or_else(|| panic!("{who} was told no {key}, for {text}"));
            match value {
                Value::String(text) => filled.push_str(text),
                other => filled.push_str(&other.to_string()),
            }
            filled.push_str(rest);
        }
        filled
    }
}

/// Empties the fields of this name at any depth, and keeps their types.
fn blank(heard: &mut Value, name: &str) {
    match heard.get_mut(name) {
        Some(Value::String(text)) => text.clear(),
        Some(Value::Number(number)) => *number = 0.into(),
        Some(Value::Array(items)) => items.clear(),
        _ => {}
    }
    match heard {
        Value::Object(fields) => fields.values_mut().for_each(|field| blank(field, name)),
        Value::Array(items) => items.iter_mut().for_each(|item| blank(item, name)),
        _ => {}
    }
}

fn fields(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|error| panic!("{text}: {error}"))
}

fn refusal(line: &Line, trouble: Trouble) -> Value {
    match trouble {
        Trouble::Refused(refused) => {
            json!({"type": "error", "code": refused.code, "message": refused.message, "details": refused.details})
        }
        Trouble::Gone => panic!("{}: the connection closed", line.text),
    }
}

/// Makes one HTTP request. Returns the status, and the body as JSON, as text or as bytes.
pub(super) async fn http(
    method: &str,
    address: SocketAddr,
    path: &str,
    token: Option<String>,
    body: Vec<u8>,
) -> (u16, Value) {
    let mut request = ureq::http::Request::builder().method(method);
    if let Some(token) = token {
        request = request.header("authorization", format!("Bearer {token}"));
    }
    let request = request.uri(format!("http://{address}{path}")).body(body);
    let request = request.unwrap_or_else(|error| panic!("{method} {path}: {error}"));
    let called = tokio::task::spawn_blocking(move || {
        let agent = ureq::Agent::config_builder().http_status_as_error(false);
        let agent: ureq::Agent = agent.timeout_global(Some(PATIENCE)).build().into();
        let mut answer = agent.run(request).expect("the node answers");
        let bytes = answer.body_mut().with_config().limit(1 << 30).read_to_vec();
        (answer.status().as_u16(), bytes.expect("the answer has an end"))
    });
    let (status, bytes) = called.await.expect("the call does not panic");
    let text = String::from_utf8(bytes).unwrap_or_else(|_| "bytes".into());
    (status, serde_json::from_str(&text).unwrap_or(text.into()))
}
