//! Decides how a file of a game's page is encoded for a request: as it is stored, compressed, or recoded. It reads and compresses nothing.
//!
//! Invariant: only files named like those of a Unity build are treated as already encoded content. Any other `.gz` or `.br` file is a
//! download, or its page decodes it itself.

#![deny(clippy::disallowed_methods)]

use rookery_compression::{Accepted, Encoding};

use super::answer::content_type;

/// The minimum size of a file that is compressed. A shorter file fits into one packet anyway.
pub(super) const COMPRESSED_FROM_BYTES: u64 = 1 << 10;

/// How many leading bytes of a `.unityweb` file are searched for its compression marker. In gzip the marker follows the file's name.
pub(super) const MARK_WITHIN_BYTES: u64 = 512;

/// The file extensions that precede `.gz` or `.br` in a Unity build.
const OF_UNITY: [&str; 5] = [".data", ".js", ".mem", ".symbols.json", ".wasm"];

/// The extensions of archives and of formats that are already compressed. For other files, compression is tried once.
const PACKED: &str = "7z aab aac apk avif br bz2 deb dmg flac gif gz heic ipa jar jpeg jpg jxl lz4 m4a m4v mkv mov mp3 mp4 oga ogg ogv \
                      opus png rar rpm tar tgz webm webp woff woff2 xz zip zst";

/// The kind of a file's bytes: compressed already, or not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Packing {
    /// The file is not worth compressing.
    Opaque,
    Compressible,
    /// Unity has compressed the file, and Unity's loader relies on the browser to decode it.
    Encoded(Encoding),
    /// Unity has compressed the file. If the browser does not decode it, Unity's loader does, more slowly.
    WithFallback(Encoding),
}

/// How a file is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Plan {
    /// Send the stored bytes, with this `Content-Encoding`.
    Stored(Encoding),
    /// Send a compressed copy if one is ready soon, and otherwise the stored bytes.
    Compressed(Encoding),
    /// Send a copy in another encoding, since the client cannot decode the stored one.
    Recoded { from: Encoding, to: Encoding },
}

impl Packing {
    /// Classifies a file by its path, length and first bytes. `start` is the beginning of a file that [may have a marker](may_have_mark),
    /// and empty for any other.
    pub(super) fn of(path: &str, len: u64, start: &[u8]) -> Self {
        let has = |mark: &[u8]| start.windows(mark.len()).any(|part| part == mark);
        let ending = path.rsplit_once('.').map_or("", |(_, ending)| ending);
        if let Some(encoding) = encoding_by_name(path) {
            Self::Encoded(encoding)
        } else if start.starts_with(b"\x1f\x8b") && has(b"UnityWeb Compressed Content (gzip)") {
            Self::WithFallback(Encoding::Gzip)
        } else if has(b"UnityWeb Compressed Content (brotli)") {
            Self::WithFallback(Encoding::Brotli)
        } else if len < COMPRESSED_FROM_BYTES || PACKED.split(' ').any(|one| one.eq_ignore_ascii_case(ending)) {
            Self::Opaque
        } else {
            Self::Compressible
        }
    }

    /// Decides how to send the file, given the encodings that the client accepts. A range request is not compressed: its offsets refer to
    /// the stored bytes, which are the same on every node.
    pub(super) fn plan(self, accepted: Accepted, asks_range: bool) -> Plan {
        match self {
            Self::Compressible if !asks_range => match accepted.best_of(&[Encoding::Brotli, Encoding::Gzip]) {
                Encoding::Identity => Plan::Stored(Encoding::Identity),
                best => Plan::Compressed(best),
            },
            Self::Encoded(encoding) if !accepted.is_stated() => Plan::Stored(encoding),
            Self::Encoded(encoding) | Self::WithFallback(encoding) if accepted.takes(encoding) => {
                Plan::Stored(encoding)
            }
            // Browsers offer Brotli only to secure origins.
            Self::Encoded(from) => Plan::Recoded {
                from,
                to: accepted.best_of(&[Encoding::Gzip]),
            },
            Self::Opaque | Self::Compressible | Self::WithFallback(_) => Plan::Stored(Encoding::Identity),
        }
    }

    /// The `Content-Type` of a file that is sent in this encoding.
    pub(super) fn content_type(self, path: &str, sent_as: Encoding) -> String {
        let inner = path.rsplit_once('.').map_or(path, |(inner, _)| inner);
        match (self, sent_as) {
            (Self::Opaque | Self::Compressible, _) | (Self::WithFallback(_), Encoding::Identity) => content_type(path),
            // Unity's manual asks for it: Safari does not decode `application/octet-stream` (WebKit's bug 247421).
            (Self::Encoded(_), Encoding::Gzip) if ends_with(inner, ".data") => "application/gzip".into(),
            (Self::Encoded(_) | Self::WithFallback(_), _) => content_type(inner),
        }
    }
}

/// The `Content-Encoding` and `Content-Type` that a Unity-compressed file needs. Used when another server has sent the file without them.
pub fn headers_of_unity(path: &str) -> Option<(&'static str, String)> {
    let encoding = encoding_by_name(path)?;
    Some((encoding.name(), Packing::Encoded(encoding).content_type(path, encoding)))
}

/// Whether only the file's beginning tells its encoding, as in a build of Unity with "Decompression Fallback".
pub(super) fn may_have_mark(path: &str) -> bool {
    ends_with(path, ".unityweb")
}

fn encoding_by_name(path: &str) -> Option<Encoding> {
    let (inner, ending) = path.rsplit_once('.')?;
    let encoding = match ending.to_ascii_lowercase().as_str() {
        "gz" => Encoding::Gzip,
        "br" => Encoding::Brotli,
        _ => return None,
    };
    OF_UNITY.iter().any(|one| ends_with(inner, one)).then_some(encoding)
}

fn ends_with(path: &str, ending: &str) -> bool {
    let tail = path.as_bytes().rchunks(ending.len()).next();
    tail.is_some_and(|tail| tail.eq_ignore_ascii_case(ending.as_bytes()))
}
