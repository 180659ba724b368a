//! A recording: a match as a file. It has the component, a snapshot (the base), the journal since and the final state. With
//! the file, anybody can replay the match without a node and check that it comes to the same state.
//!
//! Invariant: a recording is read as it was written, byte for byte. A file with one flipped bit is refused.

#![deny(clippy::disallowed_methods)]

use bytes::Bytes;
use ring::digest::{Context, SHA256, digest};
use rookery_protocol::Digest;
use rookery_protocol::peer::MatchFailure;

use super::event::Outcome;
use super::journal::{JournalError, Records};
use super::machine::{Applied, Diverged, Divergence, Match};
use super::part::{DecodeError, HostPart};
use super::recording_buffer::RecordingPiece;
use crate::wasm::{Failure, Image, ImageError, Module, ModuleError};

/// The start of every recording. The last byte is the version.
const MAGIC: [u8; 8] = *b"rookrec\x01";

/// The number of sections. They are written in the order of [`Recording::encode`].
const SECTIONS: usize = 6;

/// A match as captured on its thread, to be encoded elsewhere.
#[derive(Debug)]
pub struct MatchCapture {
    pub(super) image: Option<Image>,
    pub(super) base: HostPart,
    pub(super) journal: Vec<u8>,
    pub(super) last: HostPart,
    pub(super) hash: Option<Digest>,
}

impl MatchCapture {
    /// Encodes the capture as a recording. The component is left out, since the cluster stores it under its digest.
    pub fn record(&self) -> Recording {
        Recording {
            component: Bytes::new(),
            image: self.image.as_ref().map_or(Bytes::new(), |image| image.encode().into()),
            base: self.base.encode().into(),
            journal: self.journal.clone().into(),
            last: self.last.encode().into(),
            hash: self.hash,
        }
    }
}

impl RecordingPiece {
    /// Encodes this piece as a recording, with empty sections for the parts that it lacks.
    pub fn record(&self) -> Recording {
        let encoded = |part: &HostPart| Bytes::from(part.encode());
        Recording {
            component: Bytes::new(),
            image: self.image.as_ref().map_or(Bytes::new(), |image| image.encode().into()),
            base: self.base.as_deref().map_or(Bytes::new(), encoded),
            journal: self.journal.encode().into(),
            last: self.end.as_ref().map_or(Bytes::new(), |(last, _)| encoded(last)),
            hash: self.end.as_ref().and_then(|(_, hash)| *hash),
        }
    }
}

/// The sections of a recording, not decoded yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recording {
    /// The module's WebAssembly component. Empty while the recording is sent between nodes.
    pub component: Bytes,
    /// The guest's memory in the starting snapshot; empty for a fresh instance.
    pub image: Bytes,
    /// The encoded `HostPart` of the starting snapshot; empty in a piece that continues a chapter of a whole-match recording.
    pub base: Bytes,
    pub journal: Bytes,
    /// The encoded `HostPart` at the end, with its recent outputs; empty in a chapter after which the match went on.
    pub last: Bytes,
    /// The state hash at the end; none if the match failed and could not be rebuilt.
    pub hash: Option<Digest>,
}

/// The file is not a recording, or is damaged.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum RecordingError {
    #[error("it is not a recording of a match")]
    NotARecording,
    #[error("it is a recording of version {0}, which this build does not read")]
    Version(u8),
    #[error("it is damaged: {0}")]
    Damaged(&'static str),
}

impl Recording {
    /// Encodes the file. It ends with the SHA-256 of everything before.
    pub fn encode(&self) -> Bytes {
        let hash = self.hash.map_or(Vec::new(), |hash| hash.0.to_vec());
        let sections: [&[u8]; SECTIONS] = [
            &self.component,
            &self.image,
            &self.base,
            &self.journal,
            &self.last,
            &hash,
        ];
        let len: usize = sections.iter().map(|section| section.len() + 8).sum();
        let mut out = Vec::with_capacity(MAGIC.len() + len + 32);
        out.extend_from_slice(&MAGIC);
        for section in sections {
            out.extend_from_slice(&(section.len() as u64).to_le_bytes());
            out.extend_from_slice(section);
        }
        let sum = digest(&SHA256, &out);
        out.extend_from_slice(sum.as_ref());
        out.into()
    }

    /// Decodes what [`Recording::encode`] wrote, without copying it.
    pub fn decode(file: &Bytes) -> Result<Recording, RecordingError> {
        let (name, version) = MAGIC.split_at(MAGIC.len() - 1);
        if !file.starts_with(name) {
            return Err(RecordingError::NotARecording);
        }
        match file.get(name.len()) {
            Some(found) if *found == version[0] => {}
            Some(found) => return Err(RecordingError::Version(*found)),
            None => return Err(RecordingError::NotARecording),
        }
        let body = file.len().checked_sub(32).filter(|body| *body >= MAGIC.len());
        let body = body.ok_or(RecordingError::Damaged("it is cut off"))?;
        let mut context = Context::new(&SHA256);
        context.update(&file[..body]);
        if context.finish().as_ref() != &file[body..] {
            return Err(RecordingError::Damaged("its checksum is not that of its content"));
        }
        Self::sections(&file.slice(MAGIC.len()..body))
    }

    fn sections(body: &Bytes) -> Result<Recording, RecordingError> {
        let mut at = 0;
        let mut section = || {
            let len = body
                .get(at..at + 8)
                .and_then(|len| len.try_into().ok())
                .map(u64::from_le_bytes);
            let len = len.and_then(|len| usize::try_from(len).ok());
            let len = len.filter(|len| *len <= body.len() - at - 8);
            let len = len.ok_or(RecordingError::Damaged("a section is cut off"))?;
            let section = body.slice(at + 8..at + 8 + len);
            at += 8 + len;
            Ok(section)
        };
        let recording = Recording {
            component: section()?,
            image: section()?,
            base: section()?,
            journal: section()?,
            last: section()?,
            hash: match section()? {
                hash if hash.is_empty() => None,
                hash => {
                    Some(Digest(hash.as_ref().try_into().map_err(|_| {
                        RecordingError::Damaged("its state hash has another length")
                    })?))
                }
            },
        };
        if at != body.len() {
            return Err(RecordingError::Damaged("something follows its end"));
        }
        Ok(recording)
    }

    /// The digest of the module that the recorded match runs.
    pub fn digest(&self) -> Result<Digest, UnplayableError> {
        let base = HostPart::decode(&self.base).map_err(UnplayableError::Part)?;
        Ok(base.start().digest)
    }

    /// Compiles the recording's component, and sets the match up at the starting snapshot for replay.
    #[cfg(test)]
    pub(crate) fn play(&self, engine: &crate::wasm::Engine) -> Result<Playback, UnplayableError> {
        self.play_on(&engine.compile(&self.component).map_err(UnplayableError::Module)?)
    }

    /// Sets the match up at the recording's starting snapshot for replay. `module` must be the recording's component, already compiled.
    pub fn play_on(&self, module: &Module) -> Result<Playback, UnplayableError> {
        let base = HostPart::decode(&self.base).map_err(UnplayableError::Part)?;
        let has_end = !self.last.is_empty();
        let last = HostPart::decode(if has_end { &self.last } else { &self.base }).map_err(UnplayableError::Part)?;
        let image = match self.image.is_empty() {
            true => None,
            false => Some(Image::decode(&self.image).map_err(UnplayableError::Image)?),
        };
        let digest = module.digest();
        if base.start().digest != digest || image.as_ref().is_some_and(|image| image.module() != digest) {
            return Err(UnplayableError::AnotherModule);
        }
        let records = Records::read(self.journal.clone()).map_err(UnplayableError::Journal)?;
        if records.after() != (base.event_no(), base.now_ms()) {
            return Err(UnplayableError::Gap);
        }
        let game = Match::assemble(module, base, image.as_ref()).map_err(UnplayableError::Instance)?;
        Ok(Playback {
            game,
            records,
            last,
            has_end,
            hash: self.hash,
        })
    }
}

/// The recording is intact, but cannot be replayed.
#[derive(Debug, thiserror::Error)]
pub enum UnplayableError {
    #[error("its state cannot be read")]
    Part(#[source] DecodeError),
    #[error("its image cannot be read")]
    Image(#[source] ImageError),
    #[error("its journal cannot be read")]
    Journal(#[source] JournalError),
    #[error("its component is no match logic for this build")]
    Module(#[source] ModuleError),
    #[error("its component is not that of the match")]
    AnotherModule,
    #[error("its journal does not begin where its base ends")]
    Gap,
    #[error("its match cannot be set up")]
    Instance(#[source] Failure),
}

/// A recording that is being replayed.
pub struct Playback {
    game: Match,
    records: Records,
    last: HostPart,
    has_end: bool,
    hash: Option<Digest>,
}

impl Playback {
    /// Replays the next event. None if there are no more.
    pub fn next(&mut self, applied: &mut Applied) -> Option<Result<(), Diverged>> {
        let event = self.records.after().0 + 1;
        let recorded = match self.records.next()? {
            Ok(recorded) => recorded,
            Err(error) => {
                let how = Divergence::Record(error);
                return Some(Err(Diverged { event, how }));
            }
        };
        Some(self.game.replay(recorded, applied))
    }

    /// If the next event's call was aborted when it was recorded, makes that call on a copy and returns its failure. A replay itself skips
    /// the call. `None` for other events, and if the call does not fail here: one that ran out of time may finish on a faster machine.
    pub fn failure_ahead(&mut self) -> Option<MatchFailure> {
        let recorded = self.records.clone().next()?.ok()?;
        matches!(recorded.outcome, Outcome::Trapped(_))
            .then(|| self.game.fail_on_copy(recorded.at_ms, recorded.event))?
    }

    /// The match as far as it was replayed.
    pub fn game(&mut self) -> &mut Match {
        &mut self.game
    }

    /// The `HostPart` at the end of the recording, or that of its starting snapshot if the recording lacks the end.
    pub fn recorded(&self) -> &HostPart {
        &self.last
    }

    /// Whether the recording has the state at its end.
    pub fn has_end(&self) -> bool {
        self.has_end
    }

    /// Checks, after the last event, that the match came to the recorded state.
    ///
    /// # Errors
    /// It came to another state.
    pub fn finish(&mut self) -> Result<Option<Digest>, Diverged> {
        let hash = self.game.state_hash();
        let event = self.game.part().event_no();
        let is_same = (!self.has_end || event == self.last.event_no()) && (self.hash.is_none() || self.hash == hash);
        match is_same {
            true => Ok(hash),
            false => Err(Diverged {
                event,
                how: Divergence::State,
            }),
        }
    }
}

#[cfg(test)]
mod tests;
