//! Deserializes synced state from JSON into the application's types. It is more lenient than `serde_json::from_value`: a field that is
//! missing, because it is hidden or the match has another version, gets its type's zero value. Keys of maps may be numbers.

#![deny(clippy::disallowed_methods)]

use std::cell::RefCell;
use std::fmt;

use serde::de::value::{MapDeserializer, SeqDeserializer, StrDeserializer};
use serde::de::{self, DeserializeOwned, IntoDeserializer, Visitor};
use serde_json::Value;

use super::StateError;

/// The deepest nesting that is deserialized. Without a limit, building the zero value of a recursive type would never end.
const DEPTH_MAX: usize = 100;

/// A lenient deserializer that fills missing fields with zero values. It does so only after the struct has reported the field as missing,
/// so `#[serde(default)]` and aliases keep working.
#[derive(Debug, Default)]
pub(crate) struct Reader {
    /// The fields found missing so far, which get zero values. Each is paired with its struct's field list, which identifies the struct.
    needed: RefCell<Vec<(Fields, &'static str)>>,
}

type Fields = &'static [&'static str];

impl Reader {
    pub(crate) fn read<T: DeserializeOwned>(&self, value: &Value) -> Result<T, StateError> {
        loop {
            let (reader, depth) = (self, 0);
            match T::deserialize(Part { reader, value, depth }) {
                Ok(read) => return Ok(read),
                Err(Misfit::Learned) => {}
                Err(misfit) => return Err(StateError::Type(misfit.to_string())),
            }
        }
    }
}

#[derive(Debug)]
enum Misfit {
    Missing(&'static str),
    /// The reader has found another missing field that needs a zero value, and must restart deserialization.
    Learned,
    Other(String),
}

impl fmt::Display for Misfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing(field) => write!(f, "`{field}` is missing; give it #[serde(default)]"),
            Self::Learned => f.write_str("a field is missing"),
            Self::Other(why) => f.write_str(why),
        }
    }
}

impl std::error::Error for Misfit {}

impl de::Error for Misfit {
    fn custom<T: fmt::Display>(why: T) -> Self {
        Self::Other(why.to_string())
    }

    fn missing_field(field: &'static str) -> Self {
        Self::Missing(field)
    }
}

/// A deserializer for one part of the JSON value. Null deserializes as the zero value of the requested type.
#[derive(Clone, Copy)]
struct Part<'a> {
    reader: &'a Reader,
    value: &'a Value,
    depth: usize,
}

impl<'a> Part<'a> {
    fn child(self, value: &'a Value) -> Self {
        let depth = self.depth + 1;
        Self { value, depth, ..self }
    }

    fn visit_entries<'de, V: Visitor<'de>>(self, zeros: &[&'a str], visitor: V) -> Result<V::Value, Misfit> {
        if self.depth > DEPTH_MAX {
            return Err(Misfit::Other("the type contains itself".into()));
        }
        let there = self.value.as_object().into_iter().flatten();
        let there = there.map(|(key, value)| (key.as_str(), value));
        let entries = there.chain(zeros.iter().map(|field| (*field, &Value::Null)));
        let last = std::cell::Cell::new("");
        let entries = entries.map(|(key, value)| {
            last.set(key);
            (Key(key), self.child(value))
        });
        let read = visitor.visit_map(MapDeserializer::new(entries));
        read.map_err(|misfit| match misfit {
            Misfit::Other(why) => Misfit::Other(format!("{}: {why}", last.get())),
            Misfit::Missing(_) | Misfit::Learned => misfit,
        })
    }
}

macro_rules! numbers {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
            match self.value {
                Value::Null => visitor.visit_u64(0),
                // A `fixed` or `double` field may be declared as an integer.
                value => match value.as_f64().filter(|number| number.fract() == 0.0 && !value.is_i64() && !value.is_u64()) {
                    Some(whole) => visitor.visit_i64(whole as i64),
                    None => self.deserialize_any(visitor),
                },
            }
        }
    )*};
}

impl<'de> de::Deserializer<'de> for Part<'_> {
    type Error = Misfit;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        match self.value {
            Value::Null => visitor.visit_unit(),
            Value::Bool(value) => visitor.visit_bool(*value),
            Value::Number(number) => match (number.as_i64(), number.as_u64()) {
                (Some(int), _) => visitor.visit_i64(int),
                (None, Some(int)) => visitor.visit_u64(int),
                (None, None) => visitor.visit_f64(number.as_f64().unwrap_or_default()),
            },
            Value::String(text) => visitor.visit_str(text),
            Value::Array(items) => visitor.visit_seq(SeqDeserializer::new(items.iter().map(|item| self.child(item)))),
            Value::Object(_) => self.visit_entries(&[], visitor),
        }
    }

    numbers!(deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_i128);
    numbers!(deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_u128);

    fn deserialize_f32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        self.deserialize_f64(visitor)
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        match self.value {
            Value::Null => visitor.visit_f64(0.0),
            _ => self.deserialize_any(visitor),
        }
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        match self.value {
            Value::Null => visitor.visit_bool(false),
            _ => self.deserialize_any(visitor),
        }
    }

    fn deserialize_char<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        match self.value {
            Value::Null => visitor.visit_char('\0'),
            _ => self.deserialize_any(visitor),
        }
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        match self.value {
            Value::Null => visitor.visit_str(""),
            _ => self.deserialize_any(visitor),
        }
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        self.deserialize_str(visitor)
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        self.deserialize_bytes(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        match self.value {
            Value::Null => visitor.visit_none(),
            _ => visitor.visit_some(self),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &'static str, visitor: V) -> Result<V::Value, Misfit> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        match self.value {
            Value::Null => visitor.visit_seq(SeqDeserializer::new(std::iter::empty::<Self>())),
            _ => self.deserialize_any(visitor),
        }
    }

    /// Deserializes a Rust array or tuple from a list, or from a struct whose fields are named by their positions.
    fn deserialize_tuple<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Misfit> {
        if !matches!(self.value, Value::Null | Value::Array(_) | Value::Object(_)) {
            return self.deserialize_seq(visitor);
        }
        let item = |index: usize| self.value.get(index).or_else(|| self.value.get(index.to_string()));
        let items = (0..len).map(|index| self.child(item(index).unwrap_or(&Value::Null)));
        visitor.visit_seq(SeqDeserializer::new(items))
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        len: usize,
        visitor: V,
    ) -> Result<V::Value, Misfit> {
        self.deserialize_tuple(len, visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        match self.value {
            Value::Null => self.visit_entries(&[], visitor),
            _ => self.deserialize_any(visitor),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(self, _: &str, fields: Fields, visitor: V) -> Result<V::Value, Misfit> {
        if !matches!(self.value, Value::Null | Value::Object(_)) {
            return self.deserialize_any(visitor);
        }
        let is_absent = |(of, field): &&(Fields, &str)| self.value.get(field).is_none() && *of == fields;
        let zeros: Vec<&str> = {
            let needed = self.reader.needed.borrow();
            needed.iter().filter(is_absent).map(|(_, field)| *field).collect()
        };
        self.visit_entries(&zeros, visitor).map_err(|misfit| {
            let mut needed = self.reader.needed.borrow_mut();
            match misfit {
                Misfit::Missing(field) if fields.contains(&field) && !needed.contains(&(fields, field)) => {
                    needed.push((fields, field));
                    Misfit::Learned
                }
                Misfit::Missing(_) => Misfit::Other(misfit.to_string()),
                Misfit::Learned | Misfit::Other(_) => misfit,
            }
        })
    }

    fn deserialize_enum<V: Visitor<'de>>(self, _: &str, variants: Fields, visitor: V) -> Result<V::Value, Misfit> {
        match self.value {
            Value::Null => visitor.visit_enum(StrDeserializer::new(variants.first().unwrap_or(&""))),
            Value::String(name) => visitor.visit_enum(StrDeserializer::new(name)),
            _ => self.deserialize_any(visitor),
        }
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        visitor.visit_unit()
    }

    serde::forward_to_deserialize_any!(unit unit_struct identifier);
}

impl IntoDeserializer<'_, Misfit> for Part<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

/// A deserializer for a map key or a field name. In JSON a key is always a string, even if it stands for a number.
struct Key<'a>(&'a str);

macro_rules! number_keys {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
            match self.0.parse() {
                Ok(number) => visitor.visit_i64(number),
                Err(_) => visitor.visit_str(self.0),
            }
        }
    )*};
}

impl<'de> de::Deserializer<'de> for Key<'_> {
    type Error = Misfit;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        visitor.visit_str(self.0)
    }

    number_keys!(deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64);
    number_keys!(deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64);

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &'static str, visitor: V) -> Result<V::Value, Misfit> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(self, _: &str, _: Fields, visitor: V) -> Result<V::Value, Misfit> {
        visitor.visit_enum(StrDeserializer::new(self.0))
    }

    serde::forward_to_deserialize_any! {
        bool i128 u128 f32 f64 char str string bytes byte_buf option unit unit_struct seq tuple tuple_struct map struct identifier ignored_any
    }
}

impl IntoDeserializer<'_, Misfit> for Key<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde::Deserialize;
    use serde_json::json;

    use super::*;

    #[derive(Debug, Default, PartialEq, Deserialize)]
    enum Suit {
        #[default]
        Clubs,
        Hearts,
    }

    #[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
    struct Seat(u32);

    #[derive(Debug, Default, PartialEq, Deserialize)]
    struct Player {
        #[serde(alias = "nick")]
        name: String,
        x: f32,
        gold: u8,
        ready: bool,
        trump: Suit,
        hand: Vec<u8>,
        target: Option<u32>,
        corner: [i32; 2],
        notes: BTreeMap<String, String>,
    }

    #[derive(Debug, PartialEq, Deserialize)]
    struct State {
        #[serde(default = "three")]
        rounds: u32,
        players: BTreeMap<Seat, Player>,
        dealer: Player,
    }

    fn three() -> u32 {
        3
    }

    #[test]
    fn what_is_hidden_has_the_zero_of_its_type_or_the_default_that_the_type_names() {
        let seen = json!({"name": "Ana", "x": 1.5, "gold": 7.0, "trump": "Hearts", "hand": [1, 2], "corner": {"1": 4}, "new": [1]});
        let state = json!({"players": {"1": seen, "2": {}}});
        let ana = Player {
            name: "Ana".into(),
            x: 1.5,
            gold: 7,
            trump: Suit::Hearts,
            hand: vec![1, 2],
            corner: [0, 4],
            ..Player::default()
        };
        let expected = State {
            rounds: 3,
            players: [(Seat(1), ana), (Seat(2), Player::default())].into(),
            dealer: Player::default(),
        };
        assert_eq!(Reader::default().read(&state), Ok(expected));
        assert_eq!(Reader::default().read(&state), Ok(state));
    }

    #[test]
    fn a_value_that_does_not_fit_is_named_by_its_path() {
        let misfit = Reader::default().read::<State>(&json!({"players": {"1": {"gold": 300}}}));
        let why = "players: 1: gold: invalid value: integer `300`, expected u8";
        assert_eq!(misfit, Err(StateError::Type(why.into())));

        #[derive(Debug, Deserialize)]
        struct Endless {
            _next: Box<Endless>,
        }
        let endless = Reader::default().read::<Endless>(&json!({})).unwrap_err();
        assert!(endless.to_string().ends_with("the type contains itself"));
    }
}
