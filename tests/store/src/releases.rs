//! Tests game releases: their chunks, the transaction that activates one, and what cleanup may remove.

use std::collections::BTreeMap;

use rookery_store::boards::{Definition, Definitions, Keep, Order};
use rookery_store::releases::{Activation, ActivationRefusal, CHUNK_OVERHEAD, ReleaseRow};

use super::*;

suite! {
    chunks_are_stored_once_and_within_the_bound,
    an_activation_writes_all_or_nothing,
    of_concurrent_activations_one_takes_effect,
    a_sweep_removes_nothing_that_a_deploy_has_wanted_or_activated_meanwhile,
    versions_of_releases_count_for_no_limit_and_go_when_nothing_needs_them,
}

const FUTURE: u64 = i64::MAX as u64;

fn digest(fill: u8) -> Digest {
    Digest([fill; 32])
}

/// Returns a test chunk for each number, by digest. Chunk `n` is `n` bytes long.
fn chunks(numbers: &[u8]) -> BTreeMap<Digest, Bytes> {
    numbers.iter().map(|&n| (digest(n), (0..n).collect())).collect()
}

fn module(name: &str, fill: u8) -> (NewModule, Definitions) {
    let module = NewModule {
        digest: digest(fill),
        name: name.into(),
        version: "1".into(),
        manifest: "{}".into(),
        component: vec![fill].into(),
        signature: None,
    };
    let board = Definition {
        keep: Keep::Sum,
        order: Order::High,
        period: None,
        initial: None,
    };
    (
        module,
        Definitions {
            namespace: name.into(),
            boards: [("wins".into(), board)].into(),
        },
    )
}

/// Builds the activation of the next game release, with the version of `duel` that `fill` identifies.
async fn next(store: &Store, fill: u8) -> Activation {
    let state = store.read_releases().await.unwrap();
    Activation {
        mark: state.mark,
        request: format!("request {fill}"),
        outcome: format!("outcome {fill}"),
        release: ReleaseRow {
            number: state.last + 1,
            digest: digest(fill),
            manifest: vec![digest(fill)],
            signatures: None,
            previous: state.active,
            author: "ana".into(),
            created_at: 1,
            replaced_at: None,
        },
        chunks: BTreeSet::new(),
        guarded: BTreeSet::new(),
        modules: vec![module("duel", fill)],
        names_max: 1,
    }
}

/// Activates the next game release, and returns the new `releases_mark`.
async fn deploy(store: &Store, fill: u8) -> u64 {
    store.activate_release(&next(store, fill).await).await.unwrap().unwrap();
    store.releases_mark().await.unwrap()
}

async fn versions(store: &Store) -> BTreeSet<u8> {
    store
        .list_modules()
        .await
        .unwrap()
        .iter()
        .map(|row| row.digest.0[0])
        .collect()
}

async fn chunks_are_stored_once_and_within_the_bound(place: &Place) {
    let (store, bound) = (place.open().await, 203 + 3 * CHUNK_OVERHEAD);
    let (one, other) = (chunks(&[1, 200]), chunks(&[1, 2]));
    let both = tokio::try_join!(store.put_chunks(&one, bound), store.put_chunks(&other, bound));
    assert_eq!(both.unwrap(), (true, true));
    assert!(!store.put_chunks(&chunks(&[2, 3]), bound).await.unwrap());
    assert!(store.put_chunks(&one, 0).await.unwrap());
    assert_eq!(store.read_releases().await.unwrap().bytes, bound);
    for (digest, content) in chunks(&[1, 2, 200]) {
        assert_eq!(store.read_chunk(&digest).await.unwrap(), Some(content));
    }
    assert_eq!(
        store.want_chunks(&[digest(2), digest(3)]).await.unwrap(),
        [(digest(2), 2)].into()
    );
    assert_eq!(store.list_chunks(Some(digest(1))).await.unwrap().len(), 2);
}

async fn an_activation_writes_all_or_nothing(place: &Place) {
    let store = place.open().await;
    let mut release = next(&store, 1).await;
    release.chunks.insert(digest(1));
    release.modules.push(module("arena", 2));
    for why in [ActivationRefusal::ChunksMissing, ActivationRefusal::TooManyNames] {
        assert_eq!(store.activate_release(&release).await.unwrap(), Err(why));
        assert!(versions(&store).await.is_empty() && store.list_boards().await.unwrap().is_empty());
        assert_eq!(store.release_outcome("request 1").await.unwrap(), None);
        store.put_chunks(&chunks(&[1]), u64::MAX).await.unwrap();
    }
    release.names_max = 2;
    store.activate_release(&release).await.unwrap().unwrap();
    let state = store.read_releases().await.unwrap();
    assert_eq!((state.active, state.releases), (Some(1), vec![release.release]));
    assert_eq!(store.list_boards().await.unwrap().len(), 2);
    assert_eq!(store.release_outcome("request 1").await.unwrap().unwrap(), "outcome 1");
    let polls = store.read_watched(&node("a", 1), &[Watched::Releases]).await.unwrap();
    assert!(state.mark > 0 && polls[0].mark == state.mark);
}

async fn of_concurrent_activations_one_takes_effect(place: &Place) {
    let store = place.open().await;
    let (one, other) = (next(&store, 1).await, next(&store, 2).await);
    let winner = match tokio::try_join!(store.activate_release(&one), store.activate_release(&other)).unwrap() {
        (Ok(()), Err(ActivationRefusal::Stale)) => 1,
        (Err(ActivationRefusal::Stale), Ok(())) => 2,
        both => panic!("{both:?}"),
    };
    assert_eq!(versions(&store).await, [winner].into());
    assert_eq!(store.read_releases().await.unwrap().releases[0].digest, digest(winner));
}

async fn a_sweep_removes_nothing_that_a_deploy_has_wanted_or_activated_meanwhile(place: &Place) {
    let (store, all) = (place.open().await, [1, 2, 3].map(digest));
    store.put_chunks(&chunks(&[1, 2, 3]), u64::MAX).await.unwrap();
    let age = Sql::both("update release_chunks set wanted_at = 1");
    store
        .write(async |transaction| transaction.script(&age).await)
        .await
        .unwrap();
    deploy(&store, 1).await;
    let (stale, mark) = (deploy(&store, 2).await, deploy(&store, 3).await);
    assert!(!store.remove_chunks(stale, &all, FUTURE).await.unwrap());
    assert!(!store.remove_releases(stale, &[1]).await.unwrap());
    assert!(!store.remove_released_module(stale, &digest(1)).await.unwrap());
    store.want_chunks(&[digest(1)]).await.unwrap();
    store.put_chunks(&chunks(&[2]), u64::MAX).await.unwrap();
    assert!(store.remove_chunks(mark, &all, 2).await.unwrap());
    assert_eq!(store.read_chunk(&digest(3)).await.unwrap(), None);
    assert!(store.remove_releases(mark, &[2, 3]).await.unwrap());
    let state = store.read_releases().await.unwrap();
    let left = Vec::from_iter(state.releases.iter().map(|row| (row.number, row.previous)));
    assert_eq!(
        (left, state.bytes),
        (vec![(3, Some(1)), (1, None)], 3 + 2 * CHUNK_OVERHEAD)
    );
}

async fn versions_of_releases_count_for_no_limit_and_go_when_nothing_needs_them(place: &Place) {
    let store = place.open().await;
    let limits = ModuleLimits {
        names_max: 1,
        versions_max: 1,
    };
    let by_hand = async |fill| {
        store
            .put_module_with(&module("duel", fill).0, limits, &Definitions::default())
            .await
            .unwrap()
            .unwrap()
    };
    for fill in [1, 2, 7] {
        deploy(&store, fill).await;
    }
    assert_eq!((by_hand(3).await, by_hand(2).await), (ModulePut::New, ModulePut::Again));
    deploy(&store, 3).await;
    let mark = deploy(&store, 4).await;
    store.create_match(new_match()).await.unwrap();
    let idle = BTreeSet::from_iter(store.idle_released_modules().await.unwrap());
    assert_eq!(idle, [1, 7].map(digest).into());
    for fill in 1..=7 {
        assert!(store.remove_released_module(mark, &digest(fill)).await.unwrap());
    }
    assert_eq!(versions(&store).await, [2, 3, 4, 7].into());
}
