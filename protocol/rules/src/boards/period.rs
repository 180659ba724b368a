//! The periods of a board. A period is worked out from a time, in UTC, so nothing has to run when one ends.

use jiff::tz::Offset;
use jiff::{Timestamp, ToSpan};
use serde::{Deserialize, Serialize};

const DAY_MS: i64 = 86_400_000;
const WEEK_MS: i64 = 7 * DAY_MS;

/// The start of the first Monday after the Unix epoch, 5 January 1970, from which weeks are counted.
const FIRST_MONDAY_MS: i64 = 4 * DAY_MS;

/// How often a board starts anew.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Period {
    Day,
    /// From Monday to Sunday.
    Week,
    Month,
}

impl Period {
    /// Returns the name of this variant as used in module declarations and in the database.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Day => "day",
            Self::Week => "week",
            Self::Month => "month",
        }
    }

    /// How many periods before the current one are kept.
    pub fn kept(self) -> i64 {
        match self {
            Self::Day => 31,
            Self::Week => 26,
            Self::Month => 24,
        }
    }

    /// Returns when the period begins that lies `offset` periods after the one that has this time.
    pub(super) fn start(self, at_ms: i64, offset: i64) -> i64 {
        match self {
            Self::Day => (at_ms.div_euclid(DAY_MS) + offset) * DAY_MS,
            Self::Week => ((at_ms - FIRST_MONDAY_MS).div_euclid(WEEK_MS) + offset) * WEEK_MS + FIRST_MONDAY_MS,
            Self::Month => month_start(at_ms, offset).expect("the database's clock is before the year 9999"),
        }
    }
}

fn month_start(at_ms: i64, offset: i64) -> Result<i64, jiff::Error> {
    let date = Offset::UTC.to_datetime(Timestamp::from_millisecond(at_ms)?).date();
    let first = date.first_of_month().checked_add(offset.months())?;
    Ok(Offset::UTC.to_timestamp(first.into())?.as_millisecond())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periods_begin_at_midnight_on_monday_and_on_the_first() {
        let ms = |text: &str| text.parse::<Timestamp>().unwrap().as_millisecond();
        for (period, at, offset, start) in [
            (Period::Day, "2028-03-01T00:00:00Z", 0, "2028-03-01"),
            (Period::Day, "2028-03-01T23:59:59.999Z", -1, "2028-02-29"),
            (Period::Week, "2027-01-03T23:59:59.999Z", 0, "2026-12-28"),
            (Period::Week, "2027-01-04T00:00:00Z", 0, "2027-01-04"),
            (Period::Week, "2027-01-04T00:00:00Z", -2, "2026-12-21"),
            (Period::Month, "2028-03-31T23:59:59.999Z", -1, "2028-02-01"),
            (Period::Month, "2027-01-01T00:00:00Z", -24, "2025-01-01"),
            (Period::Month, "2026-12-31T12:00:00Z", 1, "2027-01-01"),
        ] {
            let start = ms(&format!("{start}T00:00:00Z"));
            assert_eq!(period.start(ms(at), offset), start, "{period:?} {at} {offset}");
        }
    }
}
