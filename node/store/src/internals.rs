//! Exposes internal functions to `tests/store`, which calls them directly to overlap transactions or to compare them with a model.

pub use crate::commits::apply as apply_commits;
pub use crate::images::write as write_image;
pub use crate::jobs::{Entry, insert};
pub use crate::personal::tables::TABLES;
pub use crate::relations::draft::SocialDraft;
pub use crate::relations::rows;
pub use crate::succession::take_over;
