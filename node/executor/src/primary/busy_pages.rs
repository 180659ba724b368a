//! Delta compression within changed pages: finds byte runs of a new snapshot that the backup already has. It searches the pages that had
//! changed in the previous snapshot ("busy" pages), since those are likely to change again, and only in parts. In a physics world's pages,
//! about three quarters of the compressed bytes are still there a second later.
//!
//! Pure. Invariant: every run that is found has been compared byte for byte.

#![deny(clippy::disallowed_methods)]

/// The most bytes of changed pages that an owner keeps per match. This also bounds the search for each snapshot.
const BYTES_MAX: usize = 256 << 10;

/// The shortest byte run sent as a reference to the previous snapshot. A shorter one saves too little: a reference takes about 15 bytes.
const STRETCH_BYTES_MIN: usize = 24;

/// Pages are indexed in words of this size.
const WORD_BYTES: usize = 8;

/// Copies of the pages that had changed in the last snapshot, each with its offset in the encoded snapshot.
#[derive(Debug, Default)]
pub(super) struct BusyPages {
    pages: Vec<(usize, Box<[u8]>)>,
    bytes: usize,
}

/// A run of `len` bytes at offset `at` of a new snapshot, which the previous snapshot has at offset `from`.
pub(super) struct Stretch {
    pub(super) at: usize,
    pub(super) from: usize,
    pub(super) len: usize,
}

pub(super) struct Index<'a> {
    pages: &'a [(usize, Box<[u8]>)],
    /// A hash table from a word's hash to a page number and offset where that word may occur. Its length is a power of two.
    places: Vec<[u16; 2]>,
}

impl BusyPages {
    /// Keeps a page, and returns whether there was room for it.
    pub(super) fn keep(&mut self, start: usize, page: &[u8]) -> bool {
        let has_room = self.bytes + page.len() <= BYTES_MAX;
        if has_room {
            self.bytes += page.len();
            self.pages.push((start, page.into()));
        }
        has_room
    }

    pub(super) fn index(&self) -> Index<'_> {
        let mut index = Index {
            pages: &self.pages,
            places: vec![[u16::MAX; 2]; (2 * self.bytes / WORD_BYTES).next_power_of_two()],
        };
        for (number, (_, page)) in self.pages.iter().enumerate() {
            for (nth, word) in page.as_chunks().0.iter().enumerate() {
                let slot = index.slot(*word);
                index.places[slot] = [number as u16, (nth * WORD_BYTES) as u16];
            }
        }
        index
    }
}

impl Index<'_> {
    /// Finds the next byte run in `image`, from offset `start` on, that also occurs in one of the indexed pages.
    pub(super) fn find(&self, image: &[u8], start: usize) -> Option<Stretch> {
        (start..image.len()).find_map(|at| {
            let word = image[at..].first_chunk()?;
            let [number, offset] = self.places[self.slot(*word)].map(usize::from);
            let (page_start, page) = self.pages.get(number)?;
            let (before, after) = page.split_at_checked(offset)?;
            if after.first_chunk() != Some(word) {
                return None;
            }
            let back = common(before.iter().rev(), image[start..at].iter().rev());
            let len = back + common(after.iter(), image[at..].iter());
            (len >= STRETCH_BYTES_MIN).then_some(Stretch {
                at: at - back,
                from: page_start + offset - back,
                len,
            })
        })
    }

    fn slot(&self, word: [u8; WORD_BYTES]) -> usize {
        (u64::from_le_bytes(word).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 47) as usize & (self.places.len() - 1)
    }
}

/// The length of the common prefix of two byte sequences.
fn common<'a>(one: impl Iterator<Item = &'a u8>, other: impl Iterator<Item = &'a u8>) -> usize {
    one.zip(other).take_while(|(one, other)| one == other).count()
}
