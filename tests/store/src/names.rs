//! Tests renaming players and finding them by name.

use rookery_protocol::client::FoundPlayer;

use super::*;

suite! {
    a_password_moves_with_its_name_and_of_two_who_want_one_name_one_gets_it,
    changes_of_names_are_limited_and_followed_and_a_sign_in_does_not_undo_one,
    a_name_finds_few_of_its_players_and_the_registered_one_first,
}

fn account(name: &str, credential: Option<(CredentialKind, &str)>) -> NewAccount {
    NewAccount {
        player: player_id(),
        name: name.into(),
        rename: true,
        credential: credential.map(|(kind, key)| NewCredential {
            kind,
            key: key.into(),
            secret: Some(format!("secret of {name}")),
        }),
        on_existing: OnExisting::Adopt,
        family: None,
    }
}

async fn open(store: &Store, account: NewAccount) -> Player {
    match store.open_account(account).await.unwrap() {
        AccountOutcome::Opened(account) => account.player,
        AccountOutcome::Taken => panic!("the credential is taken"),
    }
}

async fn register(store: &Store, name: &str) -> PlayerId {
    open(
        store,
        account(name, Some((CredentialKind::Password, &name.to_lowercase()))),
    )
    .await
    .id
}

fn rename(player: PlayerId, name: &str) -> Rename {
    let spelling = name.to_lowercase();
    let key = spelling.replace('ß', "ss");
    Rename {
        player,
        name: name.into(),
        known_as: vec![key.clone(), spelling],
        key,
        limit: RenameLimit {
            count: 3,
            every_ms: 3_600_000,
        },
    }
}

async fn is_done(store: &Store, player: PlayerId, name: &str) -> bool {
    matches!(
        store.rename_player(&rename(player, name)).await.unwrap(),
        RenameOutcome::Done(_)
    )
}

async fn a_password_moves_with_its_name_and_of_two_who_want_one_name_one_gets_it(place: &Place) {
    let (store, other) = (place.open().await, place.open().await);
    let (ana, ben) = (register(&store, "Ana").await, register(&store, "Ben").await);
    let secret = async |key: &str| {
        store
            .find_credential(CredentialKind::Password, key)
            .await
            .unwrap()?
            .secret
    };
    assert_eq!(
        store.rename_player(&rename(ana, "BEN")).await.unwrap(),
        RenameOutcome::NameTaken
    );
    assert!(is_done(&store, ana, "ANA").await && is_done(&store, ana, "Straße").await);
    let hers = Some("secret of Ana".to_owned());
    assert_eq!(
        [secret("ana").await, secret("strasse").await, secret("straße").await],
        [None, hers, None]
    );
    assert!(is_done(&store, ben, "Ana").await, "the old name is free");
    assert!(
        is_done(&store, open(&store, account("guest", None)).await.id, "Ana").await,
        "a guest may have any name"
    );

    for round in 0..4 {
        let names = ["one", "two", "wanted"].map(|name| format!("{name} {round}"));
        let (one, two) = (register(&store, &names[0]).await, register(&store, &names[1]).await);
        let (first, second) = tokio::join!(is_done(&store, one, &names[2]), is_done(&other, two, &names[2]));
        assert_ne!(first, second);
        let kept = [secret(&names[0]).await.is_some(), secret(&names[1]).await.is_some()];
        assert_eq!(kept, [second, first]);
    }
}

async fn changes_of_names_are_limited_and_followed_and_a_sign_in_does_not_undo_one(place: &Place) {
    let store = place.open().await;
    let sign_in = async |name: &str| open(&store, account(name, Some((CredentialKind::Device, "phone")))).await;
    let changes = async |at_ms| store.renamed_after((at_ms, PlayerId::from_u128(0)), 10).await.unwrap();
    let ana = sign_in("Ana").await.id;
    assert_eq!(changes(0).await, []);
    assert_eq!(sign_in("Anna").await.name, "Anna");
    let first = changes(0).await.remove(0);
    assert_eq!((first.player, &*first.name), (ana, "Anna"));

    for name in ["One", "One", "Two", "Three", "Three"] {
        assert!(is_done(&store, ana, name).await, "{name}");
    }
    let refused = store.rename_player(&rename(ana, "Four")).await.unwrap();
    assert!(
        matches!(
            refused,
            RenameOutcome::TooOften {
                retry_ms: 3_000_000..=3_600_000
            }
        ),
        "{refused:?}"
    );
    assert_eq!(sign_in("Ana").await.name, "Three");
    assert_eq!(changes(first.at_ms + 1).await[0].name, "Three");
    let unknown = store.rename_player(&rename(player_id(), "Ana")).await.unwrap();
    assert_eq!(unknown, RenameOutcome::UnknownPlayer);
}

async fn a_name_finds_few_of_its_players_and_the_registered_one_first(place: &Place) {
    let store = place.open().await;
    let find = async |name: &str| {
        store
            .namesakes(name, &[name.to_lowercase()], player_id())
            .await
            .unwrap()
    };
    let oldest = NewAccount {
        player: PlayerId::from_u128(1),
        ..account("GUEST", Some((CredentialKind::Password, "guest")))
    };
    let player = open(&store, oldest).await.id;
    let mut guests = Vec::new();
    for name in ["Guest"; 105]
        .into_iter()
        .chain(["Guests", "Zoë", "Ｚoë", "Zoe", "ışık", "isik"])
    {
        guests.push(open(&store, account(name, None)).await.id);
    }
    guests.truncate(105);
    guests.sort_unstable_by(|one, other| other.cmp(one));

    let Namesakes { players, more } = find("guest").await;
    let (name, registered) = ("GUEST".into(), true);
    assert_eq!(
        (&players[0], more),
        (
            &FoundPlayer {
                player,
                name,
                registered
            },
            true
        )
    );
    assert_eq!(
        Vec::from_iter(players[1..].iter().map(|found| found.player)),
        guests[..19]
    );
    for (typed, expected) in [("ZOE\u{308}", &["Zoë", "Ｚoë"][..]), ("ışık", &["ışık"]), ("Gues", &[])] {
        let Namesakes { players, more } = find(typed).await;
        let names = BTreeSet::from_iter(players.iter().map(|found| &*found.name));
        assert_eq!((&*Vec::from_iter(names), more), (expected, false), "{typed}");
    }
}

#[test]
fn changes_are_allowed_in_a_row_and_come_back_one_by_one() {
    let limit = RenameLimit {
        count: 2,
        every_ms: 100,
    };
    assert_eq!(limit.spend(0, 1_000), Ok(1_100));
    assert_eq!(limit.spend(1_100, 1_010), Ok(1_200));
    assert_eq!(limit.spend(1_200, 1_020), Err(80));
    assert_eq!(limit.spend(1_200, 1_100), Ok(1_300));
    assert_eq!(limit.spend(1_300, 9_000), Ok(9_100));
    assert!(RenameLimit { every_ms: 0, ..limit }.spend(1_200, 1_020).is_ok());
}
