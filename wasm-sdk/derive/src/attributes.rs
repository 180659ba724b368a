//! Parses `#[sync(..)]` attributes. Numeric arguments are kept as expressions, so that they can be constants.

use proc_macro2::TokenStream;
use quote::quote;
use syn::ext::IdentExt;
use syn::meta::ParseNestedMeta;
use syn::parse::ParseStream;
use syn::{Attribute, Error, Expr, Ident, LitStr, Member, Result, Token, parenthesized, token};

use crate::names::of_serde;

const KNOWN: &str = "`fixed = 16`, `angle = 8`, `smooth`, `jump = 100`, `bytes`, `skip`, `flatten`, `rename = \"name\"`, `owner`, `group`, \
                     `near(x, y, radius = 750)`, `history = 500` or `manual`";
const NEAR: &str = "write `near(x, y, radius = 750)` with the fields of a row's position, and optionally `max = 150`";

/// The attributes of a field or a variant.
#[derive(Default)]
pub(crate) struct Attributes {
    pub(crate) skip: bool,
    pub(crate) name: Option<String>,
    /// The `How` builder calls to generate for the attributes, each as tokens with its leading dot.
    pub(crate) how: Vec<TokenStream>,
}

impl Attributes {
    pub(crate) fn of(attributes: &[Attribute]) -> Result<Self> {
        let mut read = Self {
            name: of_serde(attributes, "rename").as_ref().map(LitStr::value),
            ..Self::default()
        };
        for attribute in attributes.iter().filter(|attribute| attribute.path().is_ident("sync")) {
            attribute.parse_nested_meta(|meta| read.add(&meta))?;
        }
        Ok(read)
    }

    fn add(&mut self, meta: &ParseNestedMeta<'_>) -> Result<()> {
        let word = meta.path.require_ident()?;
        match word.to_string().as_str() {
            "skip" => self.skip = true,
            "flatten" => self.name = Some(String::new()),
            "rename" => self.name = Some(meta.value()?.parse::<LitStr>()?.value()),
            "bytes" | "manual" => self.how.push(quote!(.#word())),
            "smooth" => {
                self.how.push(quote!(.smooth()));
                if meta.input.peek(token::Paren) {
                    meta.parse_nested_meta(|inner| self.add(&inner))?;
                }
            }
            "fixed" => self.number(meta, "`fixed = 16` for steps of 1/16")?,
            "angle" => self.number(meta, "`angle = 8` for 8 bits")?,
            "jump" => self.number(meta, "`jump = 100` for the largest change that clients blend")?,
            "history" => self.number(meta, "`history = 500` for 500 ms")?,
            "owner" | "group" => {
                let field = if meta.input.peek(Token![=]) {
                    field_path(meta.value()?)?
                } else if meta.input.peek(token::Paren) {
                    let inner;
                    parenthesized!(inner in meta.input);
                    field_path(&inner)?
                } else {
                    String::new()
                };
                self.how.push(quote!(.#word(#field)));
            }
            "near" => self
                .how
                .push(near(meta).map_err(|error| Error::new(error.span(), NEAR))?),
            _ => return Err(meta.error(format_args!("unknown attribute `{word}`: expected {KNOWN}"))),
        }
        Ok(())
    }

    fn number(&mut self, meta: &ParseNestedMeta<'_>, example: &str) -> Result<()> {
        if !meta.input.peek(Token![=]) {
            return Err(meta.error(format_args!("this needs a number: write {example}")));
        }
        let (word, value) = (&meta.path, meta.value()?.parse::<Expr>()?);
        self.how.push(quote!(.#word((#value) as f64)));
        Ok(())
    }
}

fn near(meta: &ParseNestedMeta<'_>) -> Result<TokenStream> {
    let inner;
    parenthesized!(inner in meta.input);
    let x = field_path(&inner)?;
    inner.parse::<Token![,]>()?;
    let y = field_path(&inner)?;
    let (mut radius, mut max) = (None, quote!(::core::option::Option::None));
    while inner.parse::<Option<Token![,]>>()?.is_some() && !inner.is_empty() {
        let name: Ident = inner.parse()?;
        inner.parse::<Token![=]>()?;
        let value: Expr = inner.parse()?;
        match name.to_string().as_str() {
            "radius" => radius = Some(value),
            "max" => max = quote!(::core::option::Option::Some((#value) as f64)),
            _ => return Err(Error::new(name.span(), NEAR)),
        }
    }
    let radius = radius.ok_or_else(|| meta.error(NEAR))?;
    Ok(quote!(.near(#x, #y, (#radius) as f64, #max)))
}

/// Parses `x`, `place.x` or `"place.x"`.
fn field_path(input: ParseStream<'_>) -> Result<String> {
    if input.peek(LitStr) {
        return Ok(input.parse::<LitStr>()?.value());
    }
    let mut names = Vec::new();
    loop {
        names.push(match input.parse()? {
            Member::Named(name) => name.unraw().to_string(),
            Member::Unnamed(index) => index.index.to_string(),
        });
        if input.parse::<Option<Token![.]>>()?.is_none() {
            return Ok(names.join("."));
        }
    }
}
