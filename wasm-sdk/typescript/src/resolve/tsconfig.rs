//! Finds and reads the `tsconfig.json` that a file belongs to: its `paths`, `baseUrl` and `rootDirs`, and the options that change the
//! meaning of the file's code. A build honours each of these, or warns that it does not.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use super::coverage::Coverage;
use super::json::{Json, Tie};
use super::{Resolver, Verb, is_relative};
use crate::files::{is_installed, joined, parent};
use crate::strip::ClassFields;

/// The most files that one configuration may consist of through `extends`. More are assumed to be a cycle.
const FILES_MAX: usize = 64;

/// The options that a build ignores, with which `tsc` may resolve imports to different files than the build.
const IGNORED: [&str; 2] = ["customConditions", "moduleSuffixes"];

/// The `tsconfig.json` options that change the meaning of a TypeScript file's code.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Meaning {
    pub(crate) fields: ClassFields,
    /// The name of the option, if one is set, that makes `tsc` keep an `import` of which no value is used.
    pub(crate) keeps_imports: Option<&'static str>,
}

/// A `tsconfig.json`, merged with the files that it extends.
#[derive(Default)]
pub(super) struct Config {
    file: PathBuf,
    options: BTreeMap<String, Json>,
    coverage: Coverage,
    /// The files of its own `references`, which are not inherited.
    references: Vec<PathBuf>,
    /// A warning for each file that is extended but does not exist.
    missing: Vec<String>,
    roots: Vec<PathBuf>,
    /// The option `paths`, with the directory of the file that sets it.
    paths: Option<(Json, PathBuf)>,
    base: Option<PathBuf>,
    files: usize,
}

impl Config {
    /// The targets of the entry of `paths` that fits a name.
    fn targets(&self, name: &str) -> Option<Vec<PathBuf>> {
        let (paths, dir) = self.paths.as_ref()?;
        let (targets, star) = paths.matching(name, Tie::First)?;
        let (dir, home) = (self.base.as_ref().unwrap_or(dir), parent(&self.file));
        let targets = targets.items().iter().filter_map(Json::text);
        Some(
            targets
                .map(|target| placed(dir, home, &target.replacen('*', star, 1)))
                .collect(),
        )
    }

    fn meaning(&self) -> Meaning {
        let word = |key: &str| self.options.get(key).and_then(Json::text).map(str::to_ascii_lowercase);
        let is_on = |key: &&str| self.options.get(*key) == Some(&Json::Other);
        // Without a target, bundlers and the compiler from its version 6 take a recent one.
        let year = word("target").and_then(|target| target.strip_prefix("es")?.parse::<u32>().ok());
        let defines = match self.options.get("useDefineForClassFields") {
            None | Some(Json::None) => year.is_none_or(|year| year >= 2022),
            Some(value) => *value != Json::False,
        };
        let older = word("importsNotUsedAsValues").filter(|word| word != "remove");
        Meaning {
            fields: if defines {
                ClassFields::Defined
            } else {
                ClassFields::Assigned
            },
            keeps_imports: ["verbatimModuleSyntax", "preserveValueImports"]
                .into_iter()
                .find(is_on)
                .or(older.map(|_| "importsNotUsedAsValues")),
        }
    }
}

impl Resolver<'_> {
    /// Returns the options that affect a TypeScript file's meaning. If its configuration is unreadable, it warns and returns defaults.
    pub(crate) fn meaning(&mut self, file: &Path) -> Meaning {
        let config = match self.configs_of(file).as_deref() {
            Ok([config, ..]) => Rc::clone(config),
            Ok([]) => return Meaning::default(),
            Err(why) => {
                self.warnings
                    .insert(format!("warning: {why}, so its options are not honoured"));
                return Meaning::default();
            }
        };
        let name = self.files.name(&config.file);
        let is_set = |key: &&str| matches!(config.options.get(*key), Some(Json::List(items)) if !items.is_empty());
        for key in IGNORED.into_iter().filter(is_set) {
            let warning = format!(
                "{name}: warning: the build does not honour `{key}`, and may import other files than the compiler. Use `paths`"
            );
            self.warnings.insert(warning);
        }
        config.meaning()
    }

    /// Returns the configurations to try for a file. First is the one that lists the file, among the nearest `tsconfig.json` and its
    /// references. Then come all of these, since any of them may import a file that none lists. Configurations further up are ignored,
    /// because `tsc` compiles what a project imports with that project's options.
    fn configs_of(&mut self, file: &Path) -> Result<Vec<Rc<Config>>, String> {
        if is_installed(&self.files.name(file)) {
            return Ok(Vec::new());
        }
        let mut candidates = parent(file)
            .ancestors()
            .flat_map(|dir| ["tsconfig.json", "jsconfig.json"].map(|name| dir.join(name)));
        let Some(path) = candidates.find(|path| self.files.look_for(path).is_some()) else {
            return Ok(Vec::new());
        };
        let nearest = self.config(&path)?;
        let mut found = Vec::from_iter(self.owner(&path, file, &mut BTreeSet::new()));
        for path in [&path].into_iter().chain(&nearest.references) {
            found.push(self.config(path)?);
        }
        self.warnings
            .extend(found.iter().flat_map(|config| &config.missing).cloned());
        Ok(found)
    }

    /// Finds the configuration that lists `file`, among the one at `path` and its references. References are preferred, because Vite's
    /// projects keep their options there.
    fn owner(&mut self, path: &Path, file: &Path, seen: &mut BTreeSet<PathBuf>) -> Option<Rc<Config>> {
        let config = self.config(path).ok().filter(|_| seen.insert(path.into()))?;
        let referred = config.references.iter().find_map(|path| self.owner(path, file, seen));
        referred.or_else(|| config.coverage.has(parent(path), file).then_some(config))
    }

    /// Returns the paths that the specifier `name` may mean in the file `from`, by `paths` and `baseUrl`, in the order to try them.
    pub(super) fn aliases(&mut self, from: &Path, name: &str) -> Result<Vec<PathBuf>, String> {
        let mut found = Vec::new();
        for config in self.configs_of(from)? {
            found.extend(config.targets(name).unwrap_or_default());
            found.extend(config.base.as_ref().map(|base| joined(base, name)));
        }
        found.retain(|path| !is_for_editors(path));
        Ok(found)
    }

    /// Returns the paths that correspond to `path` in each of the `rootDirs`.
    pub(super) fn in_other_roots(&mut self, from: &Path, path: &Path) -> Vec<PathBuf> {
        let configs = self.configs_of(from).unwrap_or_default();
        let roots = configs.first().map_or(&[][..], |config| &config.roots);
        let rests = roots.iter().filter_map(|root| path.strip_prefix(root).ok());
        let rest = rests.min_by_key(|rest| rest.as_os_str().len());
        roots.iter().filter_map(|root| Some(root.join(rest?))).collect()
    }

    /// Builds the error for a specifier that was not found, using the `tsconfig.json`. `otherwise` is the message if it is no alias.
    pub(super) fn explain_alias(&mut self, from: &Path, name: &str, otherwise: String) -> String {
        let configs = self.configs_of(from).unwrap_or_default();
        let aliased = configs.iter().find_map(|config| {
            // The pattern `*` fits the names of all packages too.
            config
                .paths
                .as_ref()?
                .0
                .matching(name, Tie::First)
                .filter(|(_, star)| *star != name)?;
            let target = config.targets(name)?.into_iter().find(|path| !is_for_editors(path))?;
            let [target, config] = [&target, &config.file].map(|path| self.files.name(path));
            Some(format!(
                "there is no file {target}, which {name:?} means by the `paths` of {config}"
            ))
        });
        match (aliased, configs.iter().find_map(|config| config.missing.first())) {
            (Some(why), _) => why,
            (None, Some(warning)) => format!("{otherwise}\n  {warning}"),
            (None, None) => otherwise,
        }
    }

    fn config(&mut self, file: &Path) -> Result<Rc<Config>, String> {
        if let Some(known) = self.configs.get(file) {
            return Ok(Rc::clone(known));
        }
        let mut config = Config {
            file: file.into(),
            ..Config::default()
        };
        self.gather(file, parent(file), &mut config)?;
        let json = self.json(file)?;
        let references = json.iter().flat_map(|json| json.get("references").items());
        let references = references.filter_map(|one| one.get("path").text());
        config.references = references
            .filter_map(|path| self.config_at(parent(file), path))
            .collect();
        Ok(Rc::clone(self.configs.entry(file.into()).or_insert(config.into())))
    }

    /// Merges `file` and the files that it extends into `merged`. A missing extended file is skipped with a warning, or silently if it is
    /// under `.rookery`, which is not committed.
    fn gather(&mut self, file: &Path, home: &Path, merged: &mut Config) -> Result<(), String> {
        merged.files += 1;
        if merged.files > FILES_MAX {
            return Err(format!("{} extends itself", self.files.name(file)));
        }
        let (Some(config), dir) = (self.json(file)?, parent(file)) else {
            return Ok(());
        };
        for extended in config.get("extends").items().iter().filter_map(Json::text) {
            match self.extended(file, &extended.replace('\\', "/")) {
                Some(found) => self.gather(&found, home, merged)?,
                None if extended.contains(".rookery") => {}
                None => merged.missing.push(format!(
                    "{}: warning: it extends {extended:?}, which is not there, so those options are not honoured",
                    self.files.name(file)
                )),
            }
        }
        let all_placed = |list: &Json| -> Vec<PathBuf> {
            let paths = list.items().iter().filter_map(Json::text);
            paths.map(|path| placed(dir, home, path)).collect()
        };
        let Coverage {
            files,
            include,
            exclude,
        } = &mut merged.coverage;
        for (key, patterns) in [("files", files), ("include", include), ("exclude", exclude)] {
            if let list @ Json::List(_) = config.get(key) {
                *patterns = Some(all_placed(list));
            }
        }
        // A `null` takes back what was inherited.
        for (key, value) in config.get("compilerOptions").fields() {
            match key.as_str() {
                "baseUrl" => merged.base = all_placed(value).pop(),
                "paths" => merged.paths = Some((value.clone(), dir.into())),
                "rootDirs" => merged.roots = all_placed(value),
                _ => drop(merged.options.insert(key.clone(), value.clone())),
            }
        }
        Ok(())
    }

    /// Resolves an entry of `extends` to a file.
    fn extended(&mut self, from: &Path, name: &str) -> Option<PathBuf> {
        let is_path = name.starts_with('.') || Path::new(name).has_root();
        let beside = is_path.then(|| self.config_at(parent(from), name)).flatten();
        if beside.is_some() || is_relative(name) || name.is_empty() {
            return beside;
        }
        self.by_name(from, name, Verb::Extend).ok()
    }

    fn config_at(&mut self, dir: &Path, path: &str) -> Option<PathBuf> {
        self.file_or_directory(&placed(dir, dir, path), Verb::Extend).ok()?
    }
}

/// Whether a path leads to a copy of the SDKs, or to declarations of types.
fn is_for_editors(path: &Path) -> bool {
    let is_declaration = |ending| path.to_string_lossy().ends_with(ending);
    path.iter().any(|part| part == ".rookery") || [".d.ts", ".d.mts", ".d.cts"].into_iter().any(is_declaration)
}

/// Makes a path from a `tsconfig.json` absolute. It is relative to `dir`, or with the prefix `${configDir}` to `home`, the directory of the
/// configuration that extends the others.
fn placed(dir: &Path, home: &Path, path: &str) -> PathBuf {
    let path = path.replace('\\', "/");
    match path.strip_prefix("${configDir}") {
        Some(rest) => joined(home, rest.trim_start_matches('/')),
        None => joined(dir, &path),
    }
}
