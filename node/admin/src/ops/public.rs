//! The routes of releases on the client listener (`releases.public`).
//!
//! Invariant: a request gets further, and has its body read, only over TLS and with a token of the class `release`. Neither `ops.token`
//! nor being on this machine counts here, and a token of another class looks like an unknown one.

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
use super::api::Author;
use super::guard::Guard;
use super::operations::Operations;
use super::releases;
use crate::tokens::{NoHolder, Tokens};

const NEEDS_TLS: &str = "the public port takes deploys only over TLS: use https, and behind a proxy name it in \
                         listen.trusted_proxies and have it send X-Forwarded-Proto";
const NEEDS_TOKEN: &str =
    "the public port needs a valid token of the class release: `rookery operator add NAME --class release`";

struct PublicAccess {
    guard: Arc<Guard>,
    tokens: Arc<Tokens>,
    /// Counts unknown tokens alone, so that nobody who shares an author's address can lock them out.
    guesses: Rates<IpAddr>,
}

/// The routes for the client listener. There are none unless `releases.public` is set.
pub fn routes<O: Operations>(operations: &Arc<O>, metrics: &Arc<Metrics>, config: &Config) -> Router {
    let Some(tokens) = operations.tokens().filter(|_| config.releases.public) else {
        return Router::new();
    };
    let guard = Arc::new(Guard {
        access: Access::new(None, Some(Arc::clone(tokens))),
        audit: operations.audit().cloned(),
        metrics: Arc::clone(metrics),
    });
    let (_, routes) = guard.routers(releases::api());
    let limited = metrics.rate_limited(RateClass::Accounts);
    let access = PublicAccess {
        guard,
        tokens: Arc::clone(tokens),
        guesses: Rates::new(config.limits.accounts, "limits.accounts", limited),
    };
    routes
        .route_layer(from_fn_with_state(Arc::new(access), identify))
        .with_state(Arc::clone(operations))
}

async fn identify(
    State(access): State<Arc<PublicAccess>>,
    ConnectInfo(client): ConnectInfo<SocketAddr>,
    request: Request,
    next: Next,
) -> Response {
    let (mut head, body) = request.into_parts();
    match access.caller(&head, client.ip()).await {
        Ok(caller) => {
            head.extensions.insert(Author(caller.name()));
            head.extensions.insert(caller);
            next.run(Request::from_parts(head, body)).await
        }
        Err(denial) => access.guard.deny(denial),
    }
}

impl PublicAccess {
    async fn caller(&self, head: &Parts, client: IpAddr) -> Result<Caller, Denial> {
        if head.extensions.get::<Encrypted>().is_none() {
            return Err(Denial::new(OpsRefusal::Origin, NEEDS_TLS));
        }
        let unknown = || Denial::new(OpsRefusal::Token, NEEDS_TOKEN);
        let token = bearer(&head.headers).ok_or_else(unknown)?;
        if !self.tokens.has_release_token(token) {
            let guessed = self.guesses.admit(&rate_limit_key(client));
            guessed.map_err(|refusal| Denial(OpsRefusal::Token, refusal))?;
        }
        match self.tokens.release_holder(token).await {
            Ok(holder) => Ok(Caller::Named(holder)),
            Err(NoHolder::Unknown) => Err(unknown()),
            Err(why @ (NoHolder::Expired | NoHolder::Unchecked)) => Err(denial_of(why)),
        }
    }
}
