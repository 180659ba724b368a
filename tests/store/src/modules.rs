//! Published modules: the newest digest of a name, signatures, limits, and removal.

use rookery_store::boards::Definitions;
use std::collections::BTreeMap;

use rookery_test_proxy::{Proxy, Speed};

use super::*;

suite! {
    a_module_is_stored_once_and_the_last_published_is_its_names_newest,
    signatures_gather_and_the_oldest_goes_when_there_are_too_many,
    what_does_not_fit_is_not_stored_and_what_is_there_may_come_again,
    a_version_goes_when_no_live_match_uses_it_and_its_name_means_another,
    a_rollback_goes_to_what_the_name_meant_before_and_not_to_what_was_rolled_back,
    a_version_that_is_written_again_is_signed_takes_no_name_and_no_room_and_is_swept,
}

const ROOM: ModuleLimits = ModuleLimits {
    names_max: 100,
    versions_max: 100,
};

pub(super) fn module(name: &str, fill: u8) -> NewModule {
    NewModule {
        digest: Digest([fill; 32]),
        name: name.into(),
        version: format!("1.{fill}.0"),
        manifest: r#"{"tick_hz":0}"#.into(),
        component: vec![fill; 300_000].into(),
        signature: None,
    }
}

pub(super) async fn put(store: &Store, module: &NewModule) -> ModulePut {
    store
        .put_module_with(module, ROOM, &Definitions::default())
        .await
        .unwrap()
        .unwrap()
}

async fn found(store: &Store, reference: &str) -> Option<ModuleRow> {
    store.find_module(reference).await.unwrap()
}

async fn a_version_that_is_written_again_is_signed_takes_no_name_and_no_room_and_is_swept(place: &Place) {
    let store = place.open().await;
    let (head, lost) = (module("duel", 1), module("duel", 2));
    put(&store, &head).await;
    assert_eq!(
        store.missing_modules(&[head.digest, lost.digest]).await.unwrap(),
        [lost.digest]
    );
    let copy = |module: &NewModule| rookery_store::ModuleCopy {
        module: module.clone(),
        signatures: vec![rookery_store::NewSignature {
            text: "c2lnbmVk".into(),
            key_id: None,
        }],
        published_at_ms: 7,
    };
    assert!(store.rewrite_module(&copy(&lost)).await.unwrap());
    assert!(!store.rewrite_module(&copy(&lost)).await.unwrap());
    assert!(!store.rewrite_module(&copy(&module("nobody.duel", 3))).await.unwrap());
    let stored = store.get_module(&lost.digest).await.unwrap().unwrap();
    assert_eq!((stored.component, stored.module.is_head), (lost.component, false));
    assert_eq!(stored.module.signatures[0].text, "c2lnbmVk");
    assert_eq!(store.idle_released_modules().await.unwrap(), [lost.digest]);
    let two = ModuleLimits {
        versions_max: 2,
        ..ROOM
    };
    assert_eq!(
        store
            .put_module_with(&module("duel", 4), two, &Definitions::default())
            .await
            .unwrap()
            .unwrap(),
        ModulePut::New
    );
}

async fn a_module_is_stored_once_and_the_last_published_is_its_names_newest(place: &Place) {
    let store = place.open().await;
    let (old, new) = (module("duel", 1), module("duel", 2));
    assert_eq!(put(&store, &old).await, ModulePut::New);
    assert_eq!(put(&store, &old).await, ModulePut::Again);
    assert_eq!(put(&store, &new).await, ModulePut::New);
    assert_eq!(found(&store, "duel").await.unwrap().digest, new.digest);
    assert_eq!(found(&store, "arena").await, None);
    let by_digest = found(&store, &format!("duel@{}", old.digest)).await.unwrap();
    assert_eq!((by_digest.version.as_str(), by_digest.is_head), ("1.1.0", false));
    assert_eq!((by_digest.bytes, by_digest.signatures), (300_000, Vec::new()));
    assert_eq!(found(&store, &format!("arena@{}", old.digest)).await, None);
    assert_eq!(found(&store, "duel@beef").await, None);
    let stored = store.get_module(&new.digest).await.unwrap().unwrap();
    assert_eq!(
        (stored.component, stored.module.manifest),
        (new.component, new.manifest)
    );
    assert!(store.get_module(&Digest([9; 32])).await.unwrap().is_none());

    let heads = store.list_module_heads().await.unwrap();
    assert_eq!(heads.iter().map(|head| head.digest).collect::<Vec<_>>(), [new.digest]);
    let newest = store.newest_publication().await.unwrap();
    assert_eq!(newest.0, 1);

    // An author rolls back by publishing the old version again.
    tokio::time::sleep(Duration::from_millis(5)).await;
    assert_eq!(put(&store, &old).await, ModulePut::Again);
    let listed = store.list_modules().await.unwrap();
    assert!(store.newest_publication().await.unwrap().1 > newest.1);
    let heads: Vec<_> = listed.into_iter().map(|m| (m.digest, m.is_head)).collect();
    assert_eq!(heads.len(), 2);
    assert!(heads.contains(&(old.digest, true)) && heads.contains(&(new.digest, false)));
}

fn signed(module: NewModule, text: &str, key_id: Option<&str>) -> NewModule {
    NewModule {
        signature: Some(NewSignature {
            text: text.into(),
            key_id: key_id.map(str::to_owned),
        }),
        ..module
    }
}

async fn signatures_gather_and_the_oldest_goes_when_there_are_too_many(place: &Place) {
    let store = place.open().await;
    let signatures = async || {
        let row = found(&store, "duel").await.unwrap();
        let mut signatures: Vec<_> = row.signatures.into_iter().map(|s| (s.text, s.key_id)).collect();
        signatures.sort();
        signatures
    };
    let said = |text: &str, key_id: Option<&str>| (text.to_owned(), key_id.map(str::to_owned));
    put(&store, &signed(module("duel", 1), "AAAA+/==", None)).await;
    put(&store, &signed(module("duel", 1), "BBBB", Some("0123456789abcdef"))).await;
    put(&store, &module("duel", 1)).await;
    let both = [said("AAAA+/==", None), said("BBBB", Some("0123456789abcdef"))];
    assert_eq!(signatures().await, both);
    // Storing a signature again without its key keeps the key that is known, and storing it with one adds it.
    put(&store, &signed(module("duel", 1), "BBBB", None)).await;
    put(&store, &signed(module("duel", 1), "AAAA+/==", Some("ff"))).await;
    let both = [said("AAAA+/==", Some("ff")), said("BBBB", Some("0123456789abcdef"))];
    assert_eq!(signatures().await, both);
    // Another module has its own signatures.
    put(&store, &signed(module("arena", 2), "CCCC", None)).await;
    for no in 0..40 {
        put(&store, &signed(module("duel", 1), &format!("many{no:02}"), None)).await;
    }
    let kept = signatures().await;
    assert_eq!(kept.len(), 16);
    assert!(kept.contains(&said("many39", None)), "{kept:?}");
    let others = found(&store, "arena").await.unwrap().signatures;
    assert_eq!(others.len(), 1);
}

async fn what_does_not_fit_is_not_stored_and_what_is_there_may_come_again(place: &Place) {
    let store = place.open().await;
    let limits = ModuleLimits {
        names_max: 2,
        versions_max: 2,
    };
    let put = async |name, fill| {
        store
            .put_module_with(&module(name, fill), limits, &Definitions::default())
            .await
            .unwrap()
            .unwrap()
    };
    assert_eq!(put("duel", 1).await, ModulePut::New);
    assert_eq!(put("duel", 2).await, ModulePut::New);
    assert_eq!(put("duel", 3).await, ModulePut::TooManyVersions);
    assert_eq!(put("arena", 4).await, ModulePut::New);
    assert_eq!(put("echo", 5).await, ModulePut::TooManyNames);
    assert_eq!(put("arena", 6).await, ModulePut::New);
    assert_eq!(put("duel", 1).await, ModulePut::Again);
    assert_eq!(store.list_modules().await.unwrap().len(), 4);
    assert_eq!(found(&store, "echo").await, None);
    assert_eq!(found(&store, "duel").await.unwrap().digest, Digest([1; 32]));
}

async fn a_version_goes_when_no_live_match_uses_it_and_its_name_means_another(place: &Place) {
    let store = place.open().await;
    let (old, new) = (signed(module("duel", 7), "AAAA", None), module("duel", 8));
    put(&store, &old).await;
    put(&store, &new).await;
    let remove = async |name, digest| store.remove_module(name, &digest).await.unwrap();
    assert_eq!(remove("arena", old.digest).await, ModuleRemoval::NotFound);
    assert_eq!(remove("duel", Digest([9; 32])).await, ModuleRemoval::NotFound);
    assert_eq!(remove("duel", new.digest).await, ModuleRemoval::Newest);
    assert_eq!(store.module_matches().await.unwrap(), BTreeMap::new());
    let created = store.create_match(new_match()).await.unwrap();
    assert_eq!(store.module_matches().await.unwrap(), BTreeMap::from([(old.digest, 1)]));
    assert_eq!(remove("duel", old.digest).await, ModuleRemoval::Used { matches: 1 });
    store.finish_match(end_of(created.id, created.epoch)).await.unwrap();
    assert_eq!(remove("duel", old.digest).await, ModuleRemoval::Removed);
    assert_eq!(remove("duel", old.digest).await, ModuleRemoval::NotFound);
    assert!(store.get_module(&old.digest).await.unwrap().is_none());
    // Removing the last version removes the name.
    assert_eq!(remove("duel", new.digest).await, ModuleRemoval::Removed);
    assert_eq!(found(&store, "duel").await, None);
    assert_eq!(put(&store, &old).await, ModulePut::New);
    assert_eq!(found(&store, "duel").await.unwrap().signatures.len(), 1);
}

/// PostgreSQL only. The transfer takes twice as long as the server allows for other statements.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_large_component_goes_over_a_slow_link_both_ways_while_others_are_served() {
    const BYTES: usize = 12_000_000;
    const SPEED: Speed = Speed {
        delay: Duration::ZERO,
        bytes_per_s: Some(3_000_000),
    };
    let place = Place::postgres().await;
    let proxy = Proxy::to(&place.url, SPEED).await;
    // There are as many connections as there are fetches, but one must stay free for other operations.
    let options = StoreOptions {
        connections: 2,
        ..StoreOptions::default()
    };
    let store = Store::open(proxy.url(), options).await.unwrap();
    let life = node("a", register(&store, "a").await);
    let mut large = module("large", 1);
    // Bytes that the server cannot compress.
    let mut component = vec![0_u8; BYTES];
    rand::fill(&mut component[..]);
    large.component = component.into();

    let (done, is_done) = tokio::sync::watch::channel(false);
    let others = tokio::spawn({
        let store = store.clone();
        async move {
            let mut served = 0;
            while !*is_done.borrow() {
                assert!(store.renew_node(&life).await.unwrap(), "a lease is renewed meanwhile");
                served += 1;
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
            served
        }
    });
    let began = Instant::now();
    assert_eq!(
        store
            .put_module_with(&large, ROOM, &Definitions::default())
            .await
            .unwrap()
            .unwrap(),
        ModulePut::New
    );
    let fetches = all((0..2).map(|_| {
        let (store, digest) = (store.clone(), large.digest);
        async move { store.get_module(&digest).await.unwrap().unwrap().component }
    }));
    for fetched in fetches.await {
        assert!(fetched == large.component);
    }
    assert!(
        began.elapsed() > Duration::from_secs(10),
        "the link was slow: {:?}",
        began.elapsed()
    );
    done.send(true).unwrap();
    assert!(others.await.unwrap() > 20);
}

async fn a_rollback_goes_to_what_the_name_meant_before_and_not_to_what_was_rolled_back(place: &Place) {
    let store = place.open().await;
    let [good, bad, worse] = [1, 2, 3].map(|fill| module("duel", fill));
    let previous = async |of: &NewModule| store.previous_module(&of.digest).await.unwrap().map(|row| row.digest);
    let move_head = async |from: &NewModule, to: &NewModule| {
        store
            .move_module_head_with("duel", &from.digest, &to.digest, &Definitions::default())
            .await
            .unwrap()
            .unwrap()
    };
    for module in [&good, &module("arena", 9), &bad, &bad] {
        put(&store, module).await;
    }
    assert_eq!((previous(&good).await, previous(&bad).await), (None, Some(good.digest)));
    assert!(!move_head(&bad, &worse).await, "it is not stored");
    assert!(move_head(&bad, &good).await);
    assert_eq!(found(&store, "duel").await.unwrap().digest, good.digest);
    put(&store, &worse).await;
    assert_eq!(previous(&worse).await, Some(good.digest));
    assert!(!move_head(&bad, &good).await, "another version was published since");
}
