//! Warns about code whose state an upgrade of the match would lose, or that would make an upgrade fail, and about a `join` that refuses too
//! late.
//!
//! It checks only code that the match's class reaches, and only values that clearly end up in its fields. `save` still reports what is
//! missed here.

use std::collections::{BTreeMap, BTreeSet};

use super::outline::{CONSTRUCTOR, Callee, Held, Holds, Member, Outline, Path, Place, Unit};

/// The most warnings of each kind that are shown.
const SHOWN_MAX: usize = 5;

/// The longest chain of base classes that is followed. A longer one is assumed to be a cycle.
const BASES_MAX: usize = 32;

const REFUSED: &str = "a match that holds it cannot be upgraded";

/// Identifies a top-level declaration: the index of its module's outline, and its index among that outline's units.
type UnitId = (usize, usize);

/// Identifies a member, such as a method: its top-level declaration, and its index in that declaration.
type MemberId = (UnitId, usize);

/// Analyzes the match in the file `script`, and returns the warnings for its author, one line each.
pub(super) fn of(outlines: &[Outline], script: &str) -> Vec<String> {
    let mut review = Review {
        outlines,
        found: BTreeMap::new(),
        kept: BTreeMap::new(),
        results: BTreeMap::new(),
    };
    for (module, outline) in outlines.iter().enumerate() {
        for (place, name) in &outline.called_namespaces {
            let text = format!(
                "`import * as {name}` cannot be called, also without `esModuleInterop`. Write `import {name} from`"
            );
            review.warn("calls of a namespace", module, *place, text);
        }
    }
    for class in review.matches(script) {
        let has_save = !review.methods(class, "save").is_empty();
        review.timers(class, has_save);
        review.counters(class);
        review.late_refusals(class);
        if !has_save {
            review.fields(class);
        }
    }
    let mut lines = Vec::new();
    for (kind, found) in review.found {
        let line = |((file, (line, column)), text): (&(&str, Place), &String)| {
            format!("{file}:{line}:{column}: warning: {text}")
        };
        lines.extend(found.iter().take(SHOWN_MAX).map(line));
        if found.len() > SHOWN_MAX {
            lines.push(format!("warning: and {} more {kind}", found.len() - SHOWN_MAX));
        }
    }
    lines
}

struct Review<'o> {
    outlines: &'o [Outline],
    /// The warnings found so far, by kind and then by file and position.
    found: BTreeMap<&'static str, BTreeMap<(&'o str, Place), String>>,
    /// The constructors and functions whose results end up in the match's fields, each with the indices of the parameters that do too.
    kept: BTreeMap<MemberId, BTreeSet<usize>>,
    /// For each call whose result ends up in the match's fields, the indices of the calling function's parameters that end up there with
    /// it. The key is the index of the outline and that of the call.
    results: BTreeMap<(usize, usize), BTreeSet<usize>>,
}

impl<'o> Review<'o> {
    fn warn(&mut self, kind: &'static str, module: usize, place: Place, text: String) {
        self.found
            .entry(kind)
            .or_default()
            .insert((&self.outlines[module].file, place), text);
    }

    fn unit(&self, (module, unit): UnitId) -> &'o Unit {
        &self.outlines[module].units[unit]
    }

    fn member(&self, (unit, member): MemberId) -> &'o Member {
        &self.unit(unit).members[member]
    }

    fn units(&self) -> impl Iterator<Item = UnitId> + use<'o> {
        let outlines = self.outlines.iter().enumerate();
        outlines.flat_map(|(module, outline)| (0..outline.units.len()).map(move |unit| (module, unit)))
    }

    fn members(&self, unit: UnitId) -> impl Iterator<Item = MemberId> + use<> {
        (0..self.unit(unit).members.len()).map(move |member| (unit, member))
    }

    /// Returns the match classes to check: the script's default export, or if that is declared in another file, each class with a manifest.
    fn matches(&self, script: &str) -> Vec<UnitId> {
        let has_manifest = |class: &UnitId| self.chain(*class).iter().any(|one| self.unit(*one).has_manifest);
        let all: Vec<UnitId> = self.units().filter(has_manifest).collect();
        let own = all.iter().find(|class| {
            self.outlines[class.0].file == script && self.outlines[class.0].named.get("default") == Some(&class.1)
        });
        let is_extended = |class: &UnitId| all.iter().any(|other| self.chain(*other)[1..].contains(class));
        own.map_or_else(
            || all.iter().copied().filter(|class| !is_extended(class)).collect(),
            |own| vec![*own],
        )
    }

    /// Resolves a path in `module` to the top-level declaration it starts with, following imports. Also returns the path's next property.
    fn resolve<'p>(&self, module: usize, path: &'p Path) -> Option<(UnitId, Option<&'p str>)> {
        let within = |module: usize, name: &str| Some((module, *self.outlines[module].named.get(name)?));
        let after = |index: usize| path.get(index + 1).map(String::as_str);
        let Some((file, theirs)) = self.outlines[module].imports.get(&path[0]) else {
            return Some((within(module, &path[0])?, after(0)));
        };
        let from = self.outlines.iter().position(|outline| outline.file == *file)?;
        let names = path.iter().enumerate().filter_map(|(index, name)| match index {
            0 => Some((0, theirs.as_deref()?)),
            _ => Some((index, name.as_str())),
        });
        // The module may pass on what another one exports. Then only a name that one file has will do.
        let anywhere = |name: &str| {
            let mut all = (0..self.outlines.len()).filter_map(|module| within(module, name));
            all.next().filter(|_| all.next().is_none())
        };
        names
            .into_iter()
            .find_map(|(index, name)| Some((within(from, name).or_else(|| anywhere(name))?, after(index))))
    }

    /// A class, and those that it extends.
    fn chain(&self, class: UnitId) -> Vec<UnitId> {
        let base = |class: &UnitId| Some(self.resolve(class.0, self.unit(*class).base.as_ref()?)?.0);
        std::iter::successors(Some(class), base).take(BASES_MAX).collect()
    }

    /// The members of this name in a class and its bases.
    fn methods(&self, class: UnitId, name: &str) -> Vec<MemberId> {
        let all = self.chain(class).into_iter().flat_map(|one| self.members(one));
        all.filter(|member| self.member(*member).name == name).collect()
    }

    /// Returns the members that a call in `module` may run. `own` is the class of `this`.
    fn called(&self, own: UnitId, module: usize, callee: &Callee) -> Vec<MemberId> {
        match callee {
            Callee::Own(name) => self.methods(own, name),
            Callee::Function(path) => {
                let found = self.resolve(module, path);
                found
                    .map(|(unit, method)| self.methods(unit, method.unwrap_or_default()))
                    .unwrap_or_default()
            }
            Callee::Below(_) | Callee::Class(_) => Vec::new(),
        }
    }

    /// Returns the members that are reachable from `waiting`: those members of the match, the methods that they call, and every member of
    /// the other classes and functions that they mention.
    fn reached(&self, class: UnitId, mut waiting: Vec<MemberId>) -> BTreeSet<MemberId> {
        let (mut reached, own) = (BTreeSet::new(), self.chain(class));
        let mut units = BTreeSet::from_iter(own.clone());
        while let Some(id) = waiting.pop() {
            if !reached.insert(id) {
                continue;
            }
            let ((module, _), member) = (id.0, self.member(id));
            let mentioned = member.mentions.iter().filter_map(|path| self.resolve(module, path));
            let others = mentioned
                .flat_map(|(unit, _)| self.chain(unit))
                .filter(|unit| units.insert(*unit));
            waiting.extend(others.flat_map(|unit| self.members(unit)));
            if own.contains(&id.0) {
                waiting.extend(
                    member
                        .calls
                        .iter()
                        .flat_map(|(callee, _)| self.called(class, module, callee)),
                );
            }
        }
        reached
    }

    /// Returns the methods that run when a match is loaded: `load`, and `signal` if it handles `match.resumed`.
    fn resuming(&self, class: UnitId) -> Vec<MemberId> {
        let signals = self
            .methods(class, "signal")
            .into_iter()
            .filter(|signal| self.member(*signal).knows_resuming);
        signals.chain(self.methods(class, "load")).collect()
    }

    fn timers(&mut self, class: UnitId, has_save: bool) {
        let set_again: BTreeSet<&str> = (self.reached(class, self.resuming(class)).into_iter())
            .flat_map(|id| self.member(id).timers.iter().map(|(_, timer)| *timer))
            .collect();
        let all = self.chain(class).into_iter().flat_map(|one| self.members(one));
        for id in self.reached(class, all.collect()) {
            for (place, timer) in self
                .member(id)
                .timers
                .iter()
                .filter(|(_, timer)| !set_again.contains(timer))
            {
                let (fate, remedy) = match *timer {
                    "setInterval" => ("stops for good", "ctx.every(ms, \"method\")"),
                    _ => ("never fires", "ctx.after(ms, \"method\")"),
                };
                let remedy = if has_save { "ctx.setTimer(id, ms)" } else { remedy };
                let text = format!(
                    "a pending {timer} {fate} when the match is upgraded or restored. Use `{remedy}`, or set it again in `load`"
                );
                self.warn("timers that an upgrade drops", id.0.0, *place, text);
            }
        }
    }

    /// Warns about top-level counters, which restart after an upgrade and would then issue the same ids again. Other top-level variables
    /// are mostly caches, and get no warning.
    fn counters(&mut self, class: UnitId) {
        let writes = |id: MemberId| self.member(id).writes.iter().map(move |write| (id.0.0, write));
        let set_again = self.reached(class, self.resuming(class)).into_iter().flat_map(writes);
        let mut known: BTreeSet<(usize, &String)> = (set_again.filter(|(_, (.., is_count))| !is_count))
            .map(|(module, (_, name, _))| (module, name))
            .collect();
        let all = self.chain(class).into_iter().flat_map(|one| self.members(one));
        let counted: Vec<_> = (self.reached(class, all.collect()).into_iter().flat_map(writes))
            .filter(|(module, (_, name, is_count))| *is_count && known.insert((*module, name)))
            .collect();
        for (module, (place, name, _)) in counted {
            let text = format!(
                "`{name}` is outside of the match, and begins again when that is upgraded or restored. Count in a field, or in a \
                 static number of a class"
            );
            self.warn("counters that an upgrade resets", module, *place, text);
        }
    }

    fn late_refusals(&mut self, class: UnitId) {
        let mut waiting: Vec<_> = self
            .methods(class, "join")
            .into_iter()
            .map(|join| (join, false))
            .collect();
        let mut seen = BTreeSet::new();
        while let Some((id, is_late)) = waiting.pop() {
            if !seen.insert((id, is_late)) {
                continue;
            }
            let (module, member) = (id.0.0, self.member(id));
            for (place, _) in member
                .refusals
                .iter()
                .filter(|(_, has_awaited)| is_late || *has_awaited)
            {
                let text = "this Refusal comes after an `await` in `join`: by then the player is seated, and has seen the state and the other \
                    players. Check in `gates.join` (\"A gate before the seat\" in docs/reference/scripts.md)";
                self.warn("late refusals", module, *place, text.into());
            }
            let own = if self.chain(class).contains(&id.0) { class } else { id.0 };
            for (callee, has_awaited) in &member.calls {
                waiting.extend(
                    self.called(own, module, callee)
                        .into_iter()
                        .map(|next| (next, is_late || *has_awaited)),
                );
            }
        }
    }

    fn fields(&mut self, class: UnitId) {
        let chain = self.chain(class);
        let transient: Vec<&String> = chain.iter().flat_map(|one| &self.unit(*one).transient).collect();
        // `sdk/fields.ts` leaves a function out if the match makes it anew.
        let resuming = [self.methods(class, "load"), self.methods(class, "signal")].concat();
        let made_anew: BTreeSet<&str> = (self.reached(class, resuming).into_iter())
            .filter(|id| chain.contains(&id.0))
            .flat_map(|id| self.member(id).stored.iter().map(|stored| stored.field.as_str()))
            .collect();
        let all: Vec<MemberId> = chain.iter().flat_map(|one| self.members(*one)).collect();
        for id in all {
            let member = self.member(id);
            for stored in &member.stored {
                let is_remade =
                    member.name == CONSTRUCTOR || stored.is_on_demand || made_anew.contains(stored.field.as_str());
                if !(transient.contains(&&stored.field) || stored.is_bare && is_remade) {
                    self.keep(class, id.0.0, &stored.holds);
                }
            }
        }
    }

    /// Traces a value that a method of the class `own` stores in the match's fields, and warns about parts that cannot be saved. Returns
    /// the indices of the parameters that flow into the value.
    fn keep(&mut self, own: UnitId, module: usize, holds: &Holds) -> BTreeSet<usize> {
        let mut parameters = BTreeSet::new();
        for held in holds {
            match *held {
                Held::Parameter(index) => drop(parameters.insert(index)),
                Held::Result(index) => parameters.extend(self.keep_result(own, module, index)),
                Held::Unfit(place, kind) => {
                    let remedy = match kind {
                        "function" => {
                            "Make it a method, a function of the top level, or a field's arrow function that uses only `this`"
                        }
                        _ => "Keep plain data there",
                    };
                    let text = format!(
                        "this {kind} goes into the match's fields and cannot be saved, so {REFUSED}. {remedy}, or name the field in `static transient`"
                    );
                    self.warn("values that cannot be saved", module, place, text);
                }
            }
        }
        parameters
    }

    fn keep_result(&mut self, own: UnitId, module: usize, index: usize) -> BTreeSet<usize> {
        if let Some(known) = self.results.get(&(module, index)) {
            return known.clone();
        }
        self.results.insert((module, index), BTreeSet::new());
        let outlines = self.outlines;
        let (callee, arguments) = &outlines[module].results[index];
        let taken = match callee {
            Callee::Class(path) => self
                .resolve(module, path)
                .map(|(class, _)| self.keep_object(class))
                .unwrap_or_default(),
            Callee::Below(_) if arguments.iter().all(Holds::is_empty) => BTreeSet::new(),
            Callee::Below(name) => self.stored_by_every(name),
            Callee::Own(_) | Callee::Function(_) => {
                let called = self.called(own, module, callee).into_iter();
                called
                    .flat_map(|id| self.keep_once(id, |member| vec![&member.returned]))
                    .collect()
            }
        };
        let taken = taken.into_iter().filter_map(|index| arguments.get(index));
        let parameters: BTreeSet<usize> = taken.flat_map(|holds| self.keep(own, module, holds)).collect();
        self.results.insert((module, index), parameters.clone());
        parameters
    }

    /// Traces all that objects of `class` store, and warns of what cannot be saved. Returns the stored constructor parameters' indices.
    fn keep_object(&mut self, class: UnitId) -> BTreeSet<usize> {
        let mut parameters = BTreeSet::new();
        if self.has_defined_save(class) {
            return parameters;
        }
        for one in self.chain(class) {
            if let Some(place) = self.unit(one).private_at {
                let name = self.unit(class).variable.as_deref().unwrap_or("object");
                let text = format!(
                    "a {name} goes into the match's fields, and its `#` members cannot be saved, so {REFUSED}. Write `private` instead, or call `defineSave` for the class"
                );
                self.warn("values that cannot be saved", one.0, place, text);
            }
            for id in self
                .members(one)
                .filter(|id| !self.member(*id).stored.is_empty())
                .collect::<Vec<_>>()
            {
                let stored = self.keep_once(id, |member| member.stored.iter().map(|stored| &stored.holds).collect());
                // A constructor that passes its parameters on has them in the call of `super`.
                if self.member(id).name == CONSTRUCTOR && (one == class || !self.calls_super(class)) {
                    parameters.extend(stored);
                }
            }
        }
        parameters
    }

    fn has_defined_save(&self, class: UnitId) -> bool {
        self.outlines.iter().enumerate().any(|(module, outline)| {
            let mut paths = outline.with_defined_save.iter();
            paths.any(|path| self.resolve(module, path) == Some((class, None)))
        })
    }

    fn calls_super(&self, class: UnitId) -> bool {
        let mut calls = self.unit(class).members.iter().flat_map(|member| &member.calls);
        calls.any(|(callee, _)| matches!(callee, Callee::Class(_)))
    }

    fn keep_once(&mut self, id: MemberId, values: impl FnOnce(&'o Member) -> Vec<&'o Holds>) -> BTreeSet<usize> {
        if let Some(known) = self.kept.get(&id) {
            return known.clone();
        }
        self.kept.insert(id, BTreeSet::new());
        let values = values(self.member(id)).into_iter();
        let parameters: BTreeSet<usize> = values.flat_map(|holds| self.keep(id.0, id.0.0, holds)).collect();
        self.kept.insert(id, parameters.clone());
        parameters
    }

    /// Returns the indices of the parameters that all the author's methods of this name store, as `on(name, listener)` does its listener.
    fn stored_by_every(&self, name: &str) -> BTreeSet<usize> {
        let members = self.units().flat_map(|unit| &self.unit(unit).members);
        let stored = members.filter(|member| member.name == name).map(|member| {
            let held = member.stored.iter().flat_map(|stored| &stored.holds);
            held.filter_map(|held| match held {
                Held::Parameter(index) => Some(*index),
                Held::Unfit(..) | Held::Result(_) => None,
            })
            .collect::<BTreeSet<usize>>()
        });
        stored.reduce(|one, other| &one & &other).unwrap_or_default()
    }
}
