//! Decides when a backup gets a new snapshot to replace the event records that it has collected. That happens before the records take much
//! memory or a long replay, but rarely enough that snapshots cost a small fraction of what the events cost.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

/// How many bytes of event records a backup may always collect before it gets a new snapshot. `RECORD_BYTES_PER_BYTE` more are allowed for
/// each byte of the snapshot.
const RECORD_BYTES_MIN: usize = 64 << 10;
const RECORD_BYTES_PER_BYTE: usize = 4;

/// The most bytes of event records that a backup collects before it gets a new snapshot, however large the snapshot is.
const RECORD_BYTES_MAX: usize = 32 << 20;

/// The replay time that is always tolerated before a backup gets a new snapshot. It is short because a node may take over hundreds of busy
/// matches at once.
const REPLAY_MIN: Duration = Duration::from_millis(2);

/// The extra replay time tolerated for each byte of the snapshot, in nanoseconds: ten times the cost of sending a byte at 300 MB/s.
const REPLAY_NS_PER_BYTE: u64 = 30;

/// For this long after a snapshot, a replay time of up to [`REPLAY_BUSY`] does not trigger the next one. A node has few matches that are so
/// busy: together, their replays take no longer than the owner spent executing them in this period.
const PAUSE_MS: u64 = 1_000;
const REPLAY_BUSY: Duration = Duration::from_millis(50);

/// The timeout after which an unacknowledged snapshot counts as lost. It is long because the next one is sent in full, which would slow a
/// slow backup even more.
const ANSWER_WITHIN_MS: u64 = 5_000;

/// Tracks the record bytes and execution time since the backup's last snapshot, to decide when the next one is due.
#[derive(Debug, Default)]
pub(super) struct RefreshSchedule {
    sent_ms: u64,
    snapshot_bytes: usize,
    memory_bytes: u64,
    has_grown: bool,
    record_bytes: usize,
    played: Duration,
}

impl RefreshSchedule {
    pub(super) fn after(sent_ms: u64, snapshot_bytes: usize, memory_bytes: u64) -> Self {
        Self {
            sent_ms,
            snapshot_bytes,
            memory_bytes,
            ..Self::default()
        }
    }

    pub(super) fn appended(&mut self, bytes: usize) {
        self.record_bytes += bytes;
    }

    pub(super) fn played(&mut self, took: Duration) {
        self.played += took;
    }

    /// Records the match's current memory size. If it has grown since the last snapshot, the next one skips the `PAUSE_MS` delay, because
    /// the backup uses the snapshot to estimate the memory for a take-over.
    pub(super) fn has_memory(&mut self, bytes: u64) {
        self.has_grown = bytes > self.memory_bytes;
    }

    /// When the next snapshot is due if nothing more happens.
    pub(super) fn due_ms(&self, is_answered: bool) -> Option<u64> {
        let bytes_max = RECORD_BYTES_MAX.min(RECORD_BYTES_MIN + self.snapshot_bytes * RECORD_BYTES_PER_BYTE);
        let replay_max = REPLAY_MIN + Duration::from_nanos(self.snapshot_bytes as u64 * REPLAY_NS_PER_BYTE);
        let pause_ms = match is_answered {
            false if self.played > 10 * REPLAY_BUSY => PAUSE_MS,
            false => ANSWER_WITHIN_MS,
            true if self.has_grown || self.played > REPLAY_BUSY => 0,
            true => PAUSE_MS,
        };
        match self.record_bytes > bytes_max {
            true => Some(self.sent_ms),
            false => (self.played > replay_max).then_some(self.sent_ms + pause_ms),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_match_gets_snapshots_less_often() {
        let is_due = |snapshot_bytes, bytes, played_ms| {
            let mut schedule = RefreshSchedule::after(0, snapshot_bytes, 0);
            schedule.appended(bytes);
            schedule.played(Duration::from_millis(played_ms));
            schedule.due_ms(true).is_some()
        };
        assert!(!is_due(10 << 10, 100 << 10, 2));
        assert!(is_due(10 << 10, 110 << 10, 0) && is_due(10 << 10, 0, 3));
        assert!(!is_due(16 << 20, 30 << 20, 500));
        assert!(is_due(16 << 20, 33 << 20, 0) && is_due(16 << 20, 0, 520));
    }

    #[test]
    fn a_match_that_has_grown_makes_no_pause() {
        let mut schedule = RefreshSchedule::after(700, 10 << 10, 1 << 20);
        schedule.played(Duration::from_millis(3));
        let due_ms = [1 << 20, 2 << 20].map(|bytes| {
            schedule.has_memory(bytes);
            schedule.due_ms(true)
        });
        assert_eq!(due_ms, [Some(1_700), Some(700)]);
    }

    #[test]
    fn a_busy_match_pauses_between_snapshots_and_waits_for_a_slow_backup() {
        let due_after_ms = |bytes, played_ms, is_answered| {
            let mut schedule = RefreshSchedule::after(700, 10 << 10, 0);
            schedule.appended(bytes);
            schedule.played(Duration::from_millis(played_ms));
            schedule.due_ms(is_answered).map(|ms| ms - 700)
        };
        assert_eq!(due_after_ms(0, 50, true), Some(1_000));
        assert_eq!(due_after_ms(0, 51, true), Some(0));
        assert_eq!(due_after_ms(0, 51, false), Some(5_000));
        assert_eq!(due_after_ms(0, 501, false), Some(1_000));
        assert_eq!(
            due_after_ms(110 << 10, 0, false),
            Some(0),
            "the backup's memory comes first"
        );
    }
}
