//! Stores images (snapshots of guest memory) of sleeping matches. Each match has at most one row here. Earlier releases also wrote them beside
//! [`saves`](super::saves): such a match resumes from the newer of the two, compared by epoch and event. On a tie the image wins.
//!
//! Writes from older epochs are refused, as for saved states. An image is deleted some time after its match has ended or a newer state was
//! saved.

use bytes::Bytes;
use rookery_boxed::boxed;
use rookery_protocol::MatchId;
use serde::{Deserialize, Serialize};

use super::sql::{Sql, args};
use super::{Pin, Store, StoreError, transact};

/// A snapshot of a match's guest memory and host state, to be stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageSave {
    pub id: MatchId,
    /// The epoch under which the writer owns the match.
    pub epoch: u64,
    /// The number of the last event that the image includes.
    pub event: u64,
    /// The guest's memory, encoded.
    pub image: Bytes,
    /// The host's own state of the match, encoded.
    pub part: Bytes,
}

/// A snapshot of a match's guest memory and host state, as read from the database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredImage {
    pub epoch: u64,
    pub event: u64,
    pub image: Bytes,
    pub part: Bytes,
    pub saved_at_ms: u64,
}

macro_rules! write_image {
    ($lock:literal) => {
        concat!(
            "insert into images (match_id, epoch, event, saved_at, part, image, life)
             select m.id, $2, $3, (select now_ms from clock), $4, $5, m.owner || '/' || m.owner_generation
             from matches m where m.id = $1 and m.epoch = $2 ",
            $lock,
            " on conflict (match_id) do update set
                 epoch = excluded.epoch, event = excluded.event, saved_at = excluded.saved_at, part = excluded.part, image = excluded.image,
                 life = excluded.life
             where (excluded.epoch, excluded.event) >= (images.epoch, images.event)
             returning match_id"
        )
    };
}

const WRITE: Sql = Sql {
    sqlite: write_image!(""),
    postgres: write_image!("for share of m"),
};

macro_rules! is_outdated {
    () => {
        "exists (select 1 from saves s where s.match_id = i.match_id and (s.epoch, s.event) > (i.epoch, i.event))"
    };
}

const EXISTS: Sql = Sql::both(concat!(
    "select epoch from images i where match_id = $1 and not ",
    is_outdated!()
));

const READ: Sql = Sql::both(concat!(
    "select epoch, event, saved_at, part, image from images i where match_id = $1 and not ",
    is_outdated!()
));

/// Deletes images (memory snapshots) from which no match will resume. It identifies each by match, epoch and event, because on PostgreSQL a
/// newer image may replace it while the statement runs.
const SWEEP: Sql = Sql::both(concat!(
    "delete from images where (match_id, epoch, event) in (
         select i.match_id, i.epoch, i.event from images i join matches m on m.id = i.match_id where m.ended_at is not null or ",
    is_outdated!(),
    " limit $1) returning match_id"
));

const PIN_STARTING: Sql = Sql::both(
    "update matches set digest = $4 where id = $1 and epoch = $2 and digest in ($3, $4) and ended_at is null returning id",
);

#[boxed]
impl Store {
    /// Returns a match's stored image (memory snapshot), unless its saved state is newer.
    pub async fn read_image(&self, id: MatchId) -> Result<Option<StoredImage>, StoreError> {
        // Most matches have none, and must not wait for a turn among the large transfers.
        if self
            .read("read_image", &EXISTS, args![id.to_string()])
            .await?
            .is_empty()
        {
            return Ok(None);
        }
        let work = Box::pin(self.inner.database.large_rows(&READ, args![id.to_string()]));
        let rows = self.large("read_image", work).await?;
        let Some(row) = rows.first() else { return Ok(None) };
        Ok(Some(StoredImage {
            epoch: row.unsigned("epoch")?,
            event: row.unsigned("event")?,
            image: row.get::<Vec<u8>>("image")?.into(),
            part: row.get::<Vec<u8>>("part")?.into(),
            saved_at_ms: row.unsigned("saved_at")?,
        }))
    }

    /// Deletes up to `limit` images from which no match will resume. Returns how many.
    #[near]
    pub async fn sweep_images(&self, limit: u32) -> Result<usize, StoreError> {
        let work = transact(&self.inner.database, async |transaction| {
            transaction.large_rows(&SWEEP, args![limit]).await
        });
        Ok(self.large("sweep", Box::pin(work)).await?.len())
    }

    /// Sets the module version of a match that is about to resume from a memory snapshot of that version. Returns whether the match's row
    /// still had the given epoch.
    #[near]
    pub async fn pin_to_image(&self, pin: &Pin) -> Result<bool, StoreError> {
        self.write("pin_match", async |transaction| {
            let args = args![pin.id.to_string(), pin.epoch, pin.from.to_string(), pin.to.to_string()];
            Ok(transaction.row(&PIN_STARTING, args).await?.is_some())
        })
        .await
    }
}

/// Writes a match's image (memory snapshot), and returns whether the database accepted it.
#[boxed]
pub async fn write(transaction: &mut super::sql::Transaction, save: &ImageSave) -> Result<bool, StoreError> {
    let args = args![
        save.id.to_string(),
        save.epoch,
        save.event,
        save.part.to_vec(),
        save.image.to_vec()
    ];
    Ok(!transaction.large_rows(&WRITE, args).await?.is_empty())
}
