//! Collects a module's imports and exports. The statements that name other modules are removed, and `link` generates them again.

use std::collections::BTreeSet;

use oxc_ast::ast::{
    BindingIdentifier, Declaration, ImportDeclarationSpecifier, ModuleExportName, Program, Statement, StringLiteral,
    WithClause,
};
use oxc_span::GetSpan;

use super::Fault;
use crate::data_type::DataType;

#[derive(Debug)]
pub(crate) struct Import {
    pub(crate) specifier: String,
    /// The offset of the specifier in the file.
    pub(crate) at: usize,
    pub(crate) how: How,
    pub(crate) data_type: Option<DataType>,
}

#[derive(Debug)]
pub(crate) enum How {
    /// `import … from`
    Import(Vec<Binding>),
    /// `export … from`
    Export(Vec<Binding>),
    /// `export * from`
    ExportAll,
    /// A `require` that always runs when the module does.
    Require,
    /// A `require` that may not run, because it is in a function, a branch or a `try`.
    RequirePerhaps,
    /// A dynamic `import()`, which has been replaced by a call of the function with this name.
    Later(String),
}

#[derive(Debug)]
pub(crate) struct Binding {
    /// The name of the other module's export. `None` for that module's whole namespace object.
    pub(crate) theirs: Option<String>,
    pub(crate) ours: String,
    pub(crate) at: usize,
}

/// An `import` that was removed with the types, but that `verbatimModuleSyntax` would keep for its module's side effects.
#[derive(Debug)]
pub(crate) struct Dropped {
    pub(crate) import: Import,
    /// Whether every name in the import is marked with `type`.
    pub(crate) is_of_types: bool,
}

impl Import {
    pub(super) fn new(source: &StringLiteral<'_>, how: How) -> Self {
        Self {
            specifier: source.value.display().to_string(),
            at: source.span.start as usize,
            how,
            data_type: None,
        }
    }

    pub(crate) fn is_require(&self) -> bool {
        matches!(self.how, How::Require | How::RequirePerhaps)
    }

    pub(crate) fn bindings(&self) -> &[Binding] {
        match &self.how {
            How::Import(bindings) | How::Export(bindings) => bindings,
            How::ExportAll | How::Require | How::RequirePerhaps | How::Later(_) => &[],
        }
    }
}

/// Returns the identifiers of the values that a declaration introduces. Types are left out.
pub(super) fn declared<'d, 'a>(declaration: &'d Declaration<'a>) -> Vec<&'d BindingIdentifier<'a>> {
    match declaration {
        Declaration::VariableDeclaration(variables) => {
            let declarations = variables.declarations.iter();
            declarations.flat_map(|one| one.id.get_binding_identifiers()).collect()
        }
        Declaration::TSTypeAliasDeclaration(_) | Declaration::TSInterfaceDeclaration(_) => Vec::new(),
        _ => declaration.id().into_iter().collect(),
    }
}

/// Lists the `import` statements that stripping the types may remove. The program must still have its types.
pub(super) fn statements(program: &Program<'_>) -> Vec<Dropped> {
    let is_type = |one: &ImportDeclarationSpecifier<'_>| matches!(one, ImportDeclarationSpecifier::ImportSpecifier(named) if named.import_kind.is_type());
    let statements = program.body.iter().filter_map(|statement| match statement {
        Statement::ImportDeclaration(import) if import.import_kind.is_value() => Some(Dropped {
            import: Import::new(&import.source, How::Import(Vec::new())),
            is_of_types: import
                .specifiers
                .as_ref()
                .is_some_and(|all| !all.is_empty() && all.iter().all(is_type)),
        }),
        _ => None,
    });
    statements.collect()
}

/// Removes the import and re-export statements from a program whose types are stripped. Returns its imports, and the names that it exports,
/// except through `export *`.
pub(super) fn take(program: &mut Program<'_>) -> Result<(Vec<Import>, BTreeSet<String>), Fault> {
    let (mut imports, mut exports) = (Vec::new(), BTreeSet::new());
    let name = |name: &ModuleExportName<'_>| name.name().to_string();
    for statement in &program.body {
        let (source, attributes, how) = match statement {
            Statement::ImportDeclaration(import) if import.phase.is_some() => {
                return Err((
                    import.span.start as usize,
                    "`import defer` and `import source` are not supported".into(),
                ));
            }
            Statement::ImportDeclaration(import) => {
                let bindings = import.specifiers.iter().flatten().map(|specifier| Binding {
                    theirs: match specifier {
                        ImportDeclarationSpecifier::ImportSpecifier(named) => Some(name(&named.imported)),
                        ImportDeclarationSpecifier::ImportDefaultSpecifier(_) => Some("default".into()),
                        ImportDeclarationSpecifier::ImportNamespaceSpecifier(_) => None,
                    },
                    ours: specifier.local().name.to_string(),
                    at: specifier.span().start as usize,
                });
                (&import.source, &import.with_clause, How::Import(bindings.collect()))
            }
            Statement::ExportFromDeclaration(export) => {
                let bindings = export.specifiers.iter().map(|specifier| Binding {
                    theirs: Some(name(&specifier.local)),
                    ours: name(&specifier.exported),
                    at: specifier.span.start as usize,
                });
                (&export.source, &export.with_clause, How::Export(bindings.collect()))
            }
            Statement::ExportAllDeclaration(export) => {
                let whole = export.exported.as_ref().map(|ours| Binding {
                    theirs: None,
                    ours: name(ours),
                    at: export.span.start as usize,
                });
                let how = whole.map_or(How::ExportAll, |whole| How::Export(vec![whole]));
                (&export.source, &export.with_clause, how)
            }
            Statement::ExportDeclaration(export) => {
                exports.extend(declared(&export.declaration).iter().map(|id| id.name.to_string()));
                continue;
            }
            Statement::ExportNamedDeclaration(export) => {
                exports.extend(export.specifiers.iter().map(|specifier| name(&specifier.exported)));
                continue;
            }
            Statement::ExportDefaultDeclaration(_) => {
                exports.insert("default".into());
                continue;
            }
            _ => continue,
        };
        let data_type = attributes.as_deref().map_or(Ok(None), type_in)?;
        if let How::Export(bindings) = &how {
            exports.extend(bindings.iter().map(|binding| binding.ours.clone()));
        }
        imports.push(Import {
            data_type,
            ..Import::new(source, how)
        });
    }
    program.body.retain(|statement| match statement {
        Statement::ImportDeclaration(_) | Statement::ExportFromDeclaration(_) | Statement::ExportAllDeclaration(_) => {
            false
        }
        Statement::ExportNamedDeclaration(export) => !export.specifiers.is_empty(),
        _ => true,
    });
    Ok((imports, exports))
}

fn type_in(clause: &WithClause<'_>) -> Result<Option<DataType>, Fault> {
    clause.with_entries.iter().try_fold(None, |_, entry| {
        let why = r#"the only attribute of an import is `type`, with "json", "text" or "bytes""#;
        let named = entry.value.value.as_str().and_then(DataType::named);
        named.map(Some).ok_or_else(|| (entry.span.start as usize, why.into()))
    })
}
