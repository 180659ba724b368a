//! Handles HTTP content codings: finds which ones a request accepts, and converts bytes between them. It uses no files and no threads.
//!
//! No public function is generic. The libraries' generic code is therefore compiled in this crate, which is optimised even in a development
//! build.

mod accepted;

use std::io::{self, Read, Write};

use brotli::enc::BrotliEncoderParams;
use flate2::Compression;
use flate2::read::{GzEncoder, MultiGzDecoder};

pub use self::accepted::Accepted;

/// The Brotli quality level. Higher levels take several times as long and save only a few percent.
const BROTLI_QUALITY: i32 = 5;
/// The Brotli window size, 4 MiB. It bounds the memory of both encoder and decoder.
const BROTLI_WINDOW_BITS: i32 = 22;
const BUFFER_BYTES: usize = 64 << 10;

/// A content coding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Encoding {
    Identity,
    Gzip,
    Brotli,
}

impl Encoding {
    /// The encoding's name in `Accept-Encoding` and `Content-Encoding`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Identity => "identity",
            Self::Gzip => "gzip",
            Self::Brotli => "br",
        }
    }
}

/// Reads `input`, which has the encoding `from`, and writes its content in the encoding `to`. It blocks, in bounded memory.
///
/// # Errors
/// The input is not in its encoding, or cannot be read, or the output cannot be written. `FileTooLarge` if the content exceeds `len_max`.
pub fn recode(
    input: &mut dyn Read,
    from: Encoding,
    output: &mut dyn Write,
    to: Encoding,
    len_max: u64,
) -> io::Result<()> {
    let content: Box<dyn Read> = match from {
        Encoding::Identity => Box::new(input),
        Encoding::Gzip => Box::new(MultiGzDecoder::new(input)),
        Encoding::Brotli => Box::new(brotli::Decompressor::new(input, BUFFER_BYTES)),
    };
    let mut content = content.take(len_max.saturating_add(1));
    match to {
        Encoding::Identity => drop(io::copy(&mut content, output)?),
        Encoding::Gzip => drop(io::copy(
            &mut GzEncoder::new(&mut content, Compression::default()),
            output,
        )?),
        Encoding::Brotli => {
            let params = BrotliEncoderParams {
                quality: BROTLI_QUALITY,
                lgwin: BROTLI_WINDOW_BITS,
                ..BrotliEncoderParams::default()
            };
            brotli::BrotliCompress(&mut content, &mut &mut *output, &params)?;
        }
    }
    if content.limit() == 0 {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    output.flush()
}

/// Returns `content` in an encoding. It blocks.
pub fn encode(mut content: &[u8], to: Encoding) -> Vec<u8> {
    let mut encoded = Vec::new();
    recode(&mut content, Encoding::Identity, &mut encoded, to, u64::MAX).expect("memory can be read and written");
    encoded
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: [Encoding; 3] = [Encoding::Identity, Encoding::Gzip, Encoding::Brotli];

    #[test]
    fn content_survives_every_pair_of_encodings() {
        let content: Vec<u8> = (0..50_000_u32).flat_map(|n| (n % 999).to_le_bytes()).collect();
        for (from, to) in ALL.into_iter().flat_map(|from| ALL.map(|to| (from, to))) {
            let (mut recoded, mut decoded) = (Vec::new(), Vec::new());
            recode(&mut &encode(&content, from)[..], from, &mut recoded, to, 200_000).unwrap();
            recode(&mut &recoded[..], to, &mut decoded, Encoding::Identity, 200_000).unwrap();
            assert!(decoded == content, "{from:?} to {to:?}");
            assert_eq!(recoded.len() < content.len(), to != Encoding::Identity);
        }
    }

    #[test]
    fn content_beyond_its_bound_is_an_error_however_small_its_encodings_are() {
        let encoded = encode(&[0; 100_001], Encoding::Brotli);
        let recoded = recode(
            &mut &encoded[..],
            Encoding::Brotli,
            &mut io::sink(),
            Encoding::Gzip,
            100_000,
        );
        assert_eq!(recoded.unwrap_err().kind(), io::ErrorKind::FileTooLarge);
    }

    #[test]
    fn input_that_is_cut_is_an_error() {
        for (from, to) in ALL[1..].iter().flat_map(|from| ALL.map(|to| (*from, to))) {
            let encoded = encode(&b"a wasm file ".repeat(1_000), from);
            let recoded = recode(&mut &encoded[..encoded.len() - 2], from, &mut io::sink(), to, u64::MAX);
            assert!(recoded.is_err(), "{from:?} to {to:?}");
        }
    }
}
