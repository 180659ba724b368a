//! Holds the state of one function's translation: the operand stack as the compiler knows it, and the frame as it was at the last
//! checkpoint.
//!
//! Between two checkpoints, code only reads, computes and checks guards, so the interpreter can safely repeat it. One side effect follows,
//! with which the stack is committed to the frame. Reference counts change only there.

use std::collections::{BTreeMap, BTreeSet};

use wasm_encoder::ValType::I64;

use crate::body::{Body, FRAME};
use crate::bytecode::{DROP, Op, Step, Variable};
use crate::code::{Build, Expr};
use crate::description::Atom;
use crate::frame::Frame;
use crate::image::Additions;
use crate::layout::{Cache, frame, is_bigint, tag, tag_of};
use crate::script::{Script, Unit};
use crate::values::{Value, Values, keep_common};

/// Functions with at most this much bytecode tend to be called often, so they release references with inline code.
const SMALL_BYTES: u32 = 200;

/// Where a value came from. It is used only for speculation, and each guess is checked by a guard.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Origin {
    #[default]
    Unknown,
    Variable(Variable),
    Constant(u64),
    Global(Atom),
    Field(Atom),
    /// A method of the global `Math`.
    Math(Atom),
    /// A closure of the compiled function with this number.
    Closure(u32),
    Text,
    BigInt,
}

impl Origin {
    pub(crate) fn of(constant: u64) -> Self {
        match tag_of(constant) {
            tag::STRING => Self::Text,
            _ if is_bigint(constant) => Self::BigInt,
            _ => Self::Constant(constant),
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Operand {
    pub(crate) value: Value,
    pub(crate) origin: Origin,
}

impl From<Value> for Operand {
    fn from(value: Value) -> Self {
        let origin = if let Value::Constant(bits) = value {
            Origin::of(bits)
        } else {
            Origin::Unknown
        };
        Self { value, origin }
    }
}

/// The facts about values, variables and fields that earlier reads and guards have established at one point in the code.
pub(crate) struct Knowledge {
    pub(crate) values: Values,
    variables: BTreeMap<Variable, Value>,
    fields: BTreeMap<(Value, Atom), Value>,
}

impl Knowledge {
    pub(crate) fn common(mut self, other: Self) -> Self {
        self.values.keep_common(&other.values);
        keep_common(&mut self.variables, &other.variables);
        keep_common(&mut self.fields, &other.fields);
        self
    }
}

pub(crate) struct Translator<'a> {
    pub(crate) script: &'a Script<'a>,
    pub(crate) unit: &'a Unit<'a>,
    pub(crate) additions: &'a mut Additions,
    pub(crate) frame: Frame<'a>,
    pub(crate) body: Body,
    pub(crate) values: Values,
    /// The step that is being translated.
    pub(crate) index: usize,
    /// The operand stack as the compiler knows it. `None` means that the operand is still in its frame slot, and not yet loaded.
    stack: Vec<(Option<Value>, Origin)>,
    /// The operand stack as it is stored in the frame. Each slot owns a reference to its value.
    slots: Vec<Option<Value>>,
    /// The values that variables are known to hold. `fields` has the same for the fields of objects.
    pub(crate) variables: BTreeMap<Variable, Value>,
    pub(crate) fields: BTreeMap<(Value, Atom), Value>,
    /// For each local, whether an earlier step writes to it.
    pub(crate) written: Vec<bool>,
    /// The variables to which an earlier step has assigned a string or a BigInt.
    pub(crate) kinds: BTreeMap<Variable, Origin>,
    /// The object literals that were created since the last entry point, and so are known to have their first fields.
    pub(crate) literals: BTreeSet<Value>,
    /// How many steps of other functions have been inlined into this one.
    pub(crate) inlined_steps: usize,
    /// How many steps were inlined into all earlier functions of the script.
    pub(crate) inlined_before: usize,
    /// The bytecode offsets at which bypasses (speculative fast paths) rejoin the general code. Each gets an entry point.
    pub(crate) joins: BTreeSet<u32>,
    caches: BTreeMap<(Cache, Atom, Origin), u32>,
}

impl<'a> Translator<'a> {
    pub(crate) fn new(
        script: &'a Script<'a>,
        unit: &'a Unit<'a>,
        additions: &'a mut Additions,
        inlined_before: usize,
    ) -> Self {
        Self {
            script,
            unit,
            additions,
            frame: Frame::of(unit),
            body: Body::default(),
            values: Values::default(),
            index: 0,
            stack: Vec::new(),
            slots: Vec::new(),
            variables: BTreeMap::new(),
            fields: BTreeMap::new(),
            written: vec![false; unit.function.captured.len()],
            kinds: BTreeMap::new(),
            literals: BTreeSet::new(),
            inlined_steps: 0,
            inlined_before,
            joins: BTreeSet::new(),
            caches: BTreeMap::new(),
        }
    }

    pub(crate) fn step(&self) -> Step {
        self.unit.steps[self.index]
    }

    /// Begins an entry point, which jumps and the interpreter can reach. Forgets everything that is known about values.
    pub(crate) fn enter(&mut self, at: u32, depth: usize) {
        self.body.entry(at);
        self.body.checkpoint(at, depth);
        self.stack.resize(depth, (None, Origin::Unknown));
        self.stack.iter_mut().for_each(|operand| operand.0 = None);
        self.slots = vec![None; depth];
        self.values = Values::default();
        self.literals.clear();
        self.variables.clear();
        self.fields.clear();
    }

    /// Runs `translate`, and returns whether it succeeded. A failure is rolled back, so it must have committed nothing to the frame.
    pub(crate) fn attempt(&mut self, translate: impl FnOnce(&mut Self) -> Option<()>) -> bool {
        let (mark, first_cache) = (self.body.mark(), self.additions.mark());
        let (known, stack, slots) = (self.knowledge(), self.stack.clone(), self.slots.clone());
        let has_succeeded = translate(self).is_some();
        if !has_succeeded {
            self.body.rewind(mark);
            self.additions.rewind(first_cache);
            self.caches.retain(|_, at| *at < first_cache);
            self.restore(known);
            (self.stack, self.slots) = (stack, slots);
        }
        has_succeeded
    }

    /// Attempts a bypass: a speculative translation that ends with a jump. Afterwards the translator is back at the current step, to emit
    /// the general code that failed guards lead to.
    pub(crate) fn attempt_aside(&mut self, translate: impl FnOnce(&mut Self) -> Option<()>) {
        let (mark, known) = (self.body.mark(), self.knowledge());
        let before = (self.index, self.stack.clone(), self.slots.clone());
        self.attempt(|it| {
            it.body.begin_bypass();
            translate(it).map(|()| it.body.end_bypass(&mark))
        });
        self.restore(known);
        (self.index, self.stack, self.slots) = before;
    }

    pub(crate) fn knowledge(&self) -> Knowledge {
        Knowledge {
            values: self.values.clone(),
            variables: self.variables.clone(),
            fields: self.fields.clone(),
        }
    }

    pub(crate) fn restore(&mut self, known: Knowledge) {
        (self.values, self.variables, self.fields) = (known.values, known.variables, known.fields);
    }

    /// Returns the operand `below` positions under the top of the stack, if it is a constant. Emits no load from the frame.
    pub(crate) fn constant(&self, below: usize) -> Option<u64> {
        match self.stack[self.stack.len() - 1 - below].0? {
            Value::Constant(bits) => Some(bits),
            _ => None,
        }
    }

    pub(crate) fn push_all(&mut self, operands: impl IntoIterator<Item = Operand>) {
        self.stack
            .extend(operands.into_iter().map(|it| (Some(it.value), it.origin)));
    }

    pub(crate) fn depth(&self) -> usize {
        self.stack.len()
    }

    pub(crate) fn push(&mut self, value: Value) {
        self.push_from(value, Origin::Unknown);
    }

    pub(crate) fn push_constant(&mut self, bits: u64) {
        self.push_from(Value::Constant(bits), Origin::of(bits));
    }

    pub(crate) fn push_from(&mut self, value: Value, origin: Origin) {
        self.stack.push((Some(value), origin));
    }

    /// Returns the operand `below` positions under the top of the stack, loading it from the frame if needed.
    pub(crate) fn peek(&mut self, below: usize) -> Operand {
        let depth = self.stack.len() - 1 - below;
        let value = self.stack[depth].0.unwrap_or_else(|| {
            let value = Value::Boxed(self.body.bind(I64, FRAME.load64(self.frame.slot_at(depth))));
            (self.stack[depth].0, self.slots[depth]) = (Some(value), Some(value));
            value
        });
        let origin = self.stack[depth].1;
        Operand { value, origin }
    }

    pub(crate) fn pop(&mut self) -> Operand {
        let operand = self.peek(0);
        self.stack.pop();
        operand
    }

    /// Pops `count` operands, and returns them with the deepest first.
    pub(crate) fn pop_many(&mut self, count: usize) -> Vec<Operand> {
        let mut operands: Vec<_> = (0..count).map(|_| self.pop()).collect();
        operands.reverse();
        operands
    }

    pub(crate) fn boxed(&mut self, value: Value) -> Expr {
        self.values.boxed(&mut self.body, value)
    }

    /// Returns the address of the inline cache for an access to the property `name`. Accesses in one function share a cache if their
    /// objects have the same known origin.
    pub(crate) fn cache(&mut self, kind: Cache, name: Atom, origin: Origin) -> u32 {
        if origin == Origin::Unknown {
            return self.additions.cache(kind);
        }
        let cache = self.caches.entry((kind, name, origin));
        *cache.or_insert_with(|| self.additions.cache(kind))
    }

    /// The operation of the next step, unless a jump leads there too.
    pub(crate) fn next_in_line(&self) -> Option<Op> {
        let next = self.unit.steps.get(self.index + 1)?;
        (!self.unit.flow.targets.contains(&next.at)).then_some(next.op)
    }

    /// If the next step is a `drop`, translates it along with this one, so that an assignment's unused value is never stored.
    pub(crate) fn absorb_drop(&mut self) {
        if self.next_in_line() == Some(DROP) {
            self.pop();
            self.index += 1;
        }
    }

    /// Writes the operand stack to the frame, and increments the reference count of each value in `taken`. No guard may follow before the
    /// next checkpoint. Returns the references that the frame no longer holds, for [`Self::complete`] to release.
    #[must_use]
    pub(crate) fn commit(&mut self, taken: &[Value]) -> Vec<Value> {
        self.values.settle(&mut self.body);
        let now: Vec<Option<Value>> = self.stack.iter().map(|operand| operand.0).collect();
        let before = std::mem::replace(&mut self.slots, now.clone());
        let changed = |one: &[Option<Value>], other: &[Option<Value>]| -> Vec<(usize, Value)> {
            let differing = (0..one.len()).filter(|depth| other.get(*depth) != Some(&one[*depth]));
            differing.filter_map(|depth| Some((depth, one[depth]?))).collect()
        };
        let mut spare: Vec<Value> = changed(&before, &now).into_iter().map(|slot| slot.1).collect();
        let stored = changed(&now, &before);
        for value in stored.iter().map(|slot| &slot.1).chain(taken) {
            match spare.iter().position(|other| other == value) {
                Some(position) => drop(spare.swap_remove(position)),
                None => self.values.retain(&mut self.body, *value),
            }
        }
        for (depth, value) in stored {
            let boxed = self.boxed(value);
            self.body.emit(FRAME.store64(self.frame.slot_at(depth), boxed));
        }
        spare
    }

    pub(crate) fn release(&mut self, values: impl IntoIterator<Item = Value>) {
        for value in values {
            let is_busy = self.unit.flow.repeats[self.index] || self.unit.function.code_len <= SMALL_BYTES;
            let is_inline = is_busy || self.values.is_object(value);
            self.values.release(&mut self.body, value, is_inline);
        }
    }

    /// Ends a side effect: releases the references in `spare`, and records a checkpoint after the current step.
    pub(crate) fn complete(&mut self, spare: Vec<Value>) {
        self.release(spare);
        self.body.checkpoint(self.step().next, self.stack.len());
    }

    /// Commits the whole operand stack to the frame before the current step, and releases the references that the frame no longer holds.
    pub(crate) fn flush(&mut self) {
        let spare = self.commit(&[]);
        self.release(spare);
    }

    /// Pushes an operand that a helper has written directly into its frame slot.
    pub(crate) fn push_slot(&mut self) {
        self.stack.push((None, Origin::Unknown));
        self.slots.push(None);
    }

    /// Replaces the top operand, which has just been committed to the frame, with a cheaper representation of the same value.
    pub(crate) fn refine_top(&mut self, value: Value) {
        let top = self.stack.len() - 1;
        (self.stack[top].0, self.slots[top]) = (Some(value), Some(value));
    }

    /// Forgets what the slots from this depth on hold, since a helper may change them.
    pub(crate) fn forget_slots(&mut self, from: usize) {
        for depth in from..self.stack.len() {
            (self.stack[depth].0, self.slots[depth]) = (None, None);
        }
    }

    /// Ends a side effect whose helper returned a new reference or an exception. Pushes the result; on an exception the interpreter runs.
    pub(crate) fn complete_with(&mut self, result: Expr, origin: Origin, spare: Vec<Value>) -> Value {
        let result = self.body.bind(I64, result);
        self.body
            .emit(FRAME.store64(self.frame.slot_at(self.stack.len()), result));
        self.stack.push((Some(Value::Boxed(result)), origin));
        self.slots.push(Some(Value::Boxed(result)));
        self.complete(spare);
        self.body.guard(result.tag().equals(tag::EXCEPTION));
        Value::Boxed(result)
    }

    /// Returns code that stores the current step's position in the frame, for stack traces and profiles.
    pub(crate) fn place(&self) -> Expr {
        FRAME.store32(frame::PC, self.unit.function.code_at + self.step().next)
    }

    /// Prepares for a helper that may run JavaScript: stores the position in the frame, and forgets what other functions can change.
    pub(crate) fn let_others_run(&mut self) {
        self.body.emit(self.place());
        self.forget_shared();
    }

    /// Forgets the known values that other functions can change: those of all fields, outer variables and captured locals.
    pub(crate) fn forget_shared(&mut self) {
        let captured = &self.unit.function.captured;
        let is_private = |variable: &Variable| matches!(variable, Variable::Local(it) if !captured[usize::from(*it)]);
        self.variables.retain(|variable, _| is_private(variable));
        self.fields.clear();
    }
}
