use rookery_client::{Code, Event, Over};
use rookery_protocol::ErrorCode;
use serde_json::json;

use super::loopback::{Server, opens};
use super::playing::{echo, says};

#[tokio::test]
async fn two_joins_are_two_handles_and_each_works_until_its_own_leave() {
    let server = Server::start(echo).await;
    let game = server.guest().await;
    let (one, two) = (game.join("m", ()).await.unwrap(), game.join("m", ()).await.unwrap());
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
