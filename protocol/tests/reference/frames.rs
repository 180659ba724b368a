//! Checks the declared types against real frames. The golden files have every request and message, with and without each optional field.
//! The protocol reference describes each field as those frames show it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use bytes::Bytes;
use rookery_protocol::client::{Encoding, Tree, decode};

use super::messages::{Message, WireField, WireType};

/// What the golden frames show about the fields of one message or object.
#[derive(Debug, Default)]
pub(crate) struct Shown {
    frames: usize,
    fields: BTreeMap<String, Presence>,
}

#[derive(Debug, Default, Clone, Copy)]
struct Presence {
    there: usize,
    null: usize,
}

impl Shown {
    pub(crate) fn may_be_null(&self, field: &WireField) -> bool {
        self.fields[&field.name].null > 0
    }

    /// Whether the field is optional in a frame: some golden frame lacks it, or it is an `Option` that is never written as null.
    pub(crate) fn may_be_absent(&self, field: &WireField) -> bool {
        self.fields[&field.name].there < self.frames || field.is_option && !self.may_be_null(field)
    }
}

/// Returns all requests of the golden file. Payloads are bytes in them.
pub(crate) fn golden_requests() -> Vec<Tree> {
    let read = |line: &str| {
        let digits: Vec<char> = line.chars().collect();
        let bytes = digits
            .chunks(2)
            .map(|pair| u8::from_str_radix(&String::from_iter(pair), 16).unwrap());
        Tree::read(Encoding::MsgPack, &bytes.collect::<Vec<u8>>()).unwrap()
    };
    golden("requests.msgpack.txt").lines().map(read).collect()
}

/// Returns the required fields of requests, each with the message or object that contains it. They are found by probing the decoder. It
/// must accept a request with all its declared fields, and refuse it if a field has the wrong type or a required field is missing.
pub(crate) fn needed(requests: &[Message], objects: &BTreeMap<String, Message>) -> BTreeSet<(String, String)> {
    let mut needed = BTreeSet::new();
    for request in requests {
        let kind = &request.kind;
        let mut full = full(&request.fields, objects);
        full.insert("type".into(), Tree::Text(kind.clone()));
        assert!(!is_refused(&full), "{kind} is refused with all its fields: {full:?}");
        for field in &request.fields {
            let (name, wire_type) = (&field.name, &field.wire_type);
            let with = |value| {
                let mut changed = full.clone();
                changed.insert(name.clone(), value);
                changed
            };
            assert!(
                is_refused(&with(wrong(wire_type))),
                "{kind} does not read `{name}` as {wire_type:?}"
            );
            if is_refused(&without(&full, name)) {
                needed.insert((kind.clone(), name.clone()));
            }
            let (WireType::Described(object), Tree::Map(inner)) = (wire_type, &full[name]) else {
                continue;
            };
            for field in &objects[object].fields {
                if is_refused(&with(Tree::Map(without(inner, &field.name)))) {
                    needed.insert((object.clone(), field.name.clone()));
                }
            }
        }
    }
    needed
}

/// Returns a valid sample value for each of these fields.
fn full(fields: &[WireField], objects: &BTreeMap<String, Message>) -> BTreeMap<String, Tree> {
    fn value(wire_type: &WireType, objects: &BTreeMap<String, Message>) -> Tree {
        match wire_type {
            WireType::Text | WireType::Id | WireType::ErrorCode => Tree::Text("x".into()),
            WireType::Integer => Tree::Int(1),
            WireType::Number => Tree::Float(1.5),
            WireType::Boolean => Tree::Bool(true),
            WireType::Payload => Tree::Bytes(Bytes::from_static(b"1")),
            WireType::Object => Tree::Map(BTreeMap::new()),
            WireType::OneOf(words) => Tree::Text(words[0].clone()),
            WireType::MapOf(item) => Tree::Map([("x".into(), value(item, objects))].into()),
            WireType::ListOf(item) => Tree::List(vec![value(item, objects)]),
            WireType::Described(name) => Tree::Map(full(&objects[name].fields, objects)),
        }
    }
    let fields = fields
        .iter()
        .map(|field| (field.name.clone(), value(&field.wire_type, objects)));
    fields.collect()
}

/// Returns a value that does not have the type `wire_type`.
fn wrong(wire_type: &WireType) -> Tree {
    match wire_type {
        WireType::Integer | WireType::Number | WireType::Boolean => Tree::Text("x".into()),
        _ => Tree::Int(1),
    }
}

fn without(entries: &BTreeMap<String, Tree>, name: &str) -> BTreeMap<String, Tree> {
    let mut entries = entries.clone();
    entries.remove(name);
    entries
}

fn is_refused(request: &BTreeMap<String, Tree>) -> bool {
    let frame = Tree::Map(request.clone()).write(Encoding::MsgPack);
    decode(Encoding::MsgPack, &frame).is_err()
}

/// Returns all messages of the golden file.
pub(crate) fn golden_messages() -> Vec<Tree> {
    let read = |line: &str| {
        let (_, frame) = line.split_once(' ').unwrap();
        Tree::read(Encoding::Json, frame.as_bytes()).unwrap()
    };
    golden("messages.json.txt").lines().map(read).collect()
}

fn golden(file: &str) -> String {
    std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(file)).unwrap()
}

/// Compares frames with what is declared: every frame has a declared type, and its fields are declared and of their types.
pub(crate) fn compare(
    frames: &[Tree],
    messages: &[Message],
    objects: &BTreeMap<String, Message>,
) -> BTreeMap<String, Shown> {
    let mut shown = BTreeMap::new();
    for frame in frames {
        let kind = frame.get("type").and_then(Tree::as_text).expect("a frame has a type");
        let message = messages.iter().find(|message| message.kind == kind);
        let message = message.unwrap_or_else(|| panic!("{kind} is in the golden files and not declared"));
        look(frame, kind, &message.fields, objects, &mut shown);
    }
    for message in messages {
        assert!(
            shown.contains_key(&message.kind),
            "{} is not in the golden files",
            message.kind
        );
    }
    shown
}

/// Asserts that every declared field appears in at least one golden message.
pub(crate) fn is_complete(shown: &BTreeMap<String, Shown>, messages: &[Message], objects: &BTreeMap<String, Message>) {
    for message in messages.iter().chain(objects.values()) {
        let shown = &shown[&message.kind];
        for field in &message.fields {
            let (kind, name) = (&message.kind, &field.name);
            assert!(
                shown.fields.contains_key(name),
                "no golden frame has `{name}` of {kind}"
            );
        }
    }
}

fn look(
    tree: &Tree,
    owner: &str,
    fields: &[WireField],
    objects: &BTreeMap<String, Message>,
    shown: &mut BTreeMap<String, Shown>,
) {
    let Tree::Map(entries) = tree else {
        panic!("{owner} is no object: {tree:?}")
    };
    shown.entry(owner.into()).or_default().frames += 1;
    for (name, value) in entries {
        if !objects.contains_key(owner) && ["type", "id"].contains(&name.as_str()) {
            continue;
        }
        let Some(field) = fields.iter().find(|field| field.name == *name) else {
            // Frames of newer clients may have more: one golden request does.
            if name == "more" {
                continue;
            }
            panic!("`{name}` of {owner} is in the golden files and not declared")
        };
        let presence = shown
            .entry(owner.into())
            .or_default()
            .fields
            .entry(name.clone())
            .or_default();
        presence.there += 1;
        match value {
            Tree::Null if field.wire_type != WireType::Payload => presence.null += 1,
            value => check(value, &format!("`{name}` of {owner}"), &field.wire_type, objects, shown),
        }
    }
}

fn check(
    value: &Tree,
    place: &str,
    wire_type: &WireType,
    objects: &BTreeMap<String, Message>,
    shown: &mut BTreeMap<String, Shown>,
) {
    let fits = match (wire_type, value) {
        (WireType::Payload, _) => true,
        (WireType::Text | WireType::Id | WireType::ErrorCode, Tree::Text(_)) => true,
        (WireType::OneOf(words), Tree::Text(word)) => words.contains(word),
        (WireType::Integer, Tree::Int(_)) => true,
        (WireType::Number, Tree::Int(_) | Tree::Float(_)) => true,
        (WireType::Boolean, Tree::Bool(_)) => true,
        (WireType::Object, Tree::Map(_)) => true,
        (WireType::ListOf(item), Tree::List(values)) => {
            values
                .iter()
                .for_each(|value| check(value, place, item, objects, shown));
            true
        }
        (WireType::MapOf(item), Tree::Map(values)) => {
            values
                .values()
                .for_each(|value| check(value, place, item, objects, shown));
            true
        }
        (WireType::Described(name), value) => {
            look(value, name, &objects[name].fields, objects, shown);
            true
        }
        _ => false,
    };
    assert!(fits, "{place} is {value:?}, declared as {wire_type:?}");
}
