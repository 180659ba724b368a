//! Looks for state that a package's file keeps in its own variables, which no save reaches: an id counter, a `WeakMap` of private data, an
//! object that others are compared with. `sdk/classes.ts` refuses to save such a package's objects unless the author allows it.

use std::collections::BTreeSet;

use oxc_ast::ast::{
    ArrowFunctionExpression, AssignmentExpression, BinaryExpression, CallExpression, Class, Expression, Function,
    IdentifierReference, Program, PropertyDefinition, SimpleAssignmentTarget, UnaryExpression, UnaryOperator,
    VariableDeclarator,
};
use oxc_ast_visit::{Visit, walk};
use oxc_semantic::{ScopeFlags, ScopeId, Scoping, SymbolId};

/// The names of methods that mutate their object.
const CHANGING: [&str; 11] = [
    "add", "clear", "delete", "fill", "pop", "push", "reverse", "set", "shift", "splice", "unshift",
];

/// Finds a variable in which a package's file keeps hidden state. Returns the offset of a use, and the variable's name.
pub(super) fn state(program: &Program<'_>, scoping: &Scoping) -> Option<(usize, String)> {
    let root = scoping.root_scope_id();
    let mut search = Search {
        scoping,
        around: vec![Some(root)],
        loading: BTreeSet::from([root]),
        plain: BTreeSet::new(),
        functions: BTreeSet::new(),
        uses: Vec::new(),
    };
    search.visit_program(program);
    let counts = |one: &&Use| {
        let mut scopes = scoping.scope_ancestors(scoping.symbol_scope_id(one.symbol));
        let home = scopes
            .find(|scope| scoping.scope_flags(*scope).is_function())
            .unwrap_or(root);
        let flags = scoping.symbol_flags(one.symbol);
        // The helpers of compilers replace themselves, and `Vector.add` changes no `Vector`.
        let is_function = flags.is_function() || flags.is_class() || search.functions.contains(&one.symbol);
        let is_harmless = match one.how {
            How::Assigned | How::Called => is_function,
            How::Compared => is_function || search.plain.contains(&one.symbol),
            How::Changed => false,
        };
        search.loading.contains(&home)
            && one.within.is_none_or(|within| !search.loading.contains(&within))
            && !is_harmless
    };
    let first = search.uses.iter().find(counts)?;
    Some((first.at as usize, scoping.symbol_name(first.symbol).into()))
}

#[derive(Clone, Copy)]
enum How {
    Assigned,
    /// A property within the variable's object is modified.
    Changed,
    /// A mutating method from [`CHANGING`] is called on the variable.
    Called,
    Compared,
}

struct Use {
    symbol: SymbolId,
    how: How,
    at: u32,
    /// The scope of the function that contains this use. `None` in the initializer of a field.
    within: Option<ScopeId>,
}

struct Search<'s> {
    scoping: &'s Scoping,
    around: Vec<Option<ScopeId>>,
    /// The scopes that count as the file's top level: the real one, immediately invoked functions, and functions that define a class.
    loading: BTreeSet<ScopeId>,
    /// The variables that are initialized with a primitive value. `functions` has those initialized with a function.
    plain: BTreeSet<SymbolId>,
    functions: BTreeSet<SymbolId>,
    uses: Vec<Use>,
}

fn scope_of(function: &Expression<'_>) -> Option<ScopeId> {
    match function.without_parentheses() {
        Expression::FunctionExpression(function) => function.scope_id.get(),
        Expression::ArrowFunctionExpression(arrow) => arrow.scope_id.get(),
        _ => None,
    }
}

/// Returns the scope of the function expression that `call` invokes, directly or through `call` or `apply`.
fn called(call: &CallExpression<'_>) -> Option<ScopeId> {
    scope_of(&call.callee).or_else(|| scope_of(call.callee.as_member_expression()?.object()))
}

fn is_function(value: &Expression<'_>) -> bool {
    match value.without_parentheses() {
        Expression::LogicalExpression(choice) => is_function(&choice.right),
        other => other.is_function() || matches!(other, Expression::ClassExpression(_)),
    }
}

impl Search<'_> {
    fn note(&mut self, name: &IdentifierReference<'_>, how: How) {
        if let Some(symbol) = name
            .reference_id
            .get()
            .and_then(|id| self.scoping.get_reference(id).symbol_id())
        {
            let (at, within) = (name.span.start, self.around.last().copied().flatten());
            self.uses.push(Use {
                symbol,
                how,
                at,
                within,
            });
        }
    }

    /// Records a mutation of `object` against the variable at its root, such as `a` in `a.b.c`.
    fn note_change(&mut self, object: &Expression<'_>) {
        match object.without_parentheses() {
            Expression::Identifier(name) => self.note(name, How::Changed),
            other => other
                .as_member_expression()
                .into_iter()
                .for_each(|member| self.note_change(member.object())),
        }
    }

    fn defines_a_class(&mut self) {
        self.loading.extend(self.around.iter().flatten());
    }

    fn within(&mut self, scope: Option<ScopeId>, visit: impl FnOnce(&mut Self)) {
        self.around.push(scope);
        visit(self);
        self.around.pop();
    }
}

impl<'a> Visit<'a> for Search<'_> {
    fn visit_function(&mut self, it: &Function<'a>, flags: ScopeFlags) {
        self.within(it.scope_id.get(), |search| walk::walk_function(search, it, flags));
    }

    fn visit_arrow_function_expression(&mut self, it: &ArrowFunctionExpression<'a>) {
        self.within(it.scope_id.get(), |search| {
            walk::walk_arrow_function_expression(search, it)
        });
    }

    fn visit_property_definition(&mut self, it: &PropertyDefinition<'a>) {
        match it.r#static {
            true => walk::walk_property_definition(self, it),
            false => self.within(None, |search| walk::walk_property_definition(search, it)),
        }
    }

    fn visit_class(&mut self, it: &Class<'a>) {
        self.defines_a_class();
        walk::walk_class(self, it);
    }

    fn visit_variable_declarator(&mut self, it: &VariableDeclarator<'a>) {
        if let (Some(symbol), Some(value)) = (
            it.id.get_binding_identifier().and_then(|id| id.symbol_id.get()),
            &it.init,
        ) {
            let is_computed = matches!(
                value,
                Expression::UnaryExpression(_) | Expression::BinaryExpression(_) | Expression::TemplateLiteral(_)
            );
            if value.is_literal() || is_computed {
                self.plain.insert(symbol);
            } else if is_function(value) {
                self.functions.insert(symbol);
            }
        }
        walk::walk_variable_declarator(self, it);
    }

    fn visit_assignment_expression(&mut self, it: &AssignmentExpression<'a>) {
        let member = it.left.as_member_expression();
        let mut members = member
            .into_iter()
            .chain(member.and_then(|member| member.object().as_member_expression()));
        if members.any(|member| member.static_property_name() == Some("prototype".into())) {
            self.defines_a_class();
        }
        walk::walk_assignment_expression(self, it);
    }

    fn visit_simple_assignment_target(&mut self, it: &SimpleAssignmentTarget<'a>) {
        match it {
            SimpleAssignmentTarget::AssignmentTargetIdentifier(name) => self.note(name, How::Assigned),
            other => other
                .as_member_expression()
                .into_iter()
                .for_each(|member| self.note_change(member.object())),
        }
        walk::walk_simple_assignment_target(self, it);
    }

    fn visit_unary_expression(&mut self, it: &UnaryExpression<'a>) {
        if let (UnaryOperator::Delete, Some(member)) = (it.operator, it.argument.as_member_expression()) {
            self.note_change(member.object());
        }
        walk::walk_unary_expression(self, it);
    }

    fn visit_binary_expression(&mut self, it: &BinaryExpression<'a>) {
        for (side, other) in [(&it.left, &it.right), (&it.right, &it.left)] {
            if let Expression::Identifier(name) = side
                && it.operator.is_equality()
                && !(other.is_literal() || other.evaluate_to_undefined())
            {
                self.note(name, How::Compared);
            }
        }
        walk::walk_binary_expression(self, it);
    }

    fn visit_call_expression(&mut self, it: &CallExpression<'a>) {
        let is_loading = self
            .around
            .last()
            .copied()
            .flatten()
            .is_some_and(|scope| self.loading.contains(&scope));
        if let Some(function) = called(it).filter(|_| is_loading) {
            // A universal module is an argument of the function that finds out where it runs.
            let arguments = it
                .arguments
                .iter()
                .filter_map(|argument| scope_of(argument.as_expression()?));
            self.loading.extend(arguments.chain([function]));
        }
        if let Some(method) = it.callee.as_member_expression()
            && method
                .static_property_name()
                .is_some_and(|name| CHANGING.iter().any(|changing| name == *changing))
        {
            match method.object() {
                Expression::Identifier(name) => self.note(name, How::Called),
                other => self.note_change(other),
            }
        }
        walk::walk_call_expression(self, it);
    }
}
