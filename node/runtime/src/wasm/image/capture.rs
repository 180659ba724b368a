//! Takes images of instances and restores them, through the accessor. This is the host's own work: it does not count
//! against the guest's budgets, and the guest's code does not run.

use std::sync::Arc;

use rookery_protocol::Digest;
use rookery_protocol::trap::TrapKind;
use wasmtime::component::{Component, ComponentExportIndex, Instance, Linker, WasmList};
use wasmtime::{Store, StoreContextMut};
use xxhash_rust::xxh3::xxh3_128;

use super::written::{PIECE_BYTES, Written};
use super::{Image, Memory, PAGE_BYTES, Packer, Page, ZEROS};
use crate::prefetch::Region;
use crate::wasm::accessor::{HOST, IMAGE, Layout, MemoryNames, READ, SEEK, TAKE, WRITE};
use crate::wasm::host::HostState;
use crate::wasm::trap::Failure;

/// How much memory is read at once. A list of the component model may not be as long as a whole memory.
const READ_BYTES_MAX: u64 = 64 << 20;

/// How many adjacent pages are written at once. The allocator serves a buffer of this size (64 KiB) from its own heap; a larger one would
/// need a new memory mapping each time.
const WRITE_PAGES_MAX: usize = 16;

/// What is needed to take images of a module's instances, with the state of a fresh instance. Shared by all matches of
/// the module.
pub(in crate::wasm) struct Capture {
    module: Digest,
    access: Access,
    base: Base,
}

/// The export indices of the accessor's functions.
pub(in crate::wasm) struct Access {
    seek: ComponentExportIndex,
    read: ComponentExportIndex,
    write: ComponentExportIndex,
    memories: Vec<MemoryAccess>,
    words: u32,
}

struct MemoryAccess {
    size: ComponentExportIndex,
    grow: ComponentExportIndex,
    show: ComponentExportIndex,
    put: ComponentExportIndex,
}

/// The state of a fresh instance.
struct Base {
    memories: Vec<BaseMemory>,
    words: Vec<u64>,
}

/// One linear memory of a fresh instance. All-zero pages, which make up most of it, are stored as `None`.
struct BaseMemory {
    pages: Vec<Option<Box<[u8]>>>,
}

impl BaseMemory {
    fn page(&self, index: usize) -> &[u8] {
        let page = self.pages.get(index).and_then(Option::as_deref);
        page.unwrap_or(&ZEROS)
    }
}

/// Returns a range of the page that covers every byte in which `now` differs from `was`. `None` if they are equal.
fn changed(now: &[u8], was: &[u8]) -> Option<std::ops::Range<usize>> {
    const BLOCK: usize = 256;
    let differs = |block: &usize| now[block * BLOCK..][..BLOCK] != was[block * BLOCK..][..BLOCK];
    let mut blocks = (0..PAGE_BYTES / BLOCK).filter(differs);
    let first = blocks.next()?;
    Some(first * BLOCK..(blocks.next_back().unwrap_or(first) + 1) * BLOCK)
}

/// Adds the host function that the accessor calls.
pub(in crate::wasm) fn add_to_linker(linker: &mut Linker<HostState>) -> wasmtime::Result<()> {
    linker.instance(HOST)?.func_wrap(
        TAKE,
        |mut store: StoreContextMut<'_, HostState>, (shown,): (WasmList<u8>,)| {
            store.data_mut().memory_view = Some(shown);
            Ok(())
        },
    )
}

impl Access {
    pub(in crate::wasm) fn of(component: &Component, layout: &Layout) -> wasmtime::Result<Access> {
        let index = |instance: Option<&ComponentExportIndex>, name: &str| {
            component
                .get_export_index(instance, name)
                .ok_or_else(|| wasmtime::Error::msg("the accessor lacks a function"))
        };
        let interface = index(None, IMAGE)?;
        let function = |name: &str| index(Some(&interface), name);
        let memory = |memory| {
            let names = MemoryNames::of(memory);
            Ok(MemoryAccess {
                size: function(&names.size)?,
                grow: function(&names.grow)?,
                show: function(&names.show)?,
                put: function(&names.put)?,
            })
        };
        Ok(Access {
            seek: function(SEEK)?,
            read: function(READ)?,
            write: function(WRITE)?,
            memories: (0..layout.memories).map(memory).collect::<wasmtime::Result<_>>()?,
            words: layout.words,
        })
    }

    /// Reads a memory, piece by piece. Returns its size in pages of WebAssembly.
    fn show(
        &self,
        memory: &MemoryAccess,
        store: &mut Store<HostState>,
        instance: &Instance,
        mut each: impl FnMut(&[u8]),
    ) -> wasmtime::Result<u32> {
        let size = instance.get_typed_func::<(), (u32,)>(&mut *store, &memory.size)?;
        let show = instance.get_typed_func::<(u32, u32), ()>(&mut *store, &memory.show)?;
        let (wasm_pages,) = size.call(&mut *store, ())?;
        let bytes = u64::from(wasm_pages) << 16;
        let mut at = 0;
        while at < bytes {
            let len = READ_BYTES_MAX.min(bytes - at);
            show.call(&mut *store, (at as u32, len as u32))?;
            let shown = store.data_mut().memory_view.take();
            let shown = shown.ok_or_else(|| wasmtime::Error::msg("the accessor showed nothing"))?;
            each(shown.as_le_slice(&*store));
            at += len;
        }
        Ok(wasm_pages)
    }

    fn words(&self, store: &mut Store<HostState>, instance: &Instance) -> wasmtime::Result<Vec<u64>> {
        let read = instance.get_typed_func::<(u32,), (u64,)>(&mut *store, &self.read)?;
        (0..self.words)
            .map(|word| Ok(read.call(&mut *store, (word,))?.0))
            .collect()
    }
}

impl Capture {
    /// Takes the state of a fresh instance, with which later images are compared.
    pub(in crate::wasm) fn of_fresh(
        module: Digest,
        access: Access,
        store: &mut Store<HostState>,
        instance: &Instance,
    ) -> wasmtime::Result<Capture> {
        let mut memories = Vec::with_capacity(access.memories.len());
        for memory in &access.memories {
            let mut pages = Vec::new();
            access.show(memory, store, instance, |bytes| {
                let kept = bytes
                    .chunks(PAGE_BYTES)
                    .map(|page| (page != ZEROS).then(|| page.into()));
                pages.extend(kept);
            })?;
            memories.push(BaseMemory { pages });
        }
        let words = access.words(store, instance)?;
        Ok(Capture {
            module,
            access,
            base: Base { memories, words },
        })
    }

    /// The memory around the top of the guest's stack, assuming that its first global is the stack pointer, as with LLVM. The guest's
    /// static data is usually next to it.
    pub(in crate::wasm) fn stack_top(&self, store: &mut Store<HostState>, instance: &Instance) -> Option<Region> {
        let top = u32::try_from(*self.base.words.first()?).ok()?;
        let show = instance.get_typed_func::<(u32, u32), ()>(&mut *store, &self.access.memories.first()?.show);
        show.ok()?.call(&mut *store, (0, 0)).ok()?;
        let memory = store.data_mut().memory_view.take()?.as_le_slice(&*store).as_ptr();
        Some(Region::at(memory.addr() + top as usize, 1))
    }

    /// Returns a view of the first `bytes` bytes of guest memory, readable at any later time. `None` unless there is exactly one memory.
    pub(in crate::wasm) fn view(
        &self,
        store: &mut Store<HostState>,
        instance: &Instance,
        bytes: u64,
    ) -> Option<WasmList<u8>> {
        let [memory] = &self.access.memories[..] else {
            return None;
        };
        let show = instance.get_typed_func::<(u32, u32), ()>(&mut *store, &memory.show);
        show.ok()?
            .call(&mut *store, (0, bytes.min(READ_BYTES_MAX) as u32))
            .ok()?;
        store.data_mut().memory_view.take()
    }

    /// Takes an image: what differs from a fresh instance. Pages that did not change since `previous` are shared with
    /// it.
    pub(in crate::wasm) fn image(
        &self,
        store: &mut Store<HostState>,
        instance: &Instance,
        previous: Option<&Image>,
    ) -> wasmtime::Result<Image> {
        Packer::of_this_thread(|packer| self.compare(store, instance, previous, packer, Written::of))
    }

    /// Compares the pages that have been written with those of a fresh instance.
    pub(super) fn compare(
        &self,
        store: &mut Store<HostState>,
        instance: &Instance,
        previous: Option<&Image>,
        packer: &mut Packer,
        written: fn(&[u8]) -> Written,
    ) -> wasmtime::Result<Image> {
        let previous = previous.filter(|image| image.module == self.module);
        let mut memories = Vec::with_capacity(self.access.memories.len());
        for (index, memory) in self.access.memories.iter().enumerate() {
            let mut collector = Collector {
                packer: &mut *packer,
                written,
                base: &self.base.memories[index],
                previous: previous
                    .and_then(|image| image.memories.get(index))
                    .map_or(&[], |memory| &memory.pages),
                pages: Vec::new(),
                next: 0,
            };
            let wasm_pages = self
                .access
                .show(memory, store, instance, |bytes| collector.collect(bytes))?;
            let pages = collector.pages;
            memories.push(Memory { wasm_pages, pages });
        }
        let words = self.access.words(store, instance)?;
        let words = (0..).zip(words).zip(&self.base.words);
        let words = words
            .filter(|((_, is), was)| is != *was)
            .map(|(word, _)| word)
            .collect();
        Ok(Image {
            module: self.module,
            memories,
            words,
        })
    }

    /// Restores an image on a fresh instance.
    pub(in crate::wasm) fn restore(
        &self,
        store: &mut Store<HostState>,
        instance: &Instance,
        image: &Image,
    ) -> Result<(), Failure> {
        let fits = image.module == self.module
            && image.memories.len() == self.access.memories.len()
            && image.words.last().is_none_or(|(word, _)| *word < self.access.words);
        if !fits {
            return Err(Failure::new(TrapKind::Trap, "the image is of another module"));
        }
        let failed = |error| Failure::from_wasmtime(&error, None, None);
        for (memory, image) in self.access.memories.iter().zip(&image.memories) {
            self.grow(memory, store, instance, image.wasm_pages)?;
            self.put(memory, store, instance, &image.pages).map_err(failed)?;
        }
        self.write(store, instance, &image.words).map_err(failed)
    }

    /// Resets an instance to the state of a fresh one. Returns false if it has written more than `pages_max` pages, or if a memory has
    /// grown, which cannot be undone. The instance must then be dropped.
    pub(in crate::wasm) fn reset(
        &self,
        store: &mut Store<HostState>,
        instance: &Instance,
        pages_max: usize,
    ) -> wasmtime::Result<bool> {
        let fresh_pages: usize = self.base.memories.iter().map(|base| base.pages.len()).sum();
        if store.data().guard.memory_bytes() != (fresh_pages * PAGE_BYTES) as u64 {
            return Ok(false);
        }
        let seek = instance.get_typed_func::<(u32,), ()>(&mut *store, &self.access.seek)?;
        let mut count = 0;
        for (memory, base) in self.access.memories.iter().zip(&self.base.memories) {
            let (mut pages, mut first) = (Vec::new(), 0);
            self.access.show(memory, store, instance, |bytes| {
                for piece in bytes.chunks(PIECE_BYTES) {
                    let (written, len) = (Written::of(piece), piece.len() / PAGE_BYTES);
                    for page in (0..len).filter(|page| written.has(page * PAGE_BYTES)) {
                        // A page that an earlier use has written counts as written for ever.
                        count += 1;
                        if count <= pages_max {
                            let (now, was) = (&piece[page * PAGE_BYTES..][..PAGE_BYTES], base.page(first + page));
                            pages.extend(changed(now, was).map(|range| (first + page, range)));
                        }
                    }
                    first += len;
                }
            })?;
            if count > pages_max {
                return Ok(false);
            }
            let put = instance.get_typed_func::<(&[u8],), ()>(&mut *store, &memory.put)?;
            for (page, range) in pages {
                seek.call(&mut *store, ((page * PAGE_BYTES + range.start) as u32,))?;
                put.call(&mut *store, (&base.page(page)[range],))?;
            }
        }
        let words: Vec<_> = (0..).zip(self.base.words.iter().copied()).collect();
        self.write(store, instance, &words)?;
        Ok(true)
    }

    fn grow(
        &self,
        memory: &MemoryAccess,
        store: &mut Store<HostState>,
        instance: &Instance,
        wasm_pages: u32,
    ) -> Result<(), Failure> {
        let mut call = || {
            let size = instance.get_typed_func::<(), (u32,)>(&mut *store, &memory.size)?;
            let (size,) = size.call(&mut *store, ())?;
            let Some(more) = wasm_pages.checked_sub(size) else {
                return Ok(Err(Failure::new(
                    TrapKind::Trap,
                    "the image has less memory than a fresh instance",
                )));
            };
            if more == 0 {
                return Ok(Ok(()));
            }
            let grow = instance.get_typed_func::<(u32,), (u32,)>(&mut *store, &memory.grow)?;
            Ok(match grow.call(&mut *store, (more,))? {
                (u32::MAX,) => {
                    let limit = store.data().part.start.limits.memory_bytes;
                    let message = format!("the image needs memory beyond {limit} bytes");
                    Err(Failure::new(TrapKind::Memory, message))
                }
                _ => Ok(()),
            })
        };
        call().unwrap_or_else(|error: wasmtime::Error| Err(Failure::from_wasmtime(&error, None, None)))
    }

    /// Writes an image's pages into one linear memory. All other pages stay shared with the module's initial memory, or are never
    /// allocated.
    fn put(
        &self,
        memory: &MemoryAccess,
        store: &mut Store<HostState>,
        instance: &Instance,
        pages: &[(u32, Arc<Page>)],
    ) -> wasmtime::Result<()> {
        if pages.is_empty() {
            return Ok(());
        }
        let seek = instance.get_typed_func::<(u32,), ()>(&mut *store, &self.access.seek)?;
        let put = instance.get_typed_func::<(&[u8],), ()>(&mut *store, &memory.put)?;
        let mut buffer = vec![0; pages.len().min(WRITE_PAGES_MAX) * PAGE_BYTES];
        for run in pages.chunk_by(|(before, _), (after, _)| before + 1 == *after) {
            for run in run.chunks(WRITE_PAGES_MAX) {
                let bytes = &mut buffer[..run.len() * PAGE_BYTES];
                for (to, (_, page)) in bytes.chunks_mut(PAGE_BYTES).zip(run) {
                    page.unpack(to).map_err(wasmtime::Error::new)?;
                }
                seek.call(&mut *store, (run[0].0 * PAGE_BYTES as u32,))?;
                put.call(&mut *store, (bytes,))?;
            }
        }
        Ok(())
    }

    fn write(&self, store: &mut Store<HostState>, instance: &Instance, words: &[(u32, u64)]) -> wasmtime::Result<()> {
        let write = instance.get_typed_func::<(u32, u64), ()>(&mut *store, &self.access.write)?;
        for word in words {
            write.call(&mut *store, *word)?;
        }
        Ok(())
    }
}

/// Collects the pages of one memory that differ from a fresh instance.
struct Collector<'a> {
    packer: &'a mut Packer,
    written: fn(&[u8]) -> Written,
    base: &'a BaseMemory,
    /// The pages of the previous image that have not been reached yet.
    previous: &'a [(u32, Arc<Page>)],
    pages: Vec<(u32, Arc<Page>)>,
    /// The index of the next page.
    next: u32,
}

impl<'a> Collector<'a> {
    fn collect(&mut self, bytes: &[u8]) {
        for piece in bytes.chunks(PIECE_BYTES) {
            let written = (self.written)(piece);
            if written.is_untouched() {
                self.next += (piece.len() / PAGE_BYTES) as u32;
                self.previous = &self.previous[self.previous.partition_point(|(at, _)| *at < self.next)..];
                continue;
            }
            for (at, page) in (0..).step_by(PAGE_BYTES).zip(piece.chunks(PAGE_BYTES)) {
                let index = self.next;
                self.next += 1;
                let before = self.take_previous(index);
                if !written.has(at) {
                    continue;
                }
                // Most pages are as in the previous image, and then the fresh page need not be fetched.
                let hash = before.map(|_| xxh3_128(page));
                if let Some(same) = before.filter(|before| Some(before.hash) == hash) {
                    self.pages.push((index, Arc::clone(same)));
                } else if page != self.base.page(index as usize) {
                    let packed = self.packer.pack(page, hash.unwrap_or_else(|| xxh3_128(page)));
                    self.pages.push((index, Arc::new(packed)));
                }
            }
        }
    }

    /// The previous image's page with this index. Both lists are walked in the same order.
    fn take_previous(&mut self, index: u32) -> Option<&'a Arc<Page>> {
        match self.previous {
            [(at, page), rest @ ..] if *at == index => {
                self.previous = rest;
                Some(page)
            }
            _ => None,
        }
    }
}
