//! Tests misbehaving scripts, with those cases of `hostile/cases.rs` that a script can reach. A script has no pointers, tables or allocator
//! of its own.

use bytes::Bytes;
use rookery_protocol::client::Role;
use rookery_protocol::trap::TrapKind;

use super::{EVALUATES, Event, Module, Stage, class, module, started, started_with};

/// For each import: a valid call, a call with invalid arguments, and a call with too much data if it takes bytes.
const IMPORTS: &[(&str, &str, &str)] = &[
    ("send(1, 0)", "send('nobody', 0)", "send(1, big)"),
    ("send([1], 0)", "send([-1], 0)", "send([1], big)"),
    ("publish('k', 0)", "publishTo(undefined, 'k', 0)", "publish('k', big)"),
    ("kick(9, '')", "kick(1.5, '')", "kick(1, big)"),
    ("addBot('')", "addBot({})", "addBot(big)"),
    ("setJoinable(true)", "", ""),
    ("setLabel({})", "setLabel({ a: [] })", ""),
    ("finish(0)", "finish(1n)", "finish(big)"),
    ("unixMs", "", ""),
    ("setTimer(1, 1)", "setTimer(2 ** 31, 1)", ""),
    ("cancelTimer(1)", "cancelTimer('a')", ""),
    ("random.bits()", "", ""),
    ("random.unit()", "", ""),
    ("random.below(2)", "random.below(NaN)", ""),
    (
        "mail.tell(1, 'a', 0)",
        "mail.tell(2 ** 32, 'a', 0)",
        "mail.tell(1, 'a', big)",
    ),
    (
        "mail.transfer(1, 9, 'a', 0)",
        "mail.transfer()",
        "mail.transfer(1, 1, 'a', big)",
    ),
    ("mail.say('a', '')", "mail.say(Symbol(), '')", "mail.say('a', big)"),
    ("mail.claim(1, 'a')", "mail.claim(1)", "mail.claim(1, big)"),
    ("mail.release('a')", "mail.release(null)", "mail.release(big)"),
    (
        "storage('c').read(1, 'k')",
        "storageOf(undefined, 'c').read(1, 'k')",
        "storage(big).read(1, 'k')",
    ),
    (
        "storage('c').write(1, 'k', 0)",
        "storage('c').write(1, 'k', 0, 7)",
        "storage('c').write(1, 'k', big)",
    ),
    (
        "storage('c').scan(1, '', 1)",
        "storage('c').scan(1, '', -1)",
        "storage('c').scan(1, big, 1)",
    ),
    (
        "readContent(1, 'c', 'k')",
        "readContent(1, [], 'k')",
        "readContent(1, 'c', big)",
    ),
    ("openBackfill(1)", "openBackfill(Infinity)", ""),
    ("closeBackfill()", "", ""),
];

/// Asserts that `code` fails with a message that starts with `expected`, and that the match continues as if it had not run.
#[track_caller]
fn is_undone(module: &Module, code: &str, expected: &str) {
    // A slow machine takes more than half a second to fill the memory.
    let call_cpu_us = if expected.starts_with("time") {
        500_000
    } else {
        5_000_000
    };
    let mut stage = started_with(module, 1, call_cpu_us);
    let result = stage.run(&format!("this.was = true; {code}"));
    assert!(
        stage.last.failure.is_some() && result.starts_with(expected),
        "{code}: {result:.300}"
    );
    assert_eq!(stage.run("'was' in this"), "false", "{code}");
}

#[test]
fn a_flood_nonsense_and_too_much_for_each_import_are_undone() {
    let module = module(&class(EVALUATES));
    for (call, nonsense, too_much) in IMPORTS {
        is_undone(&module, &format!("for (;;) ctx.{call}"), "host_calls: ");
        if !nonsense.is_empty() {
            is_undone(&module, &format!("ctx.{nonsense}"), "trap: uncaught ");
        }
        if !too_much.is_empty() {
            is_undone(
                &module,
                &format!("const big = 'x'.repeat(12e5); ctx.{too_much}"),
                "bytes: ",
            );
        }
    }
}

#[test]
fn what_goes_over_a_budget_is_undone_and_cannot_be_caught() {
    let module = module(&class(EVALUATES));
    for (code, expected) in [
        ("for (;;) try { for (;;); } catch {}", "time: "),
        ("(async () => { for (;;) await 0; })()", "time: "),
        ("/(a+)+b/.test('a'.repeat(99))", "time: "),
        ("throw { get a() { for (;;); } }", "time: "),
        ("for (;;) try { new Uint8Array(1e8); } catch {}", "memory: "),
        ("const all = []; for (;;) all.push(new Uint8Array(1e5))", "memory: "),
        ("new Uint8Array(1e9)", "memory: "),
        ("(function deep() { deep(); })()", "trap: uncaught RangeError"),
        ("Promise.reject(7)", "trap: uncaught 7"),
        ("throw { get a() { throw 1; } }", "trap: "),
        ("import('os')", "trap: uncaught "),
        ("for (;;) setTimeout(() => {})", "host_calls: more than 1024 timers"),
        (
            "for (let i = 0; ; i++) ctx.publish(`${i}`, 0)",
            "bytes: more than 1024 published keys",
        ),
        (
            "for (;;) try { ctx.send(1, 'x'.repeat(999)); } catch {}",
            "bytes: more than 1048576 bytes",
        ),
        (
            "ctx.setLabel({ ...[...'abcdefghijklmnopq'] })",
            "trap: uncaught RangeError: a label has at most 16 keys",
        ),
        ("ctx.setLabel({ a: 'x'.repeat(12e5) })", "trap: uncaught RangeError"),
        ("for (;;) console.log()", "log_lines: "),
    ] {
        is_undone(&module, code, expected);
    }
}

#[test]
fn what_stays_within_the_budgets_is_borne() {
    let mut stage = started(&module(&class(EVALUATES)), 1);
    for (code, expected) in [
        (
            "for (let i = 0; i < 100; i++) console.log('\\ud800'.padEnd(5000)); 1",
            "1",
        ),
        ("for (let i = 0; i < 9990; i++) ctx.send(2, 'x'.repeat(99)); 2", "2"),
        ("let bots = 0; while (ctx.addBot('b')) bots++; bots", "7"),
        (
            "[typeof fetch, typeof process, typeof require, typeof rookeryEngine].every((kind) => kind === 'undefined')",
            "true",
        ),
    ] {
        let result = stage.run(code);
        assert!(
            stage.last.failure.is_none() && result.ends_with(expected),
            "{code}: {result:.300}"
        );
    }
    assert!(
        stage
            .send(1, ("[".repeat(30_000) + &"]".repeat(30_000)).as_bytes())
            .failure
            .is_none()
    );
}

#[test]
fn a_loop_and_a_throw_in_each_export_are_cut_off() {
    type Trigger = fn(&mut Stage) -> &super::Applied;
    let exports: [(&str, Trigger); 9] = [
        ("join", |stage| {
            stage.join(3, Role::Player);
            &stage.last
        }),
        ("leave", |stage| stage.leave(2)),
        ("tick", |stage| stage.apply(Event::Tick { elapsed_ms: 1 })),
        ("timer", |stage| stage.apply(Event::Timer { id: 1 })),
        ("signal", |stage| stage.away(2)),
        ("resync", |stage| stage.resync(2, 9)),
        ("save", |stage| stage.apply(Event::Save)),
        ("receive", |stage| {
            stage.apply(Event::Receive {
                sender: "a".into(),
                data: Bytes::new(),
                stamp: None,
            })
        }),
        ("answer", |stage| {
            stage.apply(Event::Answer {
                request: 1,
                effect: None,
                outcome: Err("busy".into()),
            })
        }),
    ];
    let evaluates = module(&class(EVALUATES));
    for (body, kind) in [("for (;;);", TrapKind::Time), ("throw 1;", TrapKind::Trap)] {
        for (export, trigger) in exports {
            let mut stage = started(&evaluates, 1);
            stage.join(2, Role::Player);
            stage.run(&format!(
                "ctx.setTimer(1, 1); this.{export} = () => {{ this.was = true; {body} }}"
            ));
            stage.now_ms = 10;
            assert_eq!(
                trigger(&mut stage).failure.as_ref().map(|failure| failure.kind),
                Some(kind),
                "{export}"
            );
            assert_eq!(stage.run("'was' in this"), "false", "{export}");
        }
        let first = module(&class(&format!("start() {{ {body} }} load() {{ {body} }}")));
        for event in [
            Event::Start,
            Event::Load {
                saved_by: "1".into(),
                state: Bytes::new(),
            },
        ] {
            let mut stage = Stage::playing(&first);
            stage.apply(event);
            assert!(stage.failure().kind == kind && !stage.game.is_running());
        }
    }
}

#[test]
fn deep_recursion_of_every_kind_throws_an_error_that_can_be_caught() {
    let mut stage = started(&module(&class(EVALUATES)), 1);
    let calls = [
        "(function f() { f(); })()",
        "(function f() { [1].map(f); })()",
        "(function f() { [1, 2].sort(f); })()",
        "(function f() { 'a'.replace(/a/, f); })()",
        "(function f() { f.apply(); })()",
        "new (class A { constructor() { new A(); } })()",
        "({ get a() { return this.a; } }).a",
        "({ set a(value) { this.a = value; } }).a = 1",
        "new Proxy({}, { get: (target, key, proxy) => proxy[key] })[Symbol.iterator]",
        "`${{ toString() { return `${this}`; } }}`",
        "[...(function* f() { yield* f(); })()]",
        "JSON.parse('['.repeat(2e4))",
        "JSON.parse('{\"a\":'.repeat(2e4))",
        "JSON.stringify(nest([], (a) => [a]))",
        "nest([], (a) => [a]).flat(Infinity)",
        "String(nest([], (a) => [a]))",
        "nest({}, (a) => new Proxy(a, {})).a",
        "nest(() => {}, (f) => Object.defineProperty(f.bind(), 'name', { value: '' }))()",
        "new RegExp('(?:'.repeat(2e4))",
        "new RegExp('['.repeat(2e4), 'v')",
    ];
    let parsed = ["(", "[", "{", "!", "a=", "a=>", "new ", "if(a)", "function f(){"]
        .map(|open| format!("eval('{open}'.repeat(5e3))"));
    for code in calls.into_iter().chain(parsed.iter().map(String::as_str)) {
        let nest = "const nest = (a, wrap) => { for (let i = 0; i < 1e4; i++) a = wrap(a); return a; };";
        let result = stage.run(&format!("{nest} try {{ {code} }} catch (error) {{ error.message }}"));
        // The parser calls it a fault of syntax when it was looking ahead.
        let is_named = result.contains("stack") || result.contains("missing formal parameter");
        assert!(stage.last.failure.is_none() && is_named, "{code}: {result:.300}");
    }
    let depth = stage.run("let depth = 0; try { (function f() { depth++; f(); })(); } catch {} depth");
    assert!(depth.parse::<u32>().unwrap() >= 400, "{depth}");
}

/// Tests runaway recursion and endless loops in compiled code. The other tests here use `eval`, whose code is interpreted.
#[test]
fn compiled_code_that_recurses_or_never_ends_is_contained() {
    let each = |pattern: &str| {
        (0..150)
            .map(|at| pattern.replace('#', &at.to_string()))
            .collect::<String>()
    };
    let (reads, sum) = (each("o.a# * 2, "), each("v# + ") + "0");
    let recursions = [
        "(function f() { depth++; f(); })()",
        "(function f() { [1].map(f); })()",
        "(function f() { [1, 2].sort(f); })()",
        "(function f() { 'a'.replace(/a/, f); })()",
        "(function f(...rest) { f(...rest); })()",
        "(function f(a) { a + f(a + a[0] && a); })('text')",
        "new (class A { constructor() { new A(); } })()",
        "new (class A extends Object { constructor() { super(); new A(); } })()",
        "looped.again",
        "({ set a(value) { this.a = value; } }).a = 1",
        "new Proxy({}, { get: (target, key, proxy) => proxy[key] })[Symbol.iterator]",
        "'' + { toString() { return 'a' + this; } }",
        "(function f() { for (const _ of { [Symbol.iterator]: () => ({ next: f }) }); })()",
        &format!(
            "(function f(o) {{ return [].concat({reads} f(o)); }})({{ {} }})",
            each("a#: 1.5, ")
        ),
        &format!(
            "(function f(a) {{ {} return f(a) + {sum}; }})(2)",
            each("const v# = a * #; ")
        ),
    ];
    let endless = [
        ("for (;;);", "time: "),
        ("for (;;) try { null.a; } catch {}", "time: "),
        ("const all = [0]; for (const one of all) all.push(one);", "memory: "),
        ("for (let list; ; ) list = { list };", "memory: "),
    ];
    let bodies = recursions.iter().chain(endless.iter().map(|(body, _)| body));
    let cases: String = bodies.map(|body| format!("() => {{ {body} }},\n")).collect();
    let top = format!("let depth = 0; const looped = {{ get again() {{ return this.again; }} }}, cases = [{cases}];");
    let module = module(&(top + &class(EVALUATES)));
    let mut stage = started(&module, 1);
    for (index, code) in recursions.iter().enumerate() {
        let result = stage.run(&format!("try {{ cases[{index}]() }} catch (error) {{ error.message }}"));
        assert!(
            stage.last.failure.is_none() && result.contains("stack"),
            "{code:.80}: {result:.300}"
        );
    }
    let depth = stage.run("depth");
    assert!(depth.parse::<u32>().unwrap() >= 500, "{depth}");
    for (index, (_, kind)) in endless.iter().enumerate() {
        is_undone(&module, &format!("cases[{}]()", recursions.len() + index), kind);
    }
}

#[test]
fn cycles_of_garbage_are_collected() {
    let mut stage = started(&module(&class(EVALUATES)), 1);
    let before = stage.memory_bytes();
    for _ in 0..200 {
        let code = "for (let i = 0; i < 100; i++) { const a = { big: new Uint8Array(1e4) }; a.b = { a }; } 1";
        assert_eq!(stage.run(code), "1");
    }
    assert!(
        stage.memory_bytes() - before < 1 << 20,
        "{} bytes after 200 MB of garbage",
        stage.memory_bytes()
    );
}
