//! Defines `Member`, the value type that makes a synced map appear as a `Set` in the TypeScript client.

use serde::{Deserialize, Serialize};

use super::packer::{At, Packer};
use super::parts::Part;
use super::shape::Shape;

/// The value type that makes a synced map a set of its keys. A `BTreeMap<String, Member>` corresponds to `t.set(t.text())` in a script. The
/// web client gets a `Set` of the keys, whereas a `BTreeSet` gives it an array.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member;

impl Part for Member {
    const SHAPE: Shape = Shape::Member;

    fn pack(&self, out: &mut Packer, _: At) {
        out.word(1);
    }
}
