//! Generates arguments for an SQL statement from its text. What a parameter is compared with determines its type, and which values may make
//! the statement costly.
//!
//! The first case is a broad query: keys have the most common value, ranges are wide, and the clock is past all stored times. Then one
//! argument at a time is changed: to a value that no row has, to the middle and the end of a range, and to null where that is allowed. A
//! limit is always small.

use std::collections::BTreeMap;
use std::fmt;

use serde_json::json;

use super::meter::Dialect;
use super::statements::Statement;
use super::tables::{COMMON, Column, HIGH, Kind, LOW, RARE, Table};

const LIMIT: i64 = 5;

/// The arguments of one run, and the time of the database's clock.
#[derive(Clone, PartialEq)]
pub(super) struct Case {
    pub(super) arguments: Vec<Argument>,
    pub(super) now_ms: i64,
}

#[derive(Clone, PartialEq)]
pub(super) struct Argument {
    /// The argument's SQL type. `None` if it cannot be inferred from the statement's text.
    pub(super) kind: Option<Kind>,
    /// The argument's value as text, with blobs in hex. `None` is SQL null.
    pub(super) value: Option<String>,
}

/// A position in a statement that needs a generated value: a parameter, part of a list, or the clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Slot {
    Parameter(usize),
    /// Field `n` (`v ->> n`) of each row in a JSON list argument.
    Element(usize),
    /// The item in a list argument that holds strings.
    Item,
    Clock,
}

/// How a statement uses a `Slot`. If it uses a slot in several ways, the variant declared last wins.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Role {
    #[default]
    Stored,
    Key,
    /// The value is added or subtracted, like an age or a lease duration.
    Amount,
    /// The value is compared with a number.
    Flag,
    From,
    Until,
    Limit,
    List,
}

#[derive(Default)]
struct Usage {
    role: Role,
    kind: Option<Kind>,
    words: Vec<String>,
    is_optional: bool,
    is_boolean: bool,
}

type Values = BTreeMap<Slot, Option<String>>;

/// Returns the sets of arguments to run a statement with. `given` holds the arguments that are specified by hand instead of inferred.
pub(super) fn cases(statement: &Statement, tables: &[Table], given: &BTreeMap<usize, String>) -> Vec<Case> {
    let mut usages = BTreeMap::new();
    for dialect in [Dialect::Postgres, Dialect::Sqlite] {
        let words = words(statement.text(dialect));
        let named = tables.iter().filter(|table| words.contains(&table.name));
        let columns: Vec<&Column> = named.flat_map(|table| &table.columns).collect();
        for at in 0..words.len() {
            if let Some(slot) = slot(&words[at]) {
                note(usages.entry(slot).or_default(), &words, at, &columns);
            }
        }
        if words.iter().any(|word| word == "clock") {
            usages.entry(Slot::Clock).or_insert_with(Usage::default).role = Role::Until;
        }
    }
    if usages.values().any(|usage| usage.role == Role::List) {
        usages.entry(Slot::Item).or_default().role = Role::Key;
    }

    let all = |value: &dyn Fn(&Usage) -> Option<i64>| -> Values {
        let value =
            |usage: &Usage| Some(value(usage).map_or_else(|| usage.values().swap_remove(0), |value| value.to_string()));
        usages.iter().map(|(slot, usage)| (*slot, value(usage))).collect()
    };
    let keys = |value| all(&|usage| (usage.role <= Role::Key && usage.words.is_empty()).then_some(value));
    let middle = all(&|usage| matches!(usage.role, Role::From | Role::Until).then_some(COMMON));
    let (first, mut unfiltered) = (keys(COMMON), keys(COMMON));
    for (slot, _) in usages.iter().filter(|(_, usage)| usage.is_optional) {
        unfiltered.insert(*slot, None);
    }
    let mut variants = vec![first.clone(), middle, keys(RARE), keys(HIGH)];
    for base in [first, unfiltered] {
        for (slot, usage) in &usages {
            for value in usage
                .values()
                .into_iter()
                .map(Some)
                .chain(usage.is_optional.then_some(None))
            {
                variants.push(base.clone().into_iter().chain([(*slot, value)]).collect());
            }
        }
    }
    let mut cases = Vec::new();
    for values in variants {
        let case = case(&usages, &values, given);
        if !cases.contains(&case) {
            cases.push(case);
        }
    }
    cases
}

impl Usage {
    /// Returns the values to try for this slot, starting with the one that makes the broadest query.
    fn values(&self) -> Vec<String> {
        let numbers: &[i64] = match self.role {
            Role::Stored | Role::Key if !self.words.is_empty() => return self.words.clone(),
            Role::Stored | Role::List => &[COMMON],
            Role::Key => &[COMMON, HIGH],
            Role::Amount => &[1, 1_000],
            Role::Flag => &[1, 0],
            Role::From => &[LOW, COMMON, HIGH],
            Role::Until => &[HIGH, COMMON, LOW],
            Role::Limit => &[LIMIT],
        };
        numbers.iter().map(i64::to_string).collect()
    }
}

fn case(usages: &BTreeMap<Slot, Usage>, values: &Values, given: &BTreeMap<usize, String>) -> Case {
    let (mut arguments, mut row) = (Vec::new(), Vec::new());
    for (slot, usage) in usages {
        if let Slot::Element(at) = *slot {
            row.resize(at, json!(COMMON.to_string()));
            row.push(match &values[slot] {
                Some(_) if usage.is_boolean => json!(true),
                Some(value) if usage.kind == Some(Kind::Number) => json!(value.parse::<i64>().unwrap_or(COMMON)),
                value => json!(value),
            });
        }
    }
    for (slot, usage) in usages {
        let Slot::Parameter(number) = *slot else { continue };
        let (kind, value) = match (given.get(&number), usage.role) {
            (Some(value), _) if value.parse::<i64>().is_ok() => (Some(Kind::Number), Some(value.clone())),
            (Some(value), _) => (Some(Kind::Text), Some(value.clone())),
            (None, Role::List) if row.is_empty() => (Some(Kind::Text), Some(json!([values[&Slot::Item]]).to_string())),
            (None, Role::List) => (Some(Kind::Text), Some(json!([row]).to_string())),
            (None, _) => (usage.kind, values[slot].clone()),
        };
        let unused = Argument {
            kind: Some(Kind::Text),
            value: None,
        };
        arguments.resize(number - 1, unused);
        arguments.push(Argument { kind, value });
    }
    let now_ms = values.get(&Slot::Clock).and_then(|now| now.as_ref()?.parse().ok());
    Case {
        arguments,
        now_ms: now_ms.unwrap_or(HIGH),
    }
}

/// Updates a slot's `usage` with what can be inferred from its occurrence at `words[at]`.
fn note(usage: &mut Usage, words: &[String], at: usize, columns: &[&Column]) {
    const WRAPPERS: &[&str] = &["(", "select", "coalesce", "decode", "unhex", "upper", "lower", "cast"];
    let word = |at: usize| words.get(at).map_or("", String::as_str);
    let (mut before, mut after) = (at.wrapping_sub(1), at + 1);
    while WRAPPERS.contains(&word(before)) {
        before = before.wrapping_sub(1);
    }
    while word(after) == ")" && after - at < at.wrapping_sub(before) || word(after).starts_with("::") {
        usage.is_boolean |= word(after) == "::boolean";
        usage.kind = usage.kind.or((word(after) == "::bigint").then_some(Kind::Number));
        after += 1;
    }
    usage.is_optional |= word(at.wrapping_sub(2)) == "coalesce" || word(after) == "is" && word(after + 1) == "null";

    let (open, index) = list_around(words, at);
    let (operator, other) = if comparison(word(before)).is_some() && comparison(word(at + 1)).is_none() {
        (comparison(word(before)), word(before - 1))
    } else if comparison(word(after)).is_some() {
        let mirrored = word(after).replace('<', "(").replace('>', "<").replace('(', ">");
        (comparison(&mirrored), word(after + 1))
    } else if comparison(word(open.wrapping_sub(1))).is_some() && word(open - 2) == ")" {
        // A comparison of rows.
        let names = list_around(words, open - 2).0;
        (comparison(word(open - 1)), word(names + 1 + 2 * index))
    } else if word(after) == "as" {
        (None, word(after + 1))
    } else {
        (None, inserted_column(words, at).unwrap_or_default())
    };
    let is_sign = |word| ["+", "-", "*", "/"].contains(&word);
    let role = match operator {
        _ if word(before).starts_with("json") => Role::List,
        _ if ["limit", "offset"].contains(&word(before)) => Role::Limit,
        _ if is_sign(word(before)) || is_sign(word(after)) => Role::Amount,
        Some(_) if other.parse::<i64>().is_ok() => Role::Flag,
        _ if is_assigned(words, before) => Role::Stored,
        Some(role) => role,
        None if word(after) == "is" || inserted_column(words, at).is_some() => Role::Stored,
        None => Role::Key,
    };
    usage.role = usage.role.max(role);
    if matches!(role, Role::Limit | Role::Amount | Role::Flag) {
        usage.kind = Some(Kind::Number);
    }
    for column in columns.iter().filter(|column| column.name == other) {
        usage.kind = usage.kind.or(Some(column.kind));
        if usage.words.is_empty() {
            usage.words = column.words.clone();
        }
    }
}

/// Returns the role of the right operand of a comparison operator.
fn comparison(operator: &str) -> Option<Role> {
    match operator {
        "=" | "<>" | "in" => Some(Role::Key),
        ">" | ">=" => Some(Role::From),
        "<" | "<=" => Some(Role::Until),
        _ => None,
    }
}

/// Whether this word is the `=` of an update's `set`.
fn is_assigned(words: &[String], at: usize) -> bool {
    (2..words.len()).contains(&at) && words[at] == "=" && ["set", ","].contains(&&*words[at - 2])
}

/// Returns the index of the parenthesis that encloses `words[at]`, and the number of commas between the two.
fn list_around(words: &[String], at: usize) -> (usize, usize) {
    let (mut depth, mut commas) = (0, 0);
    for before in (0..at).rev() {
        match &*words[before] {
            "(" if depth == 0 => return (before, commas),
            "(" => depth -= 1,
            ")" => depth += 1,
            "," if depth == 0 => commas += 1,
            _ => {}
        }
    }
    (0, commas)
}

/// The column that a word goes into, if it is among the values of an insert.
fn inserted_column(words: &[String], at: usize) -> Option<&str> {
    let names = words[..at].iter().rposition(|word| word == "into")? + 2;
    let end = names + words[names..].iter().position(|word| word == ")")?;
    let (mut depth, mut index) = (-i32::from(words[end + 1] == "values"), 0);
    for word in words.get(end + 1..at)? {
        match &**word {
            "(" => depth += 1,
            ")" => depth -= 1,
            "," if depth == 0 => index += 1,
            "from" | "where" | "on" if depth <= 0 => return None,
            _ => {}
        }
    }
    words[..end].get(names + 1 + 2 * index).map(String::as_str)
}

fn slot(word: &str) -> Option<Slot> {
    let number = |prefix| word.strip_prefix(prefix)?.parse().ok();
    number("$").map(Slot::Parameter).or(number("->>").map(Slot::Element))
}

/// Splits a statement into tokens. Table prefixes are dropped from columns, `v ->> 1` becomes `->>1`, and a cast is one token.
fn words(text: &str) -> Vec<String> {
    let (text, mut words) = (text.to_lowercase(), Vec::<String>::new());
    let mut rest = text.trim_start();
    while let Some(first) = rest.chars().next() {
        let run = |of: &dyn Fn(char) -> bool| rest.find(|c| !of(c)).unwrap_or(rest.len());
        let len = match first {
            '\'' => rest[1..].find('\'').map_or(rest.len(), |end| end + 2),
            _ if rest.starts_with("->>") => 3,
            '<' | '>' | '=' | ':' | '|' => run(&|c| "<>=:|".contains(c)),
            _ => run(&|c| c.is_alphanumeric() || "_$".contains(c)).max(first.len_utf8()),
        };
        let mut word = rest[..len].to_owned();
        match words.last().map(String::as_str) {
            Some(".") => words.truncate(words.len() - 2),
            Some("::") => word.insert_str(0, &words.pop().unwrap()),
            Some("->>") => {
                word.insert_str(0, "->>");
                words.truncate(words.len() - 2);
            }
            _ => {}
        }
        words.push(word);
        rest = rest[len..].trim_start();
    }
    words
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (argument, number) in self.arguments.iter().zip(1..) {
            write!(f, "${number}={} ", argument.value.as_deref().unwrap_or("null"))?;
        }
        let now_ms = self.now_ms;
        write!(
            f,
            "clock={now_ms} (thousands of rows have {COMMON}, one has {RARE}, all lie between {LOW} and {HIGH})"
        )
    }
}
