//! A snapshot that follows another carries only the pages that its backup lacks. Most of a script's memory stays as it is.
//!
//! Pure. Invariant: the backup puts together the very bytes that the owner encoded, or nothing: they have a checksum. A snapshot that
//! cannot be put together counts as lost, and the one after a lost one is whole.

#![deny(clippy::disallowed_methods)]

use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use rookery_protocol::NodeLife;
use rookery_protocol::peer::replication::{ImagePart, ImageParts};
use xxhash_rust::xxh3::xxh3_64;

/// The largest image that is put together: no message between nodes is larger.
const IMAGE_BYTES_MAX: usize = 1 << 30;

/// Where each page begins in an encoded image, by the hash of its bytes. It is set when the image is encoded, on another thread.
type Places = Arc<OnceLock<HashMap<u64, usize>>>;

/// The last snapshot that an owner has sent to its backup.
#[derive(Debug)]
pub(super) struct LastSnapshot {
    to: NodeLife,
    at: u64,
    is_acknowledged: bool,
    places: Places,
}

/// The memory pages of the last snapshot that a backup got, so that the next one can leave out those that are unchanged.
#[derive(Debug, Default)]
pub struct KnownPages {
    earlier: Option<Places>,
    own: Places,
}

impl LastSnapshot {
    /// Notes that a snapshot of this place is sent. It builds on the `last` one if this node has acknowledged that.
    pub(super) fn follow(last: Option<Self>, to: &NodeLife, at: u64) -> (Self, KnownPages) {
        let earlier = last.filter(|last| last.is_acknowledged && last.to == *to);
        let known = KnownPages {
            earlier: earlier.map(|earlier| earlier.places),
            own: Places::default(),
        };
        let next = Self {
            to: to.clone(),
            at,
            is_acknowledged: false,
            places: Arc::clone(&known.own),
        };
        (next, known)
    }

    /// A node says that it has the snapshot of this place.
    pub(super) fn acknowledged(&mut self, from: &NodeLife, at: u64) {
        self.is_acknowledged |= at == self.at && *from == self.to;
    }
}

impl KnownPages {
    /// Cuts an encoded image, in which `pages` lie in this order, into what the backup has and what it lacks. None if it must get all.
    pub fn cut(self, image: &[u8], pages: &[Range<usize>]) -> Option<ImageParts> {
        let hashes: Vec<u64> = pages.iter().map(|page| xxh3_64(&image[page.clone()])).collect();
        let starts = pages.iter().map(|page| page.start);
        self.own.get_or_init(|| hashes.iter().copied().zip(starts).collect());
        let earlier = self.earlier.as_ref()?.get()?;
        let (mut parts, mut done) = (Vec::<ImagePart>::new(), 0);
        for (page, hash) in pages.iter().zip(&hashes) {
            let Some(&from) = earlier.get(hash) else { continue };
            match parts.last_mut() {
                Some(last) if done == page.start && last.from + last.len == from as u64 => {
                    last.len += page.len() as u64
                }
                Some(_) | None => parts.push(part(&image[done..page.start], from, page.len())),
            }
            done = page.end;
        }
        parts.push(part(&image[done..], 0, 0));
        let checksum = xxh3_64(image);
        Some(ImageParts { parts, checksum })
    }
}

fn part(new: &[u8], from: usize, len: usize) -> ImagePart {
    ImagePart {
        new: Bytes::copy_from_slice(new),
        from: from as u64,
        len: len as u64,
    }
}

/// Puts an image together from its parts and the one before it. None if that is not the one from which they were cut.
pub fn join_parts(parts: &ImageParts, earlier: &[u8]) -> Option<Bytes> {
    let mut pieces = Vec::with_capacity(2 * parts.parts.len());
    let mut bytes = 0;
    for ImagePart { new, from, len } in &parts.parts {
        let known = earlier.get(usize::try_from(*from).ok()?..)?;
        let known = known.get(..usize::try_from(*len).ok()?)?;
        bytes = Some(bytes + new.len() + known.len()).filter(|bytes| *bytes <= IMAGE_BYTES_MAX)?;
        pieces.extend([new, known]);
    }
    let image = pieces.concat();
    (xxh3_64(&image) == parts.checksum).then(|| image.into())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn node(name: &str) -> NodeLife {
        NodeLife {
            name: name.parse().unwrap(),
            generation: 1,
        }
    }

    /// An image with a head, a page for each of these values, and an end.
    fn image(values: &[u8]) -> (Vec<u8>, Vec<Range<usize>>) {
        let (mut bytes, mut pages) = (vec![values.len() as u8], Vec::new());
        for value in values {
            let start = bytes.len();
            bytes.resize(start + 100 + usize::from(*value), *value);
            pages.push(start..bytes.len());
        }
        bytes.push(255);
        (bytes, pages)
    }

    /// Sends two snapshots, the first to `a`. Returns the parts of the second.
    fn second(first: &[u8], answer: (&str, u64), to: &str, values: &[u8]) -> Option<ImageParts> {
        let (mut last, known) = LastSnapshot::follow(None, &node("a"), 7);
        let (bytes, pages) = image(first);
        assert_eq!(known.cut(&bytes, &pages), None);
        last.acknowledged(&node(answer.0), answer.1);
        let (bytes, pages) = image(values);
        LastSnapshot::follow(Some(last), &node(to), 9).1.cut(&bytes, &pages)
    }

    #[test]
    fn a_snapshot_builds_only_on_one_that_its_node_has_acknowledged() {
        for (answer, to, builds) in [
            (("a", 7), "a", true),
            (("a", 6), "a", false),
            (("b", 7), "a", false),
            (("a", 7), "b", false),
        ] {
            assert_eq!(second(&[1], answer, to, &[1]).is_some(), builds, "{answer:?}, {to}");
        }
    }

    #[test]
    fn parts_give_nothing_with_another_image_or_with_places_outside_of_it() {
        let mut parts = second(&[1, 2, 3], ("a", 7), "a", &[1, 2, 4]).unwrap();
        assert_eq!(parts.parts.len(), 2, "neighbours are one part");
        assert_eq!(join_parts(&parts, &image(&[2, 1, 3]).0), None);
        assert_eq!(join_parts(&parts, &[]), None);
        (parts.parts[0].from, parts.parts[0].len) = (1, u64::MAX);
        assert_eq!(join_parts(&parts, &image(&[1, 2, 3]).0), None);
    }

    proptest! {
        #[test]
        fn only_new_pages_travel_and_the_image_is_whole_again(
            first in prop::collection::vec(0..12_u8, 0..20),
            values in prop::collection::vec(0..12_u8, 0..20),
        ) {
            let parts = second(&first, ("a", 7), "a", &values).unwrap();
            prop_assert_eq!(join_parts(&parts, &image(&first).0).unwrap(), image(&values).0);
            let new: Vec<u8> = values.iter().copied().filter(|value| !first.contains(value)).collect();
            prop_assert_eq!(parts.parts.iter().map(|part| part.new.len()).sum::<usize>(), image(&new).0.len());
        }
    }
}
