//! Performs a match's `mark` and `keep_recording` requests. They get no answer, so failures appear among its errors and warnings.

use std::sync::Arc;

use rookery_boxed::boxed;
use rookery_cluster::context::NodeContext;
use rookery_executor::executor::EffectOf;
use rookery_protocol::MatchId;
use rookery_protocol::trouble::{Occurrence, TroubleKind};
use rookery_rules::recording::{Note, dropped, too_many_marks};
use rookery_runtime::matches::effect::Effect;
use rookery_runtime::matches::machine::LogLevel;
use rookery_store::{Fenced, Rejection, StoreError};

use crate::logs::Logs;

const DAY_MS: f64 = 86_400_000.0;

/// A match's `mark` or `keep_recording` request, ready to be performed.
#[derive(Debug)]
pub struct RecordingNote {
    note: Result<Note, Rejection>,
    match_id: MatchId,
    module: Arc<str>,
    is_recorded: bool,
}

#[boxed]
impl RecordingNote {
    /// Parses an effect as a `mark` or `keep_recording` request. `None` for any other effect.
    pub fn of(wanted: &EffectOf) -> Option<Self> {
        let Effect::Backend { json, .. } = &wanted.effect else {
            return None;
        };
        Some(Self {
            note: Note::read(json)?,
            match_id: wanted.match_id,
            module: Arc::clone(&wanted.module),
            is_recorded: wanted.is_recorded,
        })
    }

    pub fn needs_store(&self) -> bool {
        match self.note {
            Ok(Note::Mark { .. }) => self.is_recorded,
            Ok(Note::KeepRecording { .. }) => true,
            Err(_) => false,
        }
    }

    /// Performs the request. It is safe to repeat, also on the match's next owner.
    pub async fn perform(
        &self,
        context: &NodeContext,
        logs: &Logs,
        epoch: u64,
    ) -> Result<Result<(), Fenced>, StoreError> {
        let why = match &self.note {
            Ok(Note::Mark { .. }) if !self.is_recorded => return Ok(Ok(())),
            Ok(Note::Mark { at, text }) => match context
                .store()
                .add_recording_mark(self.match_id, epoch, *at, text)
                .await?
            {
                Ok(false) => too_many_marks(),
                added => return Ok(added.map(drop)),
            },
            Ok(Note::KeepRecording { days }) => return self.keep(context, logs, epoch, *days).await,
            Err(why) => why.clone(),
        };
        let occurrence = Occurrence::new(TroubleKind::RequestFailed, dropped(&why));
        logs.trouble(self.match_id, &self.module, &occurrence);
        Ok(Ok(()))
    }

    async fn keep(
        &self,
        context: &NodeContext,
        logs: &Logs,
        epoch: u64,
        days: Option<f64>,
    ) -> Result<Result<(), Fenced>, StoreError> {
        let (store, rules, id) = (context.store(), &context.config().matches, self.match_id);
        // A recording that has stopped at a bound can still be kept.
        if !self.is_recorded && store.recorded_matches(&[id]).await?.is_empty() {
            return Ok(Ok(()));
        }
        let most_ms = rules.recordings_for_max.as_millis() as u64;
        let asked_ms = days.map_or(most_ms, |days| (days * DAY_MS) as u64);
        let usual_ms = rules.recordings_for.min(rules.records_for).as_millis() as u64;
        let granted_ms = asked_ms.min(most_ms).max(usual_ms);
        let kept = match most_ms {
            0 => Ok(()),
            _ => store.prolong_recording(id, epoch, granted_ms).await?,
        };
        if granted_ms < asked_ms {
            let [granted, asked] = [granted_ms, asked_ms].map(|ms| ms as f64 / DAY_MS);
            let line =
                format!("the recording is kept for {granted:.1} days, not {asked:.1} (matches.recordings_for_max)");
            logs.line(id, LogLevel::Warn, line);
        }
        Ok(kept)
    }
}
