//! The SDK's sources, which go into every bundle, and beside a project for its editor.

macro_rules! files {
    ($($name:literal),*) => { &[$(($name, include_str!(concat!("../sdk/", $name)))),*] };
}

/// Names and texts.
pub static SDK: &[(&str, &str)] = files!(
    "closures.ts",
    "codec.ts",
    "constants.ts",
    "contents.ts",
    "context.ts",
    "deep-json.ts",
    "fields.ts",
    "globals.ts",
    "host.ts",
    "inspect.ts",
    "manifest.ts",
    "mock.ts",
    "recorder.ts",
    "refusal.ts",
    "rookery.d.ts",
    "runner.ts",
    "state.ts",
    "testing.ts",
    "timeouts.ts",
    "unpack.ts"
);
