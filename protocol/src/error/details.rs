//! Deserializes the `details` of a refusal from another node, with a limit on the number of values. A value can take one byte on the wire
//! but over a hundred in memory. Values beyond the limit are dropped, and the refusal stays valid.

use std::cell::Cell;
use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

/// The maximum number of values in a refusal's `details`. Rookery's own refusals have only a few, including a module's `reason`.
const VALUES_MAX: usize = 1_000;

/// Deserializes a refusal's `details`, up to `VALUES_MAX` values. Used with serde's `deserialize_with`.
pub(super) fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Map<String, Value>, D::Error> {
    let left = Cell::new(VALUES_MAX);
    deserializer.deserialize_map(Bounded { left: &left })
}

/// A serde seed that deserializes one value, and counts it against the remaining limit on values.
#[derive(Clone, Copy)]
struct Bounded<'a> {
    left: &'a Cell<usize>,
}

impl Bounded<'_> {
    /// Whether the limit allows another value. Only values actually read count, so truncated details survive a round trip unchanged.
    fn has_room(self) -> bool {
        self.left.get() > 0
    }

    fn map<'de, A: MapAccess<'de>>(self, mut map: A) -> Result<Map<String, Value>, A::Error> {
        let mut out = Map::new();
        while self.has_room() {
            let Some(key) = map.next_key::<String>()? else {
                return Ok(out);
            };
            out.insert(key, map.next_value_seed(self)?);
        }
        while map.next_entry::<IgnoredAny, IgnoredAny>()?.is_some() {}
        Ok(out)
    }
}

impl<'de> DeserializeSeed<'de> for Bounded<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        self.left.set(self.left.get().saturating_sub(1));
        deserializer.deserialize_any(AnyValue(self))
    }
}

/// Visits the top-level `details` map.
impl<'de> Visitor<'de> for Bounded<'_> {
    type Value = Map<String, Value>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
        self.map(map)
    }
}

struct AnyValue<'a>(Bounded<'a>);

impl<'de> Visitor<'de> for AnyValue<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Value, A::Error> {
        let mut out = Vec::new();
        while self.0.has_room() {
            match seq.next_element_seed(self.0)? {
                Some(value) => out.push(value),
                None => return Ok(out.into()),
            }
        }
        while seq.next_element::<IgnoredAny>()?.is_some() {}
        Ok(out.into())
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Value, A::Error> {
        self.0.map(map).map(Value::Object)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::VALUES_MAX;
    use crate::error::{ErrorCode, Refusal};
    use crate::peer::{decode, encode};

    #[test]
    fn details_come_as_they_were() {
        let mut refusal = Refusal::new(ErrorCode::MatchRefused, "no").with("retry_ms", 5);
        refusal = refusal.with(
            "reason",
            json!({"a": [1, -2, 2.5, null, true, "x", u64::MAX, {}], "b": {"c": []}}),
        );
        assert_eq!(decode::<Refusal>(&encode(&refusal)).unwrap(), refusal);
        let text = serde_json::to_string(&refusal).unwrap();
        assert_eq!(serde_json::from_str::<Refusal>(&text).unwrap(), refusal);
    }

    /// Checks that details beyond the limit are dropped. Fuzzing found that 16 KiB of nested lists could otherwise take 2.7 MB of memory.
    #[test]
    fn what_is_too_much_is_left_out() {
        let refusal = Refusal::new(ErrorCode::MatchFull, "no")
            .with("list", vec![0; 5_000])
            .with("more", 1);
        let read: Refusal = decode(&encode(&refusal)).unwrap();
        assert_eq!((read.code, &*read.message), (ErrorCode::MatchFull, "no"));
        let kept = read.details["list"].as_array().unwrap().len();
        assert_eq!(kept, VALUES_MAX - 1);
        assert_eq!(decode::<Refusal>(&encode(&read)).unwrap(), read);
        assert!(!read.details.contains_key("more"));
    }
}
