//! The `tsconfig.json` that is nearest to a file: its `paths` and `baseUrl`, and the options that change what the file means. A build
//! honours each of these, or warns of it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::Resolver;
use super::json::Json;
use crate::files::{joined, parent, real};
use crate::strip::ClassFields;

/// How many files one configuration may be made of. More are taken for a circle.
const FILES_MAX: usize = 64;

/// Options with which the compiler picks other files than a build does.
const IGNORED: [&str; 3] = ["customConditions", "moduleSuffixes", "rootDirs"];

/// What the options say about a file of TypeScript.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Meaning {
    pub(crate) fields: ClassFields,
    /// The option that keeps an `import` of which no value is used.
    pub(crate) keeps_imports: Option<&'static str>,
}

/// A configuration with those that it extends.
#[derive(Default)]
struct Config {
    options: BTreeMap<String, Json>,
    /// The files and directories that `files` and `include` begin with; none if it has neither.
    covered: Option<Vec<PathBuf>>,
    /// With the directory of the file that has them.
    paths: Option<(Json, PathBuf)>,
    base: Option<PathBuf>,
    files: usize,
}

impl Config {
    fn meaning(&self) -> Meaning {
        let word = |key: &str| self.options.get(key).and_then(Json::text).map(str::to_ascii_lowercase);
        let is_on = |key: &&str| self.options.get(*key) == Some(&Json::Other);
        // Without a target, bundlers and the compiler from its version 6 take a recent one.
        let year = word("target").and_then(|target| target.strip_prefix("es")?.parse::<u32>().ok());
        let defines = match self.options.get("useDefineForClassFields") {
            Some(value) => *value != Json::None,
            None => year.is_none_or(|year| year >= 2022),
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
    /// A configuration that cannot be read gives a warning, and the defaults.
    pub(crate) fn meaning(&mut self, file: &Path) -> Meaning {
        let (name, config) = match self.config_of(file) {
            Ok(Some(found)) => found,
            Ok(None) => return Meaning::default(),
            Err(why) => {
                self.warnings
                    .insert(format!("warning: {why}, so its options are not honoured"));
                return Meaning::default();
            }
        };
        let is_set = |key: &&str| matches!(config.options.get(*key), Some(Json::List(items)) if !items.is_empty());
        for key in IGNORED.into_iter().filter(is_set) {
            let warning = format!(
                "{name}: warning: the build does not honour `{key}`, and may import other files than the compiler. Use `paths`"
            );
            self.warnings.insert(warning);
        }
        config.meaning()
    }

    /// The first configuration that covers a file, or else the nearest; with its name.
    fn config_of(&mut self, file: &Path) -> Result<Option<(String, Config)>, String> {
        let mut nearest = None;
        for path in self.configs(parent(file))? {
            let (mut config, home) = (Config::default(), parent(&path));
            self.gather(&path, home, &mut config)?;
            let covers = match &config.covered {
                Some(covered) => covered.iter().any(|start| file.starts_with(start)),
                None => file.starts_with(home),
            };
            if covers {
                return Ok(Some((self.files.name(&path), config)));
            }
            nearest.get_or_insert((self.files.name(&path), config));
        }
        Ok(nearest)
    }

    /// The nearest configuration, and those that it refers to: Vite's projects have their options there.
    fn configs(&mut self, dir: &Path) -> Result<Vec<PathBuf>, String> {
        let candidates = dir
            .ancestors()
            .flat_map(|dir| ["tsconfig.json", "jsconfig.json"].map(|file| dir.join(file)));
        let Some(nearest) = candidates.into_iter().find(|file| self.files.look_for(file).is_some()) else {
            return Ok(Vec::new());
        };
        let config = self.json(&nearest)?.unwrap_or_else(|| Json::None.into());
        let references = config
            .get("references")
            .items()
            .iter()
            .filter_map(|one| one.get("path").text());
        let references: Vec<_> = references
            .filter_map(|path| self.config_at(&joined(parent(&nearest), path)))
            .collect();
        Ok([nearest].into_iter().chain(references).collect())
    }

    /// The paths that a name may stand for in this directory, in their order.
    pub(super) fn aliases(&mut self, dir: &Path, name: &str) -> Result<Vec<PathBuf>, String> {
        let mut found = Vec::new();
        for file in self.configs(dir)? {
            let (mut merged, home) = (Config::default(), parent(&file));
            self.gather(&file, home, &mut merged)?;
            if let Some((paths, dir)) = &merged.paths
                && let Some((targets, star)) = paths.matching(name)
            {
                let (dir, targets) = (
                    merged.base.as_ref().unwrap_or(dir),
                    targets.items().iter().filter_map(Json::text),
                );
                found.extend(targets.map(|target| placed(dir, home, &target.replacen('*', star, 1))));
            }
            found.extend(merged.base.map(|base| joined(&base, name)));
        }
        // The copies of the SDKs and the declarations of types are for editors.
        found.retain(|path| !path.iter().any(|part| part == ".rookery") && !path.to_string_lossy().ends_with(".d.ts"));
        Ok(found)
    }

    /// A file that is extended and missing is passed over, and `.rookery` without a word: it is not committed.
    fn gather(&mut self, file: &Path, home: &Path, merged: &mut Config) -> Result<(), String> {
        merged.files += 1;
        if merged.files > FILES_MAX {
            return Err(format!("{} extends itself", self.files.name(file)));
        }
        let (Some(config), dir) = (self.json(file)?, parent(file)) else {
            return Ok(());
        };
        for extended in config.get("extends").items().iter().filter_map(Json::text) {
            let found = match extended.starts_with(['.', '/']) {
                true => self.config_at(&joined(dir, extended)),
                false => {
                    let mut installed = dir.ancestors().map(|dir| joined(&dir.join("node_modules"), extended));
                    installed.find_map(|path| self.config_at(&path)).map(|path| real(&path))
                }
            };
            match found {
                Some(found) => self.gather(&found, home, merged)?,
                None if extended.contains(".rookery") => {}
                None => {
                    let name = self.files.name(file);
                    let warning = format!(
                        "{name}: warning: it extends {extended:?}, which is not there, so those options are not honoured"
                    );
                    self.warnings.insert(warning);
                }
            }
        }
        let lists = [config.get("files"), config.get("include")];
        if lists.iter().any(|list| matches!(list, Json::List(_))) {
            let start = |pattern: &str| {
                pattern
                    .split('/')
                    .take_while(|part| !part.contains(['*', '?']))
                    .collect::<Vec<_>>()
                    .join("/")
            };
            let patterns = lists.iter().flat_map(|list| list.items()).filter_map(Json::text);
            merged.covered = Some(patterns.map(|pattern| placed(dir, home, &start(pattern))).collect());
        }
        let options = config.get("compilerOptions");
        merged.options.extend(options.fields().iter().cloned());
        if let Some(base) = options.get("baseUrl").text() {
            merged.base = Some(placed(dir, home, base));
        }
        if let paths @ Json::Object(_) = options.get("paths") {
            merged.paths = Some((paths.clone(), dir.into()));
        }
        Ok(())
    }

    fn config_at(&mut self, path: &Path) -> Option<PathBuf> {
        let candidates = [
            path.into(),
            path.with_added_extension("json"),
            path.join("tsconfig.json"),
        ];
        candidates.into_iter().find(|file| self.files.look_for(file).is_some())
    }
}

/// `home` is the directory of the configuration that extends the others.
fn placed(dir: &Path, home: &Path, path: &str) -> PathBuf {
    match path.strip_prefix("${configDir}") {
        Some(rest) => joined(home, rest.trim_start_matches('/')),
        None => joined(dir, path),
    }
}
