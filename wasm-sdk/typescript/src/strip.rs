//! Compiles one TypeScript or JavaScript file to plain JavaScript, using oxc. Types are removed, not checked.
//!
//! Invariant: the result depends on the file and its options alone, and not on what it imports, so it can be kept from one build to the
//! next.

mod depth;
mod hidden;
mod imports;
mod locale;
mod namespaces;
mod scan;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use oxc_allocator::Allocator;
use oxc_ast::ast::Statement;
use oxc_ast::builder::AstBuilder;
use oxc_ast_visit::VisitMut;
use oxc_codegen::{Codegen, CodegenOptions, CommentOptions};
use oxc_diagnostics::OxcDiagnostic;
use oxc_parser::{ParseOptions, Parser};
use oxc_semantic::SemanticBuilder;
use oxc_span::SourceType;
use oxc_transformer::{TransformOptions, Transformer};

pub(crate) use self::imports::{Binding, Dropped, How, Import};
use self::locale::LocaleCall;
use self::scan::{Found, Scan};
use crate::ScriptError;
use crate::files::{has_extension, is_installed};
use crate::urls::FileUrl;

/// The warnings of oxc's transformer that are ignored, because this crate handles those constructs itself, in `namespaces` or as CommonJS.
/// Any other warning is an error.
const MENDED: [&str; 3] = [
    "Namespaces exporting non-const",
    "Import assignment",
    "Export assignment",
];

/// An offset in the file, and what is wrong there.
type Fault = (usize, String);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    Module,
    CommonJs,
    /// A UMD file of the author's: it tests whether it runs as CommonJS, and sets a global if not.
    Universal,
    /// JSON, text or bytes. Its code declares the constant `value`.
    Data,
}

/// How the fields of a TypeScript class are compiled, depending on `useDefineForClassFields`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum ClassFields {
    /// They become standard JavaScript class fields.
    #[default]
    Defined,
    /// Fields become assignments in the constructor, after its parameter properties. One without an initial value only declares a type.
    Assigned,
}

/// One file compiled to JavaScript, with its import statements taken out, its position table, and what was found in it.
#[derive(Debug)]
pub(crate) struct Stripped {
    pub(crate) code: String,
    pub(crate) format: Format,
    pub(crate) imports: Vec<Import>,
    pub(crate) urls: Vec<FileUrl>,
    /// The names that the module exports, except through `export *`. For CommonJS, only those that can be seen without running it.
    pub(crate) exports: BTreeSet<String>,
    /// The globals that the file uses without testing whether they exist, each with the offset of a use.
    pub(crate) globals: BTreeMap<String, usize>,
    /// The `import` statements that were removed along with the types, although they are not written as `import type`.
    pub(crate) dropped: Vec<Dropped>,
    pub(crate) locale_calls: Vec<LocaleCall>,
    /// For a package's file that keeps state in a variable of its own: the offset of a use, and the variable's name.
    pub(crate) hidden: Option<(usize, String)>,
    /// The file's greatest nesting depth, and the offset at which it occurs.
    pub(crate) deepest: (usize, usize),
    /// The position table. For each token, its line and column in `code`, then those in the source file, all counted from 0.
    pub(crate) places: Vec<[u32; 4]>,
}

impl Stripped {
    pub(crate) fn of_data(code: String, exports: BTreeSet<String>) -> Self {
        Self {
            code,
            format: Format::Data,
            imports: Vec::new(),
            urls: Vec::new(),
            exports,
            globals: BTreeMap::new(),
            dropped: Vec::new(),
            locale_calls: Vec::new(),
            hidden: None,
            deepest: (0, 0),
            places: Vec::new(),
        }
    }
}

/// Compiles one file to JavaScript without types and import statements. `environment` is the value of `process.env.NODE_ENV`.
pub(crate) fn strip(
    name: &str,
    text: &str,
    environment: &'static str,
    fields: ClassFields,
) -> Result<Stripped, ScriptError> {
    let placed = |(at, why): Fault| ScriptError::at(name, text, at, why);
    let deepest = depth::check(text).map_err(placed)?;
    let kind = SourceType::mjs().with_typescript(has_extension(name, &["ts", "mts", "cts"]));
    // A function's body allows some things that a module does not, such as two functions of one name.
    let as_commonjs = |fault| match has_extension(name, &["js", "cjs"])
        .then(|| script(name, text, SourceType::cjs(), environment, fields))
    {
        Some(Ok(stripped)) if stripped.format != Format::Module => Ok(stripped),
        Some(_) | None => Err(fault),
    };
    let stripped = script(name, text, kind, environment, fields)
        .or_else(as_commonjs)
        .map_err(placed)?;
    Ok(Stripped { deepest, ..stripped })
}

fn check<'d>(mut diagnostics: impl Iterator<Item = &'d OxcDiagnostic>) -> Result<(), Fault> {
    diagnostics.next().map_or(Ok(()), |fault| {
        let label = fault
            .labels
            .iter()
            .max_by_key(|label| (label.primary(), label.offset()));
        Err((
            label.map_or(0, |label| label.offset() as usize),
            fault.message.to_string(),
        ))
    })
}

fn script(
    name: &str,
    text: &str,
    kind: SourceType,
    environment: &'static str,
    fields: ClassFields,
) -> Result<Stripped, Fault> {
    let allocator = Allocator::default();
    let options = ParseOptions {
        allow_return_outside_function: true,
        build_module_record: true,
        // This message is more exact than the engine's.
        parse_regular_expression: !is_installed(name),
        ..ParseOptions::default()
    };
    let parsed = Parser::new(&allocator, text, kind).with_options(options).parse();
    check(parsed.diagnostics.errors())?;
    let has_module_syntax = parsed.module_record.is_some_and(|record| record.has_module_syntax);
    let mut program = parsed.program;
    scan::refuse_unsupported(&program)?;
    let assigns_exports = program
        .body
        .iter()
        .any(|one| matches!(one, Statement::TSExportAssignment(_)));
    let analysed = SemanticBuilder::new_compiler()
        .with_enum_eval(true)
        .with_check_syntax_error(true)
        .build(&program);
    check(analysed.diagnostics.errors())?;
    let scoping = analysed.semantic.into_scoping();
    let members = match kind.is_typescript() {
        true => namespaces::members(&program, &scoping)?,
        false => BTreeMap::new(),
    };
    let mut dropped = imports::statements(&program);
    let mut options = TransformOptions::default();
    options.assumptions.set_public_class_fields = fields == ClassFields::Assigned;
    options.typescript.remove_class_fields_without_initializer = fields == ClassFields::Assigned;
    let transformer = Transformer::new(&allocator, Path::new(name), &options);
    let transformed = transformer.build_with_scoping(scoping, &mut program);
    let is_mended = |warning: &OxcDiagnostic| MENDED.iter().any(|start| warning.message.starts_with(start));
    check(transformed.diagnostics.iter().filter(|warning| !is_mended(warning)))?;

    // Imports of types alone are gone by now.
    let (mut imports, mut exports) = imports::take(&mut program)?;
    dropped.retain(|one| imports.iter().all(|import| import.specifier != one.import.specifier));
    let mut scan = Scan {
        allocator: &allocator,
        ast: AstBuilder::from_program(&allocator, &program),
        scoping: &transformed.scoping,
        members: &members,
        environment,
        is_installed: is_installed(name),
        found: Found::default(),
        functions: 0,
        conditions: 0,
    };
    scan.visit_program(&mut program);
    let mut found = scan.found;
    let format = match exports.is_empty() && (assigns_exports || has_extension(name, &["cjs", "cts"])) {
        true => Format::CommonJs,
        false if has_module_syntax || has_extension(name, &["mjs", "mts"]) => Format::Module,
        false => format_of_plain(name, &found),
    };
    match (format, found.returns_at) {
        (Format::Module, Some(at)) => return Err((at, "`return` is outside of a function".into())),
        (Format::Module, None) => {}
        (Format::CommonJs | Format::Universal | Format::Data, _) => {
            exports = found.assigned;
            found.tested.extend(["module", "exports"].map(String::from));
        }
    }
    found
        .globals
        .retain(|name, _| !found.tested.contains(name) && !matches!(name.as_str(), "require" | "arguments"));
    imports.append(&mut found.imports);

    program.hashbang = None;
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
        format,
        imports,
        urls: found.urls,
        exports,
        globals: found.globals,
        dropped,
        locale_calls: locale::calls(&program, &transformed.scoping),
        hidden: is_installed(name)
            .then(|| hidden::state(&program, &transformed.scoping))
            .flatten(),
        deepest: (0, 0),
        places: places.collect(),
    })
}

/// Guesses the module format of a file that has neither `import` nor `export`.
fn format_of_plain(name: &str, found: &Found) -> Format {
    let names = ["module", "exports"];
    if is_installed(name) {
        Format::CommonJs
    } else if names.iter().any(|name| found.tested.contains(*name)) && found.returns_at.is_none() {
        Format::Universal
    } else if names.iter().any(|name| found.globals.contains_key(*name)) {
        Format::CommonJs
    } else {
        Format::Module
    }
}
