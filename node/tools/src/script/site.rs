//! A project's web page: the files in `client/`, with `main.ts` and what it imports as JavaScript.

mod bundler;
mod dist;
mod document;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use rookery_admin::pages::folder::{SERVED_BY_NODE, below_in_any_spelling};
use rookery_config::text;
use rookery_script::Project;

use super::types::game_values;
use super::{Script, files_below};
pub use bundler::Bundler;
use dist::Sources;
use document::{Link, Scripts};

pub(crate) const CLIENT_JS: &str = include_str!("../../../assets/client.js");
pub(crate) const STATE_JS: &str = include_str!("../../../assets/state.js");
pub(super) const BACKEND_JS: &str = include_str!("../../../assets/backend.js");
pub(super) const WATCH_JS: &str = include_str!("../../../assets/watch.js");
pub(crate) const INDEX: &str = "index.html";

/// The name of a page's entry script, without its extension. `BOT` is the name of the bot's entry script.
pub const MAIN: &str = "main";
pub(crate) const BOT: &str = "bot";

pub(crate) const DIR: &str = "client";

#[derive(Debug, Clone)]
pub struct Site {
    dir: PathBuf,
    /// The files that the build has generated or changed, by path. They take precedence over the files in `dir`.
    made: BTreeMap<String, String>,
    /// The asset files that scripts refer to, by their path in the page. They may be anywhere on disk.
    assets: BTreeMap<String, PathBuf>,
}

impl Site {
    pub fn exists(script: &Script) -> bool {
        script.root.join(DIR).join(INDEX).is_file()
    }

    /// Builds a project's web page from these entry scripts. `server` is a JavaScript expression for the server's URL.
    pub fn build(
        script: &Script,
        sources: &mut Project,
        entries: &[&str],
        module: &str,
        server: &str,
    ) -> anyhow::Result<Self> {
        let site = Self::compile(script, sources, entries, module, server)?;
        sources.page_warnings().iter().for_each(|line| eprintln!("{line}"));
        site.check_scripts()?
            .iter()
            .for_each(|line| eprintln!("warning: {line}"));
        Ok(site)
    }

    fn compile(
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
                ("@rookery/client/watch", WATCH_JS),
                ("rookery/game", &game_values(module, server)),
            ],
        )?;
        let mut index = text::read(&dir.join(INDEX)).with_context(|| format!("{DIR}/{INDEX}"))?;
        // Web servers take `.ts` for a video.
        if made.contains_key("main.js") {
            index = index.replace("main.ts\"", "main.js\"").replace("main.ts'", "main.js'");
        }
        for Link { file, span } in Scripts::of(&index).local {
            sources.look_for(&format!("{DIR}/{file}"));
            let compiled = file.strip_suffix("main.ts").map(|folder| format!("{folder}main.js"));
            if compiled.is_some_and(|file| made.contains_key(&file) || dir.join(file).is_file()) {
                index.replace_range(span.clone(), &index[span].replace("main.ts", "main.js"));
            }
        }
        made.insert(INDEX.into(), index);
        let assets = sources.page_assets().clone();
        Ok(Self { dir, made, assets })
    }

    /// Checks that a browser can run the page, and fails otherwise. A missing JavaScript file is only returned as a warning if the page has
    /// other scripts, because the web server may add a file, such as one with settings.
    fn check_scripts(&self) -> anyhow::Result<Vec<String>> {
        let html = &self.made[INDEX];
        let (scripts, mut missing) = (Scripts::of(html), Vec::new());
        for Link { file, span } in scripts.local.iter().filter(|link| !self.made.contains_key(&link.file)) {
            let place = format!("{DIR}/{INDEX}:{}", html[..span.start].split('\n').count());
            // A link from the server's root may begin with a proxy's path.
            let tails = file.match_indices('/').filter(|_| html[span.start..].starts_with('/'));
            let mut tails = tails
                .map(|(at, _)| &file[at + 1..])
                .filter(|tail| !self.made.contains_key(*tail));
            match self.read(file).or_else(|| tails.find_map(|tail| self.read(tail))) {
                Some(code) if is_source(file) || !scripts.has_import_map && imports_client(&code) => bail!(
                    "{place}: {file} is not compiled, since a page begins in {DIR}/{MAIN}.ts; load that file, and import this one there"
                ),
                Some(_) => {}
                None if is_source(file) || Path::new(file).ends_with("main.js") => {
                    bail!("{place}: there is no {DIR}/{file}")
                }
                None => missing.push(format!("{place}: there is no {DIR}/{file}")),
            }
        }
        if !missing.is_empty() && missing.len() == scripts.local.len() && !scripts.has_inline {
            bail!("{}", missing.join("\n"));
        }
        Ok(missing)
    }

    /// Whether the page's scripts include this file of the project.
    pub(crate) fn has_module(&self, file: &str) -> bool {
        self.made.contains_key(&Project::page_file(file))
    }

    pub(crate) fn has_bot(&self) -> bool {
        self.made.contains_key(&format!("{BOT}.js"))
    }

    /// Reads a file of the page by its URL path, unescaped and without the leading `/`. Hidden files and files outside the page's folder
    /// are not found, unless a script refers to them.
    pub(crate) fn read(&self, path: &str) -> Option<Vec<u8>> {
        if let Some(text) = self.made.get(path) {
            return Some(text.clone().into_bytes());
        }
        if let Some(file) = self.assets.get(path) {
            return std::fs::read(file).ok();
        }
        let is_hidden = path.split('/').any(|part| part.starts_with('.'));
        std::fs::read(below_in_any_spelling(&self.dir, path).filter(|_| !is_hidden)?).ok()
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

fn is_a(file: &str, kinds: &[&str]) -> bool {
    file.rsplit_once('.')
        .is_some_and(|(_, kind)| kinds.iter().any(|one| one.eq_ignore_ascii_case(kind)))
}

/// Whether a script must be compiled for browsers.
pub(crate) fn is_source(file: &str) -> bool {
    is_a(file, &["ts", "mts", "cts", "tsx", "jsx"])
}

fn imports_client(code: &[u8]) -> bool {
    let is_import = |line: &str| line.starts_with("import ") && line.replace('\'', "\"").contains("\"@rookery/client");
    String::from_utf8_lossy(code).lines().any(is_import)
}

/// Returns the JavaScript expression for the server's URL, for a page that was built without one. It yields the page's own directory if a
/// node serves the page there (behind a proxy with a path prefix), and otherwise the page's origin.
pub fn own_server() -> String {
    format!(
        "new URL(\".\", import.meta.url).pathname !== \"/\" && (await fetch(import.meta.url)).headers.has(\"{SERVED_BY_NODE}\") \
         ? new URL(\".\", import.meta.url).href : location.origin"
    )
}
