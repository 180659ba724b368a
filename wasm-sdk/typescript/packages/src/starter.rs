//! Builds the starter: a small module with the parts that differ from script to script. It puts each package's dispatcher into the engine's
//! table, and sets the package's globals to the values that they had when the script's top level ended.

use std::borrow::Cow;

use wasm_encoder::{
    CodeSection, ConstExpr, ElementSection, Elements, EntityType, Function, FunctionSection, Ieee32, Ieee64,
    ImportSection, Module, RefType, StartSection, TableType, TypeSection, ValType,
};

use crate::rewrite::variable;
use crate::{DISPATCHER, ENGINE, Package};

/// An instance of a package, as the script's top level has left it.
#[derive(Debug)]
pub struct Instantiated<'p> {
    pub package: &'p Package,
    /// The module name under which the starter module imports this instance.
    pub name: String,
    /// The index in the engine's function table at which this instance's dispatcher is put.
    pub element: u32,
    /// The values of the globals that [`Package::globals`] names, as raw bits.
    pub values: Vec<u64>,
}

/// Builds the starter: a core module that puts each instance's dispatcher into the engine's table and restores its globals. It imports the
/// engine and these instances.
pub fn starter(instances: &[Instantiated<'_>]) -> Vec<u8> {
    let mut types = TypeSection::new();
    types.ty().function([ValType::I32; 2], []);
    types.ty().function([], []);
    let table = TableType {
        element_type: RefType::FUNCREF,
        table64: false,
        minimum: 1,
        maximum: None,
        shared: false,
    };
    let (mut imports, mut elements) = (ImportSection::new(), ElementSection::new());
    imports.import(ENGINE, "__indirect_function_table", table);
    let (mut start, mut global) = (Function::new([]), 0);
    let mut code = start.instructions();
    for (dispatcher, instance) in (0..).zip(instances) {
        imports.import(&instance.name, DISPATCHER, EntityType::Function(0));
        let place = ConstExpr::i32_const(instance.element as i32);
        elements.active(None, &place, Elements::Functions(Cow::Borrowed(&[dispatcher])));
        for ((name, ty), bits) in instance.package.globals.iter().zip(&instance.values) {
            imports.import(&instance.name, name, variable(*ty));
            match ty {
                ValType::I64 => code.i64_const(*bits as i64),
                ValType::F32 => code.f32_const(Ieee32::new(*bits as u32)),
                ValType::F64 => code.f64_const(Ieee64::new(*bits)),
                ValType::I32 | ValType::V128 | ValType::Ref(_) => code.i32_const(*bits as i32),
            };
            code.global_set(global);
            global += 1;
        }
    }
    code.end();
    let mut module = Module::new();
    module.section(&types).section(&imports);
    module.section(FunctionSection::new().function(1));
    module.section(&StartSection {
        function_index: instances.len() as u32,
    });
    module.section(&elements).section(CodeSection::new().function(&start));
    module.finish()
}
