//! Tests password changes, and the sign-ins that they must revoke.

use rookery_protocol::peer::players::Login;
use rookery_store::personal::{Listing, PASSWORD_EVENTS, SIGN_INS};

use super::*;

suite! {
    no_sign_in_or_link_that_races_with_a_change_survives_it,
    a_change_ends_any_number_of_sign_ins_in_steps,
    of_resets_that_race_one_counts_and_twenty_events_of_a_kind_stay,
}

fn family(name: &str) -> NewFamily {
    NewFamily {
        family: name.into(),
        hash: "hash".into(),
        expires_in_ms: 600_000,
    }
}

fn account(kind: CredentialKind, key: &str, sign_in: &str) -> NewAccount {
    let (key, secret) = (key.into(), Some("old".into()));
    NewAccount {
        player: player_id(),
        name: "Ana".into(),
        rename: false,
        credential: Some(NewCredential { kind, key, secret }),
        on_existing: OnExisting::Adopt,
        family: Some(family(sign_in)),
    }
}

/// Registers a player with the password `old` and one sign-in, which is named after the player.
async fn register(store: &Store, name: &str) -> PlayerId {
    let account = account(CredentialKind::Password, name, name);
    store.open_account(account.clone()).await.unwrap();
    account.player
}

fn change(sign_in: &str) -> PasswordEdit {
    PasswordEdit::Change {
        sign_in: sign_in.into(),
        current: "old".into(),
        secret: "new".into(),
    }
}

async fn rows_of(store: &Store, listing: &Listing, player: PlayerId) -> usize {
    let page = store.personal_page((listing, player), None, 1_000).await;
    page.unwrap().unwrap().rows.len()
}

async fn no_sign_in_or_link_that_races_with_a_change_survives_it(place: &Place) {
    let (a, b) = (place.open().await, place.open().await);
    for round in 0..rookery_features::scaled(10, 100) {
        let (own, device, stolen) = (format!("ana{round}"), format!("phone{round}"), format!("stolen{round}"));
        let (ana, is_done) = (register(&a, &own).await, std::sync::atomic::AtomicBool::new(false));
        a.link_credential_on(ana, CredentialKind::Device, &device, None)
            .await
            .unwrap();
        a.start_family_on(ana, &family(&stolen), None).await.unwrap();
        let thief = async |way: u8| {
            for attempt in 0.. {
                let (sign_in, was_done) = (format!("{round}/{way}/{attempt}"), is_done.load(Ordering::SeqCst));
                match way {
                    0 => drop(b.open_account(account(CredentialKind::Device, &device, &sign_in)).await),
                    1 => drop(
                        b.start_family_on(ana, &family(&sign_in), Some(Basis::Password("old")))
                            .await,
                    ),
                    _ => drop(
                        b.link_credential_on(ana, CredentialKind::Device, &stolen, Some(Basis::SignIn(&stolen)))
                            .await,
                    ),
                }
                if was_done {
                    break;
                }
                // Writers that never pause would starve another process on SQLite.
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
        };
        let owner = async {
            tokio::time::sleep(Duration::from_millis(10)).await;
            let written = a.write_password(ana, &change(&own), &[]).await;
            is_done.store(true, Ordering::SeqCst);
            assert!(matches!(written, Ok(PasswordWrite::Done(..))), "{written:?}");
        };
        tokio::join!(thief(0), thief(1), thief(2), owner);
        assert_eq!(rows_of(&a, &SIGN_INS, ana).await, 1, "round {round}");
        assert_eq!(a.held_credentials(ana).await.unwrap().len(), 1, "round {round}");
    }
}

async fn a_change_ends_any_number_of_sign_ins_in_steps(place: &Place) {
    let store = place.open().await;
    let ana = register(&store, "ana").await;
    let many = format!(
        "with recursive n (i) as (select 1 union all select i + 1 from n where i < 1200)
         insert into refresh_tokens (family, player, hash, rotated_at, expires_at, created_at) select 'f' || i, '{ana}', '', 1, 1, i from n"
    );
    let many = Sql::both(many.leak());
    store
        .write(async |transaction| transaction.script(&many).await)
        .await
        .unwrap();
    let mut steps = Vec::new();
    loop {
        assert_eq!(store.password_of(ana).await.unwrap().unwrap().secret, "old");
        match store.write_password(ana, &change("ana"), &[]).await.unwrap() {
            PasswordWrite::Unfinished(ended) => steps.push(ended.len()),
            PasswordWrite::Done(_, ended) => break steps.push(ended.len()),
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(steps, [500, 500, 200]);
    assert_eq!(store.revocations_since(0).await.unwrap().families.len(), 1_200);
    assert_eq!(store.read_sign_ins(&["ana".into()]).await.unwrap().len(), 1);
}

async fn of_resets_that_race_one_counts_and_twenty_events_of_a_kind_stay(place: &Place) {
    let (a, b) = (place.open().await, place.open().await);
    let ana = register(&a, "ana").await;
    for round in 0..22 {
        let code = NewResetCode {
            player: ana,
            hash: format!("code{round}"),
            author: "operator:sam".into(),
            valid_ms: 600_000,
            valid_max: None,
        };
        a.add_reset_code(&code).await.unwrap();
        assert_eq!(b.reset_code_holder(&code.hash).await.unwrap(), Some(ana));
        let [one, other] = ["a", "b"].map(|secret| PasswordEdit::Reset {
            code: code.hash.clone(),
            login: Login {
                name: "Eve".into(),
                key: "eve".into(),
                secret: secret.into(),
            },
        });
        let outcomes = tokio::join!(a.write_password(ana, &one, &[]), b.write_password(ana, &other, &[]));
        let change = match (outcomes.0.unwrap(), outcomes.1.unwrap()) {
            (PasswordWrite::Done(change, _), PasswordWrite::Stale)
            | (PasswordWrite::Stale, PasswordWrite::Done(change, _)) => change,
            other => panic!("{other:?}"),
        };
        assert_eq!(a.rewrite_password(&change).await.unwrap(), PasswordWrite::Stale);
        assert_eq!(a.passwords_changed_since(change.at_ms).await.unwrap(), [change]);
    }
    assert_eq!(rows_of(&a, &PASSWORD_EVENTS, ana).await, 40);
}
