//! Serves the routes for game releases and for modders on the client listener (`releases.public`, `mods.public`).
//!
//! Invariant: a request is handled, and its body read, only over TLS and with a token of the route's own class. Neither `ops.token` nor a
//! request from this machine is accepted here, and a token of another class is treated like an unknown one.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::Router;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::request::Parts;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use rookery_auth::{Rates, rate_limit_key};
use rookery_base::metrics::{Metrics, OpsRefusal, RateClass};
use rookery_config::Config;
use rookery_gateway::http::Encrypted;

use super::access::{Access, Caller, Denial, bearer, denial_of};
use super::api::Class;
use super::guard::Guard;
use super::operations::Operations;
use super::{mods, releases};
use crate::tokens::{NoHolder, Tokens};

const NEEDS_TLS: &str = "the public port takes deploys only over TLS: use https, and behind a proxy name it in \
                         listen.trusted_proxies and have it send X-Forwarded-Proto";

struct PublicAccess {
    guard: Arc<Guard>,
    tokens: Arc<Tokens>,
    /// The token class that these routes require: `release` or `mod`.
    class: Class,
    /// Rate-limits requests with unknown tokens, by address. Valid ones are exempt, so nobody at a developer's address can lock them out.
    guesses: Rates<IpAddr>,
}

/// The routes for the client listener. There are none unless `releases.public` or `mods.public` is set.
pub fn routes<O: Operations>(operations: &Arc<O>, metrics: &Arc<Metrics>, config: &Config) -> Router {
    let Some(tokens) = operations.tokens() else {
        return Router::new();
    };
    let access = Access::new(None, &[], Some(Arc::clone(tokens)));
    let guard = Arc::new(Guard::new(access, operations.audit().cloned(), Arc::clone(metrics)));
    let served = [
        config.releases.public.then(|| (Class::Release, releases::api())),
        config.mods.public.then(|| (Class::Mod, mods::own::api())),
    ];
    let of_class = |(class, api)| {
        let access = PublicAccess {
            guard: Arc::clone(&guard),
            tokens: Arc::clone(tokens),
            class,
            guesses: Rates::new(
                config.limits.accounts,
                "limits.accounts",
                metrics.rate_limited(RateClass::Accounts),
            ),
        };
        let (_, routes) = guard.routers(api);
        routes
            .route_layer(from_fn_with_state(Arc::new(access), identify))
            .with_state(Arc::clone(operations))
    };
    served
        .into_iter()
        .flatten()
        .map(of_class)
        .fold(Router::new(), Router::merge)
}

async fn identify(
    State(access): State<Arc<PublicAccess>>,
    ConnectInfo(client): ConnectInfo<SocketAddr>,
    request: Request,
    next: Next,
) -> Response {
    let (head, body) = request.into_parts();
    match access.caller(&head, client.ip()).await {
        Ok(caller) => access.guard.pass(caller, Request::from_parts(head, body), next).await,
        Err(denial) => access.guard.deny(denial),
    }
}

impl PublicAccess {
    async fn caller(&self, head: &Parts, client: IpAddr) -> Result<Caller, Denial> {
        if head.extensions.get::<Encrypted>().is_none() {
            return Err(Denial::new(OpsRefusal::Origin, NEEDS_TLS));
        }
        let (class, is_for_mods) = (self.class, self.class == Class::Mod);
        let unknown = || {
            let message = format!(
                "the public port needs a valid token of the class {class}: `rookery operator add NAME --class {class}`"
            );
            Denial::new(OpsRefusal::Token, message)
        };
        let token = bearer(&head.headers).ok_or_else(unknown)?;
        let is_known = if is_for_mods {
            self.tokens.has_mod_token(token)
        } else {
            self.tokens.has_release_token(token)
        };
        if !is_known {
            let guessed = self.guesses.admit(&rate_limit_key(client));
            guessed.map_err(|refusal| Denial(OpsRefusal::Token, refusal))?;
        }
        let holder = match is_for_mods {
            true => self.tokens.modder_of(token).await,
            false => self.tokens.release_holder(token).await,
        };
        match holder {
            Ok(holder) => Ok(Caller::Named(holder)),
            Err(NoHolder::Unknown) => Err(unknown()),
            Err(why @ (NoHolder::Expired | NoHolder::Unchecked)) => Err(denial_of(why)),
        }
    }
}
