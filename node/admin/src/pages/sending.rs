//! Answers a request for one file of a game's page, wherever that is stored: with its encoding, its entity tag, a range, and the game's
//! headers. [`packing`] decides the encoding, and [`copies`](super::copies) compresses.
//!
//! Invariant: two answers with the same entity tag have the same content, encoding and added headers.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::header::{
    ACCEPT_RANGES, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE, ETAG, IF_MATCH, VARY,
    X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::Response;
use futures_util::{StreamExt, TryStreamExt, stream};
use rookery_boxed::boxed;
use rookery_compression::Encoding;
use rookery_config::PageHeaders;
use rookery_releases::manifest::sha256;

use super::answer::{self, NOT_STORED, SERVED_BY_NODE};
use super::content::{Content, Origin};
use super::copies::{Copies, Found};
use super::packing::{self, MARK_WITHIN_BYTES, Packing, Plan};
use super::{accepted, is_known, is_wanted};

/// How long after a compression has started requests still wait for it. Later requests get the stored bytes at once.
const COMPRESSED_WITHIN: Duration = Duration::from_secs(1);

/// How long a request waits for a re-encoded copy when the client cannot decode the stored bytes. The listener times out after 30 s.
const RECODED_WITHIN: Duration = Duration::from_secs(25);

/// A file of a game's web page, with the headers that its responses carry.
pub struct PageFile<'a> {
    pub(super) path: &'a str,
    pub(super) content: Content,
    pub(super) caching: &'static str,
    pub(super) added: &'a PageHeaders,
}

/// One encoding of a file.
struct Variant {
    packing: Packing,
    encoding: Encoding,
    /// Whether this node compressed the variant itself. Other nodes may produce other bytes, so it gets a weak ETag and no range support.
    is_copy: bool,
    caching: &'static str,
}

#[boxed]
impl PageFile<'_> {
    /// Answers a GET or HEAD.
    ///
    /// # Errors
    /// The file's first piece cannot be read. A later failure breaks the connection.
    pub async fn send(&self, copies: &Arc<Copies>, method: &Method, headers: &HeaderMap) -> io::Result<Response> {
        let Some((variant, content)) = self.choose(copies, headers).await? else {
            return Ok(answer::unavailable(
                "this node has not recoded the file for clients that lack its encoding",
            ));
        };
        if !is_wanted(headers, (!variant.is_copy).then(|| self.tag(&variant)).as_deref()) {
            return Ok(answer::changed());
        }
        let (head, part) = self.head(&variant, content.len, headers);
        let mut rest = content.read(if method == Method::HEAD { 0..0 } else { part });
        let first: Option<Bytes> = rest.try_next().await?;
        Ok(head.map(|()| Body::from_stream(stream::iter(first.map(Ok)).chain(rest))))
    }
}

impl<'a> PageFile<'a> {
    /// A file held in memory for `rookery dev`, which browsers are told not to cache. Blocks while it hashes the bytes.
    pub fn in_memory(path: &'a str, bytes: Vec<u8>, added: &'a PageHeaders) -> Self {
        Self {
            path,
            content: Content::of_bytes(Origin::Path(path.into()), bytes.into()),
            caching: NOT_STORED,
            added,
        }
    }

    /// Chooses the encoding to send, and returns it with its content. `None` if the client must retry for an unavailable re-encoded copy.
    async fn choose(&self, copies: &Arc<Copies>, headers: &HeaderMap) -> io::Result<Option<(Variant, Content)>> {
        let (packing, content) = (self.packing().await?, self.content.clone());
        let variant = |encoding, is_copy| Variant {
            packing,
            encoding,
            is_copy,
            caching: self.caching,
        };
        let plain_tag = self.tag(&variant(Encoding::Identity, false));
        // Only the stored bytes have the strong tag that both need.
        let asks_range = answer::range(headers, &plain_tag, content.len).is_some() || headers.contains_key(IF_MATCH);
        let (from, to, within) = match packing.plan(accepted(headers), asks_range) {
            Plan::Stored(encoding) => return Ok(Some((variant(encoding, false), content))),
            Plan::Compressed(to) => (Encoding::Identity, to, COMPRESSED_WITHIN),
            Plan::Recoded { from, to } => (from, to, RECODED_WITHIN),
        };
        let (mut stored, copy) = (variant(from, false), variant(to, true));
        // Both answers are 304, for which nothing is compressed.
        if is_known(headers, &self.tag(&copy)) {
            return Ok(Some((copy, content)));
        }
        if from == Encoding::Identity && is_known(headers, &plain_tag) {
            // A shared cache that kept the uncompressed file would never ask for a copy.
            stored.caching = answer::unshared(self.caching);
            return Ok(Some((stored, content)));
        }
        match copies.find(self.path, &content, (from, to), within).await {
            Found::Copy(copied) => return Ok(Some((copy, copied))),
            // The client could not read the stored bytes, and would keep them.
            Found::NoGain | Found::NotYet | Found::Failed if from != Encoding::Identity => return Ok(None),
            Found::NoGain => {}
            // A shared cache would go on sending these bytes after there is a copy.
            Found::NotYet | Found::Failed => stored.caching = answer::unshared(self.caching),
        }
        Ok(Some((stored, content)))
    }

    async fn packing(&self) -> io::Result<Packing> {
        let mut start = Vec::new();
        if packing::may_have_mark(self.path) {
            let pieces = self.content.read(0..self.content.len.min(MARK_WITHIN_BYTES));
            start = pieces.try_collect::<Vec<_>>().await?.concat();
        }
        Ok(Packing::of(self.path, self.content.len, &start))
    }

    /// The variant's ETag, quoted and without `W/`. It covers the game's added headers, as a browser keeps cached ones that a 304 omits.
    fn tag(&self, variant: &Variant) -> String {
        let mut tag = self.content.version.to_string();
        if !self.added.is_empty() {
            let lines = self.added.iter().flat_map(|(name, value)| [name, ":", value, "\n"]);
            tag += &format!("-{:.8}", sha256(String::from_iter(lines).as_bytes()).to_string());
        }
        if variant.is_copy || variant.encoding != Encoding::Identity {
            tag += &format!("-{}", variant.encoding.name());
        }
        format!("\"{tag}\"")
    }

    /// The head of the answer, and the part of the variant's `len` bytes that is its body.
    fn head(&self, variant: &Variant, len: u64, headers: &HeaderMap) -> (Response<()>, Range<u64>) {
        let tag = self.tag(variant);
        let mut head = Response::builder()
            .header(CACHE_CONTROL, variant.caching)
            .header(X_CONTENT_TYPE_OPTIONS, "nosniff")
            .header(SERVED_BY_NODE, "1");
        head = match variant.is_copy {
            true => head.header(ETAG, format!("W/{tag}")),
            false => head.header(ETAG, &tag).header(ACCEPT_RANGES, "bytes"),
        };
        if variant.packing != Packing::Opaque {
            head = head.header(VARY, "accept-encoding");
        }
        let part = if is_known(headers, &tag) {
            head = head.status(StatusCode::NOT_MODIFIED);
            0..0
        } else {
            let part = answer::range(headers, &tag, len).filter(|_| !variant.is_copy);
            if let Some(Range { start, end }) = part {
                let range = format!("bytes {start}-{}/{len}", end - 1);
                head = head.status(StatusCode::PARTIAL_CONTENT).header(CONTENT_RANGE, range);
            }
            if variant.encoding != Encoding::Identity {
                head = head.header(CONTENT_ENCODING, variant.encoding.name());
            }
            let part = part.unwrap_or(0..len);
            head = head
                .header(CONTENT_TYPE, variant.packing.content_type(self.path, variant.encoding))
                .header(CONTENT_LENGTH, part.end - part.start);
            part
        };
        let mut head = head.body(()).expect("all headers are plain text");
        head.headers_mut().extend(self.added.to_map());
        (head, part)
    }
}
