//! The background tasks for mods. They refresh the cache from the database, divide the node's shared quotas among modders, measure stored
//! data, and write which players have joined.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use rookery_base::clock::boot_ms;
use rookery_base::{backoff, beat};
use rookery_boxed::boxed;
use rookery_config::{Quota, Size};
use rookery_store::{ModChange, POLL_EVERY, StoreError, Watched};

use crate::meters::fair_level;
use crate::modder::Modder;
use crate::registry::Mods;

/// A modder's stored data is measured again once this node has let them write their quota divided by this. So this many nodes together
/// could let them exceed the quota by its own size.
const UNMEASURED_PARTS: u64 = 16;

/// The minimum time between urgent measurements of a modder's stored data. After ordinary writes, `MEASURE_EVERY_MS` applies.
const MEASURE_GAP_MS: u64 = 5_000;
const MEASURE_EVERY_MS: u64 = 60_000;

/// After measuring a modder's data, the task sleeps this many times as long as that took. This bounds its share of one database connection.
const MEASURING_REST: u32 = 10;

#[boxed]
impl Mods {
    /// Runs the background tasks for mods, until the node stops.
    pub async fn run(self: Arc<Self>) {
        tokio::join!(
            self.keep_following(),
            self.keep_dividing(),
            self.keep_measuring(),
            self.keep_writing()
        );
    }

    async fn keep_following(&self) {
        let mut losses = self.store.losses();
        loop {
            let mark = self
                .store
                .change_poll(Watched::Mods, POLL_EVERY)
                .await
                .map(|change_poll| change_poll.mark);
            let has_lost = losses.has_changed().unwrap_or_default();
            losses.mark_unchanged();
            if *self.store.up().borrow() || has_lost {
                // The store logs its outages itself.
                let _ = self.follow(mark, has_lost).await;
            }
        }
    }

    async fn keep_dividing(&self) {
        let (rules, metrics) = (&self.config().mods, &self.common.metrics);
        let processors = std::thread::available_parallelism().map_or(1, |count| count.get()) as u64;
        let totals = [
            rules.cpu.map_or(processors * 250_000, |cpu| cpu.as_micros() as u64),
            rules.traffic.map_or(processors * (2 << 20), Size::bytes),
            rules.operations.into(),
        ];
        let mut since = Instant::now();
        loop {
            let within = std::mem::replace(&mut since, Instant::now()).elapsed();
            let demands = Vec::from_iter(self.modders().iter().map(|modder| modder.take_demands(within)));
            for (index, total) in totals.into_iter().enumerate() {
                let wanted = demands.iter().map(|of| of[index]).filter(|demand| *demand > 0);
                self.common.levels[index].store(fair_level(total, wanted.collect()), Ordering::Relaxed);
            }
            metrics.modders.set(demands.len() as i64);
            beat::next().await;
        }
    }

    async fn keep_measuring(&self) {
        loop {
            beat::next().await;
            for modder in self.modders() {
                let began = Instant::now();
                match self.measure(&modder).await {
                    Ok(false) => {}
                    Ok(true) => tokio::time::sleep(began.elapsed() * MEASURING_REST).await,
                    Err(error) => tracing::debug!(
                        error = &error as &dyn std::error::Error,
                        "the data of a mod was not measured"
                    ),
                }
            }
        }
    }

    /// Measures a modder's stored data in the database if a measurement is due. Returns whether it was.
    async fn measure(&self, modder: &Modder) -> Result<bool, StoreError> {
        let due = {
            let (mut state, now_ms) = (modder.state(), boot_ms());
            let is_much =
                state.written.values().sum::<u64>() > modder.limit_in(&state, Quota::Stored) / UNMEASURED_PARTS;
            let gap_ms = if is_much || state.wants_measure {
                MEASURE_GAP_MS
            } else {
                MEASURE_EVERY_MS
            };
            if state.written.is_empty() && !state.wants_measure || now_ms < state.measured_ms + gap_ms {
                return Ok(false);
            }
            state.measured_ms = now_ms;
            // Receipts and records also go by their age.
            let is_all = std::mem::take(&mut state.wants_measure);
            let due = state.mods.values().filter_map(|row| {
                let written = state.written.get(&row.name).copied();
                (written.is_some() || is_all).then(|| (row.name.clone(), row.bytes, written.unwrap_or(0)))
            });
            Vec::from_iter(due)
        };
        for (name, before, written) in due {
            let bytes = self.store.measure_mod(&name).await?;
            if bytes != before {
                self.store.change_mod(&name, &ModChange::Measured(bytes)).await?;
            }
            let mut state = modder.state();
            state.mods.entry(name.clone()).and_modify(|row| row.bytes = bytes);
            match state.written.remove(&name).map(|now| now.saturating_sub(written)) {
                None | Some(0) => {}
                Some(since) => drop(state.written.insert(name, since)),
            }
        }
        Ok(true)
    }

    async fn keep_writing(&self) {
        loop {
            self.joined.has_news.notified().await;
            let mut backoff = backoff::STORE;
            while self.joined.write(&self.store).await.is_err() {
                backoff.pause().await;
            }
        }
    }
}
