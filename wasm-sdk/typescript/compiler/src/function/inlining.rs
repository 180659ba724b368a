//! Inlines small functions without loops, such as vector arithmetic, at calls whose callee is known or guessed.
//!
//! Inlined functions get no frame. If a guard fails in one, the real call is made instead, so their assignments to fields are deferred
//! until the last guard has passed.

use std::collections::BTreeMap;

use wasm_encoder::BlockType;
use wasm_encoder::ValType::{I32, I64};

use super::calls::is_not;
use super::merging::Edge;
use crate::bindings::Binding;
use crate::bytecode::{CallKind, Check, Op, Variable};
use crate::code::{Build, Code, Register};
use crate::description::Atom;
use crate::layout::{REFERENCE_VALUE, UNDEFINED, UNINITIALIZED, object, tag};
use crate::patterns::Pattern;
use crate::script::{Method, Unit};
use crate::translator::{Operand, Origin, Translator};
use crate::values::Value;

/// The most steps that one call may inline, counting the callee and everything that it calls.
const STEPS_MAX: usize = 96;

/// The most steps that an inlined callee with branches may have. A call runs only some of them.
const BRANCHING_STEPS_MAX: usize = 48;

/// The pseudo jump target of a `return` in an inlined function.
const END: u32 = u32::MAX;

/// How many steps a function may inline for each step of its own.
const GROWTH_MAX: usize = 4;

/// The most steps that are inlined in a whole script. The second half of this budget is reserved for calls in loops.
const ALL_STEPS_MAX: usize = 50_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Callees {
    /// Only constant callees without branches, array patterns or callbacks. They need no bypass (a fast path with a general fallback).
    Plain,
    Any,
}

/// A field assignment in inlined code, which is deferred until the last guard has passed.
struct Assignment {
    name: Atom,
    place: Register,
    value: Value,
}

pub(super) struct Inlined {
    callees: Callees,
    steps_left: usize,
    assignments: Vec<Assignment>,
    /// The outer variables of callees whose guards were hoisted out of the enclosing loop, by callee and compiled function number.
    pub(super) opened: BTreeMap<(Value, u32), Vec<Operand>>,
}

/// The compile-time state of one inlined call, which stands in for its frame.
pub(super) struct Activation<'a> {
    unit: &'a Unit<'a>,
    locals: Vec<Operand>,
    /// The values of the callee's outer variables. Inlined code never assigns to them, so they are read once at its start.
    outers: Vec<Operand>,
    /// Whether each step of the inlined call runs exactly once. A deferred assignment requires that.
    is_certain: bool,
    /// For each jump target that is still ahead, the edges that lead to it so far. Each such target has an open WebAssembly block.
    edges: BTreeMap<u32, Vec<Edge>>,
}

impl<'a> Activation<'a> {
    pub(super) fn new(unit: &'a Unit<'a>, mut locals: Vec<Operand>, outers: Vec<Operand>, is_certain: bool) -> Self {
        locals.truncate(unit.function.arguments.into());
        locals.resize(unit.function.captured.len(), Value::Constant(UNDEFINED).into());
        let targets = &unit.flow.targets;
        let edges = targets
            .iter()
            .chain(targets.first().and(Some(&END)))
            .map(|target| (*target, Vec::new()))
            .collect();
        Self {
            unit,
            locals,
            outers,
            is_certain: is_certain && targets.is_empty(),
            edges,
        }
    }

    fn held(&self, variable: Variable) -> Operand {
        match variable {
            Variable::Local(local) => self.locals[usize::from(local)],
            Variable::Outer(outer) => self.outers[usize::from(outer)],
        }
    }
}

impl<'a> Translator<'a> {
    /// Tries to inline the current call. Returns `None` and emits nothing if it cannot be inlined.
    pub(super) fn inline(&mut self, kind: CallKind, count: u16, callees: Callees) -> Option<()> {
        self.callee(kind, count)?;
        let inlined = self.try_inlining(STEPS_MAX, callees, |it, inlined| it.expand(kind, count, true, inlined))?;
        if inlined.assignments.is_empty() {
            return Some(());
        }
        let values: Vec<Value> = inlined.assignments.iter().map(|it| it.value).collect();
        let boxed: Vec<_> = values.iter().map(|value| self.boxed(*value)).collect();
        self.absorb_drop();
        let mut spare = self.commit(&values);
        for (Assignment { place, .. }, boxed) in inlined.assignments.into_iter().zip(boxed) {
            spare.push(Value::Boxed(self.body.bind(I64, place.load64(0))));
            self.body.emit(place.store64(0, boxed));
        }
        self.complete(spare);
        Some(())
    }

    /// Runs `translate` within the inlining budget. Gives `None` and emits nothing if it fails, or the function or script gets too big.
    pub(super) fn try_inlining(
        &mut self,
        steps_max: usize,
        callees: Callees,
        translate: impl FnOnce(&mut Self, &mut Inlined) -> Option<()>,
    ) -> Option<Inlined> {
        let all_max = if self.unit.flow.repeats[self.index] {
            ALL_STEPS_MAX
        } else {
            ALL_STEPS_MAX / 2
        };
        let own_max = STEPS_MAX + GROWTH_MAX * self.unit.steps.len();
        let room = own_max.min(all_max.saturating_sub(self.inlined_before));
        let steps_max = steps_max.min(room.checked_sub(self.inlined_steps)?);
        let mut inlined = Inlined {
            callees,
            steps_left: steps_max,
            assignments: Vec::new(),
            opened: BTreeMap::new(),
        };
        self.attempt(|it| translate(it, &mut inlined)).then_some(())?;
        self.inlined_steps += steps_max - inlined.steps_left;
        Some(inlined)
    }

    pub(super) fn callee(&mut self, kind: CallKind, count: u16) -> Option<u32> {
        let Operand { value, origin } = self.peek(count.into());
        let number = match (kind, value, origin) {
            (CallKind::Function, Value::Constant(callee), _) => self.script.unit_of(callee)?,
            (CallKind::Function, Value::Boxed(_), Origin::Closure(number)) => number,
            _ => return None,
        };
        let unit = &self.script.units[number as usize];
        let steps_max = if unit.flow.targets.is_empty() {
            STEPS_MAX
        } else {
            BRANCHING_STEPS_MAX
        };
        (unit.steps.len() <= steps_max).then_some(number)
    }

    fn expand(&mut self, kind: CallKind, count: u16, is_certain: bool, inlined: &mut Inlined) -> Option<()> {
        let number = self.callee(kind, count)?;
        let unit = &self.script.units[number as usize];
        let (arguments, callee) = (self.pop_many(count.into()), self.pop().value);
        let is_plain = matches!(callee, Value::Constant(_))
            && unit.flow.targets.is_empty()
            && !unit
                .steps
                .iter()
                .any(|step| matches!(step.op, Op::BeginLoop | Op::Closure(_)));
        (is_plain || inlined.callees == Callees::Any).then_some(())?;
        let outers = inlined
            .opened
            .get(&(callee, number))
            .cloned()
            .or_else(|| self.open(callee, number))?;
        self.run(Activation::new(unit, arguments, outers, is_certain), inlined)
    }

    /// Emits guards that `callee` is a closure of the compiled function `number`, then loads and returns its outer variables.
    pub(super) fn open(&mut self, callee: Value, number: u32) -> Option<Vec<Operand>> {
        let (unit, boxed) = (&self.script.units[number as usize], self.boxed(callee));
        self.values.note_object(callee);
        if !matches!(callee, Value::Constant(_)) {
            for miss in is_not(&boxed, Method::Unit(number)) {
                self.body.guard(miss);
            }
        }
        self.outers(unit, |it, outer| {
            let reference = boxed
                .clone()
                .payload()
                .load32(object::REFERENCES)
                .load32(4 * u32::from(outer));
            Some(Value::Boxed(it.body.bind(I64, reference.load32(REFERENCE_VALUE).load64(0))).into())
        })
    }

    /// Returns the outer variables of a closure that is inlined instead of created. They come from the inlined call `within`, or else from
    /// the current function.
    pub(super) fn outers_in_place(&mut self, unit: &Unit, within: Option<&Activation>) -> Option<Vec<Operand>> {
        self.outers(unit, |it, outer| match within {
            Some(parent) => Some(parent.held(unit.function.source(outer, parent.unit.function)?)),
            None => {
                it.read(unit.function.source(outer, it.unit.function)?, Check::Nothing);
                Some(it.pop())
            }
        })
    }

    fn outers(&mut self, unit: &Unit, of_closure: impl Fn(&mut Self, u16) -> Option<Operand>) -> Option<Vec<Operand>> {
        let read = |(outer, binding): (u16, &Binding)| match *binding {
            Binding::Closure => of_closure(self, outer),
            Binding::Constant(bits) => Some(Value::Constant(bits).into()),
            Binding::At(at) => Some(Value::Boxed(self.body.bind(I64, 0.load64(at))).into()),
        };
        (0..).zip(&unit.bindings).map(read).collect()
    }

    /// Translates the body of an inlined function, and pushes its result.
    pub(super) fn run(&mut self, mut active: Activation, inlined: &mut Inlined) -> Option<()> {
        let (steps, base) = (&active.unit.steps, self.depth());
        inlined.steps_left = inlined.steps_left.checked_sub(steps.len())?;
        self.body
            .code(active.edges.keys().map(|_| Code::Block(BlockType::Empty)));
        let (mut index, mut is_reached) = (0, true);
        while let Some(step) = steps.get(index) {
            if active.edges.contains_key(&step.at) {
                if is_reached {
                    self.go_to(&mut active, step.at, base)?;
                }
                self.pop_many(self.depth() - base);
                active.locals = self.arrive(&mut active)?;
                self.push_all(active.locals.split_off(active.unit.function.captured.len()));
            } else if !is_reached {
                return None;
            }
            match step.op {
                Op::Return if self.depth() != base + 1 => return None,
                Op::Return if active.edges.is_empty() => return Some(()),
                Op::Return => self.go_to(&mut active, END, base)?,
                Op::Jump(target) => self.go_to(&mut active, target, base)?,
                Op::Branch(when, target) => self.fork(&mut active, when, target, base)?,
                _ => index = self.inline_step(&mut active, index, inlined)?,
            }
            (index, is_reached) = (index + 1, step.op.goes_on());
        }
        self.pop_many(self.depth() - base);
        let result = self.arrive(&mut active)?;
        self.push_all(result);
        Some(())
    }

    /// Records an edge to the jump target, and returns the branch depth (open blocks before the target's). `None` for a backward jump.
    fn add_edge(&mut self, active: &mut Activation, target: u32, base: usize) -> Option<u32> {
        let mut operands = if target == END {
            Vec::new()
        } else {
            active.locals.clone()
        };
        operands.extend((0..self.depth() - base).rev().map(|below| self.peek(below)));
        active.edges.get_mut(&target)?.push(self.edge(operands));
        Some(active.edges.range(..target).count() as u32)
    }

    fn go_to(&mut self, active: &mut Activation, target: u32, base: usize) -> Option<()> {
        self.values.settle(&mut self.body);
        let depth = self.add_edge(active, target, base)?;
        self.body.code([Code::Br(depth)]);
        Some(())
    }

    fn fork(&mut self, active: &mut Activation, when: bool, target: u32, base: usize) -> Option<()> {
        let condition = self.pop().value;
        self.values.settle(&mut self.body);
        let truth = self.values.truth(&mut self.body, condition);
        self.body.emit(truth.then(Code::If(BlockType::Empty)));
        self.body.code((!when).then_some(Code::Else));
        let depth = self.add_edge(active, target, base)?;
        self.body.code([Code::Br(depth + 1), Code::End]);
        Some(())
    }

    /// Closes the block of the next jump target, and returns the merged operands of the edges that lead there. `None` if no edge does.
    fn arrive(&mut self, active: &mut Activation) -> Option<Vec<Operand>> {
        let (_, edges) = active.edges.pop_first()?;
        self.body.code([Code::End]);
        (!edges.is_empty()).then(|| self.merge(edges))
    }

    /// Translates the step at `index` of an inlined function, which may consume further steps. Returns the last translated index.
    fn inline_step(&mut self, active: &mut Activation, index: usize, inlined: &mut Inlined) -> Option<usize> {
        let unit = active.unit;
        match unit.steps[index].op {
            Op::Read(variable, check) => {
                let Operand { value, origin } = self.checked(active, variable, check)?;
                self.push_from(value, self.script.guess_closure(unit, variable).unwrap_or(origin));
            }
            Op::Write(variable @ Variable::Local(local), check) => {
                self.checked(active, variable, check)?;
                active.locals[usize::from(local)] = self.pop();
            }
            Op::Uninitialize(local) => active.locals[usize::from(local)] = Value::Constant(UNINITIALIZED).into(),
            Op::Close(_) => {}
            Op::Call(kind, count) => self
                .math(kind, count)
                .or_else(|| self.expand(kind, count, active.is_certain, inlined))?,
            Op::SetField(name) if active.is_certain => self.assign_later(name, inlined)?,
            op if self.misses_assignment(op, inlined) => return None,
            Op::Closure(_) => {
                let site = self.scan_site(unit, index).filter(|site| !site.gathers())?;
                return self.scan(&site, Some(active), inlined).map(|()| site.last);
            }
            Op::Array(count) => {
                let pattern = Pattern::after_literal(&unit.steps, &unit.flow, index)?;
                self.guard_array_loops();
                for (local, operand) in pattern.locals.iter().zip(self.pop_many(count.into())) {
                    if let Some(local) = local {
                        active.locals[usize::from(*local)] = operand;
                    }
                }
                return Some(pattern.last);
            }
            _ => self.compute(unit.steps[index])?,
        }
        Some(index)
    }

    /// Returns the value of an inlined function's variable, after emitting the guard that `check` needs.
    fn checked(&mut self, active: &Activation, variable: Variable, check: Check) -> Option<Operand> {
        let operand = active.held(variable);
        let is_set = matches!(variable, Variable::Local(local) if !active.unit.flow.is_checked[usize::from(local)]);
        match (check, operand.value) {
            (Check::Uninitialized, _) | (Check::Initialized, Value::Constant(UNINITIALIZED)) => return None,
            (Check::Initialized, Value::Boxed(boxed)) if !is_set && !self.values.is_object(operand.value) => {
                self.body.guard(boxed.tag().equals(tag::UNINITIALIZED));
            }
            _ => {}
        }
        Some(operand)
    }

    fn assign_later(&mut self, name: Atom, inlined: &mut Inlined) -> Option<()> {
        let (value, holder) = (self.pop().value, self.pop());
        let place = self.body.register(I32);
        self.existing_place(holder, name, place)?;
        self.note_field(holder.value, name, value);
        inlined.assignments.push(Assignment { name, place, value });
        Some(())
    }

    /// Whether `op` may read something that a deferred assignment would have changed.
    fn misses_assignment(&mut self, op: Op, inlined: &Inlined) -> bool {
        let waits = |name: Atom| inlined.assignments.iter().any(|it| it.name == name);
        match op {
            Op::Field(name) => {
                let holder = self.peek(0).value;
                waits(name) && !self.fields.contains_key(&(holder, name))
            }
            Op::Method(name) | Op::Global(name) => waits(name),
            Op::Length | Op::Element | Op::Array(_) | Op::BeginLoop | Op::Closure(_) | Op::InstanceOf | Op::Has => {
                !inlined.assignments.is_empty()
            }
            _ => false,
        }
    }
}
