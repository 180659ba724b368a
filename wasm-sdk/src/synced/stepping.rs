//! Implements [`Synced::step`](super::Synced::step). It rounds a row to the values that the client has, applies the input, and rounds the
//! numbers that changed. The other numbers get their exact values back.

use super::losses::{self, Losses, When};
use super::packer::RowKey;
use super::parts::Part;
use super::shape::Form;

/// Where a value is in the row.
#[derive(Debug, Clone, Copy)]
pub struct Spot<'a> {
    pub(super) form: Form,
    name: &'static str,
    above: Option<&'a Spot<'a>>,
    /// A hash of the value's path within the row, including the keys of collections.
    id: u64,
    /// A hash of the value's path without the keys of collections, which identifies the field.
    pub(super) field: u64,
}

impl Spot<'_> {
    /// Returns the location of a field of this struct, or of a member of this tuple.
    #[inline]
    pub fn field(&self, name: &'static str, position: usize, form: Form) -> Spot<'_> {
        Spot {
            form,
            name,
            above: Some(self),
            id: mixed(self.id, position as u64),
            field: mixed(self.field, position as u64),
        }
    }

    /// Returns the location of an item of this collection.
    #[inline]
    pub(super) fn item(&self, key: RowKey<'_>) -> Self {
        let id = match key {
            RowKey::Word(word) => mixed(self.id, word.into()),
            RowKey::Text(text) => text.bytes().fold(self.id, |id, byte| mixed(id, byte.into())),
            RowKey::None | RowKey::Unfit => self.id,
        };
        Spot { id, ..*self }
    }

    /// Returns the value's path as field names joined by dots.
    pub(super) fn path(&self) -> String {
        let above = self.above.map(Spot::path).unwrap_or_default();
        format!("{above}.{}", self.name).trim_matches('.').to_owned()
    }
}

#[inline]
pub(super) fn mixed(hash: u64, more: u64) -> u64 {
    (hash.rotate_left(23) ^ more ^ 0x5555).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

/// A number's exact and rounded values from before the step applied its input.
#[derive(Debug, Clone, Copy)]
struct Held {
    id: u64,
    exact: f64,
    rounded: f64,
}

/// Visits the numbers of a row, once before the input and once after it.
#[derive(Debug)]
pub struct Rounder<'a> {
    held: Vec<Held>,
    /// The index in `held` of the next number to visit. `None` once a collection has changed; `held` is then sorted and searched by id.
    next: Option<usize>,
    /// The tracker of rounding losses. It is `None` in the pass before the input is applied.
    losses: Option<&'a mut Losses>,
}

pub(super) fn step<T: Part + ?Sized, R>(row: &mut T, drive: impl FnOnce(&mut T) -> R) -> R {
    let root = Spot {
        form: Form::Plain,
        name: "",
        above: None,
        id: 0,
        // No address: in a test that would differ from run to run, and so would the warnings.
        field: mixed(std::any::type_name::<T>().len() as u64, size_of_val(row) as u64),
    };
    let mut before = Rounder {
        held: Vec::with_capacity(8),
        next: Some(0),
        losses: None,
    };
    row.round(&mut before, &root);
    let result = drive(row);
    losses::of_next_step(|losses| {
        let mut after = Rounder {
            held: before.held,
            next: Some(0),
            losses: Some(losses),
        };
        row.round(&mut after, &root);
    });
    result
}

impl Rounder<'_> {
    /// Returns the value to store in a numeric field, given its current `value` and the `rounded` value that clients get.
    pub(super) fn number(&mut self, spot: &Spot<'_>, value: f64, rounded: f64) -> f64 {
        let value = if value.is_finite() { value } else { rounded };
        let held = if self.losses.is_some() {
            self.find(spot.id)
        } else {
            None
        };
        let Some(losses) = &mut self.losses else {
            let (id, exact) = (spot.id, value);
            self.held.push(Held { id, exact, rounded });
            return rounded;
        };
        let Some(held) = held else { return rounded };
        if rounded == held.rounded {
            if value != rounded {
                losses.lose(spot, When::Within, value, rounded);
            }
            return held.exact;
        }
        if held.exact != held.rounded {
            losses.lose(spot, When::Between, held.exact, held.rounded);
        }
        losses.arrive(spot, value);
        rounded
    }

    fn find(&mut self, id: u64) -> Option<Held> {
        if let Some(next) = self.next.take() {
            if let Some(held) = self.held.get(next).filter(|held| held.id == id) {
                self.next = Some(next + 1);
                return Some(*held);
            }
            self.held.sort_unstable_by_key(|held| held.id);
        }
        let at = self.held.binary_search_by_key(&id, |held| held.id).ok()?;
        Some(self.held[at])
    }
}
