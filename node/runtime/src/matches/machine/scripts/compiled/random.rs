//! Tests that random programs behave the same compiled, interpreted and on Node.js. `ROOKERY_PROGRAMS` sets their number, or their seeds as
//! `FIRST..END`.

use std::io::Write;
use std::ops::Range;
use std::process::{Command, Stdio};

use rookery_features::scaled;
use rookery_protocol::trap::TrapKind;
use serde_json::json;

use super::{answer, class, interpreted, module, programs, started};

const PRELUDE: &str = include_str!("prelude.js");

const SHARED: &str = "let outer = 3;
const FIXED = 1.25, root = Math.sqrt;
function twice(a, b) { a += b; return a; }
function dot(a, b) { return a.x * b.x + a.y * b.y + outer; }
function pick(a, b, from) { if (a > b) a = from.x; else if (!b) return from; return a && b - 1; }
function mix(into, from, by) { into.x = from.y * by; into.y = twice(into.x, from.x); return into; }
";

/// How many long programs are built into one module. Their bytecode stays well below the limit on how much is compiled.
const LONG_IN_A_MODULE: usize = 40;
const SHORT_IN_A_MODULE: usize = 250;

/// A random program, and its output when interpreted and when compiled.
struct Played {
    text: String,
    interpreted: String,
    compiled: String,
}

#[test]
fn long_random_programs_do_the_same_compiled_and_interpreted() {
    check(programs::long, scaled(20, 80), LONG_IN_A_MODULE, |played| {
        played.iter().filter_map(Played::unlike_compiled).collect()
    });
}

#[test]
#[ignore = "needs node"]
fn short_random_programs_do_the_same_compiled_interpreted_and_on_node() {
    check(programs::short, scaled(200, 2_000), SHORT_IN_A_MODULE, |played| {
        let pairs = played.iter().zip(on_node(played));
        let faults = pairs.filter_map(|(one, said)| one.unlike_compiled().or_else(|| one.unlike_node(&said)));
        faults.collect()
    });
}

fn check(write: fn(u64) -> String, count: u64, in_a_module: usize, faults_of: fn(&[Played]) -> Vec<String>) {
    let texts: Vec<String> = seeds(count)
        .map(|seed| format!("/* seed {seed} */ {}", write(seed)))
        .collect();
    let (mut compared, mut wrong, mut observations) = (0, 0, 0);
    for texts in texts.chunks(in_a_module) {
        let played = play(texts);
        for fault in faults_of(&played) {
            println!("{fault}");
            wrong += 1;
        }
        compared += played.len();
        observations += played.iter().map(|one| one.interpreted.lines().count()).sum::<usize>();
        println!("{wrong} of {compared} programs differ, in {observations} observations");
    }
    assert_eq!(wrong, 0);
    assert!(observations > 100 * compared && texts.len() - compared <= texts.len() / 20);
}

fn seeds(count: u64) -> Range<u64> {
    let asked = std::env::var("ROOKERY_PROGRAMS").unwrap_or(count.to_string());
    let (first, end) = asked.split_once("..").unwrap_or(("0", &asked));
    first.parse().unwrap()..end.parse().unwrap()
}

/// Plays each program in a new match. Leaves out those whose texts, arrays or big numbers outgrow a match's budgets.
fn play(texts: &[String]) -> Vec<Played> {
    let game = class("async message(ctx, from, index) { ctx.send(from, await play(programs[index])); }");
    let script = format!("{PRELUDE}{SHARED}const programs = [{}]; {game}", texts.join(","));
    let modules = [interpreted(&script), module(&script)];
    let played = texts.iter().enumerate().filter_map(|(index, text)| {
        let mut stage = started(&modules[0], 1);
        let first = stage.run(&index.to_string());
        if stage.last.failure.is_some_and(|failure| failure.kind != TrapKind::Trap) {
            println!("cut off: {first}\n{text}");
            return None;
        }
        let second = answer(&modules[1], &index.to_string());
        Some(Played {
            interpreted: serde_json::from_str(&first).unwrap_or(first),
            compiled: serde_json::from_str(&second).unwrap_or(second),
            text: text.clone(),
        })
    });
    played.collect()
}

fn on_node(played: &[Played]) -> Vec<String> {
    let programs: Vec<&String> = played.iter().map(|one| &one.text).collect();
    let input = json!({ "prelude": format!("{PRELUDE}{SHARED}"), "programs": programs }).to_string();
    // The flag gives `**` the bits of V8 11, which scripts have.
    let mut node = Command::new("node")
        .arg("--no-use-std-math-pow")
        .arg(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/src/matches/machine/scripts/compiled/in-node.mjs"
        ))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("Node.js is installed");
    node.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    let said: Vec<String> = serde_json::from_slice(&node.wait_with_output().unwrap().stdout).unwrap();
    assert_eq!(said.len(), played.len());
    said
}

impl Played {
    fn unlike_compiled(&self) -> Option<String> {
        self.difference("compiled", &self.compiled, |line| line)
    }

    fn unlike_node(&self, said: &str) -> Option<String> {
        self.difference("on Node.js", said, |line| line.split('\t').next().unwrap())
    }

    /// Describes the first line at which the output `said` differs from the interpreter's. `part` selects the portion of each line that is
    /// compared.
    fn difference(&self, how: &str, said: &str, part: fn(&str) -> &str) -> Option<String> {
        let [ours, theirs] = [&self.interpreted, said].map(|said| {
            let parts = said.lines().map(part).filter(|part| !part.is_empty());
            parts.collect::<Vec<_>>()
        });
        let at = (0..=ours.len()).find(|at| ours.get(*at) != theirs.get(*at))?;
        let (before, ours, theirs) = (&ours[at.saturating_sub(5)..at], ours.get(at), theirs.get(at));
        Some(format!(
            "after {before:?}: {ours:?} interpreted, {theirs:?} {how}\n{}",
            self.text
        ))
    }
}
