//! Sample messages of a game's backend, for the encoding tests.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::*;
use crate::client::{
    CurrentSeat, FoundPlayer, Group, GroupPage, GroupRole, JsonText, LeaderboardEntry, LeaderboardPage, ListedModule,
    ModuleMessage, Notification, NotificationMessage, NotificationPage, Region, Relation, RelationKind,
    RelationMessage, RelationPage, RelationState, ReservedSeat, WaitingTicket,
};
use crate::peer;

const AT: u64 = 1_700_000_000_003;

/// Sample backend messages: every message at least once, and every optional field both present and absent.
pub(super) fn messages() -> Vec<(&'static str, Option<i64>, ServerMessage)> {
    let (relation, notification) = (ServerMessage::Relation, ServerMessage::Notification);
    let [friend, member] = relations();
    let [gift, plain] = notifications();
    let players = vec![FoundPlayer {
        player: friend.player,
        name: "Zoë".into(),
        registered: true,
    }];
    let counters = vec![("gold".into(), 9_007_199_254_740_991), ("debt".into(), -300)];
    let modules = vec![ListedModule {
        module: "ana.ctf".into(),
        modder: "ana".into(),
        version: "1.2.0".into(),
        title: "Capture the flag".into(),
        author: "Ana".into(),
        description: "Two teams, two flags.".into(),
        players: 6,
    }];
    let regions = vec![Region {
        region: "eu".into(),
        nodes: vec!["wss://a.example.net".into()],
    }];
    vec![
        (
            "function_result",
            Some(7),
            ServerMessage::Function(FunctionMessage::Result {
                data: json_data(r#"{"gold":5}"#),
            }),
        ),
        (
            "counter_listed",
            Some(7),
            ServerMessage::Counter(CounterMessage::Listed { counters }),
        ),
        ("leaderboard_entries", Some(8), ServerMessage::Leaderboard(board())),
        (
            "leaderboard_entries_empty",
            Some(8),
            ServerMessage::Leaderboard(LeaderboardPage::default()),
        ),
        (
            "relation_state",
            Some(9),
            relation(RelationMessage::State { relation: friend }),
        ),
        (
            "relation_changed",
            None,
            relation(RelationMessage::Changed { relation: member }),
        ),
        (
            "relation_listed",
            Some(9),
            relation(RelationMessage::Listed { page: relation_page() }),
        ),
        (
            "group_created",
            Some(9),
            relation(RelationMessage::GroupCreated { group: owls() }),
        ),
        (
            "group_listed",
            Some(9),
            relation(RelationMessage::GroupListed { page: group_page() }),
        ),
        (
            "notification_listed",
            Some(10),
            notification(NotificationMessage::Listed {
                page: notification_page(),
            }),
        ),
        (
            "notification_marked",
            Some(10),
            notification(NotificationMessage::Marked { read: 4 }),
        ),
        (
            "notification_received",
            None,
            notification(NotificationMessage::Received { notification: gift }),
        ),
        (
            "notification_received_plain",
            None,
            notification(NotificationMessage::Received { notification: plain }),
        ),
        (
            "module_listed",
            Some(7),
            ServerMessage::Module(ModuleMessage::Listed {
                modules,
                cursor: Some("6:ana.ctf".into()),
            }),
        ),
        (
            "region_listed",
            Some(11),
            ServerMessage::Region(RegionMessage::Listed { regions }),
        ),
        (
            "player_renamed",
            Some(12),
            ServerMessage::Player(PlayerMessage::Renamed { name: "Zoë".into() }),
        ),
        (
            "player_found",
            Some(13),
            ServerMessage::Player(PlayerMessage::Found { players, more: false }),
        ),
        ("player_places", Some(14), ServerMessage::Player(places())),
        ("match_aborting", Some(15), ServerMessage::MatchAborting),
        (
            "match_listed_locked",
            Some(16),
            ServerMessage::MatchListed {
                matches: vec![ListedMatch {
                    target: MatchId::from_u128(1),
                    module: "office".into(),
                    players: 1,
                    max_players: 8,
                    label: Vec::new(),
                    joinable: true,
                    locked: true,
                    node: "a".into(),
                    connected: None,
                }],
                cursor: None,
            },
        ),
    ]
}

fn places() -> PlayerMessage {
    let seat = |id| CurrentSeat {
        target: MatchId::from_u128(id),
        module: "duel".into(),
        role: Role::Player,
    };
    PlayerMessage::Places {
        seats: vec![seat(1)],
        lapsed: vec![seat(2)],
        reserved: vec![ReservedSeat {
            target: MatchId::from_u128(3),
            ticket: crate::TicketId::from_u128(4),
            queue: "ranked".into(),
            team: 1,
        }],
        tickets: vec![WaitingTicket {
            ticket: crate::TicketId::from_u128(5),
            queue: "casual".into(),
            waited_ms: 900,
        }],
    }
}

fn board() -> LeaderboardPage {
    let least = LeaderboardEntry {
        owner: "team/1".into(),
        name: None,
        score: -3,
        rank: 1,
        estimated: false,
        at: AT,
        data: None,
    };
    let fullest = LeaderboardEntry {
        owner: PlayerId::from_u128(9).to_string(),
        name: Some("Bo".into()),
        rank: 20_000,
        estimated: true,
        data: JsonText::new(r#"{"car":"red"}"#),
        ..least.clone()
    };
    LeaderboardPage {
        entries: vec![least, fullest],
        from: Some(AT - 3),
        until: Some(AT + 7),
        cursor: Some("c".into()),
    }
}

fn relations() -> [Relation; 2] {
    let friend = Relation {
        kind: RelationKind::Friend,
        player: PlayerId::from_u128(9),
        name: None,
        group: None,
        group_name: None,
        state: RelationState::Asked,
        role: None,
        at: AT,
    };
    let member = Relation {
        kind: RelationKind::Member,
        name: Some("Bo".into()),
        group: Some("g".into()),
        group_name: Some("Owls".into()),
        state: RelationState::Active,
        role: Some(GroupRole::Admin),
        ..friend.clone()
    };
    [friend, member]
}

fn relation_page() -> RelationPage {
    RelationPage {
        relations: relations().into(),
        cursor: Some("c".into()),
    }
}

fn owls() -> Group {
    Group {
        group: "g".into(),
        name: "Owls".into(),
        open: true,
        members: 1,
        max_members: 30,
    }
}

fn group_page() -> GroupPage {
    GroupPage {
        groups: vec![owls()],
        cursor: Some("c".into()),
    }
}

fn notifications() -> [Notification; 2] {
    let plain = Notification {
        number: 5,
        kind: "hello".into(),
        data: None,
        module: None,
        at: AT,
    };
    let gift = Notification {
        number: 4,
        kind: "gift".into(),
        data: JsonText::new("[1]"),
        module: Some("shop".into()),
        at: AT,
    };
    [gift, plain]
}

fn notification_page() -> NotificationPage {
    NotificationPage {
        notifications: notifications().into(),
        read: 3,
        last: 5,
    }
}

#[test]
fn modules_operators_and_peers_get_the_pages_that_clients_get() {
    fn check<P: Serialize + DeserializeOwned + Clone + PartialEq + std::fmt::Debug>(
        page: &P,
        message: fn(P) -> ServerMessage,
    ) {
        let mut frame: Json = serde_json::from_slice(&message(page.clone()).encode(None, Encoding::Json)).unwrap();
        frame.as_object_mut().unwrap().remove("type");
        assert_eq!(serde_json::to_value(page).unwrap(), frame);
        assert_eq!(&serde_json::from_str::<P>(&frame.to_string()).unwrap(), page);
        assert_eq!(&peer::decode::<P>(&peer::encode(page)).unwrap(), page);
    }
    check(&board(), ServerMessage::Leaderboard);
    check(&LeaderboardPage::default(), ServerMessage::Leaderboard);
    check(&relation_page(), |page| {
        ServerMessage::Relation(RelationMessage::Listed { page })
    });
    check(&group_page(), |page| {
        ServerMessage::Relation(RelationMessage::GroupListed { page })
    });
    check(&notification_page(), |page| {
        ServerMessage::Notification(NotificationMessage::Listed { page })
    });
}

#[test]
fn stored_json_with_a_reserved_key_is_passed_on_as_a_string() {
    let text = r#"[{"$serde_json::private::RawValue":"1"}]"#;
    assert_eq!((JsonText::new(text), JsonText::tree_of(text.as_bytes())), (None, None));
    assert_eq!(serde_json::to_value(JsonText::or_string(text)).unwrap(), text);
    assert_eq!(JsonText::or_string("[1]").as_str(), "[1]");
}

#[test]
fn text_that_would_break_its_frame_is_no_json_text() {
    for text in ["", "1,\"id\":2", "{", "1 2"] {
        assert_eq!(JsonText::new(text), None, "{text}");
        let of_peer: JsonText = peer::decode(&peer::encode(&text)).unwrap();
        assert_eq!(serde_json::to_value(of_peer).unwrap(), text);
    }
}
