//! Our own two passes over a module's syntax tree. The first refuses syntax that the engine cannot run. The second does a bundler's work,
//! such as finding `require` calls and replacing `process.env.NODE_ENV`.

use std::collections::{BTreeMap, BTreeSet};

use oxc_allocator::Allocator;
use oxc_ast::ast::{
    AccessorProperty, Argument, ArrowFunctionExpression, AssignmentExpression, AssignmentTargetPropertyIdentifier,
    BinaryOperator, CallExpression, Class, ConditionalExpression, Decorator, Expression, Function, IdentifierReference,
    IfStatement, LogicalExpression, LogicalOperator, MemberExpression, NewExpression, ObjectPropertyKind, Program,
    ReturnStatement, Statement, UnaryExpression, UnaryOperator, WithStatement,
};
use oxc_ast::builder::AstBuilder;
use oxc_ast_visit::{Visit, VisitMut, walk, walk_mut};
use oxc_semantic::{ScopeFlags, Scoping};
use oxc_span::GetSpan;

use super::Fault;
use super::imports::{How, Import};
use super::namespaces::Members;
use crate::data_type::DataType;
use crate::urls::{self, FileUrl};

/// Refuses syntax that oxc would let through, and that the engine would then reject without naming a line of the author's file.
pub(super) fn refuse_unsupported(program: &Program<'_>) -> Result<(), Fault> {
    let mut refusals = Refusals(None);
    refusals.visit_program(program);
    refusals.0.map_or(Ok(()), |(at, why)| Err((at as usize, why.into())))
}

struct Refusals(Option<(u32, &'static str)>);

impl<'a> Visit<'a> for Refusals {
    fn visit_class(&mut self, it: &Class<'a>) {
        if !it.declare {
            walk::walk_class(self, it);
        }
    }

    fn visit_decorator(&mut self, it: &Decorator<'a>) {
        let why = "decorators are not supported, with or without `experimentalDecorators`; call the function yourself, or compile this file with `tsc` first";
        self.0.get_or_insert((it.span.start, why));
    }

    fn visit_accessor_property(&mut self, it: &AccessorProperty<'a>) {
        if !it.r#type.is_abstract() {
            let why = "`accessor` is not supported; write a field, or `get` and `set`";
            self.0.get_or_insert((it.span.start, why));
        }
    }

    fn visit_with_statement(&mut self, it: &WithStatement<'a>) {
        self.0
            .get_or_insert((it.span.start, "`with` is not allowed: all code runs in strict mode"));
    }
}

/// The results of `Scan`: the imports, file URLs, globals and CommonJS exports of a module.
#[derive(Default)]
pub(super) struct Found {
    /// The `require` and `import()` calls whose specifier is a literal.
    pub(super) imports: Vec<Import>,
    pub(super) urls: Vec<FileUrl>,
    /// Names that nothing in the file declares, with the offset of their first use.
    pub(super) globals: BTreeMap<String, usize>,
    /// The globals that the file tests with `typeof`.
    pub(super) tested: BTreeSet<String>,
    /// The names that are visibly assigned to CommonJS's `exports`.
    pub(super) assigned: BTreeSet<String>,
    /// The offset of a `return` outside of all functions.
    pub(super) returns_at: Option<usize>,
}

/// The pass that does a bundler's work on a type-stripped program: it finds imports and globals, and replaces `process.env.NODE_ENV`.
pub(super) struct Scan<'a, 's> {
    pub(super) allocator: &'a Allocator,
    pub(super) ast: AstBuilder<'a>,
    pub(super) scoping: &'s Scoping,
    pub(super) members: &'s Members,
    /// The value of `process.env.NODE_ENV`.
    pub(super) environment: &'static str,
    pub(super) is_installed: bool,
    pub(super) found: Found,
    /// How many functions enclose the current position. `conditions` counts the enclosing functions, branches and `try`s.
    pub(super) functions: usize,
    pub(super) conditions: usize,
}

/// Evaluates a comparison of two string literals, such as `process.env.NODE_ENV === "production"` after substitution. Otherwise `None`.
fn constant(test: &Expression<'_>) -> Option<bool> {
    let Expression::BinaryExpression(test) = test.without_parentheses() else {
        return None;
    };
    let (Expression::StringLiteral(left), Expression::StringLiteral(right)) = (&test.left, &test.right) else {
        return None;
    };
    match test.operator {
        BinaryOperator::Equality | BinaryOperator::StrictEquality => Some(left.value == right.value),
        BinaryOperator::Inequality | BinaryOperator::StrictInequality => Some(left.value != right.value),
        _ => None,
    }
}

/// The text of a string, or of a template without substitutions.
fn literal(expression: &Expression<'_>) -> Option<String> {
    match expression {
        Expression::StringLiteral(text) => Some(text.value.display().to_string()),
        Expression::TemplateLiteral(template) => Some(template.single_quasi()?.display().to_string()),
        _ => None,
    }
}

fn import_of(specifier: &Expression<'_>, how: How, options: Option<&Expression<'_>>) -> Option<Import> {
    let attributes = options.and_then(|options| property(options, "with").or(property(options, "assert")));
    Some(Import {
        specifier: literal(specifier)?,
        at: specifier.span().start as usize,
        how,
        data_type: attributes.and_then(|attributes| DataType::named(&literal(property(attributes, "type")?)?)),
    })
}

/// The value of a key in an object literal.
fn property<'e, 'a>(object: &'e Expression<'a>, key: &str) -> Option<&'e Expression<'a>> {
    let Expression::ObjectExpression(object) = object.without_parentheses() else {
        return None;
    };
    let mut properties = object.properties.iter().filter_map(|one| one.as_property());
    Some(&properties.find(|one| one.key.is_specific_static_name(key))?.value)
}

impl Scan<'_, '_> {
    fn is_free(&self, name: &IdentifierReference<'_>) -> bool {
        let symbol = name
            .reference_id
            .get()
            .and_then(|id| self.scoping.get_reference(id).symbol_id());
        symbol.is_none_or(|symbol| self.scoping.symbol_flags(symbol).is_ambient())
    }

    /// Whether the expression is the global `path[0]` followed by the other names as properties, such as `process.env`.
    fn is_path(&self, expression: &Expression<'_>, path: &[&str]) -> bool {
        match (expression.without_parentheses(), path) {
            (Expression::Identifier(name), [global]) => name.name == *global && self.is_free(name),
            (Expression::ChainExpression(chain), _) => {
                let member = chain.expression.as_member_expression();
                member.is_some_and(|member| self.is_member(member, path))
            }
            (other, _) => other
                .as_member_expression()
                .is_some_and(|member| self.is_member(member, path)),
        }
    }

    fn is_member(&self, member: &MemberExpression<'_>, path: &[&str]) -> bool {
        path.split_last().is_some_and(|(last, object)| {
            member.static_property_name() == Some((*last).into()) && self.is_path(member.object(), object)
        })
    }

    fn is_exports(&self, expression: &Expression<'_>) -> bool {
        self.is_path(expression, &["exports"]) || self.is_path(expression, &["module", "exports"])
    }

    /// Visits code that always runs (`Some(true)`) or may run (`None`). Dead code (`Some(false)`) is skipped, so it imports nothing.
    fn branch(&mut self, runs: Option<bool>, visit: impl FnOnce(&mut Self)) {
        match runs {
            Some(true) => visit(self),
            Some(false) => {}
            None => {
                self.conditions += 1;
                visit(self);
                self.conditions -= 1;
            }
        }
    }
}

// The printer writes a name as it is. So a name such as `S.n` or `f()` stands for that expression, and binds as tightly.
impl<'a> VisitMut<'a> for Scan<'a, '_> {
    fn visit_expression(&mut self, it: &mut Expression<'a>) {
        let (span, ast) = (it.span(), &self.ast);
        if self.is_path(it, &["process", "env", "NODE_ENV"]) {
            *it = Expression::new_string_literal(span, self.environment, None, ast);
        } else if self.is_path(it, &["process", "env"]) {
            let all = format!("({{ NODE_ENV: \"{}\" }})", self.environment);
            *it = Expression::new_identifier(span, self.allocator.alloc_str(&all), ast);
        } else if self.is_installed && self.is_path(it, &["global"]) {
            *it = Expression::new_identifier(span, "globalThis", ast);
        } else if let Expression::ImportExpression(import) = it
            && let function = format!("$rookery_import{}", self.found.imports.len())
            && let Some(import) = import_of(&import.source, How::Later(function.clone()), import.options.as_ref())
        {
            self.found.imports.push(import);
            *it = Expression::new_identifier(span, self.allocator.alloc_str(&format!("{function}()")), ast);
        } else {
            walk_mut::walk_expression(self, it);
        }
    }

    fn visit_new_expression(&mut self, it: &mut NewExpression<'a>) {
        walk_mut::walk_new_expression(self, it);
        if self.is_path(&it.callee, &["URL"])
            && let [address, Argument::StaticMemberExpression(base)] = &mut it.arguments[..]
            && matches!(base.object.without_parentheses(), Expression::ImportMeta(_))
            && base.property.name == "url"
            && let Some(address) = address.as_expression_mut()
            && let Some(url) = literal(address).and_then(|text| FileUrl::new(text, address.span().start as usize))
        {
            let call = self
                .allocator
                .alloc_str(&format!("{}({})", urls::FUNCTION, self.found.urls.len()));
            *address = Expression::new_identifier(address.span(), call, &self.ast);
            self.found.urls.push(url);
        }
    }

    fn visit_identifier_reference(&mut self, it: &mut IdentifierReference<'a>) {
        if let Some(namespace) = self.members.get(&it.span.start) {
            it.name = self.allocator.alloc_str(&format!("{namespace}.{}", it.name)).into();
        } else if self.is_free(it) && !self.found.globals.contains_key(it.name.as_str()) {
            self.found.globals.insert(it.name.to_string(), it.span.start as usize);
        }
    }

    fn visit_assignment_target_property_identifier(&mut self, it: &mut AssignmentTargetPropertyIdentifier<'a>) {
        let key = it.binding.name;
        walk_mut::walk_assignment_target_property_identifier(self, it);
        if it.binding.name != key {
            it.binding.name = self.allocator.alloc_str(&format!("{key}: {}", it.binding.name)).into();
        }
    }

    fn visit_unary_expression(&mut self, it: &mut UnaryExpression<'a>) {
        if let (UnaryOperator::Typeof, Expression::Identifier(name)) = (it.operator, it.argument.without_parentheses())
            && self.is_free(name)
        {
            self.found.tested.insert(name.name.to_string());
        }
        walk_mut::walk_unary_expression(self, it);
    }

    fn visit_call_expression(&mut self, it: &mut CallExpression<'a>) {
        match it.arguments.as_slice() {
            [specifier] if self.is_path(&it.callee, &["require"]) => {
                let how = if self.conditions == 0 {
                    How::Require
                } else {
                    How::RequirePerhaps
                };
                let import = specifier
                    .as_expression()
                    .and_then(|specifier| import_of(specifier, how, None));
                self.found.imports.extend(import);
            }
            [object, Argument::StringLiteral(name), _]
                if self.is_path(&it.callee, &["Object", "defineProperty"])
                    && object.as_expression().is_some_and(|object| self.is_exports(object)) =>
            {
                self.found.assigned.insert(name.value.display().to_string());
            }
            _ => {}
        }
        walk_mut::walk_call_expression(self, it);
    }

    fn visit_assignment_expression(&mut self, it: &mut AssignmentExpression<'a>) {
        match (it.left.as_member_expression(), &it.right) {
            (Some(member), _) if self.is_exports(member.object()) => {
                self.found
                    .assigned
                    .extend(member.static_property_name().map(|name| name.display().to_string()));
            }
            (Some(member), Expression::ObjectExpression(object)) if self.is_member(member, &["module", "exports"]) => {
                let keys = object.properties.iter().filter_map(|one| match one {
                    ObjectPropertyKind::ObjectProperty(property) => property.key.static_name(),
                    ObjectPropertyKind::MethodProperty(method) => method.key.static_name(),
                    ObjectPropertyKind::SpreadProperty(_) => None,
                });
                self.found.assigned.extend(keys.map(|key| key.display().to_string()));
            }
            _ => {}
        }
        walk_mut::walk_assignment_expression(self, it);
    }

    fn visit_if_statement(&mut self, it: &mut IfStatement<'a>) {
        self.visit_expression(&mut it.test);
        let holds = constant(&it.test);
        self.branch(holds, |scan| scan.visit_statement(&mut it.consequent));
        if let Some(other) = &mut it.alternate {
            self.branch(holds.map(|holds| !holds), |scan| scan.visit_statement(other));
        }
    }

    fn visit_conditional_expression(&mut self, it: &mut ConditionalExpression<'a>) {
        self.visit_expression(&mut it.test);
        let holds = constant(&it.test);
        self.branch(holds, |scan| scan.visit_expression(&mut it.consequent));
        self.branch(holds.map(|holds| !holds), |scan| {
            scan.visit_expression(&mut it.alternate)
        });
    }

    fn visit_logical_expression(&mut self, it: &mut LogicalExpression<'a>) {
        self.visit_expression(&mut it.left);
        let runs = constant(&it.left).filter(|_| it.operator == LogicalOperator::And);
        self.branch(runs, |scan| scan.visit_expression(&mut it.right));
    }

    fn visit_statement(&mut self, it: &mut Statement<'a>) {
        let is_plain = !matches!(it, Statement::TryStatement(_) | Statement::SwitchStatement(_));
        self.branch(is_plain.then_some(true), |scan| walk_mut::walk_statement(scan, it));
    }

    fn visit_function(&mut self, it: &mut Function<'a>, flags: ScopeFlags) {
        self.functions += 1;
        self.branch(None, |scan| walk_mut::walk_function(scan, it, flags));
        self.functions -= 1;
    }

    fn visit_arrow_function_expression(&mut self, it: &mut ArrowFunctionExpression<'a>) {
        self.functions += 1;
        self.branch(None, |scan| walk_mut::walk_arrow_function_expression(scan, it));
        self.functions -= 1;
    }

    fn visit_return_statement(&mut self, it: &mut ReturnStatement<'a>) {
        walk_mut::walk_return_statement(self, it);
        if self.functions == 0 {
            self.found.returns_at.get_or_insert(it.span.start as usize);
            // All that follows may be skipped.
            self.conditions += 1;
        }
    }
}
