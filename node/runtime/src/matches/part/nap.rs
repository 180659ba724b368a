//! The state of `HostPart` while a match sleeps. The match's clock keeps up with the wall clock, while its ticks and repeating timers
//! pause.
//!
//! Invariant: a part has a [`Nap`] only from when it is stored until the signal that wakes the match. So any node that continues the match
//! from that part accounts for the time asleep, even after a crash.

use rookery_protocol::output::Body;
use rookery_protocol::peer::LastUpgrade;
use serde::{Deserialize, Serialize};

use super::{HostPart, TIME_MS_MAX};
use crate::matches::ring::Ring;

/// How long a lost connection may go unnoticed. A client may lack the outputs from this long before its seat was marked as away.
const NOTICED_WITHIN_MS: u64 = 60_000;

/// What a sleeping match must know when it wakes. Times are those of the match.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Nap {
    pub since_ms: u64,
    /// The ids of the timers that pause while the match sleeps.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pausing: Vec<u32>,
    /// Since when the match has had no occupied seat, if it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub empty_since_ms: Option<u64>,
    /// The recent upgrade that may still be rolled back if it fails. Its observation period pauses during sleep, so that the next players
    /// try the new version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<LastUpgrade>,
    /// The ids of the timers whose last calls have failed, each with the number of failures in a row.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failing: Vec<(u32, u32)>,
}

/// What a call of `save` has reported about the match's timers, by cancelling and setting them. Neither action takes effect.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TimerNotes {
    /// The timers that `save` has cancelled, which marks them as repeating. They pause while the match sleeps.
    pub pausing: Vec<u32>,
    /// Whether `save` has set a timer, which signals that the saved state lacks the code that waits for that timer.
    pub has_unsaved: bool,
}

impl HostPart {
    /// The match's sleep record. It is present from when a sleeping match is loaded until the match is told that it has woken.
    pub fn nap(&self) -> Option<&Nap> {
        self.nap.as_deref()
    }

    /// The first timer that does not pause: when it is due, and its id. `pausing` is sorted.
    pub fn next_timer_except(&self, pausing: &[u32]) -> Option<(u64, u32)> {
        let waking = self.timers.ids().filter(|id| pausing.binary_search(id).is_err());
        waking.filter_map(|id| Some((self.timers.due_ms(id)?, id))).min()
    }

    /// Returns a copy of this part as it is stored for a sleeping match. The match will wake as if it had slept `skip_ms` longer.
    pub fn asleep(&self, nap: Nap, skip_ms: u64) -> HostPart {
        let mut part = self.clone();
        part.now_ms = part.now_ms.max(nap.since_ms);
        part.start.unix_start_ms = part.start.unix_start_ms.saturating_sub(skip_ms);
        part.drop_expired_forwards();
        // A returning player gets all else with the full view.
        let may_be_missed =
            |at_ms: u64| (part.first_away_since_ms()).is_none_or(|away_ms| at_ms + NOTICED_WITHIN_MS >= away_ms);
        let has_messages =
            (part.ring.iter()).any(|output| matches!(output.body, Body::Data { .. }) && may_be_missed(output.at_ms));
        if part.human_count() == 0 || !has_messages {
            part.ring = Ring::starting_after(part.last_seq());
        }
        part.nap = Some(Box::new(nap));
        part
    }

    /// Advances the clock of a sleeping match to this Unix time, and postpones its paused timers accordingly.
    pub(super) fn sleep_until(&mut self, unix_ms: u64) {
        let Some(nap) = &self.nap else { return };
        let slept_ms = unix_ms
            .min(TIME_MS_MAX)
            .saturating_sub(self.start.unix_start_ms + self.now_ms);
        for id in &nap.pausing {
            let due_ms = self.timers.due_ms(*id);
            self.timers
                .put(*id, due_ms.map(|due_ms| due_ms.saturating_add(slept_ms)));
        }
        self.now_ms += slept_ms;
        self.last_tick_ms += slept_ms;
    }
}
