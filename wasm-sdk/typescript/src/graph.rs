//! Finds all modules that a script imports. A module's name is its path from the project's directory.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use crate::data_type::DataType;
use crate::files::{Files, ReadText, has_extension, is_installed, is_script, quoted, read_bytes, real};
use crate::resolve::{Meaning, Resolver, Verb};
use crate::source::{Cache, Source};
use crate::strip::{ClassFields, Dropped, Format, How, Import};
use crate::{ScriptError, data, glue, urls, wasm};

/// The prefix of the names of built-in modules, which are not files of the author.
pub(crate) const BUILT_IN: &str = "rookery:";

/// The name of the module with the CommonJS runtime helpers. `EMPTY` is the module that replaces a file a package omits in browsers.
pub(crate) const INTEROP: &str = "rookery:commonjs.ts";
const EMPTY: &str = "rookery:empty.cjs";

/// The value of `process.env.NODE_ENV` in production builds. It is also a condition in a package's `exports`.
pub(crate) const PRODUCTION: &str = "production";
const DEVELOPMENT: &str = "development";

/// The stack size of the parser's thread. It only reserves address space, of which a file touches what it needs. `strip/depth.rs` refuses
/// files that would need more.
const STACK_BYTES: usize = 1 << 30;

/// A directory with scripts.
#[derive(Debug)]
pub struct Project {
    pub(crate) files: Files,
    cache: Option<&'static Cache>,
    pub(crate) page_environment: &'static str,
    /// The [`Graph`] warnings that were already reported with the match logic. `page_warnings` has the page's remaining ones.
    pub(crate) said: BTreeSet<String>,
    pub(crate) page_warnings: Vec<String>,
    pub(crate) page_assets: BTreeMap<String, PathBuf>,
}

/// Where the built modules will run: in a match or in a page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Runner {
    Match,
    Page,
}

impl Runner {
    fn in_words(self) -> &'static str {
        match self {
            Self::Match => "a match",
            Self::Page => "a page",
        }
    }
}

/// The settings of one build: its entry modules, where it will run, and its size limits.
pub(crate) struct Target<'a> {
    /// The built-in modules, as pairs of a name without the prefix [`BUILT_IN`] and source text. The first `entries` are entry modules.
    pub(crate) built_in: Vec<(&'a str, &'a str)>,
    pub(crate) entries: usize,
    /// The built-in modules that the author may import, as pairs of the import specifier and the built-in module's name.
    pub(crate) packages: &'a [(&'a str, &'a str)],
    pub(crate) runner: Runner,
    /// The conditions that apply in a package's `exports`, in addition to `environment`.
    pub(crate) conditions: &'static [&'static str],
    pub(crate) environment: &'static str,
    /// The limit on the total size of all code. `wasm_bytes_max` and `data_bytes_max` separately limit all WebAssembly and all data files.
    pub(crate) source_bytes_max: u64,
    pub(crate) wasm_bytes_max: u64,
    pub(crate) data_bytes_max: u64,
}

/// The module graph of a build: the entry modules first, then everything that they import.
#[derive(Default)]
pub(crate) struct Graph {
    pub(crate) modules: Vec<Module>,
    /// Warnings about `tsconfig.json` options that are not honoured, and about files that code names but that are missing.
    pub(crate) warnings: BTreeSet<String>,
}

pub(crate) struct Module {
    pub(crate) source: Arc<Source>,
    /// The index of the module that each import refers to. An unresolvable import that may never run has the error message instead.
    pub(crate) imported: Vec<Result<usize, String>>,
    pub(crate) is_written_for_node: bool,
    /// The first import that led to this module: the index of the importing module, and the import's offset in it.
    importer: Option<(usize, usize)>,
}

impl Project {
    pub fn new(root: impl Into<PathBuf>, read: ReadText) -> Self {
        Self {
            files: Files::new(&root.into(), read),
            cache: None,
            page_environment: PRODUCTION,
            said: BTreeSet::new(),
            page_warnings: Vec::new(),
            page_assets: BTreeMap::new(),
        }
    }

    /// Makes builds reuse unchanged files from `cache`, and add the others to it.
    pub fn with_cache(self, cache: &'static Cache) -> Self {
        Self {
            cache: Some(cache),
            ..self
        }
    }

    /// Builds the page with `process.env.NODE_ENV` as `development`. Match logic is always built as it is published.
    pub fn for_development(self) -> Self {
        Self {
            page_environment: DEVELOPMENT,
            ..self
        }
    }

    /// Whether any file that a build has looked for has since been changed, created or deleted.
    pub fn has_changed(&self) -> bool {
        self.files.has_changed()
    }

    /// The size of a file, if there is one. From now on it counts for [`Project::has_changed`].
    pub fn look_for(&mut self, name: &str) -> Option<u64> {
        self.files.look_for(&self.files.path(name)).map(|(_, len)| len)
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.files.path(name)
    }

    pub(crate) fn graph(&mut self, target: &Target<'_>) -> Result<Graph, ScriptError> {
        let conditions = [target.conditions, &[target.environment]].concat();
        let own_cache = Cache::new();
        with_deep_stack(|| {
            let mut walk = Walk {
                resolver: Resolver::new(&mut self.files, conditions, target.runner.in_words()),
                cache: self.cache.unwrap_or(&own_cache),
                target,
                graph: Graph::default(),
                indices: BTreeMap::new(),
                names: BTreeMap::new(),
                bytes: 0,
                wasm_bytes: 0,
                data_bytes: 0,
            };
            walk.run().map(|()| walk.graph)
        })
    }
}

pub(crate) fn with_deep_stack<T: Send>(
    parse: impl FnOnce() -> Result<T, ScriptError> + Send,
) -> Result<T, ScriptError> {
    std::thread::scope(|scope| {
        let parsing = std::thread::Builder::new()
            .stack_size(STACK_BYTES)
            .spawn_scoped(scope, parse);
        let parsing = parsing.map_err(|error| ScriptError(format!("no thread for the parser: {error}")))?;
        parsing.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

struct Walk<'w> {
    resolver: Resolver<'w>,
    cache: &'w Cache,
    target: &'w Target<'w>,
    graph: Graph,
    indices: BTreeMap<String, usize>,
    /// The module name of each file by its real path, so that a file is one module whichever symbolic links lead to it.
    names: BTreeMap<PathBuf, String>,
    bytes: u64,
    wasm_bytes: u64,
    data_bytes: u64,
}

impl Walk<'_> {
    fn run(&mut self) -> Result<(), ScriptError> {
        for (name, _) in &self.target.built_in[..self.target.entries] {
            self.add(format!("{BUILT_IN}{name}"), None)?;
        }
        let mut index = 0;
        while let Some(source) = self.graph.modules.get(index).map(|module| Arc::clone(&module.source)) {
            for import in &source.stripped.imports {
                let imported = match (self.resolve(&source.name, import), &import.how) {
                    (Ok(name), _) => Ok(self.add(name, Some((index, import.at)))?),
                    (Err(why), How::RequirePerhaps | How::Later(_)) => {
                        if !import.is_require() && import.specifier.starts_with('.') {
                            self.warn(&source, import.at, &why);
                        }
                        Err(format!("{why}{}", self.graph.chain(index)))
                    }
                    (Err(why), _) if wasm::file_of(&source.name).is_some() => {
                        let remedy =
                            "Import it by default, and give `WebAssembly.instantiate` that module and its imports";
                        let (name, from, chain) = (&source.name, quoted(&import.specifier), self.graph.chain(index));
                        return Err(ScriptError(format!(
                            "{name} imports from {from}: {why}. {remedy}{chain}"
                        )));
                    }
                    (Err(why), _) => return Err(self.graph.fault(index, import.at, why)),
                };
                self.graph.modules[index].imported.push(imported);
            }
            self.follow_urls(index, &source)?;
            let is_commonjs = matches!(source.stripped.format, Format::CommonJs | Format::Universal);
            if is_commonjs || source.stripped.imports.iter().any(Import::is_require) {
                self.add(INTEROP.into(), None)?;
            }
            index += 1;
        }
        let sources: Vec<_> = self
            .graph
            .modules
            .iter()
            .map(|module| Arc::clone(&module.source))
            .collect();
        self.graph.warnings.append(&mut self.resolver.warnings);
        for source in sources.iter().filter(|source| !source.stripped.dropped.is_empty()) {
            if let Some(option) = self.meaning(&source.name).keeps_imports {
                source
                    .stripped
                    .dropped
                    .iter()
                    .for_each(|dropped| self.warn_of(source, dropped, option));
            }
        }
        Ok(())
    }

    fn follow_urls(&mut self, index: usize, source: &Source) -> Result<(), ScriptError> {
        for url in &source.stripped.urls {
            let files = &mut *self.resolver.files;
            match url.find(files, &source.name).map(|(path, _)| files.name(&path)) {
                Ok(file) if self.target.runner == Runner::Page && urls::is_private(&file) => {
                    self.warn(
                        source,
                        url.at,
                        &format!("{file} is hidden or a node's data, so the page does not get it"),
                    );
                }
                Ok(file) if self.target.runner == Runner::Page && urls::is_compiled(&file) => {
                    self.add(file, Some((index, url.at)))?;
                }
                Ok(_) => {}
                Err(why) => self.warn(source, url.at, &why),
            }
        }
        Ok(())
    }

    /// Adds a warning at an offset of `source`, unless it is a package's file. Packages are full of dead code for other platforms.
    fn warn(&mut self, source: &Source, at: usize, why: &str) {
        if !is_installed(&source.name) {
            let place = crate::error::place(&source.name, &source.text, at);
            self.graph.warnings.insert(format!("{place}: warning: {why}"));
        }
    }

    /// Warns about an import that `option` of the `tsconfig.json` would keep but the build has dropped, if nothing else runs its module.
    /// The build drops imports of which no value is used, since they may name code that cannot run here.
    fn warn_of(&mut self, source: &Source, Dropped { import, is_of_types }: &Dropped, option: &str) {
        let Ok(name) = self.resolve(&source.name, import) else {
            return;
        };
        if name.starts_with(BUILT_IN) || self.indices.contains_key(&name) || *is_of_types && is_installed(&name) {
            return;
        }
        let is_empty = |it: &Source| it.stripped.code.trim().is_empty() && it.stripped.imports.is_empty();
        if data::file_of(&name).is_some() || !is_installed(&name) && self.read(&name).is_ok_and(|it| is_empty(&it)) {
            return;
        }
        let specifier = quoted(&import.specifier);
        let why = format!(
            "no value of {specifier} is used, so it does not run, in spite of `{option}`. Write `import {specifier}` or `import type`"
        );
        self.warn(source, import.at, &why);
    }

    fn meaning(&mut self, name: &str) -> Meaning {
        match has_extension(name, &["ts", "mts", "cts"]) && !is_installed(name) && !name.starts_with(BUILT_IN) {
            true => self.resolver.meaning(&self.resolver.files.path(name)),
            false => Meaning::default(),
        }
    }

    fn add(&mut self, name: String, importer: Option<(usize, usize)>) -> Result<usize, ScriptError> {
        if let Some(index) = self.indices.get(&name) {
            return Ok(*index);
        }
        let path = self.resolver.files.path(&name);
        let source = match self.target.text_of(&name) {
            Some(text) => Source::cached(
                self.cache,
                &name,
                text.into(),
                None,
                self.target.environment,
                ClassFields::Defined,
            ),
            None => self.read(&name),
        };
        let source = source.map_err(|ScriptError(fault)| match importer.filter(|_| is_installed(&name)) {
            Some((index, at)) => ScriptError(format!(
                "{fault}{}{}",
                self.graph.step(index, at),
                self.graph.chain(index)
            )),
            None => ScriptError(fault),
        })?;
        self.graph.modules.push(Module {
            source,
            imported: Vec::new(),
            is_written_for_node: !name.starts_with(BUILT_IN) && self.resolver.is_written_for_node(&path),
            importer,
        });
        self.indices.insert(name, self.graph.modules.len() - 1);
        Ok(self.graph.modules.len() - 1)
    }

    fn read_data(&mut self, file: &str, data_type: DataType) -> Result<Source, ScriptError> {
        let path = self.resolver.files.path(file);
        self.data_bytes += self.resolver.files.look_for(&path).map_or(0, |(_, len)| len);
        if self.data_bytes > self.target.data_bytes_max {
            return Err(ScriptError(data::too_much(file, self.target.data_bytes_max)));
        }
        data::source(self.resolver.files, &path, data_type, self.target.runner)
    }

    fn read(&mut self, name: &str) -> Result<Arc<Source>, ScriptError> {
        if let Some((file, data_type)) = data::file_of(name) {
            return self.read_data(file, data_type).map(Arc::new);
        }
        let fields = self.meaning(name).fields;
        let (files, target, of_wasm) = (&mut *self.resolver.files, self.target, wasm::file_of(name));
        let path = files.path(of_wasm.unwrap_or(name));
        let len = files.look_for(&path).map_or(0, |(_, len)| len);
        let too_large = || {
            let mib = target.source_bytes_max >> 20;
            ScriptError(format!("{name} makes the script larger than {mib} MiB"))
        };
        let text = match of_wasm {
            Some(file) if len > target.wasm_bytes_max => return Err(wasm::too_much(file, target.wasm_bytes_max)),
            Some(_) => read_bytes(&path).and_then(|bytes| wasm::as_javascript(name, &bytes, target.runner)),
            None if len > target.source_bytes_max + 2 * target.wasm_bytes_max => return Err(too_large()),
            None => files
                .read(&path)
                .and_then(|text| glue::without_fs(text, |file| wasm::bytes_beside(files, &path, file))),
        };
        let text = text.map_err(|why| ScriptError(format!("{} {why}", of_wasm.unwrap_or(name))))?;
        let embedded = wasm::embedded_len(&text);
        self.bytes += text.len() as u64 - embedded;
        self.wasm_bytes += embedded * 3 / 4;
        if of_wasm.is_some() && wasm::lies_beside(len, target.runner) {
            self.wasm_bytes += len;
        }
        if self.bytes > target.source_bytes_max {
            return Err(too_large());
        } else if self.wasm_bytes > target.wasm_bytes_max {
            return Err(wasm::too_much(of_wasm.unwrap_or(name), target.wasm_bytes_max));
        }
        Source::cached(
            self.cache,
            name,
            text,
            Some((files, &path)),
            self.target.environment,
            fields,
        )
    }

    fn resolve(&mut self, from: &str, import: &Import) -> Result<String, String> {
        let (specifier, packages) = (import.specifier.as_str(), self.target.packages);
        match (from.starts_with(BUILT_IN), specifier.strip_prefix("./")) {
            (true, Some(sibling)) => return Ok(format!("{BUILT_IN}{sibling}")),
            // An entry names the author's file.
            (true, None) => return Ok(specifier.to_owned()),
            (false, _) => {}
        }
        if let Some((_, name)) = packages.iter().find(|(package, _)| *package == specifier) {
            return Ok(format!("{BUILT_IN}{name}"));
        }
        if specifier.split(['/', ':']).next() == Some("rookery") {
            let packages: Vec<String> = packages.iter().map(|(package, _)| quoted(package)).collect();
            let (runner, packages) = (self.target.runner.in_words(), packages.join(" and "));
            return Err(format!(
                "{specifier:?} cannot be imported here; {runner} has {packages}"
            ));
        }
        let verb = if import.is_require() {
            Verb::Require
        } else {
            Verb::Import
        };
        let (specifier, data_type) = match specifier.strip_suffix(data::RAW) {
            Some(specifier) => (specifier, import.data_type.or(Some(DataType::Text))),
            None => (wasm::file_of(specifier).unwrap_or(specifier), import.data_type),
        };
        let Some(path) = self
            .resolver
            .resolve(&self.resolver.files.path(from), specifier, verb)?
        else {
            return Ok(EMPTY.into());
        };
        let file = self.resolver.files.name(&path);
        let file = match self.indices.contains_key(&file) {
            true => file,
            false => self.names.entry(real(&path)).or_insert(file).clone(),
        };
        match data_type {
            Some(_) if !self.resolver.files.is_open_to(from, &path) => Err(format!(
                "a package cannot import {file}, which is outside of node_modules"
            )),
            Some(data_type) => Ok(data_type.module_of(file)),
            None if is_script(&path) || has_extension(&path, &["json", "wasm"]) => Ok(wasm::name_for(file, import)),
            None => Err(data::advice(&file, specifier, matches!(import.how, How::Later(_)))),
        }
    }
}

impl Graph {
    /// Creates an error at an offset of the module `index`. For a package's module, it also lists the imports that lead there.
    pub(crate) fn fault(&self, index: usize, at: usize, why: String) -> ScriptError {
        let source = &self.modules[index].source;
        let ScriptError(fault) = ScriptError::at(&source.name, &source.text, at, why);
        ScriptError(fault + &self.chain(index))
    }

    /// A line for each import between the author's files and this module.
    pub(crate) fn chain(&self, mut index: usize) -> String {
        let mut chain = String::new();
        while let Some((importer, at)) = self.modules[index].importer
            && is_installed(&self.modules[index].source.name)
        {
            chain += &self.step(importer, at);
            index = importer;
        }
        chain
    }

    fn step(&self, importer: usize, at: usize) -> String {
        let source = &self.modules[importer].source;
        format!(
            "\n  imported at {}",
            crate::error::place(&source.name, &source.text, at)
        )
    }
}

impl Target<'_> {
    fn text_of(&self, name: &str) -> Option<&str> {
        match name {
            INTEROP => Some(include_str!("../sdk/commonjs.ts")),
            EMPTY => Some(""),
            _ => {
                let name = name.strip_prefix(BUILT_IN)?;
                self.built_in
                    .iter()
                    .find(|(own, _)| *own == name)
                    .map(|(_, text)| *text)
            }
        }
    }
}
