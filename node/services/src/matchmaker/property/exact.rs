//! A JSON number that is compared exactly, without rounding it to a double.

#![deny(clippy::disallowed_methods)]

use std::cmp::Ordering;
use std::fmt;

/// A finite number: `0.digits × 10^scale`, with its sign. Equal numbers have equal fields.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Exact {
    is_negative: bool,
    /// The significant digits, without leading and trailing zeros. Empty for 0.
    digits: String,
    scale: i64,
}

impl Exact {
    /// Reads a JSON number. None for other JSON, and for numbers beyond the range of doubles.
    pub(super) fn read(json: &str) -> Option<Self> {
        let rounded: f64 = match json.as_bytes().first()? {
            b'-' | b'0'..=b'9' => json.parse().ok()?,
            _ => return None,
        };
        if !rounded.is_finite() {
            return None;
        }
        // This includes numbers so small that the nearest double is 0.
        if rounded == 0.0 {
            return Some(Self {
                is_negative: false,
                digits: String::new(),
                scale: 0,
            });
        }
        let (is_negative, number) = match json.strip_prefix('-') {
            Some(number) => (true, number),
            None => (false, json),
        };
        let (number, exponent) = match number.split_once(['e', 'E']) {
            Some((number, exponent)) => (number, exponent.parse::<i64>().ok()?),
            None => (number, 0),
        };
        let (whole, part) = number.split_once('.').unwrap_or((number, ""));
        let digits = format!("{whole}{part}");
        let leading = digits.len() - digits.trim_start_matches('0').len();
        Some(Self {
            is_negative,
            digits: digits.trim_matches('0').to_owned(),
            scale: exponent + whole.len() as i64 - leading as i64,
        })
    }

    /// The nearest double.
    pub(super) fn rounded(&self) -> f64 {
        self.to_string().parse().unwrap_or_default()
    }
}

impl Ord for Exact {
    fn cmp(&self, other: &Self) -> Ordering {
        let sign = |number: &Self| match (number.digits.is_empty(), number.is_negative) {
            (true, _) => 0,
            (false, true) => -1,
            (false, false) => 1,
        };
        let size = || (self.scale, &self.digits).cmp(&(other.scale, &other.digits));
        sign(self).cmp(&sign(other)).then_with(|| match self.is_negative {
            true => size().reverse(),
            false => size(),
        })
    }
}

impl PartialOrd for Exact {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// A text that is valid JSON and the same for equal numbers.
impl fmt::Display for Exact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.digits.is_empty() {
            return f.write_str("0");
        }
        let sign = if self.is_negative { "-" } else { "" };
        write!(f, "{sign}0.{}e{}", self.digits, self.scale)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_in_order_and_round_to_what_was_written() {
        let ascending = [
            "-1e300",
            "-10",
            "-9.5",
            "-1",
            "-0.5",
            "-1e-7",
            "0",
            "1e-7",
            "0.05",
            "0.5",
            "1",
            "1.5",
            "9",
            "10",
            "10.01",
            "9007199254740992",
            "9007199254740993",
            "2e18",
        ];
        let numbers: Vec<Exact> = ascending.iter().map(|text| Exact::read(text).unwrap()).collect();
        for (text, number) in ascending.iter().zip(&numbers) {
            assert_eq!(number.rounded(), text.parse::<f64>().unwrap(), "{text}");
        }
        assert!(numbers.is_sorted_by(|a, b| a < b), "{numbers:?}");
    }

    #[test]
    fn what_is_no_finite_number_is_none() {
        for text in ["", "null", "\"1\"", "[1]", "1e999", "-1e999", "nan", "inf"] {
            assert_eq!(Exact::read(text), None, "{text}");
        }
        assert_eq!(Exact::read("1e-99999999999999999999"), Exact::read("0"));
    }
}
