//! Tests what a script's match keeps across an upgrade to a different version: timers, classes and their functions.
//! `wasm-sdk/typescript/test` has the cases that need only one version, and `rookery_script` the warnings that need no engine.

use rookery_script::Cache;

use super::packages::with_files;
use super::*;

/// The build cache for the SDK's files, shared by these tests.
static CACHE: Cache = Cache::new();

/// Builds a module whose match evaluates its messages as code. `head` precedes the match's class, `members` go into it, and `files` are
/// further files of the project.
fn version(head: &str, members: &str, files: &[(&str, &str)]) -> Module {
    let (dir, text) = (
        tempfile::tempdir().unwrap(),
        format!("{head}\n{}", class(&format!("{members} {EVALUATES}"))),
    );
    for (name, text) in files.iter().chain(&[("match.ts", text.as_str())]) {
        let path = dir.path().join(name.replace('~', "node_modules/"));
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    let bundle = project(dir.path()).with_cache(&CACHE).match_logic("match.ts").unwrap();
    let component = engine().preinit(ENGINE, &bundle, BUDGET, |_| ()).unwrap();
    engine().compile(&component).unwrap()
}

/// Plays the timers that are due at this time.
fn wake(stage: &mut Stage, now_ms: u64) {
    stage.now_ms = now_ms;
    while let Some(id) = stage.game.part().due_timer(now_ms) {
        stage.apply(Event::Timer { id });
    }
}

#[test]
fn timers_by_name_keep_their_pace_through_an_upgrade_an_undo_and_a_replay() {
    let members =
        "bot = { turns: 0 }; times = []; turn(ctx, bot) { bot.turns++; } note(ctx) { this.times.push(ctx.nowMs); }";
    let first = version("", members, &[]);
    let play = "ctx.after(450, 'turn', this.bot); this.id = ctx.every(100, 'note')";
    let refusal = upgraded(&first, play, &version("", "note() {}", &[])).err().unwrap();
    assert!(
        refusal.contains("the method `turn`, which this version lacks"),
        "{refusal}"
    );

    let mut stage = upgraded(&first, play, &first).unwrap();
    let undone = stage.run("clearInterval(this.id); ctx.after(1, 'turn', this.bot); null.a");
    assert!(undone.starts_with("trap"), "{undone}");
    for (now_ms, next_ms) in [(130, 200), (201, 300), (440, 450), (450, 500), (500, 600)] {
        wake(&mut stage, now_ms);
        assert_eq!(stage.game.part().next_timer_ms(), Some(next_ms));
    }
    assert_eq!(stage.run("[this.bot.turns, this.times]"), "[1,[130,201,440,500]]");
    stage.run("this.times = null");
    wake(&mut stage, 610);
    assert_eq!(stage.last.timer_again_ms, Some(700));

    let mut replayed = stage.replayed(&first);
    assert_eq!(
        replayed.image(None).unwrap().hash(),
        stage.game.image(None).unwrap().hash()
    );
}

#[test]
fn an_object_gets_the_class_of_its_own_file_and_the_arrow_functions_of_the_new_version() {
    let head = "import { Item as A } from './a'; import { Item as B } from './b'; import { Bot } from './bot'; const all = { A, B, Bot };";
    let b = (
        "b.ts",
        "export class Item { static next = 0; id = ++Item.next; kind() { return 'b'; } }",
    );
    let bot = "export class Bot { n = 1; think = () => this.n; gone = () => 0; turned = () => 'arrow'; }";
    let first = version(
        head,
        "",
        &[
            ("a.ts", "export class Item { kind() { return 'a'; } }"),
            b,
            ("bot.ts", bot),
        ],
    );
    let play = "this.all = [new all.A(), new all.B(), new all.Bot()]; 0";

    // `Bot` moves to another file, which makes its fields in the constructor.
    let moved =
        "export class Bot { n = 0;\n think = () => {\n if (this.n < 0) throw Error('low');\n return this.n * 10; };
        added = () => this.n + 1; turned() { return 'method'; } }";
    let files = [
        ("a.ts", "export class Item { kind() { return 'A'; } }"),
        b,
        ("bot.ts", "export * from './old/bot';"),
        ("old/bot.ts", moved),
        ("old/tsconfig.json", r#"{ "compilerOptions": { "target": "ES2016" } }"#),
    ];
    let mut stage = upgraded(&first, play, &version(head, "", &files)).unwrap();
    let asked = "const [a, b, bot] = this.all; [a.kind(), b.kind(), new all.B().id, bot.think(), bot.added(), bot.turned(), 'gone' in bot]";
    assert_eq!(stage.run(asked), r#"["A","b",2,10,2,"method",false]"#);
    let thrown = stage.run("this.all[2].n = -1; this.all[2].think()");
    assert!(thrown.contains("at think (old/bot.ts:3:"), "{thrown}");

    let without_a = version("import './b';", "", &[b]);
    let refusal = upgraded(&first, "this.a = new all.A(); 0", &without_a).err().unwrap();
    assert!(
        refusal.contains("a Item of a.ts, whose class this version lacks"),
        "{refusal}"
    );
    let capturing = version("class Bot { constructor(n) { this.think = () => n; } }", "", &[]);
    let refusal = upgraded(&first, "this.bot = new all.Bot(); 0", &capturing)
        .err()
        .unwrap();
    assert!(
        refusal.contains("the function Bot.think of bot.ts, which this version lacks"),
        "{refusal}"
    );
}

#[test]
fn static_classes_can_be_dropped_and_renames_a_class() {
    let listing = version(
        "class Car {} class Bag extends Set {}",
        "static classes = { Car };",
        &[],
    );
    let next = version(
        "class Car {} class Sack extends Set {}",
        "static classes = { Bag: Sack };",
        &[],
    );
    let mut stage = upgraded(&listing, "this.all = [new Car(), new Bag([1])]; 0", &next).unwrap();
    assert_eq!(
        stage.run("[this.all[0] instanceof Car, this.all[1] instanceof Sack, ...this.all[1]]"),
        "[true,true,1]"
    );
    let refusal = upgraded(&listing, "this.bag = new Bag(); 0", &version("class Bag {}", "", &[]));
    assert!(refusal.err().unwrap().contains("extends another built-in one"));
}

#[test]
fn a_class_of_a_package_is_carried_unless_the_package_hides_state_or_has_changed() {
    let universal = |body: &str| {
        format!("(function (root, make) {{ module.exports = make(); }})(this, function () {{ {body} return Tree; }});")
    };
    let tree = |field: &str| {
        universal(&format!(
            "var MAX = 9, SIDES = [1, 2]; function Tree() {{ this.{field} = [SIDES[0]]; }}
        Tree.prototype.add = function (n) {{ if (n !== MAX) this.{field}.push(n); return this; }};"
        ))
    };
    let head = "import Tree from 'tree'; class Walls extends Tree {}";
    let first = version(head, "", &[("~tree/index.js", &tree("data"))]);
    let play = "this.walls = new Walls().add(5); 0";
    assert_eq!(
        upgraded(&first, play, &first).unwrap().run("this.walls.add(6).data"),
        "[1,5,6]"
    );
    let changed = version(head, "", &[("~tree/index.js", &tree("items"))]);
    let refusal = upgraded(&first, play, &changed).err().unwrap();
    assert!(refusal.contains("comes from a package that has changed"), "{refusal}");

    let counting = universal("var ids = 0; function Tree() { this.id = ++ids; } Tree.prototype.a = 1;");
    let mut stage = started(&version(head, "", &[("~tree/index.js", &counting)]), 1);
    stage.run("this.walls = new Walls(); 0");
    assert!(stage.save().is_err());
    let why = "a Walls, whose package has state of its own (`ids` at node_modules/tree/index.js:1:";
    assert!(stage.result().contains(why), "{}", stage.result());
}

#[test]
fn a_build_names_the_locale_calls_that_differ_and_gives_a_package_one_line() {
    let head = "import 'dates'; import 'careful';\nconst show = (d, n, mine) => [\nd.toLocaleDateString('en-GB'),
        n.toLocaleString('en-US', { style: 'currency' }),\nn.toLocaleString(mine),
        d.toLocaleString(), n.toLocaleString('en-US', { maximumFractionDigits: n }), mine.localeCompare('a', 'de', { numeric: true })];";
    let dates = "exports.has = () => typeof Intl;\nexports.a = () => [new Intl.DateTimeFormat(), Intl.Locale, 'a'.localeCompare('b', 'sv')];";
    let careful = "exports.a = () => typeof Intl === 'object' ? Intl.Segmenter : 0; exports.b = () => { try { Intl.Locale; } catch {} };";
    let (_, log) = with_files(head, &[("~dates/index.js", dates), ("~careful/index.js", careful)]);
    let expected = [
        ("match.ts:3:3", "toLocaleDateString ignores the locale en-GB"),
        ("match.ts:4:", "toLocaleString ignores the option style"),
        ("match.ts:5:", "toLocaleString may ignore its locale"),
        (
            "node_modules/dates/index.js:2:",
            "the package dates, Intl.DateTimeFormat throws when it runs (and 2 more)",
        ),
    ];
    assert_eq!(log.len(), expected.len(), "{log:#?}");
    for (line, (place, words)) in log.iter().zip(expected) {
        assert!(line.starts_with(place) && line.contains(words), "{line}");
    }
}

#[test]
fn fields_are_assigned_after_parameters_if_the_tsconfig_says_so() {
    let head =
        "class Grid { cells = new Array(this.size * 2); declared: number; constructor(private size: number) {} }";
    let config = (
        "tsconfig.json",
        r#"{ "compilerOptions": { "useDefineForClassFields": false } }"#,
    );
    let module = version(
        head,
        "static transient = ['t']; t = new WeakMap(); n = 0; add = () => ++this.n;",
        &[config],
    );
    let mut stage = upgraded(&module, "this.grid = new Grid(2); this.add()", &module).unwrap();
    assert_eq!(
        stage.run("[this.grid.cells.length, 'declared' in this.grid, this.add()]"),
        "[4,false,2]"
    );
}
