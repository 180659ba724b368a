//! Fuzz targets for what players send: frames of the client protocol in both encodings, and the payloads in them.

use bytes::Bytes;
use rookery_protocol::client::{
    Encoding, Envelope, FunctionRequest, Payload, PayloadCodec, Request, Tree, decode, is_json_text,
};
use rookery_protocol::{Digest, MatchId, NodeName};

use super::FRAME_LEN_MAX;

/// The golden MessagePack requests, which must stay valid for older clients. There is one per line, in hex.
const GOLDEN: &str = include_str!("../../../protocol/tests/golden/requests.msgpack.txt");

/// The longest input that this target also parses into a `Tree`. A tree takes about 300 bytes for each input byte, and the node itself
/// never builds one, so that memory use is not under test.
const TREE_LEN_MAX: usize = 2 << 10;

/// The request fields that carry a module's payload. `NULLABLE` lists those in which null is a real value.
const PAYLOADS: [&str; 4] = ["data", "ctx", "params", "value"];
const NULLABLE: [&str; 2] = ["data", "value"];

/// Fuzzes decoding a JSON frame. The equivalent MessagePack frame must give the same request, or the same error code.
pub(super) fn json(input: &[u8]) {
    let frame = Bytes::copy_from_slice(input);
    let read = decode(Encoding::Json, &frame);
    if let Ok(envelope) = &read {
        check(envelope, &frame);
    }
    if input.len() > TREE_LEN_MAX {
        return;
    }
    let Ok(tree @ Tree::Map(_)) = Tree::read(Encoding::Json, input) else {
        return;
    };
    // Written anew, so that repeated fields are gone.
    let tree = with_plain_numbers(tree);
    let in_json = tree.write(Encoding::Json);
    let in_msgpack = as_msgpack(tree).write(Encoding::MsgPack);
    if in_msgpack.len() > FRAME_LEN_MAX {
        return;
    }
    let (a, b) = (decode(Encoding::Json, &in_json), decode(Encoding::MsgPack, &in_msgpack));
    match (&a, &b) {
        (Ok(a), Ok(b)) => {
            assert_eq!(a.id, b.id);
            assert_eq!(said(&a.request), said(&b.request));
        }
        (Err(a), Err(b)) => assert_eq!((a.id, a.code), (b.id, b.code), "{} / {}", a.message, b.message),
        (Ok(_), Err(fault)) => panic!("MessagePack alone refuses it: {}", fault.message),
        (Err(fault), Ok(_)) => panic!("JSON alone refuses it: {}", fault.message),
    }
}

/// Fuzzes decoding a MessagePack frame.
pub(super) fn msgpack(input: &[u8]) {
    let frame = Bytes::copy_from_slice(input);
    if let Ok(envelope) = decode(Encoding::MsgPack, &frame) {
        check(&envelope, &frame);
        assert_eq!(
            decode(Encoding::MsgPack, &frame),
            Ok(envelope),
            "reading it again says otherwise"
        );
    }
    // Tools read what others send.
    if input.len() > TREE_LEN_MAX {
        return;
    }
    if let Ok(tree) = Tree::read(Encoding::MsgPack, input) {
        let written = tree.write(Encoding::MsgPack);
        let again = Tree::read(Encoding::MsgPack, &written).expect("it was just written");
        assert_eq!(again.write(Encoding::MsgPack), written);
    }
}

/// Fuzzes converting a payload, for all four combinations of frame encoding and module codec. Also fuzzes parsing match ids, digests and
/// node names.
pub(super) fn payload(input: &[u8]) {
    let bytes = Bytes::copy_from_slice(input);
    if is_json_text(input) {
        for codec in [PayloadCodec::Json, PayloadCodec::Binary] {
            let read = Payload::Json(bytes.clone()).into_bytes(codec);
            assert!(read.is_ok() || codec == PayloadCodec::Binary);
        }
    }
    let raw = Payload::Raw(bytes.clone()).into_bytes(PayloadCodec::Json);
    assert_eq!(raw.is_ok(), is_json_text(input));
    assert_eq!(Payload::Raw(bytes.clone()).into_bytes(PayloadCodec::Binary), Ok(bytes));
    let Ok(text) = std::str::from_utf8(input) else { return };
    if let Ok(id) = text.parse::<MatchId>() {
        assert_eq!(id.to_string().parse::<MatchId>().ok(), Some(id));
    }
    if let Ok(digest) = text.parse::<Digest>() {
        assert_eq!(digest.to_string(), text.to_ascii_lowercase());
    }
    if let Ok(node) = text.parse::<NodeName>() {
        assert_eq!(node.as_str(), text);
    }
}

pub(super) fn msgpack_seeds() -> Vec<Vec<u8>> {
    GOLDEN.lines().filter_map(from_hex).collect()
}

pub(super) fn json_seeds() -> Vec<Vec<u8>> {
    let in_json = |frame: Vec<u8>| {
        let tree = Tree::read(Encoding::MsgPack, &frame).ok()?;
        Some(as_json(tree).write(Encoding::Json).to_vec())
    };
    msgpack_seeds().into_iter().filter_map(in_json).collect()
}

pub(super) fn payload_seeds() -> Vec<Vec<u8>> {
    let digest = "ab".repeat(32);
    [
        r#"{"x":[1,-2.5e3,"\u00e9",null,true]}"#,
        r#""AAEC""#,
        r#""AAE=""#,
        "01hf7yat000000000000000007",
        &digest,
        "node-1.example",
    ]
    .map(|text| text.as_bytes().to_vec())
    .into()
}

/// Checks the invariants of a decoded request. Its payloads must be slices of the frame, unless the frame was rewritten because a string in
/// it ended in the middle of a character.
fn check(envelope: &Envelope, frame: &Bytes) {
    let has_halves = frame.windows(3).any(|piece| piece.eq_ignore_ascii_case(br"\ud"));
    let within = |payload: &Payload| match payload {
        Payload::Absent => true,
        Payload::Json(bytes) => (has_halves || frame.as_ptr_range().contains(&bytes.as_ptr())) && is_json_text(bytes),
        Payload::Raw(bytes) => bytes.is_empty() || frame.as_ptr_range().contains(&bytes.as_ptr()),
    };
    let all = match &envelope.request {
        Request::MatchCreate { params, .. } => within(params),
        Request::MatchQuick { params, ctx, .. } => within(params) && within(ctx),
        Request::MatchJoin { ctx, .. } => within(ctx),
        Request::MatchSend { data, n, .. } => within(data) && *n != Some(0),
        Request::Function(FunctionRequest::Call { data, .. }) => within(data),
        Request::SessionOpen(_) | Request::SessionPing { .. } | Request::SessionClose => true,
        Request::MatchList { .. }
        | Request::MatchLeave { .. }
        | Request::MatchMine { .. }
        | Request::MatchDetach { .. } => true,
        Request::Queue(_) | Request::Party(_) | Request::Channel(_) => true,
        Request::Presence(_) | Request::Storage(_) | Request::World(_) => true,
        Request::Counter(_) | Request::Leaderboard(_) | Request::Relation(_) | Request::Module(_) => true,
        Request::MatchAbort { .. } | Request::Notification(_) | Request::Player(_) | Request::Region(_) => true,
        Request::Watch(_) | Request::Replay(_) => true,
    };
    assert!(all, "a payload is no piece of its frame: {envelope:?}");
}

/// Replaces floats with ones that decode identically from both encodings. The JSON parser may get the last bit of other floats wrong.
fn with_plain_numbers(tree: Tree) -> Tree {
    match tree {
        Tree::Float(float) if (float * 8.0).fract() == 0.0 && float.abs() < 1e9 => Tree::Float(float),
        Tree::Float(_) => Tree::Float(0.5),
        Tree::List(items) => Tree::List(items.into_iter().map(with_plain_numbers).collect()),
        Tree::Map(map) => Tree::Map(
            map.into_iter()
                .map(|(key, value)| (key, with_plain_numbers(value)))
                .collect(),
        ),
        other @ (Tree::Null | Tree::Bool(_) | Tree::Int(_) | Tree::Text(_) | Tree::Bytes(_)) => other,
    }
}

/// Formats a request for comparison across encodings, so that JSON and MessagePack payloads give the same text.
fn said(request: &Request) -> String {
    format!("{request:?}").replace("Json(b\"", "Raw(b\"")
}

/// Converts a JSON frame to its MessagePack form, in which each payload is its JSON text in a `bin` value.
fn as_msgpack(tree: Tree) -> Tree {
    // The argument of a call is optional, so null means that it is absent.
    let is_call = tree.get("type").and_then(Tree::as_text) == Some("function.call");
    change_payloads(tree, |key, value| match value {
        Tree::Null if is_call || !NULLABLE.contains(&key) => Tree::Null,
        value => Tree::Bytes(value.write(Encoding::Json)),
    })
}

/// Converts a MessagePack frame to its JSON form, by parsing each binary payload as JSON.
fn as_json(tree: Tree) -> Tree {
    change_payloads(tree, |_, value| match value {
        Tree::Bytes(bytes) => Tree::read(Encoding::Json, &bytes).unwrap_or_default(),
        value => value,
    })
}

fn change_payloads(tree: Tree, change: impl Fn(&str, Tree) -> Tree) -> Tree {
    let Tree::Map(map) = tree else { return tree };
    let change = |(key, value): (String, Tree)| match PAYLOADS.contains(&key.as_str()) {
        true => (key.clone(), change(&key, value)),
        false => (key, value),
    };
    Tree::Map(map.into_iter().map(change).collect())
}

fn from_hex(line: &str) -> Option<Vec<u8>> {
    line.as_bytes()
        .chunks(2)
        .map(|pair| u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok())
        .collect()
}
