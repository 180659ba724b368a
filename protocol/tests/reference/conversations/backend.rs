//! The protocol reference's example conversations for a game's backend.

use rookery_protocol::ErrorCode;
use rookery_protocol::client::{
    CounterMessage, FoundPlayer, FunctionMessage, JsonText, LeaderboardEntry, LeaderboardPage, ListedModule,
    ModuleMessage, Notification, NotificationMessage, PlayerMessage, Region, RegionMessage, Relation, RelationKind,
    RelationMessage, RelationState, ServerMessage,
};
use rookery_protocol::error::Refusal;

use super::Line::{self, Client, Node};
use super::{NOW, ben, client, json};

pub(super) fn functions() -> Vec<Line> {
    let bought = || {
        ServerMessage::Function(FunctionMessage::Result {
            data: json(r#"{"gold":5}"#),
        })
    };
    let refusal = Refusal::new(ErrorCode::FunctionRefused, "not enough gold").with("reason", "not enough gold");
    let counters = vec![("gold".into(), 5), ("sword".into(), 1)];
    vec![
        client(
            r#"{"type":"function.call","id":1,"module":"shop","function":"buy","data":"sword","key":"7f3a…","fresh":true}"#,
        ),
        client(r#"{"type":"function.call","id":2,"module":"shop","function":"buy","data":"sword","key":"7f3a…"}"#),
        Node(Some(2), bought()),
        client(
            r#"{"type":"function.call","id":3,"module":"shop","function":"buy","data":"shield","key":"c91e…","fresh":true}"#,
        ),
        Node(Some(3), ServerMessage::Error(refusal)),
        client(r#"{"type":"counter.list","id":4,"module":"shop"}"#),
        Node(Some(4), ServerMessage::Counter(CounterMessage::Listed { counters })),
    ]
}

pub(super) fn leaderboards() -> Vec<Line> {
    let best = LeaderboardEntry {
        owner: ben().to_string(),
        name: Some("Ben".into()),
        score: 12,
        rank: 1,
        estimated: false,
        at: NOW,
        data: None,
    };
    let page = LeaderboardPage {
        entries: vec![best],
        cursor: Some("MTI…".into()),
        ..LeaderboardPage::default()
    };
    vec![
        client(r#"{"type":"leaderboard.top","id":1,"module":"cards","board":"wins","limit":1}"#),
        Node(Some(1), ServerMessage::Leaderboard(page)),
    ]
}

pub(super) fn relations() -> Vec<Line> {
    let friend = |state, at| Relation {
        kind: RelationKind::Friend,
        player: ben(),
        name: Some("Ben".into()),
        group: None,
        group_name: None,
        state,
        role: None,
        at,
    };
    let (asked, active) = (
        friend(RelationState::Asked, NOW),
        friend(RelationState::Active, NOW + 9_000),
    );
    vec![
        Client(format!(r#"{{"type":"friend.add","id":1,"player":"{}"}}"#, ben())),
        Node(
            Some(1),
            ServerMessage::Relation(RelationMessage::State { relation: asked }),
        ),
        Node(
            None,
            ServerMessage::Relation(RelationMessage::Changed { relation: active }),
        ),
    ]
}

pub(super) fn players() -> Vec<Line> {
    let name = "Ana Lee".into();
    let players = vec![FoundPlayer {
        player: ben(),
        name: "Ben".into(),
        registered: true,
    }];
    vec![
        client(r#"{"type":"player.rename","id":1,"name":"Ana Lee"}"#),
        Node(Some(1), ServerMessage::Player(PlayerMessage::Renamed { name })),
        client(r#"{"type":"player.find","id":2,"name":"ben"}"#),
        Node(
            Some(2),
            ServerMessage::Player(PlayerMessage::Found { players, more: false }),
        ),
    ]
}

pub(super) fn notifications() -> Vec<Line> {
    let notification = Notification {
        number: 4,
        kind: "gift".into(),
        data: JsonText::new(r#"{"gold":10}"#),
        module: Some("shop".into()),
        at: NOW,
    };
    vec![
        Node(
            None,
            ServerMessage::Notification(NotificationMessage::Received { notification }),
        ),
        client(r#"{"type":"notification.read","id":1,"number":4}"#),
        Node(
            Some(1),
            ServerMessage::Notification(NotificationMessage::Marked { read: 4 }),
        ),
    ]
}

pub(super) fn modules() -> Vec<Line> {
    let modules = vec![ListedModule {
        module: "ana.ctf".into(),
        modder: "ana".into(),
        version: "1.2.0".into(),
        title: "Capture the flag".into(),
        author: "Ana".into(),
        description: "Two teams, two flags.".into(),
        players: 6,
    }];
    vec![
        client(r#"{"type":"module.list","id":1}"#),
        Node(
            Some(1),
            ServerMessage::Module(ModuleMessage::Listed { modules, cursor: None }),
        ),
        client(r#"{"type":"match.quick","id":2,"module":"ana.ctf"}"#),
    ]
}

pub(super) fn regions() -> Vec<Line> {
    let region = |name: &str| Region {
        region: name.into(),
        nodes: vec![format!("wss://{name}.example.net/v1/ws")],
    };
    let regions = vec![region("eu"), region("us")];
    vec![
        client(r#"{"type":"region.list","id":1}"#),
        Node(Some(1), ServerMessage::Region(RegionMessage::Listed { regions })),
        client(r#"{"type":"queue.join","id":2,"queue":"duel","rtt":{"eu":24,"us":110}}"#),
    ]
}
