//! An image: the state of a guest between two events, as data that can be stored, sent to another node and compared. It
//! has the pages of linear memory and the mutable globals that differ from a fresh instance of the same module.
//! `capture` takes images of instances and restores them.
//!
//! Invariants: the same state has the same hash, whatever images were taken before. A decoded image has been checked
//! page by page, so restoring it can fail only because the machine lacks memory.

use std::cell::RefCell;
use std::sync::Arc;

use lz4_flex::block::{self, CompressTable};
use ring::digest::{Context, SHA256};
use rookery_protocol::Digest;
use xxhash_rust::xxh3::xxh3_128;

pub(super) mod capture;
mod written;

/// The unit in which memory is compared and stored.
const PAGE_BYTES: usize = 4 << 10;

/// How many 4 KiB pages fit in one 64 KiB WebAssembly page.
const PAGES_PER_WASM_PAGE: u32 = 16;

/// The size of a full 32-bit memory, in WebAssembly pages.
const WASM_PAGES_MAX: u32 = 65_536;

/// The format version, which is the first byte of an encoded image.
const VERSION: u8 = 1;

/// The most memories that an encoded image may declare, more than any component may have (`Limits::instances`). It catches a corrupt count
/// before anything is allocated.
const MEMORIES_MAX: u32 = 1_024;

static ZEROS: [u8; PAGE_BYTES] = [0; PAGE_BYTES];

/// The state of a guest. Successive images share the pages that did not change between them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Image {
    /// The digest of the module whose fresh instance this image is a diff against.
    module: Digest,
    memories: Vec<Memory>,
    /// The index and value of each 64-bit word of the mutable globals that differs from a fresh instance.
    words: Vec<(u32, u64)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Memory {
    wasm_pages: u32,
    /// The pages that differ from a fresh instance, by ascending page index.
    pages: Vec<(u32, Arc<Page>)>,
}

/// One page that differs from that of a fresh instance.
#[derive(Debug, PartialEq, Eq)]
struct Page {
    hash: u128,
    /// The page's content, compressed with LZ4. If it is exactly one page long, it is uncompressed.
    data: Box<[u8]>,
}

/// Why bytes could not be decoded as an image (a snapshot of guest memory).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ImageError {
    #[error("an image of version {0}, which this build does not know")]
    Version(u8),
    #[error("an image is damaged: {0}")]
    Damaged(&'static str),
}

impl Image {
    /// The digest of the module that this image was taken from.
    pub fn module(&self) -> Digest {
        self.module
    }

    /// The size of all linear memories together, in pages of 64 KiB.
    #[cfg(test)]
    pub(crate) fn wasm_pages(&self) -> u32 {
        self.memories.iter().map(|memory| memory.wasm_pages).sum()
    }

    /// The size in memory, including pages that are shared with other images.
    pub fn bytes(&self) -> usize {
        let pages = self.memories.iter().flat_map(|memory| &memory.pages);
        let pages: usize = pages.map(|(_, page)| page.data.len() + size_of::<Page>() + 16).sum();
        pages + self.words.len() * size_of::<(u32, u64)>()
    }

    /// A hash of the content. Two instances of a module whose images have the same hash behave alike.
    pub(crate) fn hash(&self) -> Digest {
        let mut context = Context::new(&SHA256);
        context.update(&self.module.0);
        for memory in &self.memories {
            context.update(&memory.wasm_pages.to_le_bytes());
            context.update(&(memory.pages.len() as u32).to_le_bytes());
            for (index, page) in &memory.pages {
                context.update(&index.to_le_bytes());
                context.update(&page.hash.to_le_bytes());
            }
        }
        for (word, value) in &self.words {
            context.update(&word.to_le_bytes());
            context.update(&value.to_le_bytes());
        }
        let digest = context.finish();
        Digest(digest.as_ref().try_into().expect("SHA-256 has 32 bytes"))
    }

    /// Encodes the image, with its hash at the end.
    pub fn encode(&self) -> Vec<u8> {
        self.encode_noting(drop)
    }

    /// Encodes the image, and tells `note` where each page lies in the result.
    pub fn encode_noting(&self, mut note: impl FnMut(std::ops::Range<usize>)) -> Vec<u8> {
        let mut out = Vec::with_capacity(self.bytes() + 128);
        out.push(VERSION);
        out.extend_from_slice(&self.module.0);
        put_number(&mut out, self.memories.len() as u32);
        for memory in &self.memories {
            put_number(&mut out, memory.wasm_pages);
            put_number(&mut out, memory.pages.len() as u32);
            let mut next = 0;
            for (index, page) in &memory.pages {
                let start = out.len();
                put_number(&mut out, index - next);
                next = index + 1;
                out.extend_from_slice(&page.hash.to_le_bytes());
                put_number(&mut out, page.data.len() as u32);
                out.extend_from_slice(&page.data);
                note(start..out.len());
            }
        }
        put_number(&mut out, self.words.len() as u32);
        let mut next = 0;
        for (word, value) in &self.words {
            put_number(&mut out, word - next);
            next = word + 1;
            out.extend_from_slice(&value.to_le_bytes());
        }
        out.extend_from_slice(&self.hash().0);
        out
    }

    /// Estimates how much more memory than a fresh instance an instance restored from this encoded image takes. Reads only the start of the
    /// encoding, so only the first memory is counted; further memories are rare.
    pub fn instance_bytes(encoded: &[u8]) -> u64 {
        let pages = |mut input: Input<'_>| {
            let (_version, _module) = (input.byte()?, input.array::<32>()?);
            if input.number()? == 0 {
                return Ok(0);
            }
            let _wasm_pages = input.number()?;
            input.number()
        };
        let pages: Result<u32, ImageError> = pages(Input(encoded));
        u64::from(pages.unwrap_or(0)) * PAGE_BYTES as u64
    }

    /// Estimates how much more memory than a fresh instance an instance restored from this image takes, as [`Image::instance_bytes`] does
    /// for an encoded one.
    pub fn resident_bytes(&self) -> u64 {
        self.memories
            .first()
            .map_or(0, |memory| (memory.pages.len() * PAGE_BYTES) as u64)
    }

    /// Decodes what [`Image::encode`] wrote, and checks every page. Takes no more memory than a small multiple of the
    /// input.
    pub fn decode(bytes: &[u8]) -> Result<Image, ImageError> {
        let mut input = Input(bytes);
        let image = Self::content(&mut input)?;
        let hash = Digest(input.array()?);
        if !input.0.is_empty() {
            return Err(ImageError::Damaged("bytes follow its end"));
        }
        if image.hash() != hash {
            return Err(ImageError::Damaged("its hash is not that of its content"));
        }
        Ok(image)
    }

    /// Decodes everything but the hash at the end.
    fn content(input: &mut Input<'_>) -> Result<Image, ImageError> {
        let version = input.byte()?;
        if version != VERSION {
            return Err(ImageError::Version(version));
        }
        let module = Digest(input.array()?);
        let count = input.number()?;
        if count > MEMORIES_MAX {
            return Err(ImageError::Damaged("more memories than a module may have"));
        }
        let mut memories = Vec::new();
        for _ in 0..count {
            memories.push(input.memory()?);
        }
        let count = input.number()? as usize;
        // A word takes at least nine bytes.
        if count > input.0.len() / 9 {
            return Err(ImageError::Damaged("more globals than bytes"));
        }
        let mut words = Vec::with_capacity(count);
        let mut next = 0_u32;
        for _ in 0..count {
            let word = input.index(&mut next)?;
            words.push((word, u64::from_le_bytes(input.array()?)));
        }
        Ok(Image {
            module,
            memories,
            words,
        })
    }

    /// For the fuzzer, which cannot guess hashes: decodes an image without a hash at its end.
    pub(crate) fn decode_without_hash(bytes: &[u8]) -> Result<Image, ImageError> {
        Self::content(&mut Input(bytes))
    }

    /// For the fuzzer: an image with one page and one global.
    pub(crate) fn sample() -> Image {
        let mut page = ZEROS;
        page[1_000..1_005].copy_from_slice(b"hello");
        let page = Packer::new().pack(&page, xxh3_128(&page));
        let pages = vec![(17, Arc::new(page))];
        Image {
            module: Digest([7; 32]),
            memories: vec![Memory { wasm_pages: 17, pages }],
            words: vec![(1, 1_048_576)],
        }
    }
}

impl Page {
    /// Decompresses the page into `to`, which has the size of a page.
    fn unpack(&self, to: &mut [u8]) -> Result<(), ImageError> {
        if self.data.len() == PAGE_BYTES {
            to.copy_from_slice(&self.data);
            return Ok(());
        }
        match block::decompress_into(&self.data, to) {
            Ok(PAGE_BYTES) => Ok(()),
            Ok(_) | Err(_) => Err(ImageError::Damaged("a page does not unpack")),
        }
    }
}

/// Compresses pages, with the same buffers for all of them.
struct Packer {
    table: CompressTable,
    buffer: Vec<u8>,
}

impl Packer {
    /// Runs `pack` with this thread's reusable page compressor, which takes 12 KiB.
    fn of_this_thread<R>(pack: impl FnOnce(&mut Packer) -> R) -> R {
        thread_local! {
            static PACKER: RefCell<Packer> = RefCell::new(Packer::new());
        }
        PACKER.with_borrow_mut(pack)
    }

    fn new() -> Packer {
        Packer {
            table: CompressTable::small(),
            buffer: vec![0; block::get_maximum_output_size(PAGE_BYTES)],
        }
    }

    fn pack(&mut self, page: &[u8], hash: u128) -> Page {
        let data = match block::compress_into_with_table(page, &mut self.buffer, &mut self.table) {
            Ok(len) if len < PAGE_BYTES => &self.buffer[..len],
            Ok(_) | Err(_) => page,
        };
        Page {
            hash,
            data: data.into(),
        }
    }
}

/// Encodes a number as a varint: seven bits a byte, the lowest first.
fn put_number(out: &mut Vec<u8>, mut number: u32) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

/// The rest of an encoding that is being decoded.
struct Input<'a>(&'a [u8]);

impl<'a> Input<'a> {
    fn bytes(&mut self, len: usize) -> Result<&'a [u8], ImageError> {
        let (bytes, rest) = self
            .0
            .split_at_checked(len)
            .ok_or(ImageError::Damaged("it ends too early"))?;
        self.0 = rest;
        Ok(bytes)
    }

    fn byte(&mut self) -> Result<u8, ImageError> {
        Ok(self.bytes(1)?[0])
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], ImageError> {
        let bytes = self.bytes(N)?;
        Ok(bytes.try_into().expect("exactly so many bytes were taken"))
    }

    fn number(&mut self) -> Result<u32, ImageError> {
        let mut number = 0_u32;
        for shift in [0, 7, 14, 21, 28] {
            let byte = self.byte()?;
            let bits = u32::from(byte & 0x7f);
            if bits << shift >> shift != bits {
                break;
            }
            number |= bits << shift;
            if byte & 0x80 == 0 {
                return Ok(number);
            }
        }
        Err(ImageError::Damaged("a number is too large"))
    }

    /// Decodes an index that is stored as a delta from `next`, the lowest possible index, and advances `next` past it.
    fn index(&mut self, next: &mut u32) -> Result<u32, ImageError> {
        let index = next.checked_add(self.number()?);
        let after = index.and_then(|index| index.checked_add(1));
        let (Some(index), Some(after)) = (index, after) else {
            return Err(ImageError::Damaged("an index is too large"));
        };
        *next = after;
        Ok(index)
    }

    fn memory(&mut self) -> Result<Memory, ImageError> {
        let wasm_pages = self.number()?;
        if wasm_pages > WASM_PAGES_MAX {
            return Err(ImageError::Damaged("a memory is larger than memories can be"));
        }
        let count = self.number()?;
        // A page takes at least 18 bytes.
        if count > wasm_pages * PAGES_PER_WASM_PAGE || count as usize > self.0.len() / 18 {
            return Err(ImageError::Damaged("more pages than there is room for"));
        }
        let mut pages = Vec::with_capacity(count as usize);
        let mut unpacked = [0; PAGE_BYTES];
        let mut next = 0;
        for _ in 0..count {
            let index = self.index(&mut next)?;
            if index >= wasm_pages * PAGES_PER_WASM_PAGE {
                return Err(ImageError::Damaged("a page lies outside of its memory"));
            }
            let hash = u128::from_le_bytes(self.array()?);
            let len = self.number()? as usize;
            if len > PAGE_BYTES {
                return Err(ImageError::Damaged("a page is larger than pages are"));
            }
            let page = Page {
                hash,
                data: self.bytes(len)?.into(),
            };
            page.unpack(&mut unpacked)?;
            if xxh3_128(&unpacked) != hash {
                return Err(ImageError::Damaged("a page's hash is not that of its content"));
            }
            pages.push((index, Arc::new(page)));
        }
        Ok(Memory { wasm_pages, pages })
    }
}

#[cfg(test)]
mod tests;
