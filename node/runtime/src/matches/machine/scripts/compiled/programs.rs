//! Writes random functions for `prelude.js`, from the patterns in `values.rs` and `flow.rs`.
//!
//! In a pattern, a capital after `$` stands for an Expression, an Object, a Target, a Name, a Key, an Infix or Assigning operator, a Variable,
//! a Digit, Statements, statements in a Loop, control Flow, Rounds of a loop, a Capture, or an eXit. `$*` is the keyword of the enclosing
//! function. A small letter says where the rest of the pattern stands: in a labelled loop or block, in a switch, or in a function that is
//! plain, async, a generator, both (`h`), or a new one of the enclosing kind.

use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};

use super::flow::{AWAITS, BLOCKS, CAPTURES, EXITS, LOOPS, STEPS, YIELDS};
use super::values::{
    ASSIGNING, EXPRESSIONS, IN_LOOPS, INFIX, KEYS, LEAVES, NAMES, OBJECTS, STATEMENTS, TARGETS, VARIABLES,
};

const HEAD: &str = "$* (o, p, a, b, c) {\nlet u = 1, r = p, i = 0, k = 0, e = 0; var v = 2.5;";
const ATTEMPT: &str = "try { $S $S } catch (error) { caught(error); }";

/// Generates a random function expression with many statements, which keeps the compiler's registers and caches busy.
pub(super) fn long(seed: u64) -> String {
    write(seed, &format!("{HEAD}\n{} $S return $E; }}", ATTEMPT.repeat(6)), 5)
}

/// Generates a small random function expression. Most are plain functions, because only those are compiled.
pub(super) fn short(seed: u64) -> String {
    let (kind, body, depth) = match seed % 8 {
        0 => ("$a", "$R", 3),
        1 => ("$g", "$R", 3),
        2 => ("$h", "$R", 3),
        3 | 4 => ("$p", ATTEMPT, 4),
        _ => ("$p", "$R", 3),
    };
    write(seed, &format!("{kind}{HEAD}\n{body} }}"), depth)
}

fn write(seed: u64, pattern: &str, depth: u32) -> String {
    let mut writer = Writer {
        random: Xoshiro256PlusPlus::seed_from_u64(seed),
        text: String::new(),
    };
    writer.expand(pattern, depth, Place::default());
    writer.text
}

/// The constructs that JavaScript allows at a place in a program.
#[derive(Clone, Default)]
struct Place {
    is_async: bool,
    is_generator: bool,
    /// The `break` and `continue` statements that have a target.
    jumps: Vec<String>,
}

struct Writer {
    random: Xoshiro256PlusPlus,
    text: String,
}

impl Writer {
    fn expand(&mut self, pattern: &str, depth: u32, mut place: Place) {
        let mut letters = pattern.chars();
        while let Some(letter) = letters.next() {
            if letter != '$' {
                self.text.push(letter);
                continue;
            }
            match letters.next().unwrap() {
                '{' => self.text.push_str("${"),
                letter @ 'a'..='z' => self.enter(letter, &mut place),
                letter => {
                    let chosen = self.choose(letter, depth, &place);
                    self.expand(chosen, depth.saturating_sub(1), place.clone());
                }
            }
        }
        if pattern.ends_with([';', '}']) {
            self.text.push('\n');
        }
    }

    fn enter(&mut self, letter: char, place: &mut Place) {
        match letter {
            'b' | 'l' => {
                let label = format!("l{}", place.jumps.len());
                self.text.push_str(&format!("{label}:"));
                place.jumps.push(format!("break {label};"));
                if letter == 'l' {
                    let jumps = ["break;".into(), "continue;".into(), format!("continue {label};")];
                    place.jumps.extend(jumps);
                }
            }
            's' => place.jumps.push("break;".into()),
            'n' => place.jumps.clear(),
            _ => {
                *place = Place {
                    is_async: matches!(letter, 'a' | 'h'),
                    is_generator: matches!(letter, 'g' | 'h'),
                    jumps: Vec::new(),
                }
            }
        }
    }

    fn choose<'p>(&mut self, letter: char, depth: u32, place: &'p Place) -> &'p str {
        let is_leaf = depth == 0 || self.below(4) == 0;
        let choices = match letter {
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
            'F' if place.is_async && self.below(4) == 0 => AWAITS,
            'F' if place.is_generator && self.below(4) == 0 => YIELDS,
            'F' if is_leaf => STEPS,
            'F' if self.below(4) > 0 => BLOCKS,
            'F' | 'R' => LOOPS,
            'C' => CAPTURES,
            'X' if place.jumps.is_empty() || self.below(3) == 0 => EXITS,
            'X' => return &place.jumps[self.below(place.jumps.len())],
            '*' => match (place.is_async, place.is_generator) {
                (false, false) => &["function"],
                (false, true) => &["function*"],
                (true, false) => &["async function"],
                (true, true) => &["async function*"],
            },
            _ => panic!("no pattern for ${letter}"),
        };
        choices[self.below(choices.len())]
    }

    fn below(&mut self, count: usize) -> usize {
        self.random.next_u32() as usize % count
    }
}
