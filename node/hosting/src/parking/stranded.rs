//! Upgrades a match that no node can run, because the database lacks its version. Only that version can read its memory, so the match needs
//! a saved state. The row then names the new version, and the match resumes, wakes or is restored as any other.
//!
//! Invariant: the row changes only after the new version has loaded that state on a copy.

use bytes::Bytes;
use rookery_base::metrics::UpgradeOutcome;
use rookery_boxed::boxed;
use rookery_executor::executor::WokenRoom;
use rookery_executor::room::SleeperContent;
use rookery_executor::trial::stays;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::{Digest, peer};
use rookery_runtime::matches::part::HostPart;
use rookery_store::{Cas, MatchRow, MatchStatus, Pin};

use super::image::{ParkedMatch, ParkedRoom};
use super::packed::unpack;
use super::wake::{Stored, read_state};
use crate::matches::Matches;
use crate::modules::{Purpose, unavailable};
use crate::upgrading::Care;

/// A match's saved state, which, unlike a memory snapshot, any version of its module may try to load.
struct Portable {
    /// The module version that saved the state, if known.
    by: Option<String>,
    state: Bytes,
    part: Bytes,
    /// The drawback of continuing from this state, if any. The operator must accept it with `--force`.
    risk: Option<&'static str>,
}

#[boxed]
impl Matches {
    /// Whether this match is live, runs nowhere, and has a version that the database lacks.
    ///
    /// # Errors
    /// `unavailable`.
    pub async fn is_stranded(&self, row: &MatchRow) -> Result<bool, Refusal> {
        let pair = [Some(&row.configuration.owner), row.configuration.backup.as_ref()];
        let may_run = !is_at_rest(row) && pair.into_iter().flatten().any(|life| self.member.is_member(life));
        if may_run || !row.status.is_live() {
            return Ok(false);
        }
        let missing = self.context.store().missing_modules(&[row.digest]).await;
        Ok(!missing.map_err(|error| unavailable(&error))?.is_empty())
    }

    /// Gives a match that [is stranded](Matches::is_stranded) another version.
    ///
    /// # Errors
    /// `match.refused` with a `reason` that names the way out, `unavailable`, or those of loading the version.
    pub async fn upgrade_stranded(&self, row: &MatchRow, to: Digest, care: Care) -> Result<(), Refusal> {
        let (id, from) = (row.id, row.digest);
        let refuse = |why: &str| {
            stays(format!(
                "the database lacks its version {from}, and {why}. Publish that build again to resume the match, or run `rookery match end {id}`"
            ))
        };
        if !is_at_rest(row) {
            let owner = &row.configuration.owner.name;
            return Err(refuse(&format!(
                "its node is gone, so an upgrade must wait for `rookery node forget {owner}`"
            )));
        }
        let module = self.modules.load(to, Purpose::NewMatch).await?;
        let portable = self.portable(row).await?;
        let Portable { by, state, part, risk } =
            portable.ok_or_else(|| refuse("no other version can read what is stored of it"))?;
        if let Some(risk) = risk.filter(|_| care == Care::Tried) {
            return Err(refuse(&format!(
                "only `rookery match upgrade --force {id}` upgrades it: {risk}"
            )));
        }
        let mut config = self.room_config(row, &module);
        if let Some(by) = by {
            config.version = by.as_str().into();
        }
        let trial = tokio::task::spawn_blocking(move || {
            let part = HostPart::decode(&part).map_err(unreadable)?;
            WokenRoom::new(&module, SleeperContent::State(state), part, config).map(drop)
        });
        match trial.await.map_err(unreadable)? {
            Ok(()) => {}
            Err(no_room) if no_room.code == ErrorCode::Unavailable => return Err(no_room),
            Err(refusal) => {
                let reason = refusal.details.get("reason").and_then(|reason| reason.as_str());
                let reason = reason.unwrap_or(&refusal.message);
                return Err(refuse(&format!("the new version does not load its state ({reason})")));
            }
        }
        let (store, epoch) = (self.context.store(), row.configuration.epoch);
        let pin = Pin { id, epoch, from, to };
        let is_pinned = match row.status == MatchStatus::Starting {
            true => store.pin_to_image(&pin).await,
            false => store.pin_match(&pin).await.map(|cas| cas == Cas::Done),
        };
        if !is_pinned.map_err(|error| unavailable(&error))? {
            return Err(Refusal::new(
                ErrorCode::Unavailable,
                "the match has changed meanwhile; try again",
            ));
        }
        self.modules.forget(&row.module);
        self.context.metrics().match_upgraded(UpgradeOutcome::Done);
        tracing::warn!(target = %id, %from, %to, "a match whose version is lost continues under another");
        Ok(())
    }

    /// Finds a saved state from which the match could continue under another version of its module.
    async fn portable(&self, row: &MatchRow) -> Result<Option<Portable>, Refusal> {
        let store = self.context.store();
        if row.is_sleeping() {
            let Some(Stored::Packed(packed)) = read_state(self, row.id, row.configuration.epoch).await? else {
                return Ok(None);
            };
            let (state, part) = unpack(&packed).map_err(unreadable)?;
            let (by, risk) = (None, Some("`load` is then not told which version has saved the state"));
            return Ok(Some(Portable { by, state, part, risk }));
        }
        if row.is_parked() {
            let parked = store
                .read_parked(&[row.id])
                .await
                .map_err(|error| unavailable(&error))?;
            let parked = parked
                .first()
                .and_then(|parked| peer::decode::<ParkedMatch>(&parked.image).ok());
            if let Some(ParkedRoom::Saved { by, state, part, .. }) = parked.map(|parked| parked.room) {
                let (by, risk) = (Some(by), None);
                return Ok(Some(Portable { by, state, part, risk }));
            }
        }
        // A match that has a journal never goes back to a save.
        let journal = store.read_journal(row.id).await.map_err(|error| unavailable(&error))?;
        let saved = store.read_save(row.id).await.map_err(|error| unavailable(&error))?;
        Ok(saved
            .filter(|_| row.is_saved() && journal.is_empty())
            .map(|saved| Portable {
                by: Some(saved.saved_by),
                state: saved.state,
                part: saved.part,
                risk: Some("it then goes back to its last save"),
            }))
    }
}

/// Whether the row shows a match that has run before but is on no node now: it is parked, asleep or waiting to be restarted.
fn is_at_rest(row: &MatchRow) -> bool {
    row.is_parked() || row.is_sleeping() || (row.status == MatchStatus::Starting && row.incarnation > 0)
}

fn unreadable(why: impl std::fmt::Display) -> Refusal {
    Refusal::new(
        ErrorCode::Internal,
        format!("the state of the match cannot be read: {why}"),
    )
}
