//! The `Executor` methods that park matches when the node stops, put matches to sleep, and resume parked or sleeping matches.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rookery_protocol::MatchId;
use rookery_protocol::peer::UpBody;
use tokio::sync::mpsc;

use super::Executor;
use super::command::{ControlCommand, EachMatch, FrozenSleeper, ParkingCommand, SuspendedMatch};
use crate::room::{Awake, Bedtime, ZoneRules};

impl Executor {
    /// Makes all matches keep the seats of absent players for a while. This includes matches that come to this node later.
    pub fn hold_seats(&self) {
        self.threads.holds_seats.store(true, Ordering::Release);
        self.send_all(EachMatch::HoldSeats);
    }

    /// Suspends all matches for good, including later arrivals. Returns the matches to park, each with its number of human players.
    pub async fn suspend_all(&self) -> Vec<(MatchId, u32)> {
        self.threads.is_suspended.store(true, Ordering::Release);
        let (found, mut named) = mpsc::unbounded_channel();
        self.send_all(EachMatch::Suspend { found });
        let mut all = Vec::new();
        while let Some(one) = named.recv().await {
            all.push(one);
        }
        all
    }

    /// Returns the matches that use saves and whose latest event the database has not confirmed as saved.
    pub async fn unsaved(&self) -> BTreeSet<MatchId> {
        let (found, mut named) = mpsc::unbounded_channel();
        self.send_all(EachMatch::FindUnsaved { found });
        let mut all = BTreeSet::new();
        while let Some(one) = named.recv().await {
            all.insert(one);
        }
        all
    }

    /// Takes a suspended match's state, to park it. `Some(None)` if nothing of it can be kept, and `None` if it cannot be taken now.
    pub async fn take_suspended(&self, match_id: MatchId) -> Option<Option<Box<SuspendedMatch>>> {
        self.ask(match_id, |reply| {
            ControlCommand::Parking(ParkingCommand::Take { reply })
        })
        .await
    }

    /// Ends a match as failed, with `reason`, because this node is stopping. Returns after the match's last guest call.
    pub async fn end_by_stop(&self, match_id: MatchId, reason: &'static str) {
        self.control(match_id, ControlCommand::Parking(ParkingCommand::End { reason }));
        self.listed(match_id).await;
    }

    /// Freezes a match that is allowed to sleep, until [`Executor::asleep`] or [`Executor::thaw`]. Returns `None` if the match is not on
    /// this node, or is already frozen.
    pub async fn fall_asleep(&self, match_id: MatchId, bedtime: Bedtime) -> Option<Result<Box<FrozenSleeper>, Awake>> {
        self.ask(match_id, |reply| {
            ControlCommand::Parking(ParkingCommand::Sleep { bedtime, reply })
        })
        .await
    }

    /// Drops a match that has fallen asleep under this epoch.
    pub fn asleep(&self, match_id: MatchId, epoch: u64) {
        self.control(match_id, ControlCommand::Parking(ParkingCommand::Asleep { epoch }));
    }

    /// Opens a match that has woken from sleep, so that it may send. To allow an upgrade first, it processes no event for `upgrade_within`,
    /// or until [`Executor::proceed`].
    pub fn open_woken(&self, match_id: MatchId, upgrade_within: Duration, rules: Option<ZoneRules>) {
        self.control(
            match_id,
            ControlCommand::Parking(ParkingCommand::Wake { upgrade_within, rules }),
        );
    }

    pub fn proceed(&self, match_id: MatchId) {
        self.control(match_id, ControlCommand::Parking(ParkingCommand::Proceed));
    }

    /// Opens a parked match, and gives it the `inputs` parked with it. If `is_expired`, the match ends before its next timer or tick.
    pub fn open_parked(&self, match_id: MatchId, inputs: Vec<UpBody>, is_expired: bool) {
        self.control(
            match_id,
            ControlCommand::Parking(ParkingCommand::Open { inputs, is_expired }),
        );
    }
}
