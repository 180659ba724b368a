//! Code that many components have in common, such as the engine of scripts and their packages, is checked and compiled once for all of them.
//!
//! A component offers a core module for this by ending it with [`MARK`]. That module is compiled by itself and known by its
//! digest. In the component that wasmtime gets, an import takes its place and its index. A node of a version without this compiles the
//! component as a whole.
//!
//! Invariant: the component behaves the same either way.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use rookery_component::bounds::{self, CheckedCode, OutOfBounds};
use rookery_component::sections::{HEADER_BYTES, MARK, append_section, plain_memory, sections};
use rookery_protocol::Digest;
use wasm_encoder::{
    ComponentImportSection, ComponentSection, ComponentSectionId, ComponentTypeRef, CoreTypeSection, EntityType,
    GlobalType, MemoryType, ModuleType, RefType, TableType, ValType,
};
use wasmparser::Validator;
use wasmtime::ExternType;

use super::accessor::{self, CoreModule, Layout, NotCapturable};
use super::cache::Cache;
use super::memo::Memo;
use super::module::digest_of;

/// The most core modules of one component that are compiled as shared code: a script engine and its packages. Further ones are compiled
/// with the component.
const OFFERED_MAX: usize = 17;

/// The most compiled shared modules kept in memory for later components. Each version of an engine or package in use has one.
const KEPT_MAX: usize = 24;

/// The import name that replaces a component's `nth` shared module. Authors cannot import it themselves: see `module::check_imports`.
pub(super) fn import(nth: usize) -> String {
    format!("rookery-shared-code{nth}")
}

/// A shared module's compiled code. The first thread that needs it compiles it while the others wait. Holds `None` if compiling fails.
type Compiled = Arc<OnceLock<Option<wasmtime::Module>>>;

#[derive(Debug)]
pub(super) struct SharedCode {
    cache: Option<Cache>,
    kept: Mutex<VecDeque<(Digest, Compiled)>>,
    examined: Memo<Examined>,
}

/// The cached analysis of a shareable core module whose code has passed the checks.
#[derive(Debug)]
struct Examined {
    code: CheckedCode,
    state: CoreModule,
    /// The digest of the module after the accessor's exports were added, which is the form that is compiled.
    digest: Digest,
}

/// A component ready for wasmtime to compile: the accessor is appended if possible, and imports replace its shared modules (`codes`).
pub(super) struct Prepared {
    pub(super) component: Vec<u8>,
    pub(super) codes: Vec<wasmtime::Module>,
    pub(super) layout: Result<Layout, NotCapturable>,
}

/// A shareable core module that was replaced by a placeholder when the accessor was appended, with its cached analysis.
type LeftOut<'a> = (&'a [u8], Arc<Examined>);

impl SharedCode {
    pub(super) fn new(cache: Option<Cache>) -> Self {
        Self {
            cache,
            kept: Mutex::default(),
            examined: Memo::new(),
        }
    }

    /// Checks a component as [`bounds::check`] does, reusing the cached results for its shared modules.
    pub(super) fn check_bounds(&self, whole: &[u8]) -> Result<(), OutOfBounds> {
        bounds::check_knowing(whole, |module| Some(self.examine(module)?.code))
    }

    /// Appends the accessor to a component, and compiles its shareable core modules separately. It must have passed `check_bounds`.
    pub(super) fn prepare(&self, engine: &wasmtime::Engine, whole: &[u8]) -> Prepared {
        let mut left_out = Vec::new();
        let accessor = accessor::append_without(whole, |module| {
            let examined = self.examine(module).filter(|_| left_out.len() < OFFERED_MAX)?;
            left_out.push((module, Arc::clone(&examined)));
            Some(examined.state.clone())
        });
        let split = match &accessor {
            Ok(accessor) => self.split(engine, &accessor.component, &left_out),
            Err(_) => self.split(engine, whole, &[]),
        };
        let accessor = match split.is_none() && !left_out.is_empty() {
            true => accessor::append(whole),
            false => accessor,
        };
        let (unsplit, layout) = match accessor {
            Ok(accessor) => (accessor.component, Ok(accessor.layout)),
            Err(reason) => (whole.to_vec(), Err(reason)),
        };
        let (component, codes) = split.unwrap_or((unsplit, Vec::new()));
        Prepared {
            component,
            codes,
            layout,
        }
    }

    /// Analyses a core module that is marked as shareable, and caches the result. `None` if it is not marked or fails a check. It is then
    /// parsed with its component, which finds the fault again.
    fn examine(&self, module: &[u8]) -> Option<Arc<Examined>> {
        if !module.ends_with(MARK) {
            return None;
        }
        let examine = || {
            let (code, state) = (bounds::check_code(module).ok()?, accessor::core_module(module).ok()?);
            let exporting = accessor::with_state_exports(module, &state).ok()?;
            let digest = digest_of(&exporting);
            exporting.ends_with(MARK).then_some(Examined { code, state, digest })
        };
        self.examined.get_or_make(module, || examine().ok_or(())).ok()
    }

    /// Compiles a component's shareable core modules, and replaces them with imports. `None` if nothing can be shared. If that is because
    /// the component is invalid, compiling it whole reports why.
    fn split(
        &self,
        engine: &wasmtime::Engine,
        whole: &[u8],
        left_out: &[LeftOut<'_>],
    ) -> Option<(Vec<u8>, Vec<wasmtime::Module>)> {
        let sections = sections(whole).ok()?;
        // The imports' types are to be the only core types, so that no index moves.
        let has_types = sections.iter().any(|(id, _)| *id == ComponentSectionId::CoreType as u8);
        if has_types || !sections.iter().any(is_offered) {
            return None;
        }
        let (mut component, mut codes) = (whole[..HEADER_BYTES].to_vec(), Vec::new());
        let mut left_out = left_out.iter();
        component.reserve(2 * whole.len());
        for section @ (id, bytes) in sections {
            if is_offered(&section) && codes.len() < OFFERED_MAX {
                let code = if bytes == MARK {
                    let (module, examined) = left_out.next()?;
                    let exporting = || Some(accessor::with_state_exports(module, &examined.state).ok()?.into());
                    self.compile(engine, examined.digest, exporting)?
                } else {
                    self.compile(engine, digest_of(bytes), || Some(bytes.into()))?
                };
                let mut types = CoreTypeSection::new();
                types.ty().module(&type_of(&code)?);
                types.append_to_component(&mut component);
                ComponentImportSection::new()
                    .import(
                        import(codes.len()).as_str(),
                        ComponentTypeRef::Module(codes.len() as u32),
                    )
                    .append_to_component(&mut component);
                codes.push(code);
            } else {
                append_section(&mut component, id, bytes);
            }
        }
        Validator::new().validate_all(&component).ok()?;
        Some((component, codes))
    }

    /// Whether this shareable core module has been compiled before.
    pub(super) fn has(&self, module: &[u8]) -> bool {
        self.examine(module)
            .map(|examined| examined.digest)
            .is_some_and(|digest| {
                self.kept.lock().iter().any(|(of, _)| *of == digest)
                    || self.cache.as_ref().is_some_and(|it| it.has(digest))
            })
    }

    fn compile<'a>(
        &self,
        engine: &wasmtime::Engine,
        digest: Digest,
        code: impl FnOnce() -> Option<Cow<'a, [u8]>>,
    ) -> Option<wasmtime::Module> {
        let compiled = {
            let mut kept = self.kept.lock();
            let found = kept
                .iter()
                .position(|(of, _)| *of == digest)
                .and_then(|index| kept.remove(index));
            kept.push_front(found.unwrap_or_else(|| (digest, Compiled::default())));
            kept.truncate(KEPT_MAX);
            Arc::clone(&kept[0].1)
        };
        let compile = || Cache::load_or_compile(self.cache.as_ref(), engine, digest, &code()?).ok();
        let module = compiled.get_or_init(compile).clone();
        if module.is_none() {
            // Perhaps for lack of memory.
            self.kept.lock().retain(|(of, _)| *of != digest);
        }
        module
    }
}

fn is_offered((id, bytes): &(u8, &[u8])) -> bool {
    *id == ComponentSectionId::CoreModule as u8 && bytes.ends_with(MARK)
}

/// Builds the type with which a component imports this shared module. `None` if the module imports or exports anything other than numeric
/// functions and globals, plain memories and function tables.
fn type_of(module: &wasmtime::Module) -> Option<ModuleType> {
    let mut all = ModuleType::new();
    for import in module.imports() {
        let entity = entity(&mut all, import.ty())?;
        all.import(import.module(), import.name(), entity);
    }
    for export in module.exports() {
        let entity = entity(&mut all, export.ty())?;
        all.export(export.name(), entity);
    }
    Some(all)
}

fn entity(within: &mut ModuleType, of: ExternType) -> Option<EntityType> {
    Some(match of {
        ExternType::Func(function) => {
            let params: Option<Vec<_>> = function.params().map(number).collect();
            let results: Option<Vec<_>> = function.results().map(number).collect();
            within.ty().function(params?, results?);
            EntityType::Function(within.type_count() - 1)
        }
        ExternType::Global(global) => EntityType::Global(GlobalType {
            val_type: number(global.content().clone())?,
            mutable: global.mutability().is_var(),
            shared: false,
        }),
        ExternType::Memory(memory) if !memory.is_64() && !memory.is_shared() => EntityType::Memory(MemoryType {
            maximum: memory.maximum(),
            ..plain_memory(memory.minimum())
        }),
        ExternType::Table(table)
            if !table.is_64() && wasmtime::RefType::eq(table.element(), &wasmtime::RefType::FUNCREF) =>
        {
            EntityType::Table(TableType {
                element_type: RefType::FUNCREF,
                table64: false,
                minimum: table.minimum(),
                maximum: table.maximum(),
                shared: false,
            })
        }
        ExternType::Memory(_) | ExternType::Table(_) | ExternType::Tag(_) => return None,
    })
}

fn number(of: wasmtime::ValType) -> Option<ValType> {
    match of {
        wasmtime::ValType::I32 => Some(ValType::I32),
        wasmtime::ValType::I64 => Some(ValType::I64),
        wasmtime::ValType::F32 => Some(ValType::F32),
        wasmtime::ValType::F64 => Some(ValType::F64),
        wasmtime::ValType::V128 | wasmtime::ValType::Ref(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a shareable core module from `items`, and a component that contains it `times` times.
    fn offering(items: &str, times: usize) -> (Vec<u8>, Vec<u8>) {
        let module = [&wat::parse_str(format!("(module {items})")).unwrap()[..], MARK].concat();
        let mut component = wasm_encoder::Component::new().finish();
        (0..times).for_each(|_| append_section(&mut component, ComponentSectionId::CoreModule as u8, &module));
        (module, component)
    }

    #[test]
    fn a_module_is_examined_once_and_still_counts_in_each_component() {
        let shared = SharedCode::new(None);
        let heavy = format!("(func {} {})", "(local i32)".repeat(10_000), "(loop)".repeat(1_600));
        let (module, component) = offering(&heavy, 1);
        assert_eq!(shared.check_bounds(&component), Ok(()));
        assert!(shared.examined.get_or_make(&module, || Err(())).is_ok());
        assert_eq!(
            shared.check_bounds(&offering(&heavy, 17).1),
            Err(OutOfBounds::AllBlocks)
        );
    }

    #[test]
    fn a_module_that_differs_in_one_byte_from_a_known_one_is_examined_itself() {
        let (shared, engine) = (SharedCode::new(None), wasmtime::Engine::default());
        let prepared = |instruction: &str| {
            let items = format!("(table 1 funcref) (func (export \"f\") unreachable {instruction} 0 drop)");
            shared.prepare(&engine, &offering(&items, 1).1)
        };
        let known = prepared("table.get");
        assert!(known.layout.is_ok() && known.codes.len() == 1);
        assert!(matches!(prepared("table.set").layout, Err(NotCapturable::Table { .. })));
    }
}
