//! Implements `#[derive(Synced)]`.

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::spanned::Spanned;
use syn::{Data, DataEnum, DataStruct, DeriveInput, Error, Fields, Member, Result, parse_quote};

use crate::attributes::Attributes;
use crate::names::Names;

pub(crate) fn derive(mut input: DeriveInput) -> Result<TokenStream> {
    for parameter in input.generics.type_params_mut() {
        parameter.bounds.push(parse_quote!(::rookery_sdk::synced::Part));
    }
    if let Some(misplaced) = input.attrs.iter().find(|attribute| attribute.path().is_ident("sync")) {
        return Err(Error::new_spanned(misplaced, "`#[sync(..)]` belongs on a field"));
    }
    let names = Names::of(&input.attrs, "rename_all");
    match &input.data {
        Data::Struct(data) => of_struct(&input, data, &names),
        Data::Enum(data) => of_enum(&input, data, &names),
        Data::Union(_) => Err(Error::new(input.ident.span(), "a union cannot be synced: use a struct")),
    }
}

fn of_struct(input: &DeriveInput, data: &DataStruct, names: &Names) -> Result<TokenStream> {
    let is_newtype = matches!(&data.fields, Fields::Unnamed(fields) if fields.unnamed.len() == 1);
    let (mut fields, mut packs, mut rounds) = (Vec::new(), Vec::new(), Vec::new());
    let mut transparent = None;
    for (field, member) in data.fields.iter().zip(data.fields.members()) {
        let Attributes { skip, name, how } = Attributes::of(&field.attrs)?;
        if skip {
            continue;
        }
        let name = name.unwrap_or_else(|| match &member {
            Member::Named(ident) => names.field(ident),
            Member::Unnamed(_) if is_newtype => String::new(),
            Member::Unnamed(index) => index.index.to_string(),
        });
        let ty = &field.ty;
        if is_newtype && how.is_empty() {
            transparent = Some(ty);
        }
        let position = fields.len();
        let plan = quote!(const { <Self as ::rookery_sdk::synced::Part>::SHAPE.plan(#position) });
        // The compiler's errors about a field point at its type.
        fields.push(quote_spanned! {ty.span()=>
            ::rookery_sdk::synced::Field::new(
                #name,
                &<#ty as ::rookery_sdk::synced::Part>::SHAPE,
                ::rookery_sdk::synced::How::PLAIN #(#how)*,
            )
        });
        let value = quote_spanned!(ty.span()=> ::rookery_sdk::synced::pack_field::<#ty>);
        packs.push(quote!(let at = #value(&self.#member, out, at, #plan);));
        let spot = quote!(&spot.field(#name, #position, #plan.form));
        rounds.push(quote!(<#ty as ::rookery_sdk::synced::Part>::round(&mut self.#member, rounder, #spot);));
    }
    let body = match transparent {
        Some(ty) => quote! {
            const SHAPE: ::rookery_sdk::synced::Shape = <#ty as ::rookery_sdk::synced::Part>::SHAPE;
            #[inline]
            fn pack(&self, out: &mut ::rookery_sdk::synced::Packer, at: ::rookery_sdk::synced::At) {
                <#ty as ::rookery_sdk::synced::Part>::pack(&self.0, out, at);
            }
            fn round(&mut self, rounder: &mut ::rookery_sdk::synced::Rounder<'_>, spot: &::rookery_sdk::synced::Spot<'_>) {
                <#ty as ::rookery_sdk::synced::Part>::round(&mut self.0, rounder, spot);
            }
            fn byte(&self) -> u8 {
                <#ty as ::rookery_sdk::synced::Part>::byte(&self.0)
            }
        },
        None => quote! {
            const SHAPE: ::rookery_sdk::synced::Shape = ::rookery_sdk::synced::Shape::Struct(&[#(#fields),*]);
            #[inline]
            fn pack(&self, out: &mut ::rookery_sdk::synced::Packer, at: ::rookery_sdk::synced::At) {
                #(#packs)*
                let _ = (out, at);
            }
            fn round(&mut self, rounder: &mut ::rookery_sdk::synced::Rounder<'_>, spot: &::rookery_sdk::synced::Spot<'_>) {
                #(#rounds)*
                let _ = (rounder, spot);
            }
        },
    };
    let name = &input.ident;
    let (parameters, arguments, bounds) = input.generics.split_for_impl();
    // The bound has a lifetime only so that the compiler accepts it when it does not hold.
    let key = transparent.filter(|_| input.generics.params.is_empty()).map(|ty| {
        quote! {
            #[automatically_derived]
            impl ::rookery_sdk::synced::Key for #name where for<'any> #ty: ::rookery_sdk::synced::Key {
                const KIND: ::rookery_sdk::synced::KeyKind = <#ty as ::rookery_sdk::synced::Key>::KIND;
                fn key(&self) -> ::rookery_sdk::synced::RowKey<'_> {
                    <#ty as ::rookery_sdk::synced::Key>::key(&self.0)
                }
            }
        }
    });
    // An associated constant is evaluated only where it is used.
    let check = input
        .generics
        .params
        .is_empty()
        .then(|| quote!(const _: ::rookery_sdk::synced::Shape = <#name as ::rookery_sdk::synced::Part>::SHAPE;));
    Ok(quote! {
        #check
        #key
        #[automatically_derived]
        impl #parameters ::rookery_sdk::synced::Part for #name #arguments #bounds {
            #body
        }
        #[automatically_derived]
        impl #parameters ::rookery_sdk::synced::Synced for #name #arguments #bounds {}
    })
}

fn of_enum(input: &DeriveInput, data: &DataEnum, names: &Names) -> Result<TokenStream> {
    let name = &input.ident;
    if data.variants.is_empty() {
        return Err(Error::new(name.span(), "an enum without variants cannot be synced"));
    }
    let (mut values, mut variants) = (Vec::new(), Vec::new());
    for variant in &data.variants {
        if !matches!(variant.fields, Fields::Unit) {
            let why =
                "a synced enum has no data: use a struct with an enum for the kind, and `Option` fields for the data";
            return Err(Error::new(variant.fields.span(), why));
        }
        let attributes = Attributes::of(&variant.attrs)?;
        if attributes.skip || !attributes.how.is_empty() {
            return Err(Error::new(
                variant.ident.span(),
                "a variant takes only `#[sync(rename = \"..\")]`",
            ));
        }
        values.push(attributes.name.unwrap_or_else(|| names.variant(&variant.ident)));
        variants.push(&variant.ident);
    }
    let positions = 0..variants.len() as u32;
    Ok(quote! {
        #[automatically_derived]
        impl ::rookery_sdk::synced::Part for #name {
            const SHAPE: ::rookery_sdk::synced::Shape = ::rookery_sdk::synced::Shape::Enum(&[#(#values),*]);
            #[inline]
            fn pack(&self, out: &mut ::rookery_sdk::synced::Packer, _: ::rookery_sdk::synced::At) {
                out.word(match self { #(Self::#variants => #positions),* });
            }
        }
        #[automatically_derived]
        impl ::rookery_sdk::synced::Key for #name {
            const KIND: ::rookery_sdk::synced::KeyKind = ::rookery_sdk::synced::KeyKind::Text;
            fn key(&self) -> ::rookery_sdk::synced::RowKey<'_> {
                ::rookery_sdk::synced::RowKey::Text(match self { #(Self::#variants => #values),* })
            }
        }
    })
}
