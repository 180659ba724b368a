//! The body of `POST /v1/releases/chunks`. Each chunk is its SHA-256, its length in four bytes (big-endian), and its content.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use bytes::{Buf, Bytes};
use rookery_protocol::Digest;
use rookery_protocol::error::{ErrorCode, Refusal};

use crate::manifest::{CHUNK_BYTES, sha256};

/// The maximum size of an upload's body, including the chunks' headers.
pub const BATCH_BYTES_MAX: usize = 8 << 20;
pub const BATCH_CHUNKS_MAX: usize = 2_000;

/// The size of the header before each chunk: its SHA-256 and its length.
pub const HEAD_BYTES: usize = 36;

/// Adds a chunk to a body.
pub fn append(batch: &mut Vec<u8>, digest: &Digest, chunk: &[u8]) {
    batch.extend(digest.0);
    batch.extend((chunk.len() as u32).to_be_bytes());
    batch.extend_from_slice(chunk);
}

/// Splits an upload's body into its chunks, and checks each chunk against its digest.
///
/// # Errors
/// `bad_message`.
pub fn read(mut batch: Bytes) -> Result<BTreeMap<Digest, Bytes>, Refusal> {
    let wrong = |message: String| Err(Refusal::new(ErrorCode::BadMessage, message));
    let mut chunks = BTreeMap::new();
    while !batch.is_empty() {
        if chunks.len() == BATCH_CHUNKS_MAX {
            return wrong(format!("a batch has at most {BATCH_CHUNKS_MAX} chunks"));
        }
        if batch.len() < HEAD_BYTES {
            return wrong("the batch ends within the head of a chunk".into());
        }
        let mut digest = Digest([0; 32]);
        batch.copy_to_slice(&mut digest.0);
        let len = batch.get_u32() as usize;
        if !(1..=CHUNK_BYTES).contains(&len) {
            return wrong(format!(
                "the chunk {digest} has {len} bytes, and may have 1 to {CHUNK_BYTES}"
            ));
        }
        if len > batch.len() {
            return wrong(format!("the batch ends within the chunk {digest}"));
        }
        let chunk = batch.split_to(len);
        if sha256(&chunk) != digest {
            return wrong(format!("the content of the chunk {digest} has another SHA-256"));
        }
        chunks.insert(digest, chunk);
    }
    Ok(chunks)
}
