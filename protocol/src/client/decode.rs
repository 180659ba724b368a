//! Reads clients' frames. One pass finds where the known fields are, in any order, without parsing their values. Then `type` decides which fields are
//! parsed, and as what. Payloads stay slices of the frame. Unknown fields are ignored; a repeated field is an error.

use base64::Engine;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use bytes::Bytes;

use super::fault::Fault;
use super::matches::JoinRole;
use super::payload::{Encoding, Payload, PayloadCodec};
use super::request::{Envelope, Request};
use super::session::{Resume, SessionOpen};
use super::text;
use super::value::Value;
use crate::error::{ErrorCode, Refusal};

mod backend;
mod services;
mod watch;

/// The longest password of a room.
const PASSWORD_BYTES_MAX: usize = 256;

/// A frame that could not be decoded as a request. It had no effect, and the connection may stay open.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
#[error("{code}: {message}")]
pub struct BadFrame {
    /// The request's `id`, if it could be read from the malformed frame.
    pub id: Option<i64>,
    /// `bad_message`, or `unknown_type` for a well-formed frame of a type that this version does not know.
    pub code: ErrorCode,
    pub message: String,
}

impl BadFrame {
    /// Converts the error to the refusal that answers the frame. The caller passes the frame's `id` separately.
    pub fn into_refusal(self) -> Refusal {
        Refusal::new(self.code, self.message)
    }

    fn bad(id: Option<i64>, fault: Fault) -> Self {
        Self {
            id,
            code: ErrorCode::BadMessage,
            message: fault.into_message(),
        }
    }
}

/// Decodes one frame into a request. The caller must have checked the frame's size. Whatever the frame contains, this allocates at most a
/// few times that size.
///
/// Text that was cut in the middle of a character is accepted. The partial character becomes U+FFFD, in payloads too.
pub fn decode(encoding: Encoding, frame: &Bytes) -> Result<Envelope, BadFrame> {
    let message = Value::of_frame(encoding, frame);
    let Ok(Value::Json(text)) = message else {
        return read(message, frame);
    };
    let request = match text::mended_json(text).map(Bytes::from) {
        Some(mended) => read(Value::of_frame(encoding, &mended), &mended),
        None => read(message, frame),
    };
    request.map_err(|bad| refusal_of_reserved_key(text).unwrap_or(bad))
}

/// The refusal of a JSON frame that has [`BadPayload::ReservedKey`]. Reading stops at that key, so the `id` is looked up again: a client
/// waits for the answer that carries it.
#[cold]
fn refusal_of_reserved_key(frame: &str) -> Option<BadFrame> {
    #[derive(serde::Deserialize)]
    struct Head {
        id: Option<i64>,
    }
    has_reserved_key(frame.as_bytes()).then(|| {
        let id = serde_json::from_str(frame).ok().and_then(|head: Head| head.id);
        BadFrame::bad(id, Fault::new(BadPayload::ReservedKey.to_string()))
    })
}

fn read(message: Result<Value<'_>, Fault>, frame: &Bytes) -> Result<Envelope, BadFrame> {
    let mut fields = Fields { values: [None; FIELDS] };
    let read = message.and_then(|map| map.entries("the message", |key, value| fields.put(&key, value)));
    let (id, id_read) = match fields.get(Field::Id).map(|id| id.signed("id")).transpose() {
        Ok(id) => (id, Ok(())),
        Err(fault) => (None, Err(fault)),
    };
    read.and(id_read).map_err(|fault| BadFrame::bad(id, fault))?;
    let kind = fields.need(Field::Type).and_then(|kind| kind.text(Field::Type.name()));
    let kind = kind.map_err(|fault| BadFrame::bad(id, fault))?;
    match fields.request(&kind, frame).map_err(|fault| BadFrame::bad(id, fault))? {
        Some(request) => Ok(Envelope { id, request }),
        None => {
            let message = format!("no message is called `{}`", kind.chars().take(64).collect::<String>());
            Err(BadFrame {
                id,
                code: ErrorCode::UnknownType,
                message,
            })
        }
    }
}

macro_rules! fields {
    ($($name:ident = $text:literal,)*) => {
        /// The field names that are known in any of the request types.
        #[derive(Debug, Clone, Copy)]
        enum Field {
            $($name,)*
        }

        const FIELDS: usize = [$($text),*].len();

        impl Field {
            fn of(key: &str) -> Option<Self> {
                match key {
                    $($text => Some(Self::$name),)*
                    _ => None,
                }
            }

            fn name(self) -> &'static str {
                match self {
                    $(Self::$name => $text,)*
                }
            }
        }
    };
}

fields! {
    Type = "type",
    Id = "id",
    Match = "match",
    Data = "data",
    N = "n",
    Token = "token",
    Resume = "resume",
    State = "state",
    Via = "via",
    Datagrams = "datagrams",
    T = "t",
    Module = "module",
    Params = "params",
    Private = "private",
    Name = "name",
    Label = "label",
    Ctx = "ctx",
    Limit = "limit",
    Cursor = "cursor",
    Shared = "shared",
    Role = "role",
    Since = "since",
    Queue = "queue",
    Properties = "properties",
    Query = "query",
    Party = "party",
    Ticket = "ticket",
    Code = "code",
    Player = "player",
    Players = "players",
    Channel = "channel",
    Text = "text",
    Before = "before",
    Status = "status",
    Collection = "collection",
    Key = "key",
    Value = "value",
    Version = "version",
    World = "world",
    Zone = "zone",
    Function = "function",
    Fresh = "fresh",
    Board = "board",
    Bucket = "bucket",
    Period = "period",
    Kind = "kind",
    Group = "group",
    Open = "open",
    MaxMembers = "max_members",
    After = "after",
    Number = "number",
    Rtt = "rtt",
    Password = "password",
    Joinable = "joinable",
    Request = "request",
    Seat = "seat",
    From = "from",
    Until = "until",
}

/// The known fields of a frame, not parsed yet.
#[derive(Debug)]
struct Fields<'a> {
    values: [Option<Value<'a>>; FIELDS],
}

impl<'a> Fields<'a> {
    fn put(&mut self, key: &str, value: Value<'a>) -> Result<(), Fault> {
        let Some(field) = Field::of(key) else { return Ok(()) };
        match self.values[field as usize].replace(value) {
            None => Ok(()),
            Some(_) => Err(Fault::new(format!("`{key}` is there twice"))),
        }
    }

    /// The field, if it is there and not null. Some clients' languages write null for a field that is absent.
    fn get(&self, field: Field) -> Option<Value<'a>> {
        self.values[field as usize].filter(|value| !value.is_null())
    }

    fn need(&self, field: Field) -> Result<Value<'a>, Fault> {
        self.get(field)
            .ok_or_else(|| Fault::new(format!("`{}` is missing", field.name())))
    }

    fn text(&self, field: Field) -> Result<String, Fault> {
        Ok(self.need(field)?.text(field.name())?.into_owned())
    }

    fn maybe_text(&self, field: Field) -> Result<Option<String>, Fault> {
        self.get(field)
            .map(|value| value.text(field.name()).map(Into::into))
            .transpose()
    }

    fn maybe_unsigned(&self, field: Field) -> Result<Option<u64>, Fault> {
        self.get(field).map(|value| value.unsigned(field.name())).transpose()
    }

    fn maybe_boolean(&self, field: Field) -> Result<Option<bool>, Fault> {
        self.get(field).map(|value| value.boolean(field.name())).transpose()
    }

    fn flag(&self, field: Field) -> Result<bool, Fault> {
        Ok(self.maybe_boolean(field)?.unwrap_or(false))
    }

    /// Reads the `password` field. An empty password counts as none, like a form field that was left blank.
    fn password(&self) -> Result<Option<String>, Fault> {
        match self.maybe_text(Field::Password)? {
            Some(long) if long.len() > PASSWORD_BYTES_MAX => Err(Fault::new(format!(
                "`password` has more than {PASSWORD_BYTES_MAX} bytes"
            ))),
            password => Ok(password.filter(|password| !password.is_empty())),
        }
    }

    /// An optional payload. Null means that it is absent.
    fn maybe_payload(&self, field: Field, frame: &Bytes) -> Result<Payload, Fault> {
        match self.get(field) {
            Some(value) => value.payload(field.name(), frame),
            None => Ok(Payload::Absent),
        }
    }

    /// Reads a required payload. In a JSON frame, `null` counts as a payload like any other value.
    fn payload(&self, field: Field, frame: &Bytes) -> Result<Payload, Fault> {
        match self.values[field as usize] {
            Some(value) => value.payload(field.name(), frame),
            None => Ok(Payload::Absent),
        }
    }

    fn label(&self) -> Result<Vec<(String, String)>, Fault> {
        let mut label: Vec<(String, String)> = Vec::new();
        let Some(map) = self.get(Field::Label) else {
            return Ok(label);
        };
        map.entries("label", |key, value| {
            let text = (value.boolean("label").map(|flag| flag.to_string()))
                .or_else(|_| value.number("label").map(|number| number.to_string()))
                .or_else(|_| value.text("label").map(Into::into))?;
            label.push((key.into_owned(), text));
            Ok(())
        })?;
        refuse_repeats("label", &label)?;
        Ok(label)
    }

    /// Parses the fields as a request of type `kind`. Returns `None` for an unknown type.
    fn request(&self, kind: &str, frame: &Bytes) -> Result<Option<Request>, Fault> {
        Ok(Some(match kind {
            "match.send" => self.match_send(frame)?,
            "match.join" => Request::MatchJoin {
                target: self.text(Field::Match)?,
                ctx: self.maybe_payload(Field::Ctx, frame)?,
                role: self.role()?,
                since: self.maybe_unsigned(Field::Since)?,
                password: self.password()?,
            },
            "match.abort" => Request::MatchAbort {
                request: self.need(Field::Request)?.signed("request")?,
            },
            "match.leave" => Request::MatchLeave {
                target: self.text(Field::Match)?,
            },
            "match.detach" => Request::MatchDetach {
                target: self.text(Field::Match)?,
            },
            "match.mine" => Request::MatchMine {
                module: self.maybe_text(Field::Module)?,
                limit: self.limit()?,
                cursor: self.maybe_text(Field::Cursor)?,
            },
            "match.create" => Request::MatchCreate {
                module: self.text(Field::Module)?,
                params: self.maybe_payload(Field::Params, frame)?,
                private: self.flag(Field::Private)?,
                name: self.maybe_text(Field::Name)?,
                code: self.flag(Field::Code)?,
                password: self.password()?,
            },
            "match.quick" => Request::MatchQuick {
                module: self.text(Field::Module)?,
                label: self.label()?,
                params: self.maybe_payload(Field::Params, frame)?,
                ctx: self.maybe_payload(Field::Ctx, frame)?,
                resume: self.flag(Field::Resume)?,
            },
            "match.list" => Request::MatchList {
                module: self.maybe_text(Field::Module)?,
                label: self.label()?,
                limit: self.limit()?,
                cursor: self.maybe_text(Field::Cursor)?,
                shared: self.flag(Field::Shared)?,
                joinable: self.maybe_boolean(Field::Joinable)?,
            },
            "session.open" => Request::SessionOpen(self.session_open()?),
            "session.ping" => Request::SessionPing {
                t: self.get(Field::T).map(|value| value.number("t")).transpose()?,
            },
            "session.close" => Request::SessionClose,
            _ => return self.service_request(kind, frame),
        }))
    }

    fn match_send(&self, frame: &Bytes) -> Result<Request, Fault> {
        let target = self.text(Field::Match)?;
        let data = self.payload(Field::Data, frame)?;
        if data == Payload::Absent {
            return Err(Fault::fixed("`data` is missing"));
        }
        let n = self.maybe_unsigned(Field::N)?;
        if n == Some(0) {
            return Err(Fault::fixed("`n` starts at 1"));
        }
        Ok(Request::MatchSend { target, data, n })
    }

    fn role(&self) -> Result<JoinRole, Fault> {
        match self
            .get(Field::Role)
            .map(|value| value.text("role"))
            .transpose()?
            .as_deref()
        {
            None | Some("player") => Ok(JoinRole::Player),
            Some("spectator") => Ok(JoinRole::Spectator),
            Some(_) => Err(Fault::fixed("`role` must be `player` or `spectator`")),
        }
    }

    fn limit(&self) -> Result<Option<u32>, Fault> {
        let limit = self.maybe_unsigned(Field::Limit)?;
        // Every list has a lower limit than this.
        Ok(limit.map(|limit| u32::try_from(limit).unwrap_or(u32::MAX)))
    }

    fn session_open(&self) -> Result<SessionOpen, Fault> {
        let resume = self.get(Field::Resume).map(resume).transpose()?;
        Ok(SessionOpen {
            token: self.maybe_text(Field::Token)?,
            resume,
            state: self.maybe_unsigned(Field::State)?.unwrap_or(0),
            via: self.maybe_text(Field::Via)?,
            datagrams: self.maybe_unsigned(Field::Datagrams)?.unwrap_or(0),
        })
    }
}

fn resume(map: Value<'_>) -> Result<Resume, Fault> {
    let mut token = None;
    let mut matches = Vec::new();
    let mut channels = Vec::new();
    let mut last = 0;
    let mut unconfirmed = Vec::new();
    map.entries("resume", |key, value| {
        if value.is_null() {
            return Ok(());
        }
        match &*key {
            "token" => token = Some(value.text("resume.token")?.into_owned()),
            "matches" => matches = positions("resume.matches", value)?,
            "channels" => channels = positions("resume.channels", value)?,
            "unconfirmed" => unconfirmed = positions("resume.unconfirmed", value)?,
            "last" => last = value.unsigned("resume.last")?,
            _ => {}
        }
        Ok(())
    })?;
    let token = token.ok_or(Fault::fixed("`resume.token` is missing"))?;
    Ok(Resume {
        token,
        matches,
        channels,
        last,
        unconfirmed,
    })
}

fn positions(field: &'static str, map: Value<'_>) -> Result<Vec<(String, u64)>, Fault> {
    let mut positions = Vec::new();
    map.entries(field, |key, value| {
        positions.push((key.into_owned(), value.unsigned(field)?));
        Ok(())
    })?;
    refuse_repeats(field, &positions)?;
    Ok(positions)
}

/// Fails if `pairs` has a duplicate key. It sorts the keys instead of comparing each pair, because a frame can hold thousands.
fn refuse_repeats<V>(field: &str, pairs: &[(String, V)]) -> Result<(), Fault> {
    let mut keys: Vec<&str> = pairs.iter().map(|(key, _)| key.as_str()).collect();
    keys.sort_unstable();
    match keys.windows(2).find(|pair| pair[0] == pair[1]) {
        Some(pair) => Err(Fault::new(format!("`{}` is twice in `{field}`", pair[0]))),
        None => Ok(()),
    }
}

/// The error for a payload that is not valid for its module's codec.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BadPayload {
    /// The module's codec is `binary`, and the payload of the JSON frame is not a string of base64.
    #[error("the payload of a binary module must be one base64 string")]
    NotBase64,
    /// The module's codec is `json`, and the payload of the MessagePack frame is not one JSON text.
    #[error("the payload of a json module must be one JSON text")]
    NotJson,
    /// An object in the JSON begins with a key that serde_json reserves. It would not read such an object as it was written, and refuses
    /// to pass it on (RUSTSEC-2026-0650).
    #[error("no JSON object may begin with the key `$serde_json::private::RawValue`")]
    ReservedKey,
    /// A number such as `1e999`, which a script would read as infinity.
    #[error("a number is too large to be finite")]
    InfiniteNumber,
}

/// The base64 codec for payloads. It accepts input with or without padding, since clients write both.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

impl Payload {
    /// Returns the bytes that a module with this codec gets. A payload that is absent has no bytes.
    pub fn into_bytes(self, codec: PayloadCodec) -> Result<Bytes, BadPayload> {
        match (self, codec) {
            (Self::Absent, _) => Ok(Bytes::new()),
            (Self::Json(text) | Self::Raw(text), PayloadCodec::Json) if has_infinite_number(&text) => {
                Err(BadPayload::InfiniteNumber)
            }
            (Self::Json(text), PayloadCodec::Json) => Ok(text),
            (Self::Json(text), PayloadCodec::Binary) => {
                let text: std::borrow::Cow<'_, str> = std::str::from_utf8(&text)
                    .map_err(|_| BadPayload::NotBase64)
                    .and_then(|text| Value::Json(text).text("data").map_err(|_| BadPayload::NotBase64))?;
                BASE64
                    .decode(text.as_bytes())
                    .map(Bytes::from)
                    .map_err(|_| BadPayload::NotBase64)
            }
            (Self::Raw(bytes), PayloadCodec::Json) => {
                let text = json_text(&bytes)?;
                Ok(text::mended_json(text).map_or_else(|| bytes.clone(), Bytes::from))
            }
            (Self::Raw(bytes), PayloadCodec::Binary) => Ok(bytes),
        }
    }
}

/// Returns whether the bytes are exactly one JSON text, with or without spaces around it, and without [`BadPayload::ReservedKey`]. Nested
/// values take no stack.
pub fn is_json_text(bytes: &[u8]) -> bool {
    json_text(bytes).is_ok()
}

/// Returns whether the bytes are JSON that has [`BadPayload::ReservedKey`].
pub fn has_reserved_key(bytes: &[u8]) -> bool {
    json_text(bytes) == Err(BadPayload::ReservedKey)
}

/// Returns whether a JSON text has [`BadPayload::InfiniteNumber`].
pub fn has_infinite_number(json: &[u8]) -> bool {
    let mut at = 0;
    while let Some(byte) = json.get(at) {
        let start = at;
        at += 1;
        if *byte == b'"' {
            while let Some(&byte) = json.get(at) {
                at += 1 + usize::from(byte == b'\\');
                if byte == b'"' {
                    break;
                }
            }
        } else if byte.is_ascii_digit() {
            let mut has_exponent = false;
            while let Some(byte @ (b'0'..=b'9' | b'.' | b'+' | b'-' | b'e' | b'E')) = json.get(at) {
                has_exponent |= byte.is_ascii_alphabetic();
                at += 1;
            }
            let number = || String::from_utf8_lossy(&json[start..at]).parse();
            if (has_exponent || at - start > f64::MAX_10_EXP as usize) && number() == Ok(f64::INFINITY) {
                return true;
            }
        }
    }
    false
}

fn json_text(bytes: &[u8]) -> Result<&str, BadPayload> {
    let text = std::str::from_utf8(bytes).map_err(|_| BadPayload::NotJson)?;
    match serde_json::from_str::<&serde_json::value::RawValue>(text) {
        Ok(_) => Ok(text),
        // Every other fault of a raw value is one of syntax.
        Err(error) if error.is_data() => Err(BadPayload::ReservedKey),
        Err(_) => Err(BadPayload::NotJson),
    }
}

#[cfg(test)]
mod tests;
