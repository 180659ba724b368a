//! Tests that failures and profiles of scripts name the author's functions and lines.

use parking_lot::Mutex;

use super::{Applied, BUDGET, ENGINE, Event, class, engine, module, of_text, project, started};

const TEXT: &str = "type Unused = 1;
function spin(): never {
  let turns = 0;
  for (;;) turns++;
}
function flood(ctx): never {
  for (;;) [1].forEach(() => ctx.send(1, 0));
}
function work(turns: number): number {
  let sum = 0;
  for (let i = 0; i < turns; i++) sum += i % 7;
  return sum;
}
const much = () => work(90_000), some = {}; some.little = function () { work(30_000); };
";

const MEMBERS: &str = "
message(ctx, from, what) {
  if (what === 'spin') spin();
  if (what === 'flood') flood(ctx);
  if (what === 'throw') ctx.nothing.here;
  if (what === 'grow') { this.kept = new Uint8Array(4e6); spin(); }
  much(), some.little();
}";

fn text() -> String {
    format!("{TEXT}{}", class(MEMBERS))
}

/// The frames of a backtrace without their column numbers.
fn lines(backtrace: &[String]) -> Vec<&str> {
    backtrace
        .iter()
        .map(|frame| frame.rsplit_once(':').unwrap().0)
        .collect()
}

#[test]
fn an_empty_loop_is_cut_off_at_its_own_line() {
    let text = "export default class { static manifest = { name: 'a', cpuMs: 50 }; message(ctx, from, what) {
        if (what === 'while') { ctx.setLabel({});
          while (true) {} }
        if (what === 'for') { ctx.setLabel({});
          for (;;); }
        ctx.setLabel({});
        do {} while (true); } }";
    for module in [module(text), super::compiled::interpreted(text)] {
        for (what, line) in [("while", 3), ("for", 5), ("do", 7)] {
            let mut stage = started(&module, 1);
            stage.run(what);
            assert_eq!(lines(&stage.failure().backtrace), [format!("message (match.ts:{line}")]);
        }
    }
}

#[test]
fn every_kind_of_failure_names_the_authors_lines() {
    let mut stage = started(&module(&text()), 1);
    for (what, message, frames) in [
        (
            "throw",
            "uncaught TypeError: cannot read property 'here' of undefined",
            &["message (match.ts:19"][..],
        ),
        (
            "spin",
            "used more than 500 ms",
            &["spin (match.ts:4", "message (match.ts:17"],
        ),
        (
            "grow",
            "used more than 500 ms",
            &["spin (match.ts:4", "message (match.ts:20"],
        ),
        (
            "flood",
            "more than 10000 calls",
            &["<anonymous> (match.ts:7", "flood (match.ts:7", "message (match.ts:18"],
        ),
    ] {
        stage.run(what);
        assert!(stage.failure().message.starts_with(message), "{}", stage.failure());
        assert_eq!(lines(&stage.failure().backtrace), frames, "{what}");
    }
}

#[test]
fn a_recording_has_the_call_that_was_undone_last_and_shows_how_it_fails() {
    let mut stage = started(&module(&text()), 1);
    stage.run("throw");
    stage.apply(Event::Tick { elapsed_ms: 1 });
    let mut recording = stage.game.capture().unwrap().record();
    recording.component = of_text(&text()).unwrap().into();
    let (mut player, mut failures) = (recording.play(engine()).unwrap(), Vec::new());
    loop {
        failures.extend(player.failure_ahead());
        let Some(played) = player.next(&mut Applied::default()) else {
            break;
        };
        played.unwrap();
    }
    assert_eq!(player.finish().unwrap(), stage.game.state_hash());
    assert_eq!(failures.len(), 1);
    assert_eq!(lines(&failures[0].backtrace), ["message (match.ts:19"]);
}

#[test]
fn a_profile_divides_the_time_among_the_authors_functions_and_changes_nothing() {
    let module = module(&text());
    let (mut sampled, mut plain) = (started(&module, 1), started(&module, 1));
    assert!(sampled.game.begin_profile().unwrap() && !sampled.game.begin_profile().unwrap());
    for stage in [&mut sampled, &mut plain] {
        stage.run("throw");
        (0..60).for_each(|_| drop(stage.run("work")));
    }
    assert_eq!(sampled.game.state_hash(), plain.game.state_hash());
    let profile = sampled.game.end_profile().unwrap().profile();
    let of = |name: &str| profile.functions.iter().find(|function| function.name == name);
    let (work, much) = (of("work").unwrap(), of("much").unwrap());
    assert_eq!((profile.calls, work.place.as_deref()), (61, Some("match.ts:9")));
    assert!(
        work.own * 10 > profile.samples * 8 && much.own * 10 < much.total,
        "{profile:?}"
    );
    assert!(much.total > of("some.little").unwrap().total, "{profile:?}");
}

#[test]
fn a_check_says_what_a_node_would_do_about_slow_calls() {
    let slow = "export default class { static manifest = { name: 'a', tickHz: 128, cpuMs: 9000 }; tick() { for (let i = 0; i < 4e7; i++); } }";
    let report = engine().check(&of_text(slow).unwrap());
    let text = report.to_string();
    assert!(
        report.is_ok() && text.contains("cpu-ms asks for 9000 ms, and gets 5000"),
        "{text}"
    );
    assert_eq!(
        text.matches("would tick less often than 128 times").count(),
        1,
        "{text}"
    );
    let text = engine()
        .check(&of_text(&slow.replace("9000", "2")).unwrap())
        .to_string();
    assert!(
        text.contains("more than 2 ms of CPU time in one call\n    at tick (match.ts:1:"),
        "{text}"
    );
}

#[test]
fn a_test_is_warned_once_of_each_call_that_a_node_would_have_cut() {
    static SAID: Mutex<String> = Mutex::new(String::new());
    let text = "import { MockHost, test } from 'rookery/testing';
        class Game { static manifest = { name: 'a', cpuMs: 1 };
          message(ctx, from, [turns, lines]) { while (turns--); while (lines--) console.log(); } }
        test('plays', () => { const host = new MockHost(Game), seat = host.join('a');
          for (const input of [[0, 100], [0, 101], [0, 102], [2e6, 0]]) host.message(seat, input); });";
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("a.test.ts"), text).unwrap();
    let bundle = project(dir.path()).tests(&["a.test.ts".into()]).unwrap();
    let ran = engine().run_tests(ENGINE, &bundle, BUDGET, |line| SAID.lock().push_str(line), None);
    let said = SAID.lock();
    assert!(
        ran.is_ok() && said.contains("ms of CPU time: a node would have cut it at 1"),
        "{said}"
    );
    assert!(
        said.matches("log lines").count() == 1 && said.contains("used 101 log lines"),
        "{said}"
    );
}
