//! Rate-limits each player's failed guest calls: tracks what they have recently cost the match, and how long the player has to wait.
//!
//! Pure. A debt is an amount of time that drains away, as in a leaky bucket. Invariant: a player who waits as told causes fewer failures,
//! and less undoing, than it takes to end a match.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::time::Duration;

use rookery_protocol::PlayerId;
use rookery_runtime::wasm::Limits;

/// The minimum debt that one failed call adds to a player's leaky bucket. A debt of up to `FREE_MS` causes no pause. Together they allow 31
/// failures in a minute, of the 50 that end a match.
const FAILURE_MS: u64 = 3_000;
const FREE_MS: u64 = 10 * FAILURE_MS;

/// One player's failed calls may use 1/`TIME_PARTS` of the match's time. For comparison, the whole match may spend 1/60 on undoing.
const TIME_PARTS: u32 = 100;

const PAUSE_MAX_MS: u64 = 60_000;

/// The most players whose failed calls are tracked. With this many, the module is considered at fault, however many other players there
/// are. This bounds the time spent on undoing in a large match.
const DEBTORS_MAX: usize = 50;

#[derive(Debug, Default)]
pub(super) struct Debts(BTreeMap<PlayerId, Debt>);

#[derive(Debug, Default)]
pub(super) struct Debt {
    paid_at_ms: u64,
    pub(super) failures: u32,
    pub(super) was_slowed: bool,
    /// Whether one of the failed calls is of a kind that the player would trigger again by reconnecting.
    pub(super) is_for_connecting: bool,
}

impl Debts {
    /// Adds a failed call to a player's debt (their leaky bucket), and returns the debt. `None` if too many players are in debt. A higher
    /// `traps_max` makes each failure cheaper.
    pub(super) fn charge(
        &mut self,
        now_ms: u64,
        player: PlayerId,
        cost: Duration,
        traps_max: u32,
    ) -> Option<&mut Debt> {
        self.0.retain(|_, debt| debt.paid_at_ms > now_ms);
        if self.0.len() >= DEBTORS_MAX && !self.0.contains_key(&player) {
            return None;
        }
        let usual_ms = FAILURE_MS.max((cost * TIME_PARTS).as_millis() as u64);
        let charge_ms = usual_ms * u64::from(Limits::default().traps_max) / u64::from(traps_max.max(1));
        let debt = self.0.entry(player).or_default();
        debt.paid_at_ms = (debt.paid_at_ms.max(now_ms) + charge_ms).min(now_ms + FREE_MS + PAUSE_MAX_MS);
        debt.failures = debt.failures.saturating_add(1);
        debt.was_slowed |= debt.pause_ms(now_ms) > 0;
        Some(debt)
    }

    /// Raises a player's existing failure debt to the maximum, which gives them the longest pause.
    pub(super) fn shut_out(&mut self, now_ms: u64, player: PlayerId) {
        if let Some(debt) = self.0.get_mut(&player) {
            debt.paid_at_ms = now_ms + FREE_MS + PAUSE_MAX_MS;
        }
    }

    pub(super) fn of(&self, now_ms: u64, player: PlayerId) -> Option<&Debt> {
        self.0.get(&player).filter(|debt| debt.paid_at_ms > now_ms)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Debt {
    pub(super) fn pause_ms(&self, now_ms: u64) -> u64 {
        self.paid_at_ms.saturating_sub(now_ms + FREE_MS)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_player_who_waits_stays_within_the_limits_of_a_match(
            traps_max in 10..=50u32,
            cost_max_ms in prop_oneof![Just(1u64), Just(40), Just(260)],
            calls in prop::collection::vec((0..500u64, any::<u64>()), 200),
        ) {
            let (mut debts, mut now_ms, mut failures) = (Debts::default(), 0, Vec::new());
            for (idle_ms, cost) in calls {
                let cost_ms = cost % cost_max_ms;
                failures.retain(|(at_ms, _)| at_ms + 60_000 >= now_ms);
                // The runtime looks at the time of the earlier failures, and at the number of all.
                prop_assert!(failures.iter().map(|(_, cost_ms)| cost_ms).sum::<u64>() <= 900);
                failures.push((now_ms, cost_ms));
                prop_assert!(failures.len() < traps_max as usize);
                let debt = debts.charge(now_ms, PlayerId::from_u128(1), Duration::from_millis(cost_ms), traps_max);
                now_ms += debt.unwrap().pause_ms(now_ms) + idle_ms;
            }
        }
    }

    #[test]
    fn a_crowd_is_not_charged() {
        let mut debts = Debts::default();
        let mut charge = |now_ms, who| {
            debts
                .charge(now_ms, PlayerId::from_u128(who), Duration::ZERO, 50)
                .is_some()
        };
        assert_eq!((0..99).filter(|who| charge(0, *who)).count(), DEBTORS_MAX);
        assert!(charge(FAILURE_MS, 99));
    }
}
