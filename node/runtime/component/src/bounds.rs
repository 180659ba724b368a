//! Limits for the structure of a component, checked before it is compiled. They keep the time of compiling and the
//! host's memory for each instance bounded: a compiler cannot be interrupted, and what it keeps for each instance (a
//! word for every global, an entry for every function) is not linear memory, so no budget of a match covers it.
//!
//! Invariant: a component that passes compiles in a time that its size bounds. Each limit is some ten times what the
//! largest known components need, which are whole interpreters.

use wasmparser::{
    BinaryReaderError, BlockType, ComponentAlias, ComponentExternalKind, ComponentOuterAliasKind, CompositeInnerType,
    Encoding, FunctionBody, Instance, Operator, Parser, Payload, TypeRef,
};

/// The maximum code size of one function. The main loop of Python's interpreter has 417 KiB.
const FUNCTION_BYTES_MAX: usize = 4 << 20;

/// The limit on a function's number of local variables times its number of blocks. A compiler that builds SSA form may have to carry each
/// variable through each block. Python's interpreter has less than 830,000, JavaScript's less than 1,330,000.
const BLOCK_LOCALS_MAX: u64 = 16_000_000;

/// The limit on local variables times blocks, summed over all functions of a component.
const ALL_BLOCK_LOCALS_MAX: u64 = 256_000_000;

/// The maximum number of results of a function or a block. A component's own functions have at most one, and compilers rarely produce
/// more.
const RESULTS_MAX: usize = 32;

/// The maximum host memory for all core instances of one match, not counting linear memories and tables. Python's 38 modules need half a
/// MiB.
const HOST_BYTES_MAX: u64 = 8 << 20;

/// The host memory counted for each global. `FUNCTION_BYTES` is that for a function that can be referenced; all functions are counted,
/// because it is not checked which can be.
const GLOBAL_BYTES: u64 = 16;
const FUNCTION_BYTES: u64 = 32;

/// The maximum number of times that a module inside a nested component may be instantiated (`Limits::instances`).
const NESTED_INSTANCES: u64 = 64;

/// Why a component is not compiled. The text is for its author.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OutOfBounds {
    #[error("it cannot be read: {0}")]
    Malformed(String),
    #[error("function {function} of a core module has {bytes} bytes of code, and the most is {FUNCTION_BYTES_MAX}")]
    Function { function: u32, bytes: usize },
    #[error(
        "function {function} of a core module has {locals} local variables and {blocks} blocks, and the most of one times the other \
         is {BLOCK_LOCALS_MAX}"
    )]
    Blocks { function: u32, locals: u64, blocks: u64 },
    #[error(
        "its functions have too many blocks for their local variables: of one times the other they may have {ALL_BLOCK_LOCALS_MAX} \
         together"
    )]
    AllBlocks,
    #[error("a function type has {results} results, and the most is {RESULTS_MAX}")]
    Results { results: usize },
    #[error(
        "each match of it would take {bytes} bytes of the host beside its memory (its core instances have {functions} functions and \
         {globals} globals), and the most is {HOST_BYTES_MAX}"
    )]
    HostBytes { bytes: u64, functions: u64, globals: u64 },
}

impl From<BinaryReaderError> for OutOfBounds {
    fn from(error: BinaryReaderError) -> Self {
        Self::Malformed(error.to_string())
    }
}

/// Checks a component against the limits.
pub fn check(component: &[u8]) -> Result<(), OutOfBounds> {
    check_knowing(component, |_| None)
}

/// Proof that each function of a core module is within the limits. It carries their total of local variables times blocks.
#[derive(Debug, Clone, Copy)]
pub struct CheckedCode {
    block_locals: u64,
}

/// Checks the functions of one core module, which is nearly all the work of [`check`].
pub fn check_code(module: &[u8]) -> Result<CheckedCode, OutOfBounds> {
    count(module, |_| None).map(|Totals { block_locals, .. }| CheckedCode { block_locals })
}

/// Like [`check`], but skips the functions of each core module for which `known` returns an earlier result of [`check_code`].
pub fn check_knowing(component: &[u8], known: impl Fn(&[u8]) -> Option<CheckedCode>) -> Result<(), OutOfBounds> {
    count(component, known)?.check()
}

fn count(component: &[u8], known: impl Fn(&[u8]) -> Option<CheckedCode>) -> Result<Totals, OutOfBounds> {
    let mut totals = Totals::default();
    // Set while a core module is being read whose code is known.
    let mut checked = None;
    // The component or module that is being read, and those around it, outermost first.
    let mut scopes: Vec<Scope> = Vec::new();
    for payload in Parser::new(0).parse_all(component) {
        let is_at_top = scopes.len() == 1;
        match payload? {
            Payload::Version { encoding, .. } => scopes.push(match encoding {
                Encoding::Module => Scope::Module(CoreModule::default()),
                Encoding::Component => Scope::Component,
            }),
            Payload::ModuleSection { unchecked_range, .. } if is_at_top => {
                checked = component
                    .get(unchecked_range.start as usize..unchecked_range.end as usize)
                    .filter(|it| Parser::is_core_wasm(it))
                    .and_then(&known);
            }
            Payload::CodeSectionEntry(_) if checked.is_some() => {}
            Payload::End(_) => {
                if let Some(Scope::Module(mut module)) = scopes.pop() {
                    module.block_locals += checked.take().map_or(0, |code| code.block_locals);
                    // Below it is only the component itself.
                    totals.module(module, scopes.len() == 1);
                }
            }
            Payload::InstanceSection(section) if is_at_top => {
                for instance in section {
                    if let Instance::Instantiate { module_index, .. } = instance? {
                        totals.instantiated.push(module_index);
                    }
                }
            }
            payload => match scopes.last_mut() {
                Some(Scope::Module(module)) => module.section(payload)?,
                Some(Scope::Component) if is_at_top => totals.has_foreign |= brings_modules(payload)?,
                Some(Scope::Component) | None => {}
            },
        }
    }
    Ok(totals)
}

/// Whether a section imports or aliases core modules from outside the component's own module sections. Module indices then do not match our
/// count.
fn brings_modules(payload: Payload<'_>) -> Result<bool, BinaryReaderError> {
    match payload {
        Payload::ComponentAliasSection(section) => {
            for alias in section {
                match alias? {
                    ComponentAlias::InstanceExport {
                        kind: ComponentExternalKind::Module,
                        ..
                    }
                    | ComponentAlias::Outer {
                        kind: ComponentOuterAliasKind::CoreModule,
                        ..
                    } => return Ok(true),
                    _ => {}
                }
            }
            Ok(false)
        }
        Payload::ComponentImportSection(section) => {
            for import in section {
                if import?.ty.kind() == ComponentExternalKind::Module {
                    return Ok(true);
                }
            }
            Ok(false)
        }
        _ => Ok(false),
    }
}

enum Scope {
    Component,
    Module(CoreModule),
}

/// The counts of one core module.
#[derive(Default)]
struct CoreModule {
    globals: u64,
    functions: u64,
    /// The number of parameters and results of each type; 0 for types that are not functions.
    arities: Vec<u64>,
    block_locals: u64,
    code: u32,
}

impl CoreModule {
    fn section(&mut self, payload: Payload<'_>) -> Result<(), OutOfBounds> {
        match payload {
            Payload::TypeSection(section) => {
                for group in section {
                    for ty in group?.into_types() {
                        self.arities.push(match &ty.composite_type.inner {
                            CompositeInnerType::Func(function) => {
                                let results = function.results().len();
                                if results > RESULTS_MAX {
                                    return Err(OutOfBounds::Results { results });
                                }
                                (function.params().len() + results) as u64
                            }
                            _ => 0,
                        });
                    }
                }
            }
            Payload::ImportSection(section) => {
                for import in section.into_imports() {
                    match import?.ty {
                        TypeRef::Func(_) | TypeRef::FuncExact(_) => self.functions += 1,
                        TypeRef::Global(_) => self.globals += 1,
                        TypeRef::Memory(_) | TypeRef::Table(_) | TypeRef::Tag(_) => {}
                    }
                }
                self.code = self.functions as u32;
            }
            // The parser has not checked this count yet. Each entry takes at least a byte, so the component's size
            // bounds it.
            Payload::FunctionSection(section) => self.functions += u64::from(section.count()),
            Payload::GlobalSection(section) => self.globals += u64::from(section.count()),
            Payload::CodeSectionEntry(body) => {
                self.block_locals += self.function(&body)?;
                self.code += 1;
            }
            _ => {}
        }
        Ok(())
    }

    /// Checks one function against the limits, and returns its number of local variables times its number of blocks.
    fn function(&self, body: &FunctionBody<'_>) -> Result<u64, OutOfBounds> {
        let function = self.code;
        let bytes = body.as_bytes().len();
        if bytes > FUNCTION_BYTES_MAX {
            return Err(OutOfBounds::Function { function, bytes });
        }
        let mut locals = 0_u64;
        for local in body.get_locals_reader()? {
            locals += u64::from(local?.0);
        }
        let (mut blocks, mut widest) = (0_u64, 0_u64);
        for operator in body.get_operators_reader()? {
            let ty = match operator? {
                Operator::Block { blockty } | Operator::Loop { blockty } | Operator::If { blockty } => blockty,
                Operator::TryTable { try_table } => try_table.ty,
                _ => continue,
            };
            blocks += 1;
            if let BlockType::FuncType(ty) = ty {
                widest = widest.max(self.arities.get(ty as usize).copied().unwrap_or_default());
            }
        }
        let locals = locals + widest;
        let both = locals.saturating_mul(blocks);
        if both > BLOCK_LOCALS_MAX {
            return Err(OutOfBounds::Blocks {
                function,
                locals,
                blocks,
            });
        }
        Ok(both)
    }
}

/// The counts of the whole component.
#[derive(Default)]
struct Totals {
    /// The numbers of functions and globals of each top-level core module, by module index.
    modules: Vec<(u64, u64)>,
    /// The indices of the core modules that the component instantiates. Nested modules are counted separately.
    instantiated: Vec<u32>,
    /// Whether the component imports or aliases core modules. Indices are then unreliable, so each instance counts as the largest module.
    has_foreign: bool,
    nested_functions: u64,
    nested_globals: u64,
    block_locals: u64,
}

impl Totals {
    fn module(&mut self, module: CoreModule, is_at_top: bool) {
        self.block_locals = self.block_locals.saturating_add(module.block_locals);
        if is_at_top {
            self.modules.push((module.functions, module.globals));
        } else {
            let nested = |count: u64| count.saturating_mul(NESTED_INSTANCES);
            self.nested_functions = self.nested_functions.saturating_add(nested(module.functions));
            self.nested_globals = self.nested_globals.saturating_add(nested(module.globals));
        }
    }

    fn check(&self) -> Result<(), OutOfBounds> {
        if self.block_locals > ALL_BLOCK_LOCALS_MAX {
            return Err(OutOfBounds::AllBlocks);
        }
        let (mut functions, mut globals) = (self.nested_functions, self.nested_globals);
        let bytes_of = |(functions, globals): (u64, u64)| {
            functions
                .saturating_mul(FUNCTION_BYTES)
                .saturating_add(globals.saturating_mul(GLOBAL_BYTES))
        };
        let largest = self.modules.iter().copied().max_by_key(|module| bytes_of(*module));
        for module in &self.instantiated {
            let own = match self.has_foreign {
                true => largest,
                false => self.modules.get(*module as usize).copied(),
            };
            let (more_functions, more_globals) = own.unwrap_or_default();
            functions = functions.saturating_add(more_functions);
            globals = globals.saturating_add(more_globals);
        }
        let bytes = bytes_of((functions, globals));
        match bytes > HOST_BYTES_MAX {
            true => Err(OutOfBounds::HostBytes {
                bytes,
                functions,
                globals,
            }),
            false => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use wasm_encoder::{CodeSection, Component, Function, FunctionSection, Module, ModuleSection, TypeSection};

    use super::*;

    fn checked(wat: &str) -> Result<(), OutOfBounds> {
        let component = wat::parse_str(wat).unwrap();
        let verdict = check(&component);
        assert_eq!(check_knowing(&component, |module| check_code(module).ok()), verdict);
        verdict
    }

    fn component(module: &str, instances: usize) -> String {
        let instances = "(core instance (instantiate $m))".repeat(instances);
        format!("(component (core module $m {module}) {instances})")
    }

    #[test]
    fn globals_count_for_every_instance() {
        let many = "(global i32 (i32.const 0))".repeat(10_000);
        assert_eq!(checked(&component(&many, 50)), Ok(()));
        let refused = checked(&component(&many, 60)).unwrap_err();
        assert_eq!(
            refused,
            OutOfBounds::HostBytes {
                bytes: 9_600_000,
                functions: 0,
                globals: 600_000
            }
        );
        let nested = format!("(component (component (core module {})))", many);
        assert!(matches!(checked(&nested), Err(OutOfBounds::HostBytes { .. })));
    }

    #[test]
    fn functions_count_too() {
        let many = "(func)".repeat(10_000);
        assert_eq!(checked(&component(&many, 26)), Ok(()));
        let refused = checked(&component(&many, 27)).unwrap_err();
        assert!(
            refused.to_string().contains("270000 functions and 0 globals"),
            "{refused}"
        );
    }

    #[test]
    fn a_function_that_no_compiler_would_get_through_is_refused() {
        let locals = "(local i32)".repeat(10_000);
        let function = |blocks: usize| {
            let blocks = "(loop)".repeat(blocks);
            component(&format!("(func) (func {locals} {blocks})"), 1)
        };
        assert_eq!(checked(&function(1_600)), Ok(()));
        assert_eq!(
            checked(&function(1_601)),
            Err(OutOfBounds::Blocks {
                function: 1,
                locals: 10_000,
                blocks: 1_601
            })
        );
        // Many functions that would each pass alone.
        let one = format!("(func {locals} {})", "(loop)".repeat(1_600));
        assert_eq!(checked(&component(&one.repeat(17), 1)), Err(OutOfBounds::AllBlocks));
    }

    #[test]
    fn what_blocks_take_along_counts_as_locals() {
        let params = "i32 ".repeat(1_000);
        let wide = |blocks: usize| {
            let zeros = "(i32.const 0)".repeat(1_000);
            let blocks = "loop (type $wide) drop ".repeat(blocks) + &"end ".repeat(blocks);
            let body = format!("{zeros} {blocks}");
            component(&format!("(type $wide (func (param {params}))) (func {body})"), 1)
        };
        // The component is invalid, which does not matter: the limits are checked before it is validated.
        assert_eq!(checked(&wide(100)), Ok(()));
        assert!(matches!(
            checked(&wide(16_001)),
            Err(OutOfBounds::Blocks { locals: 1_000, .. })
        ));
        let results = "i32 ".repeat(33);
        let many_results = component(&format!("(type (func (result {results})))"), 1);
        assert_eq!(checked(&many_results), Err(OutOfBounds::Results { results: 33 }));
    }

    #[test]
    fn the_code_of_a_function_has_a_size() {
        // Built as bytes, because its text would take long to parse.
        let mut body = Function::new([]);
        body.raw(std::iter::repeat_n(0x01, FUNCTION_BYTES_MAX).chain([0x0b]));
        let (mut types, mut functions, mut code) = (TypeSection::new(), FunctionSection::new(), CodeSection::new());
        types.ty().function([], []);
        functions.function(0);
        code.function(&body);
        let mut module = Module::new();
        module.section(&types).section(&functions).section(&code);
        let mut component = Component::new();
        component.section(&ModuleSection(&module));
        let refused = check(&component.finish()).unwrap_err();
        assert!(
            matches!(refused, OutOfBounds::Function { function: 0, .. }),
            "{refused}"
        );
    }

    #[test]
    fn damage_is_no_panic() {
        let whole = include_bytes!("../../../../examples/duel/duel.wasm");
        for cut in [0, 4, 8, whole.len() / 3, whole.len() - 1] {
            assert!(matches!(check(&whole[..cut]), Err(OutOfBounds::Malformed(_)) | Ok(())));
        }
    }
}
