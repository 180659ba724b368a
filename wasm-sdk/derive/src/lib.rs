//! `#[derive(Synced)]` and `#[derive(Input)]`, which `rookery_sdk` re-exports and documents. They only list a type's fields and their
//! attributes. The SDK checks that the attributes suit the fields, because a macro sees only the names of types.

mod attributes;
mod input;
mod names;
mod synced;

use syn::Error;

/// Makes a struct, or an enum without data, part of a match's synced state.
#[proc_macro_derive(Synced, attributes(sync))]
pub fn synced(input: proc_macro::TokenStream) -> proc_macro::TokenStream {
    let derived = syn::parse2(input.into()).and_then(synced::derive);
    derived.unwrap_or_else(Error::into_compile_error).into()
}

/// Derives the input schema for a match's enum of inputs, or for a struct or enum used inside one.
#[proc_macro_derive(Input, attributes(input))]
pub fn input(input: proc_macro::TokenStream) -> proc_macro::TokenStream {
    let derived = syn::parse2(input.into()).and_then(|input| input::derive(&input));
    derived.unwrap_or_else(Error::into_compile_error).into()
}
