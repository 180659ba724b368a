//! Restores a match from what the database has of it: a journal, or else an image or a saved state. With none of them, nothing but frames
//! has left the match, and it starts anew.
//!
//! Invariant: a match that cannot be restored neither starts anew nor fails. It stays `starting` with all that was stored, is tried again,
//! and shows in `rookery status`.

use std::sync::Arc;

use rookery_boxed::boxed;
use rookery_executor::executor::{Origin, Restored};
use rookery_executor::room::Resumption;
use rookery_protocol::Digest;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::trouble::{Occurrence, TroubleKind};
use rookery_runtime::matches::part::HostPart;
use rookery_runtime::wasm::Module;
use rookery_store::{MatchKind, MatchRow, Pin, Saved};

use crate::matches::Matches;
use crate::modules::{Purpose, unavailable};

/// The result of starting or restoring a match, which is needed to open it: the time of its save, and any upgrade that it is owed.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Resumed {
    /// The Unix time of what the match continues from.
    pub(super) saved_at_ms: Option<u64>,
    /// The version that the match must get before it plays on, and whether that upgrade is forced.
    pub(super) upgrade: Option<(Digest, bool)>,
}

impl Resumed {
    /// A match that continues under the version `digest`. If its row named another one, the crash has undone that upgrade.
    pub(super) fn under(digest: Digest, row: &MatchRow, saved_at_ms: u64) -> Self {
        Self {
            saved_at_ms: Some(saved_at_ms),
            upgrade: (digest != row.digest).then_some((row.digest, false)),
        }
    }
}

#[boxed]
impl Matches {
    pub(super) async fn restore(self: &Arc<Self>, row: &MatchRow) -> Result<Resumed, Refusal> {
        self.executor.expect_matches();
        // Its last owner may have woken it for an upgrade.
        let pending = self.context.store().pending_upgrade_of(row).await;
        let pending = pending.map_err(|error| unavailable(&error))?;
        let mut resumed = self.restore_stored(row).await?;
        resumed.upgrade = pending.or(resumed.upgrade);
        Ok(resumed)
    }

    async fn restore_stored(self: &Arc<Self>, row: &MatchRow) -> Result<Resumed, Refusal> {
        let store = self.context.store();
        let pieces = store.read_journal(row.id).await.map_err(|error| unavailable(&error))?;
        if !pieces.is_empty() {
            return self.restore_journal(row, pieces).await;
        }
        let mut image_refusal = None;
        if let Some(image) = store.read_image(row.id).await.map_err(|error| unavailable(&error))? {
            match self.restore_image(row, image).await {
                // An earlier release may have saved a state at the same event.
                Err(refusal) if !may_pass(&refusal) => image_refusal = Some(refusal),
                restored => return restored,
            }
        }
        let saved = store.read_save(row.id).await.map_err(|error| unavailable(&error))?;
        let module = self.module_of(row, row.digest).await?;
        match (saved, image_refusal) {
            (Some(saved), _) => self.restore_state(row, module, saved).await,
            (None, Some(refusal)) => Err(refusal),
            (None, None) => self.begin_from_row(row, module).await.map(|()| Resumed::default()),
        }
    }

    async fn restore_state(&self, row: &MatchRow, module: Module, saved: Saved) -> Result<Resumed, Refusal> {
        let part = HostPart::decode(&saved.part).map_err(|error| unreadable("saved state", error))?;
        let is_empty = saved.state.is_empty() && row.kind == MatchKind::Match;
        let restored = Restored {
            why: Resumption::Restored,
            saved_by: saved.saved_by,
            state: saved.state,
            part: self.restored_part(row, part).await?,
            streams: Vec::new(),
        };
        let loaded = self.put_on_thread(row, module, Origin::Saved(Box::new(restored))).await;
        if let Some(refusal) = loaded.as_ref().err().filter(|refusal| is_empty && !may_pass(refusal)) {
            // Nothing was stored that could be kept.
            self.mark_failed(row.id, row.configuration.epoch, refusal).await;
        }
        loaded?;
        tracing::info!(target = %row.id, name = row.name, event = saved.event, incarnation = row.incarnation, "a match goes on from what was saved");
        Ok(Resumed::under(row.digest, row, saved.saved_at_ms))
    }

    /// Prepares a saved `HostPart` for the match's next incarnation, with its clock set to when the last owner stopped.
    pub(super) async fn restored_part(&self, row: &MatchRow, mut part: HostPart) -> Result<HostPart, Refusal> {
        part.ran_until(self.ran_until(row, part.quiet_until_unix_ms().is_some()).await?);
        Ok(part.resumed(row.incarnation as u32, self.context.unix_ms()))
    }

    /// The Unix time until which the last owner of a match that `is_quiet` is known to have run. Otherwise 0: its events tell the time.
    pub(super) async fn ran_until(&self, row: &MatchRow, is_quiet: bool) -> Result<u64, Refusal> {
        if !is_quiet {
            return Ok(0);
        }
        let noted = self.context.store().ran_until(row.id).await;
        Ok(noted.map_err(|error| unavailable(&error))?.unwrap_or(0))
    }

    pub(super) async fn module_of(&self, row: &MatchRow, digest: Digest) -> Result<Module, Refusal> {
        self.modules().load_of(&row.module, digest, Purpose::RunningMatch).await
    }

    /// Makes the match's row name the version `digest`, from which it continues.
    pub(super) async fn pin_restored(&self, row: &MatchRow, digest: Digest) -> Result<(), Refusal> {
        if digest == row.digest {
            return Ok(());
        }
        let pin = Pin {
            id: row.id,
            epoch: row.configuration.epoch,
            from: row.digest,
            to: digest,
        };
        let pinned = self.context.store().pin_to_image(&pin).await;
        if !pinned.map_err(|error| unavailable(&error))? {
            return Err(Refusal::new(ErrorCode::Unavailable, "another node started the match"));
        }
        tracing::warn!(target = %row.id, from = %pin.to, to = %pin.from, "a match was not saved after its upgrade, which is repeated");
        Ok(())
    }

    /// Reports that a match could not be restored this time.
    pub(super) fn keep_unrestored(&self, row: &MatchRow, refusal: &Refusal) {
        self.unrestored.note(row, refusal);
        let is_new = self
            .unrestorable
            .lock()
            .insert(row.id, row.configuration.epoch)
            .is_none();
        if is_new && !may_pass(refusal) {
            let why = self.unrestored.why(row.id).unwrap_or_default();
            let why = format!("the match cannot be restored: {why}");
            (self.logs).trouble(row.id, &row.module, &Occurrence::new(TroubleKind::SaveFailed, why));
        }
    }
}

/// Whether an error is transient, so that a match that could not resume may do so later.
fn may_pass(refusal: &Refusal) -> bool {
    matches!(
        refusal.code,
        ErrorCode::Unavailable | ErrorCode::ModuleUnsigned | ErrorCode::RateLimited
    )
}

pub(super) fn unreadable(what: &str, error: impl std::fmt::Display) -> Refusal {
    Refusal::new(ErrorCode::Internal, format!("its {what} cannot be read: {error}"))
}
