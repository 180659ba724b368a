//! Finds the parts of a state or a payload that would serialize without error but not read back unchanged. It walks the value as a serializer that writes
//! nothing.

use std::fmt::{self, Display};

use serde::ser::{self, Serialize};

/// The maximum nesting depth that serde_json can read. rmp-serde can read 1,023 levels.
const JSON_DEPTH_MAX: u32 = 127;
const MSGPACK_DEPTH_MAX: u32 = 1_023;

/// The maximum number of path segments shown in an error message.
const STEPS_SHOWN: usize = 16;

/// The error for a value that cannot be saved, with its path, innermost segment first.
#[derive(Debug)]
pub(crate) struct Unfit {
    what: String,
    path: Vec<String>,
}

/// A serializer that only checks a value, and tracks where in the state the value is. `JSON` is a const parameter so that a module links
/// only the format that it uses.
#[derive(Clone, Copy, Default)]
pub(crate) struct Check<const JSON: bool> {
    depth: u32,
    /// Whether the value is directly inside a `Some`, which both formats write as just its content.
    is_in_some: bool,
    is_key: bool,
    /// Whether the value is no state, so that its reader need not tell `Some(None)` from `None`.
    is_payload: bool,
}

/// A sequence, map or struct that is being walked.
pub(crate) struct Compound<const JSON: bool> {
    inner: Check<JSON>,
    index: usize,
}

type Checked = Result<(), Unfit>;

fn unfit(what: &str) -> Unfit {
    Unfit {
        what: what.into(),
        path: Vec::new(),
    }
}

impl Unfit {
    fn within(mut self, step: fmt::Arguments<'_>) -> Self {
        self.path.push(step.to_string());
        self
    }
}

impl Display for Unfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = self.path.iter().rev().take(STEPS_SHOWN);
        shown.try_for_each(|step| f.write_str(step))?;
        let more = if self.path.len() > STEPS_SHOWN { "…" } else { "" };
        write!(f, "{more}, which {}", self.what)
    }
}

impl std::error::Error for Unfit {}

impl ser::Error for Unfit {
    fn custom<T: Display>(message: T) -> Self {
        unfit(&format!("fails to serialize: {message}"))
    }
}

impl<const JSON: bool> Check<JSON> {
    pub(crate) fn of_payload() -> Self {
        Self {
            is_payload: true,
            ..Self::default()
        }
    }

    fn beyond_json(self, what: &str) -> Unfit {
        match self.is_payload {
            true => unfit(&format!("{what} (upgrade step \"values\")")),
            false => unfit(&format!("{what}: use `serde_state!(msgpack)`")),
        }
    }

    fn refuse_key(self) -> Checked {
        match JSON && self.is_key {
            true => Err(self.beyond_json("has a key that is no string or number")),
            false => Ok(()),
        }
    }

    fn null(self) -> Checked {
        match self.is_in_some && !self.is_payload {
            true => Err(unfit("is `Some` of a value that is written as `None` is")),
            false => self.refuse_key(),
        }
    }

    fn float(self, is_finite: bool) -> Checked {
        match JSON && !is_finite {
            true => Err(self.beyond_json("is NaN or infinite")),
            false => Ok(()),
        }
    }

    fn open(self, levels: u32) -> Result<Compound<JSON>, Unfit> {
        self.refuse_key()?;
        let depth = self.depth + levels;
        if depth > if JSON { JSON_DEPTH_MAX } else { MSGPACK_DEPTH_MAX } {
            return Err(unfit("is nested too deeply to be read again"));
        }
        let inner = Self {
            depth,
            is_payload: self.is_payload,
            ..Self::default()
        };
        Ok(Compound { inner, index: 0 })
    }
}

macro_rules! always_fit {
    ($($method:ident: $type:ty),*) => {
        $(fn $method(self, _: $type) -> Checked {
            Ok(())
        })*
    };
}

impl<const JSON: bool> ser::Serializer for Check<JSON> {
    type Ok = ();
    type Error = Unfit;
    type SerializeSeq = Compound<JSON>;
    type SerializeTuple = Compound<JSON>;
    type SerializeTupleStruct = Compound<JSON>;
    type SerializeTupleVariant = Compound<JSON>;
    type SerializeMap = Compound<JSON>;
    type SerializeStruct = Compound<JSON>;
    type SerializeStructVariant = Compound<JSON>;

    always_fit!(serialize_bool: bool, serialize_char: char, serialize_str: &str, serialize_bytes: &[u8]);
    always_fit!(serialize_i8: i8, serialize_i16: i16, serialize_i32: i32, serialize_i64: i64, serialize_i128: i128);
    always_fit!(serialize_u8: u8, serialize_u16: u16, serialize_u32: u32, serialize_u64: u64, serialize_u128: u128);

    fn serialize_f32(self, value: f32) -> Checked {
        self.float(value.is_finite())
    }

    fn serialize_f64(self, value: f64) -> Checked {
        self.float(value.is_finite())
    }

    fn serialize_none(self) -> Checked {
        self.null()
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Checked {
        value.serialize(Self {
            is_in_some: true,
            ..self
        })
    }

    fn serialize_unit(self) -> Checked {
        self.null()
    }

    fn serialize_unit_struct(self, _: &'static str) -> Checked {
        // MessagePack writes an empty array.
        if JSON { self.null() } else { Ok(()) }
    }

    fn serialize_unit_variant(self, _: &'static str, _: u32, _: &'static str) -> Checked {
        Ok(())
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &'static str, value: &T) -> Checked {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        value: &T,
    ) -> Checked {
        self.open(1)?.field(variant, value)
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Compound<JSON>, Unfit> {
        self.open(1)
    }

    fn serialize_tuple(self, _: usize) -> Result<Compound<JSON>, Unfit> {
        self.open(1)
    }

    fn serialize_tuple_struct(self, _: &'static str, _: usize) -> Result<Compound<JSON>, Unfit> {
        self.open(1)
    }

    fn serialize_tuple_variant(
        self,
        _: &'static str,
        _: u32,
        _: &'static str,
        _: usize,
    ) -> Result<Compound<JSON>, Unfit> {
        self.open(2)
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Compound<JSON>, Unfit> {
        self.open(1)
    }

    fn serialize_struct(self, _: &'static str, _: usize) -> Result<Compound<JSON>, Unfit> {
        self.open(1)
    }

    fn serialize_struct_variant(
        self,
        _: &'static str,
        _: u32,
        _: &'static str,
        _: usize,
    ) -> Result<Compound<JSON>, Unfit> {
        self.open(2)
    }

    fn is_human_readable(&self) -> bool {
        JSON
    }
}

impl<const JSON: bool> Compound<JSON> {
    fn item<T: Serialize + ?Sized>(&mut self, value: &T) -> Checked {
        self.index += 1;
        let checked = value.serialize(self.inner);
        checked.map_err(|unfit| unfit.within(format_args!("[{}]", self.index - 1)))
    }

    fn field<T: Serialize + ?Sized>(&mut self, name: &str, value: &T) -> Checked {
        let checked = value.serialize(self.inner);
        checked.map_err(|unfit| unfit.within(format_args!(".{name}")))
    }
}

macro_rules! compounds {
    ($($kind:ident::$method:ident($($name:ident)?) => $check:ident;)*) => {
        $(impl<const JSON: bool> ser::$kind for Compound<JSON> {
            type Ok = ();
            type Error = Unfit;

            fn $method<T: Serialize + ?Sized>(&mut self, $($name: &'static str,)? value: &T) -> Checked {
                self.$check($($name,)? value)
            }

            fn end(self) -> Checked {
                Ok(())
            }
        })*
    };
}

compounds! {
    SerializeSeq::serialize_element() => item;
    SerializeTuple::serialize_element() => item;
    SerializeTupleStruct::serialize_field() => item;
    SerializeTupleVariant::serialize_field() => item;
    SerializeStruct::serialize_field(name) => field;
    SerializeStructVariant::serialize_field(name) => field;
}

impl<const JSON: bool> ser::SerializeMap for Compound<JSON> {
    type Ok = ();
    type Error = Unfit;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Checked {
        key.serialize(Check::<JSON> {
            is_key: true,
            ..self.inner
        })
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Checked {
        self.item(value)
    }

    fn serialize_entry<K: Serialize + ?Sized, V: Serialize + ?Sized>(&mut self, key: &K, value: &V) -> Checked {
        self.serialize_key(key)?;
        if !JSON {
            return self.item(value);
        }
        let checked = value.serialize(self.inner);
        checked.map_err(|unfit| unfit.within(format_args!("[{}]", serde_json::to_string(key).unwrap_or_default())))
    }

    fn end(self) -> Checked {
        Ok(())
    }
}
