//! Extracts the words and the paths of one Rust file, ignoring comments, strings and test-only code.

use std::collections::BTreeSet;

use proc_macro2::{TokenStream, TokenTree};
use quote::ToTokens;
use syn::{Item, UseTree, Visibility};

/// A path that a file names, as `crate::a::B`, split at its colons.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Named {
    pub path: Vec<String>,
    /// The name by which the file refers to the path: its last segment, or the name after `as`.
    pub alias: String,
    /// Whether the path is re-exported (`pub use`).
    pub is_reexport: bool,
}

/// What was read of a file.
#[derive(Debug, Default)]
pub(crate) struct Source {
    /// The paths in the file's `use` statements.
    pub uses: Vec<Named>,
    /// The paths in the file's expressions and types, whatever their first segment is.
    pub inline: Vec<Vec<String>>,
    /// Every word outside of `use` statements.
    pub words: BTreeSet<String>,
    /// Modules that are compiled for tests only.
    pub test_modules: Vec<String>,
}

impl Source {
    pub(crate) fn read(text: &str) -> Source {
        let mut source = Source::default();
        for item in syn::parse_file(text).unwrap().items {
            let tokens = item.to_token_stream();
            match item {
                Item::Mod(module) if is_for_tests(&tokens) && module.content.is_none() => {
                    source.test_modules.push(module.ident.to_string());
                }
                _ if is_for_tests(&tokens) => {}
                Item::Use(item) => source.read_use(&item.tree, Vec::new(), !matches!(item.vis, Visibility::Inherited)),
                _ => source.read_tokens(tokens),
            }
        }
        source
    }

    fn read_use(&mut self, tree: &UseTree, mut path: Vec<String>, is_reexport: bool) {
        let (name, alias) = match tree {
            UseTree::Path(step) => {
                path.push(step.ident.to_string());
                return self.read_use(&step.tree, path, is_reexport);
            }
            UseTree::Group(group) => {
                let branches = group.items.iter();
                return branches.for_each(|tree| self.read_use(tree, path.clone(), is_reexport));
            }
            UseTree::Name(last) => (last.ident.to_string(), None),
            UseTree::Rename(last) => (last.ident.to_string(), Some(last.rename.to_string())),
            UseTree::Glob(_) => ("*".into(), None),
        };
        // `use a::b::{self}` names the module.
        if name != "self" {
            path.push(name);
        }
        let alias = alias.unwrap_or_else(|| path[path.len() - 1].clone());
        self.uses.push(Named {
            path,
            alias,
            is_reexport,
        });
    }

    /// Reads tokens instead of syntax, to see into the arguments of macros too.
    fn read_tokens(&mut self, tokens: TokenStream) {
        let mut path: Vec<String> = Vec::new();
        let mut colons = 0;
        for token in tokens.into_iter().map(Some).chain([None]) {
            if matches!(&token, Some(TokenTree::Punct(mark)) if mark.as_char() == ':') {
                colons += 1;
                continue;
            }
            if colons != 2 || !matches!(token, Some(TokenTree::Ident(_))) {
                let ended = std::mem::take(&mut path);
                if ended.len() > 1 {
                    self.inline.push(ended);
                }
            }
            colons = 0;
            match token {
                Some(TokenTree::Ident(word)) => {
                    self.words.insert(word.to_string());
                    path.push(word.to_string());
                }
                // `pub(in crate::a)` imports nothing.
                Some(TokenTree::Group(group)) if is_visibility(&group.stream()) => {}
                Some(TokenTree::Group(group)) => self.read_tokens(group.stream()),
                _ => {}
            }
        }
    }
}

fn is_visibility(within_brackets: &TokenStream) -> bool {
    matches!(within_brackets.clone().into_iter().next(), Some(TokenTree::Ident(word)) if word == "in")
}

/// Whether an item has the attribute `#[cfg(test)]`.
fn is_for_tests(item: &TokenStream) -> bool {
    let is_attribute = |token: &TokenTree| matches!(token, TokenTree::Punct(_) | TokenTree::Group(_));
    let mut attributes = item.clone().into_iter().take_while(is_attribute);
    attributes.any(|attribute| attribute.to_string().replace(' ', "") == "[cfg(test)]")
}

#[test]
fn a_source_is_read_without_its_tests() {
    let text = "
        use std::sync::Arc;
        pub use self::a::{B, c::D as E};
        // use crate::comment::No;
        fn f<'a>(x: &'a str) -> impl Sized + use<> { let y = \"crate::string::No\"; super::g::h(x); '\\'' }
        #[cfg(test)]
        mod tests;
        #[cfg(test)]
        mod inline {
            use crate::hidden::No;
        }
        pub(in crate::seen) struct Last(crate::k::L, batch::Queue);
    ";
    let source = Source::read(text);
    let paths: Vec<String> = source.uses.iter().map(|named| named.path.join("::")).collect();
    assert_eq!(paths, ["std::sync::Arc", "self::a::B", "self::a::c::D"]);
    assert!(source.uses[2].is_reexport && source.uses[2].alias == "E" && !source.uses[0].is_reexport);
    let inline: Vec<String> = source.inline.iter().map(|path| path.join("::")).collect();
    assert_eq!(inline, ["super::g::h", "crate::k::L", "batch::Queue"]);
    assert_eq!(source.test_modules, ["tests"]);
}
