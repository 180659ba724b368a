use std::time::Duration;

use rookery_client::{Code, Event, Over, Rookery, Tap, Tapped};
use rookery_protocol::ErrorCode;
use serde_json::{Value, json};

use super::loopback::{Heard, Server, joins, opens, refuses};

fn data(seq: u64) -> Value {
    json!({"type": "match.data", "match": "m", "seq": seq, "at": 0, "data": seq})
}

/// A server script with one match, which applies and echoes inputs. On later connections the player still has the seat.
pub(super) fn echo(connection: usize, asked: &Value) -> Vec<Value> {
    match asked["type"].as_str().unwrap() {
        "session.open" => {
            let mut opened = opens(connection, asked);
            if let Some(seq) = asked["resume"]["matches"]["m"].as_u64() {
                opened[0]["matches"] = json!([{"match": "m", "seat": 1, "seq": seq, "n": seq - 10, "codec": "json"}]);
            }
            opened
        }
        "match.quick" | "match.join" => vec![joins(asked)],
        "match.send" => {
            let n = asked["n"].as_u64().unwrap();
            let applied = json!({"type": "match.applied", "id": asked["id"], "match": "m", "n": n});
            vec![data(10 + n), applied]
        }
        "match.leave" => vec![json!({"type": "match.left", "id": asked["id"], "match": "m"})],
        _ => Vec::new(),
    }
}

pub(super) fn says(heard: &Heard, kind: &str) -> bool {
    heard.messages.iter().any(|(_, message)| message["type"] == kind)
}

#[tokio::test]
async fn what_the_server_says_right_behind_the_answer_of_a_join_is_heard() {
    let server = Server::start(|connection, asked| match asked["type"] == "match.quick" {
        true => {
            let round = json!({"type": "match.data", "match": "m", "seq": 10, "at": 250, "key": "round", "data": 1});
            vec![joins(asked), round, data(11), data(12)]
        }
        false => opens(connection, asked),
    })
    .await;
    let duel = server.guest().await.quick("x", json!({"level": 3})).await.unwrap();
    let Some(Event::Value { key, at, .. }) = duel.next().await else {
        panic!("the published value comes first")
    };
    assert_eq!((key.as_str(), at), ("round", Some(250)));
    assert_eq!(duel.value("round").unwrap().read::<u32>().unwrap(), 1);
    for wanted in [11, 12] {
        let Some(Event::Data { data, .. }) = duel.next().await else {
            panic!("then what the match says")
        };
        assert_eq!(data.json(), wanted);
    }
    assert_eq!(duel.players()[&duel.seat()].name, "Ana");
    // A session that opened slowly sends a ping first.
    let heard = server.heard.lock().unwrap();
    let quick = heard.messages.iter().find(|(_, asked)| asked["type"] == "match.quick");
    assert_eq!(quick.unwrap().1["ctx"], json!({"level": 3}));
}

#[tokio::test]
async fn errors_have_the_code_and_details_of_the_server() {
    let server = Server::start(|connection, asked| match asked["type"] == "match.join" {
        true => refuses(asked, "match.full", json!({"retry_ms": 5})),
        false => opens(connection, asked),
    })
    .await;
    let error = server.guest().await.join("m", ()).await.unwrap_err();
    assert_eq!(
        (&error.code, error.retry_ms()),
        (&Code::Server(ErrorCode::MatchFull), Some(5))
    );
    assert_eq!(error.to_string(), "no (match.full)");
    assert!(!error.is_outcome_unknown());
}

#[tokio::test]
async fn inputs_go_on_over_cut_and_half_open_connections_and_a_match_is_heard_once_and_in_order() {
    let server = Server::start(echo).await;
    let other = Server::start(echo).await;
    let game = server.guest().await;
    let duel = game.quick("x", ()).await.unwrap();
    for n in 1..=9 {
        match n {
            3 => game.cut().await,
            6 => {
                game.prefer(other.url()).await;
                game.leave_half_open().await;
            }
            _ => {}
        }
        duel.send(json!(n)).await.unwrap();
    }
    for wanted in 11..=19 {
        let Some(Event::Data { seq, .. }) = duel.next().await else {
            panic!("{wanted} is missing")
        };
        assert_eq!(seq, wanted);
    }
    assert_eq!(game.status().url, other.url());
    // The first socket was seen to break, and of the second one the server knows nothing.
    server
        .eventually("the first socket ends", |heard| heard.ended == [1])
        .await;
    drop((game, duel));
    server
        .eventually("the client leaves nothing open", |heard| heard.ended == [1, 2])
        .await;
    other
        .eventually("it says goodbye", |heard| says(heard, "session.close"))
        .await;
}

#[tokio::test]
async fn an_application_that_does_not_read_hears_a_reset_and_the_events_after_it() {
    const COUNT: u64 = 10_000;
    let server = Server::start(|connection, asked| match asked["type"].as_str().unwrap() {
        "match.quick" => std::iter::once(joins(asked))
            .chain((11..11 + COUNT).map(data))
            .collect(),
        "match.join" => {
            let mut joined = joins(asked);
            joined["seq"] = (10 + COUNT).into();
            vec![joined, data(11 + COUNT)]
        }
        _ => opens(connection, asked),
    })
    .await;
    let duel = server.guest().await.quick("x", ()).await.unwrap();
    server
        .eventually("the match is asked how things stand", |heard| says(heard, "match.join"))
        .await;
    let (mut read, mut resets) = (0, 0);
    loop {
        match duel.next().await.unwrap() {
            Event::Data { seq, .. } if seq == 11 + COUNT => break,
            Event::Data { .. } => read += 1,
            Event::Reset { .. } => resets += 1,
            _ => {}
        }
    }
    assert!(resets == 1 && read < 5000, "{resets} resets, {read} read");
}

#[tokio::test]
async fn a_match_that_is_dropped_or_left_is_given_up() {
    let server = Server::start(echo).await;
    let game = server.guest().await;
    let duel = game.quick("x", ()).await.unwrap();
    duel.leave().await.unwrap();
    assert!(matches!(duel.next().await, Some(Event::Over(Over::Left))));
    assert!(duel.next().await.is_none() && duel.is_over());
    assert_eq!(
        duel.send(json!(1)).await.unwrap_err().code,
        Code::Server(ErrorCode::MatchClosed)
    );
    server.heard.lock().unwrap().messages.clear();
    drop(game.quick("x", ()).await.unwrap());
    server
        .eventually("the seat is given up", |heard| says(heard, "match.leave"))
        .await;
}

#[tokio::test]
async fn a_join_that_nobody_waits_for_takes_no_seat() {
    // The answer to the join is held back until the next request.
    let held = std::sync::Mutex::new(Vec::new());
    let server = Server::start(move |connection, asked| match asked["type"].as_str() {
        Some("match.quick") => std::mem::replace(&mut *held.lock().unwrap(), echo(connection, asked)),
        Some("match.list") => {
            let listed = json!({"type": "match.listed", "id": asked["id"], "matches": []});
            held.lock().unwrap().drain(..).chain([listed]).collect()
        }
        _ => echo(connection, asked),
    })
    .await;
    let game = server.guest().await;
    tokio::select! {
        _ = game.quick("x", ()) => panic!("the join is not answered yet"),
        () = server.eventually("the join is sent", |heard| says(heard, "match.quick")) => {}
    }
    game.request("match.list", json!({})).await.unwrap();
    server
        .eventually("the seat is given up", |heard| says(heard, "match.leave"))
        .await;
}

#[tokio::test]
async fn what_belongs_to_no_match_comes_as_a_push() {
    let server = Server::start(|connection, asked| match asked["type"] == "session.ping" {
        true => {
            let line =
                json!({"type": "channel.message", "channel": "dm:q", "message": 1, "from": "q", "text": "hi", "at": 0});
            vec![line, json!({"type": "session.pong", "id": asked["id"], "now": 7})]
        }
        false => opens(connection, asked),
    })
    .await;
    let game = server.guest().await;
    assert_eq!(game.request("session.ping", json!({"t": 1})).await.unwrap()["now"], 7);
    assert_eq!(game.next_push().await.unwrap()["text"], "hi");
}

#[tokio::test]
async fn a_connection_on_which_something_else_is_spoken_is_left_for_another() {
    let server = Server::start(|connection, asked| match asked["type"] == "match.list" {
        true if connection == 1 => vec![json!("nonsense")],
        true => vec![json!({"type": "match.listed", "id": asked["id"], "matches": []})],
        false => opens(connection, asked),
    })
    .await;
    let listed = server.guest().await.request("match.list", json!({})).await.unwrap();
    assert_eq!(listed["matches"], json!([]));
}

#[tokio::test]
async fn a_tool_speaks_for_itself_and_sees_every_frame_and_its_session_goes_on() {
    let server = Server::start(echo).await;
    let (taps, mut tapped) = tokio::sync::mpsc::unbounded_channel();
    let tap = Tap::new(move |what| taps.send(what).is_ok());
    let tool = Rookery::connect(server.url()).tap(tap).token("t").unwrap();
    tool.speak(json!({"type": "match.join", "id": 7, "match": "m"}))
        .await
        .unwrap();
    tool.cut().await;
    tool.speak(json!({"type": "match.send", "id": 8, "match": "m", "n": 1, "data": 1}))
        .await
        .unwrap();
    let mut seen = Vec::new();
    while let Ok(tapped) = tapped.try_recv() {
        let Tapped::Frame(frame) = tapped else { continue };
        let frame: Value = serde_json::from_slice(&frame).unwrap();
        seen.push((
            frame["type"].as_str().unwrap().to_owned(),
            frame["id"].as_i64().filter(|id| *id >= 0),
        ));
    }
    let wanted = [
        ("session.opened", None),
        ("match.joined", Some(7)),
        ("session.opened", None),
        ("match.data", None),
        ("match.applied", Some(8)),
    ];
    assert_eq!(seen, wanted.map(|(kind, id)| (kind.to_owned(), id)));
    tool.close().await;
    server
        .eventually("the server has heard it", |heard| says(heard, "session.close"))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_reads_nothing_keeps_nobody_from_closing() {
    // The server reads on when the test is over. The client's tasks and timers must not wait behind it on its thread.
    let (_running, over) = std::sync::mpsc::channel::<()>();
    let over = std::sync::Mutex::new(over);
    let server = Server::start(move |connection, asked| {
        if asked["type"] == "match.send" {
            let _ = tokio::task::block_in_place(|| over.lock().unwrap().recv());
        }
        echo(connection, asked)
    })
    .await;
    let game = server.guest().await;
    let duel = game.quick("x", ()).await.unwrap();
    let long = json!("x".repeat(200_000));
    for _ in 0..100 {
        drop(duel.submit(&long).await.unwrap());
    }
    let closed = tokio::time::timeout(Duration::from_secs(60), game.close()).await;
    assert!(closed.is_ok(), "the client waits for the server");
}
