//! Finds the names in TypeScript's namespaces that stand for a property of the namespace, which oxc leaves as plain variables.
//!
//! These are the variables of `export let` and `export var`, and all that another block of the same namespace exports.

use std::collections::{BTreeMap, BTreeSet};

use oxc_ast::ast::{
    BindingIdentifier, Declaration, IdentifierReference, Program, Statement, TSNamespaceDeclaration,
    TSNamespaceDeclarationBody,
};
use oxc_ast_visit::{Visit, walk};
use oxc_semantic::{Scoping, SymbolId};
use oxc_span::Span;

use super::Fault;
use super::imports::declared;

/// Maps the offset of each identifier that refers to a namespace's property to the name of that namespace.
pub(super) type Members = BTreeMap<u32, String>;

/// One `namespace S { … }`.
struct Block {
    /// The namespace's dotted path from the outermost namespace. Blocks with the same path are one namespace.
    path: String,
    name: String,
    symbol: SymbolId,
    body: Span,
    exports: BTreeSet<String>,
    variables: BTreeSet<SymbolId>,
}

struct Finder<'s> {
    scoping: &'s Scoping,
    /// The names that each namespace exports, by its path. Complete after the first pass.
    exports: BTreeMap<String, BTreeSet<String>>,
    within: Vec<Block>,
    members: Members,
    fault: Option<Fault>,
}

pub(super) fn members(program: &Program<'_>, scoping: &Scoping) -> Result<Members, Fault> {
    let mut finder = Finder {
        scoping,
        exports: BTreeMap::new(),
        within: Vec::new(),
        members: Members::new(),
        fault: None,
    };
    finder.visit_program(program);
    if !finder.exports.is_empty() {
        finder.visit_program(program);
    }
    finder.fault.map_or(Ok(finder.members), Err)
}

impl Finder<'_> {
    fn export(&mut self, block: &mut Block, declaration: &Declaration<'_>) {
        let names = declared(declaration);
        block.exports.extend(names.iter().map(|id| id.name.to_string()));
        if let Declaration::VariableDeclaration(variables) = declaration
            && (variables.declare || !variables.kind.is_const())
        {
            block
                .variables
                .extend(names.into_iter().map(BindingIdentifier::symbol_id));
            if let Some(pattern) = variables
                .declarations
                .iter()
                .find(|one| !one.id.is_binding_identifier())
            {
                let why = "a namespace can export a pattern only as `const`; declare each variable by itself";
                self.fault.get_or_insert((pattern.span.start as usize, why.into()));
            }
        }
    }
}

impl<'a> Visit<'a> for Finder<'_> {
    fn visit_ts_namespace_declaration(&mut self, it: &TSNamespaceDeclaration<'a>) {
        if it.declare {
            return;
        }
        let name = it.id.name.to_string();
        let mut block = Block {
            path: match self.within.last() {
                Some(outer) if outer.exports.contains(&name) => format!("{}.{name}", outer.path),
                Some(outer) => format!("{}.{name}", outer.body.start),
                None => name.clone(),
            },
            name,
            symbol: it.id.symbol_id(),
            body: Span::new(it.id.span.end, it.span.end),
            exports: BTreeSet::new(),
            variables: BTreeSet::new(),
        };
        match &it.body {
            TSNamespaceDeclarationBody::TSNamespaceDeclaration(inner) => {
                block.exports.extend([inner.id.name.to_string()])
            }
            TSNamespaceDeclarationBody::TSModuleBlock(body) => {
                for statement in &body.body {
                    if let Statement::ExportDeclaration(export) = statement {
                        self.export(&mut block, &export.declaration);
                    }
                }
            }
        }
        let all = self.exports.entry(block.path.clone()).or_default();
        all.extend(block.exports.iter().cloned());
        self.within.push(block);
        walk::walk_ts_namespace_declaration(self, it);
        self.within.pop();
    }

    fn visit_identifier_reference(&mut self, it: &IdentifierReference<'a>) {
        let Some(reference) = it.reference_id.get().map(|id| self.scoping.get_reference(id)) else {
            return;
        };
        for block in self.within.iter().rev().filter(|_| reference.is_value()) {
            let own = reference
                .symbol_id()
                .filter(|symbol| block.body.contains_inclusive(self.scoping.symbol_span(*symbol)));
            let is_member = match own {
                Some(symbol) => block.variables.contains(&symbol),
                None => self.exports[&block.path].contains(it.name.as_str()),
            };
            if is_member {
                let (name, namespace) = (&it.name, &block.name);
                if self
                    .scoping
                    .find_binding(reference.scope_id(), namespace.as_str().into())
                    != Some(block.symbol)
                {
                    let why = format!(
                        "`{name}` means `{namespace}.{name}`, but another `{namespace}` hides the namespace here; rename one"
                    );
                    self.fault.get_or_insert((it.span.start as usize, why));
                }
                self.members.insert(it.span.start, namespace.clone());
            }
            if is_member || own.is_some() {
                return;
            }
        }
    }
}
