//! Rewrites the functions of a class that capture nothing but `this` and top-level variables, so that `sdk/arrows.ts` can recreate them for
//! a loaded object without running its constructor.
//!
//! An arrow function that is put into a field moves to the end of the module, into a maker function that creates it for a given `this`. The
//! maker is named after the class and the field, so the next version can find it.

use std::collections::{BTreeMap, BTreeSet};

use oxc_ast::ast::{
    AssignmentExpression, AssignmentTarget, CallExpression, Class, ClassElement, Expression, Function,
    IdentifierReference, MethodDefinitionKind, NewTarget, PrivateIdentifier, Statement, Super,
};
use oxc_ast_visit::{Visit, walk};
use oxc_semantic::{ScopeFlags, Scoping};
use oxc_span::Span;

use super::{Declared, Lines, Value, is_top_level, name_of, symbol_of};
use crate::files::quoted;

/// The import that is appended to a rewritten module. The alias `$rkb` makes `$rkb(this.m,this)` exactly as long as `this.m.bind(this)`, so
/// the columns after such a call stay correct.
const IMPORTS: &str = "\nimport { arrow as $rookery_arrow, bound as $rkb, declareFields as $rookery_fields } from \"rookery:arrows.ts\";\n";

/// The arrow functions and `bind` calls that are rewritten in one module.
#[derive(Default)]
pub(super) struct Arrows {
    moved: Vec<Arrow>,
    /// The span of each `this.method.bind(this)`, with the span of its `this.method`.
    bound: Vec<(Span, Span)>,
    /// The start and end offsets of all rewritten arrow functions and `bind` calls.
    spans: BTreeSet<(u32, u32)>,
}

struct Arrow {
    span: Span,
    key: String,
    /// The name by which the next version finds the function: `Bot.think`, or `Bot.think in attack` if the method `attack` assigns it.
    name: String,
    /// The name of the class's variable, if every object of the class gets this function.
    always_in: Option<String>,
}

impl Arrows {
    pub(super) fn find(declared: &[Declared<'_, '_>], scoping: &Scoping) -> Self {
        let mut found = Self::default();
        for one in declared {
            if let Value::Class(class) = one.value {
                let mut search = Search {
                    scoping,
                    variable: one.variable,
                    method: None,
                    found: &mut found,
                };
                search.class(class);
            }
        }
        // The next version could not tell which of several is meant.
        let mut counts = BTreeMap::<String, usize>::new();
        for arrow in &found.moved {
            *counts.entry(arrow.name.clone()).or_default() += 1;
        }
        found.moved.retain(|arrow| counts[&arrow.name] == 1);
        let spans = found
            .moved
            .iter()
            .map(|arrow| arrow.span)
            .chain(found.bound.iter().map(|(call, _)| *call));
        found.spans = spans.map(|span| (span.start, span.end)).collect();
        found
    }

    /// Whether the function that this expression makes can be saved.
    pub(super) fn carries(&self, span: Span) -> bool {
        self.spans.contains(&(span.start, span.end))
    }

    /// Returns JavaScript object properties that map each moved arrow function's name to the function that creates it.
    pub(super) fn makers(&self) -> Vec<String> {
        let property = |(index, arrow): (usize, &Arrow)| format!("{}: $rookery_maker{index}", quoted(&arrow.name));
        self.moved.iter().enumerate().map(property).collect()
    }

    /// Rewrites the module. Returns the new code, and the source positions of the lines that were appended to it.
    pub(super) fn rewrite(&self, code: &str, places: &[[u32; 4]]) -> (String, Vec<[u32; 4]>) {
        let arrows = self.moved.iter().enumerate().map(|(index, arrow)| {
            let lines = "\n".repeat(arrow.span.source_text(code).matches('\n').count());
            (
                arrow.span,
                format!("$rookery_arrow($rookery_maker{index}, this{lines})"),
            )
        });
        let calls = self
            .bound
            .iter()
            .map(|(call, method)| (*call, format!("$rkb({},this)", method.source_text(code))));
        let edits: BTreeMap<u32, (u32, String)> = arrows
            .chain(calls)
            .map(|(span, text)| (span.start, (span.end, text)))
            .collect();
        let (mut new, mut moved, mut copied) = (String::new(), Vec::new(), 0);
        for (start, (end, text)) in &edits {
            new += &code[copied..*start as usize];
            new += text;
            copied = *end as usize;
        }
        new += &code[copied..];
        if !edits.is_empty() {
            new += IMPORTS;
        }
        let (lines, mut fields) = (Lines::of(code), BTreeMap::<&str, String>::new());
        let (mut line_count, mut counted) = (0, 0);
        for (index, arrow) in self.moved.iter().enumerate() {
            let ((first, column), (last, _)) = (lines.position(arrow.span.start), lines.position(arrow.span.end));
            // As a property it gets its name.
            let key = quoted(&arrow.key);
            new += &format!("function $rookery_maker{index}() {{ return {{ {key}:\n");
            line_count += new[std::mem::replace(&mut counted, new.len())..].matches('\n').count() as u32;
            let (shift, from) = (line_count - first, places.partition_point(|place| place[0] < first));
            let own = places[from..].iter().take_while(|place| place[0] <= last);
            moved.extend(own.map(|&[line, column, own_line, own_column]| [line + shift, column, own_line, own_column]));
            let indent = " ".repeat(column as usize);
            new += &format!("{indent}{} }}[{key}]; }}\n", arrow.span.source_text(code));
            if let Some(class) = &arrow.always_in {
                *fields.entry(class).or_default() += &format!("{key}: $rookery_maker{index}, ");
            }
        }
        for (class, makers) in fields {
            new += &format!("$rookery_fields({class}, {{ {makers}}});\n");
        }
        (new, moved)
    }
}

/// The `key` of `this.key = …`.
pub(super) fn assigned_field<'e>(assignment: &'e AssignmentExpression<'_>) -> Option<&'e str> {
    match &assignment.left {
        AssignmentTarget::StaticMemberExpression(member) if matches!(member.object, Expression::ThisExpression(_)) => {
            Some(member.property.name.as_str())
        }
        _ => None,
    }
}

/// A visitor that finds the arrow functions and `bind` calls to rewrite, in those parts of a class where `this` is an instance.
struct Search<'s> {
    scoping: &'s Scoping,
    variable: Option<&'s str>,
    /// The name of the method being visited. `None` in the constructor and in field initializers.
    method: Option<String>,
    found: &'s mut Arrows,
}

impl Search<'_> {
    fn class(&mut self, class: &Class<'_>) {
        for element in class.body.body.iter().filter(|element| !element.r#static()) {
            self.method = None;
            match element {
                ClassElement::PropertyDefinition(field) => {
                    if let Some(value) = &field.value
                        && !field
                            .key
                            .static_name()
                            .is_some_and(|key| self.takes(&key.display().to_string(), value, true))
                    {
                        self.visit_expression(value);
                    }
                }
                ClassElement::MethodDefinition(method) => {
                    let is_constructor = method.kind == MethodDefinitionKind::Constructor;
                    self.method = (!is_constructor).then(|| name_of(&method.key).unwrap_or_default());
                    for statement in method.value.body.iter().flat_map(|body| &body.statements) {
                        if let Statement::ExpressionStatement(statement) = statement
                            && let Expression::AssignmentExpression(assignment) = &statement.expression
                            && let Some(key) = assigned_field(assignment).filter(|_| assignment.operator.is_assign())
                            && self.takes(key, &assignment.right, is_constructor)
                        {
                            continue;
                        }
                        self.visit_statement(statement);
                    }
                }
                _ => {}
            }
        }
    }

    /// Records the value assigned to the field `key` if it is an arrow function that can be moved to the top level. Returns whether it is.
    fn takes(&mut self, key: &str, value: &Expression<'_>, is_always: bool) -> bool {
        let Expression::ArrowFunctionExpression(arrow) = value.without_parentheses() else {
            return false;
        };
        let mut captures = Captures {
            scoping: self.scoping,
            within: arrow.span,
            has_any: key == "__proto__",
        };
        captures.visit_arrow_function_expression(arrow);
        if !captures.has_any {
            let method = self.method.as_ref().map(|method| format!(" in {method}"));
            self.found.moved.push(Arrow {
                span: arrow.span,
                key: key.into(),
                name: format!(
                    "{}.{key}{}",
                    self.variable.unwrap_or("default"),
                    method.unwrap_or_default()
                ),
                always_in: self.variable.filter(|_| is_always).map(str::to_owned),
            });
        }
        !captures.has_any
    }
}

impl<'a> Visit<'a> for Search<'_> {
    fn visit_function(&mut self, _: &Function<'a>, _: ScopeFlags) {}

    fn visit_class(&mut self, _: &Class<'a>) {}

    fn visit_assignment_expression(&mut self, it: &AssignmentExpression<'a>) {
        if !assigned_field(it).is_some_and(|key| self.takes(key, &it.right, false)) {
            walk::walk_assignment_expression(self, it);
        }
    }

    fn visit_call_expression(&mut self, it: &CallExpression<'a>) {
        if let (Expression::StaticMemberExpression(bind), [owner]) = (&it.callee, it.arguments.as_slice())
            && let Expression::StaticMemberExpression(method) = &bind.object
            && bind.property.name == "bind"
            && !(it.optional || bind.optional || method.optional)
            && matches!(method.object, Expression::ThisExpression(_))
            && matches!(owner.as_expression(), Some(Expression::ThisExpression(_)))
        {
            self.found.bound.push((it.span, method.span));
        } else {
            walk::walk_call_expression(self, it);
        }
    }
}

/// A visitor that checks if an arrow function uses anything that would break at the top level, such as an outer local or `super`.
struct Captures<'s> {
    scoping: &'s Scoping,
    within: Span,
    has_any: bool,
}

impl<'a> Visit<'a> for Captures<'_> {
    fn visit_identifier_reference(&mut self, it: &IdentifierReference<'a>) {
        self.has_any |= match symbol_of(self.scoping, it) {
            Some(symbol) => {
                !is_top_level(self.scoping, symbol) && !self.within.contains_inclusive(self.scoping.symbol_span(symbol))
            }
            None => it.name == "arguments" || it.name == "eval",
        };
    }

    fn visit_super(&mut self, _: &Super) {
        self.has_any = true;
    }

    fn visit_new_target(&mut self, _: &NewTarget) {
        self.has_any = true;
    }

    fn visit_private_identifier(&mut self, _: &PrivateIdentifier<'a>) {
        self.has_any = true;
    }
}
