//! Resumes a match from its memory snapshot in the database. The match logic's `load` is not called.

use std::sync::Arc;

use rookery_executor::executor::Origin;
use rookery_protocol::Digest;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_runtime::matches::part::HostPart;
use rookery_runtime::wasm::{Image, Module};
use rookery_store::{MatchRow, Pin, StoredImage};

use crate::matches::Matches;
use crate::modules::{Purpose, unavailable};

impl Matches {
    /// Restores a match from its stored memory snapshot, onto its executor thread. `module` is the version that its row names.
    pub(super) async fn restore_image(
        self: &Arc<Self>,
        row: &MatchRow,
        module: &Module,
        stored: StoredImage,
    ) -> Result<(), Refusal> {
        let unreadable = |error: &(dyn std::error::Error + 'static)| {
            tracing::error!(target = %row.id, error, "the stored image of a match cannot be read");
            Refusal::new(ErrorCode::Internal, "the stored image of the match cannot be read")
        };
        let part = HostPart::decode(&stored.part).map_err(|error| unreadable(&error))?;
        let encoded = stored.image;
        let image = tokio::task::spawn_blocking(move || Image::decode(&encoded)).await;
        let image = image.map_err(|_| Refusal::new(ErrorCode::Unavailable, "the node stops"))?;
        let image = image.map_err(|error| unreadable(&error))?;
        let module = match image.module() == row.digest {
            true => module.clone(),
            false => self.take_upgrade_back(row, image.module()).await?,
        };
        tracing::info!(target = %row.id, name = row.name, event = stored.event, incarnation = row.incarnation, "a match goes on from its stored image");
        let origin = Origin::Image {
            image: Box::new(image),
            part: Box::new(self.restored_part(row, part).await?),
        };
        self.put_on_thread(row, module, origin).await
    }

    /// Reverts the match's row to the version `digest`, with which its stored snapshot was taken, and returns that module. An upgrade after
    /// the last save is lost, like all other events since then.
    pub(super) async fn take_upgrade_back(&self, row: &MatchRow, digest: Digest) -> Result<Module, Refusal> {
        let module = self.modules().load(digest, Purpose::RunningMatch).await?;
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
        tracing::warn!(target = %row.id, from = %pin.from, to = %pin.to, "a match was not saved after its upgrade, and returns to the version before");
        Ok(module)
    }
}
