//! Finds events in a recording's journal. Nothing is replayed.
//!
//! Invariant: a filter sees only what the timeline would show, so it cannot find what the mask hides.

use std::collections::HashMap;

use rookery_hosting::recordings::whole::{Chapter, WholeRecording};
use rookery_protocol::Digest;
use rookery_runtime::matches::event::{Event, Outcome};
use rookery_runtime::matches::journal::Recorded;
use rookery_state::steps::StepRule;
use serde_json::Value;

use super::mask::Mask;
use super::shown::{event_input, event_kind, summary};
use super::view::{EventSummary, SearchRequest};

/// How many events a backward search reads at a time. A journal can only be read forwards.
const WINDOW_LEN: u64 = 4_096;

/// The input pacing rule of each module version that has one.
pub(super) type Paces = HashMap<Digest, StepRule>;

pub(super) struct Search<'a> {
    pub(super) whole: &'a WholeRecording,
    pub(super) mask: &'a Mask,
    pub(super) paces: &'a Paces,
    pub(super) request: &'a SearchRequest,
}

impl Search<'_> {
    /// Runs the search. Returns the matching events, and where to continue. It reads at least one event, even if `is_late` is true.
    pub(super) fn run(&self, limit: usize, is_late: impl Fn() -> bool) -> (Vec<EventSummary>, Option<u64>) {
        let Self { whole, request, .. } = *self;
        let from = request.from.or_else(|| Some(event_at(whole, request.at?)));
        let mut records: Box<dyn Iterator<Item = _>> = match request.backwards {
            true => Box::new(records_back(whole, from.unwrap_or(u64::MAX))),
            false => Box::new(whole.records(from.unwrap_or(0))),
        };
        let text = request.text.as_deref().unwrap_or_default().trim().to_lowercase();
        let mut found = Vec::new();
        for (chapter, record) in &mut records {
            found.extend(self.shown(chapter, &record, &text));
            if found.len() >= limit || is_late() {
                break;
            }
        }
        (found, records.next().map(|(_, record)| record.no))
    }

    fn shown(&self, chapter: &Chapter, record: &Recorded, text: &str) -> Option<EventSummary> {
        let (request, event) = (self.request, &record.event);
        let (kind, seat) = event_kind(event);
        let has_kind = |kinds: &str| kinds.is_empty() || kinds.split(',').any(|one| one.trim() == kind);
        if !request.kinds.as_deref().is_none_or(has_kind)
            || request.seat.is_some() && request.seat != seat
            || request.skip_steps && self.is_step(chapter, record)
        {
            return None;
        }
        let input = self.mask.input(event, event_input(event, chapter.start()));
        let shown = summary((record.no, record.at_ms), event, record.outcome, &input);
        (text.is_empty() || text == kind || text == shown.outcome || contains(&input, text)).then_some(shown)
    }

    /// Whether an event is a tick or a paced input, and has not failed.
    fn is_step(&self, chapter: &Chapter, record: &Recorded) -> bool {
        let is_step = match &record.event {
            Event::Message { data, .. } | Event::LaggedMessage { data, .. } => (self.paces.get(&chapter.digest()))
                .is_some_and(|pace| self.mask.hides(&record.event) || pace.is_step(data)),
            other => matches!(other, Event::Tick { .. }),
        };
        is_step && !matches!(record.outcome, Outcome::Trapped(_))
    }
}

/// Whether an input's JSON contains `text`, literally or with JSON string escapes. `text` must be in lower case.
fn contains(input: &Value, text: &str) -> bool {
    let json = input.to_string().to_lowercase();
    let escaped = || text.replace('\\', "\\\\").replace('"', "\\\"");
    !input.is_null() && (json.contains(text) || text.contains(['"', '\\']) && json.contains(&escaped()))
}

/// Returns the last event at or before a match time, or else the first.
fn event_at(whole: &WholeRecording, at_ms: u64) -> u64 {
    let (mut low, mut high) = whole.span();
    while low < high {
        let middle = low + (high - low).div_ceil(2);
        match whole.records(middle).next() {
            Some((_, record)) if record.at_ms <= at_ms => low = record.no,
            Some(_) | None => high = middle - 1,
        }
    }
    low
}

fn records_back(whole: &WholeRecording, from: u64) -> impl Iterator<Item = (&Chapter, Recorded)> {
    whole.chapters().iter().rev().flat_map(move |chapter| {
        let first = chapter.after() + 1;
        let ends = (first..=chapter.last().min(from)).rev().step_by(WINDOW_LEN as usize);
        ends.flat_map(move |end| {
            let records = whole.records(first.max(end.saturating_sub(WINDOW_LEN - 1)));
            let window: Vec<_> = records.take_while(|(_, record)| record.no <= end).collect();
            window.into_iter().rev()
        })
    })
}

#[cfg(test)]
mod tests;
