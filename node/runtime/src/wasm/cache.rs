//! A cache of compiled code on disk, so that a restart need not compile again. Code that is missing, damaged or from
//! another build is compiled again and replaced.
//!
//! Invariant: wasmtime gets only bytes with a valid checksum, which protects against accidents, from a file and a directory that no
//! other user can have written (`cache/directory.rs`). It runs them as native code, outside of any sandbox.

mod directory;

use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use ring::digest::{SHA256, SHA256_OUTPUT_LEN, digest};
use rookery_component::sections::sections;
use rookery_protocol::Digest;
use tracing::{debug, warn};
use wasm_encoder::{ComponentSectionId, SectionId};
use wasmtime::component::Component;

use self::directory::{Directory, UNFINISHED};
use super::accessor;

/// The size limit of one cache directory. A compiled script with a physics engine takes about 25 MiB.
const BYTES_MAX: u64 = 2 << 30;

/// The code size below which a component with a lot of data (over `BULKY_DATA_BYTES`) is not worth caching, such as an interpreted script
/// with packages. Compiling it is about as fast as reading and verifying a cache file, and faster than writing one. Its cache file holds no
/// code, and only records that it was compiled.
const TRIVIAL_CODE_BYTES: usize = 4 << 10;
const BULKY_DATA_BYTES: usize = 2 << 20;

/// A directory of `.cwasm` files.
#[derive(Debug)]
pub struct Cache {
    dir: Directory,
    /// A hash of the engine's version, its settings, the processor and the accessor's version. It is part of the file
    /// names, so code of another build is not found.
    build: u64,
}

impl Cache {
    pub(super) fn new(dir: PathBuf, engine: &wasmtime::Engine) -> Cache {
        let mut hasher = DefaultHasher::new();
        engine.precompile_compatibility_hash().hash(&mut hasher);
        accessor::VERSION.hash(&mut hasher);
        Cache {
            dir: Directory::new(dir),
            build: hasher.finish(),
        }
    }

    /// Takes code from the cache, if there is one, or compiles it and puts it there.
    pub(super) fn load_or_compile<C: Code>(
        cache: Option<&Cache>,
        engine: &wasmtime::Engine,
        digest: Digest,
        binary: &[u8],
    ) -> wasmtime::Result<C> {
        if let Some(code) = cache.and_then(|cache| cache.load(engine, digest)) {
            return Ok(code);
        }
        let code = C::compile(engine, binary)?;
        if let Some(cache) = cache {
            cache.store(digest, (!is_mostly_data(binary)).then_some(&code));
        }
        Ok(code)
    }

    /// The compiled code, if it is cached and intact.
    fn load<C: Code>(&self, engine: &wasmtime::Engine, digest: Digest) -> Option<C> {
        let name = self.name(digest);
        let path = self.dir.path().join(&name);
        let mut bytes = Vec::new();
        let read = |mut file: std::fs::File| {
            // It counts as used now, unless the file is root's.
            let _ = file.set_modified(std::time::SystemTime::now());
            file.read_to_end(&mut bytes)
        };
        if let Err(error) = self.dir.open(&name).and_then(read) {
            if error.kind() != io::ErrorKind::NotFound {
                warn!(path = %path.display(), error = %error, "compiled module is not loaded, compiling it again");
            }
            return None;
        }
        let Some(code) = verified(&bytes) else {
            warn!(path = %path.display(), "compiled module is damaged, compiling it again");
            return None;
        };
        if code.0.is_empty() {
            return None;
        }
        match C::from_cache(engine, code) {
            Ok(code) => Some(code),
            Err(error) => {
                debug!(path = %path.display(), error = %error, "compiled module is of another build, compiling it again");
                None
            }
        }
    }

    /// Whether there is a file for this component that may be loaded, intact or not.
    pub(super) fn has(&self, digest: Digest) -> bool {
        self.dir.open(&self.name(digest)).is_ok()
    }

    pub(super) fn remove(&self, digest: Digest) {
        let _ = std::fs::remove_file(self.dir.path().join(self.name(digest)));
    }

    /// Stores compiled code. A failure only costs the next start a compilation, so it is logged and ignored.
    fn store(&self, digest: Digest, code: Option<&impl Code>) {
        let path = self.dir.path().join(self.name(digest));
        let written = code
            .map_or(Ok(Vec::new()), Code::to_cache)
            .map_err(io::Error::other)
            .and_then(|code| self.write(&path, &code));
        if let Err(error) = written {
            warn!(path = %path.display(), error = %error, "compiled module not kept");
        }
    }

    /// Writes a cache file atomically, then trims the directory. Several processes may share the directory: the last rename wins, and all
    /// write the same content.
    fn write(&self, path: &Path, code: &[u8]) -> io::Result<()> {
        self.dir.create()?;
        let mut file = tempfile::Builder::new()
            .suffix(UNFINISHED)
            .make_in(self.dir.path(), rookery_platform::ownership::create_private)?;
        file.write_all(digest(&SHA256, code).as_ref())?;
        file.write_all(code)?;
        file.persist(path)?;
        self.dir.trim(BYTES_MAX)
    }

    fn name(&self, digest: Digest) -> String {
        format!("{digest}-{:016x}.cwasm", self.build)
    }
}

fn is_mostly_data(binary: &[u8]) -> bool {
    fn within(binary: &[u8], wanted: u8) -> impl Iterator<Item = &[u8]> {
        let all = sections(binary).unwrap_or_default().into_iter();
        all.filter_map(move |(id, section)| (id == wanted).then_some(section))
    }
    let bytes_of = |id: SectionId| -> usize {
        let modules = within(binary, ComponentSectionId::CoreModule as u8);
        modules
            .flat_map(|module| within(module, id as u8))
            .map(<[u8]>::len)
            .sum()
    };
    wasmparser::Parser::is_component(binary)
        && within(binary, ComponentSectionId::Component as u8).next().is_none()
        && bytes_of(SectionId::Code) < TRIVIAL_CODE_BYTES
        && bytes_of(SectionId::Data) > BULKY_DATA_BYTES
}

/// Compiled code that Rookery's own [`Code::to_cache`] produced, and whose checksum is valid.
pub(super) struct Verified<'a>(&'a [u8]);

/// The code in a cache file, if its checksum is valid.
fn verified(bytes: &[u8]) -> Option<Verified<'_>> {
    let (checksum, code) = bytes.split_at_checked(SHA256_OUTPUT_LEN)?;
    (digest(&SHA256, code).as_ref() == checksum).then_some(Verified(code))
}

/// What wasmtime compiles: a component or a core module.
pub(super) trait Code: Sized {
    fn compile(engine: &wasmtime::Engine, binary: &[u8]) -> wasmtime::Result<Self>;
    fn to_cache(&self) -> wasmtime::Result<Vec<u8>>;
    fn from_cache(engine: &wasmtime::Engine, code: Verified<'_>) -> wasmtime::Result<Self>;
}

macro_rules! code {
    ($kind:ty) => {
        impl Code for $kind {
            fn compile(engine: &wasmtime::Engine, binary: &[u8]) -> wasmtime::Result<Self> {
                Self::from_binary(engine, binary)
            }

            fn to_cache(&self) -> wasmtime::Result<Vec<u8>> {
                self.serialize()
            }

            #[allow(unsafe_code)]
            fn from_cache(engine: &wasmtime::Engine, code: Verified<'_>) -> wasmtime::Result<Self> {
                // SAFETY: see `Verified`. wasmtime itself refuses code of another kind, version, processor or configuration.
                unsafe { Self::deserialize(engine, code.0) }
            }
        }
    };
}

code!(Component);
code!(wasmtime::Module);
