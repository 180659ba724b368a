//! Implements `Input` for the basic types: how each is built from a value that has been validated against its shape.

use std::collections::{BTreeMap, BTreeSet};

use super::shape::{Kind, Shape};
use crate::types::Seat;

/// A type that clients send. Derive it, as the [module](crate::inputs) shows.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be part of an input",
    label = "not a type of input",
    note = "put `#[derive(Input)]` on a type of your own; a map must be a `BTreeMap`, and a set a `BTreeSet`"
)]
pub trait Input: Sized + 'static {
    #[doc(hidden)]
    const SHAPE: Shape;

    #[doc(hidden)]
    fn of_checked(value: Checked) -> Self;
}

/// A value from an input that has been validated against its shape.
#[derive(Debug)]
pub enum Checked {
    /// The field was absent. It gets its default, if it has one.
    Missing,
    Null,
    /// A number, or a boolean as 0 or 1.
    Number(f64),
    Text(String),
    /// The fields of a struct, the items of a list, or a map's alternating keys and values.
    Parts(Vec<Checked>),
    /// An enum variant: its index, and its fields.
    Variant(usize, Vec<Checked>),
}

/// The fields of a struct that have not been taken yet.
pub struct Fields(std::vec::IntoIter<Checked>);

impl Checked {
    pub fn fields(self) -> Fields {
        Fields(self.parts())
    }

    /// Returns the position of a variant, and its fields as a struct.
    pub fn variant(self) -> (usize, Checked) {
        match self {
            Self::Variant(position, fields) => (position, Self::Parts(fields)),
            _ => unreachable!("the value fits an enum"),
        }
    }

    fn parts(self) -> std::vec::IntoIter<Checked> {
        match self {
            Self::Parts(parts) => parts.into_iter(),
            _ => unreachable!("the value fits a struct or a collection"),
        }
    }

    fn number(self) -> f64 {
        match self {
            Self::Number(number) => number,
            _ => unreachable!("the value fits a number"),
        }
    }
}

impl Fields {
    pub fn take<T: Input>(&mut self) -> T {
        T::of_checked(self.0.next().unwrap_or(Checked::Missing))
    }

    pub fn take_or<T: Input>(&mut self, default: impl FnOnce() -> T) -> T {
        match self.0.next() {
            None | Some(Checked::Missing) => default(),
            Some(value) => T::of_checked(value),
        }
    }
}

macro_rules! input {
    ($of:ty, $shape:expr, |$value:ident| $taken:expr) => {
        impl Input for $of {
            const SHAPE: Shape = $shape;

            fn of_checked($value: Checked) -> Self {
                $taken
            }
        }
    };
}

macro_rules! whole {
    ($($int:ty),*) => {$(
        input!($int, Shape::of(Kind::Int).min(<$int>::MIN as f64).max(<$int>::MAX as f64), |value| value.number() as $int);
    )*};
}

whole!(i8, u8, i16, u16, i32, u32, i64, u64, isize, usize);
input!(Seat, u32::SHAPE, |value| Seat(u32::of_checked(value)));
input!(bool, Shape::of(Kind::Bool), |value| value.number() != 0.0);
input!(f64, Shape::of(Kind::Double), |value| value.number());
// An angle has no bounds, and must not become infinite.
input!(f32, Shape::of(Kind::Float), |value| (value.number() as f32)
    .clamp(f32::MIN, f32::MAX));
input!(String, Shape::of(Kind::Text), |value| match value {
    Checked::Text(text) => text,
    _ => unreachable!("the value fits a text"),
});

impl<T: Input> Input for Option<T> {
    const SHAPE: Shape = T::SHAPE.optional();

    fn of_checked(value: Checked) -> Self {
        (!matches!(value, Checked::Missing | Checked::Null)).then(|| T::of_checked(value))
    }
}

impl<T: Input> Input for Vec<T> {
    const SHAPE: Shape = Shape::of(Kind::List(&T::SHAPE));

    fn of_checked(value: Checked) -> Self {
        value.parts().map(T::of_checked).collect()
    }
}

impl<T: Input + Ord> Input for BTreeSet<T> {
    const SHAPE: Shape = {
        assert!(
            matches!(T::SHAPE.kind, Kind::Int | Kind::Text | Kind::Enum(_)) && !T::SHAPE.is_optional,
            "the members of a set are integers, texts, or of an enum without data"
        );
        Shape::of(Kind::Set(&T::SHAPE))
    };

    fn of_checked(value: Checked) -> Self {
        value.parts().map(T::of_checked).collect()
    }
}

impl<K: Input + Ord, T: Input> Input for BTreeMap<K, T> {
    const SHAPE: Shape = {
        assert!(
            matches!(K::SHAPE.kind, Kind::Int | Kind::Text) && !K::SHAPE.is_optional,
            "the keys of a map are integers, seats or texts"
        );
        Shape::of(Kind::Map(&K::SHAPE, &T::SHAPE))
    };

    fn of_checked(value: Checked) -> Self {
        let mut parts = value.parts();
        std::iter::from_fn(|| Some((K::of_checked(parts.next()?), T::of_checked(parts.next()?)))).collect()
    }
}
