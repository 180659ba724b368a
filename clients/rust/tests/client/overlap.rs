use rookery_client::{Code, Event, Over};
use rookery_protocol::ErrorCode;
use serde_json::json;

use super::loopback::{Heard, Server, joins, opens};
use super::playing::{echo, says};

#[tokio::test]
async fn two_joins_are_two_handles_and_each_works_until_its_own_leave() {
    let server = Server::start(|connection, asked| {
        let mut answers = echo(connection, asked);
        if asked["type"] == "match.join" {
            answers[0]["rejoined"] = true.into();
        }
        answers
    })
    .await;
    let game = server.guest().await;
    let (one, two) = (game.quick("x", ()).await.unwrap(), game.join("m", ()).await.unwrap());
    assert_eq!((one.rejoined(), two.rejoined()), (false, true));
    let (first, again) = tokio::join!(one.leave(), one.leave());
    assert_eq!((first, again, one.is_over()), (Ok(()), Ok(()), true));
    assert_eq!(
        one.send(json!(1)).await.unwrap_err().code,
        Code::Server(ErrorCode::MatchClosed)
    );
    drop(one);
    two.send(json!(1)).await.unwrap();
    assert!(matches!(two.next().await, Some(Event::Data { seq: 11, .. })));
    assert!(!says(&server.heard.lock().unwrap(), "match.leave"));
    two.leave().await.unwrap();
    assert_eq!(two.next().await, Some(Event::Over(Over::Left)));
    server
        .eventually("the seat is given up", |heard| says(heard, "match.leave"))
        .await;
}

#[tokio::test]
async fn dropping_a_handle_after_a_refused_detach_does_not_give_the_seat_up() {
    let server = Server::start(|connection, asked| match asked["type"] == "match.detach" {
        true => vec![json!({"type": "error", "id": asked["id"], "code": "unknown_type", "message": "", "details": {}})],
        false => echo(connection, asked),
    })
    .await;
    let game = server.guest().await;
    let duel = game.join("m", ()).await.unwrap();
    assert_eq!(
        duel.detach().await.unwrap_err().code,
        Code::Server(ErrorCode::UnknownType)
    );
    duel.send(json!(1)).await.unwrap();
    drop(duel);
    let detaches = |heard: &Heard| {
        heard
            .messages
            .iter()
            .filter(|(_, said)| said["type"] == "match.detach")
            .count()
    };
    server
        .eventually("the drop detaches", |heard| detaches(heard) == 2)
        .await;
    assert!(!says(&server.heard.lock().unwrap(), "match.leave"));
}

#[tokio::test]
async fn dropping_the_handle_of_a_lasting_seat_detaches() {
    let server = Server::start(|connection, asked| {
        let mut answers = echo(connection, asked);
        if asked["type"] == "match.join" {
            answers[0]["lasting"] = true.into();
        }
        answers
    })
    .await;
    let game = server.guest().await;
    drop(game.join("m", ()).await.unwrap());
    server
        .eventually("the drop detaches", |heard| says(heard, "match.detach"))
        .await;
    assert!(!says(&server.heard.lock().unwrap(), "match.leave"));
}

#[tokio::test]
async fn a_transfer_says_whether_the_drop_detaches_and_a_new_lasting_seat_that_nobody_got_is_left() {
    for (lasted, exit) in [(false, "match.detach"), (true, "match.leave")] {
        let server = Server::start(move |connection, asked| {
            let mut answers = echo(connection, asked);
            if asked["type"] == "match.join" {
                answers[0]["lasting"] = lasted.into();
                let mut moved = joins(&json!({}));
                moved.as_object_mut().unwrap().remove("id");
                (moved["type"], moved["to"]) = ("match.moved".into(), "next".into());
                moved["lasting"] = (!lasted).into();
                answers.extend((asked["ctx"] == "move").then_some(moved));
            }
            answers
        })
        .await;
        let game = server.guest().await;
        let seat = game.join("m", json!("move")).await.unwrap();
        server.eventually("the player has moved", |_| seat.id() == "next").await;
        drop(seat);
        server.eventually(exit, |heard| says(heard, exit)).await;
    }
    let server = Server::start(|connection, asked| {
        let mut answers = echo(connection, asked);
        if asked["type"] == "match.join" {
            answers[0]["lasting"] = true.into();
        }
        answers
    })
    .await;
    let game = server.guest().await;
    game.request("match.join", json!({"match": "m"})).await.unwrap();
    server.eventually("it leaves", |heard| says(heard, "match.leave")).await;
}

#[tokio::test]
async fn a_seat_stays_when_a_handle_has_detached_or_a_lasting_one_is_not_handed_out() {
    let server = Server::start(|connection, asked| match asked["type"].as_str().unwrap() {
        "match.join" => {
            let mut joined = joins(asked);
            joined["rejoined"] = true.into();
            joined["lasting"] = (asked["ctx"] == "lasting").into();
            vec![joined]
        }
        "match.detach" => vec![json!({"type": "match.detached", "id": asked["id"], "match": "m"})],
        "match.mine" => {
            let own = json!({"match": "01hf7yat000000000000000007", "module": asked["module"], "label": {}, "status": "sleeping"});
            vec![json!({"type": "match.mine_listed", "id": asked["id"], "matches": [own]})]
        }
        _ => echo(connection, asked),
    })
    .await;
    let game = server.guest().await;
    let detaches = |heard: &Heard| {
        heard
            .messages
            .iter()
            .filter(|(_, said)| said["type"] == "match.detach")
            .count()
    };
    let rejoin = async |ctx| game.request("match.join", json!({"match": "m", "ctx": ctx})).await;
    rejoin("lasting").await.unwrap();
    server
        .eventually("the rejoin detaches", |heard| detaches(heard) == 1)
        .await;
    let (one, two) = (game.join("m", ()).await.unwrap(), game.join("m", ()).await.unwrap());
    one.detach().await.unwrap();
    assert!(one.is_over());
    drop(two);
    server
        .eventually("the drop detaches", |heard| detaches(heard) == 2)
        .await;
    let page = game.mine(json!({"module": "x"})).await.unwrap();
    assert_eq!((page.matches[0].module.as_str(), page.cursor), ("x", None));
    assert!(!says(&server.heard.lock().unwrap(), "match.leave"));
    rejoin("ordinary").await.unwrap();
    server
        .eventually("the rejoin leaves", |heard| says(heard, "match.leave"))
        .await;
}

#[tokio::test]
async fn a_frame_above_the_limit_that_the_node_names_is_not_sent() {
    let server = Server::start(|connection, asked| {
        let mut answers = echo(connection, asked);
        if asked["type"] == "session.open" {
            answers[0]["frame_max"] = 2000.into();
        }
        answers
    })
    .await;
    let game = server.guest().await;
    let seat = game.join("m", ()).await.unwrap();
    let large = json!("x".repeat(2000));
    assert_eq!(
        seat.send(large.clone()).await.unwrap_err().code,
        Code::Server(ErrorCode::TooLarge)
    );
    seat.latest("world", large).await;
    assert_eq!(game.next_push().await.unwrap()["code"], "too_large");
    seat.send(json!(1)).await.unwrap();
    let heard = server.heard.lock().unwrap();
    assert!(
        heard
            .messages
            .iter()
            .all(|(_, message)| message.to_string().len() < 2000)
    );
}

#[tokio::test]
async fn an_error_of_an_unknown_code_is_temporary_if_the_server_says_so() {
    let server = Server::start(|connection, asked| match asked["type"] == "match.list" {
        true => vec![json!({"type": "error", "id": asked["id"], "code": "new", "retry": asked["limit"] == 1})],
        false => opens(connection, asked),
    })
    .await;
    let game = server.guest().await;
    for (limit, is_temporary) in [(1, true), (2, false)] {
        let refused = game.request("match.list", json!({"limit": limit})).await.unwrap_err();
        assert_eq!(refused.is_temporary(), is_temporary);
    }
}
