//! Values with a unit (`30s`, `64KiB`, `300/s burst 600`), and values that must not be shown. Each type parses what it prints.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

/// The largest component that any configuration allows. `limits.module` sets the actual limit. An upload is read
/// completely before it is checked, so that the error can name both its size and the limit.
pub const MODULE_BYTES_MAX: u64 = 256 << 20;

/// A rate limit: a steady rate, and how many may come at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rate {
    pub per_second: u32,
    pub burst: u32,
}

impl FromStr for Rate {
    type Err = String;

    /// Parses `300/s burst 600`. Rates per minute or per hour are accepted if they come to a whole number per second.
    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || format!("`{text}` is not a rate such as `300/s burst 600`");
        let plain = text.to_lowercase();
        let (rate, burst) = match plain.split_once("burst") {
            Some((rate, burst)) => (rate, Some(burst.trim_start_matches([' ', ':', '=']).trim_end())),
            None => (plain.as_str(), None),
        };
        let rate = rate.trim_end_matches([' ', ',']);
        let (count, unit) = rate
            .split_once('/')
            .or_else(|| rate.split_once(" per "))
            .ok_or_else(wrong)?;
        let seconds = match unit.trim() {
            "s" | "sec" | "second" => 1,
            "m" | "min" | "minute" => 60,
            "h" | "hour" => 3_600,
            _ => return Err(wrong()),
        };
        let count: u32 = count.trim().parse().map_err(|_| wrong())?;
        if !count.is_multiple_of(seconds) {
            let per_second = f64::from(count) / f64::from(seconds);
            return Err(format!(
                "`{text}` is {per_second:.3} a second, and a rate is a whole number a second, such as `1/s burst 20`"
            ));
        }
        let per_second = count / seconds;
        let burst: u32 = match burst {
            Some(burst) => burst.parse().map_err(|_| wrong())?,
            None => per_second,
        };
        if per_second == 0 || burst == 0 {
            return Err(format!(
                "`{text}` would refuse everything; the smallest rate is `1/s burst 1`"
            ));
        }
        Ok(Self { per_second, burst })
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/s burst {}", self.per_second, self.burst)
    }
}

/// A number of bytes: `64KiB`, `1MiB`, or a plain count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Size(u64);

impl Size {
    pub(crate) const fn kib(count: u64) -> Self {
        Self(count << 10)
    }

    pub(crate) const fn mib(count: u64) -> Self {
        Self(count << 20)
    }

    pub const fn bytes(self) -> u64 {
        self.0
    }

    /// The size as a length in memory, or `usize::MAX` if the machine's words are too small for it.
    pub fn as_usize(self) -> usize {
        usize::try_from(self.0).unwrap_or(usize::MAX)
    }
}

impl FromStr for Size {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.trim().parse::<bytesize::ByteSize>() {
            Ok(size) => Ok(Self(size.as_u64())),
            Err(_) => Err(format!("`{text}` is not a size such as `64KiB`")),
        }
    }
}

impl fmt::Display for Size {
    /// Uses the largest unit that gives a whole number, so that it parses back to the same size.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (shift, unit) in [(30, "GiB"), (20, "MiB"), (10, "KiB")] {
            if self.0 > 0 && self.0.trailing_zeros() >= shift {
                return write!(f, "{}{unit}", self.0 >> shift);
            }
        }
        write!(f, "{}B", self.0)
    }
}

/// The longest duration: a hundred years of 365 days. Much longer ones could be parsed, but not printed.
const DURATION_MAX: Duration = Duration::from_secs(100 * 365 * 24 * 3_600);

/// Parses `30s`, `1h30m`, `90 sec`, `7d`, with units in any case. A number without a unit is refused, because it may or
/// may not mean seconds. So is `5M`, which officially means five months, but mostly five minutes where people write it.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    let is_months = |unit: &str| unit == "M";
    if text.split(|c: char| !c.is_alphabetic()).any(is_months) {
        let minutes = text.trim().replace('M', "m");
        return Err(format!("`{text}` would be months; minutes are written `{minutes}`"));
    }
    let duration = humantime::parse_duration(&text.trim().to_lowercase())
        .map_err(|_| format!("`{text}` is not a duration such as `30s` or `500ms`"))?;
    if duration > DURATION_MAX {
        return Err(format!("`{text}` is longer than a hundred years"));
    }
    Ok(duration)
}

/// Prints a duration in the short units that people write and that [`parse_duration`] parses.
pub fn print_duration(duration: Duration) -> String {
    let ms = duration.as_millis();
    for (unit_ms, unit) in [
        (86_400_000, "d"),
        (3_600_000, "h"),
        (60_000, "m"),
        (1_000, "s"),
        (1, "ms"),
    ] {
        if ms > 0 && ms.is_multiple_of(unit_ms) && duration.subsec_nanos().is_multiple_of(1_000_000) {
            return format!("{}{unit}", ms / unit_ms);
        }
    }
    if duration.is_zero() {
        "0s".into()
    } else {
        format!("{}ns", duration.as_nanos())
    }
}

/// A secret text. It prints as [`Secret::MASK`]; only [`Secret::expose`] returns it.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(Arc<str>);

impl Secret {
    pub(crate) const MASK: &'static str = "********";

    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl From<&str> for Secret {
    fn from(text: &str) -> Self {
        Self(text.into())
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Self::MASK)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_sizes_and_durations_read_what_they_print() {
        for text in ["300/s burst 600", "1/s burst 1"] {
            assert_eq!(text.parse::<Rate>().unwrap().to_string(), text);
        }
        assert_eq!(
            "20/s".parse(),
            Ok(Rate {
                per_second: 20,
                burst: 20
            })
        );
        for text in ["64KiB", "1MiB", "2GiB", "1000B", "0B"] {
            assert_eq!(text.parse::<Size>().unwrap().to_string(), text);
        }
        assert_eq!("65536".parse::<Size>().unwrap().to_string(), "64KiB");
        for text in ["30s", "500ms", "7d", "90s", "1m", "25h", "0s", "1500ns"] {
            assert_eq!(print_duration(parse_duration(text).unwrap()), text);
        }
        assert_eq!(parse_duration("1m 30s"), Ok(Duration::from_secs(90)));
    }

    #[test]
    fn rates_sizes_and_durations_are_taken_as_people_write_them() {
        let rate =
            |text: &str, expected: &str| assert_eq!(text.parse::<Rate>().unwrap().to_string(), expected, "{text}");
        for text in [
            "20 / s burst 200",
            "20/S, Burst 200",
            " 20/sec burst=200 ",
            "20 per second burst: 200",
            "1200/m burst 200",
            "72000 / hour burst 200",
        ] {
            rate(text, "20/s burst 200");
        }
        rate("1200/m", "20/s burst 20");
        let size =
            |text: &str, expected: &str| assert_eq!(text.parse::<Size>().unwrap().to_string(), expected, "{text}");
        for text in ["64KiB", "64 KiB", "64kib", " 65536 ", "65536 B"] {
            size(text, "64KiB");
        }
        let duration = |text: &str, expected: &str| {
            assert_eq!(print_duration(parse_duration(text).unwrap()), expected, "{text}");
        };
        duration("5 min", "5m");
        duration("5 Minutes", "5m");
        duration("1h30m", "90m");
        duration("90 sec", "90s");
        duration(" 500MS ", "500ms");
        duration("1.5h", "90m");
        duration("30S", "30s");
        duration("2 weeks", "14d");
    }

    #[test]
    fn five_capital_m_are_refused_with_what_is_meant() {
        let check = |text: &str, meant: &str| {
            let problem = parse_duration(text).unwrap_err();
            assert!(
                problem.ends_with(&format!("minutes are written `{meant}`")),
                "{problem}"
            );
        };
        check("5M", "5m");
        check("1h 5M", "1h 5m");
        check("5 M ", "5 m");
    }

    #[test]
    fn what_has_no_unit_or_refuses_everything_is_refused() {
        for text in [
            "300",
            "90/m",
            "300/d",
            "fast",
            "300/s burst",
            "300/s burst x",
            "0/s burst 1",
            "1/s burst 0",
            "-1/s",
        ] {
            assert!(text.parse::<Rate>().is_err(), "{text}");
        }
        for text in ["many", "64 parsecs", "", "-1KiB"] {
            assert!(text.parse::<Size>().is_err(), "{text}");
        }
        for text in ["30", "soon", "", "-1s", "2000000080.72m"] {
            assert!(parse_duration(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_secret_does_not_show_in_debug_output() {
        let secret = Secret::from("the quick brown fox");
        assert!(!format!("{:?}", Some(&secret)).contains("fox"));
        assert_eq!(secret.expose(), "the quick brown fox");
    }
}
