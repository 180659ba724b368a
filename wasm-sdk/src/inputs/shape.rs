//! Describes the structure of an input type as a constant. The builders run at compile time, so a panic in one is a compile error.

use std::f64::consts::TAU;

/// The structure of an input's type, together with the attributes of the field that has that type.
#[derive(Debug, Clone, Copy)]
pub struct Shape {
    pub(super) kind: Kind,
    /// The bounds of a number or of a length.
    pub(super) min: Option<f64>,
    pub(super) max: Option<f64>,
    pub(super) is_optional: bool,
    pub(super) has_default: bool,
    pub(super) is_rounded: bool,
}

#[derive(Debug, Clone, Copy)]
pub enum Kind {
    Bool,
    Int,
    /// A fixed-point number, with this many steps per unit.
    Fixed(f64),
    /// An angle in radians, quantized to this many bits.
    Angle(u32),
    Float,
    Double,
    Text,
    Bytes,
    /// An enum without data. As a field, it is sent as the variant's name. As a whole input, it is an object with that name as its `type`.
    Enum(&'static [Variant]),
    Struct(&'static [Field]),
    Tagged(&'static [Variant]),
    List(&'static Shape),
    Set(&'static Shape),
    /// A map, with the shapes of its keys and its values.
    Map(&'static Shape, &'static Shape),
}

#[derive(Debug, Clone, Copy)]
pub struct Field {
    pub name: &'static str,
    pub shape: Shape,
}

#[derive(Debug, Clone, Copy)]
pub struct Variant {
    pub(super) name: &'static str,
    pub(super) fields: &'static [Field],
}

/// The limit on a number's magnitude in grid steps. Only below it do Rust and JavaScript both compute the step exactly.
const STEPS_LIMIT: f64 = (1 << 30) as f64;

impl Variant {
    pub const fn new(name: &'static str, shape: Shape) -> Variant {
        let (Kind::Struct(fields), false) = (shape.kind, shape.is_optional) else {
            panic!("a variant of an input has named fields, one struct with named fields, or nothing");
        };
        let mut position = 0;
        while position < fields.len() {
            assert!(
                !matches!(fields[position].name.as_bytes(), b"type"),
                "a variant of an input cannot have a field `type`, which has its name"
            );
            position += 1;
        }
        Variant { name, fields }
    }

    /// The variant's name as an integer, if it is one. Clients may then send that number as `type`, as with TypeScript's numeric enums.
    pub(super) fn number(&self) -> Option<i32> {
        self.name
            .parse()
            .ok()
            .filter(|number: &i32| number.to_string() == self.name)
    }
}

impl Shape {
    pub const fn of(kind: Kind) -> Shape {
        Shape {
            kind,
            min: None,
            max: None,
            is_optional: false,
            has_default: false,
            is_rounded: false,
        }
    }

    pub const fn fixed(self, scale: f64) -> Shape {
        assert!(
            scale >= 1e-12 && scale <= 1e12,
            "`fixed` is the number of steps in a unit, from 1e-12 to 1e12"
        );
        self.on_grid(Kind::Fixed(scale))
    }

    pub const fn angle(self, bits: f64) -> Shape {
        assert!(bits >= 2.0 && bits <= 16.0, "`angle` is a number of bits from 2 to 16");
        self.on_grid(Kind::Angle(bits as u32))
    }

    pub const fn bytes(self) -> Shape {
        assert!(
            matches!(
                self.kind,
                Kind::List(Shape {
                    kind: Kind::Int,
                    min: Some(0.0),
                    max: Some(255.0),
                    is_optional: false,
                    ..
                })
            ),
            "`bytes` is for `Vec<u8>`"
        );
        Shape {
            kind: Kind::Bytes,
            ..self
        }
    }

    pub const fn rounded(self) -> Shape {
        assert!(
            matches!(self.kind, Kind::Float | Kind::Fixed(_) | Kind::Angle(_)),
            "`rounded` is for `f32`, and for fields with `fixed` or `angle`"
        );
        Shape {
            is_rounded: true,
            ..self
        }
    }

    pub const fn min(self, min: f64) -> Shape {
        self.check_bound(min);
        Shape { min: Some(min), ..self }
    }

    pub const fn max(self, max: f64) -> Shape {
        self.check_bound(max);
        Shape { max: Some(max), ..self }
    }

    pub const fn with_default(self) -> Shape {
        Shape {
            has_default: true,
            ..self
        }
    }

    pub(super) const fn optional(self) -> Shape {
        Shape {
            is_optional: true,
            ..self
        }
    }

    /// Returns the variants of a match's input enum. Panics if this shape is not an enum.
    pub(super) const fn variants(&self) -> &'static [Variant] {
        match (self.kind, self.is_optional) {
            (Kind::Enum(variants) | Kind::Tagged(variants), false) => variants,
            _ => panic!("the inputs of a match are an enum with `#[derive(Input)]`"),
        }
    }

    /// Returns the least and the greatest value of a number.
    pub(super) fn range(&self) -> (f64, f64) {
        let (least, most) = match self.kind {
            Kind::Int => (i32::MIN.into(), i32::MAX.into()),
            Kind::Fixed(scale) => (f64::from(i32::MIN) / scale, f64::from(i32::MAX) / scale),
            Kind::Float => (f32::MIN.into(), f32::MAX.into()),
            _ => (f64::MIN, f64::MAX),
        };
        (self.min.unwrap_or(least).max(least), self.max.unwrap_or(most).min(most))
    }

    /// Returns a number's quantization grid: the number of steps, and the interval that they divide.
    pub(super) fn grid(&self) -> (Option<f64>, Option<f64>) {
        match self.kind {
            Kind::Fixed(scale) => (Some(scale), None),
            Kind::Angle(bits) => (Some(f64::from(1u32 << bits)), Some(TAU)),
            _ => (None, None),
        }
    }

    /// Validates a number, and returns the value that the match gets. Returns `None` if it does not fit this shape.
    pub(super) fn number(&self, value: f64) -> Option<f64> {
        let (least, most) = self.range();
        if matches!(self.kind, Kind::Int) {
            return (value.fract() == 0.0 && value >= least && value <= most).then_some(value);
        }
        // Many clients compute in 32 bits, and miss a bound by up to two of those steps.
        let is_near = |bound: &f64| (value - bound).abs() <= bound.abs().max(1.0) / f64::from(1 << 22);
        let missed = self.min.filter(|min| value < *min).or(self.max).filter(is_near);
        let value = [Some(value), missed]
            .into_iter()
            .flatten()
            .find(|value| (least..=most).contains(value))?;
        let (scale, unit) = self.grid();
        let (scale, unit) = (scale.unwrap_or(1.0), unit.unwrap_or(1.0));
        let steps = (value * scale / unit + 0.5).floor();
        let rounded = match self.kind {
            _ if !self.is_rounded || steps.abs() >= STEPS_LIMIT => return Some(value),
            Kind::Float => f64::from(value as f32),
            _ => steps * unit / scale,
        };
        // The sum turns -0 into 0.
        Some(rounded.max(least).min(most) + 0.0)
    }

    const fn on_grid(self, kind: Kind) -> Shape {
        assert!(
            matches!(self.kind, Kind::Float | Kind::Double),
            "a field takes one of `fixed` and `angle`, if it is an `f32` or an `f64`"
        );
        Shape { kind, ..self }
    }

    const fn check_bound(&self, bound: f64) {
        match self.kind {
            Kind::Bool | Kind::Enum(_) | Kind::Struct(_) | Kind::Tagged(_) => {
                panic!("`min` and `max` are for numbers, texts and collections")
            }
            Kind::Text | Kind::Bytes | Kind::List(_) | Kind::Set(_) | Kind::Map(..) => {
                assert!(bound == bound as u32 as f64, "the bound of a length is a whole number");
            }
            Kind::Int | Kind::Fixed(_) | Kind::Angle(_) | Kind::Float | Kind::Double => {
                assert!(bound.is_finite(), "a bound is a finite number");
            }
        }
        assert!(
            !matches!(self.min, Some(min) if bound < min) && !matches!(self.max, Some(max) if bound > max),
            "`min` and `max` lie within the field's type, and `min` is not above `max`"
        );
    }
}
