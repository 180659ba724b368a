//! Tests generating mods for the game templates, against a mock server. A mod in TypeScript is built and tested. The sources of a mod in
//! Rust are compared with those in `tests/mods`, which are compiled into this test; scripts/checks/templates builds a whole crate.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::ExitCode;

use rookery_runtime::wasm::Manifest;
use rookery_state::fit::misfit;
use rookery_tools::script::{self, Mode};
use serde_json::{Value, json};

use super::*;
use crate::new::tests::files_below;

const TOKEN: &str = "rookery_op_mod_secret";
const ROOT: &str = env!("CARGO_MANIFEST_DIR");

type Extra = Vec<(String, String)>;

/// The expected Rust mod for the `arena` template. It is included here so that its own tests run with this file's.
#[rustfmt::skip]
#[path = "../../../tests/mods/arena/lib.rs"]
#[allow(unreachable_pub, reason = "the file is the root of a crate")]
mod arena_crate;

/// Declares a test of the mods generated for one base game. `$schema` is the expected schema file in `tests/mods`, which is compiled into
/// the test.
macro_rules! base {
    ($test:ident, $base:literal, $schema:literal) => {
        mod $test {
            #[allow(dead_code, unreachable_pub, reason = "only the schemas are used")]
            mod schema {
                include!(concat!("../../../tests/mods/", $schema));
            }

            struct Game(schema::State);

            impl rookery_sdk::Match for Game {
                fn manifest() -> rookery_sdk::Manifest {
                    rookery_sdk::Manifest::json("game").inputs::<schema::Input>()
                }

                fn start(_: &mut rookery_sdk::Context, _: &rookery_sdk::Setup) -> Result<Self, rookery_sdk::Refusal> {
                    Ok(Self(schema::State::default()))
                }
            }

            rookery_sdk::export!(Game, state = 0);

            #[test]
            fn its_mods_fit_it_in_both_languages() {
                let manifest = rookery_sdk::mock::Host::<Game>::manifest();
                let extra = ["state", "packed-inputs"].map(|key| (key.into(), manifest.property(key).unwrap().into()));
                super::check_mods_of($base, $schema, &extra.into());
            }
        }
    };
}

base!(arena, "arena", "arena/schema.rs");
base!(cards, "cards", "cards.rs");
base!(physics, "physics", "physics.rs");
base!(realtime, "realtime", "realtime.rs");
base!(turn_based, "turn-based", "turn_based.rs");
base!(zone, "zone", "zone.rs");
base!(odd, "odd", "odd.rs");

fn check_mods_of(name: &str, golden: &str, rust_extra: &Extra) {
    let base = base_named(name);
    let answer = json!({"modder": "ana", "base": {"module": name, "manifest": base}, "quotas": {}});
    let (_dir, project) = new_mod(&answer, "ts");
    script::test(&project, |line| println!("{line}")).unwrap();
    let own = manifest_of(&project);
    assert_eq!(
        (own.tick_hz, own.pace(), own.max_players),
        (base.tick_hz, base.pace(), base.max_players)
    );
    let texts = ["title", "author", "description"].map(|key| property(&own.extra, key));
    assert_eq!(texts, ["Capture flags", "ana", &format!("A mod of {name}.")]);

    let (_dir, project) = new_mod(&answer, "rust");
    let files = [
        ("src/schema.rs", golden),
        ("src/lib.rs", "arena/lib.rs"),
        ("src/tests.rs", "arena/tests.rs"),
    ];
    for (file, golden) in &files[..if name == "arena" { 3 } else { 1 }] {
        let golden = format!("{ROOT}/tests/mods/{golden}");
        // A file that is included can have no comment of a module.
        let written = std::fs::read_to_string(project.join(file))
            .unwrap()
            .replacen("//!", "//", 1);
        if std::env::var_os("ROOKERY_WRITE_GOLDEN").is_some() {
            std::fs::write(&golden, &written).unwrap();
        }
        assert_eq!(written, std::fs::read_to_string(golden).unwrap());
    }
    for extra in [&own.extra, rust_extra] {
        // They fit each other, so the mod shows no secret of the base either.
        assert_eq!((misfit(&base.extra, extra), misfit(extra, &base.extra)), (None, None));
        assert_eq!(property(extra, "packed-inputs"), property(&base.extra, "packed-inputs"));
    }
}

/// Returns the manifest of the template `name`. The rules of `physics` need an npm package, so only its schemas are built.
fn base_named(name: &str) -> Manifest {
    let template = PathBuf::from(format!("{ROOT}/../../wasm-sdk/typescript/templates/{name}"));
    let (from, imports) = match name {
        "physics" => (
            template,
            "import { State } from './shared/state.ts'; import { Inputs } from './shared/types.ts';",
        ),
        "odd" => (
            format!("{ROOT}/tests/mods").into(),
            "import { Inputs, State } from './odd.ts';",
        ),
        _ => return manifest_of(&template),
    };
    let dir = tempfile::tempdir().unwrap();
    for file in files_below(&from).iter().filter(|file| file.ends_with(".ts")) {
        write(&dir.path().join(file), std::fs::read(from.join(file)).unwrap()).unwrap();
    }
    let manifest = "{ name: 'base', tickHz: 20, pace: { hz: 40, except: [3] } }";
    let class = format!("class {{ static manifest = {manifest}; static schema = State; static inputs = Inputs; }}");
    write(
        &dir.path().join("match.ts"),
        format!("{imports} export default {class}"),
    )
    .unwrap();
    manifest_of(dir.path())
}

fn manifest_of(project: &Path) -> Manifest {
    let component = script::read_module(Mode::Interpreted, project).unwrap();
    script::engine()
        .unwrap()
        .compile(&component)
        .unwrap()
        .manifest()
        .clone()
}

fn property<'a>(extra: &'a Extra, key: &str) -> &'a str {
    extra
        .iter()
        .rfind(|(name, _)| name == key)
        .map_or("", |(_, value)| value)
}

/// Starts a mock server that answers one `GET /v1/mod` with the right token, and refuses any other request. Returns its address.
fn server(answer: &Value) -> String {
    let (listener, answer) = (TcpListener::bind("127.0.0.1:0").unwrap(), answer.to_string());
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        let head: Vec<String> = BufReader::new(&stream)
            .lines()
            .map(Result::unwrap)
            .take_while(|line| !line.is_empty())
            .collect();
        let (status, body) = match head[0].starts_with("GET /v1/mod ") && head.iter().any(|line| line.ends_with(TOKEN))
        {
            true => (200, answer),
            false => (401, json!({"code": "unauthorized", "message": "no"}).to_string()),
        };
        write!(
            stream,
            "HTTP/1.1 {status} X\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        )
        .unwrap();
    });
    address
}

fn run(project: &Path, options: &[&str]) -> ExitCode {
    crate::run(
        ["rookery", "new", project.to_str().unwrap()]
            .iter()
            .chain(options)
            .map(Into::into),
    )
}

fn new_mod(answer: &Value, language: &str) -> (tempfile::TempDir, PathBuf) {
    let (dir, address) = (tempfile::tempdir().unwrap(), server(answer));
    let (project, ops) = (
        dir.path().join("capture-flags"),
        format!("http://proxy:secret@{address}"),
    );
    assert_eq!(
        run(
            &project,
            &["--mod", "--lang", language, "--ops", &ops, "--token", TOKEN]
        ),
        ExitCode::SUCCESS
    );
    let read = |file: &str| std::fs::read_to_string(project.join(file)).unwrap();
    for file in files_below(&project) {
        assert!(
            !read(&file).contains(TOKEN) && !read(&file).contains(":secret@"),
            "{file}"
        );
        assert!(!file.starts_with("client") && !file.ends_with(".html"), "{file}");
    }
    assert!(read("README.md").contains(&format!("rookery deploy --ops http://{address} --token …")));
    (dir, project)
}

#[test]
fn without_a_base_or_its_schemas_a_mod_still_plays() {
    let plain = json!({"name": "old", "version": "1", "codec": "binary", "durability": "stored", "tick_hz": 5, "min_players": 2,
        "max_players": 4, "max_spectators": 0, "grace_ms": 0, "quick_play": false, "listed": true});
    for (base, has_schemas) in [
        (Value::Null, true),
        (json!({"module": "old", "manifest": plain}), false),
    ] {
        let (_dir, project) = new_mod(&json!({"modder": "ana", "base": base}), "ts");
        script::test(&project, |line| println!("{line}")).unwrap();
        let own = manifest_of(&project);
        assert_eq!(
            ["state", "packed-inputs"].map(|key| !property(&own.extra, key).is_empty()),
            [has_schemas; 2]
        );
        assert_eq!(
            own.summary().starts_with("binary, 2 to 4 players, 5 ticks"),
            !has_schemas
        );
    }
}

#[test]
fn nothing_is_written_after_a_refusal_an_odd_answer_or_wrong_usage() {
    let dir = tempfile::tempdir().unwrap();
    let project = dir.path().join("ctf");
    for (modder, token) in [("ana", "other"), ("ana\n\u{1b}", TOKEN)] {
        let ops = server(&json!({"modder": modder, "base": null}));
        assert_eq!(
            run(&project, &["--mod", "--ops", &ops, "--token", token]),
            ExitCode::FAILURE
        );
    }
    for options in [&["--token", TOKEN][..], &["--mod", "--template", "arena"]] {
        assert_eq!(run(&project, options), ExitCode::from(crate::exit::EXIT_USAGE));
    }
    assert!(!project.exists());
}
