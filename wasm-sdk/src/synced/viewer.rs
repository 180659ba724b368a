//! Defines `Viewer`, a row of the viewers table, which tells the node what a seat may see.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::packer::{At, Packer};
use super::parts::{Part, pack_field};
use super::shape::{Field, How, Shape};
use crate::types::Seat;

/// Each seat's groups and point of view, which determine what it sees. Use it as a top-level field of the state. Clients never get it.
pub type Viewers = BTreeMap<Seat, Viewer>;

/// The point of view of one seat. A seat without a row has no groups, and looks from its own row in a table with `near`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Viewer {
    /// The groups whose rows the seat sees, at most 64. Write an integer group in decimal, and an enum by its variant's name.
    pub groups: Vec<String>,
    /// The x coordinate of the position that the seat looks from.
    pub x: Option<f32>,
    /// The y coordinate of the position that the seat looks from.
    pub y: Option<f32>,
    /// Overrides the `near` radius of every table for this seat.
    pub radius: Option<f32>,
    /// Another seat whose view this one gets, its secrets included.
    pub follows: Option<Seat>,
    /// Shows every row to the seat.
    pub all: bool,
}

impl Viewer {
    /// Returns a viewer who is in one group.
    pub fn in_group(group: impl ToString) -> Self {
        Self {
            groups: vec![group.to_string()],
            ..Self::default()
        }
    }
}

const ROW: Shape = Shape::Struct(&[
    Field::new("x", &<Option<f32>>::SHAPE, How::PLAIN),
    Field::new("y", &<Option<f32>>::SHAPE, How::PLAIN),
    Field::new("radius", &<Option<f32>>::SHAPE, How::PLAIN),
    Field::new("follows", &<Option<Seat>>::SHAPE, How::PLAIN),
    Field::new("all", &<Option<bool>>::SHAPE, How::PLAIN),
    Field::new("groups", &<Vec<String>>::SHAPE, How::PLAIN),
]);

impl Part for Viewer {
    const SHAPE: Shape = Shape::Viewer(&ROW);

    fn pack(&self, out: &mut Packer, at: At) {
        let at = pack_field(&self.x, out, at, const { ROW.plan(0) });
        let at = pack_field(&self.y, out, at, const { ROW.plan(1) });
        let at = pack_field(&self.radius, out, at, const { ROW.plan(2) });
        let at = pack_field(&self.follows, out, at, const { ROW.plan(3) });
        let at = pack_field(&Some(self.all), out, at, const { ROW.plan(4) });
        pack_field(&self.groups, out, at, const { ROW.plan(5) });
    }
}
