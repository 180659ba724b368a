//! A module: a compiled version of match logic, with everything that is the same for all of its matches. Compiling
//! checks all that can be checked without playing: that it is a component, imports only our interfaces, exports what
//! the world requires, and has a valid manifest.

use std::sync::Arc;

use bytes::Bytes;
use ring::digest::{SHA256, digest};
use rookery_component::bounds::OutOfBounds;
use rookery_protocol::client::PayloadCodec;
use rookery_protocol::trap::TrapKind;
use rookery_protocol::{Digest, MatchId};
use rookery_state::Schema;
use rookery_state::inputs::InputSchema;
use rookery_state::schema::MANIFEST_KEY;
use wasmparser::{ComponentTypeRef, Encoding, Parser, Payload, Validator};
use wasmtime::component::{Component, HasSelf, Linker};

use super::accessor::{self, Layout, NotCapturable};
use super::cache::Cache;
use super::engine::Engine;
use super::envelope;
use super::give_way::GIVE_WAY_AFTER;
use super::host::bindings::{self, MatchLogic, MatchLogicIndices};
use super::host::{HostState, backend, tables};
use super::image::Image;
use super::image::capture::{Access, Capture, add_to_linker};
use super::instance::{Instance, Template};
use super::manifest::{Durability, Manifest};
use super::shared_code::{self, Prepared};
use super::spares::Use;
use super::stack::{self, Chain, Place};
use super::trap::{FRAMES_MAX, Failure};
use crate::matches::part::{HostPart, StartRecord};

/// The package whose interfaces a component may import.
const PACKAGE: &str = "rookery:game/";

/// A compiled component with its digest and manifest. Cheap to clone.
#[derive(Clone)]
pub struct Module {
    inner: Arc<Inner>,
}

struct Inner {
    template: Template,
    digest: Digest,
    manifest: Manifest,
    withheld: Vec<String>,
    initial_memory_bytes: u64,
    schema: Option<Arc<Schema>>,
    inputs: Option<InputSchema>,
    has_backend: bool,
    has_join_gate: bool,
    has_watch_gate: bool,
    has_replay_gate: bool,
    capture: Result<Arc<Capture>, NotCapturable>,
    /// Where the interpreter keeps its stack frames in memory. Set only if the guest is an interpreter that reports this.
    chain: Option<Chain>,
}

/// Drops the module's pooled spare instances, which would otherwise keep its compiled code in memory.
impl Drop for Inner {
    fn drop(&mut self) {
        if let Ok(capture) = &self.capture {
            for purpose in [Use::Match, Use::Function] {
                let spares = self.template.engine.spares(purpose);
                while spares.take(|spare| spare.is_of(capture)).is_some() {}
            }
        }
    }
}

impl std::fmt::Debug for Module {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Module")
            .field("name", &self.inner.manifest.name)
            .field("digest", &self.inner.digest)
            .finish()
    }
}

/// Why a component cannot be used as match logic. The text is for its author.
#[derive(Debug, thiserror::Error)]
pub enum ModuleError {
    #[error("not a WebAssembly component: {0}")]
    NotAComponent(String),
    #[error(
        "the component imports `{import}`; match logic may import the interfaces of rookery:game, rookery:state and \
         rookery:backend and nothing else (no WASI: build for wasm32-unknown-unknown)"
    )]
    ForeignImport { import: String },
    #[error("the component is not compiled: {0}")]
    OutOfBounds(#[source] OutOfBounds),
    #[error("the component does not compile: {0}")]
    Compile(String),
    #[error("the component does not fit the world rookery:game/match-logic: {0}")]
    World(String),
    #[error("{}", describe_text(.0))]
    Describe(#[source] Failure),
    /// The machine has no memory or mappings left for one instance. This is not the component's fault.
    #[error("this machine has no memory or mappings left for the component: {0}")]
    NoRoom(#[source] Failure),
    #[error("the manifest is not valid: {}", .0.join("; "))]
    Manifest(Vec<String>),
}

/// The extra CPU time allowed for instantiation, per MiB of the component. An instance may have to copy most of its component's data
/// (`rookery_component::initial_memory`).
const COPY_US_PER_MIB: u64 = 2_000;

impl Module {
    pub(super) fn compile(engine: &Engine, bytes: &[u8], digest: Digest) -> Result<Module, ModuleError> {
        let (modder, bytes) = envelope::open(bytes).map_or((None, bytes), |(modder, bytes)| (Some(modder), bytes));
        let Imports { is_synced, has_backend } = imports(bytes)?;
        // Cached code passed this check when it was compiled.
        if !engine.has_compiled(digest) {
            engine.shared_code().check_bounds(bytes).map_err(|error| match error {
                OutOfBounds::Malformed(why) => ModuleError::Compile(why),
                error => ModuleError::OutOfBounds(error),
            })?;
        }
        let Prepared {
            component,
            codes,
            layout,
        } = engine.shared_code().prepare(engine.wasmtime(), bytes);
        let component: Component = Cache::load_or_compile(engine.cache(), engine.wasmtime(), digest, &component)
            .map_err(|error| ModuleError::Compile(format!("{error:#}")))?;
        let is_interpreter = !codes.is_empty();
        let template = link(engine, &component, &codes).map_err(|error| ModuleError::World(format!("{error:#}")))?;
        // A temporary instance. Whatever it does besides returning its manifest is discarded.
        let mut start = StartRecord::of_manifest(MatchId::from_u128(0), &Manifest::unknown(), digest, 0, 0);
        // An instance that is being made cannot give way to other matches.
        start
            .limits
            .set_cpu_us(GIVE_WAY_AFTER.as_micros() as u64 + (bytes.len() as u64 >> 20) * COPY_US_PER_MIB);
        let mut fresh = Instance::new(&template, None, HostPart::new(start.clone()), Use::Match);
        // Only a module that needs this node's limit gets it, so that all others describe themselves alike on every node.
        if fresh.is_err() && engine.match_memory_bytes() > start.limits.memory_bytes {
            start.limits.memory_bytes = engine.match_memory_bytes();
            fresh = Instance::new(&template, None, HostPart::new(start), Use::Match);
        }
        let mut fresh = fresh.map_err(describe_error)?;
        let initial_memory_bytes = fresh.state().guard.memory_bytes();
        let capture = match layout {
            Ok(layout) => capture(&component, digest, &layout, &mut fresh)?,
            Err(reason) => Err(reason),
        };
        let mut manifest: Manifest = fresh
            .call(|guest, store| guest.call_describe(store))
            .map_err(describe_error)?
            .into();
        let capture = match manifest.declines_images() {
            true => capture.and(Err(NotCapturable::Declined)),
            false => capture,
        };
        let mut faults = manifest.faults();
        // A module that does not import the tables may have anything under the schema's key.
        let schema = is_synced.then(|| schema_of(&manifest).map_err(|fault| faults.push(fault)).ok());
        if !faults.is_empty() {
            return Err(ModuleError::Manifest(faults));
        }
        let withheld = modder.map(|modder| manifest.make_mod(modder)).unwrap_or_default();
        let answer = is_interpreter.then(|| ask_stack(&mut fresh, &[]));
        Ok(Module {
            inner: Arc::new(Inner {
                template,
                digest,
                has_join_gate: has_backend && manifest.has_gate("join"),
                has_watch_gate: has_backend && manifest.has_gate("watch"),
                has_replay_gate: has_backend && manifest.has_gate("replay"),
                inputs: manifest.inputs(),
                manifest,
                withheld,
                initial_memory_bytes,
                schema: schema.flatten(),
                has_backend,
                capture,
                chain: answer.and_then(|lines| Chain::parse(lines.first()?)),
            }),
        })
    }

    pub fn manifest(&self) -> &Manifest {
        &self.inner.manifest
    }

    /// The settings in a mod's manifest that exceed what mods are allowed, as sentences for its author.
    pub fn withheld(&self) -> &[String] {
        &self.inner.withheld
    }

    /// The schema of its synced state, if it has one.
    pub fn schema(&self) -> Option<&Arc<Schema>> {
        self.inner.schema.as_ref()
    }

    /// The schema by which its inputs are packed and checked, if it has one.
    pub fn inputs(&self) -> Option<&InputSchema> {
        self.inner.inputs.as_ref()
    }

    /// Whether it imports backend.wit.
    pub fn has_backend(&self) -> bool {
        self.inner.has_backend
    }

    /// Whether the module has a `join` gate, a function that must approve a client before it gets a new seat.
    pub fn has_join_gate(&self) -> bool {
        self.inner.has_join_gate
    }

    /// Whether its matches may have an audience.
    pub fn has_watch_gate(&self) -> bool {
        self.inner.has_watch_gate
    }

    /// Whether players may replay its matches.
    pub fn has_replay_gate(&self) -> bool {
        self.inner.has_replay_gate
    }

    pub fn digest(&self) -> Digest {
        self.inner.digest
    }

    /// The initial memory size of each of the module's matches, including pages that are never touched.
    pub fn initial_memory_bytes(&self) -> u64 {
        self.inner.initial_memory_bytes
    }

    /// Why the guest memory of this module's matches cannot be snapshotted. `None` if it can be, or if the author has opted out of images.
    pub fn lacks_images(&self) -> Option<&NotCapturable> {
        let reason = self.captures().err()?;
        (!self.manifest().declines_images()).then_some(reason)
    }

    /// Checks whether the guest memory of this module's matches can be snapshotted. The error says why not.
    pub fn captures(&self) -> Result<(), &NotCapturable> {
        self.inner.capture.as_ref().map(|_| ())
    }

    /// A warning about node failures, if the module's durability calls for a backup but its memory cannot be snapshotted.
    pub fn without_backup(&self) -> Option<&'static str> {
        self.captures().err()?;
        (self.manifest().durability != Durability::Memory).then_some(
            "without images its matches get no backup: when their node dies they continue from their last save",
        )
    }

    /// Whether somebody else, such as a match, uses the module.
    pub fn is_shared(&self) -> bool {
        Arc::strong_count(&self.inner) > 1
    }

    /// Creates a fresh instance for a match.
    pub(crate) fn instantiate(&self, part: HostPart) -> Result<Instance, Failure> {
        self.instantiate_for(Use::Match, part)
    }

    pub(super) fn instantiate_for(&self, purpose: Use, part: HostPart) -> Result<Instance, Failure> {
        let capture = self.inner.capture.as_ref().ok().cloned();
        let mut instance = Instance::new(&self.inner.template, capture, part, purpose)?;
        if let Some(chain) = self.inner.chain {
            instance.follow(chain);
        }
        Ok(instance)
    }

    /// Whether the guest is an interpreter whose script stack frames the host can read.
    pub(crate) fn is_interpreter(&self) -> bool {
        self.inner.chain.is_some() && self.captures().is_ok()
    }

    /// Resolves an interpreter's code positions to locations in the author's source files, by asking a fresh instance. A position that
    /// cannot be resolved gives `None`.
    pub(crate) fn name_places(&self, places: &[u32]) -> Vec<Option<Place>> {
        let mut start = StartRecord::of_manifest(MatchId::from_u128(0), self.manifest(), self.digest(), 0, 0);
        start.limits.memory_bytes = start.limits.memory_bytes.max(self.engine().match_memory_bytes());
        let mut fresh = self.instantiate(HostPart::new(start)).ok();
        let name = |some: &[u32]| {
            let lines = fresh.as_mut().map(|fresh| ask_stack(fresh, some)).unwrap_or_default();
            (1..=some.len()).map(move |index| Place::parse(lines.get(index)?))
        };
        places.chunks(stack::ASKED_MAX).flat_map(name).collect()
    }

    /// Sets a failure's backtrace to the script's stack frames at `places`, if the guest is an interpreter that had any.
    pub(crate) fn name_frames(&self, mut places: Vec<u32>, failure: &mut Failure) {
        places.truncate(FRAMES_MAX);
        if !places.is_empty() {
            let named = self.name_places(&places).into_iter().flatten();
            failure.backtrace = named.map(|place| place.to_string()).collect();
        } else if self.is_interpreter() {
            // The interpreter's own frames, where what was thrown has no stack.
            failure.backtrace.retain(|frame| !frame.starts_with("function "));
        }
    }

    pub(super) fn engine(&self) -> &Engine {
        &self.inner.template.engine
    }

    /// Creates an instance whose memory is that of the image, bit for bit.
    pub(crate) fn restore(&self, part: HostPart, image: &Image) -> Result<Instance, Failure> {
        let mut instance = self.instantiate(part)?;
        instance.restore(image)?;
        Ok(instance)
    }
}

fn schema_of(manifest: &Manifest) -> Result<Arc<Schema>, String> {
    let declared = manifest.extra.iter().rfind(|(key, _)| key == MANIFEST_KEY);
    let (_, text) =
        declared.ok_or("the component imports rookery:state, so `extra` needs its schema under \"state\"")?;
    Schema::parse(text).map(Arc::new).map_err(|error| error.to_string())
}

/// Sends an interpreter the signal [`stack::TOPIC`] with these code positions, and returns the lines that it logs in reply.
fn ask_stack(fresh: &mut Instance, places: &[u32]) -> Vec<String> {
    fresh.state_mut().call.log.clear();
    let asked = fresh.call(|guest, store| guest.call_signal(store, stack::TOPIC, &format!("{places:?}")));
    let lines = fresh.state_mut().call.log.drain(..).map(|(_, line)| line);
    lines.filter(|_| asked.is_ok()).collect()
}

/// The digest that identifies a component.
pub fn digest_of(component: &[u8]) -> Digest {
    let bytes = digest(&SHA256, component);
    Digest(bytes.as_ref().try_into().expect("SHA-256 has 32 bytes"))
}

/// A component with its digest, which is computed once.
#[derive(Debug, Clone)]
pub struct Hashed(Digest, Bytes);

impl Hashed {
    pub fn new(component: Bytes) -> Self {
        Self(digest_of(&component), component)
    }

    pub fn digest(&self) -> Digest {
        self.0
    }

    pub fn bytes(&self) -> &Bytes {
        &self.1
    }
}

/// Refuses core modules and components with foreign imports, before anything is compiled. Of the imports, only those of
/// the component itself count.
pub fn check_imports(bytes: &[u8]) -> Result<(), ModuleError> {
    imports(bytes).map(drop)
}

/// Which interfaces a component imports beyond those of match.wit.
#[derive(Default)]
struct Imports {
    is_synced: bool,
    has_backend: bool,
}

fn imports(bytes: &[u8]) -> Result<Imports, ModuleError> {
    let (mut depth, mut found) = (0_usize, Imports::default());
    for payload in Parser::new(0).parse_all(bytes) {
        match payload.map_err(|error| ModuleError::NotAComponent(error.to_string()))? {
            Payload::Version {
                encoding: Encoding::Module,
                ..
            } if depth == 0 => {
                return Err(ModuleError::NotAComponent(
                    "it is a core module; `rookery build` makes a component of it".into(),
                ));
            }
            Payload::ModuleSection { .. } | Payload::ComponentSection { .. } => depth += 1,
            Payload::End(_) => depth = depth.saturating_sub(1),
            Payload::ComponentImportSection(imports) if depth == 0 => {
                for import in imports {
                    let import = import.map_err(|error| ModuleError::NotAComponent(error.to_string()))?;
                    // The types in our exports' signatures are imported by name too. They give the component no access
                    // to anything.
                    if matches!(import.ty, ComponentTypeRef::Type(_)) {
                        continue;
                    }
                    let name = import.name.name;
                    if name.starts_with(tables::INTERFACE) {
                        found.is_synced = true;
                    } else if name.starts_with(backend::INTERFACE) {
                        found.has_backend = true;
                    } else if !name.starts_with(PACKAGE) {
                        return Err(ModuleError::ForeignImport {
                            import: name.to_owned(),
                        });
                    }
                }
            }
            _ => {}
        }
    }
    Ok(found)
}

/// For the fuzzer: whether appending the accessor makes a valid component invalid.
pub(crate) fn is_broken_by_accessor(bytes: &[u8]) -> bool {
    let is_valid = |bytes: &[u8]| Validator::new().validate_all(bytes).is_ok();
    accessor::append(bytes).is_ok_and(|accessor| is_valid(bytes) && !is_valid(&accessor.component))
}

fn link(engine: &Engine, component: &Component, shared: &[wasmtime::Module]) -> wasmtime::Result<Template> {
    let mut linker = Linker::new(engine.wasmtime());
    for (nth, code) in shared.iter().enumerate() {
        linker.root().module(&shared_code::import(nth), code)?;
    }
    MatchLogic::add_to_linker::<HostState, HasSelf<HostState>>(&mut linker, |state| state)?;
    add_to_linker(&mut linker)?;
    tables::add_to_linker(&mut linker)?;
    backend::add_to_linker(&mut linker)?;
    let pre = linker.instantiate_pre(component)?;
    let indices = MatchLogicIndices::new(&pre)?;
    Ok(Template {
        engine: engine.clone(),
        pre,
        indices,
    })
}

fn describe_text(failure: &Failure) -> String {
    match failure.kind == TrapKind::Memory {
        true => format!("it needs more memory: {}", failure.message),
        false => format!("describe failed: {failure}"),
    }
}

fn describe_error(failure: Failure) -> ModuleError {
    match failure.is_system_error {
        true => ModuleError::NoRoom(failure),
        false => ModuleError::Describe(failure),
    }
}

/// Records the state of a fresh instance as the baseline that snapshots are diffed against. Refuses a component that called the host during
/// instantiation, because its fresh instances may differ.
fn capture(
    component: &Component,
    digest: Digest,
    layout: &Layout,
    fresh: &mut Instance,
) -> Result<Result<Arc<Capture>, NotCapturable>, ModuleError> {
    if fresh.state().call.has_asked() {
        return Ok(Err(NotCapturable::CallsWhileInstantiated));
    }
    let access = Access::of(component, layout).map_err(|error| ModuleError::World(format!("{error:#}")))?;
    let capture = fresh.capture(digest, access).map_err(describe_error)?;
    Ok(Ok(Arc::new(capture)))
}

impl From<bindings::Manifest> for Manifest {
    fn from(from: bindings::Manifest) -> Self {
        Self {
            name: from.name,
            version: from.version,
            codec: match from.codec {
                bindings::Codec::Json => PayloadCodec::Json,
                bindings::Codec::Binary => PayloadCodec::Binary,
            },
            durability: match from.durability {
                bindings::Durability::Memory => Durability::Memory,
                bindings::Durability::Replicated => Durability::Replicated,
                bindings::Durability::Stored => Durability::Stored,
            },
            tick_hz: from.tick_hz,
            min_players: from.min_players,
            max_players: from.max_players,
            max_spectators: from.max_spectators,
            grace_ms: from.grace_ms,
            quick_play: from.quick_play,
            listed: from.listed,
            extra: from.extra,
        }
    }
}
