//! The memory layout of the engine's values and structures. `wasm-sdk/typescript/engine/compiled.h` asserts the same offsets.
//!
//! Values are NaN-boxed in 64 bits: a tag in the upper half, and a number or an address in the lower half. An upper half that is not a
//! known tag belongs to a float, and a value that is not a float reads as NaN.

pub(crate) mod tag {
    /// The lowest tag. Values with a tag from this one to [`OBJECT`] are reference-counted.
    pub(crate) const FIRST: i32 = -9;
    pub(crate) const BIGINT: i32 = -9;
    pub(crate) const SYMBOL: i32 = -8;
    pub(crate) const STRING: i32 = -7;
    pub(crate) const ROPE: i32 = -6;
    pub(crate) const BYTECODE: i32 = -2;
    pub(crate) const OBJECT: i32 = -1;
    pub(crate) const INT: i32 = 0;
    pub(crate) const BOOL: i32 = 1;
    pub(crate) const NULL: i32 = 2;
    pub(crate) const UNDEFINED: i32 = 3;
    pub(crate) const UNINITIALIZED: i32 = 4;
    pub(crate) const CATCH: i32 = 5;
    pub(crate) const EXCEPTION: i32 = 6;
    pub(crate) const SHORT_BIGINT: i32 = 7;
    pub(crate) const FLOAT: i32 = 8;
}

/// Adding this to a NaN-boxed value gives the bits of the float that it holds.
pub(crate) const FLOAT_ADDEND: u64 = ((0x7ff8_0000 - tag::FIRST + 1) as u64) << 32;

pub(crate) const NULL: u64 = value(tag::NULL, 0);
pub(crate) const UNDEFINED: u64 = value(tag::UNDEFINED, 0);
pub(crate) const UNINITIALIZED: u64 = value(tag::UNINITIALIZED, 0);

pub(crate) const fn value(tag: i32, payload: u32) -> u64 {
    (tag as u64) << 32 | payload as u64
}

pub(crate) const fn float(number: f64) -> u64 {
    number.to_bits().wrapping_sub(FLOAT_ADDEND)
}

/// Boxes a number as an engine value. A 32-bit integer gets the `INT` tag, and any other number is stored as a float.
pub(crate) fn number(number: f64) -> u64 {
    let is_whole = f64::from(number as i32).to_bits() == number.to_bits();
    if is_whole {
        value(tag::INT, number as i32 as u32)
    } else {
        float(number)
    }
}

pub(crate) const fn tag_of(value: u64) -> i32 {
    (value >> 32) as i32
}

pub(crate) fn is_counted(value: u64) -> bool {
    (tag::FIRST..0).contains(&tag_of(value))
}

pub(crate) fn is_bigint(value: u64) -> bool {
    matches!(tag_of(value), tag::BIGINT | tag::SHORT_BIGINT)
}

/// Unboxes a number. `None` if the value is not a number, or is NaN.
pub(crate) fn number_of(value: u64) -> Option<f64> {
    match tag_of(value) {
        tag::INT => Some(f64::from(value as i32)),
        tag::FIRST..tag::FLOAT => None,
        _ => Some(f64::from_bits(value.wrapping_add(FLOAT_ADDEND))).filter(|number| !number.is_nan()),
    }
}

/// How many bytes before a reference-counted value its count is stored.
pub(crate) const COUNT_BEFORE: i32 = 4;

pub(crate) mod frame {
    pub(crate) const CALLER: u32 = 0;
    pub(crate) const FUNCTION: u32 = 8;
    pub(crate) const PC: u32 = 28;
    /// The frame offset of two flag bytes: whether the function is in strict mode, and whether it was called with `new`.
    pub(crate) const MODE: u32 = 36;
    pub(crate) const THIS: u32 = 48;
    pub(crate) const NEW_TARGET: u32 = 56;
    pub(crate) const ARGUMENTS: u32 = 64;
    pub(crate) const CHECKPOINT: u32 = 72;
    pub(crate) const RESULT: u32 = 72;
    pub(crate) const VALUES: u32 = 80;
}

pub(crate) mod object {
    pub(crate) const FLAGS: u32 = 8;
    /// The bit in an object's flags which means that a write to the object must go through a helper (`engine/resting.c`).
    pub(crate) const IS_RESTING: u32 = 1 << 7;
    pub(crate) const CLASS: u32 = 10;
    pub(crate) const SHAPE: u32 = 12;
    pub(crate) const PROPERTIES: u32 = 16;
    pub(crate) const BYTECODE: u32 = 24;
    pub(crate) const REFERENCES: u32 = 28;
    pub(crate) const ELEMENTS: u32 = 28;
    pub(crate) const COUNT: u32 = 32;
}

pub(crate) mod class {
    pub(crate) const ARRAY: i32 = 2;
    pub(crate) const BUILT_IN: i32 = 12;
    pub(crate) const FUNCTION: i32 = 13;
}

pub(crate) mod bytecode {
    /// The offset, in the bytecode's header, of the function's number in the compiled module. Numbers start at 1.
    pub(crate) const COMPILED: u32 = 8;
    pub(crate) const ENTRIES: u32 = 12;
}

pub(crate) const SHAPE_ID: u32 = 8;
pub(crate) const SHAPE_COUNT: u32 = 28;

pub(crate) mod array_loops {
    pub(crate) const EPOCH: u32 = 0;
    pub(crate) const SHAPE: u32 = 4;
    /// The offset of the addresses of the two methods that array iteration relies on. `METHODS` is the offset of their required values.
    pub(crate) const PLACES: u32 = 8;
    pub(crate) const METHODS: u32 = 16;
}

/// The offset, in a closure's reference to an outer variable, of the pointer to the variable's value.
pub(crate) const REFERENCE_VALUE: u32 = 12;

/// The kinds of inline cache, as defined in `wasm-sdk/typescript/engine/caches.h`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cache {
    /// The cache of a field read: a shape id and an offset.
    Field,
    /// The cache of a method lookup: a shape id, an epoch, a mask and an offset.
    Method,
    /// The cache of a global: an epoch and an address.
    Global,
    /// The cache of a write to an existing, writable property: a shape id and an offset.
    ExistingPlace,
    /// The cache of a field assignment, which may add the field. This cache and `NewPlace` begin with the same layout as [`Cache::Field`].
    Place,
    NewPlace,
    /// The cache of an object literal's shape.
    Literal,
}

impl Cache {
    pub(crate) fn bytes(self) -> u32 {
        match self {
            Self::Field | Self::ExistingPlace | Self::Global => 8,
            Self::Literal => 4,
            Self::Method => 16,
            Self::Place | Self::NewPlace => 20,
        }
    }
}
