//! Tests modders and mods: the order of their changes, the limits on publishing, and a mod's data.

use super::modules::module;
use super::*;

suite! {
    a_reader_of_changes_misses_none_and_a_modder_outlasts_their_token,
    publications_at_once_keep_within_the_limits,
    a_mods_data_is_measured_and_erased_and_no_other_modules,
}

fn token(hash: &str) -> ModderChange {
    ModderChange::Token {
        hash: hash.into(),
        now_ms: 1,
        expires_at: None,
    }
}

fn new_mod(name: &str, fill: u8) -> NewMod {
    NewMod {
        module: module(name, fill),
        modder: "ana".into(),
        texts: ModTexts::default(),
        has_match: true,
        boards: Default::default(),
        mods_max: 2,
        versions_max: 2,
    }
}

async fn a_reader_of_changes_misses_none_and_a_modder_outlasts_their_token(place: &Place) {
    let store = place.open().await;
    for (change, outcome) in [
        (ModderChange::Revoke, ModderChanged::NotFound),
        (token("a"), ModderChanged::Done),
        (token("b"), ModderChanged::Taken),
        (ModderChange::Suspend(Some("spam".into())), ModderChanged::Done),
        (ModderChange::Revoke, ModderChanged::Done),
        (token("b"), ModderChanged::Done),
    ] {
        assert_eq!(
            store.change_modder("ana", &change).await.unwrap(),
            outcome,
            "{change:?}"
        );
    }
    let first = store.mod_changes(0).await.unwrap();
    let ana = &first.modders[0];
    assert_eq!(
        (ana.hash.as_deref(), ana.suspended.as_deref()),
        (Some("b"), Some("spam"))
    );
    assert!(store.list_operators().await.unwrap().is_empty());

    for number in 0..510 {
        store.change_modder(&format!("m{number}"), &token("c")).await.unwrap();
    }
    store.put_mod(&new_mod("ana.ctf", 1)).await.unwrap().unwrap();
    let page = store.mod_changes(first.through).await.unwrap();
    let rest = store.mod_changes(page.through).await.unwrap();
    assert_eq!((page.modders.len(), rest.modders.len(), rest.mods.len()), (500, 10, 1));
    assert_eq!(rest.through, rest.newest);
}

async fn publications_at_once_keep_within_the_limits(place: &Place) {
    let store = place.open().await;
    let outcomes = all((0..6).map(|fill| {
        let store = store.clone();
        async move { store.put_mod(&new_mod(&format!("ana.m{fill}"), fill)).await.unwrap() }
    }));
    let refusals = Vec::from_iter(outcomes.await.into_iter().filter_map(Result::err));
    assert_eq!(refusals, vec![ModRefusal::TooManyMods; 4]);

    let name = store.mod_changes(0).await.unwrap().mods[0].name.clone();
    for fill in 10..14 {
        store.put_mod(&new_mod(&name, fill)).await.unwrap().unwrap();
    }
    for fill in 10..14 {
        let found = store.get_module(&Digest([fill; 32])).await.unwrap();
        assert_eq!(found.is_some(), fill >= 12, "{fill}");
    }
}

async fn a_mods_data_is_measured_and_erased_and_no_other_modules(place: &Place) {
    let store = place.open().await;
    let (joined, stranger) = (player_id(), player_id());
    for (name, fill) in [("ana.a", 1), ("ana.b", 2)] {
        store.put_mod(&new_mod(name, fill)).await.unwrap().unwrap();
        store.join_mods(&[(name.into(), joined)]).await.unwrap();
        let write = ValueWrite {
            key: ValueKey {
                module: Some(name.into()),
                owner: None,
                collection: "c".into(),
                key: "k".into(),
            },
            value: Some(vec![b'x'; 1_000].into()),
            expect: Expect::Anything,
            effect: None,
            owned_max: None,
        };
        store.write_value(write).await.unwrap().unwrap();
    }
    let kept = async |name| {
        let players = store.joined_among(name, &[joined, stranger]).await.unwrap();
        (store.measure_mod(name).await.unwrap().stored, players)
    };
    assert!(!store.erase_mod_data("ana.a").await.unwrap(), "it is live");
    assert_eq!(kept("ana.a").await, (1_130, vec![joined]));
    store.change_mod("ana.a", &ModChange::Remove).await.unwrap();
    while store.erase_mod_data("ana.a").await.unwrap() {}
    assert_eq!(kept("ana.a").await, (0, vec![]));
    assert_eq!(kept("ana.b").await, (1_130, vec![joined]));
}
