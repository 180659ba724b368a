//! When a backup gets a new snapshot in place of the records that it has collected: before these take much memory or a
//! long replay, and so seldom that snapshots cost a small part of what the events do.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

/// Records that a backup keeps in any case, and how many more for each byte of the snapshot.
const RECORD_BYTES_MIN: usize = 64 << 10;
const RECORD_BYTES_PER_BYTE: usize = 4;

/// The most, however large the snapshot is.
const RECORD_BYTES_MAX: usize = 32 << 20;

/// The replay that a take-over may need in any case. A node may take over hundreds of busy matches at once.
const REPLAY_MIN: Duration = Duration::from_millis(2);

/// How much more for each byte of the snapshot: ten times what it costs to send one at 300 MB/s.
const REPLAY_NS_PER_BYTE: u64 = 30;

/// What has happened since the last snapshot.
#[derive(Debug, Default)]
pub(super) struct RefreshSchedule {
    snapshot_bytes: usize,
    record_bytes: usize,
    played: Duration,
}

impl RefreshSchedule {
    pub(super) fn after(snapshot_bytes: usize) -> Self {
        Self {
            snapshot_bytes,
            ..Self::default()
        }
    }

    pub(super) fn appended(&mut self, bytes: usize) {
        self.record_bytes += bytes;
    }

    pub(super) fn played(&mut self, took: Duration) {
        self.played += took;
    }

    pub(super) fn is_due(&self) -> bool {
        let bytes_max = RECORD_BYTES_MAX.min(RECORD_BYTES_MIN + self.snapshot_bytes * RECORD_BYTES_PER_BYTE);
        let replay_max = REPLAY_MIN + Duration::from_nanos(self.snapshot_bytes as u64 * REPLAY_NS_PER_BYTE);
        self.record_bytes > bytes_max || self.played > replay_max
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_match_gets_snapshots_less_often() {
        let is_due = |snapshot_bytes, bytes, played_ms| {
            let mut schedule = RefreshSchedule::after(snapshot_bytes);
            schedule.appended(bytes);
            schedule.played(Duration::from_millis(played_ms));
            schedule.is_due()
        };
        assert!(!is_due(10 << 10, 100 << 10, 2));
        assert!(is_due(10 << 10, 110 << 10, 0) && is_due(10 << 10, 0, 3));
        assert!(!is_due(16 << 20, 30 << 20, 500));
        assert!(is_due(16 << 20, 33 << 20, 0) && is_due(16 << 20, 0, 520));
    }
}
