//! Reads and writes game releases' chunks in the database. A returned chunk always has the requested hash, whatever is stored.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use rookery_hosting::modules::unavailable;
use rookery_protocol::Digest;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::Store;
use rookery_store::releases::CHUNKS_AT_ONCE;

use crate::manifest::{MODULES_BYTES_MAX, sha256};

/// How many chunks one task reads concurrently. It is low because the connection pool also serves the players.
pub(crate) const READS_AT_ONCE: usize = 2;

pub(crate) async fn read(store: &Store, digest: Digest) -> Result<Option<Bytes>, Refusal> {
    let chunk = store.read_chunk(&digest).await.map_err(|error| unavailable(&error))?;
    blocking(move || match chunk {
        Some(chunk) if sha256(&chunk) != digest => {
            tracing::error!(%digest, "a stored chunk of a release is damaged");
            Err(Refusal::new(
                ErrorCode::Internal,
                format!("the stored chunk {digest} is damaged"),
            ))
        }
        chunk => Ok(chunk),
    })
    .await
}

/// Reads and joins the chunks of a module or a manifest, and checks the result against `digest`.
pub(crate) async fn read_whole(store: &Store, digest: Digest, chunks: Vec<Digest>) -> Result<Bytes, Refusal> {
    let wrong = move || {
        Refusal::new(
            ErrorCode::BadMessage,
            format!("the chunks of {digest} have another SHA-256"),
        )
    };
    let mut chunks = stream::iter(chunks)
        .map(|chunk| read(store, chunk))
        .buffered(READS_AT_ONCE);
    let mut whole = Vec::new();
    while let Some(chunk) = chunks.next().await {
        whole.extend_from_slice(&chunk?.ok_or_else(not_stored)?);
        if whole.len() as u64 > MODULES_BYTES_MAX {
            return Err(wrong());
        }
    }
    blocking(move || (sha256(&whole) == digest).then(|| whole.into()).ok_or_else(wrong)).await
}

/// Stores chunks in short transactions, between which other writers have their turn.
pub(crate) async fn write(store: &Store, chunks: BTreeMap<Digest, Bytes>, bytes_max: u64) -> Result<(), Refusal> {
    let groups = in_groups(chunks, store.chunk_bytes_at_once(), |(_, chunk)| chunk.len() as u64);
    for group in groups {
        let fits = store.put_chunks(&BTreeMap::from_iter(group), bytes_max).await;
        if !fits.map_err(|error| unavailable(&error))? {
            return Err(storage_full(bytes_max));
        }
    }
    Ok(())
}

/// Returns the chunks in `wanted` (digests with their lengths) that are not stored. The stored ones are marked as wanted, which protects
/// them from the next sweeps.
pub(crate) async fn missing(
    store: &Store,
    mut wanted: BTreeMap<Digest, u64>,
) -> Result<BTreeMap<Digest, u64>, Refusal> {
    let digests: Vec<Digest> = wanted.keys().copied().collect();
    for group in digests.chunks(CHUNKS_AT_ONCE) {
        for (digest, len) in store.want_chunks(group).await.map_err(|error| unavailable(&error))? {
            if wanted.remove(&digest) != Some(len) {
                let message = format!("the chunk {digest} has {len} bytes, which is not what the manifest says");
                return Err(Refusal::new(ErrorCode::BadMessage, message));
            }
        }
    }
    Ok(wanted)
}

/// Divides chunks into groups that each fit one transaction.
pub(crate) fn in_groups<T>(
    chunks: impl IntoIterator<Item = T>,
    bytes_max: u64,
    len: impl Fn(&T) -> u64,
) -> Vec<Vec<T>> {
    let (mut groups, mut bytes) = (Vec::<Vec<T>>::new(), 0);
    for chunk in chunks {
        bytes += len(&chunk);
        match groups.last_mut() {
            Some(group) if bytes <= bytes_max && group.len() < CHUNKS_AT_ONCE => group.push(chunk),
            Some(_) | None => {
                bytes = len(&chunk);
                groups.push(vec![chunk]);
            }
        }
    }
    groups
}

pub(crate) fn not_stored() -> Refusal {
    Refusal::new(
        ErrorCode::StorageNotFound,
        "a chunk of the release is not stored: deploy again",
    )
}

pub(crate) fn storage_full(bytes_max: u64) -> Refusal {
    let message = format!(
        "the releases would take more than {bytes_max} bytes (releases.storage): remove old ones with \
         `rookery deploy --remove NUMBER`, or raise the limit"
    );
    Refusal::new(ErrorCode::StorageTooLarge, message).with("limit", bytes_max)
}

/// Runs work on megabytes of data in the blocking pool, where it does not hold up a thread that serves players.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Refusal> + Send + 'static,
) -> Result<T, Refusal> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|_| Refusal::new(ErrorCode::Unavailable, "working on the release was cut short"))?
}
