//! Tests linking and unlinking credentials, and the tokens of sign-in providers.

use super::*;

suite! {
    a_key_is_moved_and_never_taken_from_another,
    of_links_that_race_one_wins,
    of_unlinks_that_race_one_leaves_the_last_credential,
    a_token_is_due_after_unlinking_and_one_node_gets_it,
}

const EXTERNAL: CredentialKind = CredentialKind::External;

async fn guest(store: &Store) -> PlayerId {
    let player = player_id();
    let account = NewAccount {
        player,
        name: "guest".into(),
        rename: false,
        credential: None,
        on_existing: OnExisting::Adopt,
        family: None,
    };
    store.open_account(account).await.unwrap();
    player
}

async fn of_links_that_race_one_wins(place: &Place) {
    let (a, b) = (place.open().await, place.open().await);
    for round in 0..8 {
        let (ana, ben, key) = (
            guest(&a).await,
            guest(&a).await,
            provider_key("steam", &format!("{round}")),
        );
        let outcomes = tokio::join!(
            a.link_credential_on(ana, EXTERNAL, &key, None),
            b.link_credential_on(ben, EXTERNAL, &key, None)
        );
        let (winner, loser) = match (outcomes.0.unwrap(), outcomes.1.unwrap()) {
            (Linking::Done, Linking::Taken) => (ana, ben),
            (Linking::Taken, Linking::Done) => (ben, ana),
            other => panic!("{other:?}"),
        };
        assert_eq!(
            a.find_credential(EXTERNAL, &key).await.unwrap().unwrap().player.id,
            winner
        );
        assert_eq!(
            a.link_credential_on(winner, EXTERNAL, &key, None).await.unwrap(),
            Linking::Done
        );

        // Two subjects of one provider, for one player.
        let [one, two] = ["a", "b"].map(|subject| provider_key("steam", &format!("{subject}{round}")));
        let outcomes = tokio::join!(
            a.link_credential_on(loser, EXTERNAL, &one, None),
            b.link_credential_on(loser, EXTERNAL, &two, None)
        );
        let outcomes = [outcomes.0.unwrap(), outcomes.1.unwrap()];
        assert!(
            outcomes.contains(&Linking::Done) && outcomes.contains(&Linking::HasOther),
            "{outcomes:?}"
        );
        assert_eq!(a.held_credentials(loser).await.unwrap().len(), 1);
    }
    let nobody = a
        .link_credential_on(player_id(), CredentialKind::Device, "phone", None)
        .await;
    assert_eq!(nobody.unwrap(), Linking::UnknownPlayer);
    let ana = guest(&a).await;
    for device in 0..=16 {
        let linked = a
            .link_credential_on(ana, CredentialKind::Device, &device.to_string(), None)
            .await;
        assert_eq!(
            linked.unwrap(),
            if device < 16 {
                Linking::Done
            } else {
                Linking::TooManyDevices
            }
        );
    }
}

async fn of_unlinks_that_race_one_leaves_the_last_credential(place: &Place) {
    let (a, b) = (place.open().await, place.open().await);
    for round in 0..8 {
        let (ana, id) = (guest(&a).await, round.to_string());
        a.link_credential_on(ana, EXTERNAL, &provider_key("steam", &id), None)
            .await
            .unwrap();
        a.link_credential_on(ana, CredentialKind::Device, &id, None)
            .await
            .unwrap();
        let outcomes = tokio::join!(
            a.unlink_credentials_on(ana, Unlink::Provider("steam"), None),
            b.unlink_credentials_on(ana, Unlink::Devices, None)
        );
        let outcomes = [outcomes.0.unwrap(), outcomes.1.unwrap()];
        assert!(
            outcomes.contains(&Unlinking::Done) && outcomes.contains(&Unlinking::Last),
            "{outcomes:?}"
        );
        assert_eq!(
            a.unlink_credentials_on(ana, Unlink::Provider("other\0"), None)
                .await
                .unwrap(),
            Unlinking::Done
        );
        assert_eq!(a.held_credentials(ana).await.unwrap().len(), 1);
    }
}

async fn a_token_is_due_after_unlinking_and_one_node_gets_it(place: &Place) {
    let (a, b) = (place.open().await, place.open().await);
    let (ana, key) = (guest(&a).await, provider_key("apple", "1"));
    let token = |text: &str| ProviderToken {
        id: "id".into(),
        provider: "apple".into(),
        client_id: "app".into(),
        token: text.into(),
    };
    let claim = async |store: &Store, wait_ms| {
        let due = store.claim_provider_token(&["apple"], wait_ms, wait_ms).await.unwrap();
        due.map(|due| (due.token.token, due.attempt))
    };
    let link = async |text: &str| {
        a.link_credential_on(ana, EXTERNAL, &key, None).await.unwrap();
        a.keep_provider_token(ana, &key, &token(text)).await.unwrap();
    };
    a.link_credential_on(ana, CredentialKind::Device, "phone", None)
        .await
        .unwrap();
    link("first").await;
    link("second").await;
    assert_eq!(claim(&a, 0).await, None);
    a.unlink_credentials_on(ana, Unlink::Provider("apple"), None)
        .await
        .unwrap();
    assert!(a.claim_provider_token(&["other"], 0, 0).await.unwrap().is_none());
    assert_eq!(claim(&a, 0).await, Some(("second".into(), 1)));
    let (here, there) = tokio::join!(claim(&a, 600_000), claim(&b, 600_000));
    assert_eq!(here.xor(there), Some(("second".into(), 2)));

    // The player returns while the revocation is under way.
    link("third").await;
    a.delete_provider_token(&token("second")).await.unwrap();
    assert_eq!(claim(&a, 0).await, None);
    a.unlink_credentials_on(ana, Unlink::Provider("apple"), None)
        .await
        .unwrap();
    assert_eq!(claim(&a, 0).await, Some(("third".into(), 1)));
    a.delete_provider_token(&token("third")).await.unwrap();
    assert_eq!(claim(&a, 0).await, None);

    // A sign-in that an unlinking has overtaken.
    a.keep_provider_token(ana, &key, &token("late")).await.unwrap();
    assert_eq!(claim(&a, 0).await, Some(("late".into(), 1)));
}

async fn a_key_is_moved_and_never_taken_from_another(place: &Place) {
    let store = place.open().await;
    let external = CredentialKind::External;
    let mut players = Vec::new();
    for key in ["old", "other"] {
        let account = super::players::account(external, key, "Ana");
        players.push(account.player);
        store.open_account(account).await.unwrap();
    }
    let holder = async |kind, key| Some(store.find_credential(kind, key).await.unwrap()?.player.id);
    for _repeat in 0..2 {
        store.move_provider_key("old", "other").await.unwrap();
        store.move_provider_key("old", "new").await.unwrap();
    }
    assert_eq!(holder(external, "old").await, None);
    assert_eq!(holder(external, "new").await, Some(players[0]));
    assert_eq!(holder(external, "other").await, Some(players[1]));
}
