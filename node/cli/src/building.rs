//! The command `rookery build`. The building itself is in `build`, which is shared with the tool that builds this repository's own modules.
//! This command also checks the result, as `rookery module check` does.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use rookery_tools::console::say;
use rookery_tools::script::site::{Bundler, MAIN, Site, own_server};
use rookery_tools::script::{self, Script};

use super::compiling::{CompileOption, with_progress};
use super::new::BadArgument;

/// Build a Rust crate or a script into a component, and check it. A project's web page goes to dist/.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  rookery build examples/duel --out duel.wasm")]
pub(super) struct Build {
    /// The directory of the crate or project, or the script.
    #[arg(value_name = "DIR", default_value = ".")]
    dir: PathBuf,
    /// The output file for the component; <DIR>/<name>.wasm by default.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// The node or load balancer that a project's page connects to, with its path. By default the node that serves the page, or else the
    /// page's own origin.
    #[arg(long, value_name = "URL", value_parser = server_url)]
    server: Option<String>,
    /// Put source maps into the page's scripts. They hold your files as you wrote them.
    #[arg(long)]
    sources: bool,
    #[command(flatten)]
    compile: CompileOption,
}

impl Build {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        match Script::at(&self.dir) {
            Some(script) => self.build_script(&script),
            None if self.server.is_some() => Err(BadArgument::OnlyFor("--server", "a project in TypeScript").into()),
            None if self.sources => Err(BadArgument::OnlyFor("--sources", "a project in TypeScript").into()),
            None if self.compile.no_compile => {
                Err(BadArgument::OnlyFor("--no-compile", "a project in TypeScript").into())
            }
            None if self.dir.join("package.json").is_file() && !self.dir.join("Cargo.toml").exists() => {
                Err(BadArgument::NoProject(self.dir.display().to_string()).into())
            }
            None => self.build_crate(),
        }
    }

    fn build_script(self, script: &Script) -> anyhow::Result<ExitCode> {
        let engine = script::engine()?;
        let component = script.component_in(self.compile.mode(), &engine, &mut script.sources())?;
        let report = with_progress(&component, || script::check(&engine, &component));
        say(&report);
        let manifest = report.manifest.as_ref().filter(|_| report.is_ok());
        let name = &manifest
            .context("it would be refused or fail its first player: see the errors above")?
            .name;
        let out = self
            .out
            .clone()
            .unwrap_or_else(|| script.root.join(format!("{name}.wasm")));
        // What this command writes is a component. A core module is another tool's output, which the script probably loads.
        anyhow::ensure!(
            !std::fs::read(&out).is_ok_and(|old| old.starts_with(b"\0asm\x01\0\0\0")),
            "{} is WebAssembly from another tool, and is not overwritten: name another file with --out",
            out.display()
        );
        script::write(&out, &component)?;
        say(format!("{} ({} KiB)", out.display(), component.len().div_ceil(1024)));
        self.build_page(script, name)?;
        Ok(ExitCode::SUCCESS)
    }

    fn build_page(&self, script: &Script, name: &str) -> anyhow::Result<()> {
        if let Some(bundler) = Bundler::of_page(script) {
            say(bundler.notice(match self.server.is_some() || self.sources {
                true => "run its own build, which --server and --sources do not affect",
                false => "run its own build",
            }));
            return Ok(());
        }
        if !Site::exists(script) {
            return Ok(());
        }
        let dist = script.root.join("dist");
        if let Some(bundler) = Bundler::of_output(script, &dist) {
            say(bundler.notice("dist/ has its build; remove that folder to get Rookery's"));
            return Ok(());
        }
        let server = self
            .server
            .as_ref()
            .map_or_else(own_server, |url| serde_json::json!(url).to_string());
        let site = Site::build(script, &mut script.sources(), &[MAIN], name, &server)?;
        match self.sources {
            true => site.write_with_sources(&dist)?,
            false => site.write(&dist)?,
        }
        let dist = dist.display();
        say(match self.server {
            Some(_) => format!("{dist} has the page, which connects to {server}"),
            None => {
                format!(
                    "{dist} has the page, which connects to where it is served; `rookery deploy` puts the game online"
                )
            }
        });
        Ok(())
    }

    fn build_crate(self) -> anyhow::Result<ExitCode> {
        let built = rookery_component::build::build(&self.dir, self.out.as_deref())?;
        let path = built.component.display();
        say(format!("{path} ({} KiB)", built.size_bytes.div_ceil(1024)));
        let component = std::fs::read(&built.component).with_context(|| format!("cannot read {path}"))?;
        let report = script::check(&script::engine()?, &component);
        say(&report);
        if !report.is_ok() {
            anyhow::bail!("{path} was built, but it would be refused or fail its first player: see the errors above");
        }
        Ok(ExitCode::SUCCESS)
    }
}

fn server_url(given: &str) -> Result<String, &'static str> {
    let url = url::Url::parse(given)
        .ok()
        .filter(|url| matches!(url.scheme(), "http" | "https" | "ws" | "wss"));
    url.map(|url| url.origin().ascii_serialization() + url.path().trim_end_matches('/'))
        .ok_or("write it as https://play.example.net")
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_server_keeps_its_path() {
        for (given, url) in [
            ("https://Play.example.net/", "https://play.example.net"),
            ("https://example.net/games/cards/", "https://example.net/games/cards"),
        ] {
            assert_eq!(super::server_url(given).as_deref(), Ok(url));
        }
    }
}
