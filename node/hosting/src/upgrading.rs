//! Upgrading a running match to another version of its module: at an event boundary, the new version loads what the old
//! one has saved. Its players notice only what the new version does differently.
//!
//! Invariants: if the new version cannot be used here, refuses or fails, the match is unchanged. After the event that
//! put the new version in, the match neither sends nor takes events until its row names that version. So if the node
//! crashes, the next owner continues with the version whose output the players have seen. A backup has the new version
//! compiled before the event.

use std::sync::Arc;
use std::time::{Duration, Instant};

use rookery_base::metrics::PauseReason;
use rookery_cluster::retry;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::{PeerAnswer, PeerRequest};
use rookery_protocol::{Digest, MatchId};
use rookery_store::{Cas, MatchRow, MatchStatus, Pin};

use crate::matches::Matches;
use crate::modules::{Purpose, unavailable};
use crate::moving::prepare_on;

/// How long a node that asks for an upgrade waits for the owner, which may have to fetch and compile the component.
const UPGRADE_WITHIN: Duration = Duration::from_secs(30);

impl Matches {
    /// Asks the owner of this live match to continue under this version of its module.
    ///
    /// # Errors
    /// Why the match keeps its version: `match.closed`, `match.refused` (with the `reason`), `module.not_found`,
    /// `module.invalid`, `unavailable`.
    pub async fn upgrade_match(self: &Arc<Self>, row: &MatchRow, digest: Digest) -> Result<(), Refusal> {
        if !row.status.is_live() {
            return Err(Refusal::new(ErrorCode::MatchClosed, "the match is over").with("status", row.status.as_str()));
        }
        let order = PeerRequest::Upgrade { target: row.id, digest };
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
}

/// Upgrades a match of this node.
pub async fn upgrade(matches: Arc<Matches>, match_id: MatchId, digest: Digest) -> PeerAnswer {
    if matches.executor.epoch_of(match_id).is_none() {
        return PeerAnswer::NotHere;
    }
    // Runs in a task of its own: once begun, the upgrade must be completed even if the caller stops waiting.
    let upgrading = Arc::clone(&matches);
    let (told, answer) = tokio::sync::oneshot::channel();
    matches.context.spawn(async move {
        let upgraded = try_upgrade(&upgrading, match_id, digest).await;
        if let Err(refusal) = &upgraded {
            let reason = refusal.details.get("reason").and_then(|reason| reason.as_str());
            tracing::warn!(target = %match_id, %digest, %refusal, reason, "a match was not upgraded");
        }
        let _ = told.send(upgraded);
    });
    match answer.await {
        Ok(Ok(())) => PeerAnswer::Done,
        Ok(Err(refusal)) => PeerAnswer::Refused(refusal),
        Err(_) => PeerAnswer::NotHere,
    }
}

async fn try_upgrade(matches: &Arc<Matches>, match_id: MatchId, digest: Digest) -> Result<(), Refusal> {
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
    if let Some(backup) = &row.configuration.backup {
        prepare_on(matches, &backup.name, digest).await?;
    }
    let paused = Instant::now();
    let epoch = matches.executor.upgrade(match_id, module).await?;
    let pin = Pin {
        id: match_id,
        epoch,
        from: row.digest,
        to: digest,
    };
    match pin_until_known(matches, &pin).await {
        Cas::Done => {
            matches.executor.thaw(match_id, epoch);
            matches
                .context
                .metrics()
                .match_paused(PauseReason::Upgrade, paused.elapsed());
            tracing::info!(target = %match_id, from = %row.digest, to = %digest, pause_ms = paused.elapsed().as_millis() as u64, "a match was upgraded");
            Ok(())
        }
        Cas::Superseded(_) => {
            matches.executor.drop_match(match_id, epoch);
            Err(Refusal::new(ErrorCode::Unavailable, "the match has another owner"))
        }
    }
}

/// Writes the new version into the match's row, as soon as the store answers. The match waits for that: it has sent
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
