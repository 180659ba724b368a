//! When a match is saved: at most every `matches.store_every`, one save at a time, and only if an event has happened
//! since the last save.
//!
//! It does no IO. No match waits for a save. A save that failed is followed soon by one with a newer state.

#![deny(clippy::disallowed_methods)]

/// The minimum pause after a call of `save` that was aborted. Each such call counts as a failure of the match logic, and
/// too many failures within a while would end the match.
const FAILED_FOR_MS: u64 = 10_000;

/// The minimum time between two saves, when they are expedited with `hurry`.
const HURRIED_EVERY_MS: u64 = 100;

/// The delay that a failed save adds to the minimum pause between two saves. It doubles with each further failure in a row.
const RETRY_FIRST_MS: u64 = 100;
const RETRY_MAX_MS: u64 = 5_000;

/// Decides when one match is saved next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SaveSchedule {
    every_ms: u64,
    /// The last event that is saved in the database.
    saved_event: u64,
    /// When the last save began; none before the first save, which is due after the first event.
    began_ms: Option<u64>,
    /// The last event of the save in progress.
    under_way: Option<u64>,
    is_hurried: bool,
    /// No hurried save is due before this time.
    hurried_from_ms: u64,
    /// Saves that have failed since the last one that was written.
    failures: u8,
}

impl SaveSchedule {
    /// Creates a schedule for a match whose events up to `saved_event` are already in the database; 0 for none.
    pub fn new(every_ms: u64, saved_event: u64) -> Self {
        Self {
            every_ms,
            saved_event,
            began_ms: None,
            under_way: None,
            is_hurried: false,
            hurried_from_ms: 0,
            failures: 0,
        }
    }

    /// Whether the match must be saved now. `event_no` is its last event.
    pub fn is_due(&self, now_ms: u64, event_no: u64) -> bool {
        self.due_ms(event_no).is_some_and(|due_ms| due_ms <= now_ms)
    }

    /// When the match must next be saved. `None` if there is nothing to save, or while a save is in progress, after which the caller asks
    /// again.
    pub fn due_ms(&self, event_no: u64) -> Option<u64> {
        let usual_ms = self.began_ms.map_or(0, |began_ms| began_ms + self.every_ms);
        let due_ms = if self.is_hurried {
            usual_ms.min(self.hurried_from_ms)
        } else if let Some(doublings) = self.failures.checked_sub(1) {
            usual_ms.min(self.hurried_from_ms + RETRY_MAX_MS.min(RETRY_FIRST_MS << doublings.min(16)))
        } else {
            usual_ms
        };
        (self.under_way.is_none() && event_no > self.saved_event).then_some(due_ms)
    }

    /// The last event that is saved in the database.
    pub fn saved_event(&self) -> u64 {
        self.saved_event
    }

    /// Whether this event is neither in the database nor in the save in progress.
    pub fn lacks(&self, event_no: u64) -> bool {
        event_no > self.under_way.unwrap_or(self.saved_event)
    }

    /// Records that the match logic failed to save its state, and postpones the next attempt.
    pub fn failed(&mut self, now_ms: u64) {
        self.postpone(now_ms, FAILED_FOR_MS);
        self.failures = self.failures.saturating_add(1);
    }

    /// Records that a save of the state after `event_no` has begun.
    pub fn began(&mut self, now_ms: u64, event_no: u64) {
        self.began_ms = Some(now_ms);
        self.under_way = Some(event_no);
        (self.is_hurried, self.hurried_from_ms) = (false, now_ms + HURRIED_EVERY_MS);
    }

    /// Postpones the next save by at least `pause_ms`.
    pub fn postpone(&mut self, now_ms: u64, pause_ms: u64) {
        self.began_ms = Some(now_ms + pause_ms.saturating_sub(self.every_ms));
        self.hurried_from_ms = self.hurried_from_ms.max(now_ms + pause_ms);
    }

    /// Makes the next save due early, without waiting for the usual interval.
    pub fn hurry(&mut self) {
        self.is_hurried = true;
    }

    /// Postpones the next save until `at_ms`, unless `hurry` expedites it.
    pub fn postpone_until(&mut self, at_ms: u64) {
        self.began_ms = self.began_ms.max(Some(at_ms.saturating_sub(self.every_ms)));
    }

    /// Forgets all saves, including the one in progress, because the database may have lost them. Another save becomes due.
    pub fn doubt(&mut self) {
        (self.saved_event, self.under_way) = (0, self.under_way.and(Some(0)));
    }

    /// Records that the save in progress has ended. If it was not written, another is due after a short pause.
    pub fn ended(&mut self, written: bool) {
        let Some(event_no) = self.under_way.take() else { return };
        if written {
            (self.saved_event, self.failures) = (self.saved_event.max(event_no), 0);
        } else {
            self.failures = self.failures.saturating_add(1);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_hurried_save_waits_only_for_the_last_one_and_for_a_failure() {
        let mut schedule = SaveSchedule::new(1_000, 0);
        schedule.postpone_until(700);
        schedule.hurry();
        assert_eq!(schedule.due_ms(1), Some(0));
        schedule.began(50, 1);
        schedule.postpone(50, 0);
        schedule.ended(true);
        assert_eq!(schedule.due_ms(2), Some(1_050));
        schedule.hurry();
        assert_eq!(schedule.due_ms(2), Some(150));
        schedule.failed(150);
        assert_eq!(schedule.due_ms(2), Some(150 + FAILED_FOR_MS));
    }

    #[test]
    fn a_save_is_due_only_after_an_event_and_not_while_one_is_under_way() {
        let mut saving = SaveSchedule::new(1_000, 0);
        assert!(!saving.is_due(5_000, 0));
        assert!(saving.is_due(0, 1));
        saving.began(100, 1);
        assert!(!saving.is_due(9_000, 7));
        assert_eq!(saving.due_ms(7), None);
        saving.ended(true);
        assert!(!saving.is_due(9_000, 1), "nothing happened since");
        assert_eq!(saving.due_ms(2), Some(1_100));
    }

    #[test]
    fn a_save_that_may_be_lost_is_due_again() {
        let mut saving = SaveSchedule::new(1_000, 3);
        saving.doubt();
        assert!(saving.is_due(0, 3));
        saving.began(100, 3);
        saving.doubt();
        saving.ended(true);
        assert!(saving.is_due(1_100, 3));
    }

    #[test]
    fn a_save_that_failed_is_due_again() {
        let mut saving = SaveSchedule::new(1_000, 0);
        saving.began(100, 3);
        saving.ended(false);
        assert!(saving.is_due(1_100, 3));
    }

    #[test]
    fn a_save_that_failed_is_repeated_soon_and_then_ever_less_often_until_one_is_written() {
        let (mut saving, mut now_ms, mut pauses) = (SaveSchedule::new(60_000, 0), 0, Vec::new());
        for written in [false; 300].into_iter().chain([true, false]) {
            saving.began(now_ms, 1);
            saving.ended(written);
            let due_ms = saving.due_ms(2).unwrap();
            pauses.push(due_ms - std::mem::replace(&mut now_ms, due_ms));
        }
        pauses.dedup();
        assert_eq!(pauses, [200, 300, 500, 900, 1_700, 3_300, 5_100, 60_000, 200]);

        // A large image keeps to its share of the store.
        saving.began(now_ms, 1);
        saving.postpone(now_ms, 8_000);
        saving.ended(false);
        assert_eq!(saving.due_ms(2), Some(now_ms + 8_200));
    }

    #[test]
    fn match_logic_that_cannot_say_its_state_is_not_asked_in_every_interval() {
        for (every_ms, due_ms) in [(100, 10_050), (1_000, 10_050), (60_000, 10_150)] {
            let mut saving = SaveSchedule::new(every_ms, 0);
            saving.failed(50);
            assert_eq!(saving.due_ms(1), Some(due_ms));
        }
    }

    proptest! {
        /// If the database answers within a given time, it never lacks an event that is older than the save interval plus twice that time.
        #[test]
        fn what_is_not_in_the_store_is_younger_than_the_interval_and_two_writes(
            every_ms in 10u64..2_000,
            write_ms in 1u64..300,
            gaps in prop::collection::vec(1u64..80, 1..200),
        ) {
            let mut saving = SaveSchedule::new(every_ms, 0);
            let (mut event, mut stored, mut under_way) = (0u64, 0u64, None::<(u64, u64)>);
            let mut happened = vec![0u64];
            let mut gaps = gaps.into_iter();
            let mut next_ms = gaps.next();
            for now_ms in 0..20_000u64 {
                if next_ms.is_some_and(|at_ms| at_ms <= now_ms) {
                    event += 1;
                    happened.push(now_ms);
                    next_ms = gaps.next().map(|gap| now_ms + gap);
                }
                if let Some((done_ms, saved)) = under_way
                    && done_ms <= now_ms
                {
                    stored = saved;
                    saving.ended(true);
                    under_way = None;
                }
                if saving.is_due(now_ms, event) {
                    prop_assert!(under_way.is_none());
                    saving.began(now_ms, event);
                    under_way = Some((now_ms + write_ms, event));
                }
                if let Some(first_missing) = happened.get(stored as usize + 1) {
                    prop_assert!(now_ms - first_missing <= every_ms + 2 * write_ms);
                }
            }
            prop_assert_eq!(stored, event);
        }
    }
}
