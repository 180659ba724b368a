//! Writes the files that let an editor resolve a project's imports with nothing installed: the sources of both SDKs in `.rookery`, and a
//! `tsconfig.json` that points to them. The author's bundler uses them too, Vite through the plugin beside them. `rookery` itself builds
//! with the copies in this binary.

use std::path::Path;

use serde_json::json;

use super::{Script, write};

pub const DIR: &str = ".rookery";

/// The default URL at which `rookery dev` and `rookery node` accept clients.
pub const LOCAL_SERVER: &str = "http://127.0.0.1:7700";

const OWN_CONFIG: &str = "{ \"extends\": \"./.rookery/tsconfig.json\" }\n";

macro_rules! plugin {
    ($($name:literal),*) => { &[$(($name, include_str!(concat!("../../../../wasm-sdk/typescript/vite/", $name)))),*] };
}

const VITE_PLUGIN: &[(&str, &str)] = plugin!("vite.mjs", "vite.d.mts", "vite-data.mjs");

/// The TypeScript declarations for importing data files, by file name. The `index.ts` of each SDK references them.
const DATA: &[(&str, &str)] = &[
    (
        "attributes.d.ts",
        include_str!("../../../../wasm-sdk/typescript/editor/attributes.d.ts.txt"),
    ),
    (
        "endings.d.ts",
        include_str!("../../../../wasm-sdk/typescript/editor/endings.d.ts"),
    ),
];
const DATA_PACKAGE: &str = include_str!("../../../../wasm-sdk/typescript/editor/package.json");

macro_rules! client {
    ($($name:literal),*) => { &[$(($name, include_str!(concat!("../../../../clients/typescript/src/", $name)))),*] };
}

const CLIENT: &[(&str, &str)] = client!(
    "account.ts",
    "account_store.ts",
    "backend.ts",
    "backend/account.ts",
    "backend/leaderboard.ts",
    "backend/notifications.ts",
    "backend/regions.ts",
    "backend/relations.ts",
    "channel.ts",
    "datagrams/carrier.ts",
    "datagrams/envelope.ts",
    "datagrams/incoming.ts",
    "datagrams/outgoing.ts",
    "datagrams/path.ts",
    "datagrams/sequencer.ts",
    "driver.ts",
    "errors.ts",
    "events.ts",
    "framed.ts",
    "frames.ts",
    "functions.ts",
    "handles.ts",
    "index.ts",
    "link.ts",
    "locks.ts",
    "lookout.ts",
    "match.ts",
    "match_list.ts",
    "msgpack.ts",
    "nearest.ts",
    "party.ts",
    "places.ts",
    "port.ts",
    "presence.ts",
    "protocol.ts",
    "react.ts",
    "refusal.ts",
    "requester.ts",
    "retries.ts",
    "rookery.ts",
    "seat.ts",
    "server_clock.ts",
    "session.ts",
    "shortcut.ts",
    "sign_ins.ts",
    "signals.ts",
    "slot.ts",
    "state.ts",
    "state/bits.ts",
    "state/clock.ts",
    "state/copy.ts",
    "state/edits.ts",
    "state/fields.ts",
    "state/items.ts",
    "state/listeners.ts",
    "state/lists.ts",
    "state/mirror.ts",
    "state/motion.ts",
    "state/packing.ts",
    "state/past.ts",
    "state/predictor.ts",
    "state/react.ts",
    "state/receiver.ts",
    "state/schema.ts",
    "state/scope.ts",
    "state/screen.ts",
    "state/shown.ts",
    "state/tree.ts",
    "state/types.ts",
    "state/values.ts",
    "state/world.ts",
    "storage.ts",
    "tickets.ts",
    "use_work.ts",
    "watch.ts",
    "watch/audiences.ts",
    "watch/backoff.ts",
    "watch/clip_match.ts",
    "watch/cues.ts",
    "watch/live.ts",
    "watch/playhead.ts",
    "watch/playout.ts",
    "watch/recording.ts",
    "watch/replay.ts",
    "watch/timeline.ts"
);

/// Returns the source that exports the values of the module `rookery/game`. `server` is a JavaScript expression.
pub(crate) fn game_values(name: &str, server: &str) -> String {
    format!(
        "export const name = {};\nexport const server = {server};\n",
        json!(name)
    )
}

/// The name of a project's module, as [`write_for`] has last written it.
pub(super) fn written_name(root: &Path) -> Option<String> {
    let text = std::fs::read_to_string(root.join(DIR).join("game.ts")).ok()?;
    let name = text
        .lines()
        .find_map(|line| line.strip_prefix("export const name = "))?;
    serde_json::from_str(name.strip_suffix(';')?).ok()
}

/// Returns the JavaScript expression for the server's URL during development. It yields the node that the view of `rookery dev` has
/// assigned to this player, or else `otherwise`.
pub(crate) fn server_in_view(otherwise: &str) -> String {
    format!("Reflect.get(globalThis, \"rookeryServer\") ?? {}", json!(otherwise))
}

/// Writes the types of a project whose module has this name. A `tsconfig.json` that is there stays.
pub fn write_for(script: &Script, name: &str, server: &str) -> anyhow::Result<()> {
    let dir = script.root.join(DIR);
    for (folder, files) in [
        ("sdk", rookery_script::SDK),
        ("client", CLIENT),
        ("data", DATA),
        ("", VITE_PLUGIN),
    ] {
        for (file, text) in files {
            let brought = if *file == "index.ts" {
                "/// <reference types=\"../data\" />\n"
            } else {
                ""
            };
            // The author's compiler may be of any version, with any options.
            write(&dir.join(folder).join(file), format!("// @ts-nocheck\n{brought}{text}"))?;
        }
    }
    write(&dir.join("data/package.json"), DATA_PACKAGE)?;
    let game = format!(
        "// Written by `rookery dev`.\nimport type {{ ClientTypes, MatchTypes }} from \"./sdk/rookery.d.ts\";\nimport type * as script from {};\n\n\
         /** What the match and its clients say to each other. */\n\
         export type Types = typeof script extends {{ default: infer Logic extends new () => unknown }} ? ClientTypes<Logic> : MatchTypes;\n\
         /** The script's functions, for the types of `game.call`: `new Rookery<Modules>(server)`. */\n\
         export type Modules = {{ [name]: typeof script extends {{ functions: infer Functions }} ? Functions : object }};\n{}",
        json!(format!("../{}", script.file)),
        game_values(name, &format!("({}) as string", server_in_view(server)))
    );
    write(&dir.join("game.ts"), game)?;
    let config = json!({
        "compilerOptions": {
            "target": "es2023", "module": "preserve", "moduleResolution": "bundler", "lib": ["esnext", "dom", "dom.iterable"], "types": [],
            "strict": true, "noEmit": true, "allowJs": true, "allowImportingTsExtensions": true, "isolatedModules": true,
            "paths": {
                "rookery": ["./sdk/index.ts"], "rookery/testing": ["./sdk/testing.ts"], "rookery/game": ["./game.ts"],
                "@rookery/client": ["./client/index.ts"], "@rookery/client/react": ["./client/react.ts"],
                "@rookery/client/state": ["./client/state.ts"], "@rookery/client/state/react": ["./client/state/react.ts"],
                "@rookery/client/backend": ["./client/backend.ts"], "@rookery/client/watch": ["./client/watch.ts"],
            },
        },
        "exclude": ["../dist", "../node_modules", "../godot"],
    });
    write(&dir.join("tsconfig.json"), format!("{config:#}\n"))?;
    let own = script.root.join("tsconfig.json");
    if own.exists() { Ok(()) } else { write(&own, OWN_CONFIG) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_file_of_the_client_is_embedded() {
        let sources = concat!(env!("CARGO_MANIFEST_DIR"), "/../../clients/typescript/src");
        let files = super::super::files_below(sources.as_ref()).unwrap();
        assert_eq!(files, CLIENT.iter().map(|(file, _)| *file).collect::<Vec<_>>());
    }
}
