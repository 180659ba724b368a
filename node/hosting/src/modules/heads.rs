//! Extends the validity of the cache of module versions for as long as the change poll shows no new publication, on a node with a high
//! latency to the database. There, reading a name again would add a round trip to a sign-in, a call or a new match.

use std::sync::atomic::Ordering;
use std::time::Instant;

use rookery_base::beat;
use rookery_boxed::boxed;
use rookery_cluster::distance::is_far;
use rookery_store::{POLL_EVERY, Watched};

use super::Modules;

#[boxed]
impl Modules {
    /// Keeps the cached versions of module names valid while nothing is published, if the database is distant. Runs until the node stops.
    pub async fn confirm_heads(self) {
        let (store, mut seen) = (&self.inner.store, None);
        loop {
            if !is_far(store.distance()) {
                seen = None;
                beat::within(POLL_EVERY).await;
                continue;
            }
            let Some(change_poll) = store.change_poll(Watched::Publications, POLL_EVERY).await else {
                continue;
            };
            let (mark, mut heads) = ((change_poll.mark, *store.losses().borrow()), self.heads());
            if seen.replace(mark) == Some(mark) {
                // The mark says nothing about a version that no name means.
                let names = heads.iter_mut().filter(|(reference, _)| !reference.contains('@'));
                names.for_each(|(_, (_, since))| *since = Instant::now());
            } else {
                self.inner.forgotten.fetch_add(1, Ordering::AcqRel);
                heads.clear();
            }
        }
    }
}
