//! Remembers each seat's latest numbered inputs that were consumed without effect. These failures are resent to a gateway that may have
//! missed them.
//!
//! Pure. Invariant: one seat's failures never displace another's.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, VecDeque};

use rookery_protocol::Seat;
use rookery_protocol::peer::Item;
use rookery_runtime::matches::event::{Event, Outcome};
use rookery_runtime::matches::machine::Applied;
use rookery_runtime::matches::part::HostPart;

/// The reason in an [`Item::Failed`] for an input that the match logic did not get, because its player is slowed down.
pub const INPUT_SLOWED: &str = "slowed";

/// The failure reason for a paced, unnumbered input that was dropped before its turn.
pub const INPUT_DROPPED: &str = "dropped";

/// The failure reason for an input that did not fit the module's schema.
pub const INPUT_MISFIT: &str = "misfit";

/// How many failed inputs are remembered per seat: as many as Rookery's clients have in flight. A gateway that is further behind is told
/// that its input was applied.
const PER_SEAT_MAX: usize = 128;

#[derive(Debug, Default)]
pub(in crate::room) struct FailedInputs(BTreeMap<Seat, VecDeque<(u64, &'static str)>>);

impl FailedInputs {
    pub(in crate::room) fn note(&mut self, applied: &Applied, part: &HostPart) {
        let Some(((seat, n @ 1..), reason)) = failure_of(applied) else {
            return;
        };
        if !self.0.contains_key(&seat) {
            self.0.retain(|seat, _| part.seat(*seat).is_some());
        }
        let failed = self.0.entry(seat).or_default();
        if failed.len() == PER_SEAT_MAX {
            failed.pop_front();
        }
        failed.push_back((n, reason));
    }

    pub(in crate::room) fn all(&self) -> Vec<(Seat, u64, &'static str)> {
        (self.0.iter())
            .flat_map(|(seat, failed)| failed.iter().map(|(n, reason)| (*seat, *n, *reason)))
            .collect()
    }

    pub(in crate::room) fn items(&self, seat: Seat) -> impl Iterator<Item = Item> {
        self.0
            .get(&seat)
            .into_iter()
            .flatten()
            .map(move |&(n, reason)| Item::Failed {
                seat,
                n,
                id: None,
                reason: reason.to_owned(),
            })
    }
}

/// If an event consumed an input without effect, returns the input's seat and number, and the reason.
pub(super) fn failure_of(applied: &Applied) -> Option<((Seat, u64), &'static str)> {
    match (&applied.record.event, applied.record.outcome) {
        (event, Outcome::Trapped(kind)) => Some((event.input()?, kind.as_str())),
        (Event::Amend(amendment), Outcome::Applied) => Some((amendment.skipped_input?, INPUT_SLOWED)),
        (event, Outcome::Applied) if applied.is_misfit => Some((event.input()?, INPUT_MISFIT)),
        _ => None,
    }
}
