//! Describes the gaps in a whole-match recording for operators.

use rookery_hosting::recordings::whole::{Gap, WholeRecording};
use rookery_store::RecordingBound;

use super::view::GapView;

/// Describes each gap of a recording. `stopped` is the size limit that stopped it, if any, and is given as the last gap's cause.
pub(super) fn views(whole: &WholeRecording, stopped: Option<RecordingBound>) -> Vec<GapView> {
    let gaps = whole.gaps();
    let last = gaps.len().saturating_sub(1);
    let views = gaps.into_iter().enumerate();
    views
        .map(|(index, gap)| view(gap, stopped.filter(|_| index == last)))
        .collect()
}

fn view(Gap { after, next, undone }: Gap, stopped: Option<RecordingBound>) -> GapView {
    let missing = match next {
        Some(next) if next == after + 1 => None,
        Some(next) => Some(format!("events {} to {} are missing", after + 1, next - 1)),
        None => Some(format!("the events after {after} are missing")),
    };
    let (kind, message) = match (missing, stopped, undone) {
        (Some(missing), Some(bound), _) => (
            "stopped",
            format!("{missing}: the recording stopped at {}", bound.key()),
        ),
        (Some(missing), None, Some(_)) => (
            "restored",
            format!("{missing}: the match lost its node, and continued from a save"),
        ),
        (Some(missing), None, None) => {
            let why = "the match's node has died or did not record, or the database was away for too long";
            ("missing", format!("{missing}: {why}"))
        }
        (None, ..) => {
            let undone = undone
                .filter(|undone| *undone > 0)
                .map(|undone| format!("; this undid {undone} later events, which are left out"));
            (
                "restored",
                format!(
                    "the match continued from its save after event {after}{}",
                    undone.unwrap_or_default()
                ),
            )
        }
    };
    GapView {
        after,
        next,
        kind: kind.into(),
        message,
    }
}
