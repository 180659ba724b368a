//! Defines a match's "trouble": its errors and warnings, such as dropped inputs, exceptions and exceeded budgets. The match's node counts
//! them by kind and source location, and all tools read these counts.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::MatchId;
use crate::peer::MatchFailure;
use crate::trap::TrapKind;

/// The prefix of a log line by which match logic reports an error or warning. The kind, location and example follow, separated by tabs.
const MARK: &str = "trouble:";

/// Patterns for the warnings that the Rust SDK and scripts of 0.3.0 log without the `trouble:` prefix. Each has the line's start, a text
/// that it contains, and the kind to count it as.
const UNMARKED: [(&str, &str, TroubleKind); 4] = [
    ("an input of seat ", " is dropped: ", TroubleKind::InputMisfit),
    ("state", " clients get ", TroubleKind::ValueLost),
    ("state", " it decides who sees what", TroubleKind::ValueLost),
    ("step keeps rounding away ", " became ", TroubleKind::ValueLost),
];

const PLACE_BYTES_MAX: usize = 200;

/// The maximum number of stack frames appended to the example of a failed call, not counting the author's innermost frame.
const FRAMES_MAX: usize = 8;

/// The kinds of match errors and warnings that this version counts. docs/reference/trouble.md explains each.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TroubleKind {
    Exception,
    Budget,
    SaveFailed,
    UpgradeFailed,
    InputMisfit,
    InputDropped,
    RequestFailed,
    MailDropped,
    TimerDropped,
    ValueLost,
    SlowTicks,
    LogDropped,
}

impl TroubleKind {
    pub const ALL: [Self; 12] = [
        Self::Exception,
        Self::Budget,
        Self::SaveFailed,
        Self::UpgradeFailed,
        Self::InputMisfit,
        Self::InputDropped,
        Self::RequestFailed,
        Self::MailDropped,
        Self::TimerDropped,
        Self::ValueLost,
        Self::SlowTicks,
        Self::LogDropped,
    ];

    /// The kind as a metric label and in messages.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Exception => "exception",
            Self::Budget => "budget",
            Self::SaveFailed => "save_failed",
            Self::UpgradeFailed => "upgrade_failed",
            Self::InputMisfit => "input_misfit",
            Self::InputDropped => "input_dropped",
            Self::RequestFailed => "request_failed",
            Self::MailDropped => "mail_dropped",
            Self::TimerDropped => "timer_dropped",
            Self::ValueLost => "value_lost",
            Self::SlowTicks => "slow_ticks",
            Self::LogDropped => "log_dropped",
        }
    }

    pub fn of_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.as_str() == name)
    }
}

/// An error or warning of a match as it is reported, before it is added to the counts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Occurrence {
    pub kind: TroubleKind,
    pub place: Option<String>,
    pub example: String,
    pub count: u64,
}

impl Occurrence {
    /// Creates a single occurrence. Its location is the innermost stack frame in `example` that is in the author's own files, if any.
    pub fn new(kind: TroubleKind, example: impl Into<String>) -> Self {
        let example = example.into();
        Self {
            kind,
            place: place_in(&example).and_then(kept_place),
            example,
            count: 1,
        }
    }

    /// Parses a log line of match logic as an error or warning report. Returns `None` for an ordinary line.
    pub fn of_line(line: &str) -> Option<Self> {
        if let Some((.., kind)) = UNMARKED
            .iter()
            .find(|(start, words, _)| line.starts_with(start) && line.contains(words))
        {
            let place = None;
            return Some(Self {
                place,
                ..Self::new(*kind, line)
            });
        }
        let (kind, rest) = line.strip_prefix(MARK)?.split_once('\t')?;
        let (place, example) = rest.split_once('\t')?;
        Some(Self {
            kind: TroubleKind::of_name(kind)?,
            place: kept_place(place),
            example: example.to_owned(),
            count: 1,
        })
    }

    pub fn of_failure(failure: &MatchFailure) -> Self {
        let MatchFailure { call, message, .. } = failure;
        let is_thrown = [TrapKind::Trap, TrapKind::BadOutput]
            .map(TrapKind::as_str)
            .contains(&&*failure.kind);
        let kind = match &**call {
            "save" => TroubleKind::SaveFailed,
            _ if is_thrown => TroubleKind::Exception,
            _ => TroubleKind::Budget,
        };
        let what = match &failure.why_over {
            None if kind == TroubleKind::SaveFailed => "failed".to_owned(),
            None => "was undone".to_owned(),
            Some(_) if call == "start" => "failed, so the match does not begin".to_owned(),
            Some(why) => format!("failed, and the match is over ({why})"),
        };
        let frames: Vec<String> = failure
            .backtrace
            .iter()
            .map(|frame| format!("\n    at {frame}"))
            .collect();
        let own = frames.iter().position(|frame| place_in(frame).is_some());
        let shown = frames
            .iter()
            .enumerate()
            .filter(|(nth, _)| *nth < FRAMES_MAX || own == Some(*nth));
        let shown: String = shown.map(|(_, frame)| frame.as_str()).collect();
        Self {
            kind,
            place: kept_place(place_in(&frames.concat()).unwrap_or(call)),
            example: format!("`{call}` {what}: {message}{shown}"),
            count: 1,
        }
    }
}

/// The file and line of the first frame that is neither the SDK's nor a package's. Frames are `at name (file:1:2)` or `at file:1:2`.
fn place_in(text: &str) -> Option<&str> {
    fn without_number(place: &str) -> Option<&str> {
        let (before, number) = place.rsplit_once(':')?;
        number.parse::<u32>().is_ok().then_some(before)
    }
    text.lines().find_map(|line| {
        let frame = line.strip_prefix("    at ")?;
        let named = frame.strip_suffix(')').and_then(|frame| frame.split_once(" ("));
        let place = named.map_or(frame, |(_, place)| place);
        let shorter = without_number(place)?;
        let is_own = !place.starts_with("rookery:") && !place.contains("node_modules/");
        is_own.then(|| without_number(shorter).map_or(place, |_| shorter))
    })
}

fn kept_place(place: &str) -> Option<String> {
    (!place.is_empty()).then(|| place[..place.floor_char_boundary(PLACE_BYTES_MAX)].replace(char::is_control, " "))
}

/// The count of a match's errors or warnings of one kind at one location.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Trouble {
    /// The kind of error or warning, such as `exception` or `input_misfit`. Later versions may have more kinds.
    pub kind: String,
    pub count: u64,
    /// The message of the first occurrence.
    pub example: String,
    /// Where the problem occurred: a file and line, a field, or a method.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<String>,
    /// When the problem first occurred, in Unix microseconds.
    #[serde(default)]
    pub first_us: u64,
}

impl Trouble {
    /// Whether `self` and `other` have the same kind and location.
    pub fn is_like(&self, other: &Self) -> bool {
        self.kind == other.kind && self.place == other.place
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} × {}", self.count, self.kind)?;
        if let Some(place) = &self.place {
            write!(f, " at {place}")?;
        }
        if !self.example.is_empty() {
            write!(f, ": {}", self.example)?;
        }
        Ok(())
    }
}

/// The count of errors or warnings of one kind at one location, over all matches of a module.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ModuleTrouble {
    pub module: String,
    /// A match in which the problem recently occurred. The example comes from that match, and is empty if its log is gone.
    #[serde(rename = "match")]
    pub match_id: MatchId,
    #[serde(flatten)]
    pub trouble: Trouble,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_place_is_the_innermost_line_of_the_authors_own_files() {
        let foreign =
            "it failed\n    at map (native)\n    at set (rookery:label.ts:9:3)\n    at f (../node_modules/a/b.js:1:80)";
        assert_eq!(place_in(foreign), None);
        for (frame, place) in [
            ("tick (match.ts:12:5)", "match.ts:12"),
            ("tick (my (old) game/a.ts:7)", "my (old) game/a.ts:7"),
            ("shared/rules.ts:3:1", "shared/rules.ts:3"),
        ] {
            let text = format!("{foreign}\n    at {frame}\n    at outer (match.ts:99:1)");
            assert_eq!(place_in(&text), Some(place));
        }
    }

    #[test]
    fn only_a_whole_report_of_a_known_kind_is_trouble() {
        let read = |line: &str| Occurrence::of_line(line).map(|it| (it.kind, it.place, it.example));
        let lost = (TroubleKind::ValueLost, Some("a .b".into()), "x\ty".into());
        assert_eq!(read("trouble:value_lost\ta\n.b\tx\ty"), Some(lost));
        let old = "an input of seat 1 is dropped: input.type is missing";
        assert_eq!(read(old), Some((TroubleKind::InputMisfit, None, old.into())));
        for line in [
            "trouble: ahead",
            "trouble:budget\tx",
            "trouble:other\t\tx",
            "an input of seat 1",
        ] {
            assert_eq!(read(line), None, "{line}");
        }
        let (_, place, _) = read(&format!("trouble:budget\ta{}\t", "é".repeat(500))).unwrap();
        assert_eq!(place.unwrap().len(), PLACE_BYTES_MAX - 1);
    }
}
