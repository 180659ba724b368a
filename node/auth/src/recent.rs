//! Remembers the accounts and tokens that this node has issued recently. They are needed only if the database loses writes.

use std::collections::{HashMap, HashSet, VecDeque};
use std::time::{Duration, Instant};

use rookery_protocol::PlayerId;
use rookery_store::{NewCredential, Player};

use super::token::RefreshToken;

/// How many recent sign-ins and refreshes are remembered, in about 5 MB. The oldest are dropped first. At 500 a second they span 30 s.
const RECENT_MAX: usize = 16_384;

/// How long issued accounts and tokens are remembered. It covers a database standby's lag and the outage before its promotion.
const RECENT_FOR: Duration = Duration::from_secs(30 * 60);

/// The accounts and tokens that this node has issued recently, and the players whose accounts the database may have lost.
#[derive(Default)]
pub(crate) struct Recent {
    pub(crate) issues: VecDeque<Issue>,
    /// The sign-ins that wait to be rechecked against the database: each player's name, by their id and token family.
    pub(crate) doubted: HashMap<(PlayerId, Option<String>), String>,
    /// The players whose passwords were changed since their open sessions were last rechecked.
    pub(crate) changed: HashSet<PlayerId>,
}

#[derive(Clone)]
pub(crate) struct Issue {
    pub(crate) at: Instant,
    pub(crate) player: Player,
    pub(crate) credential: Option<NewCredential>,
    /// For a refresh, the token that the client presented and that `token` has replaced.
    pub(crate) shown: Option<RefreshToken>,
    pub(crate) token: Option<RefreshToken>,
}

impl Recent {
    /// Remembers a sign-in, in case the database loses it. `credential` is given only for a new account.
    pub(crate) fn signed_in(
        &mut self,
        player: &Player,
        credential: Option<NewCredential>,
        token: Option<&RefreshToken>,
    ) {
        self.push(Issue {
            at: Instant::now(),
            player: player.clone(),
            credential,
            shown: None,
            token: token.cloned(),
        });
    }

    pub(crate) fn refreshed(&mut self, player: &Player, shown: RefreshToken, token: &RefreshToken) {
        self.push(Issue {
            at: Instant::now(),
            player: player.clone(),
            credential: None,
            shown: Some(shown),
            token: Some(token.clone()),
        });
    }

    pub(crate) fn forget_old(&mut self) {
        self.issues.retain(|issue| issue.at.elapsed() < RECENT_FOR);
    }

    fn push(&mut self, issue: Issue) {
        if self.issues.len() == RECENT_MAX {
            self.issues.pop_front();
        }
        self.issues.push_back(issue);
    }
}
