//! Finds uses of `Intl`, and calls of locale methods with a locale or options. `sdk/locale.ts` decides which of them need a warning.

use oxc_ast::ast::{
    Argument, ArrowFunctionExpression, CallExpression, Expression, Function, IdentifierReference, Program,
    TryStatement, UnaryOperator,
};
use oxc_ast_visit::{Visit, walk};
use oxc_semantic::{ScopeFlags, Scoping};
use serde_json::{Map, Value};

/// The locale methods, each with the number of arguments before its locale.
const METHODS: [(&str, usize); 6] = [
    ("localeCompare", 1),
    ("toLocaleDateString", 0),
    ("toLocaleLowerCase", 0),
    ("toLocaleString", 0),
    ("toLocaleTimeString", 0),
    ("toLocaleUpperCase", 0),
];

/// A use of `Intl` or of a locale method: its offset, and its description as a `LocaleCall` of `sdk/facts.ts`.
pub(crate) type LocaleCall = (usize, [Value; 3]);

pub(super) fn calls(program: &Program<'_>, scoping: &Scoping) -> Vec<LocaleCall> {
    let mut search = Search {
        scoping,
        is_guarded: false,
        found: Vec::new(),
    };
    if ["Intl", "localeCompare", "toLocale"]
        .iter()
        .any(|word| program.source_text.contains(word))
    {
        search.visit_program(program);
    }
    search.found
}

struct Search<'s> {
    scoping: &'s Scoping,
    /// Whether the current function, or an enclosing one, has tested that `Intl` exists or catches the error if it does not.
    is_guarded: bool,
    found: Vec<LocaleCall>,
}

impl Search<'_> {
    fn is_free(&self, name: &IdentifierReference<'_>) -> bool {
        let reference = name.reference_id.get().map(|id| self.scoping.get_reference(id));
        reference.is_none_or(|reference| reference.symbol_id().is_none())
    }

    fn is_intl(&self, expression: &Expression<'_>) -> bool {
        matches!(expression, Expression::Identifier(name) if name.name == "Intl" && self.is_free(name))
    }

    fn note_intl(&mut self, at: u32, name: String) {
        if !self.is_guarded {
            self.found
                .push((at as usize, [name.into(), false.into(), false.into()]));
        }
    }

    fn within(&mut self, is_guarded: bool, visit: impl FnOnce(&mut Self)) {
        let outer = self.is_guarded;
        self.is_guarded |= is_guarded;
        visit(self);
        self.is_guarded = outer;
    }
}

/// Returns the value of a string or boolean literal as JSON, and `null` for any other expression.
fn literal(value: &Expression<'_>) -> Value {
    match value {
        Expression::StringLiteral(text) => text.value.as_str().into(),
        Expression::TemplateLiteral(text) => text.single_quasi().map_or(Value::Null, |text| text.as_str().into()),
        Expression::BooleanLiteral(flag) => flag.value.into(),
        _ => Value::Null,
    }
}

/// Converts an argument to JSON with `read`. Returns `false` if the argument is omitted, and `null` if its value is not known.
fn argument(argument: Option<&Argument<'_>>, read: fn(&Expression<'_>) -> Option<Value>) -> Value {
    match argument.map(Argument::as_expression) {
        Some(Some(value)) if !value.evaluate_to_undefined() => read(value).unwrap_or_default(),
        Some(None) => Value::Null,
        Some(Some(_)) | None => false.into(),
    }
}

fn locale(value: &Expression<'_>) -> Option<Value> {
    match value {
        Expression::ArrayExpression(list) if list.elements.is_empty() => Some(false.into()),
        Expression::ArrayExpression(list) => list.elements[0].as_expression().map(literal),
        other => Some(literal(other)),
    }
}

fn options(value: &Expression<'_>) -> Option<Value> {
    let Expression::ObjectExpression(object) = value else {
        return None;
    };
    let properties = object.properties.iter().map(|property| {
        let property = property.as_property()?;
        Some((
            property.key.static_name()?.display().to_string(),
            literal(&property.value),
        ))
    });
    properties.collect::<Option<Map<String, Value>>>().map(Value::from)
}

impl<'a> Visit<'a> for Search<'_> {
    fn visit_expression(&mut self, it: &Expression<'a>) {
        match it {
            Expression::UnaryExpression(test)
                if test.operator == UnaryOperator::Typeof && self.is_intl(&test.argument) =>
            {
                self.is_guarded = true;
            }
            Expression::StaticMemberExpression(member) if self.is_intl(&member.object) => {
                self.note_intl(member.span.start, format!("Intl.{}", member.property.name));
            }
            Expression::Identifier(name) if self.is_intl(it) => self.note_intl(name.span.start, "Intl".into()),
            _ => walk::walk_expression(self, it),
        }
    }

    fn visit_call_expression(&mut self, it: &CallExpression<'a>) {
        if let Expression::StaticMemberExpression(member) = &it.callee
            && let Some((name, first)) = METHODS.into_iter().find(|(name, _)| member.property.name == *name)
            && it.arguments.len() > first
        {
            let (locale, options) = (
                argument(it.arguments.get(first), locale),
                argument(it.arguments.get(first + 1), options),
            );
            self.found
                .push((member.property.span.start as usize, [name.into(), locale, options]));
        }
        walk::walk_call_expression(self, it);
    }

    fn visit_function(&mut self, it: &Function<'a>, flags: ScopeFlags) {
        self.within(false, |search| walk::walk_function(search, it, flags));
    }

    fn visit_arrow_function_expression(&mut self, it: &ArrowFunctionExpression<'a>) {
        self.within(false, |search| walk::walk_arrow_function_expression(search, it));
    }

    fn visit_try_statement(&mut self, it: &TryStatement<'a>) {
        self.within(it.handler.is_some(), |search| walk::walk_try_statement(search, it));
    }
}
