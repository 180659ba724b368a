//! Finds the SQL statements in the store's source code, whether or not anything runs them: each `Sql`, and every other string that begins
//! like a statement.

use std::fmt;
use std::path::Path;

use proc_macro2::{TokenStream, TokenTree};

use super::macros::{Macros, Tokens, inside, is, text};
use super::meter::Dialect;

const SOURCE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../node/store/src");

/// Code patterns that could run SQL which this test cannot find in the source. The store must not contain them.
const HIDING: &[&str] = &[".leak()", "Box::leak", "include_str!", ".connection()"];

pub(super) struct Statement {
    /// The statement's file, and the constant or function that contains it.
    pub(super) name: String,
    sqlite: String,
    postgres: String,
    /// Whether the constant that holds this statement also holds others.
    has_siblings: bool,
}

impl Statement {
    pub(super) fn text(&self, dialect: Dialect) -> &str {
        match dialect {
            Dialect::Sqlite => self.sqlite.trim(),
            Dialect::Postgres => self.postgres.trim(),
        }
    }

    pub(super) fn writes(&self) -> bool {
        let mut words = self.sqlite.split(|c: char| !c.is_alphanumeric() && c != '_');
        words.any(|word| ["insert", "update", "delete"].contains(&word))
    }

    /// Returns the name that identifies this statement in the exceptions file.
    pub(super) fn entry(&self) -> String {
        match self.has_siblings {
            true => format!("{}: {}", self.name, one_line(&self.sqlite)),
            false => self.name.clone(),
        }
    }

    /// Whether an entry of the exceptions file refers to this statement. The text after the entry's name may be any part of the statement's
    /// SQLite text.
    pub(super) fn is_called(&self, entry: &str) -> bool {
        let (name, part) = entry.split_once(": ").unwrap_or((entry, ""));
        self.name == name && self.has_siblings != part.is_empty() && one_line(&self.sqlite).contains(part)
    }
}

impl fmt::Display for Statement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "node/store/src/{}", self.entry())
    }
}

pub(super) fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

pub(super) fn of_store() -> Vec<Statement> {
    let mut files = Vec::new();
    read_files(Path::new(SOURCE), &mut files);
    files.sort();
    for (file, source) in &files {
        let found = HIDING.iter().find(|hiding| source.contains(**hiding));
        assert_eq!(
            found, None,
            "{file} may hide a statement from this test: make its text a constant"
        );
    }
    let statements = of_files(&files);
    assert!(
        statements.len() > 300,
        "only {} statements were found",
        statements.len()
    );
    statements
}

fn read_files(directory: &Path, files: &mut Vec<(String, String)>) {
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            read_files(&path, files);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let name = path.strip_prefix(SOURCE).unwrap().to_str().unwrap();
            files.push((name.into(), std::fs::read_to_string(&path).unwrap()));
        }
    }
}

/// Finds the statements of one crate's files, each given by its name and its text.
pub(super) fn of_files(files: &[(String, String)]) -> Vec<Statement> {
    let (mut macros, mut parsed) = (Macros::default(), Vec::new());
    for (file, source) in files {
        let tokens: Tokens = source.parse::<TokenStream>().unwrap().into_iter().collect();
        parsed.push((file, macros.collect(file, &tokens)));
    }
    let mut found = Vec::new();
    for (file, tokens) in parsed {
        search(&macros.expand(file, &tokens), (file, ""), &mut found);
    }
    for at in 0..found.len() {
        found[at].has_siblings = found.iter().filter(|other| other.name == found[at].name).count() > 1;
    }
    found
}

/// Adds the statements in `tokens` to `found`. `file` and `item` say where the tokens come from.
fn search(mut tokens: &[TokenTree], (file, item): (&str, &str), found: &mut Vec<Statement>) {
    let mut item = item.to_owned();
    while let [first, more @ ..] = tokens {
        tokens = more;
        let texts = match (first, more) {
            (_, [TokenTree::Ident(name), ..]) if ["const", "static", "fn"].iter().any(|word| is(first, word)) => {
                item = name.to_string();
                None
            }
            // An attribute, such as a doc comment.
            (_, [TokenTree::Group(_), more @ ..] | [_, TokenTree::Group(_), more @ ..]) if is(first, "#") => {
                tokens = more;
                None
            }
            (_, [TokenTree::Group(fields), more @ ..] | [_, _, _, TokenTree::Group(fields), more @ ..])
                if is(first, "Sql") && dialects(&inside(fields)).is_some() =>
            {
                tokens = more;
                dialects(&inside(fields))
            }
            (TokenTree::Group(group), _) => {
                search(&inside(group), (file, &item), found);
                None
            }
            _ => text(first)
                .filter(|text| is_statement(text))
                .map(|text| (text.clone(), text)),
        };
        found.extend(texts.map(|(sqlite, postgres)| Statement {
            name: format!("{file} {item}"),
            sqlite,
            postgres,
            has_siblings: false,
        }));
    }
}

/// Reads the fields of an `Sql`, or the argument of `Sql::both`, if they are literals.
fn dialects(tokens: &[TokenTree]) -> Option<(String, String)> {
    let both = tokens.first().and_then(text);
    let field = |name| {
        let field = tokens.windows(3).find(|field| is(&field[0], name));
        field.map_or(both.clone(), |field| text(&field[2]))
    };
    field("sqlite").zip(field("postgres"))
}

fn is_statement(text: &str) -> bool {
    let text = one_line(text).to_lowercase();
    let text = text.trim_start_matches('(');
    let begins = |start, later| text.starts_with(start) && text.contains(later);
    begins("select ", "")
        || begins("insert ", " into ")
        || begins("update ", " set ")
        || begins("delete from ", "")
        || begins("with ", " as ")
}
