//! Decides what is lost of one match when its node stops. Pure.

#![deny(clippy::disallowed_methods)]

/// The part of a match that a node's stop has lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Loss {
    Match,
    /// The match's last events are lost, and it continues from an earlier save.
    LastEvents,
    /// The match is over, but the database lacks its result and its last commits.
    End,
}

impl Loss {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Match => "not parked",
            Self::LastEvents => "back at an earlier save",
            Self::End => "over with the end not written",
        }
    }
}

/// A match's state on the node that stops.
#[derive(Debug, Clone, Copy)]
pub(super) enum Held {
    /// The match does not run on this node. It may be arriving.
    No,
    /// This node has the match's replica and should take over, but is waiting for the database or for capacity.
    AsCopy,
    Running {
        is_saved: bool,
        has_unsaved_events: bool,
        has_backup: bool,
    },
    /// The match is over, but the database has not confirmed its end.
    Ending,
    /// The node's stop has ended the match, because it was not parked.
    GivenUp,
}

/// A match's state according to its row in the database, which a stop compares with [`Held`].
#[derive(Debug, Clone, Copy)]
pub(super) enum Row {
    /// The store did not answer.
    Unknown,
    /// The match is safe: it is parked, asleep, owned by another node, not started yet, or has ended normally.
    Settled,
    /// The match is marked as lost, or has failed because it was not parked.
    Lost,
    /// The match runs on the stopping node, or that node has its only replica. A backup counts only if its node is ready.
    Ours { is_saved: bool, has_backup: bool },
}

/// The facts about one match of a stopping node, from which its loss is decided.
#[derive(Debug, Clone, Copy)]
pub(super) struct Case {
    pub(super) held: Held,
    pub(super) row: Row,
    /// Whether parking is enabled (`matches.parked_for` is not zero).
    pub(super) parks: bool,
}

impl Case {
    pub(super) fn loss(self) -> Option<Loss> {
        let unparked = self.parks.then_some(Loss::Match);
        let (is_saved, has_backup) = match (self.row, self.held) {
            (Row::Settled, _) | (Row::Unknown, Held::No) => return None,
            (Row::Lost, Held::Ending) => return Some(Loss::End),
            (Row::Lost, _) | (_, Held::GivenUp) => return unparked,
            (Row::Ours { is_saved, has_backup }, _)
            | (
                Row::Unknown,
                Held::Running {
                    is_saved, has_backup, ..
                },
            ) => (is_saved, has_backup),
            (Row::Unknown, Held::AsCopy | Held::Ending) => (false, false),
        };
        match self.held {
            _ if has_backup => None,
            Held::Ending => Some(Loss::End),
            Held::Running { has_unsaved_events, .. } if is_saved => has_unsaved_events.then_some(Loss::LastEvents),
            // Its previous owner has left the next save to this node.
            Held::No | Held::AsCopy if is_saved => Some(Loss::LastEvents),
            Held::No | Held::AsCopy | Held::Running { .. } | Held::GivenUp => unparked,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_match_is_lost_unless_its_row_its_save_or_its_backup_shows_otherwise() {
        let running = |is_saved, has_unsaved_events, has_backup| Held::Running {
            is_saved,
            has_unsaved_events,
            has_backup,
        };
        let ours = |is_saved, has_backup| Row::Ours { is_saved, has_backup };
        let (whole, events, end) = (Some(Loss::Match), Some(Loss::LastEvents), Some(Loss::End));
        // With parking, and without.
        for (held, row, expected) in [
            (running(false, false, false), ours(false, false), [whole, None]),
            (running(false, false, false), Row::Unknown, [whole, None]),
            (running(false, false, false), Row::Lost, [whole, None]),
            // Its parking was written, and the answer was lost.
            (running(true, true, false), Row::Settled, [None, None]),
            (running(false, false, true), Row::Unknown, [None, None]),
            (running(false, false, true), ours(false, true), [None, None]),
            // The row has no backup any more.
            (running(false, false, true), ours(false, false), [whole, None]),
            (running(true, false, false), Row::Unknown, [None, None]),
            (running(true, true, false), Row::Unknown, [events, events]),
            (running(true, true, true), ours(true, true), [None, None]),
            (Held::Ending, ours(false, false), [end, end]),
            (Held::Ending, Row::Unknown, [end, end]),
            (Held::Ending, Row::Settled, [None, None]),
            (Held::GivenUp, Row::Lost, [whole, None]),
            (Held::GivenUp, Row::Unknown, [whole, None]),
            // It had been handed over, and the order to end it did nothing.
            (Held::GivenUp, Row::Settled, [None, None]),
            (Held::No, ours(true, false), [events, events]),
            (Held::No, ours(false, false), [whole, None]),
            (Held::No, Row::Unknown, [None, None]),
            (Held::AsCopy, Row::Unknown, [whole, None]),
        ] {
            let found = [true, false].map(|parks| Case { held, row, parks }.loss());
            assert_eq!(found, expected, "{held:?} {row:?}");
        }
    }
}
