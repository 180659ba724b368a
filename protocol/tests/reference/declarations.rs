//! Parses the client protocol's Rust source for its type declarations: names, fields, types and doc comments.

use std::collections::BTreeMap;
use std::path::Path;

use quote::ToTokens;
use syn::parse::ParseStream;
use syn::{Attribute, Expr, Ident, Item, Lit, LitStr, Meta, Token};

/// A doc comment, as one string for each paragraph.
pub(crate) type Doc = Vec<String>;

pub(crate) struct Field {
    pub(crate) name: String,
    /// The field's Rust type as written in the source, without spaces.
    pub(crate) rust_type: String,
    pub(crate) doc: Doc,
}

pub(crate) struct Variant {
    pub(crate) name: String,
    pub(crate) doc: Doc,
    pub(crate) content: Content,
}

pub(crate) enum Content {
    Fields(Vec<Field>),
    /// The type in a variant such as `Queue(QueueRequest)`.
    Type(String),
}

pub(crate) enum Declaration {
    Struct(Doc, Vec<Field>),
    Enum(Vec<Variant>),
}

pub(crate) struct Declarations(BTreeMap<String, Declaration>);

impl Declarations {
    /// Reads all types of `client/*.rs`, and the refusal of `error.rs`.
    pub(crate) fn read() -> Self {
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
        let mut files = vec![source.join("error.rs")];
        files.extend(
            std::fs::read_dir(source.join("client"))
                .unwrap()
                .map(|entry| entry.unwrap().path()),
        );
        files.retain(|path| path.is_file());
        let mut types = BTreeMap::new();
        for path in files {
            for item in parse(&path).items {
                match item {
                    Item::Struct(item) => {
                        let declared = Declaration::Struct(doc(&item.attrs), fields(item.fields));
                        types.insert(item.ident.to_string(), declared);
                    }
                    Item::Enum(item) => {
                        let variants = item.variants.into_iter().map(variant).collect();
                        types.insert(item.ident.to_string(), Declaration::Enum(variants));
                    }
                    _ => {}
                }
            }
        }
        Self(types)
    }

    pub(crate) fn get(&self, name: &str) -> Option<&Declaration> {
        self.0.get(name)
    }
}

/// Reads the comments of the error codes, in their order.
pub(crate) fn error_codes() -> Vec<(String, Doc)> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/error.rs");
    let declared = parse(&path).items.into_iter().find_map(|item| match item {
        Item::Macro(item) if item.mac.path.is_ident("error_codes") => Some(item.mac),
        _ => None,
    });
    let declared = declared.expect("error.rs declares the codes by `error_codes!`");
    declared
        .parse_body_with(read_codes)
        .expect("it is a list of `Name = \"code\",`")
}

fn read_codes(input: ParseStream<'_>) -> syn::Result<Vec<(String, Doc)>> {
    let mut codes = Vec::new();
    while !input.is_empty() {
        let attributes = Attribute::parse_outer(input)?;
        input.parse::<Ident>()?;
        input.parse::<Token![=]>()?;
        codes.push((input.parse::<LitStr>()?.value(), doc(&attributes)));
        input.parse::<Token![,]>()?;
    }
    Ok(codes)
}

fn parse(path: &Path) -> syn::File {
    syn::parse_file(&std::fs::read_to_string(path).unwrap()).unwrap()
}

fn variant(variant: syn::Variant) -> Variant {
    let content = match variant.fields {
        syn::Fields::Unnamed(types) => Content::Type(text_of(&types.unnamed[0].ty)),
        named @ (syn::Fields::Named(_) | syn::Fields::Unit) => Content::Fields(fields(named)),
    };
    Variant {
        name: variant.ident.to_string(),
        doc: doc(&variant.attrs),
        content,
    }
}

fn fields(fields: syn::Fields) -> Vec<Field> {
    let named = fields.into_iter().filter_map(|field| {
        Some(Field {
            name: field.ident?.to_string(),
            rust_type: text_of(&field.ty),
            doc: doc(&field.attrs),
        })
    });
    named.collect()
}

fn text_of(tokens: &impl ToTokens) -> String {
    tokens.to_token_stream().to_string().replace(' ', "")
}

fn doc(attributes: &[Attribute]) -> Doc {
    let mut paragraphs = vec![String::new()];
    for attribute in attributes {
        let Meta::NameValue(meta) = &attribute.meta else {
            continue;
        };
        let Expr::Lit(value) = &meta.value else { continue };
        let Lit::Str(line) = &value.lit else { continue };
        let (line, last) = (line.value(), paragraphs.last_mut().expect("there is one at least"));
        match line.trim() {
            "" => paragraphs.push(String::new()),
            line if last.is_empty() => last.push_str(line),
            line => *last = format!("{last} {line}"),
        }
    }
    paragraphs.retain(|paragraph| !paragraph.is_empty());
    paragraphs
}
