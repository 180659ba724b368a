//! Tests of importing data files in a match, its tests, its page and its bots.

use std::process::Command;

use tempfile::TempDir;

use super::*;
use crate::script::bots::BotScript;
use crate::script::site::{MAIN, Site};

/// A script that imports data files in every supported way, and throws if any gives a wrong value. It works in every environment.
const EVERY_WAY: &str = r#"
import level, { width } from "./level.tmj" with { type: "json" };
import raw from "./level.tmj?raw";
import bytes from "./model.bin" with { type: "bytes" };
import { rows } from "./passed.ts";
import { own } from "p";
const empty = await import("./EMPTY", { with: { type: "text" } });
const got = [
  level.width, width, raw, [...bytes], rows, empty.default,
  (await (await fetch(new URL("level.tmj?v=1", import.meta.url))).json()).width,
  await (await fetch(new URL(`../client/art/a%23 b.txt`, import.meta.url))).text(),
  [...new Uint8Array(await (await fetch(own)).arrayBuffer())],
];
const expected = [3, 3, '{"width":3}', [0, 255, 13, 10], "é;1\n😀;2\n", "", 3, "é", [0, 97]];
if (JSON.stringify(got) !== JSON.stringify(expected)) throw new Error(JSON.stringify(got));
"#;

fn project(files: &[(&str, &[u8])]) -> (TempDir, Script) {
    let dir = tempfile::tempdir().unwrap();
    for (name, content) in files {
        write(&dir.path().join(name), content).unwrap();
    }
    let script = Script::at(&dir.path().join("match.ts")).unwrap();
    (dir, script)
}

fn every_way() -> (TempDir, Script) {
    let later = "async start() { if ((await import('./shared/model.bin', { with: { type: 'bytes' } })).default[1] !== 255 \
        || (await import('./later.json')).default !== 7) throw 1; }";
    project(&[
        ("match.ts", format!("import './shared/all.ts'; {}", class("", later)).as_bytes()),
        ("later.json", b"7"),
        ("a.test.ts", b"import './match.ts'; import { test } from 'rookery/testing'; test('loads', () => {});"),
        ("shared/all.ts", EVERY_WAY.as_bytes()),
        ("shared/passed.ts", b"export { default as rows } from './rows.csv' with { type: 'text' };"),
        ("shared/level.tmj", br#"{"width":3}"#),
        ("shared/model.bin", &[0, 255, 13, 10]),
        ("shared/rows.csv", "\u{feff}é;1\r\n😀;2\r\n".as_bytes()),
        ("shared/EMPTY", b""),
        ("client/index.html", b"<script type='module' src='./main.ts'></script>"),
        ("client/main.ts", b"import '../shared/all.ts'; new URL('./worker.ts', import.meta.url); new URL('gone.png', import.meta.url);"),
        ("client/worker.ts", b"// secret\npostMessage(1 as number);"),
        ("client/art/a# b.txt", "\u{feff}é".as_bytes()),
        ("node_modules/p/index.js", b"export const own = new URL('add.wasm', import.meta.url); new URL('../../.env', import.meta.url);"),
        ("node_modules/p/add.wasm", b"\0a"),
        (".env", b"secret"),
    ])
}

/// Builds the script, and plays a short match.
fn play(engine: &Engine, script: &Script) -> anyhow::Result<()> {
    let report = check(
        engine,
        &script.component_in(Mode::Interpreted, engine, &mut script.sources())?,
    );
    anyhow::ensure!(report.is_ok(), "{report}");
    Ok(())
}

#[test]
fn a_match_and_its_tests_read_data_in_every_way() {
    let (dir, script) = every_way();
    play(&engine().unwrap(), &script).unwrap();
    test(dir.path(), |line| println!("{line}")).unwrap();
}

#[test]
#[ignore = "needs node"]
fn a_bot_reads_data_in_every_way() {
    let (dir, _) = every_way();
    let (bot, out) = (
        BotScript::at(&dir.path().join("client/main.ts")).unwrap(),
        dir.path().join("out"),
    );
    bot.write(&out, "game", "").unwrap();
    write(
        &out.join("run.js"),
        "(await import('./owners.js')).ownTimers(); await import('./own/bot.js');",
    )
    .unwrap();
    assert!(Command::new("node").arg(out.join("run.js")).status().unwrap().success());
}

#[test]
fn a_page_gets_the_files_that_it_names_and_no_others() {
    let (dir, script) = every_way();
    let (mut sources, out) = (script.sources(), dir.path().join("dist"));
    let site = Site::build(&script, &mut sources, &[MAIN], "game", "0").unwrap();
    assert_eq!(
        sources.page_warnings(),
        ["client/main.ts:1:77: warning: there is no file client/gone.png"]
    );
    site.write(&out).unwrap();
    let files = files_below(&out).unwrap();
    let texts: String = files
        .iter()
        .map(|file| std::fs::read_to_string(out.join(file)).unwrap())
        .collect();
    assert!(texts.contains("postMessage(1)") && !texts.contains("secret") && !texts.contains("worker.ts"));
    let others: Vec<_> = files.iter().filter(|file| !file.ends_with(".js")).collect();
    let [wasm, text, _index, level] = others[..] else {
        panic!("{others:?}")
    };
    assert!(text == "art/a# b.txt" && texts.contains(wasm) && texts.contains(level));
    assert_eq!(site.read(wasm).unwrap(), b"\0a");
    assert_eq!(site.read("../shared/level.tmj"), None);
}

#[test]
fn neither_a_package_nor_an_address_makes_a_private_file_public() {
    let (dir, script) = every_way();
    let (main, mut sources) = (dir.path().join("client/main.ts"), script.sources());
    write(&main, "new URL('../.env', import.meta.url);").unwrap();
    Site::build(&script, &mut sources, &[MAIN], "game", "0").unwrap();
    assert!(sources.page_assets().is_empty() && sources.page_warnings()[0].contains(".env is hidden"));
    write(&main, "import 'p';").unwrap();
    write(&dir.path().join("node_modules/p/index.js"), "import '../../.env?raw';").unwrap();
    let why = Site::build(&script, &mut script.sources(), &[MAIN], "game", "0").unwrap_err();
    assert!(why.to_string().contains("a package cannot import .env"), "{why}");
}

#[test]
fn a_change_of_a_data_file_is_noticed() {
    for file in ["shared/model.bin", "shared/rows.csv", "node_modules/p/add.wasm"] {
        let (dir, script) = every_way();
        let (mut logic, mut page) = (script.sources(), script.sources());
        logic.match_logic("match.ts").unwrap();
        Site::build(&script, &mut page, &[MAIN], "game", "0").unwrap();
        assert!(!logic.has_changed() && !page.has_changed());
        write(&dir.path().join(file), "changed").unwrap();
        assert!(logic.has_changed() && page.has_changed(), "{file}");
    }
}

#[test]
fn a_match_that_fetches_nothing_does_not_hold_the_files_that_it_names() {
    let [empty, large] = [0, 100_000].map(|len| {
        let (_dir, script) = project(&[
            (
                "match.ts",
                b"import 'p'; function fetchBall() {} new URL('a.png', import.meta.url);",
            ),
            ("node_modules/p/index.js", b"WebAssembly.compileStreaming(fetch(''));"),
            ("a.png", &vec![1; len]),
        ]);
        script.sources().match_logic("match.ts").unwrap().len()
    });
    assert_eq!(empty, large);
}

#[test]
fn json_and_text_are_the_same_however_they_were_saved() {
    let imports = b"import './a.tmj' with { type: 'json' }; import './a.tmj?raw';";
    let mut bundles = text::as_saved("[\n\"é😀\"\n]\n").into_iter().map(|(_, saved)| {
        let (_dir, script) = project(&[("match.ts", imports), ("a.tmj", &saved)]);
        script.sources().match_logic("match.ts").unwrap()
    });
    let first = bundles.next().unwrap();
    assert!(bundles.all(|bundle| bundle == first));
}

#[test]
fn a_dictionary_and_a_large_map_build_and_play() {
    let engine = engine().unwrap();
    let words = json!((0..275_000).map(|nth| format!("w{nth:08}")).collect::<Vec<_>>());
    let layer = json!({"data": (0..512 * 512).map(|nth| nth % 200).collect::<Vec<_>>()});
    for (data, made, holds) in [
        (words, "new Set(data)", "made.has('w00274999')"),
        (
            json!({"layers": vec![layer; 6]}),
            "data.layers",
            "made[5].data[201] === 1",
        ),
    ] {
        let logic = class("", &format!("start() {{ if (!({holds})) throw 1; }}"));
        let text = format!("import data from './a.json'; const made = {made}; {logic}");
        let (_dir, script) = project(&[("match.ts", text.as_bytes()), ("a.json", data.to_string().as_bytes())]);
        play(&engine, &script).unwrap();
    }
}

#[test]
fn a_fault_names_its_file_and_its_remedy_or_limit() {
    let (engine, large) = (engine().unwrap(), vec![0; (16 << 20) + 1]);
    let (import, fetch) = (
        "import './a.tmj' with { type: 'json' };",
        "await (await fetch(new URL('a.tmj', import.meta.url))).json();",
    );
    for (text, content, expected) in [
        (
            "import './a.tmj';",
            &b"1"[..],
            r#"Write `import data from "./a.tmj" with { type: "json" }`"#,
        ),
        (
            import,
            "{\r\n \"é\": x}".as_bytes(),
            "a.tmj:2:7: this is not JSON: expected value",
        ),
        (
            import,
            b"[1,\n]",
            "a.tmj:2:1: this is not JSON: a comma after the last item",
        ),
        (import, b"[1 // one\n]", "a.tmj:1:4: this is not JSON: comments"),
        (import, b"", "a.tmj:1:1: this is not JSON: the file ends too early"),
        (
            import,
            b"\n\"\xe9\"",
            "a.tmj has characters in line 2 that are not UTF-8",
        ),
        (import, &large, "a.tmj makes the script's data files larger than 16 MiB"),
        (fetch, &large, "a.tmj makes the script's data files larger than 16 MiB"),
        (fetch, b"\"\xe9\"", "a.tmj is not UTF-8"),
        (fetch, b"[1,]", "a.tmj is not JSON"),
        (&fetch.replace("a.tmj", "b.tmj"), b"", "there is no file b.tmj"),
        ("await fetch('a.tmj');", b"", "only files that it names with a literal"),
        ("new Uint8Array(60e6);", b"", "than the 40 MiB that the top level"),
        (
            "const most = new Uint8Array(33e6); let list; for (;;) list = { list };",
            b"",
            "than the 40 MiB that the top level",
        ),
    ] {
        let (_dir, script) = project(&[("match.ts", text.as_bytes()), ("a.tmj", content)]);
        let why = play(&engine, &script).unwrap_err().to_string();
        assert!(why.contains(expected), "{text}: {why}");
    }
}
