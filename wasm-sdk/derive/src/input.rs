//! Implements `#[derive(Input)]` and its `#[input(..)]` attributes. Numeric arguments stay expressions, so they can be constants.

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::meta::ParseNestedMeta;
use syn::spanned::Spanned;
use syn::{Attribute, Data, DataEnum, DeriveInput, Error, Expr, Fields, LitStr, Result, Token};

use crate::names::{Names, of_serde};

const KNOWN: &str = "`min = 0`, `max = 5`, `fixed = 100`, `angle = 8`, `rounded`, `bytes`, `default`, `default = 7` or `rename = \"name\"`";

/// The attributes of a field or a variant.
#[derive(Default)]
struct Attributes {
    name: Option<String>,
    /// The `Shape` builder calls that change the shape's kind, each as tokens with its leading dot. They are kept apart because the other
    /// calls depend on the kind.
    kind: Vec<TokenStream>,
    others: Vec<TokenStream>,
    default: Option<TokenStream>,
}

/// The code generated for a type: its shape, and the expression that builds the type from the validated `value`.
struct Derived {
    shape: TokenStream,
    made: TokenStream,
}

pub(crate) fn derive(input: &DeriveInput) -> Result<TokenStream> {
    let name = &input.ident;
    if !input.generics.params.is_empty() {
        return Err(Error::new(input.generics.span(), "a type of input cannot be generic"));
    }
    if let Some(misplaced) = input.attrs.iter().find(|attribute| attribute.path().is_ident("input")) {
        return Err(Error::new_spanned(
            misplaced,
            "`#[input(..)]` belongs on a field or a variant",
        ));
    }
    let Derived { shape, made } = match &input.data {
        Data::Struct(data) => of_fields(&quote!(Self), &data.fields, &Names::of(&input.attrs, "rename_all"))?,
        Data::Enum(data) => of_enum(input, data)?,
        Data::Union(_) => return Err(Error::new(name.span(), "a union cannot be an input: use an enum")),
    };
    Ok(quote! {
        // An associated constant is evaluated only where it is used.
        const _: ::rookery_sdk::inputs::Shape = <#name as ::rookery_sdk::inputs::Input>::SHAPE;
        #[automatically_derived]
        impl ::rookery_sdk::inputs::Input for #name {
            const SHAPE: ::rookery_sdk::inputs::Shape = #shape;
            fn of_checked(value: ::rookery_sdk::inputs::Checked) -> Self {
                #made
            }
        }
    })
}

fn of_enum(input: &DeriveInput, data: &DataEnum) -> Result<Derived> {
    if data.variants.is_empty() {
        return Err(Error::new(
            input.ident.span(),
            "an enum without variants cannot be an input",
        ));
    }
    let names = Names::of(&input.attrs, "rename_all");
    let (mut variants, mut arms, mut taken) = (Vec::new(), Vec::new(), Vec::new());
    for (position, variant) in data.variants.iter().enumerate() {
        let (ident, attributes) = (&variant.ident, Attributes::of(&variant.attrs)?);
        if !attributes.kind.is_empty() || !attributes.others.is_empty() {
            return Err(Error::new(
                ident.span(),
                "a variant takes only `#[input(rename = \"..\")]`",
            ));
        }
        let name = attributes.name.unwrap_or_else(|| names.variant(ident));
        take_name(&mut taken, &name, ident)?;
        let field_names = Names::of(&variant.attrs, "rename_all").or(Names::of(&input.attrs, "rename_all_fields"));
        let Derived { shape, made } = of_fields(&quote!(Self::#ident), &variant.fields, &field_names)?;
        variants.push(quote_spanned!(ident.span()=> ::rookery_sdk::inputs::Variant::new(#name, #shape)));
        arms.push(quote!((#position, value) => { #made }));
    }
    let kind = match data
        .variants
        .iter()
        .all(|variant| matches!(variant.fields, Fields::Unit))
    {
        true => quote!(Enum),
        false => quote!(Tagged),
    };
    Ok(Derived {
        shape: quote!(::rookery_sdk::inputs::Shape::of(::rookery_sdk::inputs::Kind::#kind(&[#(#variants),*]))),
        made: quote! {
            match value.variant() {
                #(#arms)*
                _ => ::core::unreachable!("the value fits the enum"),
            }
        },
    })
}

/// Generates the shape and the constructor expression for a set of fields. `path` names their struct or variant.
fn of_fields(path: &TokenStream, fields: &Fields, names: &Names) -> Result<Derived> {
    let (mut shapes, mut values, mut taken) = (Vec::new(), Vec::new(), Vec::new());
    for field in fields {
        let Attributes {
            name,
            kind,
            others,
            default,
        } = Attributes::of(&field.attrs)?;
        let ty = &field.ty;
        // The compiler's errors about a field point at its type.
        let shape = quote_spanned!(ty.span()=> <#ty as ::rookery_sdk::inputs::Input>::SHAPE #(#kind)* #(#others)*);
        let Some(ident) = &field.ident else {
            if fields.len() > 1 || default.is_some() || name.is_some() {
                let why =
                    "give the fields names: only a single one can do without, and it takes no `default` or `rename`";
                return Err(Error::new(fields.span(), why));
            }
            let made = quote!(#path(<#ty as ::rookery_sdk::inputs::Input>::of_checked(value)));
            return Ok(Derived { shape, made });
        };
        let name = name.unwrap_or_else(|| names.field(ident));
        take_name(&mut taken, &name, ident)?;
        shapes.push(quote!(::rookery_sdk::inputs::Field { name: #name, shape: #shape }));
        values.push(match default {
            Some(default) => quote!(#ident: fields.take_or(#default)),
            None => quote!(#ident: fields.take()),
        });
    }
    Ok(Derived {
        shape: quote!(::rookery_sdk::inputs::Shape::of(::rookery_sdk::inputs::Kind::Struct(&[#(#shapes),*]))),
        made: quote! {
            let fields = &mut value.fields();
            let _ = &fields;
            #path { #(#values),* }
        },
    })
}

/// Adds `name` to `taken`, or fails if it is a duplicate. A node cannot read a schema with a duplicate name.
fn take_name(taken: &mut Vec<String>, name: &str, at: &syn::Ident) -> Result<()> {
    if taken.iter().any(|other| other == name) {
        return Err(Error::new(at.span(), format_args!("the name {name:?} is there twice")));
    }
    taken.push(name.to_owned());
    Ok(())
}

impl Attributes {
    fn of(attributes: &[Attribute]) -> Result<Self> {
        let mut read = Self {
            name: of_serde(attributes, "rename").as_ref().map(LitStr::value),
            ..Self::default()
        };
        for attribute in attributes.iter().filter(|attribute| attribute.path().is_ident("input")) {
            attribute.parse_nested_meta(|meta| read.add(&meta))?;
        }
        Ok(read)
    }

    fn add(&mut self, meta: &ParseNestedMeta<'_>) -> Result<()> {
        let word = meta.path.require_ident()?;
        let value = || meta.value()?.parse::<Expr>();
        let with_number = || value().map(|value| quote!(.#word((#value) as f64)));
        match word.to_string().as_str() {
            "rename" => self.name = Some(meta.value()?.parse::<LitStr>()?.value()),
            "fixed" | "angle" => self.kind.push(with_number()?),
            "bytes" => self.kind.push(quote!(.#word())),
            "min" | "max" => self.others.push(with_number()?),
            "rounded" => self.others.push(quote!(.#word())),
            "default" => {
                self.others.push(quote!(.with_default()));
                self.default = Some(match meta.input.peek(Token![=]) {
                    true => value().map(|value| quote!(|| #value))?,
                    false => quote!(::core::default::Default::default),
                });
            }
            _ => return Err(meta.error(format_args!("unknown attribute `{word}`: expected {KNOWN}"))),
        }
        Ok(())
    }
}
