//! Sample requests to a game's backend, for the decoding tests.

use super::*;
use crate::client::{
    CounterRequest, GroupRole, LeaderboardQuery, LeaderboardRequest, ModuleRequest, NotificationRequest, PlayerRequest,
    RegionRequest, RelationKind, RelationRequest,
};

/// Sample frames of every backend request, with the fewest and with all fields.
pub(super) fn requests() -> Vec<(&'static str, Envelope)> {
    let some = |text: &str| Some(text.to_owned());
    let call = |data, key, fresh| {
        let (module, function) = ("shop".into(), "buy".into());
        Request::Function(FunctionRequest::Call {
            module,
            function,
            data,
            key,
            fresh,
        })
    };
    let least = LeaderboardQuery {
        module: "m".into(),
        board: "wins".into(),
        bucket: None,
        period: 0,
        limit: None,
    };
    let fullest = LeaderboardQuery {
        bucket: some("gold"),
        period: -1,
        limit: Some(5),
        ..least.clone()
    };
    let requests = [
        (
            r#"{"type":"function.call","module":"shop","function":"buy"}"#,
            call(Payload::Absent, None, false),
        ),
        (
            r#"{"type":"function.call","module":"shop","function":"buy","data":{"item":1},"key":"k","fresh":true}"#,
            call(text_of(r#"{"item":1}"#), some("k"), true),
        ),
        (
            r#"{"type":"counter.list","module":"shop"}"#,
            Request::Counter(CounterRequest::List { module: "shop".into() }),
        ),
        (
            r#"{"type":"leaderboard.top","module":"m","board":"wins"}"#,
            Request::Leaderboard(LeaderboardRequest::Top {
                query: least.clone(),
                cursor: None,
            }),
        ),
        (
            r#"{"type":"leaderboard.top","module":"m","board":"wins","bucket":"gold","period":-1,"limit":5,"cursor":"c"}"#,
            Request::Leaderboard(LeaderboardRequest::Top {
                query: fullest.clone(),
                cursor: some("c"),
            }),
        ),
        (
            r#"{"type":"leaderboard.around","module":"m","board":"wins","bucket":"gold","period":-1,"limit":5}"#,
            Request::Leaderboard(LeaderboardRequest::Around { query: fullest }),
        ),
        (
            r#"{"type":"leaderboard.friends","module":"m","board":"wins"}"#,
            Request::Leaderboard(LeaderboardRequest::Friends { query: least }),
        ),
        (
            r#"{"type":"notification.list"}"#,
            Request::Notification(NotificationRequest::List {
                after: None,
                limit: None,
            }),
        ),
        (
            r#"{"type":"notification.list","after":0,"limit":5}"#,
            Request::Notification(NotificationRequest::List {
                after: Some(0),
                limit: Some(5),
            }),
        ),
        (
            r#"{"type":"notification.read","number":7}"#,
            Request::Notification(NotificationRequest::Read { number: 7 }),
        ),
        (
            r#"{"type":"player.rename","name":"Zoë"}"#,
            Request::Player(PlayerRequest::Rename { name: "Zoë".into() }),
        ),
        (
            r#"{"type":"player.find","name":"ana"}"#,
            Request::Player(PlayerRequest::Find { name: "ana".into() }),
        ),
        (
            r#"{"type":"module.list"}"#,
            Request::Module(ModuleRequest::List {
                limit: None,
                cursor: None,
            }),
        ),
        (
            r#"{"type":"module.list","limit":5,"cursor":"c"}"#,
            Request::Module(ModuleRequest::List {
                limit: Some(5),
                cursor: some("c"),
            }),
        ),
        (r#"{"type":"region.list"}"#, Request::Region(RegionRequest::List)),
        (
            r#"{"type":"queue.join","queue":"duel","rtt":{"eu":24,"us":110}}"#,
            join(vec![("eu".into(), 24), ("us".into(), 110)]),
        ),
        (r#"{"type":"player.current"}"#, Request::Player(PlayerRequest::Current)),
        (
            r#"{"type":"match.abort","request":7}"#,
            Request::MatchAbort { request: 7 },
        ),
    ];
    let relations = relations()
        .into_iter()
        .map(|(text, request)| (text, Request::Relation(request)));
    let all = requests.into_iter().chain(relations);
    all.map(|(text, request)| (text, Envelope { id: None, request }))
        .collect()
}

fn relations() -> Vec<(&'static str, RelationRequest)> {
    let some = |text: &str| Some(text.to_owned());
    let (group, player) = (|| "g".to_owned(), || "p".to_owned());
    vec![
        (
            r#"{"type":"relation.list","kind":"friend"}"#,
            RelationRequest::List {
                kind: RelationKind::Friend,
                group: None,
                limit: None,
                cursor: None,
            },
        ),
        (
            r#"{"type":"relation.list","kind":"member","group":"g","limit":5,"cursor":"c"}"#,
            RelationRequest::List {
                kind: RelationKind::Member,
                group: some("g"),
                limit: Some(5),
                cursor: some("c"),
            },
        ),
        (
            r#"{"type":"friend.add","player":"p"}"#,
            RelationRequest::FriendAdd { player: player() },
        ),
        (
            r#"{"type":"friend.remove","player":"p"}"#,
            RelationRequest::FriendRemove { player: player() },
        ),
        (
            r#"{"type":"block.add","player":"p"}"#,
            RelationRequest::BlockAdd { player: player() },
        ),
        (
            r#"{"type":"block.remove","player":"p"}"#,
            RelationRequest::BlockRemove { player: player() },
        ),
        (
            r#"{"type":"group.create","name":"Owls"}"#,
            RelationRequest::GroupCreate {
                name: "Owls".into(),
                open: false,
                max_members: None,
            },
        ),
        (
            r#"{"type":"group.create","name":"Owls","open":true,"max_members":30}"#,
            RelationRequest::GroupCreate {
                name: "Owls".into(),
                open: true,
                max_members: Some(30),
            },
        ),
        (
            r#"{"type":"group.list"}"#,
            RelationRequest::GroupList {
                query: None,
                limit: None,
                cursor: None,
            },
        ),
        (
            r#"{"type":"group.list","query":"ow","limit":5,"cursor":"c"}"#,
            RelationRequest::GroupList {
                query: some("ow"),
                limit: Some(5),
                cursor: some("c"),
            },
        ),
        (
            r#"{"type":"group.join","group":"g"}"#,
            RelationRequest::GroupJoin { group: group() },
        ),
        (
            r#"{"type":"group.leave","group":"g"}"#,
            RelationRequest::GroupLeave { group: group() },
        ),
        (
            r#"{"type":"group.add","group":"g","player":"p"}"#,
            RelationRequest::GroupAdd {
                group: group(),
                player: player(),
            },
        ),
        (
            r#"{"type":"group.remove","group":"g","player":"p"}"#,
            RelationRequest::GroupRemove {
                group: group(),
                player: player(),
            },
        ),
        (
            r#"{"type":"group.set_role","group":"g","player":"p","role":"admin"}"#,
            RelationRequest::GroupSetRole {
                group: group(),
                player: player(),
                role: GroupRole::Admin,
            },
        ),
    ]
}

fn join(rtt: Vec<(String, u32)>) -> Request {
    Request::Queue(QueueRequest::Join {
        queue: "duel".into(),
        properties: "{}".into(),
        query: "{}".into(),
        party: None,
        rtt,
        resume: false,
    })
}

#[test]
fn round_trips_are_rounded_and_bounded() {
    let read = |rtt: &str| json(&format!(r#"{{"type":"queue.join","queue":"duel","rtt":{rtt}}}"#));
    let expected = join(vec![("a".into(), 24), ("b".into(), u32::MAX)]);
    assert_eq!(read(r#"{"a":23.6,"b":1e300}"#).unwrap().request, expected);
    let regions = |count| {
        let entries: Vec<String> = (0..count).map(|region| format!(r#""r{region}":1"#)).collect();
        format!("{{{}}}", entries.join(","))
    };
    assert!(read(&regions(64)).is_ok());
    for (rtt, says) in [
        (&*regions(65), "more than 64 regions"),
        (r#"{"a":-1}"#, "milliseconds from 0 up"),
        (r#"{"a":"1"}"#, "milliseconds from 0 up"),
        (r#"{"a":1,"a":2}"#, "`a` is twice"),
    ] {
        let bad = read(rtt).unwrap_err();
        assert!(bad.message.contains(says), "{rtt}: {bad}");
    }
}

#[test]
fn an_unknown_kind_or_role_is_refused_with_those_that_exist() {
    for (text, says) in [
        (
            r#"{"type":"relation.list","kind":"friends"}"#,
            "`friend`, `block` or `member`",
        ),
        (
            r#"{"type":"group.set_role","group":"g","player":"p","role":"player"}"#,
            "`owner`, `admin` or `member`",
        ),
    ] {
        let bad = json(text).unwrap_err();
        assert!(bad.code == ErrorCode::BadMessage && bad.message.contains(says), "{bad}");
    }
}
