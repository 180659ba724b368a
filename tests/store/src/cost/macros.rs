//! Expands `concat!` and the store's own `macro_rules!`, so that statements can be read from the source whole.
//!
//! It supports only what these macros need: multiple rules, and repetitions that are not nested. The test fails on a macro that produces
//! text and cannot be expanded.

use std::collections::BTreeMap;

use proc_macro2::{Group, Literal, TokenStream, TokenTree};

pub(super) type Tokens = Vec<TokenTree>;

/// The tokens that each `$name` of a macro rule has matched, with one entry per repetition.
type Bindings = BTreeMap<String, Vec<Tokens>>;

/// The macros of a crate.
#[derive(Default)]
pub(super) struct Macros {
    definitions: Vec<Definition>,
    /// Each `use` statement, as its file and its tokens.
    imports: Vec<(String, Vec<String>)>,
}

struct Definition {
    file: String,
    name: String,
    rules: Tokens,
}

/// `$( … ) separator *` in a pattern or a body.
struct Repetition {
    inner: Tokens,
    separator: Option<TokenTree>,
    /// The length of the repetition, in tokens.
    len: usize,
}

impl Macros {
    /// Records a file's macro definitions, and returns its remaining tokens.
    pub(super) fn collect(&mut self, file: &str, tokens: &[TokenTree]) -> Tokens {
        let (mut kept, mut rest) = (Vec::new(), tokens);
        while let [first, more @ ..] = rest {
            rest = more;
            match (first, more) {
                (_, [_, name, TokenTree::Group(rules), more @ ..]) if is(first, "macro_rules") => {
                    let (file, name, rules) = (file.into(), name.to_string(), inside(rules));
                    self.definitions.push(Definition { file, name, rules });
                    rest = more;
                }
                (TokenTree::Group(group), _) => kept.push(regroup(group, self.collect(file, &inside(group)))),
                _ => {
                    if is(first, "use") {
                        let path: TokenStream = more.iter().take_while(|token| !is(token, ";")).cloned().collect();
                        let path = path.to_string();
                        let words = path.split(|c: char| !c.is_alphanumeric() && c != '_');
                        self.imports.push((file.into(), words.map(String::from).collect()));
                    }
                    kept.push(first.clone());
                }
            }
        }
        kept
    }

    /// Expands the macro calls in a file's tokens.
    pub(super) fn expand(&self, file: &str, tokens: &[TokenTree]) -> Tokens {
        let (mut expanded, mut rest) = (Vec::new(), tokens);
        while let [first, more @ ..] = rest {
            rest = more;
            if let [bang, TokenTree::Group(input), more @ ..] = more
                && is(bang, "!")
                && let Some(output) = self.call(file, &first.to_string(), &inside(input))
            {
                expanded.extend(output);
                rest = more;
            } else if let TokenTree::Group(group) = first {
                expanded.push(regroup(group, self.expand(file, &inside(group))));
            } else {
                expanded.push(first.clone());
            }
        }
        expanded
    }

    fn call(&self, file: &str, name: &str, input: &[TokenTree]) -> Option<Tokens> {
        if name == "concat" {
            let parts = self.expand(file, input);
            let part = |token: &TokenTree| match token {
                TokenTree::Literal(number) => text(token).unwrap_or_else(|| number.to_string()),
                _ => panic!(
                    "{file}: cannot work out `{token}` in concat!: make it of literals and macro_rules! of the store"
                ),
            };
            let joined: String = parts.iter().filter(|token| !is(token, ",")).map(part).collect();
            return Some(vec![Literal::string(&joined).into()]);
        }
        let rules = &self.find(file, name)?.rules;
        for rule in rules.split(|token| is(token, ";")) {
            let [TokenTree::Group(pattern), _, _, TokenTree::Group(body)] = rule else {
                continue;
            };
            let mut bindings = Bindings::new();
            if take(&inside(pattern), input, &mut bindings).is_some_and(<[_]>::is_empty) {
                return Some(self.expand(file, &substitute(&inside(body), &bindings, None)));
            }
        }
        let rules = TokenStream::from_iter(rules.iter().cloned()).to_string();
        assert!(
            !rules.contains("Sql") && !rules.contains("concat"),
            "{file}: cannot expand {name}!: simplify its pattern, or teach it to tests/store/src/cost/macros.rs"
        );
        None
    }

    /// Resolves a macro name in a file: to the file's own definition, or to the one in the module that the name is imported from.
    fn find(&self, file: &str, name: &str) -> Option<&Definition> {
        let imports = self.imports.iter().filter(|(importer, _)| importer == file);
        let path = imports
            .map(|(_, words)| words)
            .find(|words| words.iter().any(|word| word == name));
        let nearness = |definition: &&Definition| {
            let module = definition.file.trim_end_matches(".rs");
            let is_named = path.is_some_and(|path| path.iter().any(|word| module.rsplit('/').next() == Some(word)));
            (
                definition.file == file,
                is_named,
                file.starts_with(&format!("{module}/")),
            )
        };
        let namesakes = self.definitions.iter().filter(|definition| definition.name == name);
        namesakes.max_by_key(nearness)
    }
}

/// Matches a pattern with the beginning of the input, and returns the rest.
fn take<'a>(mut pattern: &[TokenTree], mut input: &'a [TokenTree], bindings: &mut Bindings) -> Option<&'a [TokenTree]> {
    while let [first, more @ ..] = pattern {
        if let Some(repetition) = repetition(pattern) {
            while let Some(rest) = take(&repetition.inner, input, bindings).filter(|rest| rest.len() < input.len()) {
                input = rest;
                match (&repetition.separator, input) {
                    (Some(separator), [next, rest @ ..]) if is(next, &separator.to_string()) => input = rest,
                    (Some(_), _) => break,
                    (None, _) => {}
                }
            }
            pattern = &pattern[repetition.len..];
        } else if let [name, _, kind, more @ ..] = more
            && is(first, "$")
        {
            let len = match (&*kind.to_string(), input.first()?) {
                ("literal", TokenTree::Literal(_)) | ("ident", TokenTree::Ident(_)) | ("tt", _) => 1,
                ("literal" | "ident", _) => return None,
                _ => input
                    .iter()
                    .take_while(|token| !is(token, ",") && !is(token, ";"))
                    .count(),
            };
            bindings
                .entry(name.to_string())
                .or_default()
                .push(input[..len].to_vec());
            (pattern, input) = (more, &input[len..]);
        } else {
            let is_same = match (first, input.first()?) {
                (TokenTree::Group(wanted), TokenTree::Group(found)) => {
                    take(&inside(wanted), &inside(found), bindings).is_some_and(<[_]>::is_empty)
                }
                (_, found) => is(found, &first.to_string()),
            };
            (pattern, input) = is_same.then_some((more, &input[1..]))?;
        }
    }
    Some(input)
}

/// Expands a macro rule's body with `bindings`. Inside a repetition, `turn` is the index of the current iteration.
fn substitute(mut body: &[TokenTree], bindings: &Bindings, turn: Option<usize>) -> Tokens {
    let mut written = Vec::new();
    while let [first, more @ ..] = body {
        if let Some(repetition) = repetition(body) {
            for turn in 0..turns(&repetition.inner, bindings) {
                written.extend(repetition.separator.clone().filter(|_| turn > 0));
                written.extend(substitute(&repetition.inner, bindings, Some(turn)));
            }
            body = &body[repetition.len..];
        } else if let Some(matched) = bound(body, bindings) {
            written.extend(matched[turn.unwrap_or(0).min(matched.len() - 1)].clone());
            body = &more[1..];
        } else {
            written.push(match first {
                TokenTree::Group(group) => regroup(group, substitute(&inside(group), bindings, turn)),
                _ => first.clone(),
            });
            body = more;
        }
    }
    written
}

/// Returns how many times the variables in a repetition have matched.
fn turns(tokens: &[TokenTree], bindings: &Bindings) -> usize {
    let turns_at = |at: usize| match &tokens[at] {
        TokenTree::Group(group) => turns(&inside(group), bindings),
        _ => bound(&tokens[at..], bindings).map_or(0, Vec::len),
    };
    (0..tokens.len()).map(turns_at).max().unwrap_or(0)
}

fn bound<'a>(tokens: &[TokenTree], bindings: &'a Bindings) -> Option<&'a Vec<Tokens>> {
    match tokens {
        [dollar, name, ..] if is(dollar, "$") => bindings.get(&name.to_string()),
        _ => None,
    }
}

fn repetition(tokens: &[TokenTree]) -> Option<Repetition> {
    let [dollar, TokenTree::Group(inner), next, ..] = tokens else {
        return None;
    };
    let separator = Some(next.clone()).filter(|next| !["*", "+", "?"].iter().any(|sign| is(next, sign)));
    is(dollar, "$").then(|| Repetition {
        inner: inside(inner),
        len: 3 + usize::from(separator.is_some()),
        separator,
    })
}

/// Whether a token is the identifier or punctuation `wanted`.
pub(super) fn is(token: &TokenTree, wanted: &str) -> bool {
    !matches!(token, TokenTree::Group(_)) && token.to_string() == wanted
}

/// The value of a string literal.
pub(super) fn text(token: &TokenTree) -> Option<String> {
    match token {
        TokenTree::Literal(literal) => match syn::Lit::new(literal.clone()) {
            syn::Lit::Str(text) => Some(text.value()),
            _ => None,
        },
        _ => None,
    }
}

pub(super) fn inside(group: &Group) -> Tokens {
    group.stream().into_iter().collect()
}

fn regroup(group: &Group, tokens: Tokens) -> TokenTree {
    Group::new(group.delimiter(), tokens.into_iter().collect()).into()
}
