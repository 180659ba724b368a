//! Resolves a module's name to the version that this node currently serves. `serving` has the rule, and this file supplies it with the
//! database's rows and the compiled code.

use rookery_base::clock::boot_ms;
use rookery_boxed::boxed;
use rookery_protocol::Digest;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::mods::is_mod;
use rookery_store::ModuleRow;

use super::serving::{Code, Replaced, Version};
use super::{Modules, Published};
use crate::declared::Declared;

/// The size from which a component counts as slow to compile. Such a component contains a package with WebAssembly or a whole interpreter,
/// and takes many seconds.
const SLOW_BYTES: u64 = 5 << 20;

#[boxed]
impl Modules {
    /// The version that `name` or `name@digest` refers to on this node. For a name it is the newest, or the one before while the newest is
    /// being compiled here.
    ///
    /// # Errors
    /// As [`Modules::resolve_newest`].
    pub async fn resolve(&self, reference: &str) -> Result<Published, Refusal> {
        self.resolve_with(reference, &|_| true).await
    }

    /// As [`Modules::resolve`], but the newest version is waited for if only that one declares what the caller needs.
    ///
    /// # Errors
    /// As [`Modules::resolve_newest`].
    pub async fn resolve_with(
        &self,
        reference: &str,
        has_it: &(dyn Fn(&Declared) -> bool + Sync),
    ) -> Result<Published, Refusal> {
        let newest = self.resolve_newest(reference).await?;
        // No version stands in for a mod's newest.
        if reference.contains('@') || is_mod(reference) {
            return Ok(newest);
        }
        let digest = self.choose(&newest.row);
        if digest == newest.row.digest {
            return Ok(newest);
        }
        let declares = |version: &Published| has_it(&Declared::of(&version.manifest));
        match self.resolve_newest(&format!("{reference}@{digest}")).await {
            Ok(older) if declares(&older) || !declares(&newest) => Ok(older),
            Ok(_) => Ok(newest),
            Err(refusal) if refusal.code == ErrorCode::Unavailable => Err(refusal),
            // It was removed, or may not run.
            Err(_) => {
                self.serve_newest(reference);
                Ok(newest)
            }
        }
    }

    /// Whether this node serves an older version of the name because it has yet to compile this one.
    pub(crate) async fn awaits(&self, name: &str, digest: Digest) -> bool {
        if is_mod(name) || self.code(digest) != Code::Missing {
            return false;
        }
        self.expect(name, digest);
        self.resolve(name).await.is_ok() && self.inner.serving.lock().awaited(name) == Some(digest)
    }

    /// Whether this node has yet to compile a version so large that no new match should wait for it, even if it is the module's first.
    pub(crate) async fn lacks_slow(&self, name: &str, digest: Digest) -> bool {
        !is_mod(name)
            && self.code(digest) == Code::Missing
            && (self.resolve_newest(&format!("{name}@{digest}")).await).is_ok_and(|it| it.row.bytes >= SLOW_BYTES)
    }

    /// Drops the cached version of `name` unless it is `digest`. Another node uses that one, so its announcement may still be on its way.
    pub(crate) fn expect(&self, name: &str, digest: Digest) {
        let mut heads = self.heads();
        if heads.get(name).is_some_and(|(cached, _)| cached.row.digest != digest) {
            heads.remove(name);
        }
    }

    /// The module names for which this node serves an older version than the newest.
    pub fn outdated(&self) -> Vec<String> {
        self.inner.serving.lock().outdated()
    }

    pub(crate) fn replaced(&self, name: &str) -> Option<Replaced> {
        self.inner.serving.lock().replaced(boot_ms(), name)
    }

    pub(crate) fn set_spreading(&self, name: &str, is_spreading: bool) {
        self.inner.serving.lock().set_spreading(name, is_spreading);
    }

    /// Forgets which version this node serves for `name`, so that the newest is used at once, even before it is compiled.
    pub fn serve_newest(&self, name: &str) {
        self.inner.serving.lock().retain(|other| other != name);
    }

    /// Given the newest version of a module, returns the version that this node should serve.
    pub(super) fn choose(&self, newest: &ModuleRow) -> Digest {
        let version = Version {
            digest: newest.digest,
            published_at_ms: newest.published_at_ms,
        };
        let mut serving = self.inner.serving.lock();
        serving.choose(boot_ms(), &newest.name, version, |digest| self.code(digest))
    }

    fn code(&self, digest: Digest) -> Code {
        if self.is_compiled(&digest) {
            Code::InMemory
        } else if self.inner.engine.has_compiled(digest) {
            Code::OnDisk
        } else {
            Code::Missing
        }
    }
}
