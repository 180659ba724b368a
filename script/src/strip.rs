//! One file of TypeScript or JavaScript as a module of JavaScript, by oxc. Types are removed, not checked.

use std::path::Path;

use oxc_allocator::Allocator;
use oxc_ast::ast::Statement;
use oxc_codegen::{Codegen, CodegenOptions, CommentOptions};
use oxc_diagnostics::Diagnostics;
use oxc_parser::Parser;
use oxc_semantic::SemanticBuilder;
use oxc_span::SourceType;
use oxc_transformer::{TransformOptions, Transformer};

use crate::ScriptError;

/// The parser recurses without a limit of its own.
const BRACKETS_DEEP_MAX: usize = 2_000;

/// JavaScript, and where it came from.
#[derive(Debug)]
pub(crate) struct Stripped {
    pub(crate) code: String,
    /// Line and column of each token, then those in the author's file, all from 0.
    pub(crate) places: Vec<[u32; 4]>,
    /// The same as a URL for browsers.
    pub(crate) source_map: String,
}

/// One file without its types. Its imports stay as they are.
pub fn to_javascript(name: &str, text: &str) -> Result<String, ScriptError> {
    Ok(strip(name, text, |specifier| Ok(specifier.to_owned()))?.code)
}

/// `resolve` gets what each import names, and returns what it is to name instead, or why it cannot be imported.
pub(crate) fn strip(
    name: &str,
    text: &str,
    mut resolve: impl FnMut(&str) -> Result<String, String>,
) -> Result<Stripped, ScriptError> {
    let check = |diagnostics: &Diagnostics| match diagnostics.errors().next() {
        Some(error) => {
            let label = error
                .labels
                .iter()
                .max_by_key(|label| (label.primary(), label.offset()));
            let offset = label.map_or(0, |label| label.offset() as usize);
            Err(ScriptError::at(name, text, offset, &error.message))
        }
        None => Ok(()),
    };
    check_depth(name, text)?;
    let allocator = Allocator::default();
    let kind = SourceType::mjs().with_typescript(name.to_ascii_lowercase().ends_with("ts"));
    let parsed = Parser::new(&allocator, text, kind).parse();
    check(&parsed.diagnostics)?;
    let mut program = parsed.program;
    let analysed = SemanticBuilder::new_compiler()
        .with_enum_eval(true)
        .with_check_syntax_error(true)
        .build(&program);
    check(&analysed.diagnostics)?;
    let scoping = analysed.semantic.into_scoping();
    let transformer = Transformer::new(&allocator, Path::new(name), &TransformOptions::default());
    check(&transformer.build_with_scoping(scoping, &mut program).diagnostics)?;
    // Imports of types alone are gone by now.
    for statement in &mut program.body {
        let (source, attributes) = match statement {
            Statement::ImportDeclaration(import) => {
                let import = &mut **import;
                (&mut import.source, &mut import.with_clause)
            }
            Statement::ExportFromDeclaration(export) => {
                let export = &mut **export;
                (&mut export.source, &mut export.with_clause)
            }
            Statement::ExportAllDeclaration(export) => {
                let export = &mut **export;
                (&mut export.source, &mut export.with_clause)
            }
            _ => continue,
        };
        let resolved =
            resolve(&source.value).map_err(|why| ScriptError::at(name, text, source.span.start as usize, why))?;
        (source.value, source.raw) = (allocator.alloc_str(&resolved).into(), None);
        // A file of JSON has become a module like any other.
        *attributes = None;
    }
    let options = CodegenOptions {
        comments: CommentOptions::disabled(),
        source_map_path: Some(name.into()),
        ..CodegenOptions::default()
    };
    let written = Codegen::new().with_options(options).build(&program);
    let map = written.map.expect("it was asked for");
    let places = map
        .get_tokens()
        .map(|at| [at.get_dst_line(), at.get_dst_col(), at.get_src_line(), at.get_src_col()]);
    Ok(Stripped {
        code: written.code,
        places: places.collect(),
        source_map: map.to_data_url(),
    })
}

fn check_depth(name: &str, text: &str) -> Result<(), ScriptError> {
    let mut depth = 0_usize;
    for (offset, byte) in text.bytes().enumerate() {
        match byte {
            b'(' | b'[' | b'{' => depth += 1,
            b')' | b']' | b'}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        if depth > BRACKETS_DEEP_MAX {
            let message = format!("more than {BRACKETS_DEEP_MAX} brackets are open");
            return Err(ScriptError::at(name, text, offset, message));
        }
    }
    Ok(())
}
