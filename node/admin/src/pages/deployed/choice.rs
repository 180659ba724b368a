//! Decides which release answers a request, and who may cache the answer. It reads no headers and no content.
//!
//! Invariant: a page that is pinned to a retained game release gets that release's version of each of its files.

#![deny(clippy::disallowed_methods)]

use rookery_releases::manifest::Blob;
use rookery_releases::{Release, Retained};

use super::pin::{Purpose, ReleaseId};
use crate::pages::answer::{FOR_GOOD, INDEX, PRIVATE, REVALIDATED, is_immutable};

/// How many files of a page are checked for immutable names, which make the release cookie unnecessary. A page with more files always
/// gets the cookie, which keeps a request cheap.
const NAMES_SCANNED_MAX: usize = 256;

/// The parts of a request that decide which file answers it.
#[derive(Debug)]
pub(super) struct Wanted<'a> {
    pub(super) path: &'a str,
    /// The game release that the request is pinned to, by its cookie or its path.
    pub(super) pin: Option<ReleaseId>,
    pub(super) purpose: Purpose,
}

#[derive(Debug)]
pub(super) enum Choice<'a> {
    File(File<'a>),
    /// The path is a folder's, and lacks its last `/`.
    Folder,
    Missing,
}

#[derive(Debug)]
pub(super) struct File<'a> {
    pub(super) release: &'a Release,
    pub(super) path: &'a str,
    pub(super) blob: &'a Blob,
    pub(super) caching: &'static str,
    /// Whether the response pins the browser to `release`, by setting the cookie.
    pub(super) pins: bool,
}

impl Wanted<'_> {
    /// Chooses the answer. `fallback` is the document of a single-page app, if the request may get it.
    pub(super) fn choose<'a>(&self, retained: &'a Retained, fallback: Option<&str>) -> Choice<'a> {
        let (active, pinned) = (retained.active.as_ref(), self.pinned(retained));
        let index = format!("{}/{INDEX}", self.path);
        let within = |release: &'a Release| {
            let folder = || release.file(&index).map(|_| Choice::Folder);
            self.file(retained, release, self.path).or_else(folder)
        };
        let app = || self.file(retained, active?, fallback?);
        let found = match self.purpose {
            Purpose::Exact => pinned.and_then(within),
            // The last resort is for a link of an open page to something that has been removed.
            Purpose::Open | Purpose::Worker | Purpose::Inspect => (active.and_then(within).or_else(app))
                .or_else(|| pinned.filter(|_| self.path != INDEX).and_then(within)),
            // Tabs share the cookie, and a browser may refuse it. Bundlers write hashes in many ways, so every name is looked for.
            Purpose::Load => pinned
                .into_iter()
                .chain(retained.iter())
                .find_map(within)
                .or_else(|| self.file(retained, pinned?, fallback?))
                .or_else(app),
        };
        found.unwrap_or(Choice::Missing)
    }

    /// Whether the request suggests that `retained` is stale: a node that knows a later deploy or rollback may have served the browser.
    pub(super) fn suggests_lag(&self, retained: &Retained, choice: &Choice<'_>) -> bool {
        let active = retained.active.as_ref().map(ReleaseId::of);
        let moves = matches!(self.purpose, Purpose::Open | Purpose::Worker) && self.pin.is_some() && self.pin != active;
        moves || matches!(choice, Choice::Missing) || self.needs_unknown_release(retained, choice)
    }

    /// Whether `choice` would break the page if `retained` were out of date.
    pub(super) fn needs_unknown_release(&self, retained: &Retained, choice: &Choice<'_>) -> bool {
        let is_pin_unknown = self.pin.is_some() && self.pinned(retained).is_none();
        match choice {
            Choice::Missing => is_pin_unknown || is_immutable(self.path),
            Choice::File(_) | Choice::Folder => {
                is_pin_unknown && self.purpose == Purpose::Load && !is_immutable(self.path)
            }
        }
    }

    fn pinned<'a>(&self, retained: &'a Retained) -> Option<&'a Release> {
        retained.iter().find(|release| Some(ReleaseId::of(release)) == self.pin)
    }

    fn file<'a>(&self, retained: &Retained, release: &'a Release, path: &str) -> Option<Choice<'a>> {
        let files = &release.manifest.files;
        let is_fallback = path != self.path;
        let (path, blob) = release.file(path)?;
        let has_changing_files =
            || files.len() > NAMES_SCANNED_MAX || files.keys().any(|other| other != path && !is_immutable(other));
        let moves = match self.purpose {
            Purpose::Open => true,
            Purpose::Worker => self.pinned(retained).and_then(|old| old.manifest.files.get(path)) != Some(blob),
            // A router's path may look like a download's.
            Purpose::Inspect => is_fallback,
            Purpose::Load | Purpose::Exact => false,
        };
        let pins = moves && (self.pin.is_some() || has_changing_files());
        let current = retained
            .active
            .as_ref()
            .and_then(|active| active.manifest.files.get(path));
        let caching = if pins {
            PRIVATE
        } else if self.purpose == Purpose::Exact || is_immutable(path) && !is_fallback {
            FOR_GOOD
        } else if current == Some(blob) {
            REVALIDATED
        } else {
            PRIVATE
        };
        Some(Choice::File(File {
            release,
            path,
            blob,
            caching,
            pins,
        }))
    }
}
