use std::sync::atomic::{AtomicUsize, Ordering};

use rookery_client::{Account, Code, LinkState, Rookery, Status, token_source};
use rookery_protocol::ErrorCode;
use serde_json::{Value, json};

use super::loopback::{Server, opens, refuses};

/// Returns a server script that refuses this access token, and opens the session for any other.
fn opens_but_for(token: &'static str) -> impl Fn(usize, &Value) -> Vec<Value> {
    move |connection, asked| match asked["token"] == token {
        true => refuses(asked, "unauthenticated", json!({})),
        false => opens(connection, asked),
    }
}

async fn status(game: &Rookery, is_it: impl Fn(&Status) -> bool) -> Status {
    let mut status = game.watch();
    let found = tokio::time::timeout(std::time::Duration::from_secs(15), status.wait_for(is_it));
    found.await.expect("in time").expect("the client lives").clone()
}

async fn online(game: &Rookery) -> Status {
    status(game, |status| status.link == LinkState::Online).await
}

#[tokio::test]
async fn an_access_token_that_is_refused_is_renewed_without_the_application() {
    let server = Server::start(opens_but_for("guest-1")).await;
    let game = server.guest().await;
    let status = online(&game).await;
    assert_eq!(
        (status.account.access_token.as_str(), status.node.as_str()),
        ("refresh-2", "n")
    );
    let calls = server.heard.lock().unwrap().accounts.clone();
    assert_eq!(
        calls,
        [r#"guest {"name":"Ana"}"#, r#"refresh {"refresh_token":"again"}"#]
    );
}

#[tokio::test]
async fn a_token_of_the_applications_own_is_asked_for_again_when_it_is_refused() {
    let server = Server::start(opens_but_for("own-0")).await;
    let given = AtomicUsize::new(0);
    let source = token_source(move || {
        let number = given.fetch_add(1, Ordering::Relaxed);
        async move { Ok(format!("own-{number}")) }
    });
    let game = Rookery::connect(server.url()).tokens(source).await.unwrap();
    assert_eq!(online(&game).await.account.access_token, "own-1");
}

#[tokio::test]
async fn a_guest_whose_account_is_gone_becomes_a_new_guest_and_others_go_offline() {
    let server = Server::start(opens_but_for("gone")).await;
    let account = |guest: Option<&str>| Account {
        player: "q".into(),
        access_token: "gone".into(),
        refresh_token: Some("stolen".into()),
        guest: guest.map(str::to_owned),
    };
    let game = Rookery::connect(server.url()).account(account(Some("Ana"))).unwrap();
    assert_eq!(online(&game).await.account.player, "p");
    let said = game.next_push().await.unwrap();
    assert_eq!(
        (&said["code"], &said["details"]["previous"]),
        (&json!("account_replaced"), &json!("q"))
    );
    let game = Rookery::connect(server.url()).account(account(None)).unwrap();
    let status = status(&game, |status| status.why.is_some()).await;
    assert_eq!(status.why.unwrap().code, Code::Server(ErrorCode::Unauthenticated));
    let calls = server.heard.lock().unwrap().accounts.clone();
    let stolen = r#"refresh {"refresh_token":"stolen"}"#;
    assert_eq!(calls, [stolen, r#"guest {"name":"Ana"}"#, stolen]);
}

#[tokio::test]
async fn signing_in_says_what_is_wrong() {
    let refused = Rookery::connect("nowhere").guest("Ana").await.unwrap_err();
    assert_eq!(refused.code, Code::Network);
    assert!(
        refused.to_string().contains("`nowhere` is not the URL of a server"),
        "{refused}"
    );
    let server = Server::start(opens).await;
    let refused = Rookery::connect(server.url()).login("Ana", "stolen").await.unwrap_err();
    assert_eq!(refused.code, Code::Server(ErrorCode::Unauthenticated));
}

#[tokio::test]
async fn who_signs_out_ends_the_session_and_the_tokens() {
    let server = Server::start(opens).await;
    let game = Rookery::connect(server.url())
        .register("Ana", "password")
        .await
        .unwrap();
    online(&game).await;
    game.logout().await.unwrap();
    assert_eq!(game.status().link, LinkState::Offline);
    let calls = server.heard.lock().unwrap().accounts.clone();
    assert_eq!(calls.last().unwrap(), r#"logout {"refresh_token":"again"}"#);
    let closes = |message: &(usize, Value)| message.1["type"] == "session.close";
    server
        .eventually("the session is closed", |heard| heard.messages.iter().any(closes))
        .await;
    assert_eq!(
        game.request("match.list", json!({})).await.unwrap_err().code,
        Code::Offline
    );
}

#[tokio::test]
async fn a_session_whose_guest_is_gone_goes_offline_and_not_on_as_another_player() {
    let server = Server::start(|connection, asked| match connection {
        1 => opens(connection, asked),
        _ => refuses(asked, "unauthenticated", json!({})),
    })
    .await;
    let account = Account {
        player: "p".into(),
        access_token: "good".into(),
        refresh_token: Some("stolen".into()),
        guest: Some("Ana".into()),
    };
    let game = Rookery::connect(server.url()).account(account).unwrap();
    online(&game).await;
    game.cut().await;
    status(&game, |status| status.why.is_some()).await;
    assert_eq!(
        server.heard.lock().unwrap().accounts,
        [r#"refresh {"refresh_token":"stolen"}"#]
    );
}

#[tokio::test(start_paused = true)]
async fn an_account_call_is_repeated_when_the_node_says_so_for_a_minute_at_most() {
    for (password, calls, refusal) in [
        ("crowded", 3, None),
        ("overrun", 3, Some(ErrorCode::RateLimited)),
        ("stolen", 1, Some(ErrorCode::Unauthenticated)),
    ] {
        let server = Server::start(opens).await;
        let answer = Rookery::connect(server.url()).register("Ana", password).await;
        assert_eq!(answer.err().map(|error| error.code), refusal.map(Code::Server));
        assert_eq!(server.heard.lock().unwrap().accounts.len(), calls, "{password}");
    }
}

#[tokio::test]
async fn a_registration_that_a_balancer_answers_has_an_unknown_outcome() {
    let server = Server::start(opens).await;
    let answer = Rookery::connect(server.url()).register("Ana", "balanced").await;
    assert_eq!(answer.unwrap_err().code, Code::Network);
}

#[tokio::test]
async fn a_reset_goes_to_the_next_node_only_if_its_code_is_unused() {
    for (refusal, calls) in [("internal", 1), ("draining", 2)] {
        let (first, second) = (Server::start(opens).await, Server::start(opens).await);
        let connect = Rookery::nearest([first.url(), second.url()]).await.unwrap();
        let refused = connect.reset_password(refusal, "a password", None).await.unwrap_err();
        assert_eq!(refused.code.as_str(), refusal);
        let heard = [first, second].map(|server| server.heard.lock().unwrap().accounts.len());
        assert_eq!(heard[0] + heard[1], calls, "{refusal}");
    }
}
