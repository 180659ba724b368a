use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use rookery_client::{GroupRole, Inbox, RelationKind, Rookery};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::loopback::{Server, opens, refuses};
use super::playing::says;

fn answers(asked: &Value, mut answer: Value) -> Vec<Value> {
    answer["id"] = asked["id"].clone();
    vec![answer]
}

/// The requests after `session.open`, without their ids and null fields.
fn requests(server: &Server) -> Vec<Value> {
    let heard = server.heard.lock().unwrap();
    let all = heard
        .messages
        .iter()
        .map(|(_, asked)| asked.as_object().unwrap().clone());
    let own = all.filter(|asked| !asked["type"].as_str().unwrap().starts_with("session."));
    let bare = |(field, value): &(String, Value)| field != "id" && !value.is_null();
    own.map(|asked| asked.into_iter().filter(bare).collect()).collect()
}

#[tokio::test]
async fn each_call_has_a_key_of_its_own_which_its_repeat_and_its_refusal_carry() {
    let server = Server::start(|connection, asked| match (asked["data"].as_str(), connection) {
        (Some("sword"), 2) => answers(asked, json!({"type": "function.result", "data": {"gold": 5}})),
        (Some("castle"), _) => refuses(asked, "function.refused", json!({"reason": "too dear"})),
        _ => opens(connection, asked),
    })
    .await;
    let game = server.guest().await;
    let cut = async {
        server
            .eventually("the call is sent", |heard| says(heard, "function.call"))
            .await;
        game.cut().await;
    };
    let (bought, ()) = tokio::join!(game.call("shop", "buy", json!("sword")), cut);
    assert_eq!(bought.unwrap().json(), &json!({"gold": 5}));
    let refused = game.call("shop", "buy", json!("castle")).await.unwrap_err();
    game.call_with_key("mine", "shop", "buy", json!("sword")).await.unwrap();
    let sent = requests(&server);
    assert_eq!(
        (refused.reason(), &refused.details["key"]),
        (Some("too dear"), &sent[2]["key"])
    );
    assert!(sent[0]["key"] == sent[1]["key"] && sent[0]["key"] != sent[2]["key"] && sent[3]["key"] == "mine");
    let fresh: Vec<bool> = sent.iter().map(|call| call["fresh"] == true).collect();
    assert_eq!(fresh, [true, false, true, false]);
}

#[tokio::test]
async fn requests_have_the_fields_of_the_protocol_and_its_golden_answers_are_read() {
    let server = Server::start(|connection, asked| {
        let name = match asked["type"].as_str().unwrap() {
            "session.open" | "session.ping" => return opens(connection, asked),
            "counter.list" => "counter_listed ",
            "relation.list" => "relation_listed ",
            "group.create" => "group_created ",
            "group.list" => "group_listed ",
            kind if kind.starts_with("leaderboard.") => "leaderboard_entries ",
            _ => "relation_state ",
        };
        let mut golden = include_str!("../../../../protocol/tests/golden/messages.json.txt").lines();
        answers(
            asked,
            golden
                .find_map(|line| line.strip_prefix(name))
                .unwrap()
                .parse()
                .unwrap(),
        )
    })
    .await;
    let game = server.guest().await;
    assert_eq!(game.counters("m").await.unwrap()["debt"], -300);
    let board = game.leaderboard("m", "b");
    let page = board
        .clone()
        .bucket("x")
        .period(-1)
        .limit(2)
        .top(Some("c"))
        .await
        .unwrap();
    assert_eq!(page.entries[1].data.as_ref().unwrap().as_str(), r#"{"car":"red"}"#);
    board.around().await.unwrap();
    board.friends().await.unwrap();
    game.relations(RelationKind::Block, None).await.unwrap();
    game.add_friend("p").await.unwrap();
    game.remove_friend("p").await.unwrap();
    game.block("p").await.unwrap();
    game.unblock("p").await.unwrap();
    game.create_group("Owls", json!({"open": true})).await.unwrap();
    game.groups(Some("ow"), None).await.unwrap();
    game.group_members("g", Some("c")).await.unwrap();
    game.join_group("g").await.unwrap();
    game.leave_group("g").await.unwrap();
    game.add_to_group("g", "p").await.unwrap();
    game.remove_from_group("g", "p").await.unwrap();
    game.set_group_role("g", "p", GroupRole::Admin).await.unwrap();
    let expected = json!([
        {"type": "counter.list", "module": "m"},
        {"type": "leaderboard.top", "module": "m", "board": "b", "bucket": "x", "period": -1, "limit": 2, "cursor": "c"},
        {"type": "leaderboard.around", "module": "m", "board": "b"},
        {"type": "leaderboard.friends", "module": "m", "board": "b"},
        {"type": "relation.list", "kind": "block"},
        {"type": "friend.add", "player": "p"},
        {"type": "friend.remove", "player": "p"},
        {"type": "block.add", "player": "p"},
        {"type": "block.remove", "player": "p"},
        {"type": "group.create", "name": "Owls", "open": true},
        {"type": "group.list", "query": "ow"},
        {"type": "relation.list", "kind": "member", "group": "g", "cursor": "c"},
        {"type": "group.join", "group": "g"},
        {"type": "group.leave", "group": "g"},
        {"type": "group.add", "group": "g", "player": "p"},
        {"type": "group.remove", "group": "g", "player": "p"},
        {"type": "group.set_role", "group": "g", "player": "p", "role": "admin"},
    ]);
    assert_eq!(Value::from(requests(&server)), expected);
}

async fn next_numbers(inbox: &mut Inbox, count: usize) -> Vec<u64> {
    let mut numbers = Vec::new();
    while numbers.len() < count {
        numbers.push(
            timeout(Duration::from_secs(15), inbox.next())
                .await
                .unwrap()
                .unwrap()
                .number,
        );
    }
    numbers
}

#[tokio::test]
async fn notifications_arrive_once_and_in_order_whatever_is_pushed() {
    let newest = Arc::new(AtomicU64::new(7));
    let last = Arc::clone(&newest);
    let server = Server::start(move |connection, asked| {
        let one = |number: u64| json!({"type": "notification.received", "number": number, "kind": "gift", "at": 0});
        let last = last.load(SeqCst);
        match asked["type"].as_str().unwrap() {
            // The first two are read, and a page has two.
            "notification.list" => {
                let page: Vec<Value> = (asked["after"].as_u64().unwrap_or(2) + 1..=last)
                    .take(2)
                    .map(one)
                    .collect();
                answers(
                    asked,
                    json!({"type": "notification.listed", "notifications": page, "read": 2, "last": last}),
                )
            }
            "test.push" => [
                vec![one(asked["number"].as_u64().unwrap())],
                answers(asked, json!({"type": "test.pushed"})),
            ]
            .concat(),
            _ => [opens(connection, asked), vec![one(3)]].concat(),
        }
    })
    .await;
    let game = server.guest().await;
    let push = async |number: u64| {
        newest.fetch_max(number, SeqCst);
        game.request("test.push", json!({"number": number})).await.unwrap();
    };
    let lists = || {
        requests(&server)
            .iter()
            .filter(|asked| asked["type"] == "notification.list")
            .count()
    };
    let mut inbox = game.inbox();
    assert_eq!(next_numbers(&mut inbox, 5).await, [3, 4, 5, 6, 7]);
    push(8).await;
    assert_eq!((next_numbers(&mut inbox, 1).await, lists()), (vec![8], 3));
    for number in [8, 10, 9] {
        push(number).await;
    }
    assert_eq!(next_numbers(&mut inbox, 2).await, [9, 10]);
    newest.store(11, SeqCst);
    game.cut().await;
    assert_eq!(next_numbers(&mut inbox, 1).await, [11]);
    assert!(timeout(Duration::from_millis(50), inbox.next()).await.is_err());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn round_trips_are_measured_to_regions_that_answer_and_may_be_reached() {
    let far = Server::start(|_, asked| {
        std::thread::sleep(Duration::from_millis(30));
        refuses(asked, "unauthenticated", json!({}))
    })
    .await;
    // Bound and not listening, so nobody else gets the port.
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let dead = format!("ws://{}/v1/ws", closed.local_addr().unwrap());
    let regions = json!([
        {"region": "far", "nodes": [dead, far.url()]}, {"region": "down", "nodes": [dead]}, {"region": "empty", "nodes": []},
    ]);
    let server = Server::start(move |connection, asked| match asked["type"] == "region.list" {
        true => answers(asked, json!({"type": "region.listed", "regions": regions})),
        false => opens(connection, asked),
    })
    .await;
    let trips = server.guest().await.round_trips().await.unwrap();
    assert!(trips.len() == 1 && trips["far"] >= 30, "{trips:?}");
    let shy = Rookery::connect(server.url()).learn_nodes(false).token("t").unwrap();
    assert!(shy.round_trips().await.unwrap().is_empty());
}

#[tokio::test]
async fn a_player_is_renamed_and_others_are_found() {
    let found = json!([{"player": "01k6e4v7q2x9c8d3f5g0h1j2m4", "name": "Ben", "registered": true}]);
    let server = Server::start(
        move |connection, asked| match (asked["type"].as_str(), asked["name"].as_str()) {
            (Some("player.rename"), Some(" Zoë")) => answers(asked, json!({"type": "player.renamed", "name": "Zoë"})),
            (Some("player.find"), Some("ben")) => {
                answers(asked, json!({"type": "player.found", "players": found, "more": true}))
            }
            _ => opens(connection, asked),
        },
    )
    .await;
    let game = server.guest().await;
    assert_eq!(game.rename(" Zoë").await.unwrap(), "Zoë");
    let found = game.find_players("ben").await.unwrap();
    assert_eq!(
        (&*found.players[0].name, found.players[0].registered, found.more),
        ("Ben", true, true)
    );
}
