//! Converts the declared Rust types of requests and messages to their wire form, with the names and types that frames use.

use std::collections::{BTreeMap, BTreeSet};

use super::declarations::{Content, Declaration, Declarations, Doc, Field};

/// One named field of a frame.
#[derive(Debug, Clone)]
pub(crate) struct WireField {
    pub(crate) name: String,
    pub(crate) wire_type: WireType,
    /// Whether the field is declared as an `Option`.
    pub(crate) is_option: bool,
    pub(crate) doc: Doc,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum WireType {
    Text,
    Id,
    Integer,
    Number,
    Boolean,
    Payload,
    ErrorCode,
    /// Any JSON object.
    Object,
    OneOf(Vec<String>),
    /// A JSON object with arbitrary keys, whose values have this type.
    MapOf(Box<WireType>),
    ListOf(Box<WireType>),
    /// A named object type that has its own description in the protocol reference.
    Described(String),
}

/// A request or message as it appears on the wire, identified by its frame's `type`.
#[derive(Debug)]
pub(crate) struct Message {
    pub(crate) kind: String,
    pub(crate) doc: Doc,
    pub(crate) fields: Vec<WireField>,
}

/// Returns a field's name in a frame. It differs from the Rust name in a few cases, since `match` is a Rust keyword.
fn wire_name(owner: &str, name: &str) -> String {
    match (owner, name) {
        ("match.moved", "from") => "match",
        ("match.moved", "target") => "to",
        (_, "target") => "match",
        (_, name) => name,
    }
    .into()
}

/// Fields that are declared and not sent to clients.
const NOT_FOR_CLIENTS: [(&str, &str); 2] = [("ListedMatch", "connected"), ("match.moved", "rejoined")];

/// Structs that are written as a nested object when they are a plain field. Other structs are flattened into their parent there.
const NESTED: [&str; 2] = ["Relation", "Group"];

const RETRY: &str =
    "Whether the cause is temporary: the same request may succeed later, after `details.retry_ms` if present.";

/// Returns the frame `type` of an enum variant, including the special cases where it does not follow from the variant's name.
fn kind_of(declared_in: &str, family: &str, variant: &str) -> String {
    match (declared_in, variant) {
        ("ChannelMessage", "History") => "channel.messages".into(),
        ("ChannelMessage", "Line") => "channel.message".into(),
        ("RelationRequest" | "RelationMessage", _) if !split(variant).1.is_empty() => {
            let (family, rest) = split(variant);
            format!("{family}.{}", snake(rest))
        }
        _ => format!("{family}.{}", snake(variant)),
    }
}

/// Returns the wire form of all variants of `Request` or `ServerMessage`, as `declared_in` selects.
pub(crate) fn messages(declarations: &Declarations, declared_in: &str) -> Vec<Message> {
    let Some(Declaration::Enum(variants)) = declarations.get(declared_in) else {
        panic!("{declared_in} is no enum of the protocol")
    };
    let mut messages = Vec::new();
    for variant in variants {
        let (family, rest) = split(&variant.name);
        let own_kind = match rest {
            "" => family.clone(),
            rest => format!("{family}.{}", snake(rest)),
        };
        match &variant.content {
            Content::Fields(fields) => {
                messages.push(message(declarations, own_kind, variant.doc.clone(), fields));
            }
            Content::Type(name) => match declarations.get(last_of(name)) {
                Some(Declaration::Struct(doc, fields)) => {
                    // The one message of its family that is a struct.
                    let kind = match &*own_kind {
                        "party" => "party.state".into(),
                        "leaderboard" => "leaderboard.entries".into(),
                        _ => own_kind,
                    };
                    let doc = if variant.doc.is_empty() { doc } else { &variant.doc };
                    messages.push(message(declarations, kind, doc.clone(), fields));
                }
                Some(Declaration::Enum(variants)) => {
                    for variant in variants {
                        let Content::Fields(fields) = &variant.content else {
                            panic!("{name}::{} has no fields with names", variant.name)
                        };
                        let kind = kind_of(name, &family, &variant.name);
                        messages.push(message(declarations, kind, variant.doc.clone(), fields));
                    }
                }
                None => panic!("{name} is not declared in client/*.rs"),
            },
        }
    }
    messages
}

/// Returns the objects that these messages have in their fields, and those in the objects.
pub(crate) fn objects(declarations: &Declarations, messages: &[Message]) -> BTreeMap<String, Message> {
    let mut objects = BTreeMap::new();
    let mut wanted: BTreeSet<String> = messages.iter().flat_map(|message| described(&message.fields)).collect();
    while let Some(name) = wanted.pop_first() {
        let Some(Declaration::Struct(doc, fields)) = declarations.get(&name) else {
            panic!("{name} is no struct of the protocol")
        };
        let object = message(declarations, name.clone(), doc.clone(), fields);
        wanted.extend(
            described(&object.fields)
                .into_iter()
                .filter(|name| !objects.contains_key(name)),
        );
        objects.insert(name, object);
    }
    objects
}

/// Returns the names of the object types that these fields use.
pub(crate) fn described(fields: &[WireField]) -> Vec<String> {
    fn name_of(wire_type: &WireType) -> Option<String> {
        match wire_type {
            WireType::Described(name) => Some(name.clone()),
            WireType::ListOf(item) | WireType::MapOf(item) => name_of(item),
            _ => None,
        }
    }
    fields.iter().filter_map(|field| name_of(&field.wire_type)).collect()
}

fn message(declarations: &Declarations, kind: String, doc: Doc, fields: &[Field]) -> Message {
    let mut fields = wire_fields(declarations, &kind, fields);
    if kind == "error" {
        // The encoder derives this field from the code.
        fields.push(WireField {
            name: "retry".into(),
            wire_type: WireType::Boolean,
            is_option: true,
            doc: vec![RETRY.into()],
        });
    }
    Message { kind, doc, fields }
}

fn wire_fields(declarations: &Declarations, owner: &str, fields: &[Field]) -> Vec<WireField> {
    let mut wire = Vec::new();
    for field in fields {
        if NOT_FOR_CLIENTS.contains(&(owner, &field.name)) {
            continue;
        }
        // A struct that is a field by itself has its own fields written in its place. As an object it is in an `Option` or a `Vec`.
        if field.rust_type != "PayloadOut"
            && !NESTED.contains(&&*field.rust_type)
            && let Some(Declaration::Struct(_, inner)) = declarations.get(&field.rust_type)
        {
            wire.extend(wire_fields(declarations, owner, inner));
            continue;
        }
        let bare = field
            .rust_type
            .strip_prefix("Option<")
            .and_then(|rest| rest.strip_suffix('>'));
        let wire_type = match (owner, &*field.name) {
            // Kept as text, since only the matchmaker looks into them.
            ("queue.join", "properties" | "query") => WireType::Object,
            _ => wire_type(declarations, bare.unwrap_or(&field.rust_type)),
        };
        wire.push(WireField {
            name: wire_name(owner, &field.name),
            wire_type,
            is_option: bare.is_some(),
            doc: field.doc.clone(),
        });
    }
    wire
}

fn wire_type(declarations: &Declarations, rust_type: &str) -> WireType {
    let item = |rust_type| Box::new(wire_type(declarations, rust_type));
    match rust_type {
        "String" | "Arc<str>" => WireType::Text,
        "u32" | "u64" | "i64" | "Seat" => WireType::Integer,
        "f64" => WireType::Number,
        "bool" => WireType::Boolean,
        "Payload" | "PayloadOut" | "JsonText" | "Bytes" => WireType::Payload,
        "ErrorCode" => WireType::ErrorCode,
        "MatchId" | "PlayerId" | "SessionId" | "TicketId" | "PartyId" => WireType::Id,
        "serde_json::Map<String,serde_json::Value>" => WireType::Object,
        "Vec<(String,String)>" => WireType::MapOf(item("String")),
        "Vec<(String,u32)>" | "Vec<(String,u64)>" | "Vec<(String,i64)>" => WireType::MapOf(item("u64")),
        boxed if boxed.starts_with("Box<") => wire_type(declarations, &boxed[4..boxed.len() - 1]),
        list if list.starts_with("Vec<") => WireType::ListOf(item(&list[4..list.len() - 1])),
        name => match declarations.get(name) {
            Some(Declaration::Struct(..)) => WireType::Described(name.into()),
            Some(Declaration::Enum(variants)) => {
                WireType::OneOf(variants.iter().map(|variant| snake(&variant.name)).collect())
            }
            None => panic!("{name} has no name for authors of clients"),
        },
    }
}

/// Splits a name such as `MatchJoined` into its family in lower case and the rest.
fn split(name: &str) -> (String, &str) {
    let end = name[1..].find(char::is_uppercase).map_or(name.len(), |at| at + 1);
    (name[..end].to_lowercase(), &name[end..])
}

fn snake(name: &str) -> String {
    let mut snake = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && !snake.is_empty() {
            snake.push('_');
        }
        snake.extend(letter.to_lowercase());
    }
    snake
}

fn last_of(path: &str) -> &str {
    path.rsplit("::").next().unwrap_or(path)
}
