//! Follows the manifest's start timer, so that a join which a node of 0.3.0 lets through meanwhile is refused. Newer nodes make it wait.

use std::cell::Cell;

use super::wit::clock::now;

thread_local! {
    static TIMER: Cell<Option<u32>> = const { Cell::new(None) };
    /// A time and not a flag: if the timer's own call is undone, a flag would keep players out for ever.
    static DUE_MS: Cell<Option<f64>> = const { Cell::new(None) };
}

pub(super) fn follow(timer: Option<u32>) {
    TIMER.set(timer);
}

/// Notes that a timer was set, or without a delay that it was cancelled.
pub(super) fn note_timer(id: u32, after_ms: Option<u32>) {
    if TIMER.get() == Some(id) {
        DUE_MS.set(after_ms.map(|ms| now() + f64::from(ms)));
    }
}

pub(super) fn is_pending() -> bool {
    DUE_MS.get().is_some_and(|due_ms| now() < due_ms)
}
