//! Defines input pacing: which of a match's inputs are rate-limited "steps", and how many steps a seat may apply in a tick. The node and
//! the mock host read this from the manifest.

use std::borrow::Cow;

use serde::Deserialize;

/// The key in a manifest's `extra` that holds the rate of paced inputs a second.
pub const HZ_KEY: &str = "paced-hz";

/// The key in a manifest's `extra` that lists the input types exempt from pacing, as a JSON array.
pub const EXCEPT_KEY: &str = "paced-except";

/// The highest rate of paced inputs that a module may declare. A node accepts 300 inputs a second from a session.
const HZ_MAX: u32 = 240;

/// A module's rule for pacing inputs: how many a seat may apply in a tick, and which types are exempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StepRule {
    per_tick: u32,
    except: Vec<String>,
}

impl StepRule {
    /// Reads the pacing rule from a manifest. Returns `None` if the module's inputs are not paced.
    ///
    /// # Errors
    /// The rule is invalid. The message is meant for the module's author.
    pub fn of_manifest(extra: &[(String, String)], tick_hz: u32) -> Result<Option<Self>, String> {
        let value = |key: &str| extra.iter().rfind(|(name, _)| name == key).map(|(_, value)| value);
        let Some(hz) = value(HZ_KEY) else { return Ok(None) };
        if tick_hz == 0 {
            return Err("paced inputs are applied before each tick, so the manifest needs a tick rate".into());
        }
        let fits = |hz: &u32| (1..=HZ_MAX).contains(hz) && hz.is_multiple_of(tick_hz);
        let Some(hz) = hz.trim().parse().ok().filter(fits) else {
            return Err(format!(
                "the pace of {hz} inputs a second must be a multiple of the {tick_hz} ticks, up to {HZ_MAX}: \
                 otherwise some ticks would have more steps than others"
            ));
        };
        let except = value(EXCEPT_KEY).map_or(Ok(Vec::new()), |names| serde_json::from_str(names));
        Ok(Some(Self {
            per_tick: hz / tick_hz,
            except: except.map_err(|_| format!("{EXCEPT_KEY} must be a JSON array of names"))?,
        }))
    }

    /// Returns how many paced inputs a seat may apply in a tick.
    pub fn per_tick(&self) -> u32 {
        self.per_tick
    }

    /// Returns whether an input counts against the pace. Every input does, unless it is clearly a JSON object with a single `type` that is
    /// exempt. An input that the match logic might parse differently must not bypass the pacing.
    pub fn is_step(&self, input: &[u8]) -> bool {
        #[derive(Deserialize)]
        struct Tagged<'a> {
            #[serde(borrow, rename = "type")]
            name: Cow<'a, str>,
        }
        #[derive(Deserialize)]
        struct Numbered {
            #[serde(rename = "type")]
            number: i32,
        }
        if self.except.is_empty() || !input.trim_ascii_start().starts_with(b"{") {
            return true;
        }
        let name = serde_json::from_slice(input)
            .map(|Tagged { name }| name)
            .or_else(|_| serde_json::from_slice(input).map(|Numbered { number }| number.to_string().into()));
        !name.is_ok_and(|name| self.except.iter().any(|except| *except == name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rule(hz: &str, except: &str, tick_hz: u32) -> Result<Option<StepRule>, String> {
        let extra = [(HZ_KEY, hz), (EXCEPT_KEY, except)];
        StepRule::of_manifest(&extra.map(|(key, value)| (key.to_owned(), value.to_owned())), tick_hz)
    }

    #[test]
    fn every_tick_has_the_same_number_of_steps() {
        assert_eq!(StepRule::of_manifest(&[], 20), Ok(None));
        assert_eq!(rule(" 60 ", "[]", 20).unwrap().unwrap().per_tick(), 3);
        for (hz, tick_hz) in [("30", 20), ("0", 20), ("260", 20), ("fast", 20), ("10", 20)] {
            assert!(rule(hz, "[]", tick_hz).unwrap_err().contains("multiple"), "{hz}");
        }
        assert!(rule("20", "[]", 0).unwrap_err().contains("tick rate"));
        assert!(rule("20", "honk", 20).unwrap_err().contains("JSON array"));
    }

    #[test]
    fn a_member_of_a_numeric_enum_can_be_excepted() {
        let rule = rule("20", r#"["1"]"#, 20).unwrap().unwrap();
        assert!(!rule.is_step(br#"{"type":1}"#));
        assert!(rule.is_step(br#"{"type":0}"#) && rule.is_step(br#"{"type":1.5}"#));
    }

    #[test]
    fn only_what_is_plainly_excepted_takes_no_step() {
        let rule = rule("20", r#"["honk"]"#, 20).unwrap().unwrap();
        for input in [r#"{"type":"honk"}"#, r#" {"a":{"type":"drive"},"type":"h\u006fnk"}"#] {
            assert!(!rule.is_step(input.as_bytes()), "{input}");
        }
        for input in [
            r#"{"type":"drive"}"#,
            r#"{"type":"honk","type":"drive"}"#,
            r#"{"type":"honk","typ\u0065":"drive"}"#,
            r#"{"a":{"type":"honk"}}"#,
            r#"["honk"]"#,
            r#"{"type":"honk"} {}"#,
            "null",
            "",
        ] {
            assert!(rule.is_step(input.as_bytes()), "{input}");
        }
    }
}
