//! The attribute [`macro@boxed`], which makes the compiler generate the code of an async function once.
//!
//! The body of an `async fn` is compiled like generic code: again in every crate that awaits it, with all that it awaits in turn.
//! `Box::pin` at the call does not help, since it keeps the concrete type. A plain function that returns a `dyn Future` does.

mod near;

use proc_macro2::{Span, TokenStream};
use quote::{ToTokens, format_ident, quote};
use syn::visit_mut::{self, VisitMut};
use syn::{
    Attribute, Block, FnArg, ImplItem, Item, Lifetime, Pat, ReceiverKind, ReturnType, Signature, Type, Visibility,
    parse_macro_input, parse_quote,
};

/// Compiles the body of an `async fn` in its own crate only. On an `impl` block it does so for each `pub async fn` that is not generic.
///
/// The function keeps its signature and its behaviour. Each call costs an allocation, so this is not for the path of a message. The
/// future must be `Send`. It also expands the marker `#[near]` (`near.rs`).
#[proc_macro_attribute]
pub fn boxed(_: proc_macro::TokenStream, item: proc_macro::TokenStream) -> proc_macro::TokenStream {
    match parse_macro_input!(item as Item) {
        Item::Fn(it) if is_boxable(&it.sig) => split(quote!(), &it.attrs, &it.vis, &it.sig, &it.block).into(),
        Item::Impl(mut block) => {
            let twins = Vec::from_iter(block.items.iter_mut().filter_map(|item| match item {
                ImplItem::Fn(it) => near::expand(it).map(ImplItem::Verbatim),
                _ => None,
            }));
            block.items.extend(twins);
            for item in &mut block.items {
                if let ImplItem::Fn(it) = item
                    && matches!(it.vis, Visibility::Public(_))
                    && is_boxable(&it.sig)
                {
                    *item = ImplItem::Verbatim(split(quote!(Self::), &it.attrs, &it.vis, &it.sig, &it.block));
                }
            }
            block.into_token_stream().into()
        }
        other => {
            let message = "`boxed` is for an `async fn` that is not generic, or for an `impl` block";
            syn::Error::new_spanned(other, message).into_compile_error().into()
        }
    }
}

fn is_boxable(signature: &Signature) -> bool {
    let mut arguments = Arguments::default();
    for input in &mut signature.inputs.clone() {
        arguments.visit_fn_arg_mut(input);
    }
    let is_generic = arguments.has_impl_trait || signature.generics.type_params().next().is_some();
    signature.asyncness.is_some() && !is_generic
}

/// Expands an async function into three: an outer async one awaits a plain one, which boxes the future of a third with the original body.
fn split(
    scope: TokenStream,
    attributes: &[Attribute],
    visibility: &Visibility,
    signature: &Signature,
    block: &Block,
) -> TokenStream {
    let (docs, others): (Vec<_>, Vec<_>) = attributes.iter().partition(|it| it.path().is_ident("doc"));
    let mut body = signature.clone();
    body.ident = format_ident!("{}_body", signature.ident);

    let mut outer = signature.clone();
    let names: Vec<TokenStream> = outer.inputs.iter_mut().enumerate().map(plain_name).collect();

    let mut plain = outer.clone();
    plain.ident = format_ident!("{}_boxed", signature.ident);
    plain.asyncness = None;
    // A result that borrows must keep the whole lifetime of its argument.
    let mut result = Arguments::default();
    result.visit_return_type_mut(&mut signature.output.clone());
    let mut arguments = Arguments {
        references_share: result.lifetimes.is_empty(),
        ..Arguments::default()
    };
    for input in &mut plain.inputs {
        arguments.visit_fn_arg_mut(input);
    }
    let declared = signature.generics.lifetimes().map(|declared| &declared.lifetime);
    let lifetimes = declared.chain(&arguments.lifetimes);
    plain.generics = parse_quote!(<'future, #(#lifetimes: 'future),*>);
    let output = match &signature.output {
        ReturnType::Default => quote!(()),
        ReturnType::Type(_, output) => quote!(#output),
    };
    plain.output = parse_quote!(-> ::std::pin::Pin<Box<dyn ::std::future::Future<Output = #output> + Send + 'future>>);

    let (plain_name, body_name) = (&plain.ident, &body.ident);
    quote! {
        #(#docs)* #(#others)*
        #visibility #outer { #scope #plain_name(#(#names),*).await }
        #(#others)*
        #[inline(never)]
        #[allow(clippy::type_complexity, mismatched_lifetime_syntaxes)]
        #plain { Box::pin(#scope #body_name(#(#names),*)) }
        #(#others)*
        #body #block
    }
}

/// Replaces the pattern of an argument by a name without `mut`, and returns that name.
fn plain_name((position, input): (usize, &mut FnArg)) -> TokenStream {
    match input {
        FnArg::Receiver(receiver) => {
            receiver.mutability = None;
            receiver.self_token.into_token_stream()
        }
        FnArg::Typed(typed) => {
            let name = match &*typed.pat {
                Pat::Ident(named) => named.ident.clone(),
                _ => format_ident!("argument_{position}"),
            };
            *typed.pat = parse_quote!(#name);
            name.into_token_stream()
        }
    }
}

/// Gives the elided lifetimes of arguments names, since a boxed future must say what it borrows.
#[derive(Default)]
struct Arguments {
    lifetimes: Vec<Lifetime>,
    /// Whether reference arguments use the future's own lifetime. Separate lifetimes would need bounds, and for each function with bounds
    /// the compiler proves again that all the node's types are `Send`. That takes most of the time of type-checking a layer.
    references_share: bool,
    has_impl_trait: bool,
}

impl Arguments {
    fn of_reference(&mut self) -> Lifetime {
        match self.references_share {
            true => parse_quote!('future),
            false => self.fresh(),
        }
    }

    fn fresh(&mut self) -> Lifetime {
        let lifetime = Lifetime::new(&format!("'elided_{}", self.lifetimes.len()), Span::call_site());
        self.lifetimes.push(lifetime.clone());
        lifetime
    }
}

impl VisitMut for Arguments {
    fn visit_receiver_kind_mut(&mut self, kind: &mut ReceiverKind) {
        if let ReceiverKind::Reference(_, lifetime @ None, _) = kind {
            *lifetime = Some(self.of_reference());
        }
        visit_mut::visit_receiver_kind_mut(self, kind);
    }

    fn visit_type_mut(&mut self, of: &mut Type) {
        match of {
            Type::Reference(reference) if reference.lifetime.is_none() => {
                reference.lifetime = Some(self.of_reference())
            }
            Type::ImplTrait(_) => self.has_impl_trait = true,
            // The lifetimes in `fn(&T)` are its own.
            Type::FnPtr(_) => return,
            _ => {}
        }
        visit_mut::visit_type_mut(self, of);
    }

    fn visit_lifetime_mut(&mut self, lifetime: &mut Lifetime) {
        if lifetime.ident == "_" {
            *lifetime = self.fresh();
        }
    }

    /// Skips `Fn(&T)`, whose lifetimes are its own.
    fn visit_parenthesized_generic_arguments_mut(&mut self, _: &mut syn::ParenthesizedGenericArguments) {}
}
