//! Tests a package whose initial memory is larger than a match may have by default. `scripts/checks/games toolchains` plays Jolt and
//! Recast.

use parking_lot::Mutex;

use super::*;

const PACKAGE: &str = r#"(module (memory (export "memory") 2048 2048) (data (i32.const 1024) "\07")
    (func (export "peek") (param i32) (result i32) (i32.load8_u (local.get 0)))
    (func (export "poke") (param i32 i32) (i32.store8 (local.get 0) (local.get 1))))"#;

/// The start of the test script. It allocates `table` after the package's large memory, to check that matches still share it.
const HEAD: &str = "import * as large from './large.wasm'; const { peek, poke } = large, LAST = (128 << 20) - 1;
    poke(LAST, 9); const table = new Uint8Array(2 << 20).fill(1);";

const LIMIT_BYTES: u64 = 192 << 20;

fn with_package(file: &str, rest: &str) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("large.wasm"), wat::parse_str(PACKAGE).unwrap()).unwrap();
    std::fs::write(dir.path().join(file), format!("{HEAD}\n{rest}")).unwrap();
    dir
}

#[track_caller]
fn assert_advises(text: &str) {
    let parts = [
        "a match begins with 14",
        "limits.match_memory is 64 MiB",
        "`match_memory = \"192MiB\"`",
    ];
    assert!(parts.iter().all(|part| text.contains(part)), "{text}");
}

#[test]
fn it_runs_where_the_limit_allows_and_costs_the_pages_that_it_touches() {
    let dir = with_package("match.ts", &class(EVALUATES));
    let bundle = project(dir.path()).match_logic("match.ts").unwrap();
    let component = engine().preinit(ENGINE, &bundle, BUDGET, |_| ()).unwrap();
    assert!(component.len() < 5 << 20, "{}", component.len());
    assert_advises(&engine().compile(&component).unwrap_err().to_string());

    let cache = dir.path().join("cache");
    let caches = EngineConfig {
        cache_dir: Some(cache.clone()),
        ..stage::caches()
    };
    let node = Engine::with_match_memory(caches, LIMIT_BYTES).unwrap();
    let report = node.check(&component);
    assert!(report.is_ok(), "{report}");
    assert_advises(&report.to_string());
    let cached: u64 = cache
        .read_dir()
        .unwrap()
        .map(|file| file.unwrap().metadata().unwrap().len())
        .sum();
    assert!(node.has_compiled(report.digest) && cached < 1 << 10, "{cached}");

    let module = node.compile(&component).unwrap();
    let mut start = start_record(&module);
    assert_advises(&Match::create(&module, start.clone()).err().unwrap().to_string());
    start.limits.memory_bytes = LIMIT_BYTES;
    let mut stage = Stage {
        game: Match::create(&module, start).unwrap(),
        now_ms: 0,
        last: Applied::default(),
    };
    stage.game.keep_history();
    stage.apply(Event::Start);
    stage.join(1, Role::Player);
    stage.run("poke(100 << 20, 5); 0");
    let stray = stage.run("poke(100 << 20, 6); poke(70 << 20, 6); poke(LAST + 1, 1)");
    assert!(
        stray.contains("out of bounds") && stage.failure().backtrace.concat().contains("match.ts:3:"),
        "{stray}"
    );
    assert_eq!(
        stage.run("[1024, LAST, 100 << 20, 70 << 20].map((at) => peek(at))"),
        "[7,9,5,0]"
    );
    let image = stage.game.image(None).unwrap();
    assert!(image.resident_bytes() < 1 << 20, "{}", image.resident_bytes());
    assert_eq!(stage.replayed(&module).image(None).unwrap().hash(), image.hash());
}

#[test]
fn its_tests_run_and_name_the_setting() {
    static SAID: Mutex<String> = Mutex::new(String::new());
    let text = "import { assertEqual, test } from 'rookery/testing'; test('reads', () => assertEqual(peek(LAST), 9));";
    let dir = with_package("a.test.ts", text);
    let bundle = project(dir.path()).tests(&["a.test.ts".into()]).unwrap();
    engine()
        .run_tests(ENGINE, &bundle, BUDGET, |line| SAID.lock().push_str(line), None)
        .unwrap();
    assert_advises(&SAID.lock());
}
