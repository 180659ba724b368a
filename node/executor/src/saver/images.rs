//! Writes snapshots of guest memory (images) to the database, in order of arrival and at most at `matches.image_rate`. They have their own
//! queue, so that no saved state waits behind them. A match has one save in progress, so when images come faster than that rate, each match
//! is saved less often.

use std::collections::BTreeMap;
use std::time::Duration;

use rookery_protocol::MatchId;
use rookery_store::ImageSave;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::{GROUP_BYTES_MAX, Progress, Writer};
use crate::executor::ImageToSave;

/// The most memory snapshots written in one transaction. Each is a separate statement.
const GROUP_LEN_MAX: usize = 32;

impl ImageToSave {
    fn bytes(&self) -> usize {
        self.image.bytes() + self.part.len()
    }

    fn encode(self) -> ImageSave {
        ImageSave {
            id: self.id,
            epoch: self.epoch,
            event: self.event,
            image: self.image.encode().into(),
            part: self.part,
        }
    }
}

/// Writes queued images until the node stops.
pub(super) async fn run<F: Fn(MatchId)>(
    writer: &Writer<F>,
    mut images: mpsc::Receiver<ImageToSave>,
    progress: &Progress,
) {
    let bytes_per_s = writer.context.config().matches.image_rate.bytes() as f64;
    let mut is_failing = false;
    while let Some(first) = images.recv().await {
        let began = Instant::now();
        let (mut taken, mut bytes) = (1, first.bytes());
        // Only the newest image of a match is written.
        let mut group = BTreeMap::from([(first.id, first)]);
        while group.len() < GROUP_LEN_MAX && bytes < GROUP_BYTES_MAX {
            let Ok(next) = images.try_recv() else { break };
            taken += 1;
            bytes += next.bytes();
            group.insert(next.id, next);
        }
        let encoding = tokio::task::spawn_blocking(move || group.into_values().map(ImageToSave::encode).collect());
        // It fails only when the runtime shuts down.
        let Ok::<Vec<ImageSave>, _>(group) = encoding.await else {
            return;
        };
        let written = writer.context.store().save_images(&group).await;
        if written.is_ok() {
            let stored: usize = group.iter().map(|save| save.image.len() + save.part.len()).sum();
            writer.context.metrics().match_image_bytes.inc_by(stored as u64);
        }
        let written = writer.report(group.into_iter().map(|save| (save.id, save.epoch)), written);
        progress.settle(taken);
        if let Err(error) = &written
            && !is_failing
        {
            let error = error as &dyn std::error::Error;
            tracing::warn!(error, "images of matches are not stored");
        }
        is_failing = written.is_err();
        let mut is_hurried = progress.is_hurried.subscribe();
        let until = began + Duration::from_secs_f64(bytes as f64 / bytes_per_s);
        let _ = tokio::time::timeout_at(until, is_hurried.wait_for(|is_hurried| *is_hurried)).await;
    }
}
