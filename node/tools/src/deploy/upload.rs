//! Sends the chunks that a server lacks, in batches. Batches grow on a fast line, which also gets a second connection: one sends while the
//! other waits for the database. Each connection holds one batch in memory.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use bytesize::ByteSize;
use parking_lot::Mutex;
use rookery_protocol::Digest;
use rookery_releases::batch::{self, BATCH_BYTES_MAX, BATCH_CHUNKS_MAX, HEAD_BYTES};
use serde::de::IgnoredAny;

use super::bundle::Bundle;
use super::progress::{Progress, with_progress};
use super::retry::retried;
use crate::operator::{OpsClient, OpsError};

const BATCH_BYTES_MIN: u64 = 512 << 10;

/// Batches grow while they take less than this, so that little is sent twice after a failure.
const BATCH_TIME: Duration = Duration::from_secs(4);

/// A chunk and its length.
type Piece = (Digest, u64);

struct Upload<'a> {
    bundle: &'a Bundle,
    waiting: Mutex<Vec<Piece>>,
    progress: &'a Progress,
}

/// The chunks of the bundle that are missing, each once.
pub(super) fn pieces(bundle: &Bundle, missing: &[Digest]) -> Vec<Piece> {
    let mut missing: BTreeSet<_> = missing.iter().collect();
    bundle
        .manifest
        .chunks()
        .filter(|(digest, _)| missing.remove(digest))
        .collect()
}

pub(super) fn bytes_of(pieces: &[Piece]) -> u64 {
    pieces.iter().map(|(_, bytes)| bytes).sum()
}

/// Uploads the `missing` chunks of a bundle, and returns how many bytes it sent.
pub(super) fn upload(client: &OpsClient, bundle: &Bundle, missing: &[Digest]) -> anyhow::Result<u64> {
    let waiting = pieces(bundle, missing);
    let (total, began) = (bytes_of(&waiting), Instant::now());
    with_progress("sending", total, |progress| {
        Upload {
            bundle,
            waiting: Mutex::new(waiting),
            progress,
        }
        .run(client)
    })?;
    if total > 0 {
        eprintln!("sent {} in {:.1} s", ByteSize(total), began.elapsed().as_secs_f64());
    }
    Ok(total)
}

impl Upload<'_> {
    fn run(&self, client: &OpsClient) -> anyhow::Result<()> {
        let patiently = |body: &[u8]| retried(|| post(client, body));
        let mut size = BATCH_BYTES_MIN;
        std::thread::scope(|scope| {
            let mut second = None;
            // An empty queue stops the second connection too.
            while self
                .send_batch(&mut size, patiently)
                .inspect_err(|_| self.waiting.lock().clear())?
            {
                if size > BATCH_BYTES_MIN && bytes_of(&self.waiting.lock()) > BATCH_BYTES_MAX as u64 {
                    second.get_or_insert_with(|| scope.spawn(|| self.assist(client)));
                }
            }
            anyhow::Ok(())
        })?;
        // The second connection may have given a batch back.
        while self.send_batch(&mut size, patiently)? {}
        Ok(())
    }

    /// Uploads batches on a second connection, and stops silently at the first failure. The first connection then either hits the same
    /// failure or sends the rest.
    fn assist(&self, client: &OpsClient) {
        let Some(client) = client.second() else { return };
        let mut size = BATCH_BYTES_MIN;
        while let Ok(true) = self.send_batch(&mut size, |body| post(&client, body)) {}
    }

    /// Sends one batch of chunks. Returns false if none are left to send. The chunks of a failed batch go back into the queue.
    fn send_batch(&self, size: &mut u64, send: impl Fn(&[u8]) -> Result<(), OpsError>) -> anyhow::Result<bool> {
        let (pieces, began) = (take(&mut self.waiting.lock(), *size), Instant::now());
        if pieces.is_empty() {
            return Ok(false);
        }
        let sent = self.body(&pieces).and_then(|body| Ok(send(&body)?));
        sent.inspect_err(|_| self.waiting.lock().extend(&pieces))?;
        self.progress.add(bytes_of(&pieces));
        let next = if began.elapsed() < BATCH_TIME {
            *size * 2
        } else {
            *size / 2
        };
        *size = next.clamp(BATCH_BYTES_MIN, BATCH_BYTES_MAX as u64);
        Ok(true)
    }

    fn body(&self, pieces: &[Piece]) -> anyhow::Result<Vec<u8>> {
        let mut body = Vec::with_capacity(bytes_of(pieces) as usize + pieces.len() * HEAD_BYTES);
        for (digest, _) in pieces {
            batch::append(&mut body, digest, &self.bundle.chunk(digest)?);
        }
        Ok(body)
    }
}

/// Takes the chunks that fit into a body of this size, and at least one.
fn take(waiting: &mut Vec<Piece>, size: u64) -> Vec<Piece> {
    let mut taken = 0;
    let fitting = waiting.iter().rev().take_while(|(_, bytes)| {
        taken += bytes + HEAD_BYTES as u64;
        taken <= size
    });
    let count = fitting.count().clamp(1, BATCH_CHUNKS_MAX);
    waiting.split_off(waiting.len().saturating_sub(count))
}

fn post(client: &OpsClient, body: &[u8]) -> Result<(), OpsError> {
    client
        .upload("/v1/releases/chunks", "application/octet-stream", body)
        .map(|IgnoredAny| ())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_keeps_the_servers_limits_and_is_never_empty_while_chunks_wait() {
        let most = BATCH_BYTES_MAX as u64;
        for (count, bytes, size, expected) in [
            (0, 1, most, 0),
            (9, 1 << 20, BATCH_BYTES_MIN, 1),
            (9, 1 << 20, most, 7),
            (5_000, 1, most, BATCH_CHUNKS_MAX),
        ] {
            let mut waiting = vec![(Digest([0; 32]), bytes); count];
            assert_eq!(take(&mut waiting, size).len(), expected);
            assert_eq!(waiting.len(), count - expected);
        }
    }
}
