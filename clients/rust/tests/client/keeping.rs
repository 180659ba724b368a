use std::fs;
use std::path::{Path, PathBuf};

use rookery_client::{Account, Code, Connect, LinkState, Rookery};
use serde_json::json;
use tempfile::TempDir;

use super::loopback::{Server, opens};

fn keeping(server: &Server, folder: &TempDir) -> Connect {
    Rookery::connect(server.url()).keep(folder.path().join("game/account.json"))
}

fn expired(player: &str) -> Account {
    Account {
        player: player.into(),
        access_token: "expired".into(),
        refresh_token: Some("own".into()),
        guest: None,
    }
}

#[tokio::test]
async fn a_kept_guest_comes_back_until_the_logout() {
    let (server, folder) = (Server::start(opens).await, TempDir::new().unwrap());
    assert!(keeping(&server, &folder).resume().await.unwrap().is_none());
    let (first, second) = tokio::join!(
        keeping(&server, &folder).guest("Ana"),
        keeping(&server, &folder).guest("Ana")
    );
    let (first, second) = (first.unwrap(), second.unwrap());
    assert_eq!(first.status().account, second.status().account);
    #[cfg(unix)]
    {
        use std::os::unix::fs::MetadataExt;
        let file = fs::metadata(folder.path().join("game/account.json")).unwrap();
        assert_eq!(file.mode() & 0o777, 0o600);
    }
    first.logout().await.unwrap();
    assert!(keeping(&server, &folder).resume().await.unwrap().is_none());
    assert_eq!(server.heard.lock().unwrap().accounts.len(), 2, "one guest, one logout");
}

#[tokio::test]
async fn a_file_that_an_editor_has_saved_is_read_and_any_other_file_is_left_alone() {
    let (server, folder) = (Server::start(opens).await, TempDir::new().unwrap());
    let file = folder.path().join("saved.json");
    let connect = || Rookery::connect(server.url()).keep(&file);
    fs::write(&file, format!("\u{feff}{:#}\r\n", json!(expired("p")))).unwrap();
    let resumed = connect().resume().await.unwrap().unwrap();
    assert_eq!(resumed.status().account, expired("p"));
    fs::write(&file, r#"{"level": 7}"#).unwrap();
    let refused = connect().guest("Ana").await.unwrap_err();
    assert!(refused.message.contains("saved.json"), "{refused}");
    assert!(connect().register("Ana", "password").await.is_err());
    assert_eq!(fs::read_to_string(&file).unwrap(), r#"{"level": 7}"#);
    assert_eq!(server.heard.lock().unwrap().accounts, [""; 0], "no account is made");
}

#[tokio::test]
async fn a_renewal_leaves_another_players_file_alone() {
    let (server, folder) = (Server::start(opens).await, TempDir::new().unwrap());
    let kept = Account {
        refresh_token: Some("theirs".into()),
        ..expired("q")
    };
    fs::create_dir(folder.path().join("game")).unwrap();
    fs::write(folder.path().join("game/account.json"), json!(kept).to_string()).unwrap();
    let game = keeping(&server, &folder).account(expired("p")).unwrap();
    game.credentials().await.unwrap();
    assert_eq!(
        server.heard.lock().unwrap().accounts[1],
        r#"refresh {"refresh_token":"own"}"#
    );
    let resumed = keeping(&server, &folder).resume().await.unwrap().unwrap();
    assert_eq!(resumed.status().account, kept);
}

#[tokio::test]
async fn a_file_that_cannot_be_written_is_reported_and_the_session_goes_on() {
    let (server, folder) = (Server::start(opens).await, TempDir::new().unwrap());
    // The name leaves room for the lock's ending, but not for a draft's.
    let file = folder.path().join(format!("{:x>250}", "account.json"));
    fs::write(&file, json!(expired("p")).to_string()).unwrap();
    let connect = Rookery::connect(server.url()).keep(file);
    let game = connect.resume().await.unwrap().unwrap();
    game.credentials().await.unwrap();
    let said = game.next_push().await.unwrap();
    assert!(said["message"].as_str().unwrap().contains("account.json"), "{said}");
    assert_eq!(game.status().account.refresh_token.as_deref(), Some("again"));
    assert_ne!(game.status().link, LinkState::Offline);
}

#[tokio::test]
async fn json_that_is_not_a_nodes_answer_deletes_no_account() {
    let (server, folder) = (Server::start(opens).await, TempDir::new().unwrap());
    let game = keeping(&server, &folder).guest("Ana").await.unwrap();
    // This server answers every call that has an access token with a list of credentials.
    assert_eq!(game.delete_account().await.unwrap_err().code, Code::Network);
    assert_eq!(game.export_account().await.unwrap_err().code, Code::Network);
    assert!(keeping(&server, &folder).resume().await.unwrap().is_some());
}

/// Resumes an account whose access token has expired, and returns its file too.
async fn resumed(server: &Server, folder: &TempDir, refresh_token: &str) -> (Rookery, PathBuf) {
    let (file, mut account) = (folder.path().join("account.json"), expired("p"));
    account.refresh_token = Some(refresh_token.into());
    fs::write(&file, json!(account).to_string()).unwrap();
    let connect = Rookery::connect(server.url()).keep(&file);
    (connect.resume().await.unwrap().unwrap(), file)
}

fn stored(file: &Path) -> Account {
    serde_json::from_slice(&fs::read(file).unwrap()).unwrap()
}

#[tokio::test]
async fn after_a_passing_error_the_file_is_written_at_close_or_at_the_next_renewal() {
    for closes in [true, false] {
        let (server, folder) = (Server::start(opens).await, TempDir::new().unwrap());
        let (game, file) = resumed(&server, &folder, "own").await;
        let lock = folder.path().join("account.json.lock");
        fs::remove_file(&lock).unwrap();
        fs::create_dir(&lock).unwrap();
        game.credentials().await.unwrap();
        fs::remove_dir(&lock).unwrap();
        if closes {
            game.close().await;
        } else {
            // The server refuses this password as it does an expired access token.
            game.remove_password("stolen").await.unwrap_err();
        }
        assert_eq!(stored(&file), game.status().account, "closes: {closes}");
        let calls = server.heard.lock().unwrap().accounts.join(" ");
        assert_eq!(calls.matches("own").count(), 1, "a retired token is not used: {calls}");
    }
}

#[tokio::test]
async fn close_waits_until_a_renewal_is_in_the_file() {
    let (server, folder) = (Server::start(opens).await, TempDir::new().unwrap());
    let (game, file) = resumed(&server, &folder, "slow").await;
    let closing = async {
        server.eventually("a refresh", |heard| heard.accounts.len() > 1).await;
        game.close().await;
        assert_eq!(stored(&file).refresh_token.as_deref(), Some("again"));
    };
    let _ = tokio::join!(game.credentials(), closing);
}

#[tokio::test]
async fn what_a_process_has_stored_without_the_lock_is_neither_overwritten_nor_removed() {
    for token in ["slow", "slow and stolen"] {
        let (server, folder) = (Server::start(opens).await, TempDir::new().unwrap());
        let (game, file) = resumed(&server, &folder, token).await;
        let other = async {
            server.eventually("a refresh", |heard| heard.accounts.len() > 1).await;
            fs::write(&file, json!(expired("q")).to_string()).unwrap();
        };
        let _ = tokio::join!(game.credentials(), other);
        assert_eq!(stored(&file), expired("q"), "{token}");
        assert_eq!(fs::read_dir(&folder).unwrap().count(), 2, "no draft stays");
    }
}
