//! Resolves an import to a file, by the rules that bundlers for browsers share.
//!
//! A specifier that is not a path is tried as an alias of the `tsconfig.json`, an entry of `imports`, the importer's own package, and a
//! package in `node_modules`. A package is known by its real directory, which is all that workspaces and pnpm need.
//!
//! The crate `oxc_resolver` does the same, but needs serde_json's `preserve_order`, which Cargo would turn on for the whole server. That
//! changes the bytes of error frames, the answers that modules get, and the digest of worlds that nodes of two versions compare.

mod coverage;
mod json;
mod tsconfig;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use self::json::{Json, Tie};
use self::tsconfig::Config;
pub(crate) use self::tsconfig::Meaning;
use crate::files::{Files, has_extension, is_installed, joined, parent, real};

/// The built-in modules of Node.js that can be imported without the prefix `node:`.
const NODE: &str = "assert async_hooks buffer child_process cluster console constants crypto dgram diagnostics_channel dns domain events \
    fs http http2 https inspector module net os path perf_hooks process punycode querystring readline repl stream string_decoder sys \
    timers tls trace_events tty url util v8 vm wasi worker_threads zlib";

/// The file extensions to try in a project, first those of `tsc` in its order. JSX is found only to be refused by its name.
const OWN_EXTENSIONS: [&str; 9] = ["ts", "tsx", "js", "jsx", "mts", "mjs", "cts", "cjs", "json"];
/// The file extensions to try in an installed package, JavaScript first. A package may ship its sources beside the compiled files.
const INSTALLED_EXTENSIONS: [&str; 9] = ["js", "mjs", "cjs", "json", "ts", "mts", "cts", "tsx", "jsx"];

/// The extensions of the sources that `tsc` takes, in this order, for an import with an extension of JavaScript.
const SOURCES: [(&str, &[&str]); 4] = [
    ("js", &["ts", "tsx"]),
    ("jsx", &["tsx", "ts"]),
    ("mjs", &["mts"]),
    ("cjs", &["cts"]),
];

/// The kind of reference that is being resolved. It selects the conditions, the `package.json` fields and the file extensions that apply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verb {
    Import,
    Require,
    /// The `extends` of a `tsconfig.json`.
    Extend,
}

pub(crate) struct Resolver<'f> {
    pub(crate) files: &'f mut Files,
    /// The conditions that apply in a package's `exports`, besides `default` and `import` or `require`.
    conditions: Vec<&'static str>,
    /// Where the code will run, in words for error messages, such as "a match".
    runner: &'static str,
    parsed: BTreeMap<PathBuf, Rc<Json>>,
    configs: BTreeMap<PathBuf, Rc<Config>>,
    /// The warnings about `tsconfig.json` files.
    pub(crate) warnings: BTreeSet<String>,
}

/// A directory with a `package.json`.
struct Package {
    dir: PathBuf,
    manifest: Rc<Json>,
}

fn is_relative(specifier: &str) -> bool {
    matches!(specifier.split('/').next(), Some("." | ".."))
}

/// Whether npm could have a package of this name. False for aliases such as `~`, `@/a` and `$lib`.
fn is_package_name(name: &str) -> bool {
    let is_word = |word: &str| {
        !word.is_empty()
            && word
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
    };
    match name.strip_prefix('@') {
        Some(scoped) => scoped
            .split_once('/')
            .is_some_and(|(scope, name)| is_word(scope) && is_word(name)),
        None => is_word(name) && !name.starts_with(['.', '_']),
    }
}

impl<'f> Resolver<'f> {
    pub(crate) fn new(files: &'f mut Files, conditions: Vec<&'static str>, runner: &'static str) -> Self {
        Self {
            files,
            conditions,
            runner,
            parsed: BTreeMap::new(),
            configs: BTreeMap::new(),
            warnings: BTreeSet::new(),
        }
    }

    /// Resolves `specifier`, imported by the file `from`, to a file. `None` if a package's `browser` field disables that import.
    pub(crate) fn resolve(&mut self, from: &Path, specifier: &str, verb: Verb) -> Result<Option<PathBuf>, String> {
        let own = self.package_of(from)?;
        let replaced = own.as_ref().filter(|_| !is_relative(specifier)).and_then(|own| {
            let replacement = own
                .manifest
                .get("browser")
                .fields()
                .iter()
                .find(|(name, _)| name == specifier)?;
            Some((own.dir.join("package.json"), replacement.1.text()))
        });
        let file = match replaced {
            Some((_, None)) => return Ok(None),
            Some((manifest, Some(other))) => self.find(&manifest, other, verb)?,
            None => self.find(from, specifier, verb)?,
        };
        let Some(file) = self.for_browsers(file, verb)? else {
            return Ok(None);
        };
        let name = self.files.name(&file);
        if has_extension(&file, &["node"]) {
            Err(format!(
                "{name} is an addon for Node.js, which {} cannot load",
                self.runner
            ))
        } else {
            Ok(Some(file))
        }
    }

    /// Whether Node.js would run the file as an ES module. For such a file the default export of CommonJS is always `module.exports`.
    pub(crate) fn is_written_for_node(&mut self, file: &Path) -> bool {
        has_extension(file, &["mjs", "mts"])
            || is_installed(&self.files.name(file))
                && matches!(self.package_of(file), Ok(Some(own)) if own.manifest.get("type").text() == Some("module"))
    }

    fn find(&mut self, from: &Path, specifier: &str, verb: Verb) -> Result<PathBuf, String> {
        if is_relative(specifier) {
            return self.by_path(from, specifier, verb);
        }
        for alias in self.aliases(from, specifier)? {
            if let Some(found) = self.as_written(&alias, specifier, verb)? {
                return Ok(found);
            }
        }
        self.by_name(from, specifier, verb)
            .map_err(|why| self.explain_alias(from, specifier, why))
    }

    fn by_path(&mut self, from: &Path, specifier: &str, verb: Verb) -> Result<PathBuf, String> {
        let path = joined(parent(from), specifier);
        if let Some(found) = self.as_written(&path, specifier, verb)? {
            return Ok(found);
        }
        let without_links = joined(parent(&real(from)), specifier);
        for other in [without_links].into_iter().chain(self.in_other_roots(from, &path)) {
            if let Some(found) = self.as_written(&other, specifier, verb)? {
                return Ok(found);
            }
        }
        let hint = match specifier.contains('?') {
            true => {
                ". Of Vite's endings only `?raw` is known; for an address, write `new URL(\"./file\", import.meta.url)`"
            }
            false => "",
        };
        Err(format!("there is no file {}{hint}", self.files.name(&path)))
    }

    /// Finds the file for `path`, which `specifier` resolved to. If the specifier ends in a slash or a dot, only a directory is tried.
    fn as_written(&mut self, path: &Path, specifier: &str, verb: Verb) -> Result<Option<PathBuf>, String> {
        match specifier.rsplit('/').next() {
            Some("" | "." | "..") => self.directory(path, verb),
            Some(_) | None => self.file_or_directory(path, verb),
        }
    }

    fn by_name(&mut self, from: &Path, specifier: &str, verb: Verb) -> Result<PathBuf, String> {
        if !specifier.starts_with('#') {
            return self.in_packages(from, specifier, verb);
        }
        let missing = || format!("{specifier:?} is not among the `imports` of a package.json");
        let own = self.package_of(from)?.ok_or_else(missing)?;
        let (target, star) = own
            .manifest
            .get("imports")
            .matching(specifier, Tie::Longest)
            .ok_or_else(missing)?;
        match self.choose(&own, target, star, verb).flatten().ok_or_else(missing)? {
            target if is_relative(&target) => self.target(&own, &target),
            target => self.in_packages(&own.dir.join("package.json"), &target, verb),
        }
    }

    fn in_packages(&mut self, from: &Path, specifier: &str, verb: Verb) -> Result<PathBuf, String> {
        let slashes = specifier.match_indices('/').map(|(at, _)| at);
        let end = slashes.into_iter().nth(usize::from(specifier.starts_with('@')));
        let (name, rest) = specifier.split_at(end.unwrap_or(specifier.len()));
        let needs_node = format!(
            "{specifier:?} is a module of Node.js, which {} does not have",
            self.runner
        );
        if name.starts_with("node:") {
            return Err(needs_node);
        }
        if name.is_empty() || name.contains(':') {
            return Err(format!(
                "{specifier:?} cannot be imported, only packages and files by a path that begins with ./ or ../"
            ));
        }
        if let Some(own) = self.package_of(from)?
            && own.manifest.get("name").text() == Some(name)
            && !matches!(own.manifest.get("exports"), Json::None | Json::False)
        {
            return self.exported(&own, name, rest, verb);
        }
        let mut lacking = None;
        for dir in parent(&real(from))
            .ancestors()
            .filter(|dir| !dir.ends_with("node_modules"))
        {
            let link = dir.join("node_modules").join(name);
            // Looked for by the link, which an installation changes.
            let manifest = self.json(&link.join("package.json"))?;
            let dir = real(&link);
            if let Some(manifest) = manifest {
                lacking.get_or_insert(name);
                if !matches!(manifest.get("exports"), Json::None | Json::False) {
                    let exported = self.exported(
                        &Package {
                            dir: dir.clone(),
                            manifest,
                        },
                        name,
                        rest,
                        verb,
                    );
                    // A configuration is also found where `exports` omits it, as before TypeScript 5.
                    if verb != Verb::Extend || exported.is_ok() {
                        return exported;
                    }
                }
            }
            if let Some(found) = self.as_written(&joined(&dir, &format!(".{rest}")), specifier, verb)? {
                return Ok(found);
            }
        }
        Err(match lacking {
            Some(_) if rest.is_empty() => {
                format!("the package {name} lacks the file that its package.json names; is it built?")
            }
            Some(_) => format!("the package {name} has no file .{rest}"),
            None if NODE.split(' ').any(|module| module == name) => needs_node,
            None if !is_package_name(name) => {
                format!("{specifier:?} names no package, and no `paths` of a tsconfig.json has it as an alias")
            }
            None if self
                .file_or_directory(&joined(parent(from), specifier), verb)?
                .is_some_and(|file| file != from) =>
            {
                format!("the package {name} is not installed; for your own file, write \"./{specifier}\"")
            }
            None => format!("the package {name} is not installed; try `npm install {name}`"),
        })
    }

    /// Resolves a subpath through a package's `exports`. `rest` is the specifier after the package name: empty, or starting with `/`.
    fn exported(&mut self, package: &Package, name: &str, rest: &str, verb: Verb) -> Result<PathBuf, String> {
        let (exports, path) = (package.manifest.get("exports"), format!(".{rest}"));
        let entry = match exports.fields().first() {
            Some((key, _)) if key.starts_with('.') => exports.matching(&path, Tie::Longest),
            Some(_) | None => rest.is_empty().then_some((exports, "")),
        };
        match entry.map(|(target, star)| (self.choose(package, target, star, verb), target)) {
            Some((Some(Some(target)), _)) => self.target(package, &target),
            Some((None, target)) if !target.fields().is_empty() => {
                let conditions: Vec<&str> = target.fields().iter().map(|(key, _)| key.as_str()).collect();
                let (conditions, runner) = (conditions.join(", "), self.runner);
                Err(format!(
                    "the package {name} exports {path:?} only under the conditions {conditions}, and {runner} meets none"
                ))
            }
            Some(_) | None => Err(format!("the package {name} does not export {path:?}")),
        }
    }

    /// Returns the first target of an `exports` or `imports` entry whose conditions apply, with `star` substituted for its `*`.
    /// `Some(None)` means that the target is `null`, which hides the entry.
    fn choose(&mut self, package: &Package, target: &Json, star: &str, verb: Verb) -> Option<Option<String>> {
        match target {
            Json::Text(target) => {
                let target = match target.ends_with('/') && !target.contains('*') {
                    true => format!("{target}{star}"),
                    false => target.replace('*', star),
                };
                // Unlike bundlers, the compiler goes on to the next target.
                let is_passed_over = verb == Verb::Extend
                    && is_relative(&target)
                    && !self
                        .target(package, &target)
                        .is_ok_and(|file| has_extension(file, &["json"]));
                (!is_passed_over).then_some(Some(target))
            }
            Json::None | Json::False | Json::Other => Some(None),
            Json::List(targets) => targets
                .iter()
                .find_map(|target| self.choose(package, target, star, verb).flatten())
                .map(Some),
            Json::Object(targets) => targets.iter().find_map(|(key, target)| {
                self.holds(key, verb)
                    .then(|| self.choose(package, target, star, verb))?
            }),
        }
    }

    fn holds(&self, condition: &str, verb: Verb) -> bool {
        match condition {
            "default" => true,
            other if verb == Verb::Extend => matches!(other, "require" | "types" | "node"),
            "import" => verb == Verb::Import,
            "require" => verb == Verb::Require,
            other => self.conditions.contains(&other),
        }
    }

    fn target(&mut self, package: &Package, target: &str) -> Result<PathBuf, String> {
        let path = joined(&package.dir, target);
        let found = path
            .starts_with(&package.dir)
            .then(|| self.file(&path, Verb::Import))
            .flatten();
        let manifest = self.files.name(&package.dir.join("package.json"));
        found.ok_or_else(|| format!("{manifest} names {target}, which is no file of that package; is it built?"))
    }

    /// Applies the `browser` field of the file's package. Returns the replacement, the file itself, or `None` if the field disables it.
    fn for_browsers(&mut self, file: PathBuf, verb: Verb) -> Result<Option<PathBuf>, String> {
        let Some(package) = self.package_of(&file)? else {
            return Ok(Some(file));
        };
        let means_it = |key: &str| {
            let path = joined(&package.dir, key);
            path == file
                || is_relative(key)
                    && (path == file.with_extension("") || path.join("index") == file.with_extension(""))
        };
        match package
            .manifest
            .get("browser")
            .fields()
            .iter()
            .find(|(key, _)| means_it(key))
        {
            Some((_, Json::Text(other))) => match self.file_or_directory(&joined(&package.dir, other), verb)? {
                Some(found) => Ok(Some(found)),
                None => self.find(&package.dir.join("package.json"), other, verb).map(Some),
            },
            Some((_, Json::None | Json::False)) => Ok(None),
            Some(_) | None => Ok(Some(file)),
        }
    }

    fn file_or_directory(&mut self, path: &Path, verb: Verb) -> Result<Option<PathBuf>, String> {
        self.file(path, verb)
            .map_or_else(|| self.directory(path, verb), |file| Ok(Some(file)))
    }

    /// Finds the file for `path`. The extension may be missing, or be the JavaScript extension that a TypeScript file compiles to. In a
    /// project the source wins, as in `tsc`: a compiled file beside it may be old.
    fn file(&mut self, path: &Path, verb: Verb) -> Option<PathBuf> {
        let is_own = verb != Verb::Extend && !is_installed(&self.files.name(path));
        let extensions = match verb {
            Verb::Extend => &["json"][..],
            Verb::Import | Verb::Require if is_own => &OWN_EXTENSIONS,
            Verb::Import | Verb::Require => &INSTALLED_EXTENSIONS,
        };
        let sources = SOURCES.iter().filter(|(js, _)| has_extension(path, &[js]));
        let sources = Vec::from_iter(
            sources
                .flat_map(|(_, sources)| *sources)
                .map(|ts| path.with_extension(ts)),
        );
        let completed = Vec::from_iter(extensions.iter().map(|extension| path.with_added_extension(extension)));
        let exact = vec![path.to_owned()];
        let order = match is_own {
            true if path.extension().is_none() => [sources, completed, exact],
            true => [sources, exact, completed],
            false => [exact, completed, sources],
        };
        let mut candidates = order.into_iter().flatten();
        candidates
            .clone()
            .find(|file| self.files.look_for(file).is_some())
            .or_else(|| {
                // A package need not have a file that it replaces in browsers.
                let Package { dir, manifest } = self.package_of(path).ok()??;
                let keys = manifest
                    .get("browser")
                    .fields()
                    .iter()
                    .filter(|(key, _)| is_relative(key));
                candidates.find(|file| keys.clone().any(|(key, _)| joined(&dir, key) == *file))
            })
    }

    fn directory(&mut self, dir: &Path, verb: Verb) -> Result<Option<PathBuf>, String> {
        let (fields, index): (&[&str], _) = match verb {
            Verb::Import => (&["browser", "module", "main"], "index"),
            // What `require` gets of an ES module is an object, where the caller may expect a function.
            Verb::Require => (&["browser", "main", "module"], "index"),
            Verb::Extend => (&["tsconfig"], "tsconfig"),
        };
        let manifest = self.json(&dir.join("package.json"))?;
        let mains = manifest
            .iter()
            .flat_map(|manifest| fields.iter().map(|field| manifest.get(field).text()));
        let mains = mains.flatten().map(|main| joined(dir, main)).filter(|main| main != dir);
        let mut candidates = mains
            .flat_map(|main| [main.clone(), main.join(index)])
            .chain([dir.join(index)]);
        Ok(candidates.find_map(|path| self.file(&path, verb)))
    }

    /// Finds the nearest `package.json` above a file. As in Node.js, that includes one that only sets `type`, as many `dist/` folders have.
    fn package_of(&mut self, file: &Path) -> Result<Option<Package>, String> {
        for dir in parent(file)
            .ancestors()
            .take_while(|dir| !dir.ends_with("node_modules"))
        {
            if let Some(manifest) = self.json(&dir.join("package.json"))? {
                return Ok(Some(Package {
                    dir: dir.into(),
                    manifest,
                }));
            }
        }
        Ok(None)
    }

    fn json(&mut self, path: &Path) -> Result<Option<Rc<Json>>, String> {
        if self.files.look_for(path).is_some() && !self.parsed.contains_key(path) {
            let text = self.files.read(path);
            let json = text.and_then(|text| Json::parse(&text).map_err(|error| format!("is not JSON: {error}")));
            let json = json.map_err(|why| format!("{} {why}", self.files.name(path)))?;
            self.parsed.insert(path.into(), json.into());
        }
        Ok(self.parsed.get(path).cloned())
    }
}
