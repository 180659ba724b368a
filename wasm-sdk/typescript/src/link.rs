//! Links a module graph into ES modules: checks that each imported name is exported, and writes each module's imports before its code.
//!
//! A CommonJS module becomes two ES modules. One exports a function that runs its code once, as `require` does. The other, its facade,
//! calls that function and exports the properties that ES modules import.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::ScriptError;
use crate::files::{has_extension, quoted};
use crate::graph::{BUILT_IN, Graph, INTEROP, PRODUCTION, with_deep_stack};
use crate::source::Source;
use crate::strip::{Binding, ClassFields, Format, How};

/// The name under which the ES facade of a CommonJS module exports `module.exports`. `NAMESPACES` are the names of what `import *` gets, by
/// the rules of bundlers and by those of Node.js.
const EXPORTS: &str = "$rookery_exports";
const NAMESPACES: [&str; 2] = ["$rookery_namespace", "$rookery_node_namespace"];

/// A linked module, with the code that will run.
pub(crate) struct Linked {
    pub(crate) name: String,
    pub(crate) code: String,
    /// The file that the module was made from. `None` if the linker generated the module, or if it is part of `rookery`.
    pub(crate) source: Option<Arc<Source>>,
    /// The source positions of the lines that were moved to the end of the code.
    pub(crate) moved: Vec<[u32; 4]>,
}

struct Linker<'g> {
    graph: &'g Graph,
    /// Maps a module's name to the specifier that imports it where the code will run.
    specifier: fn(&str) -> String,
    formats: Vec<Format>,
    /// For each CommonJS or JSON module that an ES module imports, the names that are imported from it.
    wanted: Vec<Option<BTreeSet<String>>>,
}

/// Links the graph. Returns its modules in their order, followed by the ES facades of its CommonJS modules.
pub(crate) fn link(graph: &Graph, specifier: fn(&str) -> String) -> Result<Vec<Linked>, ScriptError> {
    let mut linker = Linker {
        graph,
        specifier,
        formats: formats(graph),
        wanted: vec![None; graph.modules.len()],
    };
    (0..graph.modules.len()).try_for_each(|index| linker.check(index))?;
    let modules = graph.modules.iter().enumerate().map(|(index, module)| Linked {
        name: module.source.name.clone(),
        code: linker.code(index),
        source: Some(Arc::clone(&module.source)).filter(|source| !source.name.starts_with(BUILT_IN)),
        moved: Vec::new(),
    });
    Ok(modules
        .chain((0..graph.modules.len()).filter_map(|index| linker.facade(index)))
        .collect())
}

/// Strips the types from one file, and returns its JavaScript. Its import specifiers stay unchanged.
pub fn to_javascript(name: &str, text: &str) -> Result<String, ScriptError> {
    let stripped = with_deep_stack(|| Source::new(name, text.into(), PRODUCTION, ClassFields::Defined))?.stripped;
    let head = stripped
        .imports
        .iter()
        .map(|import| statement(&import.how, &quoted(&import.specifier), Clone::clone));
    let mut code = format!("{}\n{}", head.collect::<String>(), stripped.code);
    let addresses: Vec<_> = stripped.urls.iter().map(|url| quoted(&url.literal)).collect();
    crate::urls::define(&mut code, &addresses);
    Ok(code)
}

/// Decides each module's final format. A universal (UMD) module that is only imported for its side effects runs as an ES module, so that it
/// sets its global. Otherwise it runs as CommonJS.
fn formats(graph: &Graph) -> Vec<Format> {
    let mut formats: Vec<Format> = graph
        .modules
        .iter()
        .map(|module| module.source.stripped.format)
        .collect();
    for module in &graph.modules {
        for (import, imported) in module.source.stripped.imports.iter().zip(&module.imported) {
            if let Ok(imported) = *imported
                && formats[imported] == Format::Universal
                && !matches!(&import.how, How::Import(bindings) if bindings.is_empty())
            {
                formats[imported] = Format::CommonJs;
            }
        }
    }
    let settled = |format| {
        if format == Format::Universal {
            Format::Module
        } else {
            format
        }
    };
    formats.into_iter().map(settled).collect()
}

/// Formats the name of an export, which may be any string. It is quoted unless it is an identifier.
fn export_name(name: &str) -> String {
    let is_word = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$');
    match name.bytes().all(is_word) && name.starts_with(|first: char| !first.is_ascii_digit()) {
        true => name.into(),
        false => quoted(name),
    }
}

/// Generates the code for an import other than `require`. `theirs` maps the name that a binding asks for to the name to import.
fn statement(how: &How, from: &str, theirs: impl Fn(&Option<String>) -> Option<String>) -> String {
    let list = |verb: &str, bindings: &[Binding], ours: fn(&str) -> String| {
        let (mut named, mut whole) = (Vec::new(), String::new());
        for binding in bindings {
            match theirs(&binding.theirs) {
                Some(name) => named.push(format!("{} as {}", export_name(&name), ours(&binding.ours))),
                None => whole = format!("{verb} * as {} from {from}; ", ours(&binding.ours)),
            }
        }
        match (named.is_empty(), whole.is_empty()) {
            (true, true) => format!("import {from}; "),
            (true, false) => whole,
            (false, _) => format!("{whole}{verb} {{ {} }} from {from}; ", named.join(", ")),
        }
    };
    match how {
        How::Import(bindings) => list("import", bindings, str::to_owned),
        How::Export(bindings) => list("export", bindings, export_name),
        How::ExportAll => format!("export * from {from}; "),
        How::Later(function) => {
            let then = theirs(&None).map(|name| format!(".then((facade) => facade.{name})"));
            format!(
                "function {function}() {{ return import({from}){}; }} ",
                then.unwrap_or_default()
            )
        }
        How::Require | How::RequirePerhaps => String::new(),
    }
}

impl Linker<'_> {
    fn source(&self, index: usize) -> &Source {
        &self.graph.modules[index].source
    }

    fn address(&self, name: &str) -> String {
        quoted(&(self.specifier)(name))
    }

    fn facade_name(&self, index: usize) -> String {
        format!("{}?exports", self.source(index).name)
    }

    fn check(&mut self, index: usize) -> Result<(), ScriptError> {
        let module = &self.graph.modules[index];
        for (import, imported) in module.source.stripped.imports.iter().zip(&module.imported) {
            let (Ok(imported), false) = (imported.as_ref().copied(), import.is_require()) else {
                continue;
            };
            let wanted = self.wanted[imported].get_or_insert_default();
            if matches!(import.how, How::ExportAll) {
                wanted.extend(self.graph.modules[imported].source.stripped.exports.iter().cloned());
            }
            for Binding { theirs, at, .. } in import.bindings() {
                if let Some(name) = theirs
                    && let Err(why) = self.ask(imported, name)
                {
                    let is_typed =
                        matches!(import.how, How::Export(_)) && has_extension(&module.source.name, &["ts", "mts"]);
                    let hint = if is_typed {
                        "; for a type, write `export type`"
                    } else {
                        ""
                    };
                    return Err(self
                        .graph
                        .fault(index, *at, format!("{:?} {why}{hint}", import.specifier)));
                }
            }
        }
        Ok(())
    }

    /// Resolves the export `name` of a module, following `export *`, and records that it is wanted. A CommonJS module may have any export,
    /// so a name that no ES module has is taken from one.
    fn ask(&mut self, index: usize, name: &str) -> Result<(), String> {
        let (mut waiting, mut seen) = (vec![index], BTreeSet::from([index]));
        let (mut having, mut open) = (Vec::new(), Vec::new());
        while let Some(index) = waiting.pop() {
            let module = &self.graph.modules[index];
            if module.source.stripped.exports.contains(name) {
                having.push(index);
            } else if self.formats[index] == Format::CommonJs {
                open.push(index);
            } else if name != "default" {
                let imports = module.source.stripped.imports.iter().zip(&module.imported);
                let stars = imports.filter(|(import, _)| matches!(import.how, How::ExportAll));
                waiting.extend(
                    stars
                        .filter_map(|(_, star)| star.as_ref().ok())
                        .filter(|star| seen.insert(**star)),
                );
            }
        }
        // Modules that pass a name on may all mean one variable.
        let mut own = having.iter().map(|index| self.source(*index)).filter(|source| {
            let mut bindings = source.stripped.imports.iter().flat_map(|import| import.bindings());
            !bindings.any(|binding| binding.ours == name)
        });
        if let (Some(one), Some(other)) = (own.next(), own.next()) {
            return Err(format!(
                "has two exports `{name}`, from {} and from {}",
                other.name, one.name
            ));
        }
        match having.first().or(open.last()) {
            Some(index) => drop(self.wanted[*index].get_or_insert_default().insert(name.into())),
            None if name == "default" => return Err("has no default export".into()),
            None => return Err(format!("has no export `{name}`")),
        }
        Ok(())
    }

    /// Returns a module's linked code: one generated line with its imports, its own code, and a generated ending.
    fn code(&self, index: usize) -> String {
        let (module, is_commonjs) = (&self.graph.modules[index], self.formats[index] == Format::CommonJs);
        let (mut head, mut cases, mut required) = (String::new(), String::new(), BTreeSet::new());
        for (import, imported) in module.source.stripped.imports.iter().zip(&module.imported) {
            if import.is_require() {
                if required.insert(&import.specifier) {
                    let action = self.required(imported, &format!("$rookery_{}", required.len()), &mut head);
                    cases += &format!("case {}: {action}; ", quoted(&import.specifier));
                }
                continue;
            }
            head += &match imported {
                Ok(imported) if self.formats[*imported] == Format::CommonJs => {
                    let for_node = module.is_written_for_node;
                    statement(
                        &import.how,
                        &self.address(&self.facade_name(*imported)),
                        |theirs| match theirs.as_deref() {
                            None => Some(NAMESPACES[usize::from(for_node)].into()),
                            Some("default") if for_node => Some(EXPORTS.into()),
                            Some(name) => Some(name.into()),
                        },
                    )
                }
                Ok(imported) if has_extension(&self.source(*imported).name, &["wasm"]) => {
                    statement(&import.how, &self.address(&self.source(*imported).name), |theirs| {
                        Some(theirs.as_deref().unwrap_or(crate::wasm::EXPORTS).into())
                    })
                }
                Ok(imported) => statement(&import.how, &self.address(&self.source(*imported).name), Clone::clone),
                // A browser may know it: it can be a URL.
                Err(_) => statement(&import.how, &quoted(&import.specifier), Clone::clone),
            };
        }
        if is_commonjs || !required.is_empty() {
            head += &format!(
                "import * as $rookery from {}; function require(name) {{ switch (name) {{ {cases}}} return $rookery.unknown(name); }} ",
                self.address(INTEROP)
            );
        }
        let mut code = module.source.stripped.code.as_str();
        if has_extension(&module.source.name, &["wasm"]) && !self.needs_names(index) {
            code = crate::wasm::without_named_exports(code);
        }
        match self.formats[index] {
            // A `var` and a function, since a circle of `require` calls this before the module is evaluated.
            Format::CommonJs => format!(
                "{head}var $rookery_module; export function $rookery_load() {{ \
                 return $rookery.load($rookery_module ??= {{ exports: {{}} }}, function (exports, module) {{\n{code}}}); }}\n"
            ),
            Format::Data => format!("\n{code}{}", self.properties(index)),
            Format::Module | Format::Universal => format!("{head}\n{code}"),
        }
    }

    /// Whether an export of this module is imported by its name, or `require` takes them all.
    fn needs_names(&self, index: usize) -> bool {
        let modules = self.graph.modules.iter();
        let mut imports = modules.flat_map(|module| module.source.stripped.imports.iter().zip(&module.imported));
        self.wanted[index].as_ref().is_some_and(|names| !names.is_empty())
            || imports.any(|(import, imported)| import.is_require() && *imported == Ok(index))
    }

    /// Returns the statement that the generated `require` runs for one specifier. Adds the import it needs to `head`, named `local`.
    fn required(&self, imported: &Result<usize, String>, local: &str, head: &mut String) -> String {
        let imported = match imported {
            Ok(imported) => *imported,
            Err(why) => return format!("return $rookery.missing({})", quoted(why)),
        };
        let (binding, value) = match self.formats[imported] {
            Format::CommonJs => (format!("{{ $rookery_load as {local} }}"), format!("{local}()")),
            Format::Data => (local.into(), local.into()),
            Format::Module | Format::Universal => (format!("* as {local}"), format!("$rookery.exportsOf({local})")),
        };
        *head += &format!("import {binding} from {}; ", self.address(&self.source(imported).name));
        format!("return {value}")
    }

    /// Generates the code that exports those properties of the variable `value` that other modules import.
    fn properties(&self, index: usize) -> String {
        let names = self.wanted[index]
            .iter()
            .flatten()
            .filter(|name| !matches!(name.as_str(), "default" | "__esModule"));
        let export = |(number, name): (usize, &String)| {
            format!(
                "const _{number} = value?.[{}];\nexport {{ _{number} as {} }};\n",
                quoted(name),
                export_name(name)
            )
        };
        names.enumerate().map(export).collect()
    }

    fn facade(&self, index: usize) -> Option<Linked> {
        let [bundled, in_node] = NAMESPACES;
        (self.formats[index] == Format::CommonJs && self.wanted[index].is_some()).then(|| Linked {
            name: self.facade_name(index),
            code: format!(
                "import {{ defaultOf, namespaceOf }} from {};\nimport {{ $rookery_load }} from {};\n\
                 const value = $rookery_load(), main = defaultOf(value);\n\
                 const {bundled} = namespaceOf(value, main), {in_node} = main === value ? {bundled} : namespaceOf(value, value);\n\
                 export {{ main as default, value as {EXPORTS}, {bundled}, {in_node} }};\n{}",
                self.address(INTEROP),
                self.address(&self.source(index).name),
                self.properties(index)
            ),
            source: None,
            moved: Vec::new(),
        })
    }
}
