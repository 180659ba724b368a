//! The sections of a core module or a component, as bytes.

use wasm_encoder::Encode;
use wasmparser::{BinaryReader, BinaryReaderError};

/// Magic number and version.
pub(super) const HEADER_BYTES: usize = 8;

/// The id and the contents of each section.
pub(super) fn sections(binary: &[u8]) -> Result<Vec<(u8, &[u8])>, BinaryReaderError> {
    let (mut reader, mut sections) = (BinaryReader::new(binary, 0), Vec::new());
    reader.read_bytes(HEADER_BYTES)?;
    while !reader.eof() {
        let (id, len) = (reader.read_u8()?, reader.read_var_u32()?);
        sections.push((id, reader.read_bytes(len as usize)?));
    }
    Ok(sections)
}

pub(super) fn append_section(binary: &mut Vec<u8>, id: u8, contents: &[u8]) {
    binary.push(id);
    contents.encode(binary);
}
