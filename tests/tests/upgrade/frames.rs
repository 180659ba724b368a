//! Tests that this version answers the requests of the released version's clients and operators as the released version does. Both versions
//! get the same requests in the same run.

use std::collections::BTreeMap;

use rookery_protocol::client::{Encoding, Tree};
use rookery_tests::harness::{Account, Frame, NodeProcess, NodeSpec, Socket};
use serde_json::{Value, json};

use super::comparison::Comparison;
use super::conversation::{Conversation, lines};
use super::released::{Released, beside, share_compiled};

const SCRIPT: &str = "conversation.txt";

/// The routes of the clients' listener that the table in protocol.md leaves to other pages.
const FURTHER_ROUTES: [(&str, &str); 4] = [
    ("POST", "/v1/auth/export"),
    ("POST", "/v1/auth/erase"),
    ("POST", "/v1/hooks/{name}"),
    ("GET", "/v1/reads/{name}"),
];

/// The path suffix of script requests that are meant to find nothing. Such a request does not prove that its route exists.
const NOTHING: &str = "/nothing";

/// Starts a standalone node of either version, with the settings that the conversation script needs.
async fn node(name: &str, released: &Released, is_released: bool, dir: &std::path::Path) -> NodeProcess {
    let mut spec = NodeSpec::new(name, dir);
    share_compiled(&mut spec, dir);
    if is_released {
        spec.program(&released.program());
    }
    for (key, value) in [
        ("ops.faults", "true"),
        ("listen.datagrams", "127.0.0.1:0"),
        ("auth.renames", "1"),
        ("modules.duel.record", "all"),
        ("hooks.paid.module", "sprint"),
        ("hooks.paid.check", "token"),
        ("hooks.paid.secret", "what the sender of payments knows"),
        ("reads.boots.module", "sprint"),
        ("reads.boots.function", "buy"),
        ("queues.duel.module", "duel"),
        ("queues.duel.match_on", "mode"),
        ("queues.duel.skill.property", "skill"),
        ("queues.duel.skill.window", "100"),
        ("queues.brief.module", "duel"),
        ("queues.brief.expires", "100ms"),
        ("modules.counter.create", "clients"),
        ("worlds.town.entry", "square"),
        ("worlds.town.zones.square", "counter"),
        ("worlds.town.zones.mill", "counter"),
    ] {
        spec.set(key, value);
    }
    let mut node = spec.spawn();
    node.ready().await;
    node
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn what_clients_and_operators_of_the_released_version_say_is_answered_as_it_was() {
    let released = Released::find();
    for encoding in [Encoding::Json, Encoding::MsgPack] {
        let dirs = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
        let said = async |is_released: bool| {
            let dir = dirs[usize::from(is_released)].path();
            let node = node("rook", &released, is_released, dir).await;
            Conversation::with(&released)
                .play(beside(SCRIPT), &node, encoding)
                .await
        };
        let (then, now) = tokio::join!(said(true), said(false));
        let mut comparison = Comparison::of_two();
        for (then, now) in then.iter().zip(&now) {
            let (status, code) = (&then.heard["http"], &then.heard["code"]);
            let is_stray = status == 405 || status == 404 && code == "unknown_type";
            assert!(
                !is_stray || then.line.split(' ').any(|word| word.ends_with(NOTHING)),
                "{}: a node without the route answers the same: {}",
                then.line,
                then.heard
            );
            comparison.compare(
                &format!("{encoding:?} {}", then.line),
                &settled(&then.heard),
                &settled(&now.heard),
            );
        }
        comparison.assert_nothing_is_lost();
    }
}

/// Returns a response with its random values blanked: a party's `code` (an error's `code` is still compared), the strings of a datagram
/// offer, and the world of the arena, which is the only module with binary outputs.
fn settled(heard: &Value) -> Value {
    let mut heard = heard.clone();
    for path in [
        "/datagrams/url",
        "/datagrams/ticket",
        "/datagrams/hashes/0",
        "/datagrams/hashes/1",
    ] {
        if let Some(Value::String(text)) = heard.pointer_mut(path) {
            text.clear();
        }
    }
    let drawn = match heard["type"].as_str() {
        Some("party.state") => "code",
        Some("match.data") if heard["data"].is_string() => "data",
        _ => return heard,
    };
    heard[drawn] = "drawn by lot".into();
    heard
}

/// Uses the released version's golden frames, which hold the bytes of each request with all of its fields.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn each_field_of_a_request_of_the_released_version_is_read_as_it_was() {
    let released = Released::find();
    let golden = released.source("protocol/tests/golden/requests.msgpack.txt");
    let frames: Vec<BTreeMap<String, Tree>> = golden.lines().map(frame).collect();
    let answers = async |is_released: bool| {
        let dir = tempfile::tempdir().expect("a directory");
        let node = node("rook", &released, is_released, dir.path()).await;
        let mut socket = Socket::connect(node.client_address(), Encoding::MsgPack).await;
        let account = Account::guest(node.client_address()).await;
        let token = Tree::Text(account.access_token);
        let open = BTreeMap::from([
            ("type".into(), Tree::Text("session.open".into())),
            ("token".into(), token),
        ]);
        ask(&mut socket, 0, open).await;
        let mut answers = Vec::new();
        for (id, frame) in frames.iter().enumerate() {
            let kind = frame["type"].as_text().expect("a request has a type");
            // These begin and end a session: the conversation has them.
            if !["session.open", "session.close"].contains(&kind) {
                answers.push(ask(&mut socket, id as i64 + 1, frame.clone()).await);
            }
        }
        answers
    };
    let (then, now) = tokio::join!(answers(true), answers(false));
    let mut comparison = Comparison::of_two();
    for (line, (then, now)) in then.iter().zip(&now).enumerate() {
        comparison.compare(&format!("answer {line}"), &settled(then), &settled(now));
    }
    comparison.assert_nothing_is_lost();
    assert!(then.len() > 30, "there is a frame for every request");
}

fn frame(hex: &str) -> BTreeMap<String, Tree> {
    let digits = hex.as_bytes().chunks(2);
    let bytes = digits.map(|pair| u8::from_str_radix(str::from_utf8(pair).expect("ASCII"), 16).expect("hex digits"));
    let bytes: Vec<u8> = bytes.collect();
    match Tree::read(Encoding::MsgPack, &bytes).expect("a golden frame can be read") {
        Tree::Map(fields) => fields,
        other => panic!("a request is a map, not {other:?}"),
    }
}

/// Sends a request under this number, and waits for its answer.
async fn ask(socket: &mut Socket, id: i64, mut frame: BTreeMap<String, Tree>) -> Value {
    frame.insert("id".into(), Tree::Int(id));
    let sent = socket.send(Tree::Map(frame).write(Encoding::MsgPack)).await;
    sent.expect("the connection is open");
    loop {
        let Frame::Binary(heard) = socket.next().await else {
            panic!("the node keeps the connection")
        };
        let heard = Tree::read(Encoding::MsgPack, &heard).expect("a node sends well-formed frames");
        let heard = serde_json::to_value(heard).expect("a tree is JSON");
        if heard["id"] == json!(id) {
            return heard;
        }
    }
}

/// After a release, this test's failure lists what must be added to the conversation script.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn the_conversation_has_every_request_and_route_of_the_released_version() {
    let released = Released::find();
    let golden = released.source("protocol/tests/golden/requests.msgpack.txt");
    let requests = golden
        .lines()
        .map(|line| frame(line)["type"].as_text().expect("a type").to_owned());
    let script = beside(SCRIPT);
    let mut missing: Vec<String> = requests
        .filter(|kind| !lines(script).any(|line| line.what == kind))
        .collect();

    // Clients' routes are the rows of a table that begin with a path, and all are posts.
    let page = released.source("docs/reference/protocol.md");
    let cells = page
        .lines()
        .filter_map(|row| row.strip_prefix("| `")?.split('`').next());
    let paths = cells.filter(|cell| cell.starts_with('/'));
    let mut routes: Vec<Route> = paths.map(|path| ("POST".into(), path.into())).collect();
    assert!(routes.len() > 5, "the table of routes was not understood: {routes:?}");
    routes.extend(FURTHER_ROUTES.map(|(method, path)| (method.into(), path.into())));
    routes.extend(routes_of_operators(&released, true).await);
    for (method, path) in routes {
        let is_called = lines(script).any(|line| line.what.starts_with(&method) && is_of_route(line.rest, &path));
        // metrics.rs compares the metrics. The document describes the other routes, in words that may change.
        if !is_called && !["/metrics", "/v1/openapi.json"].contains(&path.as_str()) {
            missing.push(format!("{method} {path}"));
        }
    }
    assert!(missing.is_empty(), "add these to conversation.txt: {missing:?}");
}

/// The conversation script alone can miss a removed route. For example, without `/v1/matches/{target}/profile` that path is read as a
/// zone's name, and is also answered as not found.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn every_route_that_the_released_version_has_for_operators_is_there() {
    let released = Released::find();
    let (mut gone, now) = tokio::join!(
        routes_of_operators(&released, true),
        routes_of_operators(&released, false)
    );
    gone.retain(|route| !now.contains(route));
    assert!(gone.is_empty(), "not there any more: {gone:?}");
}

/// A method and a path.
type Route = (String, String);

/// Returns the operator routes in a node's OpenAPI document, which is generated from the same table as its router.
async fn routes_of_operators(released: &Released, is_released: bool) -> Vec<Route> {
    let dir = tempfile::tempdir().expect("a directory");
    let node = node("rook", released, is_released, dir.path()).await;
    let (_, document) = node.ops().get("/v1/openapi.json").await;
    let mut routes = Vec::new();
    for (path, methods) in document["paths"].as_object().expect("operators have routes") {
        let methods = methods.as_object().expect("a path has methods").keys();
        routes.extend(methods.map(|method| (method.to_uppercase(), path.clone())));
    }
    routes
}

/// Whether a call has the path of a route such as `/v1/matches/{id}/end`.
fn is_of_route(call: &str, route: &str) -> bool {
    let path = call.split([' ', '?']).next().unwrap_or_default();
    let mut parts = path.split('/').zip(route.split('/'));
    !path.ends_with(NOTHING)
        && path.split('/').count() == route.split('/').count()
        && parts.all(|(part, name)| part == name || name.starts_with('{'))
}
