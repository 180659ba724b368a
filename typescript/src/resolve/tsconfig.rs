//! The `paths` and the `baseUrl` of the `tsconfig.json` that is nearest to a file. No other option of it changes a build.

use std::path::{Path, PathBuf};

use super::Resolver;
use super::json::Json;
use crate::files::{joined, parent, real};

/// How many files one configuration may be made of. More are taken for a circle.
const FILES_MAX: usize = 64;

#[derive(Default)]
struct Aliases {
    /// With the directory of the file that has them.
    paths: Option<(Json, PathBuf)>,
    base: Option<PathBuf>,
    files: usize,
}

impl Resolver<'_> {
    /// The paths that a name may stand for in this directory, in their order.
    pub(super) fn aliases(&mut self, dir: &Path, name: &str) -> Result<Vec<PathBuf>, String> {
        let candidates = dir
            .ancestors()
            .flat_map(|dir| ["tsconfig.json", "jsconfig.json"].map(|file| dir.join(file)));
        let Some(nearest) = candidates.into_iter().find(|file| self.files.look_for(file).is_some()) else {
            return Ok(Vec::new());
        };
        // Vite's projects have their options in files that the main one only refers to.
        let config = self.json(&nearest)?.unwrap_or_else(|| Json::None.into());
        let references = config
            .get("references")
            .items()
            .iter()
            .filter_map(|one| one.get("path").text());
        let references: Vec<_> = references
            .filter_map(|path| self.config_at(&joined(parent(&nearest), path)))
            .collect();
        let mut found = Vec::new();
        for file in [nearest].into_iter().chain(references) {
            let (mut aliases, home) = (Aliases::default(), parent(&file));
            self.gather(&file, home, &mut aliases)?;
            if let Some((paths, dir)) = &aliases.paths
                && let Some((targets, star)) = paths.matching(name)
            {
                let (dir, targets) = (
                    aliases.base.as_ref().unwrap_or(dir),
                    targets.items().iter().filter_map(Json::text),
                );
                found.extend(targets.map(|target| placed(dir, home, &target.replacen('*', star, 1))));
            }
            found.extend(aliases.base.map(|base| joined(&base, name)));
        }
        // The copies of the SDKs and the declarations of types are for editors.
        found.retain(|path| !path.iter().any(|part| part == ".rookery") && !path.to_string_lossy().ends_with(".d.ts"));
        Ok(found)
    }

    /// A file that is extended and missing is passed over: `.rookery` is not committed.
    fn gather(&mut self, file: &Path, home: &Path, aliases: &mut Aliases) -> Result<(), String> {
        aliases.files += 1;
        if aliases.files > FILES_MAX {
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
            found.map_or(Ok(()), |found| self.gather(&found, home, aliases))?;
        }
        let options = config.get("compilerOptions");
        if let Some(base) = options.get("baseUrl").text() {
            aliases.base = Some(placed(dir, home, base));
        }
        if let paths @ Json::Object(_) = options.get("paths") {
            aliases.paths = Some((paths.clone(), dir.into()));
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
