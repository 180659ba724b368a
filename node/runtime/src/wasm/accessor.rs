//! The accessor: a small core module that the node appends to every component. Through it, the host reads and writes
//! everything that changes while a match runs: linear memories and mutable globals. wasmtime gives the host of a
//! component access to neither, so the component itself has to pass them on.
//!
//! [`append`] is a pure function of the component's bytes. Every core module gets exports of the memories and globals
//! that it defines, under reserved names, and the accessor imports them from all core instances. To read a memory
//! without a copy, the accessor calls the host's function `take` with a list that is the memory itself. To write, the
//! host calls `put` with a list: the accessor is also the allocator that decides where a list argument is placed, and
//! it returns the address that was set with `seek`.
//!
//! Invariants: the author's bytes are not changed (the digest is theirs; the extended component is never stored), the
//! component's behaviour does not change, and all state that can change is captured, or the component is refused.
//! It refuses tables that change, resources, dropped data and instances inside of instances. A component that calls the
//! host while it is instantiated is not captured either, because all matches of a module must have the same fresh instance.

use rookery_component::sections::{HEADER_BYTES, MARK, append_section, sections};
use wasm_encoder::{
    Alias, BlockType, CanonicalFunctionSection, CanonicalOption, CodeSection, ComponentAliasSection,
    ComponentExportKind, ComponentExportSection, ComponentImportSection, ComponentInstanceSection, ComponentSection,
    ComponentTypeRef, ComponentTypeSection, ComponentValType, ConstExpr, Encode, EntityType, ExportKind, ExportSection,
    Function, FunctionSection, GlobalSection, GlobalType, ImportSection, InstanceSection, InstanceType, MemoryType,
    Module, ModuleArg, ModuleSection, PrimitiveValType, TypeSection, ValType,
};
use wasmparser::BinaryReader;

mod survey;

pub(super) use survey::{CoreModule, core_module};
use survey::{IndexSpaces, NumberType, Piece, Survey, survey};

/// Increase it with every change of what [`append`] or `shared_code` produces. Compiled code of another version is not used.
pub(super) const VERSION: u32 = 3;

/// The prefix of names that authors may not use.
const RESERVED: &str = "rookery:accessor/";

/// The name of the interface that the host implements for the accessor. Its only function is `TAKE`.
pub(super) const HOST: &str = "rookery:accessor/host";
pub(super) const TAKE: &str = "take";

/// The name of the accessor's exported interface, which the host calls to read and write guest state.
pub(super) const IMAGE: &str = "rookery:accessor/image";

/// A component with the accessor appended: the core module through which the host reads and writes its memories and globals.
pub(super) struct Accessor {
    pub(super) component: Vec<u8>,
    pub(super) layout: Layout,
}

/// How many memories and words of mutable globals a snapshot of the component must capture.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Layout {
    pub(super) memories: u32,
    /// The size of all mutable globals in 64-bit words. A `v128` takes two words, and every other type one.
    pub(super) words: u32,
}

/// Why the guest memory of a component's matches cannot be snapshotted. The error text is meant for the component's author.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotCapturable {
    #[error("it cannot be read: {0}")]
    Malformed(String),
    #[error("it uses the name `{0}`; names that begin with `{RESERVED}` belong to the node")]
    ReservedName(String),
    #[error(
        "function {function} of a core module changes a table (`{instruction}`) while a match runs; tables may be filled only \
         while the module is instantiated"
    )]
    Table { function: u32, instruction: &'static str },
    #[error("function {function} of a core module drops a data segment (`data.drop`) while a match runs")]
    DroppedData { function: u32 },
    #[error("a mutable global holds a reference; mutable globals must be numbers")]
    ReferenceGlobal,
    #[error("a memory is shared, of 64 bits or of unusual pages; memories must be unshared, with 32-bit addresses")]
    Memory,
    #[error("it makes or holds resources; match logic must not keep handles of the host")]
    Resources,
    #[error("it uses asynchronous functions or threads of the component model")]
    Asynchronous,
    #[error(
        "a component inside it instantiates core modules of its own; all core modules must be instantiated at the top"
    )]
    NestedInstances,
    #[error("it instantiates a core module whose code is not at its top")]
    ForeignModule,
    #[error("its core instances have more than {STATE_MAX} memories and mutable globals")]
    TooMuch,
    #[error("it calls the host while it is instantiated; what depends on the match belongs into `start`")]
    CallsWhileInstantiated,
    #[error("its manifest says (`extra`: image = none) that it is not to be captured")]
    Declined,
}

impl NotCapturable {
    /// The message for an author whose manifest has not opted out of images (snapshots of guest memory): what is wrong, and how to fix it.
    pub fn remedy(&self) -> String {
        format!(
            "the node cannot take an image of a match: {self}; a manifest whose `extra` has (\"image\", \"none\") does without, and \
             leaves its matches to save and load"
        )
    }
}

impl From<wasmparser::BinaryReaderError> for NotCapturable {
    fn from(error: wasmparser::BinaryReaderError) -> Self {
        Self::Malformed(error.to_string())
    }
}

/// The names of the accessor's exported functions for one linear memory.
pub(super) struct MemoryNames {
    pub(super) size: String,
    pub(super) grow: String,
    pub(super) show: String,
    pub(super) put: String,
}

impl MemoryNames {
    pub(super) fn of(memory: u32) -> MemoryNames {
        MemoryNames {
            size: format!("size{memory}"),
            grow: format!("grow{memory}"),
            show: format!("show{memory}"),
            put: format!("put{memory}"),
        }
    }
}

/// The name of the accessor function that sets the next memory write's address. Like `READ` and `WRITE`, one serves all memories.
pub(super) const SEEK: &str = "seek";
pub(super) const READ: &str = "read";
pub(super) const WRITE: &str = "write";

/// The most memories and mutable globals that a component may have in total. No language needs as many: Python's interpreter, linked from
/// several libraries, has a few thousand.
const STATE_MAX: usize = 50_000;

/// Appends the accessor to a component.
pub(super) fn append(component: &[u8]) -> Result<Accessor, NotCapturable> {
    append_without(component, |_| None)
}

/// Appends the accessor to a component, and writes the placeholder [`MARK`] instead of each core module that `known` recognizes. The caller
/// must replace the placeholders.
pub(super) fn append_without<'a>(
    component: &'a [u8],
    known: impl FnMut(&'a [u8]) -> Option<CoreModule>,
) -> Result<Accessor, NotCapturable> {
    let survey = survey(component, known)?;
    let mut bytes = Vec::with_capacity(component.len() + 4_096);
    let mut modules = survey.modules.iter();
    for piece in &survey.pieces {
        match piece {
            Piece::Raw(raw) => bytes.extend_from_slice(raw),
            Piece::Known => {
                modules.next();
                append_section(&mut bytes, 1, MARK);
            }
            Piece::Module(module) => {
                let defined = modules.next().expect("a module was surveyed for each of these pieces");
                let exporting = with_state_exports(module, defined)?;
                bytes.push(1);
                exporting.as_slice().encode(&mut bytes);
            }
        }
    }
    let state = State::of(&survey)?;
    Appendix::new(&survey.spaces, &state).write(&mut bytes);
    Ok(Accessor {
        component: bytes,
        layout: Layout {
            memories: state.memories.len() as u32,
            words: state.words(),
        },
    })
}

fn memory_export(memory: u32) -> String {
    format!("{RESERVED}memory{memory}")
}

fn global_export(global: u32) -> String {
    format!("{RESERVED}global{global}")
}

/// Sections that come after the export section: start, elements, code, data, and the number of data segments.
const AFTER_EXPORTS: [u8; 5] = [8, 9, 10, 11, 12];
const EXPORTS: u8 = 7;

/// Returns a copy of a core module that also exports the memories and mutable globals that it defines.
pub(super) fn with_state_exports(module: &[u8], defined: &CoreModule) -> Result<Vec<u8>, NotCapturable> {
    let count = (defined.memories.len() + defined.globals.len()) as u32;
    if count == 0 {
        return Ok(module.to_vec());
    }
    let mut exports = Vec::new();
    for memory in &defined.memories {
        memory_export(*memory).as_str().encode(&mut exports);
        exports.push(2);
        memory.encode(&mut exports);
    }
    for (global, _) in &defined.globals {
        global_export(*global).as_str().encode(&mut exports);
        exports.push(3);
        global.encode(&mut exports);
    }
    let export_section = |bytes: &mut Vec<u8>, count: u32, before: &[u8]| {
        let mut section = Vec::new();
        count.encode(&mut section);
        section.extend_from_slice(before);
        section.extend_from_slice(&exports);
        bytes.push(EXPORTS);
        section.as_slice().encode(bytes);
    };
    let mut bytes = Vec::with_capacity(module.len() + exports.len() + 16);
    let sections = sections(module)?;
    bytes.extend_from_slice(&module[..HEADER_BYTES]);
    let mut done = false;
    for (id, section) in sections {
        if id == EXPORTS {
            let mut exported = BinaryReader::new(section, 0);
            let already = exported.read_var_u32()?;
            let rest = exported.read_bytes(exported.bytes_remaining())?;
            export_section(&mut bytes, already + count, rest);
            done = true;
            continue;
        }
        if !done && AFTER_EXPORTS.contains(&id) {
            export_section(&mut bytes, count, &[]);
            done = true;
        }
        append_section(&mut bytes, id, section);
    }
    if !done {
        export_section(&mut bytes, count, &[]);
    }
    Ok(bytes)
}

/// All state that changes, over all core instances: the instance and the export name of each memory and global.
struct State {
    memories: Vec<(u32, String)>,
    globals: Vec<(u32, String, NumberType)>,
}

impl State {
    /// Lists the memories and mutable globals of all core instances. A module that is instantiated twice contributes its state twice.
    fn of(survey: &Survey<'_>) -> Result<State, NotCapturable> {
        let mut state = State {
            memories: Vec::new(),
            globals: Vec::new(),
        };
        for (instance, module) in &survey.instances {
            let module = &survey.modules[*module];
            let memories = module.memories.iter().map(|memory| (*instance, memory_export(*memory)));
            state.memories.extend(memories);
            let globals = module.globals.iter();
            state
                .globals
                .extend(globals.map(|(global, word)| (*instance, global_export(*global), *word)));
            if state.memories.len() + state.globals.len() > STATE_MAX {
                return Err(NotCapturable::TooMuch);
            }
        }
        Ok(state)
    }

    fn words(&self) -> u32 {
        self.globals.iter().map(|(.., word)| word.lanes()).sum()
    }
}

impl NumberType {
    fn lanes(self) -> u32 {
        match self {
            Self::I32 | Self::I64 | Self::F32 | Self::F64 => 1,
            Self::V128 => 2,
        }
    }

    fn core_type(self) -> ValType {
        match self {
            Self::I32 => ValType::I32,
            Self::I64 => ValType::I64,
            Self::F32 => ValType::F32,
            Self::F64 => ValType::F64,
            Self::V128 => ValType::V128,
        }
    }
}

/// The sections that are written after the author's component.
struct Appendix<'a> {
    spaces: &'a IndexSpaces,
    state: &'a State,
}

/// One function of the interface that the host calls.
struct Exported {
    name: String,
    /// The function's type index, relative to the first type of the appended sections.
    ty: u32,
    options: Vec<CanonicalOption>,
}

/// The index of the byte list type among the appended types. The other `TYPE_` constants follow in order.
const TYPE_BYTES: u32 = 0;
const TYPE_HOST: u32 = 1;
const TYPE_SIZE: u32 = 2;
const TYPE_GROW: u32 = 3;
const TYPE_SHOW: u32 = 4;
const TYPE_PUT: u32 = 5;
const TYPE_SEEK: u32 = 6;
const TYPE_READ: u32 = 7;
const TYPE_WRITE: u32 = 8;

const REALLOC: &str = "realloc";

impl<'a> Appendix<'a> {
    fn new(spaces: &'a IndexSpaces, state: &'a State) -> Appendix<'a> {
        Appendix { spaces, state }
    }

    fn memories(&self) -> u32 {
        self.state.memories.len() as u32
    }

    fn write(&self, bytes: &mut Vec<u8>) {
        let spaces = self.spaces;
        self.types().append_to_component(bytes);

        let mut imports = ComponentImportSection::new();
        imports.import(HOST, ComponentTypeRef::Instance(spaces.types + TYPE_HOST));
        imports.append_to_component(bytes);
        let mut aliases = ComponentAliasSection::new();
        aliases.alias(Alias::InstanceExport {
            instance: spaces.instances,
            kind: ComponentExportKind::Func,
            name: TAKE,
        });
        for (instance, name) in &self.state.memories {
            aliases.alias(Alias::CoreInstanceExport {
                instance: *instance,
                kind: ExportKind::Memory,
                name,
            });
        }
        for (instance, name, _) in &self.state.globals {
            aliases.alias(Alias::CoreInstanceExport {
                instance: *instance,
                kind: ExportKind::Global,
                name,
            });
        }
        aliases.append_to_component(bytes);

        // `take` is lowered once for each memory, because the memory of a list argument is fixed when a function is
        // lowered.
        let mut lowered = CanonicalFunctionSection::new();
        for memory in 0..self.memories() {
            lowered.lower(
                spaces.functions,
                [CanonicalOption::Memory(spaces.core_memories + memory)],
            );
        }
        lowered.append_to_component(bytes);
        ModuleSection(&self.core_module()).append_to_component(bytes);
        self.instances().append_to_component(bytes);

        let exported = self.exported();
        let accessor = spaces.core_instances + 1;
        let mut aliases = ComponentAliasSection::new();
        let alias = |name| Alias::CoreInstanceExport {
            instance: accessor,
            kind: ExportKind::Func,
            name,
        };
        aliases.alias(alias(REALLOC));
        for function in &exported {
            aliases.alias(alias(&function.name));
        }
        aliases.append_to_component(bytes);
        let mut lifted = CanonicalFunctionSection::new();
        for (core, function) in (self.realloc() + 1..).zip(&exported) {
            lifted.lift(core, spaces.types + function.ty, function.options.iter().copied());
        }
        lifted.append_to_component(bytes);
        let mut instances = ComponentInstanceSection::new();
        let items = exported.iter().zip(spaces.functions + 1..);
        let items: Vec<_> = items
            .map(|(function, index)| (function.name.as_str(), ComponentExportKind::Func, index))
            .collect();
        instances.export_items(items);
        instances.append_to_component(bytes);
        let mut exports = ComponentExportSection::new();
        exports.export(IMAGE, ComponentExportKind::Instance, spaces.instances + 1, None);
        exports.append_to_component(bytes);
    }

    /// The allocator's index among the component's core functions.
    fn realloc(&self) -> u32 {
        self.spaces.core_functions + self.memories()
    }

    fn exported(&self) -> Vec<Exported> {
        let simple = |name: &str, ty| Exported {
            name: name.into(),
            ty,
            options: Vec::new(),
        };
        let mut exported = vec![
            simple(SEEK, TYPE_SEEK),
            simple(READ, TYPE_READ),
            simple(WRITE, TYPE_WRITE),
        ];
        for memory in 0..self.memories() {
            let names = MemoryNames::of(memory);
            exported.push(simple(&names.size, TYPE_SIZE));
            exported.push(simple(&names.grow, TYPE_GROW));
            exported.push(simple(&names.show, TYPE_SHOW));
            exported.push(Exported {
                name: names.put,
                ty: TYPE_PUT,
                options: vec![
                    CanonicalOption::Memory(self.spaces.core_memories + memory),
                    CanonicalOption::Realloc(self.realloc()),
                ],
            });
        }
        exported
    }

    fn types(&self) -> ComponentTypeSection {
        let u32 = ComponentValType::Primitive(PrimitiveValType::U32);
        let u64 = ComponentValType::Primitive(PrimitiveValType::U64);
        let none: [(&str, ComponentValType); 0] = [];
        let mut types = ComponentTypeSection::new();
        types.defined_type().list(PrimitiveValType::U8);
        let mut host = InstanceType::new();
        host.ty().defined_type().list(PrimitiveValType::U8);
        host.ty()
            .function()
            .params([("data", ComponentValType::Type(0))])
            .result(None);
        host.export(TAKE, ComponentTypeRef::Func(1));
        types.instance(&host);
        types.function().params(none).result(Some(u32));
        types.function().params([("pages", u32)]).result(Some(u32));
        types.function().params([("at", u32), ("len", u32)]).result(None);
        let bytes = ComponentValType::Type(self.spaces.types + TYPE_BYTES);
        types.function().params([("data", bytes)]).result(None);
        types.function().params([("at", u32)]).result(None);
        types.function().params([("word", u32)]).result(Some(u64));
        types.function().params([("word", u32), ("value", u64)]).result(None);
        types
    }

    /// Builds the section with two core instances: one that bundles everything the accessor imports, and the accessor itself.
    fn instances(&self) -> InstanceSection {
        let spaces = self.spaces;
        let mut items = Vec::new();
        for memory in 0..self.memories() {
            let (name, index) = (format!("memory{memory}"), spaces.core_memories + memory);
            items.push((name, ExportKind::Memory, index));
        }
        for global in 0..self.state.globals.len() as u32 {
            let (name, index) = (format!("global{global}"), spaces.core_globals + global);
            items.push((name, ExportKind::Global, index));
        }
        for memory in 0..self.memories() {
            let (name, index) = (format!("{TAKE}{memory}"), spaces.core_functions + memory);
            items.push((name, ExportKind::Func, index));
        }
        let mut instances = InstanceSection::new();
        instances.export_items(items);
        instances.instantiate(spaces.modules, [("", ModuleArg::Instance(spaces.core_instances))]);
        instances
    }

    fn core_module(&self) -> Module {
        let mut types = TypeSection::new();
        // In the order of TYPE_SIZE and those after it. A list is an address and a length.
        let (i32, i64) = (ValType::I32, ValType::I64);
        types.ty().function([], [i32]);
        types.ty().function([i32], [i32]);
        types.ty().function([i32, i32], []);
        types.ty().function([i32, i32], []);
        types.ty().function([i32], []);
        types.ty().function([i32], [i64]);
        types.ty().function([i32, i64], []);
        types.ty().function([i32, i32, i32, i32], [i32]);
        let core_type = |ty: u32| ty - TYPE_SIZE;
        let realloc_type = core_type(TYPE_WRITE) + 1;

        let mut imports = ImportSection::new();
        for memory in 0..self.memories() {
            let ty = MemoryType {
                minimum: 0,
                maximum: None,
                memory64: false,
                shared: false,
                page_size_log2: None,
            };
            imports.import("", &format!("memory{memory}"), ty);
        }
        for (index, (.., word)) in self.state.globals.iter().enumerate() {
            let ty = GlobalType {
                val_type: word.core_type(),
                mutable: true,
                shared: false,
            };
            imports.import("", &format!("global{index}"), ty);
        }
        for memory in 0..self.memories() {
            let ty = EntityType::Function(core_type(TYPE_SHOW));
            imports.import("", &format!("{TAKE}{memory}"), ty);
        }

        // The global with the address of the next list argument.
        let at = self.state.globals.len() as u32;
        let mut globals = GlobalSection::new();
        let ty = GlobalType {
            val_type: i32,
            mutable: true,
            shared: false,
        };
        globals.global(ty, &ConstExpr::i32_const(0));

        let (mut functions, mut exports, mut code) = (FunctionSection::new(), ExportSection::new(), CodeSection::new());
        let mut add = |name: &str, ty: u32, body: &dyn Fn(&mut Function)| {
            let index = self.memories() + functions.len();
            functions.function(ty);
            exports.export(name, ExportKind::Func, index);
            let mut function = Function::new([]);
            body(&mut function);
            function.instructions().end();
            code.function(&function);
        };
        add(REALLOC, realloc_type, &|body| {
            body.instructions().global_get(at);
        });
        add(SEEK, core_type(TYPE_SEEK), &|body| {
            body.instructions().local_get(0).global_set(at);
        });
        add(READ, core_type(TYPE_READ), &|body| self.read(body));
        add(WRITE, core_type(TYPE_WRITE), &|body| self.write_word(body));
        for memory in 0..self.memories() {
            let names = MemoryNames::of(memory);
            add(&names.size, core_type(TYPE_SIZE), &|body| {
                body.instructions().memory_size(memory);
            });
            add(&names.grow, core_type(TYPE_GROW), &|body| {
                body.instructions().local_get(0).memory_grow(memory);
            });
            add(&names.show, core_type(TYPE_SHOW), &|body| {
                body.instructions().local_get(0).local_get(1).call(memory);
            });
            // Nothing to do: the list was written to its place before this call.
            add(&names.put, core_type(TYPE_PUT), &|_| {});
        }

        let mut module = Module::new();
        module
            .section(&types)
            .section(&imports)
            .section(&functions)
            .section(&globals)
            .section(&exports)
            .section(&code);
        module
    }

    /// Lists each 64-bit word of the mutable globals as the global's index, its type and its lane (which half of a `v128`).
    fn lanes(&self) -> Vec<(u32, NumberType, u8)> {
        let globals = self.state.globals.iter().enumerate();
        globals
            .flat_map(|(index, (.., word))| (0..word.lanes()).map(move |lane| (index as u32, *word, lane as u8)))
            .collect()
    }

    /// Emits the body of the accessor's `read`, which returns the 64-bit word of the globals whose index is its first parameter.
    fn read(&self, body: &mut Function) {
        self.switch(body, |body, global, word, lane| {
            let mut body = body.instructions();
            body.global_get(global);
            match word {
                NumberType::I32 => body.i64_extend_i32_u(),
                NumberType::I64 => &mut body,
                NumberType::F32 => body.i32_reinterpret_f32().i64_extend_i32_u(),
                NumberType::F64 => body.i64_reinterpret_f64(),
                NumberType::V128 => body.i64x2_extract_lane(lane),
            };
        });
        body.instructions().i64_const(0);
    }

    /// Emits the body of the accessor's `write`. Its parameters are the index of a 64-bit word of the globals, and the value to store.
    fn write_word(&self, body: &mut Function) {
        self.switch(body, |body, global, word, lane| {
            let mut body = body.instructions();
            match word {
                NumberType::I32 => body.local_get(1).i32_wrap_i64(),
                NumberType::I64 => body.local_get(1),
                NumberType::F32 => body.local_get(1).i32_wrap_i64().f32_reinterpret_i32(),
                NumberType::F64 => body.local_get(1).f64_reinterpret_i64(),
                NumberType::V128 => body.global_get(global).local_get(1).i64x2_replace_lane(lane),
            };
            body.global_set(global);
        });
    }

    /// Emits a jump table over all words, selected by the first parameter. The code after it runs if there is no word
    /// with that number.
    fn switch(&self, body: &mut Function, each: impl Fn(&mut Function, u32, NumberType, u8)) {
        let lanes = self.lanes();
        let count = lanes.len() as u32;
        for _ in 0..=count {
            body.instructions().block(BlockType::Empty);
        }
        body.instructions().local_get(0).br_table(0..count, count);
        for (global, word, lane) in lanes {
            body.instructions().end();
            each(body, global, word, lane);
            body.instructions().return_();
        }
        body.instructions().end();
    }
}

#[cfg(test)]
mod tests;
