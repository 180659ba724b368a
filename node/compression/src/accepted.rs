//! Reads `Accept-Encoding` (RFC 9110, 12.5.3).

use super::Encoding;

/// The weights that a request gives to the encodings.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Accepted {
    is_stated: bool,
    identity: Option<f32>,
    gzip: Option<f32>,
    brotli: Option<f32>,
    others: Option<f32>,
}

impl Accepted {
    /// Adds one line of the `Accept-Encoding` header. An encoding whose weight cannot be parsed counts as refused.
    #[must_use]
    pub fn and(mut self, line: &str) -> Self {
        self.is_stated = true;
        for entry in line.to_ascii_lowercase().split(',') {
            let mut parts = entry.split(';').map(str::trim);
            let place = match parts.next() {
                Some("identity") => &mut self.identity,
                Some("gzip" | "x-gzip") => &mut self.gzip,
                Some("br") => &mut self.brotli,
                Some("*") => &mut self.others,
                _ => continue,
            };
            let given = parts.find_map(|part| part.strip_prefix('q')?.trim_start().strip_prefix('='));
            let weight = given.unwrap_or("1").trim().parse().ok();
            *place = weight.filter(|weight| (0.0..=1.0).contains(weight)).or(Some(0.0));
        }
        self
    }

    /// Whether the request has an `Accept-Encoding` header. Without one it accepts a file as stored, and asks for no compression.
    pub fn is_stated(self) -> bool {
        self.is_stated
    }

    /// Whether the header names this encoding, or `*`, with a weight above 0.
    pub fn takes(self, encoding: Encoding) -> bool {
        self.weight(encoding) > 0.0
    }

    /// Returns the offered encoding with the greatest weight, or the first among equals. Returns `Identity` if the request prefers that, or
    /// accepts none of the offers.
    pub fn best_of(self, offers: &[Encoding]) -> Encoding {
        let taken = offers.iter().copied().filter(|offer| self.takes(*offer));
        let all = taken.chain([Encoding::Identity]);
        all.min_by(|one, other| self.weight(*other).total_cmp(&self.weight(*one)))
            .unwrap_or(Encoding::Identity)
    }

    fn weight(self, encoding: Encoding) -> f32 {
        let named = match encoding {
            Encoding::Identity => self.identity,
            Encoding::Gzip => self.gzip,
            Encoding::Brotli => self.brotli,
        };
        named.or(self.others).unwrap_or(0.0)
    }
}

#[cfg(test)]
mod tests {
    use super::Encoding::{Brotli, Gzip, Identity};
    use super::*;

    #[test]
    fn the_greatest_weight_wins_and_zero_refuses() {
        for (header, expected) in [
            ("gzip, deflate, br, zstd", Brotli),
            ("gzip, deflate", Gzip),
            (" X-GZip ", Gzip),
            ("br;q=0.5, gzip;q=0.8", Gzip),
            ("br ; Q = 0.000, gzip;q=0.001", Gzip),
            ("*", Brotli),
            ("br;q=0, *;q=0.1", Gzip),
            ("gzip;q=0.5, identity", Identity),
            ("gzip;q=0", Identity),
            ("*;q=0", Identity),
            ("gzip;q=NaN, br;q=high", Identity),
            ("brotli, gzipped", Identity),
            ("", Identity),
        ] {
            let best = Accepted::default().and(header).best_of(&[Brotli, Gzip]);
            assert_eq!(best, expected, "{header:?}");
        }
        assert_eq!(Accepted::default().best_of(&[Brotli, Gzip]), Identity);
        assert_eq!(Accepted::default().and("gzip").and("br").best_of(&[Gzip]), Gzip);
    }
}
