//! Builds an author's bot into a folder that Node.js runs, together with the program of `wasm-sdk/typescript/load`. It is built as `rookery
//! dev` builds it.
//!
//! `own/` has the author's files, of which each bot gets instances of its own. `shared/` has the client, the SDK and packages, which all
//! bots of a process share. `maps/` has the source maps, which are read only for an error.

use std::path::{Path, PathBuf};

use anyhow::Context;
use rookery_platform::paths;
use rookery_script::Project;

use super::site::{BACKEND_JS, CLIENT_JS, STATE_JS, WATCH_JS};
use super::types::{game_values, written_name};
use super::{ENTRIES, sources, write};

macro_rules! program {
    ($($name:literal),*) => { &[$(($name, include_str!(concat!("../../../../wasm-sdk/typescript/load/", $name, ".ts")))),*] };
}

const PROGRAM: &[(&str, &str)] = program!(
    "account", "bot", "crowd", "faults", "files", "inputs", "owners", "requests", "seats", "settings", "socket",
    "tally"
);

/// The file that Node.js is started with.
const MAIN: &str = "crowd.js";
const BOT: &str = "bot.js";
const CLIENT: &str = "client.js";
const MAP_MARK: &str = "//# sourceMappingURL=";

/// The code that runs before the author's files. It tells the load program which bot they belong to.
const ENTER: &str = "import { enterFolder } from \"../owners.js\";\nenterFolder(import.meta.url);\n";

/// A bot's script: the file that exports `play`, and the project that it is in.
#[derive(Debug)]
pub struct BotScript {
    root: PathBuf,
    file: String,
}

impl BotScript {
    /// Locates a bot's script and its project. The project is the nearest folder above the file that has match logic or a package, or else
    /// the file's own folder.
    pub fn at(path: &Path) -> anyhow::Result<Self> {
        let shown = path.display();
        anyhow::ensure!(path.is_file(), "there is no file {shown} (--bot)");
        anyhow::ensure!(
            rookery_script::is_script(path),
            "{shown} is neither TypeScript nor JavaScript (--bot)"
        );
        let path = paths::real(path)?;
        let is_project = |dir: &&Path| {
            let mut marks = ENTRIES.into_iter().chain(["package.json"]);
            marks.any(|mark| dir.join(mark).is_file())
        };
        let root = path.ancestors().skip(1).find(is_project).or(path.parent());
        let root = root.context("a file has a folder")?;
        Ok(Self {
            file: paths::relative(root, &path).context("the bot's path is not Unicode (--bot)")?,
            root: root.into(),
        })
    }

    /// The name of the project's module, if `rookery new`, `dev` or `sdk` has noted it.
    pub fn module(&self) -> Option<String> {
        written_name(&self.root)
    }

    /// Writes the folder, and returns the file to start. `module` and `server` are the values of `rookery/game`.
    pub fn write(&self, out: &Path, module: &str, server: &str) -> anyhow::Result<PathBuf> {
        let game = game_values(module, &serde_json::json!(server).to_string());
        let packages = [
            ("@rookery/client", CLIENT_JS),
            ("@rookery/client/state", STATE_JS),
            ("@rookery/client/backend", BACKEND_JS),
            ("@rookery/client/watch", WATCH_JS),
            ("rookery/game", &game),
        ];
        let entries = [
            (BOT.to_owned(), self.file.clone()),
            (CLIENT.to_owned(), "rookery:@rookery/client".to_owned()),
        ];
        let mut project = sources(&self.root);
        let files = project.page(&entries, &packages)?;
        for (name, path) in project.page_assets() {
            let bytes = std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
            for folder in ["own", "shared"] {
                write(&out.join(folder).join(name), &bytes)?;
            }
        }
        let folders: Vec<_> = files.iter().map(|(name, text)| (name, folder_of(name, text))).collect();
        for ((name, text), (_, folder)) in files.iter().zip(&folders) {
            let (code, map) = text.rsplit_once(MAP_MARK).unwrap_or((text, ""));
            let mut code = code.to_owned();
            for (other, there) in folders.iter().filter(|(_, there)| there != folder) {
                code = code.replace(&format!("\"./{other}\""), &format!("\"../{there}/{other}\""));
            }
            if name == BOT {
                code.insert_str(0, "import \"./enter.js\";");
            }
            write(&out.join(folder).join(name), code)?;
            if !map.is_empty() {
                write(&out.join("maps").join(name), map)?;
            }
        }
        write(&out.join("own/enter.js"), ENTER)?;
        write(&out.join("package.json"), "{ \"type\": \"module\" }\n")?;
        for (name, text) in PROGRAM {
            let text = text.replace(
                "../../../clients/typescript/src/index.ts",
                &format!("./shared/{CLIENT}"),
            );
            let code = rookery_script::to_javascript(&format!("{name}.ts"), &text.replace(".ts\";", ".js\";"))?;
            write(&out.join(format!("{name}.js")), code)?;
        }
        Ok(out.join(MAIN))
    }
}

/// Returns the output folder of a built file: `own` for the author's files, and `shared` for the rest. It relies on the fact that only
/// files that were read from disk have a source map.
fn folder_of(name: &str, text: &str) -> &'static str {
    let installed = Project::page_file("node_modules");
    let is_installed = name.contains(installed.trim_start_matches("m~").trim_end_matches(".js"));
    let is_own = name == BOT || text.contains(MAP_MARK) && !is_installed;
    if is_own { "own" } else { "shared" }
}
