//! Writes the projects of `rookery new --lang ts` from the games in `wasm-sdk/typescript/templates`. Each game also gets the common files
//! of that folder that it has no version of. `cards` is a Vite project, and gets none of them.

use std::path::Path;

use rookery_tools::script::types::{self, LOCAL_SERVER};
use rookery_tools::script::{Script, write};
use serde_json::json;

use super::Template;

/// The placeholder for the module's name in the templates.
pub(super) const NAME: &str = "template-game";

const IGNORED: &str = "/.rookery\n/dist\n/node_modules\n/rookery-data\n/*.wasm\n";

type Files = &'static [(&'static str, &'static str)];

macro_rules! files {
    ($dir:literal, $($path:literal),*) => {
        &[$(($path, include_str!(concat!("../../../../wasm-sdk/typescript/templates/", $dir, "/", $path)))),*]
    };
}

macro_rules! game {
    ($dir:literal, $($path:literal),*) => {
        files!(
            $dir, "match.ts", "match.test.ts", "shared/state.ts", "shared/types.ts", "client/index.html", "client/main.ts", "client/bot.ts",
            $($path),*
        )
    };
}

const COMMON: Files = files!("common", "README.md", "client/page.ts", "client/style.css");

const TOUCH: Files = files!("common", "client/touch.ts");

const CARDS: Files = files!(
    "cards",
    "README.md",
    "client/bot.ts",
    "dev.js",
    "index.html",
    "match.test.ts",
    "match.ts",
    "package-lock.json",
    "package.json",
    "shared/backs.ts",
    "shared/cards.ts",
    "shared/state.ts",
    "shared/types.ts",
    "shop.test.ts",
    "shop.ts",
    "src/App.tsx",
    "src/Card.tsx",
    "src/Lobby.tsx",
    "src/OpenTables.tsx",
    "src/Ranking.tsx",
    "src/Shop.tsx",
    "src/Table.tsx",
    "src/game.ts",
    "src/main.tsx",
    "src/router.tsx",
    "src/style.css",
    "tsconfig.json",
    "vite.config.ts",
    "world.toml"
);

/// Returns a template's files, and the description of the game for its README.
fn game(template: Template) -> (Files, &'static str) {
    match template {
        Template::TurnBased => (
            game!("turn-based", "shared/board.ts"),
            "Dots and boxes for two to four players, with a clock for each turn.",
        ),
        Template::Realtime => (
            game!("realtime", "shared/driving.ts", "client/draw.ts"),
            "A race for up to eight. Your own car answers at once at any latency: `client/main.ts` shows how.",
        ),
        Template::Zone => (game!("zone", "README.md", "shared/world.ts", "world.toml"), ""),
        Template::Arena => (
            game!(
                "arena",
                "shared/autopilot.ts",
                "shared/flying.ts",
                "client/arena.css",
                "client/controls.ts",
                "client/draw.ts",
                "client/effects.ts",
                "client/mods.ts",
                "client/watching.ts"
            ),
            "An arena of ships, orbs and beams, with 30 bots. Each player is sent only what is near (`shared/state.ts`). Your own ship and shots\n\
             answer at once (`client/main.ts`), and a beam hits what you saw, up to half a second late (`shoot` in `match.ts`).\n\
             Others can watch and replay a match by its link (`client/watching.ts`). The page lists the server's mods (`client/mods.ts`).",
        ),
        Template::Physics => (
            game!(
                "physics",
                "README.md",
                "package.json",
                "package-lock.json",
                "shared/autopilot.ts",
                "shared/running.ts",
                "client/draw.ts",
                "client/replay.ts"
            ),
            "",
        ),
        Template::Cards => (CARDS, ""),
    }
}

pub(super) fn create(dir: &Path, name: &str, template: Template) -> anyhow::Result<()> {
    let (files, about) = game(template);
    let has = |path: &str| files.iter().any(|(own, _)| *own == path);
    let common = match template {
        Template::Cards => Vec::new(),
        Template::TurnBased => COMMON.to_vec(),
        Template::Realtime | Template::Zone | Template::Arena | Template::Physics => [COMMON, TOUCH].concat(),
    };
    for (path, text) in files.iter().chain(common.iter().filter(|(path, _)| !has(path))) {
        write(
            &dir.join(path),
            text.replace("\nGAME\n", &format!("\n{about}\n")).replace(NAME, name),
        )?;
    }
    complete(dir, name)
}

/// Adds the files that every project needs besides its sources, such as `package.json`.
pub(super) fn complete(dir: &Path, name: &str) -> anyhow::Result<()> {
    if !dir.join("package.json").exists() {
        let scripts = json!({"dev": "rookery dev", "test": "rookery test", "build": "rookery build"});
        let engines = json!({"node": ">=26"});
        let package = json!({"name": name, "private": true, "type": "module", "engines": engines, "scripts": scripts});
        write(&dir.join("package.json"), format!("{package:#}\n"))?;
    }
    write(&dir.join(".gitignore"), IGNORED)?;
    types::write_for(
        &Script {
            root: dir.into(),
            file: "match.ts".into(),
        },
        name,
        LOCAL_SERVER,
    )
}
