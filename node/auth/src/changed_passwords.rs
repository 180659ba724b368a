//! Keeps recent password changes in memory. They are needed only if the database loses writes.
//!
//! Invariant: each player's latest new password and latest password removal are kept, whatever the order in which changes arrive. Both are
//! needed, because a removal ends no sign-in, and is not reapplied if the player's other way to sign in was lost with it.
#![deny(clippy::disallowed_methods)]

use std::collections::HashMap;
use std::time::{Duration, Instant};

use rookery_protocol::PlayerId;
use rookery_protocol::peer::players::{PasswordChange, PasswordChangeKind};

/// How many password changes are remembered, in about 25 MB. Beyond that the older half is dropped.
const CHANGES_MAX: usize = 65_536;

#[derive(Default)]
pub(super) struct ChangedPasswords {
    /// The latest password changes, keyed by the player and by whether the change is a removal.
    changes: HashMap<(PlayerId, bool), (PasswordChange, Instant)>,
}

impl ChangedPasswords {
    pub(super) fn learn(&mut self, change: PasswordChange, now: Instant) {
        let is_removal = change.kind == PasswordChangeKind::Removed;
        let known = self.changes.get(&(change.player, is_removal));
        // A new password that was removed before this node read of it has no hash any more.
        if (is_removal || change.login.is_some()) && known.is_none_or(|(known, _)| known.at_ms < change.at_ms) {
            self.changes.insert((change.player, is_removal), (change, now));
        }
        if self.changes.len() > CHANGES_MAX {
            let mut times = Vec::from_iter(self.changes.values().map(|(change, _)| change.at_ms));
            let (_, &mut median_ms, _) = times.select_nth_unstable(CHANGES_MAX / 2);
            self.changes.retain(|_, (change, _)| change.at_ms > median_ms);
        }
    }

    /// Drops a password change that cannot be reapplied. It would otherwise undo what the player does later.
    pub(super) fn give_up(&mut self, change: &PasswordChange) {
        let key = (change.player, change.kind == PasswordChangeKind::Removed);
        if self
            .changes
            .get(&key)
            .is_some_and(|(known, _)| known.at_ms == change.at_ms)
        {
            self.changes.remove(&key);
        }
    }

    /// The changes of one player, the earlier first.
    pub(super) fn of(&self, player: PlayerId) -> Vec<PasswordChange> {
        let both = [false, true].map(|is_removal| self.changes.get(&(player, is_removal)));
        let mut changes = Vec::from_iter(both.into_iter().flatten().map(|(change, _)| change.clone()));
        changes.sort_by_key(|change| change.at_ms);
        changes
    }

    /// The players for whom this node knows a password change later than all of theirs in `stored`.
    pub(super) fn ahead_of(&self, stored: &[PasswordChange]) -> Vec<PlayerId> {
        let mut latest: HashMap<PlayerId, u64> = HashMap::new();
        for change in stored {
            let at_ms = latest.entry(change.player).or_default();
            *at_ms = change.at_ms.max(*at_ms);
        }
        let known = self.changes.values().map(|(change, _)| change);
        let ahead = known.filter(|change| latest.get(&change.player) < Some(&change.at_ms));
        ahead.map(|change| change.player).collect()
    }

    pub(super) fn forget_old(&mut self, now: Instant, keep_for: Duration) {
        self.changes.retain(|_, (_, at)| now.duration_since(*at) < keep_for);
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods)]
mod tests {
    use proptest::prelude::*;
    use rookery_protocol::peer::players::Login;

    use super::*;

    const ANA: PlayerId = PlayerId::from_u128(1);

    fn change(at_ms: usize, is_removal: bool) -> PasswordChange {
        let login = Login {
            name: "Ana".into(),
            key: "ana".into(),
            secret: at_ms.to_string(),
        };
        PasswordChange {
            player: ANA,
            at_ms: at_ms as u64,
            kind: [PasswordChangeKind::Reset, PasswordChangeKind::Removed][usize::from(is_removal)],
            sign_in: None,
            login: (!is_removal).then_some(login),
        }
    }

    #[test]
    fn the_latest_changes_stay_when_there_are_too_many() {
        let (mut known, now) = (ChangedPasswords::default(), Instant::now());
        let player = |no: usize| PlayerId::from_u128(no as u128);
        for no in 0..=CHANGES_MAX {
            known.learn(
                PasswordChange {
                    player: player(no),
                    ..change(no, true)
                },
                now,
            );
        }
        let kept = [0, CHANGES_MAX / 2 + 1, CHANGES_MAX].map(|no| known.of(player(no)).len());
        assert_eq!((known.changes.len(), kept), (CHANGES_MAX / 2, [0, 1, 1]));
    }

    proptest! {
        #[test]
        fn the_latest_password_and_removal_are_kept_in_any_order(
            removals in prop::collection::vec(any::<bool>(), 6),
            order in Just(vec![0_usize, 1, 2, 3, 4, 5, 2, 5]).prop_shuffle(),
        ) {
            let (mut known, now, day) = (ChangedPasswords::default(), Instant::now(), Duration::from_secs(86_400));
            let all = Vec::from_iter(removals.iter().enumerate().map(|(at, is_removal)| change(at, *is_removal)));
            for at in order {
                known.learn(all[at].clone(), now);
            }
            let other = all.iter().rfind(|one| one.kind != all[5].kind);
            prop_assert_eq!(known.of(ANA), Vec::from_iter(other.into_iter().chain([&all[5]]).cloned()));
            prop_assert_eq!((known.ahead_of(&all), known.ahead_of(&all[..5])), (vec![], vec![ANA]));
            known.forget_old(now + day, day);
            prop_assert_eq!(known.of(ANA), vec![]);
        }
    }
}
