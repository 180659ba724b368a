//! Buffers matches' log lines for their authors, and writes them to the database after some seconds, batched over many matches. A reader of
//! a log asks all nodes for their buffered lines, and then the database.
//!
//! Invariant: a line leaves this node's memory only when the database has it, or when the buffer is full and it is among the oldest.
//! Buffered lines are lost with the node. A mod's lines go to its modder's log instead.

mod trouble;
mod trouble_counts;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rookery_base::beat;
use rookery_boxed::boxed;
use rookery_cluster::context::NodeContext;
use rookery_cluster::peers::Peers;
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::insight::LogLine;
use rookery_protocol::peer::{MatchFailure, PeerAnswer, PeerRequest};
use rookery_protocol::{MatchId, PlayerId};
use rookery_runtime::matches::machine::LogLevel;
use rookery_store::{LogRow, Store, StoreError};

pub use self::trouble::current_trouble;
use self::trouble_counts::TroubleCounts;
pub use self::trouble_counts::merged;
use crate::modules::unavailable;

/// How long a match's oldest buffered log line waits for more before they are written. `LOOK_EVERY` is how often that is checked.
const WRITE_AFTER: Duration = Duration::from_secs(5);
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// The size limit for all matches' buffered log lines. Beyond it, as in a long database outage, a match's new lines displace its oldest.
const WAITING_BYTES_MAX: usize = 32 << 20;

/// About how many bytes of log lines one database statement writes.
const WRITTEN_BYTES_MAX: usize = 512 << 10;

/// How long a log reader waits for another node's buffered lines. Without an answer, they appear once they are in the database.
const ASK_WITHIN: Duration = Duration::from_secs(1);

/// The log lines that are not written to the database yet.
#[derive(Debug, Default)]
struct Waiting {
    by_match: BTreeMap<MatchId, Lines>,
    bytes: usize,
    last_us: u64,
    /// For each match, the visitor (a spectator or a refused player) to whom its log lines are currently attributed.
    visitors: BTreeMap<MatchId, PlayerId>,
    trouble_counts: TroubleCounts,
}

#[derive(Debug, Default)]
struct Lines {
    /// The buffered lines, each with the visitor (a spectator or a refused player) to whom it is attributed, if any.
    lines: VecDeque<(LogLine, Option<PlayerId>)>,
    bytes: usize,
}

impl Lines {
    /// Groups a match's lines into database rows: one for each visitor (a spectator or a refused player), and one for all other lines.
    fn rows(&self, match_id: MatchId) -> Vec<LogRow> {
        let mut rows: BTreeMap<_, Vec<LogLine>> = BTreeMap::new();
        for (line, visitor) in &self.lines {
            rows.entry(*visitor).or_default().push(line.clone());
        }
        Vec::from_iter(rows.into_iter().map(|(visitor, lines)| (match_id, visitor, lines)))
    }
}

impl Waiting {
    fn add(&mut self, match_id: MatchId, line: LogLine, bytes_max: usize) {
        self.add_for(match_id, line, self.visitors.get(&match_id).copied(), bytes_max);
    }

    fn add_for(&mut self, match_id: MatchId, mut line: LogLine, visitor: Option<PlayerId>, bytes_max: usize) {
        self.last_us = line.at_us.max(self.last_us + 1);
        line.at_us = self.last_us;
        let own = self.by_match.entry(match_id).or_default();
        // An SDK logs what was thrown before it traps, and the failure says it again.
        if let Some(failure) = &line.failure
            && let Some((words, _)) = own.lines.pop_back_if(|(last, _)| is_cause(last, failure))
        {
            (own.bytes, self.bytes) = (own.bytes - words.bytes(), self.bytes - words.bytes());
        }
        (own.bytes, self.bytes) = (own.bytes + line.bytes(), self.bytes + line.bytes());
        own.lines.push_back((line, visitor));
        self.drop_oldest(match_id, |_, own, all| own > bytes_max || all > WAITING_BYTES_MAX);
    }

    /// Drops a match's oldest buffered lines while `is_dropped` is true, given the oldest line and the sizes of this match's and all lines.
    fn drop_oldest(&mut self, match_id: MatchId, is_dropped: impl Fn(&LogLine, usize, usize) -> bool) {
        let Some(own) = self.by_match.get_mut(&match_id) else {
            return;
        };
        while let Some((line, _)) = own
            .lines
            .pop_front_if(|(line, _)| is_dropped(line, own.bytes, self.bytes))
        {
            (own.bytes, self.bytes) = (own.bytes - line.bytes(), self.bytes - line.bytes());
        }
        if own.lines.is_empty() {
            self.by_match.remove(&match_id);
        }
    }

    fn of(&self, match_id: MatchId, after_us: u64) -> Vec<LogLine> {
        let lines = self.by_match.get(&match_id).into_iter().flat_map(|own| &own.lines);
        let lines = lines.map(|(line, _)| line);
        lines.filter(|line| line.at_us > after_us).cloned().collect()
    }

    /// Collects the next batch of lines to write: from matches that have a line from before `before_us`, or have failed permanently.
    fn due(&self, before_us: u64) -> Vec<LogRow> {
        let is_due = |Lines { lines, .. }: &Lines| {
            let last = lines.iter().rfind(|(line, _)| line.trouble.is_none());
            let failure = last.and_then(|(line, _)| line.failure.as_ref());
            lines.front().is_some_and(|(line, _)| line.at_us <= before_us)
                || failure.is_some_and(|failure| !failure.undone)
        };
        let mut bytes = 0;
        let due = self.by_match.iter().filter(|(_, own)| is_due(own));
        let some = due.take_while(|(_, own)| {
            let before = bytes;
            bytes += own.bytes;
            before < WRITTEN_BYTES_MAX
        });
        some.flat_map(|(id, own)| own.rows(*id)).collect()
    }
}

fn is_cause(line: &LogLine, failure: &MatchFailure) -> bool {
    let first = line.text.lines().next().filter(|first| !first.is_empty());
    line.failure.is_none() && line.level == "error" && first.is_some_and(|first| failure.message.starts_with(first))
}

/// Buffers the log lines of this node's matches, and writes them to the database.
pub struct Logs {
    context: Arc<NodeContext>,
    waiting: Mutex<Waiting>,
}

#[boxed]
impl Logs {
    pub(crate) fn start(context: &Arc<NodeContext>) -> Arc<Self> {
        let logs = Arc::new(Self {
            context: Arc::clone(context),
            waiting: Mutex::default(),
        });
        let writing = Arc::clone(&logs);
        context.spawn(async move {
            loop {
                beat::within(LOOK_EVERY).await;
                let before_us = (writing.context.unix_ms() * 1_000).saturating_sub(WRITE_AFTER.as_micros() as u64);
                writing.write_due(before_us).await;
            }
        });
        logs
    }

    /// Attributes a match's next log lines to a spectator or a refused player. `None` ends the attribution.
    pub(crate) fn set_visitor(&self, match_id: MatchId, visitor: Option<PlayerId>) {
        let visitors = &mut self.waiting.lock().visitors;
        match visitor {
            Some(visitor) => visitors.insert(match_id, visitor),
            None => visitors.remove(&match_id),
        };
    }

    /// Adds a line that a match has logged.
    pub fn line(&self, match_id: MatchId, level: LogLevel, text: String) {
        let level = match level {
            LogLevel::Debug => "debug",
            LogLevel::Info => "info",
            LogLevel::Warn => "warn",
            LogLevel::Error => "error",
        };
        self.add(match_id, level, text, None);
    }

    /// Adds a failed guest call to the match's log.
    pub(crate) fn failure(&self, match_id: MatchId, failure: &MatchFailure) {
        let text = format!("{} failed, {}: {}", failure.call, failure.kind, failure.message);
        self.add(match_id, "error", text, Some(Box::new(failure.clone())));
    }

    fn add(&self, match_id: MatchId, level: &str, text: String, failure: Option<Box<MatchFailure>>) {
        if let Some(of) = self.context.mods().of_match(match_id) {
            return of.log(&match_id.to_string(), level, text);
        }
        let line = LogLine {
            at_us: self.context.unix_ms() * 1_000,
            level: level.to_owned(),
            text,
            failure,
            trouble: None,
        };
        self.waiting.lock().add(match_id, line, self.bytes_max() as usize);
    }

    fn bytes_max(&self) -> u64 {
        self.context.config().matches.log.bytes()
    }

    /// A match's log lines that are still buffered on this node, and were logged after `after_us`.
    pub fn waiting(&self, match_id: MatchId, after_us: u64) -> Vec<LogLine> {
        self.waiting.lock().of(match_id, after_us)
    }

    /// Writes the buffered log lines of a match that is over. If the write fails, they stay buffered and are retried like any others.
    pub(crate) async fn write_of(&self, match_id: MatchId) {
        self.close_trouble_counts(match_id);
        let rows = self
            .waiting
            .lock()
            .by_match
            .get(&match_id)
            .map(|own| own.rows(match_id));
        if let Some(rows) = rows {
            let _ = self.write(rows).await;
        }
    }

    /// Writes all lines, before the node stops.
    pub async fn write_all(&self) {
        self.close_trouble_counts_where(|_| true);
        let last_us = self.waiting.lock().last_us;
        self.write_due(last_us).await;
    }

    async fn write_due(&self, before_us: u64) {
        loop {
            let due = self.waiting.lock().due(before_us);
            if due.is_empty() || self.write(due).await.is_err() {
                return;
            }
        }
    }

    async fn write(&self, logs: Vec<LogRow>) -> Result<(), StoreError> {
        let written = self.context.store().append_log_rows(&logs, self.bytes_max()).await;
        written.inspect_err(|error| {
            let error = error as &dyn std::error::Error;
            tracing::debug!(error, "the logs of matches are not written yet");
        })?;
        let mut waiting = self.waiting.lock();
        for (match_id, _, lines) in logs {
            let last_us = lines.last().map_or(0, |line| line.at_us);
            waiting.drop_oldest(match_id, |line, _, _| line.at_us <= last_us);
        }
        Ok(())
    }
}

/// Reads a match's log lines after `after_us`, in order, wherever the match runs or ran. Also returns the names of the nodes that did not
/// answer.
///
/// # Errors
/// `unavailable` if the database cannot be read.
#[boxed]
pub async fn read(
    peers: &Peers,
    store: &Store,
    match_id: MatchId,
    after_us: u64,
) -> Result<(Vec<LogLine>, Vec<String>), Refusal> {
    let request = PeerRequest::Log {
        target: match_id,
        after_us,
    };
    let others = peers.gather(&request, ASK_WITHIN).await;
    let mut lines = Vec::new();
    for answer in [peers.ask_here(request).await]
        .into_iter()
        .chain(others.answers.into_iter().map(|(_, answer)| answer))
    {
        if let PeerAnswer::Log(waiting) = answer {
            lines.extend(waiting);
        }
    }
    // In this order: a line that has left a node meanwhile is in the store.
    let written = store.read_log(match_id, after_us).await;
    lines.extend(written.map_err(|error| unavailable(&error))?);
    lines.sort_by_key(|line| line.at_us);
    lines.dedup();
    Ok((lines, others.unanswered))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(at_us: u64, bytes: usize) -> LogLine {
        LogLine {
            at_us,
            level: "info".into(),
            text: "x".repeat(bytes),
            failure: None,
            trouble: None,
        }
    }

    #[test]
    fn what_waits_is_bounded_and_the_newest_lines_stay() {
        let (mut waiting, id) = (Waiting::default(), MatchId::from_u128);
        (0..100).for_each(|_| waiting.add(id(1), line(7, 1_000), 10_000));
        let times: Vec<u64> = waiting.of(id(1), 0).iter().map(|line| line.at_us).collect();
        assert_eq!(times, Vec::from_iter(98..=106), "no two lines have one time");
        assert_eq!((waiting.due(97).len(), waiting.due(98).len()), (0, 1));
        (2..20_000).for_each(|number| waiting.add(id(number), line(7, 4_000), 10_000));
        assert!(waiting.bytes <= WAITING_BYTES_MAX && waiting.due(u64::MAX).len() < 200);
        (1..20_000).for_each(|number| waiting.drop_oldest(id(number), |_, _, _| true));
        assert_eq!((waiting.bytes, waiting.by_match.len()), (0, 0));
    }
}
