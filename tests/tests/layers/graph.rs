//! Builds the graph of imports between a crate's files, from the names that each file uses.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::source::Source;

type Module = Vec<String>;

/// The files of a crate, by their paths below `src`.
#[derive(Debug, Default)]
pub(crate) struct Graph {
    files: BTreeMap<String, Source>,
    by_module: BTreeMap<Module, String>,
    imports: BTreeMap<String, BTreeSet<String>>,
}

impl Graph {
    pub(crate) fn read(src: &Path) -> Graph {
        let mut graph = Graph::default();
        graph.read_folder(src, "");
        assert!(!graph.files.is_empty(), "{} has no sources", src.display());
        graph.drop_tests();
        for file in graph.files.keys().filter(|file| *file != "main.rs") {
            graph.by_module.insert(module_of(file), file.clone());
        }
        let files: Vec<String> = graph.files.keys().cloned().collect();
        for file in files {
            let imports = graph.imports_of(&file);
            graph.imports.insert(file, imports);
        }
        graph
    }

    fn read_folder(&mut self, src: &Path, below: &str) {
        for entry in std::fs::read_dir(src.join(below)).unwrap() {
            let entry = entry.unwrap();
            let path = format!("{below}{}", entry.file_name().to_str().unwrap());
            if entry.path().is_dir() {
                self.read_folder(src, &format!("{path}/"));
            } else if path.ends_with(".rs") {
                let text = std::fs::read_to_string(entry.path()).unwrap();
                self.files.insert(path, Source::read(&text));
            }
        }
    }

    fn drop_tests(&mut self) {
        let modules = self.files.iter().flat_map(|(file, source)| {
            let tests = source.test_modules.iter();
            tests.map(|name| [module_of(file), vec![name.clone()]].concat())
        });
        let tests: Vec<Module> = modules.collect();
        self.files
            .retain(|file, _| !tests.iter().any(|test| module_of(file).starts_with(test)));
    }

    fn imports_of(&self, file: &str) -> BTreeSet<String> {
        let source = &self.files[file];
        // To hand a name on is not to use it.
        let uses = source
            .uses
            .iter()
            .filter(|named| !named.is_reexport || source.words.contains(&named.alias));
        // A path may begin with a module that the file has imported, as `boards::counts::fold` after `use crate::boards`.
        let whole = |path: &Vec<String>| match source.uses.iter().find(|named| named.alias == path[0]) {
            Some(named) => [&named.path, &path[1..]].concat(),
            None => path.clone(),
        };
        let paths = uses
            .map(|named| named.path.clone())
            .chain(source.inline.iter().map(whole));
        let imports = paths.filter_map(|path| self.resolve(file, &path, 0));
        imports.filter(|to| to != file).collect()
    }

    /// Returns the file of the last module in a path. Re-exported names are followed to their origin.
    fn resolve(&self, file: &str, path: &[String], hops: usize) -> Option<String> {
        let here = module_of(file);
        let mut rest = path;
        let mut module = match path.first()?.as_str() {
            "crate" => {
                rest = &rest[1..];
                Module::new()
            }
            "self" => {
                rest = &rest[1..];
                here
            }
            "super" => {
                let mut module = here;
                while rest.first().is_some_and(|part| part == "super") {
                    module.pop();
                    rest = &rest[1..];
                }
                module
            }
            child => {
                let module = [here.clone(), vec![child.to_owned()]].concat();
                self.by_module.get(&module)?;
                here
            }
        };
        while let Some(part) = rest.first() {
            let child = [module.clone(), vec![part.clone()]].concat();
            if !self.by_module.contains_key(&child) {
                break;
            }
            (module, rest) = (child, &rest[1..]);
        }
        let to = self.by_module.get(&module)?;
        let name = rest.first().cloned().unwrap_or_else(|| "self".into());
        let handed_on = self.files[to]
            .uses
            .iter()
            .find(|named| named.is_reexport && named.alias == name);
        match handed_on {
            Some(named) if hops < 8 && to != file => {
                let found = self.resolve(to, &named.path, hops + 1);
                Some(found.unwrap_or(to.clone()))
            }
            _ => Some(to.clone()),
        }
    }

    pub(crate) fn has(&self, from: &str, to: &str) -> bool {
        self.imports.get(from).is_some_and(|imports| imports.contains(to))
    }

    /// Returns the import cycles: the sets of files that all reach each other through imports.
    pub(crate) fn circles(&self) -> Vec<Vec<String>> {
        let reached: BTreeMap<&str, BTreeSet<&str>> = self
            .imports
            .keys()
            .map(|file| (file.as_str(), self.reach(file)))
            .collect();
        let mut circles = BTreeSet::new();
        for (file, reaches) in &reached {
            let back = reaches.iter().filter(|other| reached[*other].contains(file));
            let circle: Vec<String> = back.map(|other| (*other).to_owned()).collect();
            if circle.len() > 1 {
                circles.insert(circle);
            }
        }
        circles.into_iter().collect()
    }

    fn reach(&self, from: &str) -> BTreeSet<&str> {
        let mut reached = BTreeSet::new();
        let mut next = vec![from];
        while let Some(file) = next.pop() {
            for to in &self.imports[file] {
                if reached.insert(to.as_str()) {
                    next.push(to);
                }
            }
        }
        reached
    }
}

fn module_of(file: &str) -> Module {
    match file.strip_suffix(".rs") {
        Some("lib" | "main") | None => Module::new(),
        Some(path) => path.split('/').map(str::to_owned).collect(),
    }
}

#[test]
fn a_circle_is_seen_through_paths_that_begin_with_a_module() {
    let src = tempfile::tempdir().unwrap();
    std::fs::create_dir(src.path().join("boards")).unwrap();
    for (file, text) in [
        ("lib.rs", "mod batch; mod boards; struct Store(batch::Queue);"),
        ("batch.rs", "use crate::boards; struct Queue(boards::counts::Count);"),
        ("boards.rs", "pub mod counts;"),
        ("boards/counts.rs", "struct Count(crate::Store);"),
    ] {
        std::fs::write(src.path().join(file), text).unwrap();
    }
    assert_eq!(
        Graph::read(src.path()).circles(),
        [["batch.rs", "boards/counts.rs", "lib.rs"]]
    );
}
