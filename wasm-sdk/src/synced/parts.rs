//! The types that a synced state is made of: how each is packed, and rounded as clients get it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::f64::consts::TAU;
use std::iter;

use super::packer::{At, Packer, RowKey};
use super::shape::{Form, KeyKind, MEMBERS, Plan, Shape, Size};
use super::stepping::{Rounder, Spot};
use crate::types::Seat;

/// A type that can be a field of synced state. Only `#[derive(Synced)]` implements it outside of the SDK.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be part of the synced state",
    label = "not a synced type",
    note = "put `#[derive(Synced)]` on a type of your own, or `#[sync(skip)]` on a field that stays on the server",
    note = "a map must be a `BTreeMap`, because its order is the same in every run"
)]
pub trait Part {
    #[doc(hidden)]
    const SHAPE: Shape;

    #[doc(hidden)]
    fn pack(&self, out: &mut Packer, at: At);

    #[doc(hidden)]
    fn round(&mut self, _rounder: &mut Rounder<'_>, _spot: &Spot<'_>) {}

    /// Returns the value as a byte. Only meaningful for a type whose shape is `Shape::Byte`.
    #[doc(hidden)]
    fn byte(&self) -> u8 {
        0
    }
}

/// A key of a synced map: a [`Seat`], an integer or text. `#[derive(Synced)]` also implements it for a struct that wraps one of these, and
/// for an enum, which clients get as text.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be the key of a synced map",
    note = "a key is a `Seat`, an integer, a `String`, or an enum with `#[derive(Synced)]`"
)]
pub trait Key {
    #[doc(hidden)]
    const KIND: KeyKind;

    #[doc(hidden)]
    fn key(&self) -> RowKey<'_>;
}

/// Packs a struct's field, and returns the schema position of the next field.
#[inline(always)]
pub fn pack_field<T: Part + ?Sized>(value: &T, out: &mut Packer, at: At, plan: Plan) -> At {
    let at = At { form: plan.form, ..at };
    if plan.is_wrapped {
        out.table(at, iter::once((RowKey::None, value)), T::pack);
    } else {
        value.pack(out, at);
    }
    at.after(plan.size)
}

impl Part for bool {
    const SHAPE: Shape = Shape::Bool;

    #[inline(always)]
    fn pack(&self, out: &mut Packer, _: At) {
        out.word(u32::from(*self));
    }
}

impl Part for u8 {
    const SHAPE: Shape = Shape::Byte;

    #[inline(always)]
    fn pack(&self, out: &mut Packer, _: At) {
        out.word(u32::from(*self));
    }

    #[inline(always)]
    fn byte(&self) -> u8 {
        *self
    }
}

macro_rules! narrow {
    ($($int:ty),*) => {$(
        impl Part for $int {
            const SHAPE: Shape = Shape::Int;

            #[inline(always)]
            fn pack(&self, out: &mut Packer, at: At) {
                let word = fit(*self).unwrap_or_else(|| {
                    out.lose(at, "does not fit a signed integer of 32 bits, unlike an i64 or u64");
                    0
                });
                out.word(word.cast_unsigned());
            }
        }
    )*};
}

narrow!(i8, i16, u16, i32, u32, isize, usize);

#[inline(always)]
fn fit(value: impl TryInto<i32>) -> Option<i32> {
    value.try_into().ok()
}

macro_rules! wide {
    ($($int:ty),*) => {$(
        impl Part for $int {
            const SHAPE: Shape = Shape::Wide;

            #[inline]
            fn pack(&self, out: &mut Packer, at: At) {
                const EXACT_MAX: f64 = ((1u64 << 53) - 1) as f64;
                let value = *self as f64;
                if value.abs() > EXACT_MAX {
                    out.lose(at, "has more than 53 bits, so it must be sent as text");
                }
                out.double(value.clamp(-EXACT_MAX, EXACT_MAX));
            }
        }
    )*};
}

wide!(i64, u64, i128, u128);

impl Part for Seat {
    const SHAPE: Shape = Shape::Int;

    #[inline(always)]
    fn pack(&self, out: &mut Packer, at: At) {
        self.0.pack(out, at);
    }
}

macro_rules! real {
    ($real:ty, $shape:expr, |$value:ident, $out:ident| $plain:expr) => {
        impl Part for $real {
            const SHAPE: Shape = $shape;

            #[inline(always)]
            fn pack(&self, $out: &mut Packer, at: At) {
                let mut $value = *self;
                if !$value.is_finite() {
                    $out.lose(at, "is NaN or infinite");
                    $value = 0.0;
                }
                match at.form {
                    Form::Fixed(scale) => {
                        let steps = steps(f64::from($value), scale);
                        if !(f64::from(i32::MIN)..=f64::from(i32::MAX)).contains(&steps) {
                            $out.lose(at, "is too large for its `fixed`");
                        }
                        $out.word((steps as i32).cast_unsigned());
                    }
                    Form::Angle(bits) => $out.word(turns(f64::from($value), bits)),
                    Form::Plain | Form::Bytes => $plain,
                }
            }

            fn round(&mut self, rounder: &mut Rounder<'_>, spot: &Spot<'_>) {
                let value = f64::from(*self);
                let is_beyond = |scale| !(f64::from(i32::MIN)..=f64::from(i32::MAX)).contains(&steps(value, scale));
                // What the field cannot hold stays, so that the next sync reports it.
                let rounded = match spot.form {
                    _ if !value.is_finite() => value,
                    Form::Fixed(scale) if is_beyond(scale) => value,
                    Form::Fixed(scale) => f64::from(steps(value, scale) as i32) / scale,
                    Form::Angle(bits) => f64::from(turns(value, bits)) * (TAU / f64::from(1u32 << bits)),
                    Form::Plain | Form::Bytes => value,
                } as $real;
                *self = rounder.number(spot, f64::from(*self), f64::from(rounded)) as $real;
            }
        }
    };
}

real!(f32, Shape::Float, |value, out| out.word(value.to_bits()));
real!(f64, Shape::Double, |value, out| out.double(value));

#[inline(always)]
fn steps(value: f64, scale: f64) -> f64 {
    (value * scale + 0.5).floor()
}

#[inline(always)]
fn turns(radians: f64, bits: u32) -> u32 {
    steps(radians, f64::from(1u32 << bits) / TAU) as i64 as u32 & ((1 << bits) - 1)
}

impl Part for String {
    const SHAPE: Shape = Shape::Text;

    fn pack(&self, out: &mut Packer, at: At) {
        out.text(at, self);
    }
}

impl Part for &str {
    const SHAPE: Shape = Shape::Text;

    fn pack(&self, out: &mut Packer, at: At) {
        out.text(at, self);
    }
}

impl Part for char {
    const SHAPE: Shape = Shape::Text;

    fn pack(&self, out: &mut Packer, at: At) {
        out.text(at, self.encode_utf8(&mut [0; 4]));
    }
}

impl<T: Part> Part for Box<T> {
    const SHAPE: Shape = T::SHAPE;

    #[inline]
    fn pack(&self, out: &mut Packer, at: At) {
        T::pack(self, out, at);
    }

    fn round(&mut self, rounder: &mut Rounder<'_>, spot: &Spot<'_>) {
        T::round(self, rounder, spot);
    }

    fn byte(&self) -> u8 {
        T::byte(self)
    }
}

impl<T: Part> Part for Option<T> {
    const SHAPE: Shape = Shape::Optional(&T::SHAPE);

    #[inline]
    fn pack(&self, out: &mut Packer, at: At) {
        if !T::SHAPE.is_value(at.form) {
            return out.table(at, self.iter().map(|row| (RowKey::None, row)), T::pack);
        }
        out.word(u32::from(self.is_some()));
        match (self, T::SHAPE, at.form) {
            (Some(value), ..) => value.pack(out, at),
            (None, Shape::Wide | Shape::Double, Form::Plain) => out.double(0.0),
            (None, ..) => out.word(0),
        }
    }

    fn round(&mut self, rounder: &mut Rounder<'_>, spot: &Spot<'_>) {
        self.iter_mut().for_each(|value| value.round(rounder, spot));
    }
}

#[inline]
fn pack_list<'a, T: Part + 'a>(items: impl ExactSizeIterator<Item = &'a T>, out: &mut Packer, at: At) {
    if let (Shape::Byte, Form::Bytes) = (T::SHAPE, at.form) {
        out.room(at, items.len())
            .iter_mut()
            .zip(items)
            .for_each(|(to, from)| *to = from.byte());
    } else if items.len() > 0 {
        out.table(at, (0..).map(RowKey::Word).zip(items), T::pack);
    }
}

macro_rules! list {
    ($([$($parameters:tt)*] $list:ty),*) => {$(
        impl<T: Part, $($parameters)*> Part for $list {
            const SHAPE: Shape = Shape::List(&T::SHAPE);

            fn pack(&self, out: &mut Packer, at: At) {
                pack_list(self.iter(), out, at);
            }

            fn round(&mut self, rounder: &mut Rounder<'_>, spot: &Spot<'_>) {
                (0..).zip(self).for_each(|(index, item)| item.round(rounder, &spot.item(RowKey::Word(index))));
            }
        }
    )*};
}

list!([] Vec<T>, [] VecDeque<T>, [const N: usize] [T; N]);

impl<T: Part> Part for BTreeSet<T> {
    const SHAPE: Shape = Shape::List(&T::SHAPE);

    fn pack(&self, out: &mut Packer, at: At) {
        pack_list(self.iter(), out, at);
    }
}

impl<K: Key, T: Part> Part for BTreeMap<K, T> {
    const SHAPE: Shape = Shape::Map(K::KIND, &T::SHAPE);

    fn pack(&self, out: &mut Packer, at: At) {
        out.table(at, self.iter().map(|(key, row)| (key.key(), row)), T::pack);
    }

    fn round(&mut self, rounder: &mut Rounder<'_>, spot: &Spot<'_>) {
        self.iter_mut()
            .for_each(|(key, row)| row.round(rounder, &spot.item(key.key())));
    }
}

#[inline(always)]
fn size_of<T: Part>(form: Form) -> Size {
    match form {
        Form::Bytes => const { T::SHAPE.size(Form::Bytes) },
        Form::Plain | Form::Fixed(_) | Form::Angle(_) => const { T::SHAPE.size(Form::Plain) },
    }
}

macro_rules! tuple {
    ($($member:ident $position:tt),*) => {
        impl<$($member: Part),*> Part for ($($member,)*) {
            const SHAPE: Shape = Shape::Tuple(&[$(&$member::SHAPE),*]);

            #[inline]
            fn pack(&self, out: &mut Packer, at: At) {
                $(
                    self.$position.pack(out, at);
                    let at = at.after(size_of::<$member>(at.form));
                )*
                let _ = at;
            }

            fn round(&mut self, rounder: &mut Rounder<'_>, spot: &Spot<'_>) {
                $(self.$position.round(rounder, &spot.field(MEMBERS[$position], $position, spot.form));)*
            }
        }
    };
}

tuple!(A 0, B 1);
tuple!(A 0, B 1, C 2);
tuple!(A 0, B 1, C 2, D 3);

macro_rules! int_key {
    ($($int:ty),*) => {$(
        impl Key for $int {
            const KIND: KeyKind = KeyKind::Int;

            #[inline(always)]
            fn key(&self) -> RowKey<'_> {
                fit(*self).map_or(RowKey::Unfit, |key| RowKey::Word(key.cast_unsigned()))
            }
        }
    )*};
}

int_key!(i8, u8, i16, u16, i32, u32, i64, u64, i128, u128, isize, usize);

impl Key for Seat {
    const KIND: KeyKind = KeyKind::Seat;

    #[inline(always)]
    fn key(&self) -> RowKey<'_> {
        self.0.key()
    }
}

impl Key for str {
    const KIND: KeyKind = KeyKind::Text;

    fn key(&self) -> RowKey<'_> {
        RowKey::Text(self)
    }
}

impl Key for String {
    const KIND: KeyKind = KeyKind::Text;

    fn key(&self) -> RowKey<'_> {
        RowKey::Text(self)
    }
}

impl<K: Key + ?Sized> Key for &K {
    const KIND: KeyKind = K::KIND;

    fn key(&self) -> RowKey<'_> {
        K::key(self)
    }
}
