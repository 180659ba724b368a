//! Token buckets for the modders' refilling quotas, and the fair division of the capacity that all mods share.
//!
//! It does no IO. Work is charged after it is done, so a bucket (a meter) can go into debt, and its modder must then wait. Invariant: over
//! any period, a modder who waits as told uses no more than the rate allows, plus one burst and one piece of work.

#![deny(clippy::disallowed_methods)]

/// The refill rate of a quota's token bucket: `amount` per period, with a burst of up to `periods` periods' worth.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Rate {
    pub(crate) amount: u64,
    pub(crate) period_ms: u64,
    pub(crate) periods: u64,
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Meter {
    /// The amount that has been used and not yet refilled.
    spent: f64,
    at_ms: u64,
    /// The amount used since the last [`Meter::take_demand`].
    used: u64,
    has_waited: bool,
}

impl Meter {
    fn advance(&mut self, now_ms: u64, rate: Rate) {
        let gained = now_ms.saturating_sub(self.at_ms) as f64 * rate.amount as f64 / rate.period_ms as f64;
        (self.spent, self.at_ms) = ((self.spent - gained).max(0.0), now_ms.max(self.at_ms));
    }

    pub(crate) fn charge(&mut self, now_ms: u64, rate: Rate, amount: u64) {
        self.advance(now_ms, rate);
        self.spent += amount as f64;
        self.used = self.used.saturating_add(amount);
    }

    /// The milliseconds until the quota has room for `amount`; 0 if it has room now.
    pub(crate) fn wait_ms(&mut self, now_ms: u64, rate: Rate, amount: u64) -> u64 {
        self.advance(now_ms, rate);
        let debt = self.spent + amount as f64 - (rate.amount * rate.periods) as f64;
        if debt <= 0.0 {
            return 0;
        }
        self.has_waited = true;
        (debt * rate.period_ms as f64 / rate.amount.max(1) as f64).ceil() as u64
    }

    pub(crate) fn spent(&mut self, now_ms: u64, rate: Rate) -> u64 {
        self.advance(now_ms, rate);
        self.spent.ceil() as u64
    }

    /// Returns and resets the amount used since the last call, and whether the modder had to wait in that time.
    pub(crate) fn take_demand(&mut self) -> (u64, bool) {
        (std::mem::take(&mut self.used), std::mem::take(&mut self.has_waited))
    }
}

/// The most that one modder gets of `total` under max-min fairness: smaller demands are met, and the others split the rest equally.
pub(crate) fn fair_level(total: u64, mut demands: Vec<u64>) -> u64 {
    demands.sort_unstable();
    let mut left = total;
    for (served, demand) in demands.iter().enumerate() {
        let share = left / (demands.len() - served) as u64;
        if *demand > share {
            return share.max(1);
        }
        left -= demand;
    }
    total
}

/// Whether a modder who holds `held` of a shared pool may take `more`. Nothing is ever taken back, so only half of the pool is first come,
/// first served. The other half is for modders who hold little compared with what is still free.
pub(crate) fn may_take(all: u64, taken: u64, held: u64, more: u64) -> bool {
    let free = all.saturating_sub(taken);
    taken + more <= all / 2 || (more <= free && held <= free / 16)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn who_waits_as_told_stays_within_the_rate_and_gets_nearly_all_of_it(
            amount in 100..10_000_u64,
            pieces in prop::collection::vec(1..3_000_u64, 1..300),
        ) {
            let rate = Rate { amount, period_ms: 1_000, periods: 2 };
            let (mut meter, mut now_ms, mut used) = (Meter::default(), 0, 0);
            for piece in &pieces {
                now_ms += meter.wait_ms(now_ms, rate, 0);
                prop_assert!(used <= amount * now_ms / 1_000 + 2 * amount + 1);
                prop_assert!(now_ms == 0 || used + amount / 100 >= amount * now_ms / 1_000 + 2 * amount - 1);
                meter.charge(now_ms, rate, *piece);
                used += piece;
            }
        }

        #[test]
        fn the_shares_fit_the_total_and_nobody_gets_less_than_an_equal_part(
            total in 100..100_000_u64,
            demands in prop::collection::vec(0..50_000_u64, 1..50),
        ) {
            let level = fair_level(total, demands.clone());
            prop_assert!(demands.iter().map(|demand| level.min(*demand)).sum::<u64>() <= total);
            prop_assert!(level >= total / demands.len() as u64);
        }

        #[test]
        fn twenty_greedy_modders_leave_room_for_a_new_one(bursts in prop::collection::vec((0..20_usize, 1..30_usize), 0..200)) {
            let (mut taken, mut held) = (0, [0; 20]);
            for modder in bursts.into_iter().flat_map(|(modder, count)| std::iter::repeat_n(modder, count)) {
                if may_take(64, taken, held[modder], 1) {
                    (taken, held[modder]) = (taken + 1, held[modder] + 1);
                }
            }
            prop_assert!(may_take(64, taken, 0, 1));
        }
    }
}
