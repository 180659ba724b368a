//! `#[derive(Synced)]` and `#[derive(Input)]`, which `rookery_sdk` re-exports and documents. They only list a type's fields and their
//! attributes. The SDK checks that they fit, because a macro sees the names of types and not the types.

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

/// Makes an enum the inputs of a match, or a struct or an enum part of them.
#[proc_macro_derive(Input, attributes(input))]
pub fn input(input: proc_macro::TokenStream) -> proc_macro::TokenStream {
    let derived = syn::parse2(input.into()).and_then(|input| input::derive(&input));
    derived.unwrap_or_else(Error::into_compile_error).into()
}
