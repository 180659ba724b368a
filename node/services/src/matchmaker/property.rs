//! A ticket's properties, which describe its player, and its query, which the
//! properties of the other players in a match must satisfy. Both are JSON objects.
//!
//! Numbers are compared exactly, however they are written ([`exact`]*): 1 equals 1.0, and ids of 64 bits or more are told apart by their
//! last digit. A property that is `null` counts as absent.

#![deny(clippy::disallowed_methods)]

mod exact;

use std::collections::BTreeMap;

use serde_json::Value;
use serde_json::value::RawValue;

use self::exact::Exact;

/// The maximum size of a ticket's properties, and of its query. Both are stored in the ticket's row and passed to the match.
pub(crate) const BYTES_MAX: usize = 4_096;

/// Why a ticket's properties or query are refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PropertyError {
    #[error("longer than {BYTES_MAX} bytes")]
    TooLong,
    #[error("not a JSON object")]
    NotAnObject,
    #[error("`{0}` is none of a value, a list of values, or an object of `min` and `max`")]
    NotAQuestion(String),
}

/// One value, parsed for comparison.
#[derive(Debug, Clone, PartialEq)]
enum Property {
    Number(Exact),
    /// Any value other than a number or `null`.
    Other(Value),
}

impl Property {
    /// Parses one property value from JSON. `None` for `null`.
    fn read(json: &RawValue) -> Result<Option<Self>, PropertyError> {
        if let Some(number) = Exact::read(json.get()) {
            return Ok(Some(Self::Number(number)));
        }
        // Well-formed JSON that cannot be read here is a number beyond the range of doubles.
        let value = serde_json::from_str(json.get()).map_err(|_| PropertyError::NotAnObject)?;
        Ok(Some(value).filter(|value| *value != Value::Null).map(Self::Other))
    }
}

/// The properties of a ticket's player.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Properties(BTreeMap<String, Property>);

impl Properties {
    /// Reads a JSON object.
    ///
    /// # Errors
    /// The text is too long, or no JSON object.
    pub fn read(text: &str) -> Result<Self, PropertyError> {
        Self::of(object(text)?)
    }

    /// Parses stored properties without the size check: they were validated when the ticket was created, and a rating may have made them
    /// longer since. Properties from another version that this one cannot parse count as empty.
    pub(crate) fn read_stored(text: &str) -> Self {
        Self::of(serde_json::from_str(text).unwrap_or_default()).unwrap_or_default()
    }

    fn of(fields: BTreeMap<String, &RawValue>) -> Result<Self, PropertyError> {
        let mut properties = BTreeMap::new();
        for (name, value) in fields {
            if let Some(property) = Property::read(value)? {
                properties.insert(name, property);
            }
        }
        Ok(Self(properties))
    }

    pub fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// A property as a number; none if it is no number.
    pub fn number(&self, name: &str) -> Option<f64> {
        match self.0.get(name)? {
            Property::Number(number) => Some(number.rounded()),
            Property::Other(_) => None,
        }
    }

    /// A property as text. Equal values have equal text, and an absent property is empty.
    pub fn text(&self, name: &str) -> String {
        match self.0.get(name) {
            None => String::new(),
            Some(Property::Number(number)) => number.to_string(),
            Some(Property::Other(value)) => value.to_string(),
        }
    }
}

/// Returns the JSON `properties` with `name` set to `number`. It replaces any earlier value, even a duplicate or differently escaped key.
pub(crate) fn with_number(properties: &str, name: &str, number: i64) -> String {
    let number = serde_json::value::to_raw_value(&number).expect("a number is JSON");
    let mut fields: BTreeMap<String, &RawValue> = serde_json::from_str(properties).unwrap_or_default();
    fields.insert(name.to_owned(), &number);
    serde_json::to_string(&fields).expect("names and JSON")
}

/// The conditions on the properties of the other players.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Query(BTreeMap<String, Wanted>);

#[derive(Debug, Clone, PartialEq)]
enum Wanted {
    /// The property must equal one of these values. `None` in the list accepts players without the property.
    OneOf(Vec<Option<Property>>),
    Range {
        min: Option<Exact>,
        max: Option<Exact>,
    },
}

impl Query {
    /// Reads a JSON object. Each property must be equal to a value, equal to one of a list of values, or within `{min, max}`. `null`
    /// accepts everything. In a list, `null` accepts players without the property.
    ///
    /// # Errors
    /// The text is too long, no JSON object, or has another kind of condition.
    pub fn read(text: &str) -> Result<Self, PropertyError> {
        let mut query = BTreeMap::new();
        for (name, value) in object(text)? {
            let wanted = Wanted::read(value)?.ok_or_else(|| PropertyError::NotAQuestion(name.clone()))?;
            if !wanted.is_any() {
                query.insert(name, wanted);
            }
        }
        Ok(Self(query))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether these properties satisfy the query.
    pub fn accepts(&self, properties: &Properties) -> bool {
        self.0
            .iter()
            .all(|(name, wanted)| wanted.accepts(properties.0.get(name)))
    }
}

impl Wanted {
    /// Parses one condition of a query. `None` if the JSON is not a valid condition.
    fn read(json: &RawValue) -> Result<Option<Self>, PropertyError> {
        match json.get().as_bytes().first() {
            Some(b'[') => {
                let values: Vec<&RawValue> =
                    serde_json::from_str(json.get()).map_err(|_| PropertyError::NotAnObject)?;
                let values = values.into_iter().map(Property::read);
                values.collect::<Result<_, _>>().map(|values| Some(Self::OneOf(values)))
            }
            Some(b'{') => {
                let bounds = object(json.get())?;
                if bounds.is_empty() || bounds.keys().any(|name| name != "min" && name != "max") {
                    return Ok(None);
                }
                let mut range = [None, None];
                for (bound, name) in range.iter_mut().zip(["min", "max"]) {
                    *bound = match bounds.get(name).map(|json| Property::read(json)).transpose()?.flatten() {
                        None => None,
                        Some(Property::Number(number)) => Some(number),
                        Some(Property::Other(_)) => return Ok(None),
                    };
                }
                let [min, max] = range;
                Ok(Some(Self::Range { min, max }))
            }
            _ => Ok(Some(match Property::read(json)? {
                None => Self::Range { min: None, max: None },
                Some(value) => Self::OneOf(vec![Some(value)]),
            })),
        }
    }

    fn is_any(&self) -> bool {
        matches!(self, Self::Range { min: None, max: None })
    }

    fn accepts(&self, property: Option<&Property>) -> bool {
        match self {
            Self::OneOf(values) => values.iter().any(|value| value.as_ref() == property),
            Self::Range { min, max } => match property {
                Some(Property::Number(number)) => {
                    min.as_ref().is_none_or(|min| min <= number) && max.as_ref().is_none_or(|max| number <= max)
                }
                Some(Property::Other(_)) | None => false,
            },
        }
    }
}

fn object(text: &str) -> Result<BTreeMap<String, &RawValue>, PropertyError> {
    if text.len() > BYTES_MAX {
        return Err(PropertyError::TooLong);
    }
    serde_json::from_str(text).map_err(|_| PropertyError::NotAnObject)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn accepts(query: &str, properties: &str) -> bool {
        let query = Query::read(&format!("{{\"it\":{query}}}")).unwrap();
        query.accepts(&Properties::read(&format!("{{\"it\":{properties}}}")).unwrap())
    }

    #[test]
    fn a_number_that_the_node_sets_replaces_every_spelling_and_is_read_beyond_the_limit() {
        let stated = r#"{"elo": 9, "\u0065lo": 8, "id": 9007199254740993}"#;
        assert_eq!(with_number(stated, "elo", -3), r#"{"elo":-3,"id":9007199254740993}"#);
        let longest = format!(r#"{{"a":"{}"}}"#, "x".repeat(BYTES_MAX - 8));
        assert!(Properties::read(&longest).is_ok());
        let rated = Properties::read_stored(&with_number(&longest, "elo", 1_200));
        assert_eq!((rated.number("elo"), rated.has("a")), (Some(1_200.0), true));
    }

    #[test]
    fn numbers_beyond_2_to_the_53_are_told_apart() {
        for (one, other) in [
            ("9007199254740993", "9007199254740992"),
            ("18446744073709551615", "18446744073709551614"),
            ("-9223372036854775808", "-9223372036854775807"),
            (
                "170141183460469231731687303715884105727",
                "170141183460469231731687303715884105728",
            ),
        ] {
            assert!(accepts(one, one), "{one}");
            assert!(!accepts(one, other) && !accepts(other, one), "{one} {other}");
            assert!(!accepts(&format!("[{one}]"), other), "{one} {other}");
            let text = |number: &str| Properties::read(&format!("{{\"it\":{number}}}")).unwrap().text("it");
            assert_ne!(text(one), text(other), "what `match_on` compares");
        }
        assert!(!accepts("{\"max\":9007199254740992}", "9007199254740993"));
        assert!(accepts("{\"min\":9007199254740993}", "9007199254740993"));
    }

    #[test]
    fn equal_numbers_are_equal_however_they_are_written() {
        for (one, other) in [("1", "1.0"), ("100", "1e2"), ("-0", "0.0"), ("0.25", "25e-2")] {
            assert!(accepts(one, other) && accepts(other, one), "{one} {other}");
        }
        assert!(!accepts("1", "\"1\"") && !accepts("1", "true"));
    }

    #[test]
    fn null_in_a_query_means_any() {
        for any in ["null", "{\"min\":null}", "{\"min\":null,\"max\":null}"] {
            for properties in ["null", "1", "\"eu\"", "[1]"] {
                assert!(accepts(any, properties), "{any} {properties}");
            }
            let query = Query::read(&format!("{{\"it\":{any}}}")).unwrap();
            assert!(query.accepts(&Properties::default()), "{any}");
        }
        // In a list it accepts players without the property.
        assert!(accepts("[\"eu\",null]", "null") && accepts("[\"eu\",null]", "\"eu\""));
        assert!(!accepts("[\"eu\",null]", "\"us\"") && !accepts("[\"eu\"]", "null"));
        assert!(accepts("{\"min\":null,\"max\":5}", "-7") && !accepts("{\"min\":null,\"max\":5}", "6"));
    }

    #[test]
    fn what_is_no_question_is_refused() {
        for query in ["{}", "{\"most\":1}", "{\"min\":\"1\"}", "{\"min\":1,\"about\":2}"] {
            let read = Query::read(&format!("{{\"it\":{query}}}"));
            assert_eq!(read, Err(PropertyError::NotAQuestion("it".into())), "{query}");
        }
        for text in ["[1]", "1", "{\"it\":1e999}", "{"] {
            assert_eq!(Properties::read(text), Err(PropertyError::NotAnObject), "{text}");
        }
    }
}
