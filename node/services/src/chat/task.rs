//! Chat's background tasks: reading missing lines, sending joins and leaves, comparing this node's channels with the database, sending its
//! subscriptions to new nodes, and deleting old lines. It also reads the lines before the first to arrive in a direct conversation.

use std::sync::Arc;
use std::time::Duration;

use rookery_base::beat;
use rookery_cluster::{retry, turns};
use rookery_protocol::client::ChatLine;
use rookery_store::StoreError;

use super::Chat;
use super::name::ChannelName;
use super::order::Gap;

/// How often missing lines and unrouted direct messages are checked, while there are any. Joins and leaves are sent on every second tick.
const TICK: Duration = Duration::from_millis(50);
const CHANGES_EVERY_TICKS: u64 = 2;

/// How often the channels here are compared with the store.
const COMPARE_EVERY: Duration = Duration::from_secs(5);

/// How often conversations without new lines are closed.
const QUIET_EVERY: Duration = Duration::from_secs(10);

/// The most lines in one read from the database.
const READ_MAX: u32 = 500;

/// The most channels that one statement compares with the database.
const COMPARED_AT_ONCE: usize = 1_000;

/// The delay before retrying a failed comparison of the channels with the database.
const COMPARE_AGAIN: Duration = Duration::from_millis(500);

/// The interval between sweeps that delete old chat lines. Only the most recently started node sweeps.
const SWEEP_EVERY: Duration = Duration::from_secs(10);
const SWEPT_CHANNELS: u32 = 200;

/// The shortened pause after a sweep that deleted at least `SWEPT_CHANNELS` rows. Every match may have a channel, so old lines can pile up
/// faster than the normal interval removes them.
const SWEEP_ON_AFTER: Duration = Duration::from_millis(100);

/// When a `dm:` is opened on a node, lines written up to this long before may still be in flight to it, and are delivered too, up to
/// `BEFORE_FIRST` lines. Two players at their rate limit (10 lines/s, burst of 20) write 80 lines while the directory learns of a session.
const BEFORE_FIRST_MS: u64 = 10_000;
const BEFORE_FIRST: u64 = 200;

pub(super) fn start(chat: &Arc<Chat>) {
    chat.context.spawn(Arc::clone(chat).tick());
    chat.context.spawn(Arc::clone(chat).close_quiet());
    chat.context.spawn(Arc::clone(chat).compare());
    chat.context.spawn(Arc::clone(chat).add_nodes());
    chat.context.spawn(Arc::clone(chat).sweep());
    chat.context.spawn(Arc::clone(chat).check_groups());
    chat.context.spawn(Arc::clone(chat).keep_numbers());
}

impl Chat {
    async fn tick(self: Arc<Self>) {
        let mut ticks = 0_u64;
        loop {
            // A tick that leaves work notifies these again.
            tokio::select! {
                () = self.channels.tick_needed.notified() => {}
                () = self.line_unrouted.notified() => {}
            }
            beat::within(TICK).await;
            ticks += 1;
            self.wake_routes();
            let gaps = self.channels.step(|channels, now_ms, out| {
                if ticks.is_multiple_of(CHANGES_EVERY_TICKS) {
                    channels.notify_changes(out);
                }
                channels.due_gaps(now_ms)
            });
            for (name, gap) in gaps {
                self.context.spawn(Arc::clone(&self).fill(name, gap));
            }
        }
    }

    async fn close_quiet(self: Arc<Self>) {
        loop {
            beat::within(QUIET_EVERY).await;
            self.wake_routes();
            // The store may return without their last lines, and then their numbers are needed.
            if *self.context.store().up().borrow() {
                self.channels
                    .step(|channels, now_ms, out| channels.close_quiet(now_ms, out));
            }
        }
    }

    /// Reads missing lines. A channel has one gap at a time, so there are no more of these tasks than open channels.
    async fn fill(self: Arc<Self>, name: ChannelName, gap: Gap) {
        let Gap { after, through } = gap;
        let read = self
            .context
            .store()
            .lines_between(&name.to_string(), after, through, READ_MAX)
            .await;
        match read {
            Ok(lines) => {
                self.context.metrics().chat_healed.inc_by(lines.len() as u64);
                let is_all = lines.len() < READ_MAX as usize;
                let through = lines.last().filter(|_| !is_all).map_or(through, |line| line.message);
                self.channels.step(|channels, now_ms, out| {
                    let local = self.channels.sessions_of(&name);
                    channels.fill_gap(now_ms, &name, Gap { after, through }, lines, &local, out);
                });
            }
            Err(error) => {
                tracing::debug!(channel = %name, error = &error as &dyn std::error::Error, "missing lines wait for the store");
                self.channels
                    .step(|channels, now_ms, _| channels.read_failed(now_ms, &name));
            }
        }
    }

    /// Periodically compares the last line number of each open channel with the database, to detect missed lines.
    async fn compare(self: Arc<Self>) {
        loop {
            tokio::select! {
                () = beat::within(COMPARE_EVERY) => {}
                () = self.compare_now.notified() => beat::within(TICK).await,
            }
            let names = self.channels.step(|channels, _, _| channels.names());
            for names in names.chunks(COMPARED_AT_ONCE) {
                let names: Vec<&str> = names.iter().map(String::as_str).collect();
                match self.context.store().last_lines(&names).await {
                    Ok(lasts) => self.channels.step(|channels, now_ms, _| {
                        for (name, last) in lasts {
                            if let Some(name) = ChannelName::parse(&name) {
                                channels.set_last_known(now_ms, &name, last);
                            }
                        }
                    }),
                    Err(error) => {
                        tracing::debug!(error = &error as &dyn std::error::Error, "channels were not compared");
                        tokio::time::sleep(COMPARE_AGAIN).await;
                        self.compare_soon();
                    }
                }
            }
        }
    }

    /// After the database has lost writes, raises the channels' line counters so that lost numbers are not reused. Nodes and clients would
    /// drop such lines as duplicates.
    async fn keep_numbers(self: Arc<Self>) {
        let (store, mut losses) = (self.context.store(), self.context.store().losses());
        while losses.changed().await.is_ok() {
            for lasts in self
                .channels
                .step(|channels, _, _| channels.last_numbers())
                .chunks(COMPARED_AT_ONCE)
            {
                let raise = || store.raise_channels(lasts.iter().cloned().collect());
                if let Err(error) = retry::until_answered(raise, |_| {}).await {
                    tracing::error!(
                        error = &error as &dyn std::error::Error,
                        "channels may use numbers again"
                    );
                }
            }
        }
    }

    /// Sends our subscriptions to every node that joins the cluster, so that it has them before it writes lines.
    async fn add_nodes(self: Arc<Self>) {
        let mut members = self.context.cluster().members();
        loop {
            for life in self.reachable() {
                self.channels.step(|channels, _, out| channels.add_node(&life, out));
            }
            self.acknowledged.notify_waiters();
            if members.changed().await.is_err() {
                return;
            }
        }
    }

    /// Deletes old lines, some channels at a time.
    async fn sweep(self: Arc<Self>) {
        let (mut after, mut pause) = (String::new(), None);
        loop {
            match pause.take() {
                Some(pause) => tokio::time::sleep(pause).await,
                None => beat::within(SWEEP_EVERY).await,
            }
            if !turns::is_youngest(&self.context) {
                continue;
            }
            let config = &self.context.config().chat;
            let (keep_ms, keep_lines) = (config.keep.as_millis() as u64, u64::from(config.keep_lines));
            let swept = self
                .context
                .store()
                .sweep_lines(&after, SWEPT_CHANNELS, keep_ms, keep_lines);
            match swept.await {
                Ok(swept) => {
                    if swept.deleted > 0 {
                        tracing::debug!(rows = swept.deleted, "old lines were deleted");
                    }
                    if swept.deleted >= SWEPT_CHANNELS.into() {
                        pause = Some(SWEEP_ON_AFTER);
                    }
                    after = swept.after.unwrap_or_default();
                }
                Err(error) => tracing::debug!(error = &error as &dyn std::error::Error, "old lines were not swept"),
            }
        }
    }

    /// Opens a `dm:` when its first line in a while has arrived, with this `number`. That line is held back until the preceding lines have
    /// been read from the database.
    pub(super) async fn open_conversation(self: Arc<Self>, name: ChannelName, number: u64, at_ms: u64) {
        let before = number - 1;
        let opened = retry::while_needed(
            || self.channels.step(|channels, _, _| channels.is_unopened(&name)),
            || self.open_through(&name, before, at_ms),
            |error| {
                tracing::debug!(channel = %name, error = error as &dyn std::error::Error, "what came before is not known");
            },
        );
        if let Err(error) = opened.await {
            tracing::debug!(channel = %name, error = &error as &dyn std::error::Error, "what came before is not known");
            // A line before it cannot be read, now or later. The conversation continues without those.
            self.open(&name, before, Vec::new());
        }
    }

    /// Opens a `dm:` that has lines up to `through` in the store. Lines that were written shortly before `at_ms` may still be on their way
    /// here, to sessions that have joined nothing: they are delivered now. Older ones count as delivered.
    pub(super) async fn open_through(&self, name: &ChannelName, through: u64, at_ms: u64) -> Result<(), StoreError> {
        let mut before = Vec::new();
        if through > 0 {
            let (after, limit) = (through.saturating_sub(BEFORE_FIRST), BEFORE_FIRST as u32);
            before = self
                .context
                .store()
                .lines_between(&name.to_string(), after, through, limit)
                .await?;
        }
        before.retain(|line| line.at + BEFORE_FIRST_MS > at_ms);
        let delivered = before.first().map_or(through, |line| line.message - 1);
        self.open(name, delivered, before);
        Ok(())
    }

    /// Opens a `dm:`, treating the lines up to `delivered` as already delivered, and then delivers `lines`.
    fn open(&self, name: &ChannelName, delivered: u64, lines: Vec<ChatLine>) {
        self.channels.step(|channels, now_ms, out| {
            let local = self.channels.sessions_of(name);
            channels.open(now_ms, name, delivered, &local, out);
            for line in lines {
                channels.receive(now_ms, name, line, &local, out);
            }
        });
    }
}
