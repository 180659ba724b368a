//! Analyzes a whole script, and holds the results that the translation of each function looks up.

use std::collections::{BTreeMap, BTreeSet};

use crate::bindings::{self, Binding};
use crate::bytecode::{Op, Step, Variable, decode};
use crate::description::{Atom, Description, Function};
use crate::flow::Flow;
use crate::image::read;
use crate::layout::{class, is_bigint, object, tag, tag_of};
use crate::literals::Literals;
use crate::patterns::Pattern;
use crate::translator::Origin;
use crate::{closures, selection, wholes};

pub(crate) struct Script<'a> {
    memory: &'a [u8],
    pub(crate) description: &'a Description,
    pub(crate) units: Vec<Unit<'a>>,
    /// The names of getters that no function assigns to or puts into a literal.
    only_getters: BTreeSet<Atom>,
    /// The names of the fields to which the script assigns BigInt constants, and no other constants.
    pub(crate) bigint_fields: BTreeSet<Atom>,
    /// Maps the address of each compiled function to its index in `units`.
    numbers: BTreeMap<u32, u32>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Method {
    BuiltIn,
    Unit(u32),
}

/// A function that was selected for compilation, with its decoded steps and their analysis.
pub(crate) struct Unit<'a> {
    pub(crate) function: &'a Function,
    pub(crate) steps: Vec<Step>,
    pub(crate) flow: Flow,
    pub(crate) literals: Literals,
    pub(crate) bindings: Vec<Binding>,
    /// Maps a variable to the address of the function that it is likely to hold.
    pub(crate) closures: BTreeMap<Variable, u32>,
}

impl<'a> Script<'a> {
    pub(crate) fn read(memory: &'a [u8], description: &'a Description) -> Result<Self, String> {
        let functions = &description.functions;
        let steps = functions.iter().map(|function| decode(memory, description, function));
        let mut steps = steps.collect::<Result<Vec<_>, _>>()?;
        let mut bindings = bindings::of(memory, description, &steps);
        let mut closures = closures::of(functions, &steps);
        let mut only_getters: BTreeSet<Atom> = description.getters.iter().map(|getter| getter.1).collect();
        for step in steps.iter().flatten() {
            if let Op::SetField(name) | Op::DefineField(name) = step.op {
                only_getters.remove(&name);
            }
        }
        let bigint_fields = bigint_fields(&steps);
        let top_levels: Vec<u32> = description.modules.iter().map(|module| module.function).collect();
        let chosen = selection::choose(description, &steps, &top_levels).into_iter();
        let unit = |index: usize| {
            let own = &steps[index];
            let mut flow = Flow::of(&functions[index], own)?;
            // A loop over a Map jumps past its pattern.
            let patterns: Vec<_> = (0..own.len())
                .filter_map(|step| Pattern::of_loop(own, &flow, step))
                .collect();
            flow.targets
                .extend(patterns.iter().map(|pattern| own[pattern.last].next));
            wholes::guess(&mut steps[index], &flow);
            Some(Unit {
                function: &functions[index],
                literals: Literals::of(&steps[index], &flow),
                flow,
                steps: std::mem::take(&mut steps[index]),
                bindings: std::mem::take(&mut bindings[index]),
                closures: std::mem::take(&mut closures[index]),
            })
        };
        let units: Vec<Unit> = chosen.filter_map(unit).collect();
        Ok(Self {
            memory,
            description,
            only_getters,
            bigint_fields,
            numbers: units.iter().map(|unit| unit.function.at).zip(0..).collect(),
            units,
        })
    }

    /// Whether reading the property `name` is likely to call a getter. `object` is the receiver, if it is a known constant.
    pub(crate) fn expects_getter(&self, object: Option<u64>, name: Atom) -> bool {
        let has_it = |object: u64| self.description.getters.contains(&(object as u32, name));
        self.only_getters.contains(&name) || object.is_some_and(has_it)
    }

    /// The method that a property of this name most likely refers to.
    pub(crate) fn guess_method(&self, name: Atom) -> Option<Method> {
        let mut known = self.description.methods.range((name, 0)..=(name, u32::MAX));
        match (known.next()?.1, known.next()) {
            (0, _) => Some(Method::BuiltIn),
            (bytecode, None) => self.numbers.get(&bytecode).copied().map(Method::Unit),
            _ => None,
        }
    }

    /// Returns the opcode byte of the instruction that `step` is part of.
    pub(crate) fn opcode(&self, unit: &Unit, step: Step) -> u32 {
        read::<1>(self.memory, unit.function.code_at + step.at) as u32
    }

    /// Returns the index in `units` of the compiled function that runs when the constant `callee` is called.
    pub(crate) fn unit_of(&self, callee: u64) -> Option<u32> {
        let at = (tag_of(callee) == tag::OBJECT).then_some(callee as u32)?;
        let is_function = read::<2>(self.memory, at + object::CLASS) == class::FUNCTION as u64;
        let bytecode = is_function.then(|| read::<4>(self.memory, at + object::BYTECODE) as u32)?;
        self.number_of(bytecode)
    }

    /// Returns the index in `units` of the compiled function at this address.
    pub(crate) fn number_of(&self, function: u32) -> Option<u32> {
        self.numbers.get(&function).copied()
    }

    /// Returns `Origin::Closure` with the compiled function that a variable of `unit` is likely to hold, if there is one.
    pub(crate) fn guess_closure(&self, unit: &Unit, variable: Variable) -> Option<Origin> {
        self.number_of(*unit.closures.get(&variable)?).map(Origin::Closure)
    }
}

fn bigint_fields(steps: &[Vec<Step>]) -> BTreeSet<Atom> {
    let mut only_bigints: BTreeMap<Atom, bool> = BTreeMap::new();
    for pair in steps.iter().flat_map(|steps| steps.windows(2)) {
        if let (Op::Push(bits), Op::SetField(name) | Op::DefineField(name)) = (pair[0].op, pair[1].op) {
            *only_bigints.entry(name).or_insert(true) &= is_bigint(bits);
        }
    }
    let names = only_bigints.into_iter();
    names.filter_map(|(name, is_only)| is_only.then_some(name)).collect()
}
