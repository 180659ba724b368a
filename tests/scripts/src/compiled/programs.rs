//! Random functions for `prelude.js`. Most of their values are numbers and plain objects, so that fast paths run until something odd comes.

use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};

/// In a pattern, a capital after `$` stands for an Expression, an Object, a Target, a Name, a Key, an Infix or Assigning operator, a Variable,
/// a Digit, Statements, or statements in a Loop.
const EXPRESSIONS: &[&str] = &[
    "($E $I $E)",
    "($E $I $E)",
    "($E $I $E)",
    "($E $I $E)",
    "($E $I $E)",
    "($V $I $V)",
    "$O.$N",
    "$O.$N",
    "$O.$N",
    "$O[$K]",
    "$O[$K]",
    "$O?.$N",
    "$O.length",
    "($T $A $E)",
    "($T++)",
    "(--$T)",
    "(- $E)",
    "(+ $E)",
    "(~$E)",
    "(!$E)",
    "($E ? $E : $E)",
    "$O.m($E)",
    "$O.m?.($E)",
    "say($E)",
    "twice($E, $E)",
    "dot($O, $O)",
    "mix($O, $O, $E).y",
    "Math.abs($E)",
    "Math.floor($E)",
    "Math.round($E)",
    "Math.min($E, $E)",
    "Math.max($E, $E, $E)",
    "Math.imul($E, $E)",
    "Math.hypot($E, $E)",
    "Math.fround($E)",
    "root($E)",
    "(typeof $E === 'number')",
    "(typeof $E === 'function')",
    "(typeof $E)",
    "($E == null)",
    "($E === undefined)",
    "($O instanceof Point)",
    "('x' in $O)",
    "`a${$E}`",
    "('b' + $E + $E)",
    "'text1'[$E]",
    "$O",
    "shared",
    "arguments.length",
    "(() => $E)()",
    "($E, $E)",
    "($K in $O)",
    "$O[$V + $D]",
    "$O[$V * $V - $V % $V]",
    "($O.length $I $V)",
    "(+'1$D')",
    "$O[MARK]",
    "(tally.big $A $V)",
    "((tally.big $I 3n) $I 109951162777$Dn)",
    "$O.only($E)",
    "$O.push($E)",
    "$O.hasOwnProperty($K)",
    "Object.isFrozen($O)",
];
const LEAVES: &[&str] = &[
    "$V",
    "$V",
    "$V",
    "$V",
    "$V",
    "$V",
    "$V",
    "$V",
    "$D",
    "$D",
    "$D",
    "0.5",
    "(-1)",
    "(-0)",
    "2147483647",
    "4294967296",
    "FIXED",
    "'x'",
    "true",
    "null",
];
const OBJECTS: &[&str] = &[
    "o",
    "o",
    "o",
    "o",
    "o",
    "p",
    "p",
    "p",
    "this",
    "r",
    "r",
    "track({ x: $E, y: $E })",
    "track({ y: $E, z: $O, x: $E ? $E : say($E), z: $E })",
    "track({ w: $E, ...$O, [$K]: $E, x: $E })",
    "track([$E, $E, $O])",
    "track(new Point($E, $E))",
    "track(new Old($E))",
    "make($D * 2 + $D)",
    "middle",
];
const TARGETS: &[&str] = &["$V", "$V", "$V", "$O.$N", "$O.$N", "$O[$K]"];
const NAMES: &[&str] = &["x", "x", "x", "y", "y", "z", "w", "q"];
const KEYS: &[&str] = &["0", "1", "2", "3", "5", "'x'", "'1'", "$V", "$E"];
const VARIABLES: &[&str] = &["a", "a", "b", "b", "c", "u", "u", "v", "v", "outer"];
const INFIX: &[&str] = &[
    "+", "+", "+", "-", "-", "*", "*", "/", "%", "**", "&", "|", "^", "<<", ">>", ">>>", "<", "<=", ">", ">=", "==",
    "!=", "===", "!==", "&&", "||", "??",
];
const ASSIGNING: &[&str] = &["=", "=", "=", "+=", "+=", "-=", "*=", "%=", "|=", "??="];
const STATEMENTS: &[&str] = &[
    "say($E);",
    "say($E);",
    "say($E);",
    "($T $A $E);",
    "($T $A $E);",
    "($T $A $E);",
    "$T++;",
    "r = $O;",
    "o = $O;",
    "$O.$N = $O;",
    "say($O.x * $O.y + $E);",
    "mix($O, $O, $E);",
    "say(Array.from($O).map((e) => e $I $V).filter((e) => e).pop());",
    "{ const k = $E; $S say(k); }",
    "if ($E) { $S } else { $S }",
    "if ($E && $E) { $S }",
    "for (let i = 0; i < 3; i++) { say(i $I $V); $L }",
    "for (var j = 2; j > 0; j--) { kept.push(() => 1); say($O.m(j)); }",
    "for (let i = 0; i < 2; i++) { const f = () => i + $E; $L say(f()); }",
    "{ let n = 0; do { $L } while (n++ < 2); }",
    "{ let n = 0; for (const e of $O) { if (n++ > 3) break; say(e); $L } }",
    "for (const e of track([$E, $O, $E])) { say(e); $L }",
    "for (let i = $V, n = 0; i < $V && n++ < 3; i += $D) { say($O[i]); $L }",
    "for (const [d, e] of [[$E], [1, $E]]) { for (const f of [d, e]) { say(f); $L } $L }",
    "{ const f = () => $E, g = function () { return $V; }; say(f.name + g.name + typeof g.prototype + g()); }",
    "say(Object.keys($O).join());",
    "for (const key in $O) { say(key); break; }",
    "{ const [d, e = $E, ...f] = $O; say(d); say(e); say(f.length); }",
    "[a, $T] = [$E, $E];",
    "{ const { x, y = $E } = $O; say(x $I y); }",
    "switch ($E) { case 0: $S case 'x': let t = 1; break; case 1: say(t); }",
    "try { $S } catch (error) { caught(error); $S }",
    "try { $S } finally { $S }",
    "if ($E > 9) return $E;",
    "if ($E === 3) throw $O;",
    "upset($D * 2 + $D, $O);",
    "if (a > 6) upset($D * 2 + $D, $O);",
    "{ if (b > 20) say(late); let late = $E; say(late); }",
];
const IN_LOOPS: &[&str] = &["$S", "$S", "if ($E) break; $S", "if ($E) continue; $S"];

struct Writer {
    random: Xoshiro256PlusPlus,
    text: String,
}

/// The declaration of a function with this name.
pub(super) fn program(name: &str, seed: u64) -> String {
    let mut writer = Writer {
        random: Xoshiro256PlusPlus::seed_from_u64(seed),
        text: format!("function {name}(o, p, a, b, c) {{\nlet u = 1, r = p; var v = 2.5;\n"),
    };
    for _ in 0..6 {
        writer.expand("try { $S $S } catch (error) { caught(error); }\n", 5);
    }
    writer.expand("$S return $E;\n}\n", 4);
    writer.text
}

impl Writer {
    fn expand(&mut self, pattern: &str, depth: u32) {
        let mut letters = pattern.chars();
        while let Some(letter) = letters.next() {
            if letter != '$' {
                self.text.push(letter);
                continue;
            }
            let is_leaf = depth == 0 || self.random.next_u32().is_multiple_of(4);
            let choices = match letters.next().unwrap() {
                'E' if is_leaf => LEAVES,
                'E' => EXPRESSIONS,
                'O' if is_leaf => &OBJECTS[..11],
                'O' => OBJECTS,
                'S' if depth < 2 => &STATEMENTS[..10],
                'S' => STATEMENTS,
                'T' => TARGETS,
                'N' => NAMES,
                'K' => KEYS,
                'V' => VARIABLES,
                'I' => INFIX,
                'A' => ASSIGNING,
                'L' => IN_LOOPS,
                'D' => &["0", "1", "2", "3", "4", "5", "6", "7"],
                _ => &["${"],
            };
            match choices[self.random.next_u32() as usize % choices.len()] {
                "${" => self.text.push_str("${"),
                chosen => self.expand(chosen, depth.saturating_sub(1)),
            }
        }
        if pattern.ends_with([';', '}']) {
            self.text.push('\n');
        }
    }
}
