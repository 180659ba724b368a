//! Resolves the names of published modules to digests, and caches their compiled components on this node. A component is fetched
//! from the store and compiled once: ahead of its use (`precompile`, `task`), or by its first use.
//!
//! Which version a match runs is not decided here: a match is pinned to its digest. The newest digest of a name is cached for [`HEAD_TTL`],
//! and dropped at once when any node announces a publication. Until it is compiled here, the previous version is used (`current`). The code
//! of mods is kept apart (`mod_code`).
//!
//! Invariant: a compiled component has the digest that was asked for, and, where keys are configured, a signature by
//! one of them. Both are checked here, on the bytes that were read, whatever the store says of them.

mod boards;
pub mod child;
mod copies;
mod current;
mod heads;
pub(crate) mod mod_code;
pub mod precompile;
pub mod readable;
mod rewriting;
mod serving;
pub mod task;
mod versions;

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use rookery_base::metrics::{Metrics, ModuleFault, ModuleWork, Publishing};
use rookery_boxed::boxed;
use rookery_config::GameSettings;
use rookery_config::signature::{KeyId, Keys, NotASignature, Signature, Untrusted};
use rookery_mods::{Mod, Mods};
use rookery_protocol::Digest;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::mods::is_mod;
use rookery_runtime::wasm::limits::lack_of_memory;
use rookery_runtime::wasm::module::Hashed;
use rookery_runtime::wasm::{Engine, Manifest, Module, ModuleError, envelope};
use rookery_store::boards::Definitions;
use rookery_store::{
    ModuleCopy, ModuleLimits, ModulePut, ModuleRemoval, ModuleRow, NewModule, NewSignature, Store, StoreError,
};
use tokio::sync::{Notify, OnceCell, oneshot, watch};

pub use self::boards::refusal as refusal_of_boards;
use self::copies::Copies;
pub(crate) use self::copies::{is_missing, missing};
use self::mod_code::ModCode;
use self::serving::Serving;
use crate::declared::Declared;

/// How long the newest digest of a name is cached, in case an announcement is lost.
const HEAD_TTL: Duration = Duration::from_secs(2);

/// How long a component that was refused is not fetched again. A match that waits for its module's signature asks every
/// second.
const REFUSED_TTL: Duration = Duration::from_secs(5);

/// The most entries in the cache of module names, and in the cache of refusals. A full cache is cleared.
const HEADS_MAX: usize = 4_096;

/// The most compiled components in memory. When this is reached, all are dropped except those being compiled.
const COMPILED_MAX: usize = 256;

/// The nice value of a thread that compiles beside running matches while no player waits for it. It gets a quarter of a contested processor.
const COMPILING_NICE: i32 = 5;

/// The message of every refusal of a component; the details have the reason.
const UNUSABLE: &str = "the component cannot be used";

/// A published module, as the creator of a match needs it.
#[derive(Debug, Clone)]
pub struct Published {
    pub row: ModuleRow,
    pub manifest: Manifest,
}

/// What an operator publishes.
#[derive(Debug, Clone)]
pub struct Publication {
    pub component: Bytes,
    /// The component's signature in base64, as in the request.
    pub signature: Option<String>,
}

/// A component that may be published.
pub struct Checked {
    pub module: Module,
    pub new: NewModule,
    /// The leaderboards that the module declares.
    pub declared: Definitions,
}

/// What a module is loaded for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Purpose {
    NewMatch,
    /// The module is needed for a match that started when it was allowed to run. That match continues with what this node compiled then,
    /// signed or not.
    RunningMatch,
}

/// The operator's settings for modules.
#[derive(Debug, Clone)]
pub struct Rules {
    pub keys: Keys,
    pub bytes_max: u64,
    pub limits: ModuleLimits,
    /// The limit on the total size of the components that are compiled ahead of their use.
    pub ahead_bytes_max: u64,
}

type Cell = Arc<OnceCell<Module>>;

/// A cache of refusals: for a component and a purpose, why it may not run, and when that was found.
type Refused = HashMap<(Digest, Purpose), (ModuleFault, Refusal, Instant)>;

/// The node's modules. Cheap to clone.
#[derive(Clone)]
pub struct Modules {
    inner: Arc<Inner>,
}

struct Inner {
    engine: Engine,
    store: Store,
    rules: Rules,
    metrics: Arc<Metrics>,
    compiled: Mutex<HashMap<Digest, Cell>>,
    heads: Mutex<HashMap<String, (Published, Instant)>>,
    /// How often entries of the name cache `heads` were invalidated. A row whose read overlapped an invalidation is not cached.
    forgotten: AtomicU64,
    serving: Mutex<Serving>,
    refused: Mutex<Refused>,
    /// Notified when a module was published or removed.
    announced: Notify,
    mod_code: OnceLock<ModCode>,
    settings: OnceLock<watch::Receiver<Arc<GameSettings>>>,
    copies: Copies,
}

/// Why a component did not become a module.
enum Unusable {
    Refused(Refusal),
    /// The bytes match the digest, but no configured key has signed it.
    Untrusted {
        component: Hashed,
        why: Untrusted,
    },
    /// The stored data is inconsistent: it was tampered with, or corrupted.
    Damaged(&'static str),
    /// The digest belongs to the mod with this name, which must be loaded as a mod.
    Mod(String),
}

impl From<Refusal> for Unusable {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

#[boxed]
impl Modules {
    pub fn new(engine: Engine, store: Store, rules: Rules, metrics: Arc<Metrics>) -> Self {
        let inner = Inner {
            engine,
            store,
            rules,
            metrics,
            compiled: Mutex::default(),
            heads: Mutex::default(),
            forgotten: AtomicU64::new(0),
            serving: Mutex::default(),
            refused: Mutex::default(),
            announced: Notify::new(),
            mod_code: OnceLock::new(),
            settings: OnceLock::new(),
            copies: Copies::default(),
        };
        Self { inner: Arc::new(inner) }
    }

    /// From now on mods are loaded too. Only the first call counts.
    pub fn serve_mods(&self, mods: &Arc<Mods>) {
        let Inner {
            store, metrics, copies, ..
        } = &*self.inner;
        (self.inner.mod_code)
            .get_or_init(|| ModCode::new(Arc::clone(mods), store.clone(), Arc::clone(metrics), copies.clone()));
    }

    /// From now on modules have the namespaces that these settings give them. Only the first call counts.
    pub fn follow_settings(&self, settings: watch::Receiver<Arc<GameSettings>>) {
        self.inner.settings.get_or_init(|| settings);
    }

    fn settings(&self) -> Arc<GameSettings> {
        let settings = self.inner.settings.get();
        settings
            .map(|settings| Arc::clone(&settings.borrow()))
            .unwrap_or_default()
    }

    pub(crate) fn mod_code(&self) -> Result<&ModCode, Refusal> {
        let absent = || Refusal::new(ErrorCode::Unavailable, "this node runs no mods");
        self.inner.mod_code.get().ok_or_else(absent)
    }

    /// Looks up the stored mod with this name. `None` for one of the game's own modules.
    async fn stored_mod(&self, name: &str) -> Result<Option<Mod>, Refusal> {
        if !is_mod(name) {
            return Ok(None);
        }
        self.mod_code()?
            .mods
            .of_stored(name)
            .await
            .map_err(|error| unavailable(&error))
    }

    /// The module that `name` or `name@digest` refers to in the store, whether or not it is compiled here.
    ///
    /// # Errors
    /// `module.not_found`, `module.unsigned` (no new match of it may start), or `unavailable` if the store is away and
    /// the name is not cached.
    pub async fn resolve_newest(&self, reference: &str) -> Result<Published, Refusal> {
        let published = self.find(reference).await?;
        if let Some(of) = self.stored_mod(&published.row.name).await? {
            of.check_runs()?;
        }
        Ok(published)
    }

    async fn find(&self, reference: &str) -> Result<Published, Refusal> {
        if let Some((published, since)) = self.heads().get(reference)
            && since.elapsed() < HEAD_TTL
        {
            return Ok(published.clone());
        }
        let forgotten = self.inner.forgotten.load(Ordering::Acquire);
        let found = self
            .inner
            .store
            .find_module(reference)
            .await
            .map_err(|error| unavailable(&error))?;
        let Some(row) = found else {
            let message = format!("no module {reference} is published");
            return Err(Refusal::new(ErrorCode::ModuleNotFound, message));
        };
        if let Err(untrusted) = self.trust(&row) {
            self.inner.metrics.module_fault(ModuleFault::Unsigned);
            return Err(untrusted.into());
        }
        let manifest = serde_json::from_str(&row.manifest).map_err(|error| {
            tracing::error!(module = reference, %error, "a stored manifest cannot be read");
            Refusal::new(
                ErrorCode::ModuleInvalid,
                "the module's manifest cannot be read by this version",
            )
        })?;
        let published = Published { row, manifest };
        let mut heads = self.heads();
        if heads.len() >= HEADS_MAX {
            heads.clear();
        }
        if self.inner.forgotten.load(Ordering::Acquire) == forgotten {
            heads.insert(reference.to_owned(), (published.clone(), Instant::now()));
        }
        Ok(published)
    }

    /// The compiled component. It is fetched and compiled once, however many callers ask.
    ///
    /// # Errors
    /// `module.not_found`, `module.invalid` (it does not compile here, or the store has other bytes),
    /// `module.unsigned`, or `unavailable`.
    pub async fn load(&self, digest: Digest, purpose: Purpose) -> Result<Module, Refusal> {
        let loaded = self.load_for(digest, purpose, ModuleWork::Use).await;
        loaded.map_err(|(_, refusal)| refusal)
    }

    /// Like [`Modules::load`], for a caller that has the module's name. That avoids reading a mod from the database twice.
    ///
    /// # Errors
    /// Those of `load`, or `rate_limited` for a mod whose modder has no compile time left.
    pub async fn load_of(&self, name: &str, digest: Digest, purpose: Purpose) -> Result<Module, Refusal> {
        match self.stored_mod(name).await? {
            Some(of) => self.mod_code()?.load(&of, digest).await,
            None => self.load(digest, purpose).await,
        }
    }

    /// Compiles a component that another node says will be needed here.
    ///
    /// # Errors
    /// As [`Modules::load`].
    pub(crate) async fn prepare(&self, digest: Digest) -> Result<(), Refusal> {
        let loaded = self.load_for(digest, Purpose::RunningMatch, ModuleWork::Ahead).await;
        let module = loaded.map_err(|(_, refusal)| refusal)?;
        self.expect(&module.manifest().name, digest);
        Ok(())
    }

    /// Loads a component for a use or ahead of one. The error also says what kind of fault it was.
    async fn load_for(
        &self,
        digest: Digest,
        purpose: Purpose,
        work: ModuleWork,
    ) -> Result<Module, (ModuleFault, Refusal)> {
        if let Some(module) = self.inner.mod_code.get().and_then(|code| code.get(&digest)) {
            return Ok(module);
        }
        let cell = {
            let mut compiled = self.compiled();
            if compiled.len() >= COMPILED_MAX {
                // Matches have handles of their own. A module that is needed again comes from the cache on disk.
                compiled.retain(|_, cell| !cell.initialized());
            }
            Arc::clone(compiled.entry(digest).or_default())
        };
        if let Some(module) = cell.get() {
            return Ok(module.clone());
        }
        if let Some((fault, refusal, since)) = self.refused().get(&(digest, purpose))
            && since.elapsed() < REFUSED_TTL
        {
            return Err((*fault, refusal.clone()));
        }
        let asked = Instant::now();
        let took = || self.inner.metrics.module_compiled(work, asked.elapsed());
        let (fault, refusal) = match cell.get_or_try_init(|| self.fetch(digest, work)).await {
            Ok(module) => {
                took();
                return Ok(module.clone());
            }
            Err(Unusable::Untrusted { component, why }) => {
                if purpose == Purpose::RunningMatch && self.inner.engine.has_compiled(digest) {
                    tracing::warn!(%digest, why = %why, "a match goes on with a module that new ones may not begin with");
                    let compiled = self.compile(component, work).await;
                    took();
                    return compiled.map_err(|refusal| (ModuleFault::Invalid, refusal));
                }
                tracing::warn!(%digest, why = %why, "a module may not run");
                (ModuleFault::Unsigned, why.into())
            }
            Err(Unusable::Mod(name)) => {
                self.compiled().remove(&digest);
                let loaded = self.load_of(&name, digest, purpose).await;
                return loaded.map_err(|refusal| (ModuleFault::Unavailable, refusal));
            }
            Err(Unusable::Damaged(why)) => {
                tracing::error!(%digest, why, "a stored module is not what it should be");
                let message = "the stored module cannot be used";
                let refusal = Refusal::new(ErrorCode::ModuleInvalid, message).with("reason", why);
                (ModuleFault::Damaged, refusal)
            }
            Err(Unusable::Refused(refusal)) if refusal.code == ErrorCode::ModuleInvalid => {
                (ModuleFault::Invalid, refusal)
            }
            Err(Unusable::Refused(refusal)) => (ModuleFault::Unavailable, refusal),
        };
        self.inner.metrics.module_fault(fault);
        if fault != ModuleFault::Unavailable {
            let mut refused = self.refused();
            if refused.len() >= HEADS_MAX {
                refused.clear();
            }
            refused.insert((digest, purpose), (fault, refusal.clone(), Instant::now()));
        }
        Err((fault, refusal))
    }

    /// Reads a component from the store, verifies it and compiles it.
    async fn fetch(&self, digest: Digest, work: ModuleWork) -> Result<Module, Unusable> {
        let stored = self.inner.store.get_module(&digest).await;
        let Some(stored) = stored.map_err(|error| unavailable(&error))? else {
            return Err(missing(digest).into());
        };
        if is_mod(&stored.module.name) {
            return Err(Unusable::Mod(stored.module.name));
        }
        let copy = ModuleCopy::from(&stored);
        let component = hash(stored.component).await?;
        if component.digest() != digest {
            return Err(Unusable::Damaged("the stored bytes are not those of their digest"));
        }
        self.inner.copies.keep(copy).await;
        if let Err(why) = self.trust(&stored.module) {
            return Err(Unusable::Untrusted { component, why });
        }
        let module = self.compile(component, work).await?;
        if module.manifest().name != stored.module.name {
            return Err(Unusable::Damaged(
                "the component is stored under a name that is not its own",
            ));
        }
        Ok(module)
    }

    /// Whether new matches of a stored module may start here. Returns the key that has signed it; none if no keys are
    /// configured.
    ///
    /// # Errors
    /// Why not.
    pub fn trust(&self, row: &ModuleRow) -> Result<Option<KeyId>, Untrusted> {
        // `mods.unsigned` decides for mods.
        if is_mod(&row.name) {
            return Ok(None);
        }
        let signatures: Vec<Signature> = row
            .signatures
            .iter()
            .filter_map(|signature| signature.text.parse().ok())
            .collect();
        self.inner.rules.keys.check(&row.digest, &signatures)
    }

    async fn compile(&self, component: Hashed, work: ModuleWork) -> Result<Module, Refusal> {
        let engine = self.inner.engine.clone();
        let compile = move || engine.compile_hashed(&component);
        let has_matches = (self.compiled().values()).any(|cell| cell.get().is_some_and(Module::is_shared));
        let compiled = match has_matches && !matches!(work, ModuleWork::Use) {
            true => beside_matches("compiling", compile).await?,
            false => blocking(compile).await?,
        };
        compiled.map_err(|error| match &error {
            // The same component may compile in a moment, or on another node.
            ModuleError::NoRoom(_) => Refusal::new(ErrorCode::Unavailable, error.to_string()),
            _ => Refusal::new(ErrorCode::ModuleInvalid, UNUSABLE).with("reason", error.to_string()),
        })
    }

    /// Checks, compiles and stores a component. From then on every node can create matches of it.
    ///
    /// # Errors
    /// `too_large`, `module.unsigned`, `module.invalid` with the reason, `module.too_many`, or `unavailable`. Nothing
    /// was stored, unless the store did not answer. Publishing the same bytes again is no error.
    pub async fn publish(&self, publication: Publication) -> Result<Module, Refusal> {
        let published = self.take_in(publication).await;
        let outcome = match &published {
            Ok(_) => Publishing::Taken,
            Err(refusal) => match refusal.code {
                ErrorCode::TooLarge => Publishing::TooLarge,
                ErrorCode::ModuleUnsigned => Publishing::Unsigned,
                ErrorCode::ModuleInvalid => Publishing::Invalid,
                ErrorCode::ModuleTooMany => Publishing::TooMany,
                _ => Publishing::Failed,
            },
        };
        self.inner.metrics.publishing(outcome);
        published
    }

    /// Checks and compiles a component as a publication does, and stores nothing.
    ///
    /// # Errors
    /// `too_large`, `module.unsigned`, `module.invalid` with the reason, or `unavailable`.
    pub async fn verify(&self, publication: Publication) -> Result<Checked, Refusal> {
        let Publication { component, signature } = publication;
        let Rules { keys, bytes_max, .. } = &self.inner.rules;
        if component.len() as u64 > *bytes_max {
            let message = format!(
                "the component has {} bytes, and the most is {bytes_max} (limits.module): build it for release and \
                 without debug information, or raise the limit on every node",
                component.len()
            );
            return Err(Refusal::new(ErrorCode::TooLarge, message).with("limit", *bytes_max));
        }
        if envelope::open(&component).is_some() {
            return Err(mod_code::invalid("it is a stored mod, which only its modder publishes"));
        }
        let signature = self.read_signature(signature)?;
        let hashed = hash(component.clone()).await?;
        let digest = hashed.digest();
        // The signature is checked before anything else is done with the bytes: an untrusted component is not even
        // compiled.
        let key = keys.check(&digest, &signature).map_err(|untrusted| {
            tracing::warn!(%digest, why = %untrusted, "a publication was refused");
            Refusal::from(untrusted)
        })?;
        let asked = Instant::now();
        let module = self.compile(hashed, ModuleWork::Publication).await?;
        self.inner
            .metrics
            .module_compiled(ModuleWork::Publication, asked.elapsed());
        if let Some(reason) = module.lacks_images() {
            return Err(Refusal::new(ErrorCode::ModuleInvalid, UNUSABLE).with("reason", reason.remedy()));
        }
        if let Some(reason) = lack_of_memory(module.initial_memory_bytes(), self.inner.engine.match_memory_bytes()) {
            return Err(Refusal::new(ErrorCode::ModuleInvalid, UNUSABLE).with("reason", reason));
        }
        let faults = Declared::faults_of(module.manifest());
        if module.has_backend() && !faults.is_empty() {
            return Err(Refusal::new(ErrorCode::ModuleInvalid, UNUSABLE).with("reason", faults.join("; ")));
        }
        let manifest = module.manifest();
        let new = NewModule {
            digest,
            name: manifest.name.clone(),
            version: manifest.version.clone(),
            manifest: serde_json::to_string(manifest).expect("a manifest is plain values"),
            component,
            signature: signature.map(|signature| NewSignature {
                text: signature.to_string(),
                key_id: key.map(|key| key.to_string()),
            }),
        };
        let copy = ModuleCopy {
            module: new.clone(),
            signatures: Vec::new(),
            published_at_ms: std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64,
        };
        self.inner.copies.keep(copy).await;
        let declared = self.boards_in(manifest);
        Ok(Checked { module, new, declared })
    }

    /// Keeps a checked module in memory for its first use. One that is not published is dropped within a minute.
    pub fn keep(&self, module: &Module) {
        self.compiled()
            .entry(module.digest())
            .or_insert_with(|| Arc::new(OnceCell::new_with(Some(module.clone()))));
    }

    async fn take_in(&self, publication: Publication) -> Result<Module, Refusal> {
        let Checked { module, new, declared } = self.verify(publication).await?;
        let (manifest, limits) = (module.manifest(), &self.inner.rules.limits);
        // A module that is published by hand may come before its settings, so only a deploy is refused for this.
        for why in crate::declared::Declared::uncalled_gates(manifest, &self.settings()) {
            tracing::warn!(why, "a gate is not in force");
        }
        let put = self.inner.store.put_module_with(&new, *limits, &declared).await;
        let put = put.map_err(|error| unavailable(&error))?;
        let too_many = |what: &str, key: &str, limit: u32| {
            let message = format!(
                "there are {limit} {what} already, the most (limits.{key}): remove one that no match uses with \
                 `rookery module remove NAME@DIGEST`, or raise the limit"
            );
            Err(Refusal::new(ErrorCode::ModuleTooMany, message).with("limit", limit))
        };
        match put.map_err(|why| boards::refusal(&declared, why))? {
            ModulePut::New => {}
            // It may be meant as a rollback.
            ModulePut::Again => self.serve_newest(&manifest.name),
            ModulePut::TooManyNames => return too_many("modules", "modules", limits.names_max),
            ModulePut::TooManyVersions => {
                let what = format!("versions of {}", manifest.name);
                return too_many(&what, "module_versions", limits.versions_max);
            }
        }
        self.keep(&module);
        self.forget(&manifest.name);
        Ok(module)
    }

    fn read_signature(&self, text: Option<String>) -> Result<Option<Signature>, Refusal> {
        let Some(text) = text else { return Ok(None) };
        match text.parse() {
            Ok(signature) => Ok(Some(signature)),
            Err(NotASignature) if self.inner.rules.keys.are_set() => Err(Untrusted::Malformed.into()),
            Err(NotASignature) => Err(Refusal::new(ErrorCode::BadMessage, NotASignature.to_string())),
        }
    }

    /// Removes a version of a module, `name@digest`, that no live match uses. Returns its name.
    ///
    /// # Errors
    /// `bad_message` (the version is missing), `module.not_found`, `module.in_use`, `unavailable`.
    pub async fn remove(&self, reference: &str) -> Result<String, Refusal> {
        let parts = reference.split_once('@');
        let Some((name, digest)) = parts.and_then(|(name, digest)| Some((name, digest.parse::<Digest>().ok()?))) else {
            let message = "say which version: name@digest, as `rookery module list` prints them";
            return Err(Refusal::new(ErrorCode::BadMessage, message));
        };
        if is_mod(name) {
            return Err(Refusal::new(
                ErrorCode::BadMessage,
                "this is a mod: use `rookery mod suspend` or `rookery mod erase`",
            ));
        }
        let removed = self.inner.store.remove_module(name, &digest).await;
        match removed.map_err(|error| unavailable(&error))? {
            ModuleRemoval::Removed => {}
            ModuleRemoval::NotFound => {
                let message = format!("no module {reference} is published");
                return Err(Refusal::new(ErrorCode::ModuleNotFound, message));
            }
            ModuleRemoval::Used { matches } => {
                let message = "live matches use it: end them (`rookery match list`), or wait until they are over";
                return Err(Refusal::new(ErrorCode::ModuleInUse, message).with("matches", matches));
            }
            ModuleRemoval::Awaited { matches } => {
                let message = format!(
                    "sleeping matches are upgraded to it when they wake: `rookery match upgrade --all --module {name}` gives them \
                     the current version instead"
                );
                return Err(Refusal::new(ErrorCode::ModuleInUse, message).with("matches", matches));
            }
            ModuleRemoval::Newest => {
                let message = format!(
                    "it is what {name} means while other versions are there: publish one of them again first, or remove \
                     them before it"
                );
                return Err(Refusal::new(ErrorCode::ModuleInUse, message));
            }
        }
        self.compiled().remove(&digest);
        self.forget(name);
        Ok(name.to_owned())
    }

    /// All published modules of the game.
    ///
    /// # Errors
    /// `unavailable`.
    pub async fn list(&self) -> Result<Vec<ModuleRow>, Refusal> {
        self.inner
            .store
            .list_modules()
            .await
            .map_err(|error| unavailable(&error))
    }

    /// Drops the cache entries for a module name, after a version of it was published or removed on any node.
    pub fn forget(&self, name: &str) {
        self.inner.forgotten.fetch_add(1, Ordering::AcqRel);
        // Entries for `name@digest` too: a signature may have been added, or the version removed.
        self.heads()
            .retain(|reference, (published, _)| reference != name && published.row.name != name);
        if !is_mod(name) {
            self.refused().clear();
            self.inner.announced.notify_one();
        }
    }

    /// A number that changes whenever a module is published or removed.
    pub(crate) fn changes(&self) -> u64 {
        self.inner.forgotten.load(Ordering::Acquire)
    }

    /// The components that are compiled and in memory.
    pub fn compiled_digests(&self) -> Vec<Digest> {
        let compiled = self.compiled();
        let ready = compiled.iter().filter(|(_, cell)| cell.initialized());
        ready.map(|(digest, _)| *digest).collect()
    }

    /// The names of the components in memory that have the gate `replay`.
    pub(crate) fn compiled_with_replays(&self) -> Vec<String> {
        let compiled = self.compiled();
        let modules = compiled.values().filter_map(|cell| cell.get());
        let gated = modules.filter(|module| module.has_replay_gate());
        gated.map(|module| module.manifest().name.clone()).collect()
    }

    fn is_compiled(&self, digest: &Digest) -> bool {
        self.compiled().get(digest).is_some_and(|cell| cell.initialized())
    }

    /// Drops compiled modules that are neither kept ready nor used by a match here. If one is needed again it comes
    /// from the cache on disk.
    fn evict(&self, is_kept: impl Fn(&Digest) -> bool) {
        self.compiled().retain(|digest, cell| match cell.get() {
            Some(module) => is_kept(digest) || module.is_shared(),
            // A cell without a module is being compiled while others hold it. Otherwise compiling has failed.
            None => Arc::strong_count(cell) > 1,
        });
    }

    fn heads(&self) -> MutexGuard<'_, HashMap<String, (Published, Instant)>> {
        self.inner.heads.lock()
    }

    fn compiled(&self) -> MutexGuard<'_, HashMap<Digest, Cell>> {
        self.inner.compiled.lock()
    }

    fn refused(&self) -> MutexGuard<'_, Refused> {
        self.inner.refused.lock()
    }
}

/// Runs work that would block a thread of the async runtime.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Refusal> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|_| cut_short())
}

/// Runs work of a mod on a thread with a low priority.
///
/// # Errors
/// `unavailable` if no thread can be started.
pub async fn behind_the_game<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Refusal> {
    beside_matches("mods-functions", move || {
        // Together with the first step it is as low as the threads of mods' matches.
        let _ = rookery_platform::process::lower_thread_priority(5);
        work()
    })
    .await
}

/// Runs work at a low priority. It needs a thread of its own, since a priority cannot be raised again.
pub(crate) async fn beside_matches<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Refusal> {
    let (done, result) = oneshot::channel();
    let thread = std::thread::Builder::new().name(name.into()).spawn(move || {
        if let Err(error) = rookery_platform::process::lower_thread_priority(COMPILING_NICE) {
            tracing::debug!(%error, "background work has the priority of the matches");
        }
        let _ = done.send(work());
    });
    thread.map_err(|error| Refusal::new(ErrorCode::Unavailable, format!("no thread can be started: {error}")))?;
    result.await.map_err(|_| cut_short())
}

fn cut_short() -> Refusal {
    Refusal::new(ErrorCode::Internal, "working on the component was cut short")
}

pub(crate) async fn hash(component: Bytes) -> Result<Hashed, Refusal> {
    blocking(move || Hashed::new(component)).await
}

/// Converts a database error into the error that a client gets: `unavailable`, or `internal` if a retry would fail too.
///
/// It is also `unavailable` when the player's quota has refused the statement, because callers treat other codes as permanent. The code
/// that answers the client adds that cause, with `share::explain`.
pub fn unavailable(error: &StoreError) -> Refusal {
    if error.is_lasting() {
        tracing::error!(
            error = error as &dyn std::error::Error,
            "the store refused, and will again"
        );
        return Refusal::new(ErrorCode::Internal, "the store cannot do this; the node's log says why");
    }
    let is_over_share = matches!(error, StoreError::Busy) && rookery_base::share::refusal().is_some();
    if !error.is_unavailable() && !is_over_share {
        tracing::warn!(error = error as &dyn std::error::Error, "the store refused");
    }
    Refusal::new(ErrorCode::Unavailable, "the store does not answer")
}
