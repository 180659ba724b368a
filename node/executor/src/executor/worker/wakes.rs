//! The timer queue of a thread's rooms. Wake-ups fall on whole milliseconds, so many share one time.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, VecDeque};

/// A timer queue: maps a wake-up time in microseconds to the slots of the rooms that are due then. No list is empty.
#[derive(Debug, Default)]
pub(super) struct Wakes(BTreeMap<u64, VecDeque<usize>>);

impl Wakes {
    pub(super) fn push(&mut self, due_us: u64, slot: usize) {
        self.0.entry(due_us).or_default().push_back(slot);
    }

    pub(super) fn first_us(&self) -> Option<u64> {
        self.0.keys().next().copied()
    }

    /// The slots that [`Wakes::pop_due`] will return.
    pub(super) fn due(&self, now_us: u64) -> impl Iterator<Item = usize> {
        self.0.range(..=now_us).flat_map(|(_, slots)| slots).copied()
    }

    /// Takes the earliest wake-up if it is due.
    pub(super) fn pop_due(&mut self, now_us: u64) -> Option<(u64, usize)> {
        let mut first = self.0.first_entry().filter(|first| *first.key() <= now_us)?;
        let wake = (*first.key(), first.get_mut().pop_front()?);
        if first.get().is_empty() {
            first.remove();
        }
        Some(wake)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_due_comes_by_its_time_and_then_by_its_arrival() {
        let mut wakes = Wakes::default();
        for (due_us, slot) in [(20, 5), (30, 1), (10, 9), (20, 2)] {
            wakes.push(due_us, slot);
        }
        assert_eq!(wakes.due(20).collect::<Vec<_>>(), [9, 5, 2]);
        assert_eq!(
            std::iter::from_fn(|| wakes.pop_due(20)).collect::<Vec<_>>(),
            [(10, 9), (20, 5), (20, 2)]
        );
        assert_eq!(wakes.first_us(), Some(30));
    }
}
