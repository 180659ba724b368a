//! A project's web page: the files in `client/`, with `main.ts` and what it imports as JavaScript.

mod dist;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::Context;
use rookery_admin::pages::folder::SERVED_BY_NODE;
use rookery_config::text;
use rookery_script::Project;

use super::types::game_values;
use super::{Script, files_below};
use dist::Sources;

pub const CLIENT_JS: &str = include_str!("../../../assets/client.js");
pub const STATE_JS: &str = include_str!("../../../assets/state.js");
pub(super) const BACKEND_JS: &str = include_str!("../../../assets/backend.js");
pub const INDEX: &str = "index.html";

/// The scripts that a page begins with, by their names without an extension.
pub const MAIN: &str = "main";
pub const BOT: &str = "bot";

const DIR: &str = "client";

#[derive(Debug, Clone)]
pub struct Site {
    dir: PathBuf,
    /// What differs from the files there.
    made: BTreeMap<String, String>,
    /// The files that scripts name, wherever they are.
    assets: BTreeMap<String, PathBuf>,
}

impl Site {
    pub fn exists(script: &Script) -> bool {
        script.root.join(DIR).join(INDEX).is_file()
    }

    /// `server` is an expression of JavaScript.
    pub fn build(
        script: &Script,
        sources: &mut Project,
        entries: &[&str],
        module: &str,
        server: &str,
    ) -> anyhow::Result<Self> {
        let dir = script.root.join(DIR);
        for file in files_below(&dir)? {
            sources.look_for(&format!("{DIR}/{file}"));
        }
        let entries = entries.iter().filter_map(|entry| {
            let files = ["ts", "js"].map(|kind| format!("{DIR}/{entry}.{kind}"));
            Some((
                format!("{entry}.js"),
                files.into_iter().find(|file| sources.look_for(file).is_some())?,
            ))
        });
        let entries: Vec<_> = entries.collect();
        let mut made = sources.page(
            &entries,
            &[
                ("@rookery/client", CLIENT_JS),
                ("@rookery/client/state", STATE_JS),
                ("@rookery/client/backend", BACKEND_JS),
                ("rookery/game", &game_values(module, server)),
            ],
        )?;
        sources.page_warnings().iter().for_each(|line| eprintln!("{line}"));
        let index = text::read(&dir.join(INDEX)).with_context(|| format!("{DIR}/{INDEX}"))?;
        // Web servers take `.ts` for a video.
        made.insert(
            INDEX.into(),
            index.replace("main.ts\"", "main.js\"").replace("main.ts'", "main.js'"),
        );
        let assets = sources.page_assets().clone();
        Ok(Self { dir, made, assets })
    }

    pub fn has_bot(&self) -> bool {
        self.made.contains_key(&format!("{BOT}.js"))
    }

    /// A file by its path in a URL, without escapes and the first `/`. Nothing that is hidden or outside is found, unless a script names it.
    pub fn read(&self, path: &str) -> Option<Vec<u8>> {
        if let Some(text) = self.made.get(path) {
            return Some(text.clone().into_bytes());
        }
        if let Some(file) = self.assets.get(path) {
            return std::fs::read(file).ok();
        }
        let is_hidden = path.split('/').any(|part| part.starts_with('.'));
        std::fs::read(rookery_platform::paths::below(&self.dir, path).filter(|_| !is_hidden)?).ok()
    }

    /// Writes the page for a web server, with hashed names and without sources. Files in `out` that no build has written stay.
    pub fn write(&self, out: &Path) -> anyhow::Result<()> {
        dist::write_site(self, out, Sources::LeftOut)
    }

    /// Writes the page with source maps, which hold the author's files.
    pub fn write_with_sources(&self, out: &Path) -> anyhow::Result<()> {
        dist::write_site(self, out, Sources::Included)
    }
}

/// The expression for the server of a page that was told none: its own directory if a node serves it there, behind a proxy with a path,
/// and otherwise its origin.
pub fn own_server() -> String {
    format!(
        "new URL(\".\", import.meta.url).pathname !== \"/\" && (await fetch(import.meta.url)).headers.has(\"{SERVED_BY_NODE}\") \
         ? new URL(\".\", import.meta.url).href : location.origin"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::script::write;

    #[test]
    fn nothing_hidden_or_outside_of_the_page_is_served() {
        let dir = tempfile::tempdir().unwrap();
        for file in ["match.ts", "client/index.html", "client/art/a b.png", "client/.env"] {
            write(&dir.path().join(file), "<script src='./main.ts'>").unwrap();
        }
        let script = Script::at(dir.path()).unwrap();
        let site = Site::build(&script, &mut script.sources(), &[MAIN], "game", "0").unwrap();
        assert_eq!(site.read(INDEX).unwrap(), b"<script src='./main.js'>");
        assert!(site.read("art/a b.png").is_some());
        for path in [
            "../match.ts",
            "art/../../match.ts",
            ".env",
            "art",
            dir.path().join("match.ts").to_str().unwrap(),
        ] {
            assert_eq!(site.read(path), None, "{path}");
        }
    }
}
