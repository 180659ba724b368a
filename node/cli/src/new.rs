//! `rookery new` and `rookery sdk`: write a crate of match logic that builds and passes its own tests, and the SDK that it depends on.
//! The contents are in `new/template.rs` and `new/sdk.rs`, and for TypeScript in `new/project.rs` and `new/godot.rs`;
//! `new/mods.rs` writes a mod. This file decides where they go and what is refused.
//!
//! The SDK is not on a registry yet. Its sources are embedded in this binary and copied into the crate, so that the
//! crate builds on any machine and in any directory, with the interface of exactly this version. A path into a clone
//! would only work on one machine, and a git dependency needs a network and a working server.

/// Embeds the text of a file, given its path from the repository's root.
macro_rules! source {
    ($path:literal) => {
        include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../", $path))
    };
}

mod godot;
mod mods;
mod project;
mod sdk;
mod template;

#[cfg(test)]
mod tests;

use std::path::{Component, Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, bail};
use clap::ValueEnum;
use clap::builder::ArgPredicate;
use rookery_tools::console::say;
use rookery_tools::godot::{ADD_ON_DIR, project_in};
use rookery_tools::operator::OpsOptions;
use rookery_tools::script::{self, Script, types, write};

use super::state_types::{self, StateTypes};
use sdk::Dependency;

/// Write a new game that passes its own tests: a crate of match logic, or a project in TypeScript with its web page. With --mod, write
/// a mod for the game on a running server.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "Example:\n  rookery new chess --template turn-based\n  rookery new racers --lang ts\n  rookery new eights --template cards\n  rookery new laps --client godot\n  rookery new ctf --mod --lang ts --ops https://play.example.net --token-file ../token\n\nThe same match in C, \
                        AssemblyScript, JavaScript and Python is in examples/languages\nof the repository, each a directory to copy.",
    mut_arg("ops", |ops| ops.requires("is_mod").help("The server that the mod is for")),
    mut_arg("token", |token| token.requires("is_mod").help("The modder's token. The variable ROOKERY_OPS_TOKEN keeps it out of the process list")),
    mut_arg("token_file", |file| file.requires("is_mod")),
    mut_arg("json", |json| json.hide(true))
)]
pub(super) struct New {
    /// The directory to make; its last part is the name of the crate and of the module: a-z, 0-9, '-', '_'.
    #[arg(value_name = "NAME")]
    path: PathBuf,
    /// The template to start from; by default turn-based in Rust, and realtime in TypeScript.
    #[arg(long, value_enum)]
    template: Option<Template>,
    /// The language of the match logic.
    #[arg(
        long,
        value_enum,
        default_value_t,
        default_value_if("template", "cards", "ts"),
        default_value_if("template", "arena", "ts"),
        default_value_if("template", "physics", "ts"),
        default_value_if("client", ArgPredicate::IsPresent, "ts"),
        ignore_case = true
    )]
    lang: Language,
    /// Also write a client for this engine, into a folder named after the engine. The game uses the TypeScript template realtime.
    #[arg(long, value_enum, ignore_case = true)]
    client: Option<Client>,
    /// The SDK to depend on instead of the one in this binary: the directory of its sources, or a version on the registry.
    #[arg(long, value_name = "PATH|VERSION")]
    sdk: Option<String>,
    /// Write a mod, without a page: its state, inputs and pace are those of the game on the server of --ops.
    #[arg(long = "mod", conflicts_with_all = ["template", "client"])]
    is_mod: bool,
    #[command(flatten)]
    ops: OpsOptions,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub(super) enum Template {
    /// Players take turns.
    #[default]
    TurnBased,
    /// Many move at once, 20 ticks a second.
    Realtime,
    /// A zone of a world that players walk through.
    Zone,
    /// A card game with hidden hands and private rooms, in TypeScript with Vite and React.
    Cards,
    /// An .io game in TypeScript, with bots, areas of interest, prediction and lag compensation.
    Arena,
    /// A ball game in TypeScript on the physics engine Rapier, with a predicted player and live upgrades.
    Physics,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
enum Language {
    #[default]
    #[value(alias = "rs")]
    Rust,
    #[value(alias = "typescript")]
    Ts,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Client {
    Godot,
}

/// Replace the SDK's sources in a crate with those of this binary, or write the types beside a script. For a built module with synced state it also writes
/// the types for clients, into .rookery/state.ts and .rookery/state.rs. With --lang gdscript, a Godot project in the folder
/// godot gets game_state.gd, and the add-on if it lacks that.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "Example:\n  rookery sdk chess\n  rookery sdk chess.wasm --out page/state.ts\n  rookery sdk --module chess --out bot/src/state.rs\n  rookery sdk chess --out Assets/State.cs --namespace Chess\n  rookery sdk lobby.ts --lang gdscript --class LobbyState"
)]
pub(super) struct Sdk {
    /// The directory of the crate or project, the script, or a component.
    #[arg(value_name = "DIR", default_value = ".")]
    dir: PathBuf,
    #[command(flatten)]
    state_types: StateTypes,
}

/// An argument that cannot be used.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub(super) enum BadArgument {
    #[error("{0:?} cannot be a name: 1 to 64 of a-z, 0-9, '-', '_', the first one a letter")]
    Characters(String),
    #[error("{0:?} cannot be a name: it is a word of the language or a crate that match logic uses; try {0}-game")]
    Taken(String),
    #[error(
        "there is no SDK in {0}: --sdk takes the directory that has the Cargo.toml of rookery-sdk, or a version such as 0.1"
    )]
    NoSdk(String),
    #[error(
        "{0} has no match.ts: go to the project's top folder, name a script or a component, or begin with `rookery new NAME --lang ts`"
    )]
    NoProject(String),
    #[error("there is no file or directory {0}; a server is named with --ops")]
    NoPath(String),
    #[error("{0} is for {1} only")]
    OnlyFor(&'static str, &'static str),
    #[error(
        "--client godot writes the template realtime in TypeScript: leave out {0}. For another game, put a Godot project into \
         its folder godot and run `rookery sdk --lang gdscript`"
    )]
    NotForGodot(&'static str),
}

impl New {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let is_other_game = self.template.is_some_and(|template| template != Template::Realtime);
        match self.lang {
            Language::Rust if self.client.is_some() => Err(BadArgument::NotForGodot("--lang").into()),
            Language::Ts if self.client.is_some() && is_other_game => {
                Err(BadArgument::NotForGodot("--template").into())
            }
            Language::Rust if self.template == Some(Template::Cards) => {
                Err(BadArgument::OnlyFor("--template cards", "TypeScript").into())
            }
            Language::Rust if self.template == Some(Template::Arena) => {
                Err(BadArgument::OnlyFor("--template arena", "TypeScript").into())
            }
            Language::Rust if self.template == Some(Template::Physics) => {
                Err(BadArgument::OnlyFor("--template physics", "TypeScript").into())
            }
            Language::Rust => self.write_crate(),
            Language::Ts if self.sdk.is_some() => Err(BadArgument::OnlyFor("--sdk", "Rust").into()),
            Language::Ts => self.write_project(),
        }
    }

    fn write_project(self) -> anyhow::Result<ExitCode> {
        let name = match name_of(&self.path) {
            Ok(name) | Err(BadArgument::Taken(name)) => name,
            Err(error) => return Err(error.into()),
        };
        if self.is_mod {
            return mods::create(&self.path, &name, None, &self.ops).map(|()| ExitCode::SUCCESS);
        }
        check_empty(&self.path)?;
        project::create(&self.path, &name, self.template.unwrap_or(Template::Realtime))?;
        if self.client == Some(Client::Godot) {
            godot::create(&self.path, &name)?;
        }
        say(format!(
            "{0} is a game in TypeScript. Next:\n  cd {0}",
            self.path.display()
        ));
        say(match self.template {
            Some(Template::Cards) => {
                "  npm install     gets Vite and React\n  npm run dev     plays it in a browser, as two players"
            }
            Some(Template::Physics) => {
                "  npm install     gets Rapier\n  rookery dev     plays it in a browser, as two players"
            }
            _ if self.client == Some(Client::Godot) => {
                "  rookery dev     runs its server; then import godot/project.godot in Godot 4.3 or newer, and press F5"
            }
            _ => "  rookery dev     plays it in a browser, as two players",
        });
        say("  rookery test    plays whole matches without a server");
        say("  rookery deploy  puts it online, with --ops USER@HOST");
        Ok(ExitCode::SUCCESS)
    }

    fn write_crate(self) -> anyhow::Result<ExitCode> {
        let (name, template) = (name_of(&self.path)?, self.template.unwrap_or_default());
        let dependency = match &self.sdk {
            Some(asked) => Dependency::parse(asked, &self.path)?,
            None => Dependency::Own,
        };
        if self.is_mod {
            return mods::create(&self.path, &name, Some(&dependency), &self.ops).map(|()| ExitCode::SUCCESS);
        }
        create(&self.path, &name, template, &dependency)?;
        let kind = template.to_possible_value().expect("no variant is hidden");
        say(format!("{} is a {} match. Next:", self.path.display(), kind.get_name()));
        say(format!("  cd {}", self.path.display()));
        say("  cargo test       plays it natively");
        say("  rookery dev      plays it in a browser, with each change that you save");
        say(format!("  rookery build    makes {name}.wasm"));
        say("  rookery deploy   puts it online, with --ops USER@HOST");
        say("With --lang ts it is a game in TypeScript with its web page, which needs no compiler.");
        Ok(ExitCode::SUCCESS)
    }
}

impl Sdk {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        if self.state_types.are_all(&self.dir) {
            self.state_types.write(&self.dir)?;
            if let Some(root) = self.state_types.godot_game(&self.dir) {
                godot::add_missing_add_on(root)?;
            }
            return Ok(ExitCode::SUCCESS);
        }
        if let Some(script) = Script::at(&self.dir) {
            // A script that is not finished needs its types most. `rookery dev` fills in the name.
            let module = script::read_module(script::Mode::Interpreted, &self.dir)
                .and_then(|component| Ok(script::engine()?.compile(&component)?));
            let name = module.as_ref().map_or("", |module| &module.manifest().name);
            types::write_for(&script, name, types::LOCAL_SERVER)?;
            say(format!(
                "{} has the types; tsconfig.json must extend the one there",
                script.root.join(types::DIR).display()
            ));
            match module {
                _ if !script.is_main() => {}
                Ok(module) => state_types::renew_classes(&script.root, module.manifest())?,
                Err(error) if project_in(&script.root).is_some_and(|project| project.join(ADD_ON_DIR).is_dir()) => {
                    return Err(
                        error.context("the classes for Godot were not written, because the script does not build")
                    );
                }
                Err(_) => {}
            }
            return Ok(ExitCode::SUCCESS);
        }
        if !self.dir.join("Cargo.toml").is_file() {
            bail!(
                "{} has no match.ts and no Cargo.toml: name the file of your script, or the directory of a crate",
                self.dir.display()
            );
        }
        let sdk = self.dir.join(sdk::DIR);
        // Files that this version no longer has must not remain.
        match std::fs::remove_dir_all(&sdk) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                return Err(error).with_context(|| format!("cannot replace {}", sdk.display()));
            }
            Ok(()) | Err(_) => {}
        }
        for (path, text) in sdk::files() {
            write(&sdk.join(path), &text)?;
        }
        say(format!(
            "{} is that of rookery {}",
            sdk.display(),
            env!("CARGO_PKG_VERSION")
        ));
        self.state_types.write_if_built(&self.dir)?;
        Ok(ExitCode::SUCCESS)
    }
}

fn check_empty(dir: &Path) -> anyhow::Result<()> {
    if std::fs::read_dir(dir).is_ok_and(|mut entries| entries.next().is_some()) {
        bail!("{} is there already and not empty; nothing was written", dir.display());
    }
    Ok(())
}

/// Writes the crate. Refuses a directory that is not empty.
fn create(dir: &Path, name: &str, template: Template, dependency: &Dependency) -> anyhow::Result<()> {
    check_empty(dir)?;
    for (path, text) in template::files(template, name, dependency) {
        write(&dir.join(path), &text)?;
    }
    if *dependency == Dependency::Own {
        for (path, text) in sdk::files() {
            write(&dir.join(sdk::DIR).join(path), &text)?;
        }
    }
    Ok(())
}

/// The last part of the path, if it is a valid name for both a module and a crate.
fn name_of(path: &Path) -> Result<String, BadArgument> {
    let last = match path.components().next_back() {
        Some(Component::Normal(last)) => last.to_string_lossy().into_owned(),
        _ => return Err(BadArgument::Characters(path.display().to_string())),
    };
    let allowed = |c: char| matches!(c, 'a'..='z' | '0'..='9' | '-' | '_');
    if last.len() > 64 || !last.starts_with(|c: char| c.is_ascii_lowercase()) || !last.chars().all(allowed) {
        return Err(BadArgument::Characters(last));
    }
    match NOT_NAMES.contains(&last.as_str()) {
        true => Err(BadArgument::Taken(last)),
        false => Ok(last),
    }
}

/// Names that a new crate may not have. Cargo accepts no keyword as a library's name, and a crate cannot be named like a dependency.
const NOT_NAMES: &[&str] = &[
    "abstract",
    "alloc",
    "as",
    "async",
    "await",
    "become",
    "box",
    "break",
    "const",
    "continue",
    "core",
    "crate",
    "do",
    "dyn",
    "else",
    "enum",
    "extern",
    "false",
    "final",
    "fn",
    "for",
    "gen",
    "if",
    "impl",
    "in",
    "let",
    "loop",
    "macro",
    "match",
    "mod",
    "move",
    "mut",
    "override",
    "priv",
    "proc-macro",
    "proc_macro",
    "pub",
    "ref",
    "return",
    "rmp-serde",
    "rookery-sdk",
    "rookery_sdk",
    "self",
    "serde",
    "serde_json",
    "static",
    "std",
    "struct",
    "super",
    "test",
    "thiserror",
    "trait",
    "true",
    "try",
    "type",
    "typeof",
    "unsafe",
    "unsized",
    "use",
    "virtual",
    "where",
    "while",
    "wit-bindgen",
    "yield",
];
