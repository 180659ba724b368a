use rookery_client::{Account, Code, Credential, Proof, Rookery};
use rookery_protocol::ErrorCode;

use super::loopback::{Server, opens};

fn calls(server: &Server) -> Vec<String> {
    server.heard.lock().unwrap().accounts.clone()
}

#[tokio::test]
async fn a_sign_in_with_a_provider_opens_a_session() {
    let server = Server::start(opens).await;
    let connect = Rookery::connect(server.url());
    let (game, signed_in) = connect.sign_in("steam", &Proof::token("14ab")).await.unwrap();
    assert_eq!(
        (&*signed_in.name, signed_in.created, signed_in.provider_token.as_deref()),
        ("Ana", true, Some("theirs"))
    );
    assert_eq!(game.status().account.guest, None);
    assert!(calls(&server)[0].contains(r#""provider":"steam""#) && calls(&server)[0].contains(r#""token":"14ab""#));
    server
        .eventually("the session is opened", |heard| {
            heard.messages.iter().any(|(_, open)| open["token"] == "a")
        })
        .await;
}

#[tokio::test]
async fn linking_renews_an_expired_access_token_but_does_not_repeat_a_refused_proof() {
    let server = Server::start(opens).await;
    let account = Account {
        player: "p".into(),
        access_token: "expired".into(),
        refresh_token: Some("good".into()),
        guest: Some("Ana".into()),
    };
    let game = Rookery::connect(server.url()).account(account).unwrap();
    // The server puts the call and the access token into its answer.
    let seen = |credentials: Vec<Credential>| {
        (
            credentials[0].provider.clone().unwrap(),
            credentials[0].subject.clone().unwrap(),
        )
    };
    let linked = game.link("steam", &Proof::token("14ab")).await.unwrap();
    assert_eq!(seen(linked.credentials), ("link".into(), "refresh-2".into()));
    let refused = game.link("steam", &Proof::token("forged")).await.unwrap_err();
    assert_eq!(refused.code, Code::Server(ErrorCode::Unauthenticated));
    assert_eq!(calls(&server).len(), 4);

    game.link_device("phone").await.unwrap();
    game.unlink("steam").await.unwrap();
    game.unlink_devices().await.unwrap();
    assert_eq!(seen(game.credentials().await.unwrap()).0, "credentials");
    assert_eq!(
        calls(&server)[4..],
        [
            r#"link {"device":"phone"}"#,
            r#"unlink {"provider":"steam"}"#,
            r#"unlink {"devices":true}"#,
            "credentials {}"
        ]
    );
}
