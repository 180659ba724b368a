//! The SDK's sources, which go into every bundle, and beside a project for its editor.

macro_rules! files {
    ($($name:literal),*) => { &[$(($name, include_str!(concat!("../sdk/", $name)))),*] };
}

/// Names and texts.
pub static SDK: &[(&str, &str)] = files!(
    "budgets.ts",
    "clone.ts",
    "closures.ts",
    "codec.ts",
    "commonjs.ts",
    "console.ts",
    "constants.ts",
    "contents.ts",
    "context.ts",
    "deep-json.ts",
    "defaults.ts",
    "encoding.ts",
    "facts.ts",
    "fields.ts",
    "globals.ts",
    "host.ts",
    "index.ts",
    "inspect.ts",
    "locale.ts",
    "manifest.ts",
    "mock.ts",
    "origins.ts",
    "recorder.ts",
    "refusal.ts",
    "replica.ts",
    "rookery.d.ts",
    "runner.ts",
    "schema.ts",
    "sight.ts",
    "state.ts",
    "synced.ts",
    "tables.ts",
    "tape.ts",
    "testing.ts",
    "timeouts.ts",
    "top-level.ts",
    "unpack.ts",
    "walk.ts"
);
