//! Translates `for … of` loops and array destructuring patterns.

use wasm_encoder::ValType::{I32, I64};

use crate::body::{Exit, FRAME};
use crate::bytecode::Variable;
use crate::code::{Build, Code, Expr, call};
use crate::frame::local_at;
use crate::helpers::Helper;
use crate::layout::{UNINITIALIZED, array_loops, object, tag, tag_of, value};
use crate::patterns::Pattern;
use crate::translator::{Operand, Origin, Translator};
use crate::values::Value;

impl Translator<'_> {
    /// Translates the start of a `for … of` loop, which takes three stack slots: the iterator, its `next` method and a marker. For a plain
    /// array, the first two hold the array and a cursor instead (`wasm-sdk/typescript/engine/helpers.h`).
    pub(super) fn begin_loop(&mut self) {
        let list = self.peek(0).value;
        let list = self.boxed(list);
        self.flush();
        let first = self.depth() - 1;
        let mut misses = vec![
            list.clone().tag().differs(tag::OBJECT),
            self.is_no_plain_array(list.payload()),
        ];
        misses.extend(self.array_loop_misses());
        self.forget_slots(first);
        self.push_slot();
        self.let_others_run();
        let (mark, cursor_at) = (self.body.register(I64), self.frame.slot_at(first + 1));
        let helper = call(Helper::BeginLoop, [self.slot(first)]);
        self.body.unless(
            misses,
            |body| {
                body.emit(FRAME.store64(cursor_at, UNINITIALIZED));
                body.set(mark, value(tag::CATCH, 0));
            },
            |body| body.set(mark, helper),
        );
        let mark = self.complete_with(mark.expr(), Origin::Unknown, Vec::new());
        self.values.note_uncounted(mark);
    }

    fn is_no_plain_array(&self, list: Expr) -> Expr {
        let shape = 0.load32(self.script.description.array_loops_at + array_loops::SHAPE);
        list.load32(object::SHAPE).differs(shape)
    }

    /// The conditions under which arrays may not be iterated by index.
    fn array_loop_misses(&self) -> [Expr; 3] {
        let loops = self.script.description.array_loops_at;
        let is_replaced = |method: u32| {
            let found = 0.load32(loops + array_loops::PLACES + 4 * method).load64(0);
            found.with(Code::I64Ne, 0.load64(loops + array_loops::METHODS + 8 * method))
        };
        [self.are_array_loops_stale(), is_replaced(0), is_replaced(1)]
    }

    pub(super) fn guard_array_loops(&mut self) {
        for miss in self.array_loop_misses() {
            self.body.guard(miss);
        }
    }

    /// Translates the start of an array destructuring pattern. It guards that the value is a plain array, so that the cursor is a
    /// compile-time constant at each element.
    pub(super) fn begin_pattern(&mut self) -> Option<()> {
        let list = self.peek(0).value;
        let list = self.values.object(&mut self.body, list)?;
        self.body.guard(self.is_no_plain_array(list));
        self.guard_array_loops();
        self.push_constant(UNINITIALIZED);
        self.push_constant(value(tag::CATCH, 0));
        Some(())
    }

    /// Returns the index of the next element of the array that is being iterated, if it is known at compile time.
    fn cursor(&self, above: usize) -> Option<u32> {
        self.constant(above + 1)
            .filter(|bits| tag_of(*bits) == tag::UNINITIALIZED)
            .map(|bits| bits as u32)
    }

    pub(super) fn step_pattern(&mut self, above: usize) -> Option<()> {
        let index = self.cursor(above)?;
        let mut operands = self.pop_many(above + 3);
        let array = self.boxed(operands[0].value).payload();
        self.body
            .guard(array.clone().load32(object::COUNT).with(Code::I32LeU, index));
        let element = self.body.bind(I64, array.load32(object::ELEMENTS).load64(8 * index));
        operands[1] = Value::Constant(value(tag::UNINITIALIZED, index + 1)).into();
        self.push_all(operands);
        self.push(Value::Boxed(element));
        self.push_constant(value(tag::BOOL, 0));
        Some(())
    }

    /// Assigns the elements of an array literal directly to the locals of `pattern`, as a single side effect.
    pub(super) fn unpack_literal(&mut self, pattern: &Pattern) {
        self.guard_array_loops();
        let elements = self.pop_many(pattern.locals.len());
        self.fill_pattern(pattern, elements);
    }

    /// Assigns the elements of an array to the locals of the pattern that starts at the current step, as a single side effect. Guards check
    /// that the array is plain and long enough.
    pub(super) fn unpack_array(&mut self) -> Option<()> {
        let pattern = Pattern::at(&self.unit.steps, &self.unit.flow, self.index)?;
        self.begin_pattern()?;
        let next = |_| self.step_pattern(0).map(|()| self.pop_many(2)[0]);
        let elements = pattern.locals.iter().map(next).collect::<Option<_>>()?;
        self.pop_many(3);
        self.fill_pattern(&pattern, elements);
        Some(())
    }

    fn fill_pattern(&mut self, pattern: &Pattern, elements: Vec<Operand>) {
        let pairs = pattern.locals.iter().zip(elements);
        let (locals, values): (Vec<u16>, Vec<Value>) =
            pairs.filter_map(|(local, it)| Some(((*local)?, it.value))).unzip();
        let mut spare = self.commit(&values);
        for (local, value) in locals.into_iter().zip(values) {
            if !self.is_fresh(Variable::Local(local)) {
                spare.push(Value::Boxed(self.body.bind(I64, FRAME.load64(local_at(local)))));
            }
            let boxed = self.boxed(value);
            self.body.emit(FRAME.store64(local_at(local), boxed));
            self.variables.insert(Variable::Local(local), value);
            self.written[usize::from(local)] = true;
        }
        self.index = pattern.last;
        self.complete(spare);
    }

    /// Emits the fast path of a loop over a `Map`'s entries: if there is another entry, it assigns the key and the value to the pattern's
    /// locals and jumps past the pattern.
    fn step_entries(&mut self, pattern: &Pattern) {
        let (top, first) = (self.depth(), self.depth() - 3);
        let mut misses = vec![
            FRAME
                .load64(self.frame.slot_at(first + 1))
                .tag()
                .equals(tag::UNINITIALIZED),
        ];
        misses.extend(self.array_loop_misses());
        misses.push(call(Helper::StepEntries, [self.slot(first), self.slot(top)]).zero());
        self.body.code([Code::Block(wasm_encoder::BlockType::Empty)]);
        for miss in misses {
            self.body.emit(miss.then(Code::BrIf(0)));
        }
        for index in 0..2 {
            let mut spare = self.body.bind(I64, FRAME.load64(self.frame.slot_at(top + index)));
            if let Some(Some(local)) = pattern.locals.get(index) {
                let new = std::mem::replace(&mut spare, self.body.bind(I64, FRAME.load64(local_at(*local))));
                self.body.emit(FRAME.store64(local_at(*local), new));
            }
            self.release([Value::Boxed(spare)]);
        }
        self.body.emit(self.place());
        self.body.leave(Exit::To(self.unit.steps[pattern.last].next));
        self.body.code([Code::End]);
    }

    fn are_array_loops_stale(&self) -> Expr {
        let description = self.script.description;
        let epoch = 0.load32(description.array_loops_at + array_loops::EPOCH);
        epoch.differs(0.load32(description.epoch_at))
    }

    pub(super) fn step_loop(&mut self, above: usize) {
        self.flush();
        if let Some(pattern) = Pattern::of_loop(&self.unit.steps, &self.unit.flow, self.index) {
            self.step_entries(&pattern);
        }
        let (top, first) = (self.depth(), self.depth() - 3 - above);
        self.forget_slots(first);
        let array = self.body.bind(I32, FRAME.load32(self.frame.slot_at(first)));
        let cursor = self.body.bind(I64, FRAME.load64(self.frame.slot_at(first + 1)));
        let misses = vec![
            cursor.tag().differs(tag::UNINITIALIZED),
            cursor.payload().with(Code::I32GeU, array.load32(object::COUNT)),
        ];
        let place = array
            .load32(object::ELEMENTS)
            .plus(cursor.payload().with(Code::I32Shl, 3));
        let (done, cursor_at, top_at) = (
            self.body.register(I64),
            self.frame.slot_at(first + 1),
            self.frame.slot_at(top),
        );
        let (here, helper) = (self.place(), call(Helper::StepLoop, [self.slot(first), self.slot(top)]));
        self.forget_shared();
        let values = &self.values;
        self.body.unless(
            misses,
            |body| {
                let element = body.bind(I64, place.load64(0));
                values.retain(body, Value::Boxed(element));
                body.emit(FRAME.store64(top_at, element));
                body.emit(FRAME.store64(cursor_at, cursor.with(Code::I64Add, 1_u64)));
                body.set(done, value(tag::BOOL, 0));
            },
            |body| {
                body.emit(here);
                body.set(done, helper);
            },
        );
        self.push_slot();
        self.complete_with(done.expr(), Origin::Unknown, Vec::new());
        let done = self.body.bind(I32, done.payload());
        self.refine_top(Value::Bool(done));
    }

    pub(super) fn end_loop(&mut self) {
        if self.cursor(0).is_some() {
            self.pop_many(3);
            return self.body.guard(self.are_array_loops_stale());
        }
        let (mark, next, iterator) = (self.pop().value, self.pop().value, self.pop().value);
        self.values.note_uncounted(mark);
        let (next, iterator) = (self.boxed(next), self.boxed(iterator));
        let is_in_doubt = next
            .clone()
            .tag()
            .differs(tag::UNINITIALIZED)
            .either(self.are_array_loops_stale());
        self.body
            .when(iterator.tag().differs(tag::UNDEFINED).both(is_in_doubt), |body| {
                body.guard(call(Helper::MayLeave, [next]).zero());
            });
    }
}
