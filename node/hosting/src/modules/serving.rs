//! Decides which version of each module this node serves: it keeps the previous one until the newer one is compiled here.
//!
//! Pure. Invariant: a version substitutes only for one that was first published later, and that this node has never compiled. So a rollback
//! takes effect at once, and a module's first version is waited for.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use rookery_protocol::Digest;

/// For this long after this node switches to a new module version, new matches use the previous one while another node lacks the new one.
const OVERLAP_MS: u64 = 120_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Version {
    pub(super) digest: Digest,
    /// When this version was first published.
    pub(super) published_at_ms: u64,
}

/// Where this node has the compiled code of a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Code {
    InMemory,
    OnDisk,
    Missing,
}

/// The version that a module name referred to on this node until recently.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Replaced {
    pub(crate) digest: Digest,
    /// Whether this node has published the newer version, and is waiting for the other nodes to compile it.
    pub(crate) is_spreading: bool,
}

#[derive(Debug)]
struct Name {
    current: Version,
    /// The newer version that is not compiled here yet, and in whose place `current` is served.
    awaited: Option<Digest>,
    /// The version that was served before `current`, and until when new matches may still use it.
    before: Option<(Digest, u64)>,
    is_spreading: bool,
}

/// Which version this node serves, by module name. The number of names is bounded by `limits.modules`.
#[derive(Debug, Default)]
pub(super) struct Serving(BTreeMap<String, Name>);

impl Serving {
    /// Given the newest version of a module, returns the version that this node should serve.
    pub(super) fn choose(&mut self, now_ms: u64, name: &str, newest: Version, code: impl Fn(Digest) -> Code) -> Digest {
        let Some(known) = self.0.get_mut(name) else {
            let first = Name {
                current: newest,
                awaited: None,
                before: None,
                is_spreading: false,
            };
            self.0.insert(name.to_owned(), first);
            return newest.digest;
        };
        let was_awaited = known.awaited.take() == Some(newest.digest);
        let current = known.current;
        if current.digest != newest.digest {
            let can_stand_in =
                current.published_at_ms < newest.published_at_ms && code(current.digest) == Code::InMemory;
            let is_ready = match code(newest.digest) {
                Code::InMemory => true,
                // The code is written before it turns out whether it can run.
                Code::OnDisk => !was_awaited,
                Code::Missing => false,
            };
            if can_stand_in && !is_ready {
                known.awaited = Some(newest.digest);
                return current.digest;
            }
            known.before = can_stand_in.then_some((current.digest, now_ms + OVERLAP_MS));
            known.current = newest;
        }
        newest.digest
    }

    /// The version of a name that this node is still to compile, while it serves an older one.
    pub(super) fn awaited(&self, name: &str) -> Option<Digest> {
        self.0.get(name)?.awaited
    }

    /// The module names for which an older version than the newest is served.
    pub(super) fn outdated(&self) -> Vec<String> {
        let outdated = self.0.iter().filter(|(_, known)| known.awaited.is_some());
        outdated.map(|(name, _)| name.clone()).collect()
    }

    pub(super) fn replaced(&self, now_ms: u64, name: &str) -> Option<Replaced> {
        let Name {
            before, is_spreading, ..
        } = *self.0.get(name)?;
        let (digest, _) = before.filter(|(_, until_ms)| now_ms < *until_ms)?;
        Some(Replaced { digest, is_spreading })
    }

    /// The versions that must stay in memory although they are not the newest.
    pub(super) fn needed(&self) -> Vec<Digest> {
        let needed = self.0.values().flat_map(|known| {
            let before = known.before.filter(|_| known.is_spreading).map(|(digest, _)| digest);
            [known.awaited.map(|_| known.current.digest), known.awaited, before]
        });
        needed.flatten().collect()
    }

    /// Sets whether this node is waiting for the other nodes to compile a module's new version. Once it stops waiting, it no longer falls
    /// back to the previous version.
    pub(super) fn set_spreading(&mut self, name: &str, is_spreading: bool) {
        if let Some(known) = self.0.get_mut(name) {
            known.is_spreading = is_spreading;
            known.before = known.before.filter(|_| is_spreading);
        }
    }

    /// Forgets the module names that `is_kept` rejects. Their next version is then served at once, with no older one in its place.
    pub(super) fn retain(&mut self, is_kept: impl Fn(&str) -> bool) {
        self.0.retain(|name, _| is_kept(name));
    }
}

#[cfg(test)]
mod tests {
    use super::Code::{InMemory, Missing, OnDisk};
    use super::*;

    /// The number of the version that is served, given where the versions 1, 2 and 3 are compiled.
    fn served(serving: &mut Serving, newest: u8, code: [Code; 3]) -> u8 {
        let newest = Version {
            digest: Digest([newest; 32]),
            published_at_ms: newest.into(),
        };
        serving
            .choose(0, "duel", newest, |digest| code[digest.0[0] as usize - 1])
            .0[0]
    }

    #[test]
    fn a_version_serves_until_a_later_one_is_compiled() {
        let mut serving = Serving::default();
        assert_eq!(served(&mut serving, 1, [Missing; 3]), 1, "the first one is waited for");
        assert_eq!(served(&mut serving, 2, [InMemory, Missing, Missing]), 1);
        assert_eq!(served(&mut serving, 3, [InMemory, Missing, Missing]), 1);
        assert_eq!(served(&mut serving, 3, [InMemory, Missing, OnDisk]), 1);
        assert_eq!(serving.needed(), [Digest([1; 32]), Digest([3; 32])]);
        assert_eq!(serving.outdated(), ["duel"]);
        assert_eq!(served(&mut serving, 3, [InMemory, Missing, InMemory]), 3);
        assert_eq!((serving.needed().len(), serving.outdated().len()), (0, 0));
        assert_eq!(serving.replaced(0, "duel").unwrap().digest, Digest([1; 32]));
        assert_eq!(serving.replaced(OVERLAP_MS, "duel"), None);
    }

    #[test]
    fn a_rollback_holds_at_once_and_so_does_taking_it_back() {
        let mut serving = Serving::default();
        served(&mut serving, 2, [Missing, InMemory, Missing]);
        assert_eq!(served(&mut serving, 1, [Missing, InMemory, Missing]), 1);
        assert_eq!(serving.replaced(0, "duel"), None);
        assert_eq!(served(&mut serving, 2, [InMemory, OnDisk, Missing]), 2);
        assert_eq!(
            served(&mut serving, 3, [InMemory, OnDisk, Missing]),
            3,
            "2 is not at hand either"
        );
    }
}
