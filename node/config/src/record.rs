//! The setting that selects which of a module's matches are recorded from start to end.

use std::fmt;
use std::str::FromStr;

use rookery_protocol::MatchId;

use super::faults::Faults;
use super::raw::Raw;
use super::setting::{Setting, read_text};

const MILLION: u32 = 1_000_000;

const EXPECTED: &str = "`failed`, `all` or a share such as `10%`";

/// The fraction of a module's matches that are recorded from start to end. Of the others, only those that fail leave a recording.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordShare {
    per_million: u32,
}

impl RecordShare {
    pub(crate) const FAILED: Self = Self { per_million: 0 };
    pub(crate) const ALL: Self = Self { per_million: MILLION };

    /// Whether this match is among the recorded fraction. Its id decides, so every node that runs it gets the same result.
    pub(crate) fn includes(self, match_id: MatchId) -> bool {
        // The low bits of an id are random. The multiplier, 2^64 divided by the golden ratio, also spreads ids that follow each other.
        let draw = (match_id.to_u128() as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        (draw * u64::from(MILLION)) >> 32 < u64::from(self.per_million)
    }
}

impl FromStr for RecordShare {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let word = text.trim().to_lowercase();
        let percent = word.strip_suffix('%').map(|number| number.trim().replace(',', "."));
        match (word.as_str(), percent.and_then(|number| number.parse::<f64>().ok())) {
            ("failed", _) | (_, Some(0.0)) => Ok(Self::FAILED),
            ("all", _) => Ok(Self::ALL),
            (_, Some(percent @ 0.0001..=100.0)) => Ok(Self {
                per_million: (percent * 10_000.0).round() as u32,
            }),
            (_, Some(_)) => Err(format!("`{text}` is not a share from 0.0001% to 100%")),
            (_, None) => Err(format!("`{text}` is not {EXPECTED}")),
        }
    }
}

impl fmt::Display for RecordShare {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.per_million {
            0 => f.write_str("failed"),
            MILLION => f.write_str("all"),
            share => write!(f, "{}%", f64::from(share) / 10_000.0),
        }
    }
}

impl Setting for RecordShare {
    fn read(raw: Raw, at: &str, faults: &mut Faults) -> Option<Self> {
        read_text(raw, at, &format!("{EXPECTED}, as a string"), faults, str::parse)
    }

    fn show(&self) -> Option<toml::Value> {
        Some(self.to_string().into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_is_read_as_people_type_it() {
        let shown = |text: &str| text.parse::<RecordShare>().map(|share| share.to_string());
        let read = [
            ("failed", "failed"),
            (" ALL\n", "all"),
            ("10%", "10%"),
            ("10 %", "10%"),
            ("10\u{a0}%", "10%"),
            ("0.5%", "0.5%"),
            ("0,5 %", "0.5%"),
            ("0.0001%", "0.0001%"),
            ("100%", "all"),
            ("0%", "failed"),
        ];
        for (text, expected) in read {
            assert_eq!(shown(text).as_deref(), Ok(expected), "{text}");
        }
        for text in ["", "10", "0.1", "%", "ten%", "yes", "10%%"] {
            assert!(shown(text).unwrap_err().ends_with(EXPECTED), "{text}");
        }
        for text in ["101%", "-1%", "nan%", "inf%", "0.00001%"] {
            assert!(shown(text).unwrap_err().ends_with("to 100%"), "{text}");
        }
    }
}
