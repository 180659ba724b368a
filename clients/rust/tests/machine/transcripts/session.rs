//! Replays the session's transcripts, translating between their format and this client's state machine. Here request ids count down from
//! -1, events are typed, and the driver asks which sockets are still in use.

use rookery_client::machine::{
    CallId, Effect, Input, Joined, MatchEvent, Message, Over, Places, PlayerInfo, SeatId, Session, SocketId, tree_of,
};
use rookery_client::{Code, Error, Payload};
use rookery_protocol::ErrorCode;
use rookery_protocol::client::{PayloadCodec, Tree};
use serde_json::{Value, json};

use super::{bytes_of, compare, list, replay_all, text, write_bytes};

#[test]
fn the_session_does_what_its_transcripts_say() {
    let steps = replay_all("session", Replay::new, Replay::step);
    assert!(steps > 1000, "{steps} steps");
}

struct Replay {
    session: Session,
    /// The second socket, while there is one, and its URL.
    branch: Option<(SocketId, String)>,
}

impl Replay {
    fn new(transcript: &Value) -> Self {
        let mut places = Places::new(&text(&transcript["url"])).unwrap();
        places.learn(&list(&transcript["nodes"]).iter().map(text).collect::<Vec<_>>(), 0.0);
        let seed = transcript["seed"].as_u64().unwrap().try_into().unwrap();
        Self {
            session: Session::new(places, seed).with_shortcuts().with_clock(),
            branch: None,
        }
    }

    fn step(&mut self, step: &Value) -> Result<(), String> {
        let before = self.session.socket();
        let now = step["at"].as_u64().unwrap();
        let effects = match read_input(&step["in"]) {
            Input::Leave { seat, call } if step["in"]["detach"] == true => self.session.detach(now, seat, call),
            input => self.session.step(now, input),
        };
        let mut got = Vec::new();
        if let Some((branch, url)) = self.branch.take_if(|(branch, _)| *branch == self.session.socket()) {
            let switched = json!([self.session.has_socket(before), self.session.places().current()]);
            compare("the first socket's use, and the place", &switched, &json!([false, url]))?;
            got.push(json!({"do": "switch", "socket": branch.0}));
        } else if let Some((branch, _)) = self.branch.take_if(|(branch, _)| !self.session.has_socket(*branch)) {
            got.push(json!({"do": "close", "socket": branch.0}));
        }
        got.extend(effects.into_iter().map(|effect| self.write_effect(effect, before)));
        let expected = list(&step["out"]).iter().cloned().map(as_typed).collect();
        compare("the effects", &got.into(), &expected)?;
        if let Some(offset) = step.get("offset") {
            compare("the clock's offset", &json!(self.session.clock_offset()), offset)?;
        }
        compare("the next wake", &json!(self.session.next_wake()), &step["wake"])?;
        compare(
            "the probes",
            &json!(self.session.probes()),
            &list(&step["probes"]).into(),
        )
    }

    /// Converts an effect to its form in a transcript. `before` is the socket that carried the session before the step.
    fn write_effect(&mut self, effect: Effect, before: SocketId) -> Value {
        match effect {
            Effect::Connect { socket, url } if socket == self.session.socket() => {
                json!({"do": "connect", "socket": socket.0, "url": url})
            }
            Effect::Connect { socket, url } => {
                self.branch = Some((socket, url.clone()));
                json!({"do": "branch", "socket": socket.0, "url": url})
            }
            Effect::Say { socket, message } => {
                json!({"do": "say", "socket": socket.0, "message": write_message(message)})
            }
            Effect::Close => json!({"do": "close", "socket": before.0}),
            Effect::Renew => json!({"do": "renew"}),
            Effect::Answered { call, answer } => {
                json!({"do": "answer", "call": call.0, "answer": write_message(answer)})
            }
            Effect::Joined { call, seat, joined } => {
                json!({"do": "answer", "call": call.0, "seat": seat.0, "answer": write_joined(&joined)})
            }
            Effect::Done(call) => json!({"do": "answer", "call": call.0, "answer": null}),
            Effect::Refused { call, error } => json!({"do": "refuse", "call": call.0, "refusal": write_error(&error)}),
            Effect::Link { state, why } => {
                let link = json!({"do": "link", "state": format!("{state:?}").to_lowercase()});
                with(link, "why", why.as_ref().map(write_error))
            }
            Effect::Match { seat, event } => json!({"do": "match", "seat": seat.0, "event": write_event(event)}),
            Effect::Push(mut message) => {
                if message.kind == "error" {
                    message.fields.remove("message");
                }
                json!({"do": "push", "message": write_message(message)})
            }
        }
    }
}

fn read_input(input: &Value) -> Input {
    let number = |field: &str| input[field].as_u64().unwrap();
    let socket = || SocketId(number("socket"));
    let (call, seat) = (|| CallId(number("call")), || SeatId(number("seat")));
    let data = || Payload::from(read_tree(&input["data"]));
    match input["type"].as_str().unwrap() {
        "start" => Input::Start,
        "stop" => Input::Stop,
        "hint" => Input::Hint,
        "wake" => Input::Wake,
        "token" => Input::Token(input["token"].as_str().map(str::to_owned)),
        "signed_out" => Input::SignedOut(read_error(&input["refusal"])),
        "connected" => Input::Connected(socket()),
        "reached" => Input::Reached {
            url: text(&input["url"]),
        },
        "heard" => Input::Heard(socket(), read_message(&input["message"])),
        "too_large" => Input::TooLarge(-input["id"].as_i64().unwrap()),
        "closed" => Input::Closed {
            socket: socket(),
            code: number("code").try_into().unwrap(),
            reason: text(&input["reason"]),
        },
        "request" => Input::Request {
            call: call(),
            message: read_message(&input["message"]),
        },
        "cancel" => Input::Cancel(call()),
        "send" => Input::Send {
            seat: seat(),
            call: call(),
            data: data(),
        },
        "latest" => Input::Latest {
            seat: seat(),
            name: text(&input["name"]),
            data: data(),
        },
        "leave" => Input::Leave {
            seat: seat(),
            call: call(),
        },
        other => panic!("the replay does not know the input {other}"),
    }
}

fn read_error(refusal: &Value) -> Error {
    Error {
        code: Code::Server(ErrorCode::parse(&text(&refusal["code"])).unwrap()),
        message: text(&refusal["message"]),
        details: refusal["details"].as_object().unwrap().clone(),
    }
}

fn read_message(message: &Value) -> Message {
    let mut message = Message::try_from(read_tree(message)).unwrap();
    message.id = message.id.map(|id| -id);
    message
}

fn read_tree(value: &Value) -> Tree {
    match (value, bytes_of(value)) {
        (_, Some(bytes)) => Tree::Bytes(bytes.into()),
        (Value::Object(fields), None) => Tree::Map(
            fields
                .iter()
                .map(|(name, field)| (name.clone(), read_tree(field)))
                .collect(),
        ),
        (other, None) => tree_of(other.clone()),
    }
}

fn write_message(mut message: Message) -> Value {
    message.id = message.id.map(|id| -id);
    if let ("match.abort", Some(Tree::Int(request))) = (message.kind.as_str(), message.fields.get_mut("request")) {
        *request = -*request;
    }
    let mut written = Value::from(message.clone());
    for (name, field) in message.fields {
        written[name] = write_payload(field.into());
    }
    written
}

fn write_payload(payload: Payload) -> Value {
    match payload {
        Payload::Json(value) => value,
        Payload::Binary(bytes) => write_bytes(&bytes),
    }
}

fn write_error(error: &Error) -> Value {
    json!({"code": error.code.as_str(), "details": error.details})
}

fn write_players(players: &[PlayerInfo]) -> Value {
    let write = |it: &PlayerInfo| json!({"seat": it.seat, "player": it.player, "name": it.name, "role": it.role});
    players.iter().map(write).collect()
}

fn write_joined(joined: &Joined) -> Value {
    let codec = match joined.codec {
        PayloadCodec::Json => "json",
        PayloadCodec::Binary => "binary",
    };
    json!({
        "match": joined.target, "module": joined.module, "seat": joined.seat, "seq": joined.seq, "n": joined.n, "at": joined.at,
        "players": write_players(&joined.players), "codec": codec, "tick_hz": joined.tick_hz, "rejoined": joined.rejoined,
    })
}

fn write_event(event: MatchEvent) -> Value {
    match event {
        MatchEvent::Seated(joined) => json!({"is": "seated", "joined": write_joined(&joined)}),
        MatchEvent::Moved(joined) => json!({"is": "moved", "joined": write_joined(&joined)}),
        MatchEvent::Data { data, seq, at } => json!({"is": "data", "data": write_payload(data), "seq": seq, "at": at}),
        MatchEvent::Value { key, value, at } => {
            let event = json!({"is": "value", "key": key, "isRemoved": value.is_none()});
            with(
                with(event, "value", value.map(write_payload)),
                "at",
                at.map(Value::from),
            )
        }
        MatchEvent::Players(change) => {
            let left = change
                .left
                .iter()
                .map(|(seat, reason)| json!({"seat": seat, "reason": reason}));
            let (joined, left) = (write_players(&change.joined), left.collect::<Value>());
            json!({"is": "players", "change": {"joined": joined, "left": left, "away": change.away, "back": change.back}})
        }
        MatchEvent::Waiting(why) => json!({"is": "waiting", "why": why}),
        MatchEvent::Reset { players } => with(json!({"is": "reset"}), "players", players.as_deref().map(write_players)),
        MatchEvent::Over(over) => {
            let (why, result) = match over {
                Over::Ended(result) => ("ended", write_payload(result)),
                Over::Failed(reason) => ("failed", reason.into()),
                Over::Lost => ("lost", Value::Null),
                Over::Kicked(reason) => ("kicked", reason.into()),
                Over::Replaced => ("replaced", "replaced".into()),
                Over::Refused(error) => ("refused", write_error(&error)),
                Over::Left => ("left", Value::Null),
            };
            json!({"is": "over", "why": why, "result": result})
        }
    }
}

fn with(mut object: Value, name: &str, field: Option<Value>) -> Value {
    if let Some(field) = field {
        object[name] = field;
    }
    object
}

/// Removes from a transcript's effect the fields that this client's types do not have.
fn as_typed(mut effect: Value) -> Value {
    let mut remove = |path: &str, names: &[&str]| {
        if let Some(Value::Object(fields)) = effect.pointer_mut(path) {
            fields.retain(|name, _| !names.contains(&name.as_str()));
        }
    };
    remove("/event/change", &["type", "match", "seq"]);
    // The driver knows the limit of frames, not the machine.
    remove("/refusal/details", &["max"]);
    if effect["do"] == "push" {
        effect["message"].as_object_mut().unwrap().remove("id");
    }
    for path in ["/answer", "/event/joined"] {
        if let Some(Value::Object(joined)) = effect.pointer_mut(path).filter(|it| it.get("codec").is_some()) {
            joined.retain(|name, _| !matches!(name.as_str(), "type" | "id" | "to"));
            joined.entry("rejoined").or_insert(false.into());
        }
    }
    effect
}
