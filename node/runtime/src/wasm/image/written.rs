//! Finds the pages of linear memory that have been written since they were mapped. The others are the same as in a fresh instance, so a
//! snapshot can skip them. Reading them would fault each one in, and most guests write few pages.
//!
//! Linear memory is mapped privately: pages of the module's initial memory belong to a file until they are written, and all others are
//! absent until they are touched. The kernel reports this in `/proc/self/pagemap` (the bits are in its
//! Documentation/admin-guide/mm/pagemap.rst). Invariant: a page that was written is never reported as unwritten. Where the kernel gives no
//! information, every page counts as written.

use std::io;
use std::sync::OnceLock;

use rookery_platform::linux;

/// The most memory that one query of the kernel's page map covers.
pub(super) const PIECE_BYTES: usize = 2 << 20;

const ENTRY_BYTES: usize = 8;

const PRESENT: u64 = 1 << 63;
const SWAPPED: u64 = 1 << 62;
/// The page map bit for a page that is file-backed or shared. In a private mapping, such a page has not been written.
const OF_A_FILE: u64 = 1 << 61;

/// The kernel's page map entries for one range of memory, which show which pages may have been written.
pub(super) struct Written {
    /// The raw page map entries, one for each OS page.
    entries: Vec<u8>,
    /// The OS page size. `None` if no page map information is available.
    page_bytes: Option<usize>,
    /// The offset of the memory range within its first OS page.
    offset: usize,
}

impl Written {
    /// Queries the kernel for which pages of `piece` have been written. `piece` may be at most [`PIECE_BYTES`] long.
    pub(super) fn of(piece: &[u8]) -> Written {
        static PAGEMAP: OnceLock<Option<Pagemap>> = OnceLock::new();
        let asked = PAGEMAP.get_or_init(Pagemap::open).as_ref();
        asked
            .and_then(|pagemap| pagemap.ask(piece).ok())
            .unwrap_or_else(|| Self::unknown(piece))
    }

    /// The fallback when there is no page map information: every page counts as written.
    pub(super) fn unknown(_: &[u8]) -> Written {
        Written {
            entries: Vec::new(),
            page_bytes: None,
            offset: 0,
        }
    }

    /// Whether no page of this memory range is mapped, as in most of a package's large memory. This is faster than checking each page.
    pub(super) fn is_untouched(&self) -> bool {
        let Some(first) = self.entries.first_chunk() else {
            return false;
        };
        u64::from_le_bytes(*first) & (PRESENT | SWAPPED) == 0 && self.entries.starts_with(&self.entries[ENTRY_BYTES..])
    }

    /// Whether the OS page that contains byte `at` of this memory range may have been written.
    pub(super) fn has(&self, at: usize) -> bool {
        let Some(page_bytes) = self.page_bytes else { return true };
        let entry = (self.offset + at) / page_bytes * ENTRY_BYTES;
        let entry = self.entries.get(entry..).and_then(<[u8]>::first_chunk);
        let entry = entry.map(|entry| u64::from_le_bytes(*entry));
        entry.is_none_or(|entry| entry & (PRESENT | SWAPPED) != 0 && entry & OF_A_FILE == 0)
    }
}

struct Pagemap {
    file: linux::Pagemap,
    page_bytes: usize,
}

impl Pagemap {
    /// Opens `/proc/self/pagemap`. `None` if the file does not exist, or if it fails to report a test buffer that was just written.
    fn open() -> Option<Pagemap> {
        let pagemap = Pagemap {
            file: linux::Pagemap::open()?,
            page_bytes: linux::page_bytes(),
        };
        let witness = vec![1; 64 << 10];
        let written = pagemap.ask(&witness).ok()?;
        (0..witness.len())
            .step_by(4 << 10)
            .all(|at| written.has(at))
            .then_some(pagemap)
    }

    fn ask(&self, piece: &[u8]) -> io::Result<Written> {
        let address = piece.as_ptr().addr();
        let offset = address % self.page_bytes;
        let mut written = Written {
            entries: vec![0; (offset + piece.len()).div_ceil(self.page_bytes) * ENTRY_BYTES],
            page_bytes: Some(self.page_bytes),
            offset,
        };
        self.file
            .read_at(&mut written.entries, (address / self.page_bytes * ENTRY_BYTES) as u64)?;
        Ok(written)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a `Written` from page map entries, for a memory range that begins 100 bytes into its first page.
    fn written(entries: &[u64], page_bytes: usize) -> Written {
        Written {
            entries: entries.iter().flat_map(|entry| entry.to_le_bytes()).collect(),
            page_bytes: Some(page_bytes),
            offset: 100,
        }
    }

    #[test]
    fn a_page_was_written_if_it_is_there_and_belongs_to_no_file() {
        let number = 0x1234;
        let entries = [
            (0, false),
            (PRESENT | number, true),
            (SWAPPED | number, true),
            (PRESENT | OF_A_FILE | number, false),
            (OF_A_FILE, false),
        ];
        let written = written(&entries.map(|(entry, _)| entry), 4_096);
        for (page, (entry, expected)) in entries.into_iter().enumerate() {
            assert_eq!(written.has(page * 4_096), expected, "{entry:x}");
        }
        assert!(
            !written.has(4_096 - 101) && written.has(4_096 - 100),
            "the offset counts"
        );
    }

    #[test]
    fn a_piece_is_untouched_only_if_each_page_is_absent() {
        assert!(written(&[0; 3], 4_096).is_untouched() && !Written::unknown(&[]).is_untouched());
        for entries in [[PRESENT; 3], [SWAPPED; 3], [0, PRESENT, 0], [0, 0, SWAPPED]] {
            assert!(!written(&entries, 4_096).is_untouched(), "{entries:x?}");
        }
    }

    #[test]
    fn a_machine_may_have_larger_pages() {
        let written = written(&[0, PRESENT], 64 << 10);
        assert!(!written.has(60 << 10) && written.has(64 << 10));
    }

    #[test]
    fn where_nothing_is_known_all_was_written() {
        assert!(Written::unknown(&[]).has(0) && Written::unknown(&[]).has(PIECE_BYTES - 1));
        assert!(written(&[0], 4_096).has(4_096), "beyond the piece");
    }

    #[test]
    fn what_was_just_written_is_called_written() {
        let mut bytes = vec![0_u8; PIECE_BYTES / 2];
        (0..bytes.len()).step_by(9_000).for_each(|at| bytes[at] = 1);
        let written = Written::of(&bytes);
        assert!((0..bytes.len()).step_by(9_000).all(|at| written.has(at)));
    }
}
