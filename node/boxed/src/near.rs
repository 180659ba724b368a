//! Expands the marker `#[near]` on a method of the store. A node with high latency to the database has such a method run by a node with
//! lower latency.
//!
//! The method gets a prologue that sends its arguments to that node, and a companion `<name>_served` that receives them there. Both use
//! `crate::relay` of `rookery-store`.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use syn::{FnArg, ImplItemFn, Type, parse_quote};

/// Rewrites a method marked `#[near]`, and returns its companion `<name>_served`, which runs it for another node. `None` if unmarked.
pub(crate) fn expand(method: &mut ImplItemFn) -> Option<TokenStream> {
    let marker = method.attrs.iter().position(|it| it.path().is_ident("near"))?;
    method.attrs.remove(marker);
    let (mut names, mut patterns, mut types, mut passed) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for (position, input) in method.sig.inputs.iter_mut().enumerate() {
        let FnArg::Typed(typed) = input.clone() else { continue };
        let name = crate::plain_name((position, input));
        let (decoded, borrow) = decoded(&typed.ty);
        passed.push(quote!(#borrow #name));
        types.push(decoded);
        patterns.push(typed.pat);
        names.push(name);
    }
    let (ident, statements) = (&method.sig.ident, &method.block.stmts);
    let (operation, served) = (ident.to_string(), format_ident!("{ident}_served"));
    method.block = parse_quote!({
        if let Some(asking) = self.hand_over(#operation, &(#(&#names,)*))
            && let Some(answer) = asking.await?
        {
            return crate::relay::decode(&answer)?;
        }
        let (#(#patterns,)*) = (#(#names,)*);
        #(#statements)*
    });
    Some(quote! {
        pub(crate) fn #served<'a>(&'a self, arguments: &'a [u8]) -> crate::relay::Serving<'a> {
            Box::pin(async move {
                let (#(#names,)*): (#(#types,)*) = crate::relay::decode(arguments).ok()?;
                Some(rookery_protocol::peer::encode(&self.#ident(#(#passed),*).await))
            })
        }
    })
}

/// The type as which an argument is decoded, and `&` if the method borrows it.
fn decoded(of: &Type) -> (TokenStream, TokenStream) {
    let Type::Reference(reference) = of else {
        return (quote!(#of), quote!());
    };
    match &*reference.elem {
        Type::Path(named) if named.path.is_ident("str") => (quote!(#of), quote!()),
        Type::Slice(syn::TypeSlice { elem, .. }) => (quote!(Vec<#elem>), quote!(&)),
        other => (quote!(#other), quote!(&)),
    }
}
