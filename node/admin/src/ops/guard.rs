//! Makes the router from the table of routes. Every request passes the check of its token, then that of its route, then the audit log.

use std::sync::Arc;

use axum::body::{Body, Bytes, to_bytes};
use axum::extract::{DefaultBodyLimit, FromRequest, Request, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::{Method, StatusCode};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Router};
use rookery_auth::{Rates, reset_code};
use rookery_base::metrics::{Metrics, RateClass};
use rookery_config::Rate;
use rookery_protocol::ErrorCode;
use rookery_protocol::error::Refusal;
use rookery_store::AuditRow;

use super::access::{Access, Caller, Denial};
use super::api::{Api, Author, Class, Content, HungUp, Need, Route};
use super::entry::{self, Description};
use super::failure::{Failure, method_not_allowed};
use crate::audit::Audit;

/// The placeholder for route and path in the audit entry of a request that matches no route. The real path could contain anything.
const NO_ROUTE: &str = "(none)";

/// The checks and records that all routes share.
pub(super) struct Guard {
    access: Access,
    audit: Option<Arc<Audit>>,
    metrics: Arc<Metrics>,
    /// Rate-limits each modder's read requests, which query all nodes. `modder_changes` limits their writes, which fill the audit log.
    modder_reads: Rates<Arc<str>>,
    modder_changes: Rates<Arc<str>>,
}

/// A route together with the guard that checks and audits its requests.
struct Guarded {
    guard: Arc<Guard>,
    route: Route,
    description: Description,
}

impl Guard {
    pub(super) fn new(access: Access, audit: Option<Arc<Audit>>, metrics: Arc<Metrics>) -> Self {
        let rates = |per_second, what| {
            Rates::new(
                Rate { per_second, burst: 200 },
                what,
                metrics.rate_limited(RateClass::Accounts),
            )
        };
        Self {
            access,
            audit,
            modder_reads: rates(10, "a modder's reads"),
            modder_changes: rates(1, "a modder's changes"),
            metrics,
        }
    }

    /// Passes a request to the next handler as coming from `caller`. Refuses it if the caller is a modder over their rate limit.
    pub(super) async fn pass(&self, caller: Caller, mut request: Request, next: Next) -> Response {
        let rates = if request.method().is_safe() {
            &self.modder_reads
        } else {
            &self.modder_changes
        };
        if let Some(Err(refusal)) = caller.modder().map(|modder| rates.admit(modder)) {
            return Failure(refusal).into_response();
        }
        request.extensions_mut().insert(Author(caller.name()));
        request.extensions_mut().insert(caller);
        next.run(request).await
    }

    /// Builds the router from the table of routes, with authentication. A caller without a valid token does not learn which paths exist.
    pub(super) fn protect<O: Send + Sync + 'static>(self, api: Api<O>) -> Router<Arc<O>> {
        let guard = Arc::new(self);
        let (open, closed) = guard.routers(api);
        let (without_path, without_method) = (Arc::clone(&guard), Arc::clone(&guard));
        let closed = closed
            .fallback(move |Extension(caller): Extension<Caller>, method: Method| async move {
                let refusal = Refusal::new(ErrorCode::UnknownType, "there is nothing at this path");
                without_path
                    .stray(&caller, &method, Failure(refusal).into_response())
                    .await
            })
            .method_not_allowed_fallback(move |Extension(caller): Extension<Caller>, method: Method| async move {
                without_method.stray(&caller, &method, method_not_allowed().await).await
            })
            .layer(from_fn_with_state(guard, identify));
        open.merge(closed)
    }

    /// Returns the routers of the routes without and with a token. The latter needs an outer layer to supply [`Caller`] and [`Author`].
    pub(super) fn routers<O: Send + Sync + 'static>(self: &Arc<Self>, api: Api<O>) -> (Router<Arc<O>>, Router<Arc<O>>) {
        let (mut open, mut closed) = (Router::new(), Router::new());
        for (route, handler) in api.routes {
            if route.need == Need::Nothing {
                open = open.route(route.path, handler);
                continue;
            }
            let (paths, limit) = (route.paths(), DefaultBodyLimit::max(route.body_bytes_max));
            let guarded = Arc::new(Guarded {
                guard: Arc::clone(self),
                description: Description::of(&route),
                route,
            });
            let handler = handler
                .route_layer(from_fn_with_state(guarded, admit))
                .route_layer(limit);
            for path in paths {
                closed = closed.route(&path, handler.clone());
            }
        }
        (open, closed)
    }

    pub(super) fn deny(&self, Denial(reason, refusal): Denial) -> Response {
        self.metrics.ops_refused(reason);
        Failure(refusal).into_response()
    }

    /// Writes an audit entry for a request that matches no route, unless its method is read-only.
    async fn stray(&self, caller: &Caller, method: &Method, response: Response) -> Response {
        if let Some(audit) = self.audit.as_ref().filter(|_| !method.is_safe()) {
            let row = AuditRow {
                operator: caller.name().to_string(),
                method: format!("{:.16}", method.as_str()),
                route: NO_ROUTE.into(),
                path: NO_ROUTE.into(),
                status: Some(response.status().as_u16()),
                ..audit.new_entry()
            };
            audit.write(&row).await;
        }
        response
    }
}

async fn identify(State(guard): State<Arc<Guard>>, request: Request, next: Next) -> Response {
    let (head, body) = request.into_parts();
    match guard.access.identify(&head).await {
        Ok(caller) => guard.pass(caller, Request::from_parts(head, body), next).await,
        Err(denial) => guard.deny(denial),
    }
}

async fn admit(
    State(guarded): State<Arc<Guarded>>,
    Extension(caller): Extension<Caller>,
    request: Request,
    next: Next,
) -> Response {
    let Guarded {
        guard,
        route,
        description,
    } = &*guarded;
    let admitted = guard.access.admit(&caller, route, request.headers());
    let mut refused = admitted.err().map(|denial| guard.deny(denial));
    let Some(audit) = guard.audit.clone().filter(|_| route.is_audited()) else {
        return match refused {
            Some(response) => response,
            None if route.need == Class::View.into() => without_reset_codes(next.run(request).await).await,
            None => next.run(request).await,
        };
    };

    let (mut head, mut body) = request.into_parts();
    let mut json = Bytes::new();
    if let Some(Content::Json(_)) = route.body {
        match Bytes::from_request(Request::from_parts(head.clone(), body), &()).await {
            Ok(bytes) => json = bytes,
            Err(rejection) => refused = refused.or(Some(Failure::from(rejection).into_response())),
        }
        body = json.clone().into();
    }
    // Handlers also take the fields of a body as an array, in which the entry would find no player.
    if caller != Caller::Root && description.hides_fields(&json) {
        let refusal = Refusal::new(ErrorCode::BadMessage, "the body must be a JSON object");
        refused = refused.or(Some(Failure(refusal).into_response()));
    }
    let mut row = AuditRow {
        operator: caller.name().to_string(),
        ..audit.new_entry()
    };
    description.fill(&mut row, route, &head.uri, &json);
    if let Some(response) = refused {
        row.status = Some(response.status().as_u16());
        audit.write(&row).await;
        return response;
    }

    let hung_up = HungUp::default();
    let _connected = hung_up.0.clone().drop_guard();
    head.extensions.insert(hung_up);
    // A task of its own, so that a caller who hangs up stops neither the action nor its entry. The handler's timeouts end it.
    let noted = route.noted_of_answer;
    let carried_out = tokio::spawn(async move {
        audit.write(&row).await;
        let mut response = next.run(Request::from_parts(head, body)).await;
        if response.status() == StatusCode::OK && !noted.is_empty() {
            let answer = to_bytes(std::mem::take(response.body_mut()), usize::MAX).await;
            let answer = answer.expect("a JSON answer is in memory");
            entry::add_answer(&mut row, noted, &answer);
            *response.body_mut() = Body::from(answer);
        }
        row.status = Some(response.status().as_u16());
        audit.write(&row).await;
        response
    });
    carried_out.await.unwrap_or_else(|_| {
        Failure(Refusal::new(
            ErrorCode::Internal,
            "the request has failed; the node's log says why",
        ))
        .into_response()
    })
}

/// Masks password reset codes in a JSON response. A game may have put one into a webhook, job, value or log, and it opens an account.
async fn without_reset_codes(response: Response) -> Response {
    let kind = response.headers().get(CONTENT_TYPE);
    if !kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/json")) {
        return response;
    }
    let (head, body) = response.into_parts();
    match to_bytes(body, usize::MAX).await {
        Ok(json) => Response::from_parts(head, reset_code::masked(&json).map_or_else(|| json.into(), Body::from)),
        Err(_) => Failure(Refusal::new(ErrorCode::Unavailable, "the answer was cut off")).into_response(),
    }
}
