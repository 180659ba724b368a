//! Finds a recording's landmarks, the notable events that a timeline marks on its bar. They come from one scan of the journal, and erased
//! players are not masked yet.

use std::collections::BTreeMap;

use rookery_hosting::recordings::reading::Stored;
use rookery_hosting::recordings::whole::WholeRecording;
use rookery_protocol::client::{Mark, Role};
use rookery_runtime::matches::event::{Event, Outcome};
use rookery_runtime::matches::journal::Recorded;

use super::gaps;
use super::shown::event_kind;
use super::view::LandmarkView;

/// How many landmarks (notable events) of one kind are listed. The earliest ones are kept.
const OF_A_KIND_MAX: u64 = 1_000;

#[derive(Debug, Clone, Default)]
pub(super) struct Outline {
    pub(super) landmarks: Vec<LandmarkView>,
    /// The number of landmarks (notable events) of each kind, including those left out of the list.
    pub(super) landmark_counts: BTreeMap<&'static str, u64>,
    /// The number of events of each kind.
    pub(super) kinds: BTreeMap<&'static str, u64>,
}

impl Outline {
    pub(super) fn of(whole: &WholeRecording, stored: &Stored, marks: Vec<Mark>) -> Self {
        let gaps = stored.recorded.map(|recorded| gaps::views(whole, recorded.stopped));
        let mut gaps = gaps.into_iter().flatten().peekable();
        let mut hand_overs = stored.hand_overs().into_iter().peekable();
        let mut marks = marks.into_iter().peekable();
        let mut records = whole.records(0).map(|(_, record)| record).peekable();
        let mut outline = Self::default();
        while let Some(record) = records.next() {
            *outline.kinds.entry(event_kind(&record.event).0).or_default() += 1;
            if let Some((kind, text)) = landmark(&record) {
                outline.add(&record, kind, text);
            }
            let next = records.peek();
            let next_ms = next.map_or(record.at_ms + 1, |next| next.at_ms);
            while let Some(mark) = marks.next_if(|mark| mark.at < next_ms) {
                outline.add(&record, "mark", mark.text);
            }
            while let Some(gap) = gaps.next_if(|gap| gap.after <= record.no) {
                outline.add(&record, "gap", gap.message);
            }
            while hand_overs
                .next_if(|last| *last <= record.no || next.is_none())
                .is_some()
            {
                outline.add(&record, "owner", "the match was moved or taken over".into());
            }
        }
        outline
    }

    fn add(&mut self, record: &Recorded, kind: &'static str, text: String) {
        let count = self.landmark_counts.entry(kind).or_default();
        *count += 1;
        if *count <= OF_A_KIND_MAX {
            self.landmarks.push(LandmarkView {
                event: record.no,
                at_ms: record.at_ms,
                kind: kind.into(),
                text,
            });
        }
    }
}

/// Returns kind and text if the event is notable: a failure, an upgrade or a join. Spectators' joins are left out: there may be thousands,
/// and the recording outlasts their erasure.
fn landmark(record: &Recorded) -> Option<(&'static str, String)> {
    match (record.outcome, &record.event) {
        (Outcome::Trapped(_), event) => Some(("failure", format!("{} failed", event_kind(event).0))),
        (Outcome::Applied, Event::Upgrade { to, .. }) => {
            Some(("upgrade", format!("upgraded to {:.12}", to.to_string())))
        }
        (Outcome::Applied, event) => {
            let (_, name, role) = event.joiner()?;
            (role != Role::Spectator).then(|| ("join", format!("{name} joined")))
        }
        (Outcome::Refused | Outcome::Stale, _) => None,
    }
}
