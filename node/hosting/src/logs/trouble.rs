//! The single entry point for a match's errors and warnings ("trouble"). It updates their counts, the metric, and the match and node logs.

use std::sync::Arc;

use rookery_base::beat;
use rookery_executor::Executor;
use rookery_protocol::peer::insight::LogLine;
use rookery_protocol::trouble::{ModuleTrouble, Occurrence, Trouble, TroubleKind};
use rookery_protocol::{MatchId, PlayerId};

use super::trouble_counts::example_of;
use super::{LOOK_EVERY, Logs, Waiting};

/// The kind of the entry that marks a successful upgrade among a match's errors and warnings. Its count is 0, and it is never shown.
const UPGRADED: &str = "upgraded";

/// Sums a match's error and warning counts, leaving out failed upgrades that a successful one has followed.
pub fn current_trouble(entries: impl IntoIterator<Item = Trouble>) -> Vec<Trouble> {
    let (upgrades, mut entries): (Vec<_>, Vec<_>) = entries.into_iter().partition(|entry| entry.kind == UPGRADED);
    let upgraded_us = upgrades.iter().map(|entry| entry.first_us).max();
    entries.retain(|entry| entry.kind != TroubleKind::UpgradeFailed.as_str() || Some(entry.first_us) > upgraded_us);
    super::merged(entries)
}

impl Logs {
    /// Records that a match was upgraded successfully, so that its earlier failed upgrades are no longer reported.
    pub(crate) fn note_upgrade(&self, match_id: MatchId) {
        let entry = Trouble {
            kind: UPGRADED.into(),
            count: 0,
            example: String::new(),
            place: None,
            first_us: self.context.unix_ms() * 1_000,
        };
        if !rookery_protocol::mods::is_marked(match_id) {
            self.log_count(&mut self.waiting.lock(), match_id, entry, None);
        }
    }

    pub(crate) fn trouble(&self, match_id: MatchId, module: &str, occurrence: &Occurrence) {
        let Occurrence { kind, example, .. } = occurrence;
        self.context.metrics().match_troubled(module, *kind, occurrence.count);
        if let Some(of) = self.context.mods().of(module) {
            return of.trouble(&match_id.to_string(), kind.as_str(), occurrence.count, example);
        }
        let mut waiting = self.waiting.lock();
        let (visitor, now_us) = (waiting.visitors.get(&match_id).copied(), self.context.unix_ms() * 1_000);
        let (entry, has_grown) =
            waiting
                .trouble_counts
                .count((match_id, module), occurrence, visitor.is_some(), now_us);
        let count = entry.count;
        if has_grown {
            let mut entry = entry.clone();
            let visitor = visitor.filter(|_| entry.example.is_empty());
            if visitor.is_some() {
                entry.example = example_of(occurrence);
            }
            self.log_count(&mut waiting, match_id, entry, visitor);
        }
        drop(waiting);
        // `rookery dev` prints these. The first examples of a place may differ, and so may its exceptions, of which a match can have only few.
        if has_grown
            || count < 10
            || matches!(
                kind,
                TroubleKind::Exception | TroubleKind::Budget | TroubleKind::SaveFailed
            )
        {
            let (kind, place) = (kind.as_str(), occurrence.place.as_deref());
            tracing::debug!(target: "trouble", target = %match_id, module, kind, place, count, has_grown, example, "a match has trouble");
        }
    }

    /// Moves a match's error and warning counts into its log. Later ones are counted from zero.
    pub(crate) fn close_trouble_counts(&self, match_id: MatchId) {
        let mut waiting = self.waiting.lock();
        for entry in waiting.trouble_counts.close(match_id) {
            self.log_count(&mut waiting, match_id, entry, None);
        }
    }

    pub(super) fn close_trouble_counts_where(&self, is_gone: impl Fn(MatchId) -> bool) {
        let matches = self.waiting.lock().trouble_counts.matches();
        for match_id in matches.into_iter().filter(|match_id| is_gone(*match_id)) {
            self.close_trouble_counts(match_id);
        }
    }

    /// Starts a task that moves error and warning counts into the logs of matches that have left this node, or never started on it.
    pub(crate) fn follow(self: &Arc<Self>, executor: Executor) {
        let logs = Arc::clone(self);
        self.context.spawn(async move {
            loop {
                beat::within(LOOK_EVERY).await;
                logs.close_trouble_counts_where(|match_id| executor.epoch_of(match_id).is_none());
            }
        });
    }

    fn log_count(&self, waiting: &mut Waiting, match_id: MatchId, trouble: Trouble, visitor: Option<PlayerId>) {
        let line = LogLine {
            at_us: self.context.unix_ms() * 1_000,
            level: "debug".into(),
            // The log leaves this line out. Its readers use `trouble`.
            text: format!("{} × {}", trouble.count, trouble.kind),
            failure: None,
            trouble: Some(Box::new(trouble)),
        };
        waiting.add_for(match_id, line, visitor, self.bytes_max() as usize);
    }

    /// A match's error and warning counts that the database may lack, to be [`merged`](super::merged) with those that it has.
    pub fn trouble_of(&self, match_id: MatchId) -> Vec<Trouble> {
        let waiting = self.waiting.lock();
        let lines = waiting.by_match.get(&match_id).into_iter().flat_map(|own| &own.lines);
        let logged = lines.filter_map(|(line, _)| line.trouble.as_deref());
        waiting
            .trouble_counts
            .of_match(match_id)
            .chain(logged)
            .cloned()
            .collect()
    }

    /// Each module's error and warning counts since this node started, with the examples that the database may lack.
    pub fn trouble_of_modules(&self) -> Vec<ModuleTrouble> {
        let mut all = self.waiting.lock().trouble_counts.of_modules();
        for ModuleTrouble { match_id, trouble, .. } in &mut all {
            let own = super::merged(self.trouble_of(*match_id))
                .into_iter()
                .find(|own| own.is_like(trouble));
            trouble.example = own.map(|own| own.example).unwrap_or_default();
        }
        all
    }
}
