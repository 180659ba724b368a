//! Tests the client against the golden frames of the server's own tests. It must accept each of them, and read the same in both encodings.

use std::collections::BTreeMap;
use std::path::Path;

use rookery_client::Encoding;
use rookery_client::machine::{Effect, Input, MatchEvent, Message, Places, Session, SocketId, Time};
use rookery_protocol::client::Tree;
use serde_json::{Value, json};

use super::conversation::joined;

fn lines(file: &str) -> Vec<String> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../protocol/tests/golden");
    let text = std::fs::read_to_string(folder.join(file)).unwrap();
    text.lines().map(str::to_owned).collect()
}

fn bytes(hex: &str) -> Vec<u8> {
    let digits: Vec<char> = hex.chars().collect();
    let pairs = digits.chunks(2).map(|pair| pair.iter().collect::<String>());
    pairs.map(|pair| u8::from_str_radix(&pair, 16).unwrap()).collect()
}

/// Every message of the server, as a frame in JSON and in MessagePack.
fn messages() -> Vec<(String, Vec<u8>, Vec<u8>)> {
    let named = |line: &String| {
        line.split_once(' ')
            .map(|(name, frame)| (name.to_owned(), frame.to_owned()))
    };
    let packed: BTreeMap<String, String> = lines("messages.msgpack.txt").iter().filter_map(named).collect();
    let all = lines("messages.json.txt");
    let all = all.iter().filter_map(named);
    all.map(|(name, json)| (name.clone(), json.into_bytes(), bytes(&packed[&name])))
        .collect()
}

/// Feeds one frame to a session that is in a match with this codec, and returns the resulting effects.
fn effects(codec: &str, encoding: Encoding, frame: &[u8]) -> Vec<Effect> {
    const NOW: Time = 1000;
    let mut session = Session::new(Places::new("http://one.test").unwrap(), 1);
    session.step(NOW, Input::Start);
    let socket = SocketId(1);
    let answer = |session: &mut Session, id: i64, mut answer: Value| {
        answer["id"] = id.into();
        session.step(NOW, Input::Heard(socket, Message::try_from(answer).unwrap()))
    };
    session.step(NOW, Input::Connected(socket));
    answer(
        &mut session,
        -1,
        json!({"type": "session.opened", "resume_token": "r", "heartbeat_ms": 15000}),
    );
    let mut message = Message::read(encoding, frame).expect("the client reads what the server writes");
    // The match is the one that the message is about.
    let target = message.text("match").to_owned();
    let call = rookery_client::machine::CallId(1);
    let join = Message::new("match.join");
    session.step(NOW, Input::Request { call, message: join });
    answer(
        &mut session,
        -2,
        joined(json!({"match": target, "codec": codec, "seq": 0})),
    );
    // What answers a request is given to one that waits.
    if message.id.is_some() {
        let call = rookery_client::machine::CallId(2);
        let ask = Message::new("some.request");
        session.step(NOW, Input::Request { call, message: ask });
        message.id = Some(-3);
    }
    session.step(NOW, Input::Heard(socket, message))
}

/// Converts an effect's payloads to their JSON form, so that both encodings can be compared. The client leaves the payloads of answers and
/// pushes outside a match undecoded. In MessagePack they are bytes, which hold JSON text unless the module is `binary`.
fn plain(effect: Effect, is_binary: bool) -> Effect {
    fn read(tree: &mut Tree, is_binary: bool) {
        match tree {
            Tree::Bytes(bytes) if !is_binary => *tree = Tree::read(Encoding::Json, bytes).unwrap(),
            Tree::List(items) => items.iter_mut().for_each(|item| read(item, is_binary)),
            Tree::Map(entries) => entries.values_mut().for_each(|value| read(value, is_binary)),
            _ => {}
        }
    }
    let in_json = |mut message: Message| {
        message.fields.values_mut().for_each(|value| read(value, is_binary));
        // Bytes become base64 here, as they are in JSON.
        Message::try_from(Value::from(message)).unwrap()
    };
    match effect {
        Effect::Answered { call, answer } => Effect::Answered {
            call,
            answer: in_json(answer),
        },
        Effect::Push(push) => Effect::Push(in_json(push)),
        other => other,
    }
}

#[test]
fn every_message_of_the_server_means_the_same_in_both_encodings() {
    let all = messages();
    assert!(all.len() > 50);
    for (name, json, msgpack) in all {
        let is_binary = name.ends_with("_binary") || name == "match_data_key";
        let codec = if is_binary { "binary" } else { "json" };
        let read = |encoding, frame: &[u8]| -> Vec<Effect> {
            let effects = effects(codec, encoding, frame).into_iter();
            effects.map(|effect| plain(effect, is_binary)).collect()
        };
        assert_eq!(read(Encoding::Json, &json), read(Encoding::MsgPack, &msgpack), "{name}");
    }
}

#[test]
fn payloads_of_binary_modules_are_bytes() {
    let all = messages();
    let (_, json, _) = all.iter().find(|(name, ..)| name == "match_data_binary").unwrap();
    let effects = effects("binary", Encoding::Json, json);
    let Some(Effect::Match {
        event: MatchEvent::Data { data, .. },
        ..
    }) = effects.first()
    else {
        panic!("{effects:?}")
    };
    assert_eq!(data.bytes(), [0, 255, 126]);
}

#[test]
fn requests_carry_payloads_as_their_encoding_has_them() {
    let value = Message::try_from(json!({"type": "match.send", "data": {"x": [1, "é"]}})).unwrap();
    let raw = Message::new("match.send").with("data", Tree::Bytes([0, 255, 126].as_slice().into()));
    let read = |encoding, message: &Message| {
        let frame = message.clone().write(encoding);
        Tree::read(encoding, &frame).unwrap().get("data").cloned().unwrap()
    };
    assert_eq!(read(Encoding::Json, &value), value.fields["data"]);
    assert_eq!(read(Encoding::MsgPack, &value), Tree::Bytes(r#"{"x":[1,"é"]}"#.into()));
    assert_eq!(read(Encoding::Json, &raw), Tree::Text("AP9+".into()));
    assert_eq!(read(Encoding::MsgPack, &raw), raw.fields["data"]);
}

#[test]
fn a_frame_that_is_cut_short_is_refused_and_not_half_read() {
    for (name, json, msgpack) in messages() {
        for (encoding, frame) in [(Encoding::Json, json), (Encoding::MsgPack, msgpack)] {
            for len in 0..frame.len() {
                assert!(Message::read(encoding, &frame[..len]).is_err(), "{name}, {len} bytes");
            }
        }
    }
}
