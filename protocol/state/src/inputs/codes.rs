//! Encodes and decodes the numbers in a packed input frame, as deltas from the previous values that both ends keep.

use super::{InputSchema, NUMBER_LIMIT};
use crate::bits::{Damaged, Reader, Writer};

/// The tag of a number encoded as an `f32`. Tag 0 means a multiple of the field's grid, and tags 1 to 5 that many decimal places.
const FLOAT: u64 = 6;
const DOUBLE: u64 = 7;
const DECIMALS: [f64; FLOAT as usize] = [1.0, 1e1, 1e2, 1e3, 1e4, 1e5];

/// The limit on a number's magnitude in grid steps. It keeps the difference of two such numbers within 32 bits.
const STEPS_LIMIT: f64 = (1 << 30) as f64;

/// A grid of evenly spaced numbers for quantizing values, with `scale` steps per `unit`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Grid {
    pub(super) scale: f64,
    pub(super) unit: f64,
}

/// The last values sent in a channel's packed input frames. The next frame is delta-encoded against them.
#[derive(Debug, Default)]
pub(super) struct Previous {
    pub(super) received: u64,
    pub(super) n: u64,
    pub(super) seen_ms: u64,
    /// The last value of each field, indexed by input type and then by the field's slot.
    pub(super) values: Vec<Vec<f64>>,
}

impl Previous {
    pub(super) fn new(schema: &InputSchema) -> Self {
        Self {
            values: schema.types.iter().map(|of_type| vec![0.0; of_type.slots]).collect(),
            ..Self::default()
        }
    }
}

impl Grid {
    /// Rounds `value` to the nearest grid step. Returns `None` if the step count would reach `STEPS_LIMIT`.
    pub(super) fn steps(self, value: f64) -> Option<i32> {
        let steps = (value * self.scale / self.unit + 0.5).floor();
        (steps.abs() < STEPS_LIMIT).then_some(steps as i32)
    }

    pub(super) fn value(self, steps: i32) -> f64 {
        f64::from(steps) * self.unit / self.scale
    }

    fn of_form(self, form: u64) -> Self {
        let scale = DECIMALS[form as usize];
        if form == 0 { self } else { Self { scale, unit: 1.0 } }
    }
}

pub(super) fn write_counter(out: &mut Writer, value: u64, last: &mut u64) {
    match value.checked_sub(std::mem::replace(last, value)) {
        Some(1) => out.bit(false),
        Some(more @ 0..64) => out.put(more << 2 | 1, 8),
        _ => {
            out.put(3, 2);
            out.varint(value);
        }
    }
}

pub(super) fn read_counter(bits: &mut Reader<'_>, last: &mut u64) -> Result<u64, Damaged> {
    *last = match bits.bit()? {
        false => *last + 1,
        true if bits.bit()? => bits.varint()?,
        true => *last + bits.take(6)?,
    };
    (*last < 1 << 53)
        .then_some(*last)
        .ok_or(Damaged("a counter is too large"))
}

/// Writes a number in the first encoding that represents it exactly: grid steps, decimal places, `f32` or `f64`.
pub(super) fn write_value(out: &mut Writer, grid: Grid, value: f64, last: f64) {
    for form in 0..FLOAT {
        let grid = grid.of_form(form);
        if let Some(steps) = grid.steps(value)
            && grid.value(steps).to_bits() == value.to_bits()
        {
            out.put(form, 3);
            return out.number(steps - grid.steps(last).unwrap_or(0));
        }
    }
    if f64::from(value as f32) == value {
        out.put(FLOAT, 3);
        out.put((value as f32).to_bits().into(), 32);
    } else {
        out.put(DOUBLE, 3);
        out.copy(&value.to_le_bytes(), 0..64);
    }
}

pub(super) fn read_value(bits: &mut Reader<'_>, grid: Grid, last: f64) -> Result<f64, Damaged> {
    let value = match bits.take(3)? {
        FLOAT => f32::from_bits(bits.take(32)? as u32).into(),
        DOUBLE => f64::from_bits(bits.take(32)? | bits.take(32)? << 32),
        form => {
            let grid = grid.of_form(form);
            grid.value(grid.steps(last).unwrap_or(0).wrapping_add(bits.number()?))
        }
    };
    (value.abs() < NUMBER_LIMIT)
        .then_some(value)
        .ok_or(Damaged("a number is too large"))
}
