//! Finds public async functions whose bodies would be compiled in every crate that awaits them.

use quote::ToTokens;
use syn::{Attribute, ImplItem, Item, Signature, Visibility};

/// The public async functions of a file that could be `#[boxed]`, and are not.
pub(crate) fn unboxed(text: &str) -> Vec<String> {
    let is_boxed = |attributes: &[Attribute]| attributes.iter().any(|it| it.path().is_ident("boxed"));
    let mut names = Vec::new();
    let mut check = |visibility: &Visibility, signature: &Signature| {
        let has_impl_trait = signature.inputs.to_token_stream().to_string().contains("impl ");
        let is_generic = has_impl_trait || signature.generics.type_params().next().is_some();
        if matches!(visibility, Visibility::Public(_)) && signature.asyncness.is_some() && !is_generic {
            names.push(signature.ident.to_string());
        }
    };
    for item in syn::parse_file(text).unwrap().items {
        match item {
            Item::Fn(function) if !is_boxed(&function.attrs) => check(&function.vis, &function.sig),
            Item::Impl(block) if !is_boxed(&block.attrs) && block.generics.params.is_empty() => {
                for item in &block.items {
                    if let ImplItem::Fn(method) = item {
                        check(&method.vis, &method.sig);
                    }
                }
            }
            _ => {}
        }
    }
    names
}

#[test]
fn only_what_can_be_boxed_is_found() {
    let text = "
        pub async fn free() {}
        async fn private() {}
        pub async fn generic(work: impl Future) {}
        impl A { pub async fn method(&self) {} pub fn plain() {} }
        #[boxed]
        impl B { pub async fn done(&self) {} }
    ";
    assert_eq!(unboxed(text), ["free", "method"]);
}
