//! Tests joins that are aborted or refused, and the new seat that a player gets after the grace period.

use rookery_client::Event;
use rookery_client::machine::Message;
use serde_json::json;

use super::loopback::{Server, joins, opens, refuses};
use super::playing::says;

#[tokio::test]
async fn a_join_whose_future_is_dropped_is_aborted() {
    let server = Server::start(opens).await;
    let game = server.guest().await;
    tokio::select! {
        _ = game.quick("x", ()) => panic!("the join is not answered"),
        () = server.eventually("the join is sent", |heard| says(heard, "match.quick")) => {}
    }
    server
        .eventually("the join is aborted", |heard| says(heard, "match.abort"))
        .await;
}

#[tokio::test]
async fn a_new_seat_reports_the_players_that_were_missed_and_one_reset() {
    let server = Server::start(|connection, asked| {
        if asked["type"] != "match.join" {
            return opens(connection, asked);
        }
        let player = |seat: u64, player: &str| json!({"seat": seat, "player": player});
        let mut joined = joins(asked);
        if asked["since"].is_null() {
            joined["players"] = json!([player(1, "ana"), player(2, "ben"), player(3, "cem")]);
            return vec![joined];
        }
        (joined["seat"], joined["seq"]) = (4.into(), 20.into());
        joined["players"] = json!([player(3, "cem"), player(4, "ana")]);
        let push = |kind: &str, seq: u64| json!({"type": kind, "match": "m", "seq": seq});
        vec![joined, push("match.reset", 20), push("match.data", 21)]
    })
    .await;
    let game = server.guest().await;
    let duel = game.join("m", ()).await.unwrap();
    game.cut().await;
    assert!(matches!(duel.next().await, Some(Event::Seated(joined)) if joined.seat == 4));
    assert_eq!(duel.previous_seat(), Some(1));
    let Some(Event::Players(change)) = duel.next().await else {
        panic!("no change of the players comes before the reset");
    };
    assert_eq!(change.joined, [duel.players()[&4].clone()]);
    assert_eq!(change.left, [(1, "timed_out".into()), (2, "left".into())]);
    assert!(matches!(duel.next().await, Some(Event::Reset { .. })));
    assert!(matches!(duel.next().await, Some(Event::Data { seq: 21, .. })));
}

#[tokio::test]
async fn the_message_of_a_refusal_is_the_text_of_the_game() {
    let server = Server::start(|connection, asked| match asked["match"].as_str() {
        Some(code) => refuses(asked, code, json!({"reason": "members only"})),
        None => opens(connection, asked),
    })
    .await;
    let game = server.guest().await;
    let message = async |code: &str| game.join(code, ()).await.unwrap_err().message;
    assert_eq!(message("match.refused").await, "members only");
    assert_ne!(message("match.closed").await, "members only");
}

#[test]
fn a_password_is_not_printed() {
    let join = Message::try_from(json!({"type": "match.join", "match": "den", "password": "sesame"}));
    let printed = format!("{join:?}");
    assert!(printed.contains("den") && !printed.contains("sesame"), "{printed}");
}
