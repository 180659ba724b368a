//! The row of a map that TypeScript's client turns into a `Set`.

use serde::{Deserialize, Serialize};

use super::packer::{At, Packer};
use super::parts::Part;
use super::shape::Shape;

/// Marks its key as a member of a set: a `BTreeMap<String, Member>` is what `t.set(t.text())` is in a script. A page gets a `Set` of the
/// keys, where a `BTreeSet` gives it an array.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member;

impl Part for Member {
    const SHAPE: Shape = Shape::Member;

    fn pack(&self, out: &mut Packer, _: At) {
        out.word(1);
    }
}
