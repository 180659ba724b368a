//! A bounded queue from the client's task to the application. The task never waits for the application: what happens when the queue is
//! full is decided by whoever pushes.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

#[derive(Debug)]
pub(crate) struct Mailbox<T> {
    state: Mutex<State<T>>,
    changed: Notify,
    max: usize,
}

#[derive(Debug)]
struct State<T> {
    items: VecDeque<T>,
    is_closed: bool,
}

impl<T> Mailbox<T> {
    pub(crate) fn new(max: usize) -> Self {
        let (items, is_closed) = (VecDeque::new(), false);
        Self {
            state: Mutex::new(State { items, is_closed }),
            changed: Notify::new(),
            max,
        }
    }

    /// Adds an item, or returns it when there is no room.
    pub(crate) fn push(&self, item: T) -> Result<(), T> {
        let mut state = self.state();
        if state.items.len() >= self.max {
            return Err(item);
        }
        state.items.push_back(item);
        self.changed.notify_one();
        Ok(())
    }

    /// Adds an item, and drops the oldest one when there is no room.
    pub(crate) fn push_over_oldest(&self, item: T) {
        if let Err(item) = self.push(item) {
            let mut state = self.state();
            state.items.pop_front();
            state.items.push_back(item);
        }
    }

    pub(crate) fn clear(&self) {
        self.state().items.clear();
    }

    /// Closes the queue. Readers get the remaining items, and then `None`.
    pub(crate) fn close(&self) {
        self.state().is_closed = true;
        self.changed.notify_waiters();
    }

    /// Waits for the next item. Returns `None` once the queue is closed and empty.
    pub(crate) async fn next(&self) -> Option<T> {
        loop {
            let mut changed = std::pin::pin!(self.changed.notified());
            changed.as_mut().enable();
            {
                let mut state = self.state();
                let next = state.items.pop_front();
                if next.is_some() || state.is_closed {
                    return next;
                }
            }
            changed.await;
        }
    }

    fn state(&self) -> MutexGuard<'_, State<T>> {
        // Nothing here panics half-way through a change.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
