//! Encodes a snapshot as a delta against the previous one, so that it carries only what the backup lacks. Most pages of a script's memory
//! do not change, and `busy_pages.rs` finds the unchanged parts of the others.
//!
//! Pure. Invariant: a checksum ensures that the backup reassembles exactly the bytes that the owner encoded, or nothing. A snapshot that
//! cannot be reassembled counts as lost, and the next one is sent in full.

#![deny(clippy::disallowed_methods)]

use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use rookery_protocol::NodeLife;
use rookery_protocol::peer::replication::{ImagePart, ImageParts};
use xxhash_rust::xxh3::xxh3_64;

use super::busy_pages::{BusyPages, Stretch};

/// The largest snapshot that is reassembled from a delta. No message between nodes is larger.
const IMAGE_BYTES_MAX: usize = 1 << 30;

/// The page index of an encoded snapshot, used to compute the next delta. It is set when the snapshot is encoded, on another thread.
type Places = Arc<OnceLock<Sent>>;

#[derive(Debug)]
struct Sent {
    /// Where each page begins, by the hash of its bytes.
    starts: HashMap<u64, usize>,
    busy: BusyPages,
}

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
    /// Records that a snapshot at log position `at` is being sent to `to`. It can be a delta against `last` if `to` acknowledged that.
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

    pub(super) fn is_acknowledged(&self) -> bool {
        self.is_acknowledged
    }

    /// Records that the node `from` has acknowledged the snapshot at log position `at`.
    pub(super) fn acknowledged(&mut self, from: &NodeLife, at: u64) {
        self.is_acknowledged |= at == self.at && *from == self.to;
    }
}

impl KnownPages {
    /// Splits an encoded snapshot into the parts that the backup already has and those that it lacks. `pages` are the byte ranges of its
    /// pages, in order. Returns `None` if the snapshot must be sent in full.
    pub fn cut(self, image: &[u8], pages: &[Range<usize>]) -> Option<ImageParts> {
        let hashes: Vec<u64> = pages.iter().map(|page| xxh3_64(&image[page.clone()])).collect();
        let mut own = Sent {
            starts: hashes
                .iter()
                .copied()
                .zip(pages.iter().map(|page| page.start))
                .collect(),
            busy: BusyPages::default(),
        };
        let earlier = self.earlier.as_ref().and_then(|earlier| earlier.get());
        let known = earlier.map(|earlier| earlier.stretches(image, pages.iter().cloned().zip(hashes), &mut own.busy));
        self.own.get_or_init(|| own);
        let (mut parts, mut done) = (Vec::<ImagePart>::new(), 0);
        for Stretch { at, from, len } in known? {
            match parts.last_mut() {
                Some(last) if done == at && last.from + last.len == from as u64 => last.len += len as u64,
                Some(_) | None => parts.push(part(&image[done..at], from, len)),
            }
            done = at + len;
        }
        parts.push(part(&image[done..], 0, 0));
        let checksum = xxh3_64(image);
        Some(ImageParts { parts, checksum })
    }
}

impl Sent {
    /// Finds the byte runs of the snapshot `next` that this earlier snapshot also has. `pages` are the page ranges of `next` with their
    /// hashes. Changed pages are added to `busy`.
    fn stretches(
        &self,
        next: &[u8],
        pages: impl Iterator<Item = (Range<usize>, u64)>,
        busy: &mut BusyPages,
    ) -> Vec<Stretch> {
        let (index, mut stretches) = (self.busy.index(), Vec::new());
        for (page, hash) in pages {
            let (mut at, len) = (page.start, page.len());
            if let Some(&from) = self.starts.get(&hash) {
                stretches.push(Stretch { at, from, len });
            } else if busy.keep(at, &next[at..page.end]) {
                while let Some(stretch) = index.find(&next[..page.end], at) {
                    at = stretch.at + stretch.len;
                    stretches.push(stretch);
                }
            }
        }
        stretches
    }
}

fn part(new: &[u8], from: usize, len: usize) -> ImagePart {
    ImagePart {
        new: Bytes::copy_from_slice(new),
        from: from as u64,
        len: len as u64,
    }
}

/// Reassembles a snapshot from its delta `parts` and the `earlier` snapshot. Returns `None` if the delta was not made against `earlier`.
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
    use rand_xoshiro::Xoshiro256PlusPlus;
    use rand_xoshiro::rand_core::{Rng, SeedableRng};

    use super::*;

    fn node(name: &str) -> NodeLife {
        NodeLife {
            name: name.parse().unwrap(),
            generation: 1,
        }
    }

    /// Builds a test snapshot with a header, one page for each of `values`, and a trailer.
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

    /// Sends a series of test snapshots with `count` random pages, editing each page between snapshots. Returns the number of new bytes in
    /// each snapshot after the first.
    fn new_bytes_of_edits(seed: u64, count: usize) -> Vec<usize> {
        let mut chance = Xoshiro256PlusPlus::seed_from_u64(seed);
        let mut below = |limit: usize| chance.next_u64() as usize % limit;
        let mut contents: Vec<Vec<u8>> = (0..count)
            .map(|_| (0..2_000).map(|_| below(256) as u8).collect())
            .collect();
        let (mut last, mut earlier, mut sizes) = (None, Vec::new(), Vec::new());
        for at in 0..5 {
            let (mut bytes, mut pages) = (vec![0; below(9)], Vec::new());
            for page in &mut contents {
                let place = below(page.len());
                let replaced = place..page.len().min(place + below(9));
                page.splice(replaced, (0..4 + below(5)).map(|_| below(256) as u8));
                pages.push(bytes.len()..bytes.len() + page.len());
                bytes.extend_from_slice(page);
            }
            let (next, known) = LastSnapshot::follow(last.take(), &node("a"), at);
            last.insert(next).acknowledged(&node("a"), at);
            if let Some(parts) = known.cut(&bytes, &pages) {
                assert!(join_parts(&parts, &earlier).unwrap() == bytes, "seed {seed}");
                sizes.push(parts.parts.iter().map(|part| part.new.len()).sum());
            }
            earlier = bytes;
        }
        sizes
    }

    #[test]
    fn of_a_page_that_changes_again_only_the_changes_travel() {
        for seed in 0..20 {
            let sizes = new_bytes_of_edits(seed, 10);
            assert!(
                sizes[0] > 19_000 && sizes[1..].iter().all(|size| *size < 300),
                "seed {seed}: {sizes:?}"
            );
        }
    }

    #[test]
    fn an_owner_keeps_only_so_many_changed_pages() {
        let sizes = new_bytes_of_edits(1, 200);
        assert!((130_000..150_000).contains(&sizes[3]), "{sizes:?}");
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
