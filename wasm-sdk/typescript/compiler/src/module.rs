//! Assembles the core WebAssembly module: its imports from the engine, the dispatcher, and the compiled functions.

use std::borrow::Cow;

use wasm_encoder::{
    BlockType, BranchHints, CodeSection, ConstExpr, ElementSection, Elements, EntityType, Function, FunctionSection,
    GlobalType, ImportSection, MemoryType, Module, RefType, TableType, TypeSection, ValType,
};

use crate::ENGINE;
use crate::body::Translated;
use crate::code::{Build, Code, Register, call};
use crate::description::Description;
use crate::helpers::{self, DISPATCHER, Helper};
use crate::layout::{bytecode, class, object, tag};

pub(crate) fn assemble(description: &Description, units: &[Translated]) -> Vec<u8> {
    let mut types = TypeSection::new();
    types.ty().function([ValType::I64; 4], [ValType::I64]);
    let imports = imports(&mut types);
    let (mut functions, mut code) = (FunctionSection::new(), CodeSection::new());
    functions.function(0);
    code.function(&dispatcher(units.len() as u32));
    let mut hints = BranchHints::new();
    for (number, unit) in (0..).zip(units) {
        functions.function(0);
        code.function(&unit.function);
        hints.function_hints(helpers::unit(number), unit.hints.iter().copied());
    }
    let mut elements = ElementSection::new();
    let place = ConstExpr::i32_const(description.dispatcher as i32);
    elements.active(None, &place, Elements::Functions(Cow::Borrowed(&[DISPATCHER])));
    let mut module = Module::new();
    module.section(&types).section(&imports).section(&functions);
    module.section(&elements).section(&hints).section(&code);
    module.finish()
}

fn imports(types: &mut TypeSection) -> ImportSection {
    let mut imports = ImportSection::new();
    for (name, params, results) in helpers::ALL {
        imports.import(ENGINE, name, EntityType::Function(types.len()));
        types.ty().function(params.iter().copied(), results.iter().copied());
    }
    let memory = MemoryType {
        minimum: 1,
        maximum: None,
        memory64: false,
        shared: false,
        page_size_log2: None,
    };
    let table = TableType {
        element_type: RefType::FUNCREF,
        table64: false,
        minimum: 1,
        maximum: None,
        shared: false,
    };
    let stack_pointer = GlobalType {
        val_type: ValType::I32,
        mutable: true,
        shared: false,
    };
    imports.import(ENGINE, "memory", memory);
    imports.import(ENGINE, "__indirect_function_table", table);
    imports.import(ENGINE, "__stack_pointer", stack_pointer);
    imports
}

/// Builds the dispatcher, which calls any callee and has a branch for each of the `count` compiled functions. A function table would take
/// memory in every match.
fn dispatcher(count: u32) -> Function {
    let [callee, this, new_target, arguments] = [0, 1, 2, 3].map(Register);
    let mut code = vec![Code::Block(BlockType::Empty); count as usize + 1];
    code.extend(callee.tag().differs(tag::OBJECT).then(Code::BrIf(count)).0);
    let class = callee.payload().load16(object::CLASS);
    code.extend(class.differs(class::FUNCTION).then(Code::BrIf(count)).0);
    let number = callee.payload().load32(object::BYTECODE).load16(bytecode::COMPILED);
    let branches = std::iter::once(count).chain(0..count).collect();
    code.extend(number.then(Code::BrTable(branches, count)).0);
    for number in 0..count {
        code.push(Code::End);
        let parameters = callee.and_then(this).and_then(new_target).and_then(arguments);
        code.extend(parameters.then(Code::ReturnCall(helpers::unit(number))).0);
    }
    code.push(Code::End);
    code.extend(
        call(Helper::Call, [callee, this, arguments].map(Build::expr))
            .then(Code::End)
            .0,
    );
    let mut function = Function::new([]);
    for code in &code {
        function.instruction(code);
    }
    function
}
