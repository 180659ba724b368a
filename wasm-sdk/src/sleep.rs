//! Lets matches sleep while nobody needs them, and adds grace periods and timers longer than the 32-bit milliseconds of `match.wit`.

use serde::Deserialize;

use crate::{Context, Manifest, Signal};

impl Manifest {
    /// Lets a match fall asleep when nobody has been connected for this long, unless its durability is `Memory`. It wakes when
    /// it is needed, and for its timers. Its ticks pause.
    pub fn sleep_after_ms(self, ms: u32) -> Self {
        self.extra("sleep-after-ms", &ms.to_string())
    }

    /// Sets how long a seat is kept, as [`grace_ms`](Self::grace_ms) does. In a match that sleeps that may be up to a year.
    pub fn long_grace_ms(self, ms: u64) -> Self {
        match u32::try_from(ms) {
            Ok(ms) if ms < u32::MAX => self.grace_ms(ms),
            _ => self.grace_ms(u32::MAX).extra("long-grace-ms", &ms.to_string()),
        }
    }
}

impl Context {
    /// Sets a timer for the match time `due_ms` (see [`now_ms`](Self::now_ms)), unless that time has already come. Returns whether it set
    /// the timer.
    ///
    /// A timer can be at most 49 days long, so for a later time it fires early. Keep the time in the state, and call this again in
    /// [`timer`](crate::Match::timer):
    ///
    /// ```
    /// # use rookery_sdk::prelude::*;
    /// # struct Lease { ends_ms: u64 }
    /// # impl Lease {
    /// fn timer(&mut self, ctx: &mut Context, id: u32) {
    ///     if !ctx.set_timer_until(id, self.ends_ms) {
    ///         ctx.finish_json(&"the lease is over");
    ///     }
    /// }
    /// # }
    /// ```
    pub fn set_timer_until(&mut self, id: u32, due_ms: u64) -> bool {
        let after_ms = due_ms.saturating_sub(self.now_ms());
        if after_ms > 0 {
            self.set_timer(id, u32::try_from(after_ms).unwrap_or(u32::MAX));
        }
        after_ms > 0
    }
}

impl Signal {
    /// Returns how long the match has slept, if this is the signal `match.resumed` with the reason `woken`.
    pub fn slept_ms(&self) -> Option<u64> {
        #[derive(Deserialize)]
        struct Woken {
            slept_ms: u64,
        }
        let data = (self.topic == "match.resumed").then_some(&self.data)?;
        serde_json::from_str(data).ok().map(|woken: Woken| woken.slept_ms)
    }
}
