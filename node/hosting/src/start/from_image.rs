//! Resumes a match from its memory snapshot in the database. The match logic's `load` is not called.

use rookery_boxed::boxed;
use rookery_executor::executor::Origin;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_runtime::matches::part::HostPart;
use rookery_runtime::wasm::Image;
use rookery_store::{MatchRow, StoredImage};

use super::restore::{Resumed, unreadable};
use crate::matches::Matches;

#[boxed]
impl Matches {
    /// Restores a match from its stored memory snapshot, onto its executor thread.
    pub(super) async fn restore_image(&self, row: &MatchRow, stored: StoredImage) -> Result<Resumed, Refusal> {
        let part = HostPart::decode(&stored.part).map_err(|error| unreadable("image", error))?;
        let encoded = stored.image;
        let image = tokio::task::spawn_blocking(move || Image::decode(&encoded)).await;
        let image = image.map_err(|_| Refusal::new(ErrorCode::Unavailable, "the node stops"))?;
        let image = image.map_err(|error| unreadable("image", error))?;
        let digest = image.module();
        let module = self.module_of(row, digest).await?;
        let origin = Origin::Image {
            image: Box::new(image),
            part: Box::new(self.restored_part(row, part).await?),
        };
        self.pin_restored(row, digest).await?;
        self.put_on_thread(row, module, origin).await?;
        tracing::info!(target = %row.id, name = row.name, event = stored.event, incarnation = row.incarnation, "a match goes on from its stored image");
        Ok(Resumed::under(digest, row, stored.saved_at_ms))
    }
}
