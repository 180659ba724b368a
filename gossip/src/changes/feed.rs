//! Delivers membership changes to subscribers, through one bounded queue that each reads at its own pace. `changes.rs` computes the
//! changes.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};

use tokio::sync::broadcast;
use tokio::sync::broadcast::error::{RecvError, TryRecvError};
use tokio_util::sync::CancellationToken;

use super::{Change, between};
use crate::member::Members;

/// The capacity of the queue of membership changes. A hundred nodes starting together cause about four hundred. A subscriber that lags
/// further gets the net difference instead.
const CHANGES_LEN_MAX: usize = 512;

/// Publishes the membership task's view of the members to subscribers, as a stream of changes.
#[derive(Debug)]
pub(crate) struct Feed {
    /// The last published member view. Locked while a view's changes are queued, so a new subscriber starts before or after all of them.
    shown: Mutex<Members>,
    queue: broadcast::Sender<Change>,
    stop: CancellationToken,
}

impl Feed {
    pub(crate) fn new(stop: CancellationToken) -> Arc<Self> {
        Self::with_room(CHANGES_LEN_MAX, stop)
    }

    fn with_room(len_max: usize, stop: CancellationToken) -> Arc<Self> {
        Arc::new(Self {
            shown: Mutex::default(),
            queue: broadcast::Sender::new(len_max),
            stop,
        })
    }

    fn shown(&self) -> MutexGuard<'_, Members> {
        self.shown.lock().expect("nothing panics under this lock")
    }

    /// Publishes the current members, and queues the changes from the previous view.
    pub(crate) fn publish(&self, members: Members) {
        let mut shown = self.shown();
        for change in between(&shown, &members) {
            // Nobody has subscribed: the next one to do so begins with what is shown.
            let _ = self.queue.send(change);
        }
        *shown = members;
    }

    pub(crate) fn subscribe(self: &Arc<Self>) -> Changes {
        let shown = self.shown();
        let known = Members::default();
        Changes {
            feed: Arc::clone(self),
            queue: self.queue.subscribe(),
            first: between(&known, &shown).into(),
            known,
        }
    }
}

/// A stream of membership changes, including this node's own; see [`Cluster::changes`](crate::Cluster::changes).
#[derive(Debug)]
pub struct Changes {
    feed: Arc<Feed>,
    queue: broadcast::Receiver<Change>,
    /// Changes to deliver before reading the queue: the initial members, or the net difference after a lag. At most three per member.
    first: VecDeque<Change>,
    known: Members,
}

impl Changes {
    /// Waits for the next change. Returns `None` once the mesh has stopped and all changes were delivered. Cancel-safe.
    pub async fn next(&mut self) -> Option<Change> {
        let stop = self.feed.stop.clone();
        loop {
            if let Some(change) = self.try_next() {
                return Some(change);
            }
            tokio::select! {
                biased;
                received = self.queue.recv() => match received {
                    Ok(change) => return Some(self.told(change)),
                    Err(RecvError::Lagged(_)) => self.catch_up(),
                    Err(RecvError::Closed) => return None,
                },
                () = stop.cancelled() => return None,
            }
        }
    }

    /// Returns the next change if there is one already.
    pub fn try_next(&mut self) -> Option<Change> {
        loop {
            if let Some(change) = self.first.pop_front() {
                return Some(self.told(change));
            }
            match self.queue.try_recv() {
                Ok(change) => return Some(self.told(change)),
                Err(TryRecvError::Lagged(_)) => self.catch_up(),
                Err(TryRecvError::Empty | TryRecvError::Closed) => return None,
            }
        }
    }

    /// Returns the members as of the changes delivered so far, without round-trip times.
    pub fn members(&self) -> &Members {
        &self.known
    }

    fn told(&mut self, change: Change) -> Change {
        self.known.apply(&change);
        change
    }

    /// Recovers from a queue overflow, by replacing the backlog with the difference between the delivered and the current members.
    fn catch_up(&mut self) {
        let shown = self.feed.shown();
        self.queue = self.feed.queue.subscribe();
        self.first = between(&self.known, &shown).into();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::changes::tests::{members, random_view};

    use proptest::prelude::*;

    proptest! {
        /// However slowly a subscriber reads, its changes add up to the published members, and each is a legal transition.
        #[test]
        fn a_subscriber_that_lags_loses_no_net_effect(
            views in prop::collection::vec((random_view(), 0..6usize), 1..40),
            joined_after in 0..5usize,
        ) {
            let feed = Feed::with_room(4, CancellationToken::new());
            let mut changes = None;
            let mut steps = crate::changes::tests::Steps::default();
            for (at, (view, read)) in views.iter().enumerate() {
                feed.publish(members(view));
                if at >= joined_after {
                    let changes = changes.get_or_insert_with(|| feed.subscribe());
                    for _ in 0..*read {
                        if let Some(change) = changes.try_next() {
                            steps.check(&change)?;
                        }
                    }
                }
            }
            let mut changes = changes.unwrap_or_else(|| feed.subscribe());
            while let Some(change) = changes.try_next() {
                steps.check(&change)?;
            }
            let (last, _) = views.last().unwrap();
            prop_assert_eq!(changes.members(), &members(last));
        }
    }

    #[tokio::test]
    async fn the_stream_ends_with_the_mesh_when_everything_has_been_told() {
        let stop = CancellationToken::new();
        let feed = Feed::new(stop.clone());
        let mut changes = feed.subscribe();
        feed.publish(members(&[(0, 1, 1)]));
        stop.cancel();
        assert!(changes.next().await.is_some());
        assert_eq!(changes.next().await, None);
    }
}
