//! Tests of the client's live list of matches, of its list of mods, and of the server's time.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use rookery_client::LinkState;
use serde_json::{Value, json};

use super::loopback::{Server, opens, refuses};

fn lists(asked: &Value, players: u32) -> Vec<Value> {
    let listed = json!({
        "match": "01hf7yat000000000000000007", "module": "duel", "players": players, "max_players": 2, "label": {"mode": "ffa"},
        "joinable": true, "node": "n",
    });
    vec![json!({"type": "match.listed", "id": asked["id"], "matches": [listed]})]
}

#[tokio::test]
async fn a_watched_list_reports_changes_only_and_goes_on_through_errors_and_reconnects() {
    let polls = AtomicUsize::new(0);
    let server = Server::start(move |connection, asked| match asked["type"].as_str() {
        Some("match.list") if asked["limit"] == "all" => refuses(asked, "bad_message", json!({})),
        Some("match.list") => match polls.fetch_add(1, Ordering::Relaxed) {
            0 | 2 => lists(asked, 1),
            1 => refuses(asked, "unavailable", json!({})),
            _ => lists(asked, 2),
        },
        _ => opens(connection, asked),
    })
    .await;
    let game = server.guest().await;
    let refused = game.watch_matches(json!({"limit": "all"})).next().await.unwrap_err();
    assert_eq!(refused.code.as_str(), "bad_message");
    let mut list = game.watch_matches(json!({"module": "duel"}));
    assert_eq!(list.next().await.unwrap()[0].players, 1);
    game.cut().await;
    assert_eq!(list.next().await.unwrap()[0].players, 2);
    let heard = server.heard.lock().unwrap();
    let last = heard.messages.iter().rfind(|(_, asked)| asked["type"] == "match.list");
    let (connection, asked) = last.unwrap();
    assert_eq!(
        json!([*connection > 1, asked["module"], asked["shared"]]),
        json!([true, "duel", true])
    );
}

#[tokio::test]
async fn mods_are_listed_page_by_page() {
    let server = Server::start(|connection, asked| match asked["type"].as_str() {
        Some("module.list") if asked["cursor"] == "next" => {
            vec![json!({"type": "module.listed", "id": asked["id"], "modules": []})]
        }
        Some("module.list") => {
            let listed = json!({
                "module": "ana.ctf", "modder": "ana", "version": "1.0.0", "title": "Flags", "author": "Ana", "description": "",
                "players": 3,
            });
            vec![json!({"type": "module.listed", "id": asked["id"], "modules": [listed], "cursor": "next"})]
        }
        _ => opens(connection, asked),
    })
    .await;
    let game = server.guest().await;
    let first = game.mods(Value::Null).await.unwrap();
    assert_eq!((&*first.modules[0].module, first.modules[0].players), ("ana.ctf", 3));
    let last = game.mods(json!({"cursor": first.cursor})).await.unwrap();
    assert_eq!((last.modules, last.cursor), (vec![], None));
}

#[tokio::test]
async fn now_is_the_time_of_the_node_from_the_moment_that_the_session_is_open() {
    const YEAR_2100: u64 = 4_102_444_800_000;
    let began = Instant::now();
    let server = Server::start(|connection, asked| {
        let mut answers = opens(connection, asked);
        answers.iter_mut().for_each(|opened| opened["now"] = YEAR_2100.into());
        answers
    })
    .await;
    let game = server.guest().await;
    let mut status = game.watch();
    status
        .wait_for(|status| status.link == LinkState::Online)
        .await
        .unwrap();
    let now = game.now();
    assert!(
        (YEAR_2100..=YEAR_2100 + 2 + began.elapsed().as_millis() as u64).contains(&now),
        "{now}"
    );
}
