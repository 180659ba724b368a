//! The example conversations of the protocol reference, one for each message family. Requests go through the real decoder and messages
//! through the real encoder, so the examples cannot become wrong.

use std::fmt::Write as _;

use bytes::Bytes;
use rookery_protocol::client::{
    ChannelMessage, ChatLine, Encoding, MatchJoined, MatchedPlayer, PartyState, PayloadCodec, PayloadOut, PlayerInfo,
    PlayerPresence, PresenceMessage, QueueMessage, ResumedMatch, Role, ServerMessage, StorageMessage, TicketState,
    WatchMessage, WorldMessage, WorldState, ZoneState, decode,
};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::{MatchId, PartyId, PlayerId, SessionId, TicketId};

use super::page::FAMILIES;

mod backend;

/// When the conversations take place, in Unix milliseconds.
const NOW: u64 = 1_790_000_000_000;

#[allow(clippy::large_enum_variant, reason = "a page has a few dozen lines")]
pub(crate) enum Line {
    Client(String),
    Node(Option<i64>, ServerMessage),
}

use Line::{Client, Node};

fn client(frame: &str) -> Line {
    Client(frame.into())
}

/// Renders a conversation as an indented code block. Asserts that each request decodes.
fn shown(lines: &[Line]) -> String {
    let mut text = String::new();
    for line in lines {
        let _ = match line {
            Client(frame) => {
                let read = decode(Encoding::Json, &Bytes::copy_from_slice(frame.as_bytes()));
                assert!(read.is_ok(), "{frame}: {read:?}");
                writeln!(text, "    → {frame}")
            }
            Node(id, message) => {
                let frame = message.encode(*id, Encoding::Json);
                writeln!(text, "    ← {}", std::str::from_utf8(&frame).unwrap())
            }
        };
    }
    text
}

pub(crate) fn first() -> String {
    shown(&first_lines())
}

/// All example conversations of the protocol reference.
pub(crate) fn all() -> Vec<Vec<Line>> {
    let families = FAMILIES.map(|(prefixes, _)| family_lines(prefixes[0]).1);
    families.into_iter().chain([first_lines()]).collect()
}

/// Renders the example conversation of a message family, with its introductory sentence.
pub(crate) fn of(family: &str) -> String {
    let (about, lines) = family_lines(family);
    format!("{about}\n\n{}", shown(&lines))
}

fn ana() -> PlayerId {
    PlayerId::from_parts(NOW, 1)
}

fn ben() -> PlayerId {
    PlayerId::from_parts(NOW, 2)
}

fn game(number: u128) -> MatchId {
    MatchId::from_parts(NOW, number)
}

fn json(text: &'static str) -> PayloadOut {
    PayloadOut {
        codec: PayloadCodec::Json,
        bytes: Bytes::from_static(text.as_bytes()),
    }
}

fn player(seat: u32, id: PlayerId, name: &str) -> PlayerInfo {
    PlayerInfo {
        seat,
        player: id.to_string(),
        name: name.into(),
        role: Role::Player,
    }
}

fn joined(target: MatchId, module: &str, seat: u32, players: Vec<PlayerInfo>) -> MatchJoined {
    MatchJoined {
        target,
        module: module.into(),
        seat,
        seq: 1,
        n: 0,
        at: 0,
        players,
        codec: PayloadCodec::Json,
        tick_hz: 0,
        rejoined: false,
        synced: false,
        lasting: false,
    }
}

fn opened(matches: Vec<ResumedMatch>) -> ServerMessage {
    ServerMessage::SessionOpened {
        session: SessionId::from_parts(NOW, 3),
        player: ana(),
        node: "rook-1".into(),
        nodes: vec!["http://127.0.0.1:7700".into(), "http://127.0.0.1:7710".into()],
        resume_token: "cmVz…".into(),
        resumed: !matches.is_empty(),
        matches,
        gone: Vec::new(),
        grace_ms: 15_000,
        heartbeat_ms: 15_000,
        frame_max: Some(65_536),
        datagrams: None,
        now: Some(NOW),
        revision: Some(1),
    }
}

fn data(target: MatchId, seq: u64, at: u64, text: &'static str) -> Line {
    let message = ServerMessage::MatchData {
        target,
        seq,
        at,
        data: Some(json(text)),
        key: None,
        removed: false,
    };
    Node(None, message)
}

fn first_lines() -> Vec<Line> {
    let target = game(10);
    vec![
        client(r#"{"type":"session.open","id":1,"token":"eyJh…"}"#),
        Node(Some(1), opened(Vec::new())),
        client(r#"{"type":"match.quick","id":2,"module":"guess"}"#),
        Node(
            Some(2),
            ServerMessage::MatchJoined(joined(target, "guess", 1, vec![player(1, ana(), "Ana")])),
        ),
        data(target, 3, 0, r#"{"welcome":"Ana"}"#),
        Client(format!(r#"{{"type":"match.send","match":"{target}","n":1,"data":50}}"#)),
        Node(None, ServerMessage::MatchAck { target, n: 1, seq: 4 }),
        data(target, 4, 1_502, r#"{"higher":false}"#),
    ]
}

fn family_lines(family: &str) -> (&'static str, Vec<Line>) {
    match family {
        "session" => (
            "Ana's connection broke. She opens a session on another node, hears what she missed, and goes on:",
            sessions(),
        ),
        "match" => (
            "Ana creates a match and joins it by its name. Ben joins it too, and wins:",
            matches(),
        ),
        "queue" => ("Ana waits for somebody of her region and about her skill:", queues()),
        "party" => (
            "Ana creates a party, and Ben joins it by its code. Both play in one team:",
            parties(),
        ),
        "channel" => (
            "Ana has read a room up to line 41. Two more lines are there, and she writes the next:",
            chat(),
        ),
        "presence" => ("Ana watches Ben, who comes online a moment later:", presence()),
        "storage" => (
            "Ana's telephone writes a value that her computer has changed meanwhile:",
            storage(),
        ),
        "world" => ("Ana enters a world at its entry, and walks to the next zone:", worlds()),
        "function" => (
            "Ana buys a sword. Her connection breaks before the answer, so she repeats the call on the next one, and pays once:",
            backend::functions(),
        ),
        "leaderboard" => ("Ana looks who has won most often:", backend::leaderboards()),
        "relation" => (
            "Ana invites Ben to be her friend, and he accepts:",
            backend::relations(),
        ),
        "player" => ("Ana changes her name, and looks for Ben:", backend::players()),
        "notification" => (
            "Ana got a gift while she was away. She hears of it when her session opens:",
            backend::notifications(),
        ),
        "module" => ("Ben looks for a mod, and plays it:", backend::modules()),
        "region" => (
            "Ana measures her round trip to each region before she queues:",
            backend::regions(),
        ),
        "watch" => (
            "Ana has got a link, and watches that match from seat 2. Clips follow:",
            watching(),
        ),
        family => panic!("no conversation of {family}"),
    }
}

fn watching() -> Vec<Line> {
    let link = MatchId::from_parts(NOW | 1 << 47, 0x5f3a_91c4_07be_d268_4e1d);
    let joined = WatchMessage::Joined {
        link,
        seat: 2,
        seats: Some(vec![1, 2]),
        delay_ms: 3_000,
    };
    vec![
        Line::Client(format!(r#"{{"type":"watch.join","id":1,"match":"{link}","seat":2}}"#)),
        Line::Node(Some(1), ServerMessage::Watch(joined)),
    ]
}

fn sessions() -> Vec<Line> {
    let target = game(10);
    let resumed = ResumedMatch {
        target,
        seat: 1,
        seq: 4,
        n: 1,
        codec: PayloadCodec::Json,
    };
    vec![
        Client(format!(
            r#"{{"type":"session.open","id":1,"token":"eyJh…","resume":{{"token":"cmVz…","matches":{{"{target}":4}},"channels":{{"room:lobby":16}}}}}}"#
        )),
        Node(Some(1), opened(vec![resumed])),
        data(target, 6, 9_200, r#"{"hint":"It is above 20."}"#),
        Node(None, channel_joined(17)),
        Node(None, line(17, ben(), "Where are you?")),
        Client(format!(r#"{{"type":"match.send","match":"{target}","n":2,"data":31}}"#)),
        Node(None, ServerMessage::MatchAck { target, n: 2, seq: 9 }),
        data(target, 9, 14_300, r#"{"higher":true}"#),
    ]
}

fn matches() -> Vec<Line> {
    let target = game(11);
    vec![
        client(r#"{"type":"match.create","id":1,"module":"duel","name":"ana-and-ben","params":{"health":5}}"#),
        Node(Some(1), ServerMessage::MatchCreated { target, code: None }),
        client(r#"{"type":"match.join","id":2,"match":"ana-and-ben"}"#),
        Node(
            Some(2),
            ServerMessage::MatchJoined(joined(target, "duel", 1, vec![player(1, ana(), "Ana")])),
        ),
        Node(
            None,
            ServerMessage::MatchPlayers {
                target,
                seq: 3,
                joined: vec![player(2, ben(), "Ben")],
                left: Vec::new(),
                away: Vec::new(),
                back: Vec::new(),
            },
        ),
        client(r#"{"type":"match.send","id":3,"match":"ana-and-ben","n":1,"data":{"hit":2}}"#),
        Node(
            Some(3),
            ServerMessage::MatchApplied {
                target,
                n: Some(1),
                data: None,
            },
        ),
        data(target, 5, 2_210, r#"{"health":{"1":0,"2":4}}"#),
        Node(
            None,
            ServerMessage::MatchEnded {
                target,
                result: json(r#"{"winner":2}"#),
                commits: None,
                receipt: None,
            },
        ),
    ]
}

fn queues() -> Vec<Line> {
    let (ticket, target) = (TicketId::from_parts(NOW, 20), game(12));
    let matched = |player, name: &str, team| MatchedPlayer {
        player,
        name: name.into(),
        team,
    };
    vec![
        client(
            r#"{"type":"queue.join","id":1,"queue":"duel","properties":{"region":"eu","skill":1500},"query":{"region":["eu","us"]}}"#,
        ),
        Node(
            Some(1),
            ServerMessage::Queue(QueueMessage::Joined {
                ticket,
                absent: Vec::new(),
            }),
        ),
        Client(format!(r#"{{"type":"queue.status","id":2,"ticket":"{ticket}"}}"#)),
        Node(
            Some(2),
            ServerMessage::Queue(QueueMessage::State {
                ticket,
                queue: "duel".into(),
                state: TicketState::Waiting,
                waited_ms: 1_500,
                estimate_ms: Some(3_000),
            }),
        ),
        Node(
            None,
            ServerMessage::Queue(QueueMessage::Matched {
                ticket,
                target,
                team: 0,
                players: vec![matched(ana(), "Ana", 0), matched(ben(), "Ben", 1)],
            }),
        ),
        Client(format!(r#"{{"type":"match.join","id":3,"match":"{target}"}}"#)),
        Node(
            Some(3),
            ServerMessage::MatchJoined(joined(target, "duel", 1, vec![player(1, ana(), "Ana")])),
        ),
    ]
}

fn parties() -> Vec<Line> {
    let party = |members| {
        ServerMessage::Party(PartyState {
            party: PartyId::from_parts(NOW, 30),
            code: "K7WQ2M".into(),
            leader: ana(),
            members,
        })
    };
    let ticket = TicketId::from_parts(NOW, 21);
    vec![
        client(r#"{"type":"party.create","id":1}"#),
        Node(Some(1), party(vec![ana()])),
        Node(None, party(vec![ana(), ben()])),
        client(r#"{"type":"queue.join","id":2,"queue":"duos","party":"K7WQ2M"}"#),
        Node(
            Some(2),
            ServerMessage::Queue(QueueMessage::Joined {
                ticket,
                absent: Vec::new(),
            }),
        ),
    ]
}

fn channel_joined(last: u64) -> ServerMessage {
    ServerMessage::Channel(ChannelMessage::Joined {
        channel: "room:lobby".into(),
        last,
        members: vec![ana().to_string(), ben().to_string()],
        truncated: false,
    })
}

fn line(message: u64, from: PlayerId, text: &str) -> ServerMessage {
    ServerMessage::Channel(ChannelMessage::Line {
        channel: "room:lobby".into(),
        line: ChatLine {
            message,
            from: from.to_string().into(),
            text: text.into(),
            at: NOW + message * 1_000,
        },
    })
}

fn chat() -> Vec<Line> {
    vec![
        client(r#"{"type":"channel.join","id":1,"channel":"room:lobby","since":41}"#),
        Node(Some(1), channel_joined(43)),
        Node(None, line(42, ben(), "Is anybody here?")),
        Node(None, line(43, ben(), "Hello?")),
        client(r#"{"type":"channel.send","id":2,"channel":"room:lobby","text":"I am."}"#),
        Node(
            Some(2),
            ServerMessage::Channel(ChannelMessage::Sent {
                channel: "room:lobby".into(),
                message: 44,
                at: NOW + 44_000,
            }),
        ),
        Node(None, line(44, ana(), "I am.")),
    ]
}

fn presence() -> Vec<Line> {
    let offline = PlayerPresence {
        player: ben(),
        online: false,
        status: None,
        target: None,
    };
    vec![
        Client(format!(r#"{{"type":"presence.watch","id":1,"players":["{}"]}}"#, ben())),
        Node(
            Some(1),
            ServerMessage::Presence(PresenceMessage::State { players: vec![offline] }),
        ),
        Node(
            None,
            ServerMessage::Presence(PresenceMessage::Changed {
                player: ben(),
                online: true,
                status: None,
            }),
        ),
    ]
}

fn storage() -> Vec<Line> {
    let conflict = Refusal::new(ErrorCode::StorageConflict, "the value is not the expected one").with("version", "3");
    let stored = |version: &str| {
        ServerMessage::Storage(StorageMessage::Stored {
            version: version.into(),
        })
    };
    vec![
        client(
            r#"{"type":"storage.put","id":1,"collection":"settings","key":"keys","value":{"jump":"space"},"version":"2"}"#,
        ),
        Node(Some(1), ServerMessage::Error(conflict)),
        client(
            r#"{"type":"storage.put","id":2,"collection":"settings","key":"keys","value":{"jump":"space"},"version":"3"}"#,
        ),
        Node(Some(2), stored("4")),
    ]
}

fn worlds() -> Vec<Line> {
    let (square, mill) = (game(13), game(14));
    let zone = |zone: &str, target, neighbour: &str| ZoneState {
        zone: zone.into(),
        target: Some(target),
        state: "running".into(),
        players: 1,
        neighbours: vec![neighbour.into()],
    };
    let village = WorldState {
        world: "village".into(),
        online: true,
        why: None,
        zones: vec![zone("mill", mill, "square"), zone("square", square, "mill")],
    };
    vec![
        client(r#"{"type":"world.list","id":1}"#),
        Node(
            Some(1),
            ServerMessage::World(WorldMessage::Listed { worlds: vec![village] }),
        ),
        client(r#"{"type":"world.enter","id":2,"world":"village"}"#),
        Node(
            Some(2),
            ServerMessage::MatchJoined(joined(square, "village", 1, vec![player(1, ana(), "Ana")])),
        ),
        Client(format!(
            r#"{{"type":"match.send","match":"{square}","n":1,"data":{{"walk":"east"}}}}"#
        )),
        Node(
            None,
            ServerMessage::MatchMoved {
                from: square,
                joined: joined(mill, "village", 4, vec![player(4, ana(), "Ana")]),
            },
        ),
    ]
}
