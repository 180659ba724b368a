//! Prepares a script at build time so that its matches can be saved and loaded by the next version. It names the top-level values of the
//! author's files (`constants`), rewrites the functions that can be recreated (`arrows`), finds Rapier (`rapier`), and warns about what
//! would be lost or refused (`outline`, `warnings`).
//!
//! It works on linked code, and keeps all line numbers unchanged.

mod arrows;
mod constants;
mod outline;
pub(crate) mod rapier;
mod warnings;

use oxc_allocator::Allocator;
use oxc_ast::ast::{
    Class, Declaration, ExportDefaultDeclarationKind, Expression, Function, IdentifierReference, Program, PropertyKey,
    Statement,
};
use oxc_parser::Parser;
use oxc_semantic::{Scoping, SemanticBuilder, SymbolId};
use oxc_span::SourceType;

use self::arrows::Arrows;
use self::outline::Outline;
use crate::ScriptError;
use crate::files::is_installed;
use crate::graph::with_deep_stack;
use crate::link::Linked;
use crate::strip::Format;

/// Rewrites each of the author's ES modules so that a match can be saved. Returns the warnings for the match in the file `script`.
pub(crate) fn prepare(modules: &mut Vec<Linked>, script: Option<&str>) -> Result<Vec<String>, ScriptError> {
    rapier::adapt(modules);
    with_deep_stack(|| {
        let mut outlines = Vec::new();
        for module in modules {
            let source = module
                .source
                .clone()
                .filter(|source| source.stripped.format == Format::Module);
            let Some(source) = source.filter(|_| !is_installed(&module.name)) else {
                continue;
            };
            let (allocator, code) = (Allocator::default(), std::mem::take(&mut module.code));
            let program = Parser::new(&allocator, &code, SourceType::mjs()).parse().program;
            let scoping = SemanticBuilder::new().build(&program).semantic.into_scoping();
            let declared = top_level(&program);
            let arrows = Arrows::find(&declared, &scoping);
            let outline = Outline::of(&source, &program, &declared, &scoping, &arrows);
            (module.code, module.moved) = arrows.rewrite(&code, &source.for_engine().places);
            module.code += &constants::declaration(&outline, &scoping, arrows.makers());
            outlines.push(outline);
        }
        Ok(script.map(|script| warnings::of(&outlines, script)).unwrap_or_default())
    })
}

/// A declaration at the top level of a module.
struct Declared<'p, 'a> {
    /// The name of the declared variable. `None` for an anonymous default export.
    variable: Option<&'p str>,
    is_default: bool,
    value: Value<'p, 'a>,
}

#[derive(Clone, Copy)]
enum Value<'p, 'a> {
    Class(&'p Class<'a>),
    Function(&'p Function<'a>),
    Other(&'p Expression<'a>),
}

impl<'p, 'a> Value<'p, 'a> {
    fn of(expression: &'p Expression<'a>) -> Self {
        match expression.without_parentheses() {
            Expression::ClassExpression(class) => Self::Class(class),
            Expression::FunctionExpression(function) => Self::Function(function),
            other => Self::Other(other),
        }
    }
}

fn top_level<'p, 'a>(program: &'p Program<'a>) -> Vec<Declared<'p, 'a>> {
    let mut found = Vec::new();
    for statement in &program.body {
        let is_default = matches!(statement, Statement::ExportDefaultDeclaration(_));
        let mut add = |variable: Option<&'p str>, value| {
            found.push(Declared {
                variable,
                is_default,
                value,
            })
        };
        let class = |class: &'p Class<'a>| class.id.as_ref().map(|id| id.name.as_str());
        let function = |function: &'p Function<'a>| function.id.as_ref().map(|id| id.name.as_str());
        let declaration = match statement {
            Statement::ExportDeclaration(export) => Some(&export.declaration),
            Statement::ExportDefaultDeclaration(export) => {
                match &export.declaration {
                    ExportDefaultDeclarationKind::ClassDeclaration(it) => add(class(it), Value::Class(it)),
                    ExportDefaultDeclarationKind::FunctionDeclaration(it) => add(function(it), Value::Function(it)),
                    other => other
                        .as_expression()
                        .into_iter()
                        .for_each(|it| add(None, Value::of(it))),
                }
                None
            }
            other => other.as_declaration(),
        };
        match declaration {
            Some(Declaration::ClassDeclaration(it)) => add(class(it), Value::Class(it)),
            Some(Declaration::FunctionDeclaration(it)) => add(function(it), Value::Function(it)),
            Some(Declaration::VariableDeclaration(variables)) => {
                for one in &variables.declarations {
                    if let (Some(id), Some(value)) = (one.id.get_binding_identifier(), &one.init) {
                        add(Some(id.name.as_str()), Value::of(value));
                    }
                }
            }
            _ => {}
        }
    }
    found
}

/// The name of a member, also of a private one. None if it is computed.
fn name_of(key: &PropertyKey<'_>) -> Option<String> {
    Some(key.name()?.display().to_string())
}

/// Resolves an identifier to the symbol that it refers to. `None` for a global.
fn symbol_of(scoping: &Scoping, name: &IdentifierReference<'_>) -> Option<SymbolId> {
    scoping.get_reference(name.reference_id.get()?).symbol_id()
}

fn is_top_level(scoping: &Scoping, symbol: SymbolId) -> bool {
    scoping.symbol_scope_id(symbol) == scoping.root_scope_id()
}

/// Linked code, and the offset of each of its lines.
struct Lines<'c> {
    code: &'c str,
    starts: Vec<usize>,
}

impl<'c> Lines<'c> {
    fn of(code: &'c str) -> Self {
        let later = code.match_indices('\n').map(|(at, _)| at + 1);
        Self {
            code,
            starts: [0].into_iter().chain(later).collect(),
        }
    }

    /// Converts a byte offset to a line and a UTF-16 column, both counted from 0 as in a source's position table.
    fn position(&self, offset: u32) -> (u32, u32) {
        let line = self.starts.partition_point(|start| *start <= offset as usize) - 1;
        let column = self.code[self.starts[line]..offset as usize].encode_utf16().count();
        (line as u32, column as u32)
    }
}
