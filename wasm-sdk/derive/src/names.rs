//! The names that `#[serde(..)]` gives to fields and variants.

use proc_macro2::TokenTree;
use quote::quote;
use syn::ext::IdentExt;
use syn::{Attribute, Ident, LitStr};

/// Returns the text of `#[serde(name = "text")]` among `attributes`, if present. Errors in these attributes are left for serde to report.
pub(crate) fn of_serde(attributes: &[Attribute], name: &str) -> Option<LitStr> {
    let serde = attributes.iter().filter(|attribute| attribute.path().is_ident("serde"));
    serde
        .filter_map(|attribute| attribute.meta.require_list().ok())
        .find_map(|list| {
            let tokens: Vec<TokenTree> = list.tokens.clone().into_iter().collect();
            tokens.windows(3).find_map(|three| match three {
                [TokenTree::Ident(word), TokenTree::Punct(_), text] if word == name => syn::parse2(quote!(#text)).ok(),
                _ => None,
            })
        })
}

/// A type's `rename_all`, with serde's meaning.
pub(crate) struct Names(Option<LitStr>);

impl Names {
    /// Reads a type's serde renaming rule. `rule` is the attribute's name: `rename_all` or `rename_all_fields`.
    pub(crate) fn of(attributes: &[Attribute], rule: &str) -> Self {
        Self(of_serde(attributes, rule))
    }

    pub(crate) fn or(self, other: Self) -> Self {
        Self(self.0.or(other.0))
    }

    pub(crate) fn field(&self, ident: &Ident) -> String {
        let name = ident.unraw().to_string();
        let words: Vec<&str> = name.split('_').collect();
        self.rename(&name, &words)
    }

    pub(crate) fn variant(&self, ident: &Ident) -> String {
        let name = ident.unraw().to_string();
        let starts = name
            .char_indices()
            .filter(|(at, letter)| *at == 0 || letter.is_uppercase());
        let bounds: Vec<usize> = starts.map(|(at, _)| at).chain([name.len()]).collect();
        let words: Vec<&str> = bounds.windows(2).map(|pair| &name[pair[0]..pair[1]]).collect();
        self.rename(&name, &words)
    }

    fn rename(&self, name: &str, words: &[&str]) -> String {
        let with_first = |word: &str, change: fn(&char) -> char| {
            let mut letters = word.chars();
            letters.next().iter().map(change).chain(letters).collect::<String>()
        };
        let pascal: String = words
            .iter()
            .map(|word| with_first(word, char::to_ascii_uppercase))
            .collect();
        match self.0.as_ref().map(LitStr::value).as_deref() {
            Some("lowercase") => name.to_ascii_lowercase(),
            Some("UPPERCASE") => name.to_ascii_uppercase(),
            Some("PascalCase") => pascal,
            Some("camelCase") => with_first(&pascal, char::to_ascii_lowercase),
            Some("snake_case") => words.join("_").to_ascii_lowercase(),
            Some("SCREAMING_SNAKE_CASE") => words.join("_").to_ascii_uppercase(),
            Some("kebab-case") => words.join("-").to_ascii_lowercase(),
            Some("SCREAMING-KEBAB-CASE") => words.join("-").to_ascii_uppercase(),
            _ => name.to_owned(),
        }
    }
}
