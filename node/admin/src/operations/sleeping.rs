//! Lets operators list sleeping matches, put a match to sleep, wake it, and upgrade all sleeping matches of a module.

use std::time::{Duration, Instant};

use rookery_hosting::modules::unavailable;
use rookery_protocol::MatchId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::{PeerAnswer, PeerRequest};
use rookery_runtime::wasm::manifest::LONG_GRACE_MS_MAX;
use rookery_store::{MatchRow, SleeperRow};

use super::views::view_of_row;
use super::{ASK_TIMEOUT, Operator, VIEW_TIMEOUT};
use crate::ops::view::{
    MatchView, RestingView, SleepRequest, SleepView, Sleeping, UpgradeSleepingRequest, UpgradingSleeping,
};

/// How long a command to put a match to sleep waits for the match's pending work.
const ASLEEP_WITHIN: Duration = Duration::from_secs(3);
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(50);

impl Operator {
    /// Lists up to `limit` sleeping matches with ids after `after`. Without a filter in `which`, a slow or failing database yields `None`
    /// instead of an error, so that other matches can still be listed.
    pub(super) async fn sleeping_matches(
        &self,
        after: Option<MatchId>,
        limit: u32,
        which: Option<Sleeping>,
    ) -> Result<Option<Vec<MatchView>>, Refusal> {
        let store = self.parts.context.store();
        let sleepers = match which {
            Some(Sleeping::None) => Ok(Vec::new()),
            Some(Sleeping::Only) => store.list_sleepers(after, limit).await,
            Some(Sleeping::Unwakeable) => store.list_troubled_sleepers(after, limit).await,
            None if self.parts.member.impairment().is_some() => return Ok(None),
            None => match tokio::time::timeout(VIEW_TIMEOUT, store.list_sleepers(after, limit)).await {
                Ok(Ok(sleepers)) => Ok(sleepers),
                Ok(Err(_)) | Err(_) => return Ok(None),
            },
        };
        let sleepers = sleepers.map_err(|error| unavailable(&error))?;
        Ok(Some(sleepers.into_iter().map(view_of_sleeper).collect()))
    }

    /// Builds the view of a match that its database row marks as sleeping. `None` if it has woken since.
    pub(super) async fn sleeper_view(&self, row: &MatchRow) -> Result<Option<MatchView>, Refusal> {
        let read = self.parts.context.store().read_sleepers(&[row.id]).await;
        let Some(sleeper) = read.map_err(|error| unavailable(&error))?.pop() else {
            return Ok(None);
        };
        let (failures, trouble) = self.logged_trouble(row.id).await?;
        Ok(Some(MatchView {
            failures,
            trouble,
            ..self.with_version(view_of_sleeper(sleeper)).await
        }))
    }

    /// Counts the parked, sleeping and unwakeable matches; `None` if there are none. Uses the last counts if the database does not answer.
    pub(super) async fn resting(&self) -> Option<RestingView> {
        let (metrics, store) = (self.parts.context.metrics(), self.parts.context.store());
        if self.parts.member.impairment().is_none()
            && let Ok(Ok(count)) = tokio::time::timeout(VIEW_TIMEOUT, store.count_sleepers()).await
        {
            metrics.matches_sleeping.set(count.all as i64);
            metrics.matches_unwakeable.set(count.troubled as i64);
            metrics.matches_overslept.set(count.late as i64);
        }
        let view = RestingView {
            parked: metrics.matches_parked.get().max(0) as u64,
            sleeping: metrics.matches_sleeping.get() as u64,
            unwakeable: metrics.matches_unwakeable.get() as u64,
            overslept: metrics.matches_overslept.get() as u64,
        };
        (view != RestingView::default()).then_some(view)
    }

    pub(super) async fn put_to_sleep(
        &self,
        target: &str,
        SleepRequest { skip_ms }: SleepRequest,
    ) -> Result<(), Refusal> {
        if skip_ms > LONG_GRACE_MS_MAX {
            return Err(Refusal::new(ErrorCode::BadMessage, "skip_ms: at most a year"));
        }
        let until = Instant::now() + ASLEEP_WITHIN;
        loop {
            let row = self.live_row(target).await?;
            if row.is_sleeping() && skip_ms == 0 {
                return Ok(());
            }
            let order = PeerRequest::Sleep {
                target: row.id,
                skip_ms,
            };
            // Without an answer it may sleep already, and must not skip the time twice.
            let refusal = match self.parts.matches.ask_awake(row, &order, ASK_TIMEOUT).await? {
                PeerAnswer::Done => return Ok(()),
                PeerAnswer::Refused(refusal) => refusal,
                _ => Refusal::new(ErrorCode::Unavailable, "the match is not with its owner now; try again"),
            };
            if refusal.code != ErrorCode::Unavailable || Instant::now() >= until {
                return Err(refusal);
            }
            tokio::time::sleep(ASK_AGAIN_AFTER).await;
        }
    }

    /// Reads a match's database row, and wakes the match if it is sleeping.
    pub(super) async fn woken_row(&self, target: &str) -> Result<MatchRow, Refusal> {
        let row = self.row(target).await?;
        let id = row.id;
        match self.parts.matches.wake(row).await {
            Err(refusal) => Err(self.with_trouble(id, refusal).await),
            woken => woken,
        }
    }

    /// Adds to a refusal the reason why the match cannot be woken. Only operators get that detail, players do not.
    pub(super) async fn with_trouble(&self, id: MatchId, refusal: Refusal) -> Refusal {
        if refusal.code != ErrorCode::ModuleInvalid {
            return refusal;
        }
        let sleeper = self
            .parts
            .context
            .store()
            .read_sleepers(&[id])
            .await
            .ok()
            .and_then(|mut read| read.pop());
        match sleeper.and_then(|sleeper| sleeper.trouble) {
            Some(why) => Refusal::new(refusal.code, "the match sleeps and cannot be woken").with("reason", why),
            None => refusal,
        }
    }

    pub(super) async fn live_row(&self, target: &str) -> Result<MatchRow, Refusal> {
        let row = self.row(target).await?;
        match row.status.is_live() {
            true => Ok(row),
            false => Err(Refusal::new(ErrorCode::MatchClosed, "the match is over").with("status", row.status.as_str())),
        }
    }

    pub(super) async fn order_upgrade(&self, request: UpgradeSleepingRequest) -> Result<UpgradingSleeping, Refusal> {
        let UpgradeSleepingRequest { module, to, force } = request;
        self.parts
            .matches
            .modules()
            .resolve_version(&module, &to.to_string())
            .await?;
        let ordered = self
            .parts
            .context
            .store()
            .order_sleeper_upgrade(&module, to, force)
            .await;
        let asleep = ordered.map_err(|error| unavailable(&error))?;
        self.left_by_order(&module, to, asleep).await
    }
}

fn view_of_sleeper(sleeper: SleeperRow) -> MatchView {
    MatchView {
        players: sleeper.players.len() as u32,
        label: sleeper.label.into_iter().collect(),
        sleep: Some(SleepView {
            since: sleeper.slept_at_ms,
            wakes_at: sleeper.wake_at_ms,
            upgrades_to: sleeper.upgrade.map(|(digest, _)| digest),
            trouble: sleeper.trouble,
        }),
        ..view_of_row(sleeper.row)
    }
}
