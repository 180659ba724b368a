//! Leads a node to another host of `store.url` when that has been promoted or chosen, although its own still takes writes.

use std::time::Duration;

use rookery_store::{HostWatch, Store, outranks};

const ASK_EVERY: Duration = Duration::from_secs(2);

pub(super) async fn keep_watching(store: Store, mut host: HostWatch) {
    let (place, mut reported) = (host.place(), None);
    loop {
        tokio::time::sleep(ASK_EVERY).await;
        let other = host.other_primary().await.unwrap_or_else(|error| {
            tracing::debug!(%place, error = &error as &dyn std::error::Error, "another host of store.url does not answer");
            None
        });
        let Some(other) = other else { continue };
        // Without a primary of its own the pool looks for one anyway.
        let own = match store.inspect(&[]).await {
            Ok(Some(sight)) if !sight.is_foreign && sight.primary.instance != other.instance => sight.primary,
            Ok(_) | Err(_) => continue,
        };
        if outranks(&other, &own) {
            tracing::warn!(%place, "another host of store.url was promoted or chosen: this node moves there");
            host.switch_to(&other);
        } else if reported.replace((own, other)) != Some((own, other)) {
            tracing::warn!(
                %place,
                "another host of store.url takes writes too, and this node does not use it: stop it, or run `rookery store choose` on it"
            );
        }
    }
}
