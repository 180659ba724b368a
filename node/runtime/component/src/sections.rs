//! Reads and writes the sections of a core module or a component as raw bytes.

use wasm_encoder::{Encode, MemoryType};
use wasmparser::{BinaryReader, BinaryReaderError};

/// The size of a WebAssembly binary's header: magic number and version.
pub const HEADER_BYTES: usize = 8;

/// An empty custom section named `rookery:shared-code`. At the end of a core module, it marks code that many components share and that a
/// node compiles only once.
pub const MARK: &[u8] = b"\0\x14\x13rookery:shared-code";

/// The id and the contents of each section.
pub fn sections(binary: &[u8]) -> Result<Vec<(u8, &[u8])>, BinaryReaderError> {
    let (mut reader, mut sections) = (BinaryReader::new(binary, 0), Vec::new());
    reader.read_bytes(HEADER_BYTES)?;
    while !reader.eof() {
        let (id, len) = (reader.read_u8()?, reader.read_var_u32()?);
        sections.push((id, reader.read_bytes(len as usize)?));
    }
    Ok(sections)
}

pub fn append_section(binary: &mut Vec<u8>, id: u8, contents: &[u8]) {
    binary.push(id);
    contents.encode(binary);
}

pub fn plain_memory(pages: u64) -> MemoryType {
    MemoryType {
        minimum: pages,
        maximum: None,
        memory64: false,
        shared: false,
        page_size_log2: None,
    }
}
