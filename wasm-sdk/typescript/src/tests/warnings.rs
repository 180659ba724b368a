//! Tests how a build applies a `tsconfig.json`, and which warnings it gives.

use serde_json::Value;

use super::*;

/// Builds the files, and returns the bundle as text. All calls share a cache, so the SDK is compiled once, and the cache must notice each
/// change of a file or its options.
fn built(files: &[(&str, &str)]) -> String {
    static CACHE: Cache = Cache::new();
    let (_dir, project) = project(files);
    String::from_utf8_lossy(&project.with_cache(&CACHE).match_logic("match.ts").unwrap()).into_owned()
}

/// Builds the files, and returns the value of the constant `name` of `sdk/facts.ts` in the bundle.
fn fact(files: &[(&str, &str)], name: &str) -> Value {
    let text = built(files);
    let (_, rest) = text.split_once(&format!(", {name} = ")).unwrap();
    serde_json::Deserializer::from_str(rest)
        .into_iter()
        .next()
        .unwrap()
        .unwrap()
}

fn warnings(files: &[(&str, &str)]) -> Vec<String> {
    serde_json::from_value(fact(files, "WARNINGS")).unwrap()
}

/// Asserts that exactly the lines marked with `/*!*/` get a warning, and that each warning contains `words`. It checks both TypeScript
/// semantics for class fields.
fn check(words: &str, head: &str, members: &str) {
    let lib = format!("import {{ Refusal }} from 'rookery'; export const used = 1;\n{head}");
    let text = format!("import * as lib from './all';\nexport default class {{ static manifest = {{}};\n{members} }}");
    for config in ["{}", r#"{ "compilerOptions": { "target": "es2020" } }"#] {
        let files = [
            ("lib.ts", &*lib),
            ("match.ts", &text),
            ("all.ts", "export * from './lib';"),
            ("tsconfig.json", config),
        ];
        let marked = files.iter().flat_map(|(name, text)| {
            let lines = text.lines().enumerate().filter(|(_, line)| line.contains("/*!*/"));
            lines.map(move |(index, _)| format!("{name}:{}:", index + 1))
        });
        let (marked, said): (Vec<String>, _) = (marked.collect(), warnings(&files));
        let fits = |(line, place): (&String, &String)| line.starts_with(place) && line.contains(words);
        assert!(
            said.len() == marked.len() && said.iter().zip(&marked).all(fits),
            "{head}\n{members}\n{said:#?}"
        );
    }
}

#[test]
fn a_counter_that_an_upgrade_resets_is_named_once() {
    let lib =
        "let uid = 0, cache;\nexport const next = () => uid++; /*!*/\nexport function skip() { uid += 5; cache = 1; }";
    check("`uid` is outside", lib, "start() { lib.next(); lib.skip(); }");
    let lib = "let uid = 0; export const next = () => ++uid; export function from(n) { uid = n; }";
    check("", lib, "start() { lib.next(); } load() { lib.from(this.last); }");
    check("", lib, "start() { let count = 0; count++; }");
}

#[test]
fn a_timer_that_an_upgrade_drops_is_named_if_the_match_can_reach_it() {
    let (every, after) = ("Use `ctx.every(", "Use `ctx.after(");
    let lib = "export const sleep = () => new Promise((go) => setTimeout(go, 1)); /*!*/\nexport function ofThePage() { setTimeout(f) }";
    check(after, lib, "async start() { await lib.sleep(); }");
    check(every, "", "start() {\nsetInterval(() => this.left--, 100); /*!*/ }");
    check(
        after,
        "",
        "signal({ topic }) { if (topic === 'seat.away')\nsetTimeout(() => this.kick()); /*!*/ }",
    );
    check(
        "ctx.setTimer",
        "",
        "save() {} load() {} start() { setTimeout(() => {}); /*!*/ }",
    );
    check(
        "",
        "",
        "start() { this.arm(); } load() { this.arm(); } arm() { setInterval(() => {}); }",
    );
    check(
        "",
        "",
        "start() { this.arm(); } signal(ctx, topic) { ({ 'match.resumed': () => this.arm() })[topic]?.(); } arm() { setInterval(() => {}); }",
    );
    check(
        "",
        "",
        "start(ctx, setTimeout) { setTimeout(); this.clock.setInterval(); }",
    );
}

#[test]
fn what_cannot_be_saved_is_named_if_it_goes_into_the_fields() {
    let bot = "export class Bot { think = () => this.n; constructor(n, onDone, each) {
        this.read = this.read.bind(this); this.onDone = onDone; each();\nthis.late = () => n; /*!*/ } }
        export class Helper { constructor(n) { this.f = () => n; } }";
    let made = "join(ctx, { seat }) { new lib.Helper(); const bot = new lib.Bot(1,\n() => seat, /*!*/\n() => seat); this.bots.set(seat, bot); }";
    check("this function", bot, made);
    let maker = "export function make(n) { return { n,\nthink() {} /*!*/\n}; }";
    check(
        "this function",
        maker,
        "start() { this.bots = [1, 2].map((n) => lib.make(n)); }",
    );
    check(
        "this function",
        "",
        "join(ctx, p) { const one = this.all.get(p.seat);\none.go = () => p; /*!*/ }",
    );
    check(
        "this function",
        "",
        "start(ctx) {\nthis.send = () => ctx.send(); /*!*/\nthis.own = () => this.n; }",
    );
    let emitter = "export class Bus { on(name, listener) { this.all.push(listener); } each(visit) { visit(); } }";
    check(
        "this function",
        emitter,
        "bus = new lib.Bus(); start(ctx) { this.bus.each(() => ctx);\nthis.bus.on('a', () => ctx); /*!*/ }",
    );
    check(
        "Write `private`",
        "export class Deck {\n#cards = []; /*!*/ }",
        "deck = new lib.Deck();",
    );
    check("this WeakMap", "", "seen = new WeakMap(); /*!*/");
    for members in [
        "static transient = ['cache']; cache = new WeakMap(); start(ctx) { this.cache.set(ctx, () => ctx); }",
        "save() {} load() {} start(ctx) { this.all = [() => ctx]; }",
        "start(ctx) { this.arm(ctx); } load(ctx) { this.arm(ctx); } arm(ctx) { this.send = () => ctx; }",
        "tick(ctx) { this.send ??= () => ctx; this.all = this.all.filter((one) => one !== ctx).map((one) => one.n); }",
        "constructor() { const n = 1; this.get = () => n; } start(ctx) { const local = [() => ctx]; local.push(() => ctx); }",
    ] {
        check("", "", members);
    }
}

#[test]
fn a_refusal_is_named_if_join_has_awaited_before_it() {
    let words = "Check in `gates.join`";
    let early = "if (p.a) throw new Refusal('a'); if (p.b) { await ctx.b(); return; } if (p.c) throw new Refusal('c');";
    check(
        words,
        "",
        &format!("async join(ctx, p) {{ {early}\nif (await ctx.d()) throw new Refusal('d'); /*!*/ }}"),
    );
    check(
        words,
        "",
        "join = (ctx) => ctx.get().then(() => {\nthrow new Refusal('a'); /*!*/ });",
    );
    let lib = "export function must(it) {\nif (!it) throw new Refusal('a'); /*!*/ }\nexport function early() { throw new Refusal('b'); }";
    let members =
        "async join(ctx) { lib.early(); await this.look(ctx); } async look(ctx) { lib.must(await ctx.get()); }";
    check(words, lib, members);
    let gate = "export const gates = { async join(ctx) { await ctx.get(); throw new Refusal('a'); } };";
    check(
        "",
        gate,
        "join() { lib.gates; } async start(ctx) { await ctx.get(); throw new Refusal('a'); }",
    );
}

#[test]
fn the_meaning_of_fields_follows_the_tsconfig_that_covers_the_file() {
    let options = |options: &str| format!(r#"{{ "compilerOptions": {{ {options} }} }}"#);
    let (old, new) = (options(r#""target": "ES2020""#), options(r#""target": "ESNext""#));
    let references = r#"{ "files": [], "references": [{ "path": "./other.json" }, { "path": "./base.json" }] }"#;
    for (config, base, assigns) in [
        ("{}", "{}", false),
        (&*old, "{}", true),
        (&options(r#""target": "es6""#), "{}", true),
        (&options(r#""target": "es2022""#), "{}", false),
        (
            &options(r#""target": "es2020", "useDefineForClassFields": true"#),
            "{}",
            false,
        ),
        (r#"{ "extends": "./base" }"#, &*old, true),
        (
            r#"{ "extends": "./base", "compilerOptions": { "useDefineForClassFields": false } }"#,
            &new,
            true,
        ),
        (references, &old, true),
        ("{ broken", "{}", false),
    ] {
        let files = [
            ("match.ts", "export class A { marker = 1; }"),
            ("tsconfig.json", config),
            ("base.json", base),
            ("other.json", r#"{ "include": ["client/**/*"] }"#),
        ];
        let text = built(&files);
        assert_eq!(text.contains("this.marker = 1"), assigns, "{config}");
    }
}

#[test]
fn an_option_that_is_not_honoured_is_named_where_it_matters() {
    let imports =
        "import { type T } from './types'; import type { U } from './runs'; import { type Match } from 'rookery';";
    for (config, text, expected) in [
        (
            r#"{ "compilerOptions": { "verbatimModuleSyntax": true } }"#,
            imports,
            None,
        ),
        ("{}", "import { a } from './runs';", None),
        (
            r#"{ "compilerOptions": { "verbatimModuleSyntax": true } }"#,
            "import { a } from './runs';",
            Some(
                "match.ts:1:19: warning: no value of \"./runs\" is used, so it does not run, in spite of `verbatimModuleSyntax`",
            ),
        ),
        (
            r#"{ "compilerOptions": { "moduleSuffixes": [".web"] } }"#,
            "",
            Some("does not honour `moduleSuffixes`"),
        ),
        (
            r#"{ "extends": "@tsconfig/node16" }"#,
            "",
            Some("\"@tsconfig/node16\", which is not there"),
        ),
        (r#"{ "extends": "./.rookery/tsconfig.json" }"#, "", None),
        ("{ broken", "", Some("tsconfig.json is not JSON")),
        (
            "{}",
            "import * as all from './runs'; const make = () => new all();",
            Some("also without `esModuleInterop`"),
        ),
    ] {
        let files = [
            ("match.ts", text),
            ("tsconfig.json", config),
            ("types.ts", "export type T = 1;"),
            ("runs.ts", "export const a = console.log();"),
        ];
        let said = warnings(&files);
        assert!(
            said.len() == expected.iter().len() && expected.is_none_or(|words| said[0].contains(words)),
            "{config}: {said:?}"
        );
    }
}

#[test]
fn a_package_hides_state_in_what_its_functions_change_or_compare_with() {
    for (code, expected) in [
        ("let ids = 0; export class A { id = ids++; }", Some("ids")),
        (
            "const own = new WeakMap(); export class A { constructor() { own.set(this, 1); } }",
            Some("own"),
        ),
        (
            "const NIL = {}; export class A { isEnd() { return this.next === NIL; } }",
            Some("NIL"),
        ),
        ("export function A() { A.count += 1; }", Some("A")),
        ("export class A { static add() {} m() { A.add(); } }", None),
        (
            "import { next } from 'counter'; export class A { id = next(); }",
            Some("last"),
        ),
        (
            "export const A = (() => { var pool = []; function A() { pool.pop(); } return A; })();",
            Some("pool"),
        ),
        (
            "const MAX = 9, T = {}; T.a = 1; export class A { m(n) { let i = 0; [n].map(() => i++); return n === MAX && T[n]; } }",
            None,
        ),
    ] {
        let files = [
            ("match.ts", "import 'p';"),
            ("node_modules/p/index.js", code),
            (
                "node_modules/counter/index.js",
                "var last = 0; exports.next = () => ++last;",
            ),
        ];
        let hiding = fact(&files, "HIDING");
        assert_eq!(
            hiding["node_modules/p"]
                .as_str()
                .and_then(|text| text.split('`').nth(1)),
            expected,
            "{code}"
        );
    }
}

#[test]
fn a_class_that_defines_its_save_may_hold_anything() {
    let lib = "import { defineSave as define } from 'rookery';
        export class A { #a; weak = new WeakMap(); } define(A, {});
        export class B { #b; static { define(this, {}); } }
        export class C { #c; } /*!*/";
    check("defineSave", lib, "all = [new lib.A(), new lib.B(), new lib.C()];");
}

#[test]
fn only_a_script_with_rapier_has_its_adapter() {
    for (file, pointer, expected) in [
        ("rapier.js", "__wbg_ptr", true),
        ("rapier.js", "ptr", false),
        ("other.js", "__wbg_ptr", false),
    ] {
        let (path, script) = (format!("node_modules/any/{file}"), format!("import 'any/{file}';"));
        let bundle = built(&[
            (&path, &format!("export class World {{ {pointer} = 0; }}")),
            ("match.ts", &script),
        ]);
        assert_eq!(bundle.contains("drainCollisionEvents"), expected);
    }
}
