//! Watches the sources of a Rust crate: its own, those of the local crates that it depends on, and the files that they include. Cargo
//! decides what to compile again.
//!
//! Invariant: a file that changes during a build leads to another build.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use super::watch::Stamp;

/// How often a crate's sources are checked for changes. A check reads a few hundred directory entries, most of them the SDK's, and a build
/// takes seconds.
const CHECK_EVERY: Duration = Duration::from_millis(200);

type Stamps = BTreeMap<PathBuf, Stamp>;

pub(super) struct CrateSources {
    dir: PathBuf,
    /// The files and package folders that are watched for changes.
    known: BTreeSet<PathBuf>,
    /// The files' metadata at the last build. `None` once any of them has changed.
    built: Option<Stamps>,
    checked: Instant,
}

impl CrateSources {
    pub(super) fn new(dir: &Path) -> Self {
        Self {
            dir: dir.into(),
            known: [dir.into()].into(),
            built: None,
            checked: Instant::now(),
        }
    }

    pub(super) fn dir(&self) -> &Path {
        &self.dir
    }

    pub(super) fn have_changed(&mut self) -> bool {
        if self.built.is_some() && self.checked.elapsed() >= CHECK_EVERY {
            let now = self.stamps();
            self.built.take_if(|built| *built != now);
            self.checked = Instant::now();
        }
        self.built.is_none()
    }

    /// Runs a build of the crate, which adds what it has read to the known files and folders.
    pub(super) fn follow<T>(&mut self, build: impl FnOnce(&Path, &mut BTreeSet<PathBuf>) -> T) -> T {
        let (began, mut stamps) = (SystemTime::now(), self.stamps());
        let built = build(&self.dir, &mut self.known);
        for (file, stamp) in self.stamps() {
            // Of a file that was not known, the compiler may have read an earlier version.
            if stamp.changed.is_none_or(|changed| changed < began) {
                stamps.entry(file).or_insert(stamp);
            }
        }
        self.built = Some(stamps);
        built
    }

    fn stamps(&self) -> Stamps {
        let (mut folders, mut files): (Vec<PathBuf>, Vec<PathBuf>) =
            self.known.iter().cloned().partition(|path| path.is_dir());
        while let Some(folder) = folders.pop() {
            for entry in folder.read_dir().into_iter().flatten().flatten() {
                let (path, name) = (entry.path(), entry.file_name());
                let name = name.to_string_lossy();
                // Editors keep their copies in hidden files, and cargo marks its target directories, whatever their names.
                match entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                    _ if name.starts_with('.') => {}
                    true if name == "node_modules" || path.join("CACHEDIR.TAG").exists() => {}
                    true => folders.push(path),
                    false if name == "Cargo.toml" || name.ends_with(".rs") => files.push(path),
                    false => {}
                }
            }
        }
        let stamped = files
            .into_iter()
            .filter_map(|file| Stamp::of(&file).ok().map(|stamp| (file, stamp)));
        stamped.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::script::write;

    fn have_changed(sources: &mut CrateSources) -> bool {
        sources.checked -= CHECK_EVERY;
        sources.have_changed()
    }

    #[test]
    fn what_a_build_reads_leads_to_another_one_and_what_it_writes_does_not() {
        let dir = tempfile::tempdir().unwrap();
        let at = |path: &str| dir.path().join(path);
        for file in [
            "game/Cargo.toml",
            "game/src/lib.rs",
            "game/out/CACHEDIR.TAG",
            "game/map.txt",
            "rules/src/lib.rs",
        ] {
            write(&at(file), "").unwrap();
        }
        let mut sources = CrateSources::new(&at("game"));
        let build = |_: &Path, known: &mut BTreeSet<PathBuf>| known.extend([at("rules"), at("game/map.txt")]);
        assert!(have_changed(&mut sources));
        for file in [
            "game/src/lib.rs",
            "game/src/new/deep.rs",
            "game/Cargo.toml",
            "game/map.txt",
            "rules/src/lib.rs",
        ] {
            sources.follow(build);
            for other in [
                "game/out/made.rs",
                "game/game.wasm",
                "game/Cargo.lock",
                "game/src/.#lib.rs",
            ] {
                write(&at(other), file).unwrap();
            }
            assert!(!have_changed(&mut sources), "before {file}");
            write(&at(file), "changed").unwrap();
            assert!(have_changed(&mut sources), "{file}");
        }
    }

    #[test]
    fn a_change_during_a_build_is_not_missed() {
        let dir = tempfile::tempdir().unwrap();
        let (own, included) = (dir.path().join("src/lib.rs"), dir.path().join("map.txt"));
        write(&own, "").unwrap();
        let mut sources = CrateSources::new(dir.path());
        sources.follow(|_, _| write(&own, "changed").unwrap());
        assert!(have_changed(&mut sources));
        sources.follow(|_, known| {
            let file = std::fs::File::create(&included).unwrap();
            file.set_modified(SystemTime::now() + CHECK_EVERY).unwrap();
            known.insert(included.clone());
        });
        assert!(have_changed(&mut sources));
        sources.follow(|_, _| {});
        assert!(!have_changed(&mut sources));
    }
}
