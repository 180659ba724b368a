//! Named FIFO queues in which function calls wait for each other. A call enters all its queues atomically, so any two calls have the same
//! order in all queues that they share, and there is no deadlock.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;

/// The non-empty queues of function calls, by name.
#[derive(Debug, Default)]
pub(super) struct Turns(Mutex<HashMap<String, VecDeque<Arc<Notify>>>>);

/// A call's place in one or more queues. Dropping it leaves them.
#[derive(Debug)]
pub(super) struct Turn {
    turns: Arc<Turns>,
    names: Vec<String>,
    moved: Arc<Notify>,
}

impl Turns {
    /// Enters the queues with these names, which must be distinct.
    pub(super) fn enter(self: &Arc<Self>, names: impl IntoIterator<Item = String>) -> Turn {
        let (names, moved): (Vec<String>, _) = (names.into_iter().collect(), Arc::default());
        let mut queues = self.0.lock();
        for name in &names {
            queues.entry(name.clone()).or_default().push_back(Arc::clone(&moved));
        }
        let turns = Arc::clone(self);
        Turn { turns, names, moved }
    }
}

impl Turn {
    /// How many queues this call is in.
    pub(super) fn len(&self) -> usize {
        self.names.len()
    }

    /// Waits until this call is first in all its queues.
    pub(super) async fn wait(&mut self) {
        while !self.is_first() {
            self.moved.notified().await;
        }
    }

    fn is_first(&self) -> bool {
        let queues = self.turns.0.lock();
        self.names.iter().all(|name| Arc::ptr_eq(&queues[name][0], &self.moved))
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let mut queues = self.turns.0.lock();
        for name in &self.names {
            let queue = queues.get_mut(name).expect("a turn is in its queues");
            let place = queue.iter().position(|other| Arc::ptr_eq(other, &self.moved));
            queue.remove(place.expect("a turn is in its queues"));
            match queue.front() {
                Some(first) => first.notify_one(),
                None => drop(queues.remove(name)),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use futures_util::FutureExt;
    use proptest::collection::{btree_set, vec};
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_call_goes_on_exactly_when_no_earlier_one_shares_a_name(
            wanted in vec(btree_set(0..5_u8, 1..4), 1..12),
            leaving in vec(any::<prop::sample::Index>(), 12),
        ) {
            let turns = Arc::new(Turns::default());
            let enter = |names: BTreeSet<u8>| (turns.enter(names.iter().map(u8::to_string)), names);
            let mut calls: Vec<_> = wanted.into_iter().map(enter).collect();
            for index in leaving.iter().take(calls.len()) {
                let mut earlier = BTreeSet::new();
                for (turn, names) in &mut calls {
                    prop_assert_eq!(turn.wait().now_or_never().is_some(), earlier.is_disjoint(names));
                    earlier.extend(names.iter().copied());
                }
                calls.remove(index.index(calls.len()));
            }
            prop_assert!(turns.0.lock().is_empty());
        }
    }
}
