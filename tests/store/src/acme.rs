//! Tests how the database stores the encrypted state of ACME certificates.

use super::*;

suite! {
    the_state_of_acme_changes_only_from_the_revision_that_was_read,
}

async fn the_state_of_acme_changes_only_from_the_revision_that_was_read(place: &Place) {
    let store = place.open().await;
    let row = |slot, revision| AcmeRow {
        slot,
        revision,
        sealed: vec![0, 255, revision as u8],
    };
    assert!(store.swap_acme(row(0, 7), None).await.unwrap());
    assert!(!store.swap_acme(row(0, 8), None).await.unwrap());
    assert!(store.swap_acme(row(0, u32::MAX), Some(7)).await.unwrap());
    assert!(!store.swap_acme(row(0, 9), Some(7)).await.unwrap());
    assert!(store.swap_acme(row(1, 5), None).await.unwrap());
    store.sweep_acme(1, 3_600_000).await.unwrap();
    assert_eq!(store.read_acme().await.unwrap(), [row(0, u32::MAX), row(1, 5)]);
    store.sweep_acme(1, 0).await.unwrap();
    assert_eq!(store.read_acme().await.unwrap(), [row(1, 5)]);
    assert_eq!(
        store.read_watched(&node("a", 1), &[Watched::Acme]).await.unwrap()[0].mark,
        6
    );
}
