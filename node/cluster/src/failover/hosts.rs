//! Switches a node to another host of `store.url` that was promoted or chosen, even though the current host still accepts writes.

use std::time::Duration;

use rookery_base::beat;
use rookery_store::{HostWatch, Store, outranks};

const ASK_EVERY: Duration = Duration::from_secs(2);

pub(super) async fn keep_watching(store: Store, mut host: HostWatch) {
    let (place, mut reported, mut was_failing) = (host.place(), None, false);
    loop {
        beat::within(ASK_EVERY).await;
        let answer = host.other_primary().await;
        if !was_failing && let Err(error) = &answer {
            tracing::warn!(%place, error = error as &dyn std::error::Error, "another host of store.url cannot be reached");
        }
        was_failing = answer.is_err();
        let Ok(Some(other)) = answer else { continue };
        // Without a primary of its own the pool looks for one anyway.
        let own = match store.inspect(&[]).await {
            Ok(Some(sight)) if !sight.is_foreign && sight.primary.instance != other.instance => sight.primary,
            Ok(_) | Err(_) => continue,
        };
        if outranks(&other, &own) {
            tracing::warn!(%place, "another host of store.url was promoted or chosen: this node moves there");
            host.switch_to(&other);
        } else if reported.replace((own, other)) != Some((own, other)) {
            let remedy = match outranks(&own, &other) {
                true => "it was replaced, so stop it",
                false => "stop it, or choose one with `rookery store choose`",
            };
            tracing::warn!(%place, "another host of store.url takes writes too, and is not used: {remedy}");
        }
    }
}
