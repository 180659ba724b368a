//! Upgrading a running match to another version of its module: at an event boundary, the new version loads what the old
//! one has saved. Its players notice only what the new version does differently. It is tried on a copy first, while the
//! match plays on. If it fails soon afterwards, the match is rolled back (`rolling_back`).
//!
//! Invariants: if the new version cannot be used here, refuses or fails, the match is unchanged. After the event that
//! put the new version in, the match neither sends nor takes events until its row names that version. So if the node
//! crashes, the next owner continues with the version whose output the players have seen. A backup has the new version
//! compiled before the event.

use std::sync::Arc;
use std::time::{Duration, Instant};

use rookery_base::metrics::{PauseReason, UpgradeOutcome};
use rookery_boxed::boxed;
use rookery_cluster::retry;
use rookery_config::Quota;
use rookery_executor::executor::Switch;
use rookery_executor::trial::stays;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::mods::is_marked;
use rookery_protocol::peer::{PeerAnswer, PeerRequest};
use rookery_protocol::trouble::{Occurrence, TroubleKind};
use rookery_protocol::{Digest, MatchId};
use rookery_runtime::wasm::Module;
use rookery_runtime::wasm::thread_cpu_time;
use rookery_store::{Cas, MatchRow, MatchStatus, Pin};

use crate::matches::Matches;
use crate::modules::{Purpose, behind_the_game, unavailable};
use crate::moving::prepare_on;

/// How long a node that asks for an upgrade waits for the owner, which may have to fetch and compile the component.
const UPGRADE_WITHIN: Duration = Duration::from_secs(30);

/// How long an upgrade waits for a moment at which the match is not awaiting any request's answer. It checks every `AWAITED_LOOK_EVERY`.
const AWAITED_FOR: Duration = Duration::from_secs(15);
const AWAITED_LOOK_EVERY: Duration = Duration::from_millis(10);

/// How long ticks and timers may take when the new version is tried on a copy of the match.
const TRIAL_FOR: Duration = Duration::from_millis(500);

/// Whether an upgrade takes precautions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Care {
    /// The new version is tried first, and the match is rolled back if it fails soon.
    Tried,
    /// The upgrade skips the trial, and is never rolled back.
    Forced,
}

impl Care {
    /// Converts the `force` field of an upgrade request.
    pub fn of(force: bool) -> Self {
        if force { Self::Forced } else { Self::Tried }
    }
}

#[boxed]
impl Matches {
    /// Asks the owner of this live match to continue under this version of its module.
    ///
    /// # Errors
    /// Why the match keeps its version: `match.closed`, `match.refused` (with the `reason`), `module.not_found`,
    /// `module.invalid`, `unavailable`.
    pub async fn upgrade_match(&self, row: &MatchRow, digest: Digest, care: Care) -> Result<(), Refusal> {
        if !row.status.is_live() {
            return Err(Refusal::new(ErrorCode::MatchClosed, "the match is over").with("status", row.status.as_str()));
        }
        let order = PeerRequest::Upgrade {
            target: row.id,
            digest,
            force: care == Care::Forced,
        };
        match self
            .peers
            .ask(&row.configuration.owner.name, &order, UPGRADE_WITHIN)
            .await?
        {
            PeerAnswer::Done => Ok(()),
            PeerAnswer::Refused(refusal) => Err(refusal),
            _ => Err(Refusal::new(
                ErrorCode::Unavailable,
                "the match is not with its owner now; try again",
            )),
        }
    }

    /// Runs `play`, which executes a copy of a match, on a thread that may block, once a processor is free. For a mod, the time is charged
    /// to the modder's compile time quota.
    pub(super) async fn on_a_copy<T: Send + 'static>(
        &self,
        match_id: MatchId,
        play: impl FnOnce() -> Result<T, String> + Send + 'static,
    ) -> Result<T, String> {
        if is_marked(match_id) {
            let of = self.context.mods().of_match(match_id).ok_or("the match is over")?;
            let turn = Arc::clone(&self.mod_trials).lock_owned().await;
            if let Some((_, reached)) = of.modder().rest(&[Quota::CompileTime]) {
                return Err(reached.message);
            }
            let played = behind_the_game(move || {
                let (_turn, played) = (turn, play());
                of.modder()
                    .charge(Quota::CompileTime, thread_cpu_time().as_micros() as u64);
                played
            });
            return played.await.map_err(|refusal| refusal.message)?;
        }
        let _turn = self.trials.acquire().await;
        let played = tokio::task::spawn_blocking(play).await;
        played.map_err(|error| format!("playing a copy was cut short: {error}"))?
    }
}

/// Upgrades a match of this node.
#[boxed]
pub async fn upgrade(matches: Arc<Matches>, match_id: MatchId, digest: Digest, care: Care) -> PeerAnswer {
    if matches.executor.epoch_of(match_id).is_none() {
        return PeerAnswer::NotHere;
    }
    // Runs in a task of its own: once begun, the upgrade must be completed even if the caller stops waiting.
    let upgrading = Arc::clone(&matches);
    let (told, answer) = tokio::sync::oneshot::channel();
    matches.context.spawn(async move {
        let upgraded = try_upgrade(&upgrading, match_id, digest, care).await;
        if let Err(refusal) = &upgraded {
            if refusal.code == ErrorCode::MatchRefused {
                upgrading.context.metrics().match_upgraded(UpgradeOutcome::Refused);
            }
            let reason = refusal.details.get("reason").and_then(|reason| reason.as_str());
            // A modder has it in their own log.
            if !is_marked(match_id) {
                tracing::warn!(target = %match_id, %digest, %refusal, reason, "a match was not upgraded");
            }
        }
        let _ = told.send(upgraded);
    });
    match answer.await {
        Ok(Ok(())) => PeerAnswer::Done,
        Ok(Err(refusal)) => PeerAnswer::Refused(refusal),
        Err(_) => PeerAnswer::NotHere,
    }
}

async fn try_upgrade(matches: &Arc<Matches>, match_id: MatchId, digest: Digest, care: Care) -> Result<(), Refusal> {
    // The match continues while the module is fetched and compiled.
    let module = matches.modules.load(digest, Purpose::NewMatch).await?;
    let row = matches.context.store().read_match(match_id).await;
    let row = row.map_err(|error| unavailable(&error))?;
    let ours =
        |row: &MatchRow| row.status == MatchStatus::Running && row.configuration.owner == *matches.context.local();
    let Some(row) = row.filter(ours) else {
        return Err(Refusal::new(ErrorCode::Unavailable, "the match is not this node's now"));
    };
    if row.digest == digest {
        return Ok(());
    }
    let upgraded = try_and_switch(matches, &row, module, care).await;
    if let Err(refusal) = &upgraded
        && let Some(reason) = refusal.details.get("reason").and_then(|reason| reason.as_str())
    {
        let occurrence = Occurrence::new(TroubleKind::UpgradeFailed, reason);
        matches.logs.trouble(match_id, &row.module, &occurrence);
    }
    upgraded
}

async fn try_and_switch(matches: &Arc<Matches>, row: &MatchRow, module: Module, care: Care) -> Result<(), Refusal> {
    let (match_id, digest) = (row.id, module.digest());
    if care == Care::Tried {
        try_on_a_copy(matches, match_id, module.clone()).await?;
    }
    if let Some(backup) = &row.configuration.backup {
        prepare_on(matches, &backup.name, digest).await?;
    }
    let until = Instant::now() + AWAITED_FOR;
    loop {
        let how = match care {
            Care::Tried => Switch::Watched,
            Care::Forced => Switch::Forced,
        };
        match switch(matches, match_id, module.clone(), how).await {
            Err(refusal) if refusal.details.get("awaits").is_some() && Instant::now() < until => {
                tokio::time::sleep(AWAITED_LOOK_EVERY).await;
            }
            switched => break switched?,
        }
    }
    matches.logs.note_upgrade(match_id);
    matches.context.metrics().match_upgraded(UpgradeOutcome::Done);
    Ok(())
}

async fn try_on_a_copy(matches: &Matches, match_id: MatchId, module: Module) -> Result<(), Refusal> {
    let portable = matches.executor.save_for(match_id, module.clone()).await?;
    let tried = matches.on_a_copy(match_id, move || {
        let until = Instant::now() + TRIAL_FOR;
        portable.try_out(&module, || Instant::now() < until)
    });
    tried.await.map_err(stays)
}

/// Switches a match to another version of its module, and writes that version to its row.
pub(super) async fn switch(matches: &Matches, match_id: MatchId, module: Module, how: Switch) -> Result<(), Refusal> {
    let (paused, digest) = (Instant::now(), module.digest());
    let (epoch, from) = matches.executor.switch(match_id, module, how).await?;
    let pin = Pin {
        id: match_id,
        epoch,
        from,
        to: digest,
    };
    match pin_until_known(matches, &pin).await {
        Cas::Done => {
            // Trouble that the new version still has is news to its author.
            matches.logs.close_trouble_counts(match_id);
            matches.executor.thaw(match_id, epoch);
            // Whoever hears of the upgrade must find the new version in lists.
            matches.executor.listed(match_id).await;
            matches
                .context
                .metrics()
                .match_paused(PauseReason::Upgrade, paused.elapsed());
            tracing::info!(target = %match_id, %from, to = %digest, pause_ms = paused.elapsed().as_millis() as u64, "a match was upgraded");
            Ok(())
        }
        Cas::Superseded(_) => {
            matches.executor.drop_match(match_id, epoch);
            Err(Refusal::new(ErrorCode::Unavailable, "the match has another owner"))
        }
    }
}

/// Writes the new version into the match's row, retrying until the database answers. The match waits for that: it has sent
/// nothing of the new version yet, and cannot go back to the old one.
pub(super) async fn pin_until_known(matches: &Matches, pin: &Pin) -> Cas {
    let pinned = retry::until_answered(
        || matches.context.store().pin_match(pin),
        |error| {
            let error = error as &dyn std::error::Error;
            tracing::warn!(target = %pin.id, error, "the store is away: an upgraded match waits");
        },
    );
    pinned.await.unwrap_or_else(|error| {
        let error = &error as &dyn std::error::Error;
        tracing::error!(target = %pin.id, error, "the row of an upgraded match cannot be written: this node gives it up");
        Cas::Superseded(None)
    })
}
