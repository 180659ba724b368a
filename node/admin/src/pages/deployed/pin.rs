//! Works out which game release a request's page belongs to, from a cookie set with the document or a path below `_release/`. The page's
//! files are never rewritten, since an added `<base>` or script would break routers, links to fragments and security policies.

#![deny(clippy::disallowed_methods)]

use std::fmt;

use axum::http::HeaderMap;
use axum::http::header::COOKIE;
use rookery_releases::Release;

use crate::pages::answer::INDEX;
use crate::pages::fallback::accepts_html;

/// The request header in which browsers say what a file is loaded for. They send it to secure origins only.
const DESTINATION: &str = "sec-fetch-dest";

/// A game release's id in cookies and paths: the beginning of its digest. The release's number is not used, because it could be guessed and
/// may be reused after a database failover.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ReleaseId(u64);

impl ReleaseId {
    pub(super) fn of(release: &Release) -> Self {
        Self(u64::from_be_bytes(
            *release.digest.0.first_chunk().expect("a digest has 32 bytes"),
        ))
    }

    fn parse(text: &str) -> Option<Self> {
        u64::from_str_radix(text, 16)
            .ok()
            .filter(|_| text.len() == 16)
            .map(Self)
    }
}

impl fmt::Display for ReleaseId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// The kind of a request, which decides whether the active release or that of the cookie answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// A browser opens a document, and so moves to the active release.
    Open,
    /// A browser checks its service worker for updates. A changed worker caches the page's files for a long time, so the browser is pinned
    /// to the new worker's release.
    Worker,
    /// A page that is open loads one of its files.
    Load,
    /// A crawler, or a script that checks for an update, requests the site's current version.
    Inspect,
    /// The path names a release.
    Exact,
}

impl Purpose {
    pub(super) fn of(path: &str, headers: &HeaderMap) -> Self {
        let has = |name: &str, value: &str| headers.get(name).is_some_and(|given| given == value);
        let is_by_script = has(DESTINATION, "empty") && has("sec-fetch-mode", "cors");
        let is_inner_frame = has(DESTINATION, "iframe") && has("sec-fetch-site", "same-origin");
        let is_opened = accepts_html(headers) && !is_by_script && !is_inner_frame;
        if path == "robots.txt" || path.starts_with(".well-known/") || path == INDEX && is_by_script {
            Self::Inspect
        } else if has("service-worker", "script") {
            Self::Worker
        } else if path == INDEX || is_opened && may_be_document(path) {
            Self::Open
        } else if is_opened {
            Self::Inspect
        } else {
            Self::Load
        }
    }
}

/// Whether a path's extension suggests an HTML document. A picture or download opened in another tab must not switch the page's release.
fn may_be_document(path: &str) -> bool {
    mime_guess::from_path(path)
        .first_raw()
        .is_none_or(|kind| kind.contains("html"))
}

/// The release and the file that a path such as `_release/0f3a9c1b5d7e2468/level.json` names.
pub(super) fn in_path(path: &str) -> Option<(ReleaseId, &str)> {
    let (release, file) = path.strip_prefix("_release/")?.split_once('/')?;
    Some((ReleaseId::parse(release)?, file))
}

/// The cookie that records which game release a browser opened last. It applies to the whole host, because a node does not know its path
/// behind a proxy. That is why the cookie's name includes the cluster's name.
pub(super) struct Cookie {
    plain: String,
    /// The cookie's name on secure origins. If both variants had one name, a browser could hold both and send the stale one first.
    secure: String,
}

impl Cookie {
    pub(super) fn of_cluster(name: &str) -> Self {
        let plain = format!(
            "{}_release",
            name.replace(|sign: char| !sign.is_ascii_alphanumeric(), "_")
        );
        Self {
            secure: format!("__Host-{plain}"),
            plain,
        }
    }

    pub(super) fn read(&self, headers: &HeaderMap) -> Option<ReleaseId> {
        [&self.secure, &self.plain].into_iter().find_map(|name| {
            // Other cookies of the host may have any bytes.
            let pairs = headers
                .get_all(COOKIE)
                .iter()
                .flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
            pairs
                .filter_map(|pair| {
                    std::str::from_utf8(pair)
                        .ok()?
                        .trim()
                        .strip_prefix(name.as_str())?
                        .strip_prefix('=')
                })
                .find_map(ReleaseId::parse)
        })
    }

    /// The value of `Set-Cookie` for the answer to a request with these headers.
    pub(super) fn write(&self, release: ReleaseId, headers: &HeaderMap) -> String {
        if headers.contains_key(DESTINATION) {
            // Only such a cookie works in a frame of another site, as on a portal of games.
            format!(
                "{}={release}; Path=/; HttpOnly; Secure; SameSite=None; Partitioned",
                self.secure
            )
        } else {
            format!("{}={release}; Path=/; HttpOnly; SameSite=Lax", self.plain)
        }
    }
}
