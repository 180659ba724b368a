//! Rewrites the body of a function, one instruction at a time.

use wasm_encoder::reencode::Reencode;
use wasm_encoder::{BlockType, Function, InstructionSink, ValType};
use wasmparser::{FuncType, FunctionBody, HeapType, Operator};

use crate::accesses::{Accesses, SPARE};
use crate::rewrite::{Added, Moving, moved};
use crate::services::Service;
use crate::survey::{Survey, can_cross};
use crate::{Unfit, unwinding};

pub(crate) fn takes_references(body: &FunctionBody<'_>) -> bool {
    let mut operators = body.get_operators_reader().into_iter().flatten().flatten();
    operators.any(|operator| matches!(operator, Operator::RefFunc { .. }))
}

pub(crate) struct Rewriter<'s> {
    pub(crate) survey: &'s Survey<'s>,
    pub(crate) added: Added,
    /// The services (instructions that the SDK performs for the package) that the rewritten functions use so far.
    pub(crate) services: Vec<Service>,
}

impl Rewriter<'_> {
    pub(crate) fn body(&mut self, body: &FunctionBody<'_>, ty: &FuncType) -> Result<Function, Unfit> {
        let mut locals = Vec::new();
        for local in body.get_locals_reader()? {
            let (count, ty) = local?;
            locals.push((count, Moving.val_type(ty)?));
        }
        let mut out = Accesses {
            bytes: Vec::with_capacity(2 * body.as_bytes().len()),
            pointer: ty.params().len() as u32 + locals.iter().map(|(count, _)| count).sum::<u32>(),
            added: self.added,
        };
        let (mut operators, begin) = (body.get_operators_reader()?, body.range().start);
        let mut follows_call = false;
        while !operators.eof() {
            let (operator, at) = operators.read_with_offset()?;
            let mut code = InstructionSink::new(&mut out.bytes);
            // A panic of Rust ends so, as after the `unwrap` of a callback's result. What follows a call is never reached.
            if self.survey.has_references && matches!(operator, Operator::Unreachable) && !follows_call {
                code.call(self.function_of(Service::Abort));
            }
            if !self.replace(&mut code, &operator, at, out.pointer)? {
                let [from, to] = [at, operators.original_position()].map(|offset| (offset - begin) as usize);
                out.copy_or_translate(&body.as_bytes()[from..to])?;
            }
            follows_call = matches!(operator, Operator::Call { .. } | Operator::CallIndirect { .. });
            if let Some(global) = self.added.unwinding
                && (follows_call || self.service_for(&operator).is_some())
            {
                unwinding::leave_if(&mut InstructionSink::new(&mut out.bytes), global, ty.results());
            }
        }
        locals.extend(SPARE.map(|ty| (1, ty)));
        let mut function = Function::new(locals);
        function.raw(out.bytes);
        Ok(function)
    }

    /// Writes the replacement for the instruction at `at`. Returns false and writes nothing for loads, stores and unchanged instructions.
    fn replace(
        &mut self,
        code: &mut InstructionSink<'_>,
        operator: &Operator<'_>,
        at: u64,
        spare: u32,
    ) -> Result<bool, Unfit> {
        const OF_REFERENCE: wasmparser::BlockType = wasmparser::BlockType::Type(wasmparser::ValType::EXTERNREF);
        const OF_HANDLE: BlockType = BlockType::Result(ValType::I32);
        if let Some(service) = self.service_for(operator) {
            code.call(self.function_of(service));
            return Ok(true);
        }
        match *operator {
            Operator::Call { function_index } => code.call(moved(function_index)),
            Operator::ReturnCall { function_index } => code.return_call(moved(function_index)),
            Operator::RefFunc { function_index } => code.ref_func(moved(function_index)),
            Operator::CallIndirect {
                type_index,
                table_index,
            } if self.may_be_added(table_index, type_index) => {
                self.if_added(code, table_index, type_index, spare);
                code.else_().call_indirect(table_index, type_index).end()
            }
            Operator::ReturnCallIndirect {
                type_index,
                table_index,
            } if self.may_be_added(table_index, type_index) => {
                self.if_added(code, table_index, type_index, spare);
                code.else_()
                    .return_call_indirect(table_index, type_index)
                    .end()
                    .return_()
            }
            Operator::RefNull { hty: HeapType::EXTERN } => code.i32_const(0),
            Operator::RefIsNull if self.survey.null_tests.contains(&at) => code.i32_eqz(),
            Operator::TypedSelect { ty } => code.typed_select(Moving.val_type(ty)?),
            Operator::Block { blockty: OF_REFERENCE } => code.block(OF_HANDLE),
            Operator::Loop { blockty: OF_REFERENCE } => code.loop_(OF_HANDLE),
            Operator::If { blockty: OF_REFERENCE } => code.if_(OF_HANDLE),
            Operator::MemorySize { .. } => code.global_get(self.added.size).i32_const(16).i32_shr_u(),
            Operator::MemoryGrow { .. } => code.call(self.added.grow),
            Operator::MemoryCopy { .. } => code.call(self.added.copy),
            Operator::MemoryFill { .. } => code.call(self.added.fill),
            Operator::MemoryInit { .. } | Operator::DataDrop { .. } => {
                let why = "fills its memory while it runs (`memory.init`), as builds for threads do. Take a build without threads";
                return Err(Unfit(why.into()));
            }
            Operator::TableSet { .. }
            | Operator::TableGrow { .. }
            | Operator::TableFill { .. }
            | Operator::TableCopy { .. }
            | Operator::TableInit { .. }
            | Operator::ElemDrop { .. } => {
                let why =
                    "changes a table of functions or a segment while it runs, which an image of a match would not hold";
                return Err(Unfit(why.into()));
            }
            _ => return Ok(false),
        };
        Ok(true)
    }

    fn service_for(&self, operator: &Operator<'_>) -> Option<Service> {
        let (table, service) = match *operator {
            Operator::TableSize { table } => return Some(Service::Size { table }),
            Operator::TableGet { table } => (table, Service::Get { table }),
            Operator::TableSet { table } => (table, Service::Set { table }),
            Operator::TableGrow { table } => (table, Service::Grow { table }),
            Operator::TableFill { table } => (table, Service::Fill { table }),
            Operator::TableCopy {
                dst_table: table,
                src_table: from,
            } => (table, Service::Copy { table, from }),
            _ => return None,
        };
        self.survey.tables[table as usize].has_references().then_some(service)
    }

    fn function_of(&mut self, service: Service) -> u32 {
        self.added.services + service.number(&mut self.services)
    }

    /// Whether an indirect call may mean a function that JavaScript has added to the table.
    fn may_be_added(&self, table: u32, ty: u32) -> bool {
        self.survey.tables[table as usize].is_open() && can_cross(&Service::Call { table, ty }.ty(self.survey))
    }

    /// Writes the first branch of an `if`, which calls JavaScript for an index beyond the module's own elements.
    fn if_added(&mut self, code: &mut InstructionSink<'_>, table: u32, ty: u32, spare: u32) {
        let number = Service::Call { table, ty }.number(&mut self.services);
        let own = self.survey.tables[table as usize].elements.len();
        code.local_tee(spare).local_get(spare).i32_const(own as i32).i32_ge_u();
        code.if_(BlockType::FunctionType(self.added.service_types + number));
        code.call(self.added.services + number);
    }
}
