//! Packages an interpreter as a component of two core modules: one has the memory, and the other the code, which is the same for every
//! script. Further core modules may hold the script's compiled functions and its packages.
//!
//! The code imports `state.wit` and `backend.wit`. If the script does not need one of them, the component has trapping stubs in its place,
//! so that nodes without that interface can run it.

use std::convert::Infallible;

use rookery_wasm_packages::{ENGINE, Instantiated, Package, starter};
use wasm_encoder::reencode::{Error, Reencode, ReencodeComponent};
use wasm_encoder::{
    CodeSection, Component, ComponentSectionId, Encode, EntityType, ExportKind, ExportSection, Function,
    FunctionSection, InstanceSection, Module, ModuleArg, RawSection, SectionId, TypeSection, ValType,
};
use wasmparser::{BinaryReader, DataKind, DataSectionReader, Instance, MemorySectionReader, Operator, Parser};

use crate::componentize_with;
use crate::initial_memory::InitialMemory;
use crate::sections::{HEADER_BYTES, MARK, append_section, plain_memory, sections};

/// The module and field name under which the interpreter's code imports its memory.
pub const MEMORY: (&str, &str) = ("preinit", "memory");

/// A function's name, parameters and results.
pub type Signature = (&'static str, &'static [ValType], &'static [ValType]);

/// The interfaces that a script may not need, each with the interpreter's export that tells whether it is needed, and its functions.
pub const OPTIONAL: [(&str, &str, &[Signature]); 2] = {
    use ValType::{F64, I32};
    const STATE: &[Signature] = &[
        ("put", &[I32, I32, I32], &[]),
        ("seen-at", &[], &[F64]),
        ("past", &[I32, I32, I32, F64, I32], &[]),
    ];
    const BACKEND: &[Signature] = &[("ask", &[I32, I32, I32], &[])];
    [
        ("rookery:state/tables@1.0.0", "preinit_is_synced", STATE),
        ("rookery:backend/requests@1.0.0", "preinit_has_backend", BACKEND),
    ]
};

#[derive(Debug)]
pub struct Interpreter {
    /// The component made from the unsplit interpreter module. By default it does not import the optional interfaces.
    whole: Vec<u8>,
    /// The interpreter's core module without its memory and data.
    code: Vec<u8>,
    /// The interpreter's linear memory before anything has run.
    pub memory: Vec<u8>,
    /// The address at which the interpreter's data begins. The stack lies below it.
    data_at: usize,
}

impl Interpreter {
    pub fn read(module: &[u8]) -> anyhow::Result<Self> {
        let mut read = Self {
            whole: whole(module, &[])?,
            code: module[..HEADER_BYTES].to_vec(),
            memory: Vec::new(),
            data_at: usize::MAX,
        };
        for (id, bytes) in sections(module)? {
            let mut reader = BinaryReader::new(bytes, 0);
            if id == SectionId::Import as u8 {
                let mut imports = Vec::new();
                (reader.read_var_u32()? + 1).encode(&mut imports);
                imports.extend_from_slice(&bytes[reader.current_position()..]);
                MEMORY.0.encode(&mut imports);
                MEMORY.1.encode(&mut imports);
                EntityType::Memory(plain_memory(1)).encode(&mut imports);
                append_section(&mut read.code, id, &imports);
            } else if id == SectionId::Memory as u8 {
                for memory in MemorySectionReader::new(reader)? {
                    read.memory = vec![0; (memory?.initial as usize) << 16];
                }
            } else if id == SectionId::Data as u8 {
                for segment in DataSectionReader::new(reader)? {
                    read.place(&segment?)?;
                }
            } else if id != SectionId::DataCount as u8 {
                append_section(&mut read.code, id, bytes);
            }
        }
        read.code.extend_from_slice(MARK);
        Ok(read)
    }

    /// Makes the component import the optional interfaces in `needed`. `module` must be the one that was passed to `read`.
    pub fn import(&mut self, module: &[u8], needed: &[&str]) -> anyhow::Result<()> {
        self.whole = whole(module, needed)?;
        Ok(())
    }

    fn place(&mut self, segment: &wasmparser::Data<'_>) -> anyhow::Result<()> {
        if let DataKind::Active { offset_expr, .. } = &segment.kind
            && let Operator::I32Const { value } = offset_expr.get_operators_reader().read()?
            && let at = value as u32 as usize
            && let Some(place) = self.memory.get_mut(at..at + segment.data.len())
        {
            place.copy_from_slice(segment.data);
            self.data_at = self.data_at.min(at);
            return Ok(());
        }
        anyhow::bail!("the interpreter has data without a fixed place")
    }

    /// Builds the component whose instances begin with this memory. `compiled` is a core module that imports the interpreter's exports.
    pub fn component(
        &self,
        memory: &[u8],
        compiled: Option<&[u8]>,
        packages: &[Instantiated<'_>],
    ) -> anyhow::Result<Vec<u8>> {
        let InitialMemory { mapped, copied } = InitialMemory::of(memory, self.data_at);
        let (mut component, id) = (Component::new(), ComponentSectionId::CoreModule as u8);
        component.section(&RawSection { id, data: &mapped });
        component.section(InstanceSection::new().instantiate::<_, &str>(0, []));
        let mut copy = BehindMemory {
            code: Some(&self.code),
            modules: 1,
            instances: 1,
            code_instance: 0,
        };
        copy.parse_component(&mut component, Parser::new(0), &self.whole)?;
        let (mut modules, mut instances) = (copy.modules.., copy.instances..);
        let mut add = |data: &[u8], mut imports: Vec<_>| {
            component.section(&RawSection { id, data });
            imports.push((ENGINE, ModuleArg::Instance(copy.code_instance)));
            component.section(InstanceSection::new().instantiate(modules.next().unwrap_or_default(), imports));
            ModuleArg::Instance(instances.next().unwrap_or_default())
        };
        if let Some(copied) = copied {
            add(&copied, vec![(MEMORY.0, ModuleArg::Instance(0))]);
        }
        if let Some(compiled) = compiled {
            add(compiled, Vec::new());
        }
        if !packages.is_empty() {
            let all = packages
                .iter()
                .map(|one| (one.name.as_str(), add(&offered(one.package), Vec::new())));
            let all = all.collect();
            add(&starter(packages), all);
        }
        Ok(component.finish())
    }
}

/// Returns a package's core module in the form in which a component embeds it, with `MARK` appended.
pub fn offered(package: &Package) -> Vec<u8> {
    [&package.code[..], MARK].concat()
}

fn whole(module: &[u8], needed: &[&str]) -> anyhow::Result<Vec<u8>> {
    let left_out = OPTIONAL.iter().filter(|(name, ..)| !needed.contains(name));
    let traps: Vec<_> = left_out.map(|(name, _, all)| (*name, as_traps(all))).collect();
    let stand_ins: Vec<_> = traps.iter().map(|(name, module)| (*name, &module[..])).collect();
    Ok(componentize_with(module, &stand_ins)?)
}

/// A core module with these functions, each of which traps.
fn as_traps(all: &[Signature]) -> Vec<u8> {
    let (mut types, mut functions) = (TypeSection::new(), FunctionSection::new());
    let (mut exports, mut code) = (ExportSection::new(), CodeSection::new());
    let mut trap = Function::new([]);
    trap.instructions().unreachable().end();
    for (index, (name, params, results)) in (0..).zip(all.iter().copied()) {
        types.ty().function(params.iter().copied(), results.iter().copied());
        functions.function(index);
        exports.export(name, ExportKind::Func, index);
        code.function(&trap);
    }
    let mut module = Module::new();
    module
        .section(&types)
        .section(&functions)
        .section(&exports)
        .section(&code);
    module.finish()
}

/// Re-encodes a component after a prepended core module and instance that hold the memory. `code` replaces its first core module.
struct BehindMemory<'a> {
    code: Option<&'a [u8]>,
    /// The number of core modules written so far. `instances` counts core instances, and `code_instance` is the interpreter's index.
    modules: u32,
    instances: u32,
    code_instance: u32,
}

impl Reencode for BehindMemory<'_> {
    type Error = Infallible;
}

impl ReencodeComponent for BehindMemory<'_> {
    fn module_index(&mut self, index: u32) -> u32 {
        index + 1
    }

    fn instance_index(&mut self, index: u32) -> u32 {
        index + 1
    }

    fn parse_component_submodule(&mut self, component: &mut Component, _: Parser, module: &[u8]) -> Result<(), Error> {
        let (id, data) = (ComponentSectionId::CoreModule as u8, self.code.take().unwrap_or(module));
        component.section(&RawSection { id, data });
        self.modules += 1;
        Ok(())
    }

    fn parse_instance(&mut self, instances: &mut InstanceSection, instance: Instance<'_>) -> Result<(), Error> {
        self.instances += 1;
        let Instance::Instantiate { module_index: 0, args } = instance else {
            return wasm_encoder::reencode::component_utils::parse_instance(self, instances, instance);
        };
        self.code_instance = self.instances - 1;
        let args = args.iter().map(|arg| (arg.name, ModuleArg::Instance(arg.index + 1)));
        instances.instantiate(1, args.chain([(MEMORY.0, ModuleArg::Instance(0))]).collect::<Vec<_>>());
        Ok(())
    }

    /// Drops custom sections. They hold names for indices that have moved, and the versions of tools.
    fn parse_component_custom_section(
        &mut self,
        _: &mut Component,
        _: wasmparser::CustomSectionReader<'_>,
    ) -> Result<(), Error> {
        Ok(())
    }
}
