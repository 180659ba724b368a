//! Tests notifications: gapless numbering, the read marker, and limits.

use rookery_protocol::client::{JsonText, NotificationPage};
use serde_json::json;

use super::relations::{commit, execute};
use super::*;

suite! {
    numbers_have_no_gaps_whoever_writes,
    the_read_mark_only_rises_and_stops_at_the_last,
    notifications_are_bounded_by_count_and_age_and_no_number_returns,
    data_comes_back_as_it_was_written_and_too_much_is_invalid,
}

async fn notify(store: &Store, player: PlayerId, notifications: u32) -> u64 {
    let limits = SocialLimits {
        notifications,
        ..SocialLimits::default()
    };
    store
        .notify(Notify::new(player, "gift".into(), None).unwrap(), limits)
        .await
        .unwrap()
}

fn numbers(page: &NotificationPage) -> Vec<u64> {
    page.notifications.iter().map(|one| one.number).collect()
}

async fn numbers_have_no_gaps_whoever_writes(place: &Place) {
    let stores = [place.open().await, place.open().await];
    let (ana, ben) = (player_id(), player_id());
    let writers = (0..9).map(|turn| {
        let (store, players) = (stores[turn % 2].clone(), [[ana, ben], [ben, ana]][turn % 2]);
        let mut ops = players
            .map(|player| json!({"op": "notify", "player": player, "kind": "gift"}))
            .to_vec();
        // Every third commit is refused.
        ops.extend((turn % 3 == 0).then(|| json!({"op": "add", "name": "gold", "amount": -1})));
        async move { commit(&store, ops.into()).await }
    });
    tokio::join!(all(writers.collect::<Vec<_>>()), notify(&stores[0], ana, 10));
    for (player, last) in [(ana, 7), (ben, 6)] {
        let page = stores[1].notifications_of(player, None, None).await.unwrap();
        assert_eq!((numbers(&page), page.last), ((1..=last).collect(), last));
    }
    let range = Unsent {
        player: ben,
        after: 2,
        through: 4,
    };
    let unsent = stores[0].unsent_notifications(&[range]).await.unwrap();
    let unsent: Vec<_> = unsent
        .iter()
        .map(|(player, one)| (*player, one.number, one.module.as_deref()))
        .collect();
    assert_eq!(unsent, [(ben, 3, Some("game")), (ben, 4, Some("game"))]);
}

async fn the_read_mark_only_rises_and_stops_at_the_last(place: &Place) {
    let (store, ana) = (place.open().await, player_id());
    assert_eq!(store.mark_read(ana, 5).await.unwrap(), 0);
    for _ in 0..4 {
        notify(&store, ana, 10).await;
    }
    assert_eq!(
        [
            store.mark_read(ana, 2).await.unwrap(),
            store.mark_read(ana, 1).await.unwrap()
        ],
        [2, 2]
    );
    for (after, limit, expected) in [
        (None, None, &[3, 4][..]),
        (Some(0), Some(3), &[1, 2, 3]),
        (Some(u64::MAX), None, &[]),
    ] {
        let page = store.notifications_of(ana, after, limit).await.unwrap();
        assert_eq!((&numbers(&page)[..], page.read, page.last), (expected, 2, 4));
    }
    assert_eq!(store.mark_read(ana, u64::MAX).await.unwrap(), 4);
    notify(&store, ana, 10).await;
    assert_eq!(numbers(&store.notifications_of(ana, None, None).await.unwrap()), [5]);
}

async fn notifications_are_bounded_by_count_and_age_and_no_number_returns(place: &Place) {
    let (store, ana) = (place.open().await, player_id());
    let kept = async || numbers(&store.notifications_of(ana, Some(0), None).await.unwrap());
    for _ in 0..5 {
        notify(&store, ana, 3).await;
    }
    assert_eq!(kept().await, [3, 4, 5]);
    execute(&store, "update notifications set at = at - 7200000 where number < 5").await;
    store.sweep_inboxes(3_600_000).await.unwrap();
    assert_eq!(kept().await, [5]);
    assert_eq!(
        Vec::from_iter(store.first_notifications(&[ana, player_id()]).await.unwrap()),
        [(ana, 5)]
    );

    commit(
        &store,
        json!([{"op": "relate", "kind": "block", "player": ana, "other": player_id()}]),
    )
    .await;
    assert_eq!(
        Vec::from_iter(store.first_relation_changes(&[(ana, 0)]).await.unwrap()),
        [(ana, 1)]
    );
    execute(
        &store,
        "update notifications set at = 0; update relation_changes set at = 0",
    )
    .await;
    store.sweep_inboxes(3_600_000).await.unwrap();
    assert!(store.first_relation_changes(&[(ana, 0)]).await.unwrap().is_empty());
    assert_eq!((notify(&store, ana, 3).await, kept().await), (6, vec![6]));
}

async fn data_comes_back_as_it_was_written_and_too_much_is_invalid(place: &Place) {
    let (store, ana) = (place.open().await, player_id());
    let data = JsonText::new(r#"{"z": 1e400, "__proto__": "\u0000 🦀 \\"}"#);
    let notification = Notify::new(ana, "123".into(), data.clone()).unwrap();
    store.notify(notification, SocialLimits::default()).await.unwrap();
    let written = store
        .notifications_of(ana, None, None)
        .await
        .unwrap()
        .notifications
        .remove(0);
    assert_eq!(
        (written.kind.as_str(), written.data, written.module),
        ("123", data, None)
    );
    for (kind, data) in [("", String::new()), ("a\0", String::new()), ("gift", "x".repeat(4_095))] {
        let refused = commit(
            &store,
            json!([{"op": "notify", "player": ana, "kind": kind, "data": data}]),
        )
        .await;
        assert!(matches!(refused, Committed::Refused(why) if why.error == "invalid"));
    }
}
