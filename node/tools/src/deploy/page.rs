//! Builds a project's web page for a game release. It never uses an earlier build in `dist/` instead.

mod bundled;

use std::path::Path;

use anyhow::{bail, ensure};

use super::folder::{self, WELL_KNOWN};
pub use super::folder::{Files, Maps};
use crate::script::Script;
use crate::script::site::{Bundler, DIR, INDEX, MAIN, Site, own_server};

/// Builds the web page of the project with this module, and returns its files, or none if it has no page. If Rookery builds the page
/// itself, the output goes into the empty folder `scratch`.
pub fn build(script: &Script, module: &str, maps: Maps, scratch: &Path) -> anyhow::Result<Files> {
    let bundler = Bundler::of_page(script).or_else(|| Bundler::of_output(script, &script.root.join("dist")));
    if let Some(bundler) = bundler {
        return in_folder(&bundled::build_page(&bundler, script, module)?, maps);
    }
    if !Site::exists(script) {
        return Ok(Files::new());
    }
    if let Some(bundler) = Bundler::of_copied_scripts(script) {
        bundled::run_build(&bundler, script, module)?;
    }
    let mut files = folder::list(&script.root.join(DIR), maps)?;
    files.retain(|file, _| file.starts_with(WELL_KNOWN));
    let site = Site::build(script, &mut script.sources(), &[MAIN], module, &own_server())?;
    ensure!(
        !site.has_module(&script.file),
        "the page imports {}, so players could read the server's code. Use `import type`, and move shared values into shared/. \
         To ship it anyway, run `rookery build` and `rookery deploy --page dist`",
        script.file
    );
    match maps {
        Maps::Shipped => site.write_with_sources(scratch)?,
        Maps::LeftOut => site.write(scratch)?,
    }
    files.extend(folder::list(scratch, maps)?);
    Ok(files)
}

/// Returns a page that is built already.
pub fn in_folder(dir: &Path, maps: Maps) -> anyhow::Result<Files> {
    let shown = dir.display();
    let mut signs = ["match.ts", "Cargo.toml", "world.toml", "rookery.toml", "rookery-data"].into_iter();
    if let Some(sign) = signs.find(|sign| dir.join(sign).exists()) {
        bail!("{shown} has {sign}, which would become public; --page names the folder of the built page, such as dist");
    }
    let files = folder::list(dir, maps)?;
    ensure!(!files.is_empty(), "{shown} has no files; build the page first");
    if !files.contains_key(INDEX) {
        eprintln!("warning: {shown} has no {INDEX}, so the game's address will show no page");
    }
    Ok(files)
}
