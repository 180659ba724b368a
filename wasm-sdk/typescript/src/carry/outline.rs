//! Summarizes one module for the analysis in `warnings`: what each of its classes and functions stores, returns, calls and mentions.
//!
//! It has no type information, and reads each body once, from top to bottom. Where that is not enough to be sure, it records nothing.

use std::collections::{BTreeMap, BTreeSet};

use oxc_ast::ast::{
    Argument, ArrayExpressionElement, ArrowFunctionExpression, AssignmentExpression, AwaitExpression, CallExpression,
    Class, ClassElement, Expression, FormalParameters, Function, IfStatement, ImportDeclarationSpecifier,
    NewExpression, ObjectPropertyKind, Program, ReturnStatement, SimpleAssignmentTarget, Statement, StringLiteral,
    UpdateExpression, VariableDeclarator,
};
use oxc_ast_visit::{Visit, walk};
use oxc_semantic::{ScopeFlags, Scoping, SymbolId};
use oxc_span::GetSpan;

use super::arrows::{Arrows, assigned_field};
use super::{Declared, Lines, Value, is_top_level, name_of, symbol_of};
use crate::source::Source;

pub(super) const CONSTRUCTOR: &str = "constructor";

/// A top-level variable, followed by the names of the properties accessed on it.
pub(super) type Path = Vec<String>;

/// A line and a column of the author's file, from 1.
pub(super) type Place = (u32, u32);

#[derive(Default)]
pub(super) struct Outline {
    pub(super) file: String,
    /// Maps each imported variable to its module and the export's name. `None` means the module's whole namespace.
    pub(super) imports: BTreeMap<String, (String, Option<String>)>,
    pub(super) units: Vec<Unit>,
    /// Maps each top-level variable to its index in `units`. The default export is also under `default`.
    pub(super) named: BTreeMap<String, usize>,
    /// The calls whose results may be stored, each with its callee and what its arguments may hold.
    pub(super) results: Vec<(Callee, Vec<Holds>)>,
    /// The places where the namespace object of an `import *` is called as a function, each with its variable.
    pub(super) called_namespaces: Vec<(Place, String)>,
    /// The classes that the module passes to `defineSave`.
    pub(super) with_defined_save: Vec<Path>,
}

/// The summary of one top-level declaration. Anything other than a class has a single member, with an empty name.
#[derive(Default)]
pub(super) struct Unit {
    pub(super) variable: Option<String>,

    pub(super) base: Option<Path>,
    pub(super) has_manifest: bool,
    pub(super) transient: Vec<String>,
    pub(super) private_at: Option<Place>,
    /// Where each field is declared, or else first assigned.
    pub(super) fields: BTreeMap<String, Place>,
    /// The summaries of the class's methods. The initializer of each field counts as a constructor of its own.
    pub(super) members: Vec<Member>,
}

#[derive(Default)]
pub(super) struct Member {
    pub(super) name: String,
    pub(super) mentions: BTreeSet<Path>,
    /// The calls that this member makes, each with whether an `await` precedes it. `refusals` has the same for each `new Refusal`.
    pub(super) calls: Vec<(Callee, bool)>,
    pub(super) refusals: Vec<(Place, bool)>,
    pub(super) timers: Vec<(Place, &'static str)>,
    /// The top-level variables that this member assigns, each with whether the assignment is arithmetic, as for a counter.
    pub(super) writes: Vec<(Place, String, bool)>,
    /// Whether this member mentions `match.resumed`, the signal that follows a `load`.
    pub(super) knows_resuming: bool,
    pub(super) stored: Vec<Stored>,
    pub(super) returned: Holds,
}

/// A value that code stores in a field of `this`, or in an object within that field.
pub(super) struct Stored {
    pub(super) field: String,
    /// Whether the field itself is assigned something that may be a function.
    pub(super) is_bare: bool,
    /// Whether the assignment is lazy, with `??=` or `||=`.
    pub(super) is_on_demand: bool,
    pub(super) holds: Holds,
}

#[derive(Clone)]
pub(super) enum Callee {
    /// A call of a method of the same object: `this.method(…)`.
    Own(String),
    /// A call of a method on an object that a field holds.
    Below(String),
    Function(Path),
    Class(Path),
}

/// The things that a value may be or contain, as far as they matter for saving.
pub(super) type Holds = BTreeSet<Held>;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Held {
    /// A value that cannot be saved, with its source position and its kind, such as `function`.
    Unfit(Place, &'static str),
    /// The result of a call, as an index into [`Outline::results`].
    Result(usize),
    Parameter(usize),
}

impl Outline {
    pub(super) fn of(
        source: &Source,
        program: &Program<'_>,
        declared: &[Declared<'_, '_>],
        scoping: &Scoping,
        arrows: &Arrows,
    ) -> Self {
        let mut reader = Reader {
            source,
            lines: Lines::of(program.source_text),
            scoping,
            arrows,
            outline: Self {
                file: source.name.clone(),
                imports: imports_of(program),
                ..Self::default()
            },
            unit: Unit::default(),
            body: Body::default(),
        };
        for one in declared {
            reader.unit.variable = one.variable.map(str::to_owned);
            for name in one.variable.into_iter().chain(one.is_default.then_some("default")) {
                reader.outline.named.insert(name.into(), reader.outline.units.len());
            }
            match one.value {
                Value::Class(class) => reader.class(class),
                Value::Function(function) => reader.member("", false, |reader| reader.function(function)),
                Value::Other(Expression::ArrowFunctionExpression(arrow)) => {
                    reader.member("", false, |reader| reader.arrow(arrow))
                }
                Value::Other(value) => reader.member("", false, |reader| reader.visit_expression(value)),
            }
            reader.outline.units.push(std::mem::take(&mut reader.unit));
        }
        for statement in &program.body {
            reader.defined_save(statement);
        }
        reader.outline
    }
}

fn imports_of(program: &Program<'_>) -> BTreeMap<String, (String, Option<String>)> {
    let mut imports = BTreeMap::new();
    for statement in &program.body {
        let Statement::ImportDeclaration(import) = statement else {
            continue;
        };
        for specifier in import.specifiers.iter().flatten() {
            let theirs = match specifier {
                ImportDeclarationSpecifier::ImportSpecifier(named) => Some(named.imported.name().to_string()),
                _ => None,
            };
            // So `link` imports all of CommonJS.
            let theirs = theirs.filter(|name| !(name.starts_with("$rookery_") && name.ends_with("namespace")));
            imports.insert(
                specifier.local().name.to_string(),
                (import.source.value.display().to_string(), theirs),
            );
        }
    }
    imports
}

struct Reader<'r> {
    source: &'r Source,
    lines: Lines<'r>,
    scoping: &'r Scoping,
    arrows: &'r Arrows,
    outline: Outline,
    unit: Unit,
    body: Body,
}

/// The analysis state of the method or function that is being read.
#[derive(Default)]
struct Body {
    member: Member,
    /// Whether `this` is an object of the class.
    has_this: bool,
    is_nested: bool,
    has_awaited: bool,
    locals: BTreeMap<SymbolId, Holds>,
    /// Maps each local variable whose object is also stored in a field to the name of that field.
    aliases: BTreeMap<SymbolId, String>,
}

impl<'a> Reader<'_> {
    fn place(&self, offset: u32) -> Place {
        let (places, at) = (&self.source.for_engine().places, self.lines.position(offset));
        // An arrow function has no place of its own, and the one before it may be on another line of the file.
        let next = places.partition_point(|place| (place[0], place[1]) < at);
        let on_its_line = places.get(next).filter(|place| place[0] == at.0);
        on_its_line
            .or(places.get(next.saturating_sub(1)))
            .map_or((1, 1), |place| (place[2] + 1, place[3] + 1))
    }

    fn member(&mut self, name: &str, has_this: bool, read: impl FnOnce(&mut Self)) {
        let outer = std::mem::take(&mut self.body);
        (self.body.member.name, self.body.has_this) = (name.into(), has_this);
        read(self);
        self.unit.members.push(std::mem::replace(&mut self.body, outer).member);
    }

    fn class(&mut self, class: &Class<'a>) {
        self.unit.base = class.heritage_expression().and_then(|base| self.path(base));
        for element in &class.body.body {
            let key = element.property_key();
            if key.is_some_and(|key| key.is_private_identifier())
                && !element.r#static()
                && self.unit.private_at.is_none()
            {
                self.unit.private_at = Some(self.place(element.span().start));
            }
            let name = key.and_then(name_of).unwrap_or_default();
            if matches!(element, ClassElement::PropertyDefinition(field) if !field.r#static) {
                let place = self.place(element.span().start);
                self.unit.fields.insert(name.clone(), place);
            }
            match element {
                ClassElement::MethodDefinition(method) => {
                    self.member(&name, !method.r#static, |reader| reader.function(&method.value))
                }
                ClassElement::PropertyDefinition(field) => match &field.value {
                    Some(value) if field.r#static => self.static_field(&name, value),
                    Some(value) => self.member(CONSTRUCTOR, true, |reader| reader.field(&name, value, false)),
                    None => {}
                },
                // Static fields have become these under `useDefineForClassFields: false`.
                ClassElement::StaticBlock(block) => {
                    for statement in &block.body {
                        self.defined_save(statement);
                        if let Statement::ExpressionStatement(statement) = statement
                            && let Expression::AssignmentExpression(assignment) = &statement.expression
                            && let Some(name) = assigned_field(assignment)
                        {
                            self.static_field(name, &assignment.right);
                        }
                    }
                }
                _ => {}
            }
        }
    }

    /// Notes the class if this statement, of the top level or of a static block, calls `defineSave`.
    fn defined_save(&mut self, statement: &Statement<'a>) {
        if let Statement::ExpressionStatement(statement) = statement
            && let Expression::CallExpression(call) = &statement.expression
            && let Some(callee) = self.path(&call.callee)
            && let Some((_, theirs)) = self.outline.imports.get(&callee[0])
            && callee
                .get(1)
                .or(theirs.as_ref())
                .is_some_and(|name| name == "defineSave")
            && let Some(class) = call.arguments.first().and_then(Argument::as_expression)
        {
            // `this`, or the inner name of a class, is no variable of the top level.
            let class = self.path(class).or_else(|| Some(vec![self.unit.variable.clone()?]));
            self.outline.with_defined_save.extend(class);
        }
    }

    fn static_field(&mut self, name: &str, value: &Expression<'a>) {
        self.unit.has_manifest |= name == "manifest";
        if let ("transient", Expression::ArrayExpression(list)) = (name, value) {
            for item in &list.elements {
                if let ArrayExpressionElement::StringLiteral(field) = item {
                    self.unit.transient.push(field.value.display().to_string());
                }
            }
        }
        self.member("", false, |reader| reader.visit_expression(value));
    }

    /// Reads `this.name = value`. An arrow function that the constructor puts there counts as a method.
    fn field(&mut self, name: &str, value: &Expression<'a>, is_on_demand: bool) {
        let value = value.without_parentheses();
        let place = self.place(value.span().start);
        self.unit.fields.entry(name.into()).or_insert(place);
        match value {
            Expression::ArrowFunctionExpression(arrow) if self.body.member.name == CONSTRUCTOR => {
                self.member(name, true, |reader| reader.arrow(arrow));
            }
            _ => self.visit_expression(value),
        }
        let is_object = matches!(
            value,
            Expression::ObjectExpression(_) | Expression::ArrayExpression(_) | Expression::NewExpression(_)
        );
        let holds = self.holds(value);
        self.body.member.stored.push(Stored {
            field: name.into(),
            is_bare: !is_object,
            is_on_demand,
            holds,
        });
        self.alias(value, name);
    }

    fn parameters(&mut self, parameters: &FormalParameters<'a>) {
        for (index, parameter) in parameters.items.iter().enumerate() {
            for id in parameter.pattern.get_binding_identifiers() {
                self.body
                    .locals
                    .insert(id.symbol_id(), Holds::from([Held::Parameter(index)]));
            }
        }
    }

    fn function(&mut self, function: &Function<'a>) {
        self.parameters(&function.params);
        function.body.iter().for_each(|body| self.visit_function_body(body));
    }

    fn arrow(&mut self, arrow: &ArrowFunctionExpression<'a>) {
        self.parameters(&arrow.params);
        self.visit_arrow_function_body(&arrow.body);
        if let Some(result) = arrow.body.as_expression() {
            self.body.member.returned = self.holds(result);
        }
    }

    /// Reads a function that is nested in a member. Its `return`s and `await`s do not count for the member.
    fn nested(&mut self, has_this: bool, read: impl FnOnce(&mut Self)) {
        let body = &mut self.body;
        let outer = (body.has_this, body.is_nested, body.has_awaited);
        (body.has_this, body.is_nested) = (has_this, true);
        read(self);
        (self.body.has_this, self.body.is_nested, self.body.has_awaited) = outer;
    }

    fn path(&self, expression: &Expression<'a>) -> Option<Path> {
        match expression.without_parentheses() {
            Expression::Identifier(name) => {
                let is_ours = symbol_of(self.scoping, name).is_some_and(|symbol| is_top_level(self.scoping, symbol));
                is_ours.then(|| vec![name.name.to_string()])
            }
            Expression::StaticMemberExpression(member) => {
                let mut path = self.path(&member.object)?;
                path.push(member.property.name.to_string());
                Some(path)
            }
            _ => None,
        }
    }

    /// Returns the name of the global that an expression refers to, directly or through `globalThis.`.
    fn global<'e>(&self, expression: &'e Expression<'a>) -> Option<&'e str> {
        match expression {
            Expression::Identifier(name) if symbol_of(self.scoping, name).is_none() => Some(name.name.as_str()),
            Expression::StaticMemberExpression(member)
                if matches!(self.global(&member.object), Some("globalThis" | "self")) =>
            {
                Some(member.property.name.as_str())
            }
            _ => None,
        }
    }

    /// Returns the variable at the root of a chain of member accesses, such as `a` in `a.b.c`.
    fn local_around(&self, expression: &Expression<'a>) -> Option<SymbolId> {
        match expression.without_parentheses() {
            Expression::Identifier(name) => symbol_of(self.scoping, name),
            other => self.local_around(other.as_member_expression()?.object()),
        }
    }

    /// Returns the field of `this` through which an expression's object is reached, such as `bots` in `this.bots.get(id)`.
    fn field_around(&self, expression: &Expression<'a>) -> Option<String> {
        match expression.without_parentheses() {
            Expression::Identifier(name) => self.body.aliases.get(&symbol_of(self.scoping, name)?).cloned(),
            Expression::CallExpression(call) => {
                let method = call.callee.as_member_expression()?;
                matches!(method.static_property_name()?.as_str()?, "get" | "at" | "find")
                    .then(|| self.field_around(method.object()))?
            }
            other => {
                let member = other.as_member_expression()?;
                match member.object() {
                    Expression::ThisExpression(_) => member
                        .static_property_name()
                        .filter(|_| self.body.has_this)
                        .map(|name| name.display().to_string()),
                    object => self.field_around(object),
                }
            }
        }
    }

    /// If `value` is a local variable, records that its object is now also stored in `field`.
    fn alias(&mut self, value: &Expression<'a>, field: &str) {
        if let Expression::Identifier(name) = value {
            self.body
                .aliases
                .extend(symbol_of(self.scoping, name).map(|symbol| (symbol, field.into())));
        }
    }

    /// Records that values are stored into the object `holder`, which belongs to a field or a local variable.
    fn put(&mut self, holder: &Expression<'a>, holds: Holds) {
        if let Some(field) = self.field_around(holder) {
            self.body.member.stored.push(Stored {
                field,
                is_bare: false,
                is_on_demand: false,
                holds,
            });
        } else if let Some(local) = self.local_around(holder) {
            self.body.locals.entry(local).or_default().extend(holds);
        }
    }

    fn callee(&self, callee: &Expression<'a>) -> Option<Callee> {
        match callee {
            Expression::Super(_) => self.unit.base.clone().map(Callee::Class),
            Expression::StaticMemberExpression(method) if matches!(method.object, Expression::ThisExpression(_)) => {
                Some(Callee::Own(method.property.name.to_string()))
            }
            other => self.path(other).map(Callee::Function),
        }
    }

    fn all_hold(&mut self, arguments: &[Argument<'a>]) -> Vec<Holds> {
        let holds = |argument: &Argument<'a>| {
            argument
                .as_expression()
                .map(|value| self.holds(value))
                .unwrap_or_default()
        };
        arguments.iter().map(holds).collect()
    }

    fn result(&mut self, callee: Option<Callee>, arguments: &[Argument<'a>]) -> Holds {
        let Some(callee) = callee else {
            return Holds::new();
        };
        let arguments = self.all_hold(arguments);
        self.outline.results.push((callee, arguments));
        Holds::from([Held::Result(self.outline.results.len() - 1)])
    }

    fn holds(&mut self, value: &Expression<'a>) -> Holds {
        let value = value.without_parentheses();
        let unfit = |kind| Holds::from([Held::Unfit(self.place(value.span().start), kind)]);
        let parts: Vec<&Expression<'a>> = match value {
            _ if self.arrows.carries(value.span()) => Vec::new(),
            Expression::ArrowFunctionExpression(_) | Expression::FunctionExpression(_) => return unfit("function"),
            Expression::Identifier(name) => {
                let local = symbol_of(self.scoping, name).and_then(|symbol| self.body.locals.get(&symbol));
                return local.cloned().unwrap_or_default();
            }
            Expression::NewExpression(new) => {
                let global = self.global(&new.callee);
                let mut kinds = ["WeakMap", "WeakSet", "WeakRef", "Proxy"].into_iter();
                return match (kinds.find(|kind| global == Some(*kind)), global) {
                    (Some(kind), _) => unfit(kind),
                    (None, Some("Map" | "Set")) => self.all_hold(&new.arguments).into_iter().flatten().collect(),
                    (None, _) => self.result(self.path(&new.callee).map(Callee::Class), &new.arguments),
                };
            }
            Expression::CallExpression(call) => match (call.callee_name(), call.arguments.last()) {
                (Some("bind"), Some(Argument::ThisExpression(_))) => return unfit("function"),
                (Some("map" | "from"), Some(Argument::ArrowFunctionExpression(each))) => {
                    each.body.as_expression().into_iter().collect()
                }
                _ => return self.result(self.callee(&call.callee), &call.arguments),
            },
            Expression::ObjectExpression(object) => {
                let holds = object.properties.iter().flat_map(|property| match property {
                    ObjectPropertyKind::ObjectProperty(property) => self.holds(&property.value),
                    ObjectPropertyKind::MethodProperty(method) => {
                        Holds::from([Held::Unfit(self.place(method.value.span.start), "function")])
                    }
                    ObjectPropertyKind::SpreadProperty(spread) => self.holds(&spread.argument),
                });
                return holds.collect();
            }
            Expression::ArrayExpression(array) => array
                .elements
                .iter()
                .filter_map(ArrayExpressionElement::as_expression)
                .collect(),
            Expression::ConditionalExpression(choice) => vec![&choice.consequent, &choice.alternate],
            Expression::LogicalExpression(choice) => vec![&choice.left, &choice.right],
            _ => Vec::new(),
        };
        parts.into_iter().flat_map(|part| self.holds(part)).collect()
    }

    fn note_write(&mut self, target: &SimpleAssignmentTarget<'a>, is_count: bool) {
        if let SimpleAssignmentTarget::AssignmentTargetIdentifier(name) = target
            && symbol_of(self.scoping, name).is_some_and(|symbol| is_top_level(self.scoping, symbol))
        {
            let place = self.place(name.span.start);
            self.body.member.writes.push((place, name.name.to_string(), is_count));
        }
    }

    fn note_call_of_namespace(&mut self, callee: &Expression<'a>) {
        if let Some([variable]) = self.path(callee).as_deref()
            && let Some((_, None)) = self.outline.imports.get(variable)
        {
            let place = self.place(callee.span().start);
            self.outline.called_namespaces.push((place, variable.clone()));
        }
    }

    /// Reads one branch of an `if`. Returns whether the code after the `if` may run after an `await` by way of this branch.
    fn branch(&mut self, branch: &Statement<'a>) -> bool {
        let before = self.body.has_awaited;
        self.visit_statement(branch);
        let last = match branch {
            Statement::BlockStatement(block) => block.body.last(),
            other => Some(other),
        };
        let leaves = matches!(last, Some(Statement::ReturnStatement(_) | Statement::ThrowStatement(_)));
        std::mem::replace(&mut self.body.has_awaited, before) && !leaves
    }
}

impl<'a> Visit<'a> for Reader<'_> {
    fn visit_string_literal(&mut self, it: &StringLiteral<'a>) {
        self.body.member.knows_resuming |= it.value == "match.resumed";
    }

    fn visit_expression(&mut self, it: &Expression<'a>) {
        match self.path(it) {
            Some(path) => drop(self.body.member.mentions.insert(path)),
            None => walk::walk_expression(self, it),
        }
    }

    fn visit_class(&mut self, it: &Class<'a>) {
        self.nested(false, |reader| walk::walk_class(reader, it));
    }

    fn visit_function(&mut self, it: &Function<'a>, flags: ScopeFlags) {
        if let Some(id) = &it.id {
            let function = Held::Unfit(self.place(it.span.start), "function");
            self.body.locals.insert(id.symbol_id(), Holds::from([function]));
        }
        self.nested(false, |reader| walk::walk_function(reader, it, flags));
    }

    fn visit_arrow_function_expression(&mut self, it: &ArrowFunctionExpression<'a>) {
        self.nested(self.body.has_this, |reader| {
            walk::walk_arrow_function_expression(reader, it)
        });
    }

    fn visit_await_expression(&mut self, it: &AwaitExpression<'a>) {
        walk::walk_await_expression(self, it);
        self.body.has_awaited = true;
    }

    fn visit_if_statement(&mut self, it: &IfStatement<'a>) {
        self.visit_expression(&it.test);
        let waits = self.branch(&it.consequent) | it.alternate.as_ref().is_some_and(|other| self.branch(other));
        self.body.has_awaited |= waits;
    }

    fn visit_return_statement(&mut self, it: &ReturnStatement<'a>) {
        walk::walk_return_statement(self, it);
        if let Some(result) = it.argument.as_ref().filter(|_| !self.body.is_nested) {
            let holds = self.holds(result);
            self.body.member.returned.extend(holds);
        }
    }

    fn visit_variable_declarator(&mut self, it: &VariableDeclarator<'a>) {
        walk::walk_variable_declarator(self, it);
        if let (Some(id), Some(value)) = (it.id.get_binding_identifier(), &it.init) {
            let holds = self.holds(value);
            self.body.locals.insert(id.symbol_id(), holds);
            self.body
                .aliases
                .extend(self.field_around(value).map(|field| (id.symbol_id(), field)));
        }
    }

    fn visit_assignment_expression(&mut self, it: &AssignmentExpression<'a>) {
        if let Some(name) = assigned_field(it).filter(|_| self.body.has_this) {
            return self.field(name, &it.right, it.operator.is_logical());
        }
        walk::walk_assignment_expression(self, it);
        if let Some(target) = it.left.as_simple_assignment_target() {
            self.note_write(target, it.operator.is_arithmetic());
        }
        if let Some(member) = it.left.as_member_expression() {
            let holds = self.holds(&it.right);
            self.put(member.object(), holds);
        }
    }

    fn visit_update_expression(&mut self, it: &UpdateExpression<'a>) {
        walk::walk_update_expression(self, it);
        self.note_write(&it.argument, true);
    }

    fn visit_new_expression(&mut self, it: &NewExpression<'a>) {
        walk::walk_new_expression(self, it);
        self.note_call_of_namespace(&it.callee);
        let path = self.path(&it.callee);
        let imported = path
            .as_ref()
            .and_then(|path| self.outline.imports.get(&path[0])?.1.as_deref());
        let written = path.as_ref().and_then(|path| path.last()).map(String::as_str);
        if [self.global(&it.callee), imported, written].contains(&Some("Refusal")) {
            let place = self.place(it.span.start);
            self.body.member.refusals.push((place, self.body.has_awaited));
        }
    }

    fn visit_call_expression(&mut self, it: &CallExpression<'a>) {
        let method = it
            .callee
            .as_member_expression()
            .and_then(|method| Some((method.object(), method.static_property_name()?.as_str()?)));
        self.visit_expression(&it.callee);
        let before = self.body.has_awaited;
        let is_later = matches!(method, Some((_, "then" | "catch" | "finally")));
        self.body.has_awaited |= is_later;
        self.visit_arguments(&it.arguments);
        if is_later {
            self.body.has_awaited = before;
        }
        self.note_call_of_namespace(&it.callee);
        if let Some(timer) = ["setTimeout", "setInterval"]
            .into_iter()
            .find(|timer| self.global(&it.callee) == Some(*timer))
        {
            let place = self.place(it.span.start);
            self.body.member.timers.push((place, timer));
        }
        let callee = self.callee(&it.callee);
        self.body
            .member
            .calls
            .extend(callee.clone().map(|callee| (callee, self.body.has_awaited)));
        match (&it.callee, method) {
            (Expression::Super(_), _) => {
                let holds = self.result(callee, &it.arguments);
                self.body.member.stored.push(Stored {
                    field: String::new(),
                    is_bare: true,
                    is_on_demand: false,
                    holds,
                });
            }
            (_, Some((holder, "push" | "unshift" | "splice" | "set" | "add"))) => {
                let holds = self.all_hold(&it.arguments).into_iter().flatten().collect();
                self.put(holder, holds);
                if let (Some(field), Some(value)) = (
                    self.field_around(holder),
                    it.arguments.last().and_then(Argument::as_expression),
                ) {
                    self.alias(value, &field);
                }
            }
            (_, Some((holder, name))) if self.field_around(holder).is_some() => {
                let holds = self.result(Some(Callee::Below(name.into())), &it.arguments);
                self.put(holder, holds);
            }
            _ => {}
        }
    }
}
