//! Compiles `list.some((it) => …)` and similar array methods to a loop without a closure or a call, if the callback has no side effects.
//!
//! The loop changes nothing before it ends, so if a guard fails in any iteration, the real method is called instead.

use wasm_encoder::BlockType;
use wasm_encoder::ValType::{I32, I64};

use super::inlining::{Activation, Callees, Inlined};
use crate::bytecode::{CallKind, Op, Variable};
use crate::code::{Build, Code, Register, call};
use crate::description::Scan;
use crate::helpers::Helper;
use crate::layout::{UNDEFINED, class, object};
use crate::script::Unit;
use crate::translator::{Operand, Origin, Translator};
use crate::values::Value;

/// The most steps that one callback may inline, counting everything that it calls.
const STEPS_MAX: usize = 160;

/// The most callees whose guards are hoisted out of the loop. The limit also ends the search in a recursive closure.
const HOISTED_CALLEES_MAX: usize = 4;

/// A call of an array method such as `map`, starting at the step that creates its callback.
pub(super) struct Site<'a> {
    scan: Scan,
    callback: &'a Unit<'a>,
    /// The initial value of `reduce`. `None` for other methods.
    initial: Option<u64>,
    /// The index of the step that calls the array method.
    pub(super) last: usize,
}

impl Site<'_> {
    /// Whether the method returns a new array (`filter` or `map`). Creating that array is a side effect.
    pub(super) fn gathers(&self) -> bool {
        matches!(self.scan, Scan::Filter | Scan::Map)
    }
}

impl<'a> Translator<'a> {
    /// Inlines the call of the array method whose callback the current step creates. `None` if it cannot be inlined.
    pub(super) fn inline_scan(&mut self) -> Option<()> {
        let site = self.scan_site(self.unit, self.index)?;
        self.try_inlining(STEPS_MAX, Callees::Any, |it, inlined| it.scan(&site, None, inlined))?;
        self.index = site.last;
        if site.gathers() {
            let end = self.pop().value;
            let made = call(Helper::Gathered, [self.boxed(end).payload()]);
            let spare = self.commit(&[]);
            self.complete_with(made, Origin::Unknown, spare);
        }
        Some(())
    }

    pub(super) fn scan_site(&mut self, unit: &Unit, index: usize) -> Option<Site<'a>> {
        let Op::Closure(function) = unit.steps[index].op else {
            return None;
        };
        let (initial, last, count) = match unit.steps[index + 1].op {
            Op::Push(bits) => (Some(bits), index + 2, 2),
            _ => (None, index + 1, 1),
        };
        let is_straight = !unit.steps[index + 1..=last]
            .iter()
            .any(|step| unit.flow.targets.contains(&step.at));
        (is_straight && unit.steps[last].op == Op::Call(CallKind::Method, count)).then_some(())?;
        let (script, origin) = (self.script, self.peek(0).origin);
        let (&scan, _) = script
            .description
            .scans
            .iter()
            .find(|(_, method)| origin == Origin::Field(method.name))?;
        let callback = &script.units[script.number_of(function)? as usize];
        (initial.is_some() == (scan == Scan::Reduce)).then_some(Site {
            scan,
            callback,
            initial,
            last,
        })
    }

    /// Emits the loop of an inlined array method. It replaces the array and the method on the stack with the result, or for `filter` and
    /// `map` with the end address of the collected elements.
    pub(super) fn scan(&mut self, site: &Site<'a>, within: Option<&Activation>, inlined: &mut Inlined) -> Option<()> {
        let (method, list) = (self.pop().value, self.pop());
        let (elements, count) = self.scanned_elements(site, method, list.value)?;
        let outers = self.outers_in_place(site.callback, within)?;
        let result = match site.scan {
            Scan::Every | Scan::Some => self.body.bind(I32, i32::from(site.scan == Scan::Every)),
            Scan::FindIndex => self.body.bind(I32, -1),
            Scan::Filter | Scan::Map => self.body.bind(I32, self.script.description.gathered_at),
            Scan::Find | Scan::Reduce => self.body.bind(I64, site.initial.unwrap_or(UNDEFINED)),
        };
        self.values.settle(&mut self.body);
        self.body.emit(self.place());
        let (known, opened, index) = (self.knowledge(), inlined.opened.clone(), self.body.bind(I32, 0));
        self.body.code([Code::Block(BlockType::Empty)]);
        self.body.emit(count.zero().then(Code::BrIf(0)));
        self.hoist(site.callback, &outers, inlined)?;
        self.body.code([Code::Loop(BlockType::Empty)]);
        let element = self
            .body
            .bind(I64, elements.plus(index.with(Code::I32Shl, 3)).load64(0));
        let so_far = site.initial.map(|initial| Operand {
            value: Value::Boxed(result),
            origin: Origin::of(initial),
        });
        let arguments = so_far
            .into_iter()
            .chain([Value::Boxed(element).into(), Value::Int(index).into(), list]);
        self.run(
            Activation::new(site.callback, arguments.collect(), outers, false),
            inlined,
        )?;
        self.end_round(site.scan, result, element, index);
        self.body.set(index, index.plus(1));
        self.body.emit(index.differs(count).then(Code::BrIf(0)));
        self.body.code([Code::End, Code::End]);
        inlined.opened = opened;
        self.restore(known);
        self.push(match site.scan {
            Scan::Every | Scan::Some => Value::Bool(result),
            Scan::FindIndex | Scan::Filter | Scan::Map => Value::Int(result),
            Scan::Find | Scan::Reduce => Value::Boxed(result),
        });
        Some(())
    }

    /// Hoists loop-invariant reads out of the loop: the reads of `Math`, of callees and of fields of outer variables that come before the
    /// callback's first branch.
    fn hoist(&mut self, unit: &Unit, outers: &[Operand], inlined: &mut Inlined) -> Option<()> {
        let (script, depth) = (self.script, self.depth());
        for pair in unit.steps.windows(2).take_while(|pair| pair[0].op.target().is_none()) {
            match (pair[0].op, pair[1].op) {
                (Op::Global(_), Op::Method(_)) => pair.iter().try_for_each(|step| self.compute(*step))?,
                (Op::Read(variable @ Variable::Outer(outer), _), next) => {
                    let Operand { value, origin } = outers[usize::from(outer)];
                    self.push_from(value, script.guess_closure(unit, variable).unwrap_or(origin));
                    if let Op::Field(_) = next {
                        self.compute(pair[1])?;
                    } else if let Some(number) = self.callee(CallKind::Function, 0)
                        && inlined.opened.len() < HOISTED_CALLEES_MAX
                        && !inlined.opened.contains_key(&(value, number))
                    {
                        let outers = self.open(value, number)?;
                        inlined.opened.insert((value, number), outers.clone());
                        self.hoist(&script.units[number as usize], &outers, inlined)?;
                    }
                }
                _ => {}
            }
            self.pop_many(self.depth() - depth);
        }
        Some(())
    }

    /// Returns registers with the address and the count of the array's elements. Guards check that the method is the original built-in and
    /// that the array has no holes.
    fn scanned_elements(&mut self, site: &Site, method: Value, list: Value) -> Option<(Register, Register)> {
        let (method, array) = (self.boxed(method), self.values.object(&mut self.body, list)?);
        let array = self.body.bind(I32, array);
        self.body
            .guard(method.with(Code::I64Ne, self.script.description.scans[&site.scan].value));
        self.body.guard(array.load16(object::CLASS).differs(class::ARRAY));
        let count = self.body.bind(I32, array.load32(object::COUNT));
        let length = array.load32(object::PROPERTIES).load64(0);
        self.body
            .guard(length.with(Code::I64Ne, count.then(Code::I64ExtendI32U)));
        if site.gathers() {
            let list = self.boxed(list);
            self.body.guard(call(Helper::MayGather, [list]).zero());
        }
        Some((self.body.bind(I32, array.load32(object::ELEMENTS)), count))
    }

    /// Ends one iteration of an inlined array method: pops the callback's return value and updates `result`, or leaves the loop early.
    fn end_round(&mut self, scan: Scan, result: Register, element: Register, index: Register) {
        let answer = self.pop().value;
        self.values.settle(&mut self.body);
        let answer = match scan {
            Scan::Map | Scan::Reduce => self.boxed(answer),
            Scan::Every => self.values.truth(&mut self.body, answer).zero(),
            Scan::Some | Scan::Find | Scan::FindIndex | Scan::Filter => self.values.truth(&mut self.body, answer),
        };
        let gather = |value| result.store64(0, value).and_then(result.plus(8));
        let found = match scan {
            Scan::Reduce => return self.body.set(result, answer),
            Scan::Map => return self.body.set(result, gather(answer)),
            Scan::Filter => return self.body.when(answer, |body| body.set(result, gather(element.expr()))),
            Scan::Every | Scan::Some => result.zero(),
            Scan::Find => element.expr(),
            Scan::FindIndex => index.expr(),
        };
        self.body.when(answer, |body| {
            body.set(result, found);
            body.code([Code::Br(2)]);
        });
    }
}
