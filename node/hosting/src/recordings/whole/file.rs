//! Encodes and decodes the file format of a whole-match recording: the number of chapters, then each chapter as a length-prefixed recording
//! of its own. The first chapter of each module version includes its component. A single chapter that has the final state is written as
//! that recording alone, which every release reads.
//!
//! Invariant: a file with one flipped bit is refused.

use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes};
use rookery_protocol::Digest;
use rookery_runtime::matches::recording::{Recording, RecordingError, UnplayableError};

use super::{Piece, WholeRecording};

const MAGIC: [u8; 8] = *b"rookrec\x02";

/// A recording, with the WebAssembly components needed to replay it.
#[derive(Debug)]
pub struct RecordingFile {
    /// The recording, which has at least one chapter.
    pub whole: WholeRecording,
    /// The component of each module version that a chapter uses.
    pub components: BTreeMap<Digest, Bytes>,
}

#[derive(Debug, thiserror::Error)]
pub enum FileError {
    #[error(transparent)]
    Unreadable(#[from] RecordingError),
    #[error(transparent)]
    Unplayable(#[from] UnplayableError),
}

impl RecordingFile {
    pub(crate) fn encode(mut self) -> Bytes {
        let chapters = self.whole.chapters();
        let mut encoded = chapters.iter().map(|chapter| {
            let component = self.components.remove(&chapter.digest()).unwrap_or_default();
            Recording {
                component,
                ..chapter.recording()
            }
            .encode()
        });
        if chapters.len() == 1 && self.whole.has_end() {
            return encoded.next().unwrap_or_default();
        }
        let mut out = MAGIC.to_vec();
        out.put_u64_le(chapters.len() as u64);
        for chapter in encoded {
            out.put_u64_le(chapter.len() as u64);
            out.extend_from_slice(&chapter);
        }
        out.into()
    }

    /// Decodes a recording file, in either the single-chapter or the multi-chapter format.
    ///
    /// # Errors
    /// The file is not a recording, or is damaged.
    pub fn decode(file: Bytes) -> Result<Self, FileError> {
        let (mut pieces, mut components) = (Vec::new(), BTreeMap::new());
        for chapter in chapters(file)? {
            let mut sections = Recording::decode(&chapter)?;
            let (digest, component) = (sections.digest()?, std::mem::take(&mut sections.component));
            components.entry(digest).or_insert(component);
            pieces.push(Piece::read(sections, 0)?);
        }
        let whole = WholeRecording::of(pieces);
        Ok(Self { whole, components })
    }
}

fn chapters(mut file: Bytes) -> Result<Vec<Bytes>, RecordingError> {
    if !file.starts_with(&MAGIC) {
        return Ok(vec![file]);
    }
    file.advance(MAGIC.len());
    let cut_off = || RecordingError::Damaged("it is cut off");
    let mut chapters = Vec::new();
    for _ in 0..file.try_get_u64_le().map_err(|_| cut_off())? {
        let len = file.try_get_u64_le().ok().filter(|len| *len <= file.len() as u64);
        chapters.push(file.split_to(len.ok_or_else(cut_off)? as usize));
    }
    match file.is_empty() && !chapters.is_empty() {
        true => Ok(chapters),
        false => Err(RecordingError::Damaged(
            "it has another number of chapters than it says",
        )),
    }
}
