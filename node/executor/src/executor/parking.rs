//! The requests by which a node parks the matches of its threads or puts them to sleep, and continues such matches.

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
    /// Has all matches keep the seats of absent players for a while, also those that arrive later.
    pub fn hold_seats(&self) {
        self.threads.holds_seats.store(true, Ordering::Release);
        self.send_all(EachMatch::HoldSeats);
    }

    /// Suspends all matches for good, also those that arrive later. Returns the ones to be parked, each with the number of its people.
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

    /// The saved matches of which the store has not confirmed the last event.
    pub async fn unsaved(&self) -> BTreeSet<MatchId> {
        let (found, mut named) = mpsc::unbounded_channel();
        self.send_all(EachMatch::FindUnsaved { found });
        let mut all = BTreeSet::new();
        while let Some(one) = named.recv().await {
            all.insert(one);
        }
        all
    }

    /// The state of a suspended match, if anything can be kept of it; none if it cannot be taken now.
    pub async fn take_suspended(&self, match_id: MatchId) -> Option<Option<Box<SuspendedMatch>>> {
        self.ask(match_id, |reply| {
            ControlCommand::Parking(ParkingCommand::Take { reply })
        })
        .await
    }

    /// Fails a match with this reason because its node stops, and returns after its last call.
    pub async fn end_by_stop(&self, match_id: MatchId, reason: &'static str) {
        self.control(match_id, ControlCommand::Parking(ParkingCommand::End { reason }));
        self.listed(match_id).await;
    }

    /// Freezes a match that may sleep, until [`Executor::asleep`] or [`Executor::thaw`]. None if it is not here, or is frozen already.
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

    /// Releases a match that has slept. It takes no event for `upgrade_within`, or until [`Executor::proceed`].
    pub fn open_woken(&self, match_id: MatchId, upgrade_within: Duration, rules: Option<ZoneRules>) {
        self.control(
            match_id,
            ControlCommand::Parking(ParkingCommand::Wake { upgrade_within, rules }),
        );
    }

    pub fn proceed(&self, match_id: MatchId) {
        self.control(match_id, ControlCommand::Parking(ParkingCommand::Proceed));
    }

    /// Releases a match that was parked with these inputs. One that has expired ends before its next timer or tick.
    pub fn open_parked(&self, match_id: MatchId, inputs: Vec<UpBody>, is_expired: bool) {
        self.control(
            match_id,
            ControlCommand::Parking(ParkingCommand::Open { inputs, is_expired }),
        );
    }
}
