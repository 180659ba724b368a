//! Public reads: `GET /v1/reads/NAME` on the client listener answers with the result of the function that the game's settings name.
//!
//! Anybody may ask, so each address is rate-limited, answers are cached, and identical requests share one run. All runs together get one
//! player's quota, so they cannot crowd out players. `functions.rs` ensures that a run changes nothing.

mod cache;

use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{ConnectInfo, Path, Request, State};
use axum::http::header::{AGE, CACHE_CONTROL, CONTENT_TYPE, ORIGIN, RETRY_AFTER, VARY, X_CONTENT_TYPE_OPTIONS};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use bytes::Bytes;
use parking_lot::Mutex;
use rookery_auth::{Rates, rate_limit_key};
use rookery_base::metrics::{RateClass, ReadOutcome};
use rookery_config::GameSettings;
use rookery_protocol::client::JsonText;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::{Digest, PlayerId};
use rookery_rules::requests::json_of;
use tokio::sync::watch;

use self::cache::{Answer, Cache, Key};
use crate::{Backend, Call, CallError, Caller};

/// The longest query, as it is in the URL.
const QUERY_BYTES_MAX: usize = 2_048;

/// The cache size of one public read. It holds 31 of the longest answers, or 25,000 short ones.
const CACHE_BYTES_MAX: u64 = 8 << 20;

/// How long a module that was not found is not looked for again.
const MISSING_FOR_MS: u64 = 500;

/// The pseudo-player whose quota all public reads use. No account has this id.
const PUBLIC: PlayerId = PlayerId::from_u128(0);

type Failure = (StatusCode, Refusal);
type Outcome = Result<Answer, Failure>;

struct Routes {
    backend: Arc<Backend>,
    reads: Mutex<Reads>,
    rates: Rates<IpAddr>,
}

/// The state of each public read that has been requested, and the game settings that it belongs to.
#[derive(Default)]
struct Reads {
    settings: Arc<GameSettings>,
    by_name: BTreeMap<String, Arc<Read>>,
}

struct Read {
    backend: Arc<Backend>,
    module: String,
    function: String,
    cache_for: Duration,
    /// Until when the module counts as missing, and why. The lock lets one request at a time ask the store for the module.
    missing: tokio::sync::Mutex<Option<(u64, Failure)>>,
    answers: Mutex<Answers>,
}

struct Answers {
    cache: Cache,
    /// The running function calls, which identical requests share. Each counts against `limits.requests_per_player` of [`PUBLIC`].
    running: HashMap<Key, watch::Receiver<Option<Outcome>>>,
}

/// The route, which the client listener merges into its own.
pub fn routes(backend: &Arc<Backend>) -> Router {
    let (config, refused) = (
        backend.context.config(),
        backend.context.metrics().rate_limited(RateClass::Reads),
    );
    let routes = Routes {
        backend: Arc::clone(backend),
        reads: Mutex::default(),
        rates: Rates::new(config.limits.reads, "limits.reads", refused),
    };
    let wrong_method = async || {
        let message = "only GET and HEAD are served here";
        refuse(failure(StatusCode::METHOD_NOT_ALLOWED, ErrorCode::BadMessage, message))
    };
    Router::new()
        .route("/v1/reads/{name}", get(serve).fallback(wrong_method))
        .with_state(Arc::new(routes))
}

async fn serve(State(routes): State<Arc<Routes>>, Path(name): Path<String>, request: Request) -> Response {
    let (request, _) = request.into_parts();
    let address = request.extensions.get::<ConnectInfo<SocketAddr>>();
    let address = address.map_or(Ipv4Addr::UNSPECIFIED.into(), |address| address.ip());
    if let Err(refusal) = routes.rates.admit(&rate_limit_key(address)) {
        return refuse((StatusCode::TOO_MANY_REQUESTS, refusal));
    }
    let answered = routes.read(&name, request.uri.query().unwrap_or_default()).await;
    routes.backend.context.metrics().public_read(match &answered {
        Ok((_, outcome)) => *outcome,
        Err((_, refusal)) if refusal.code == ErrorCode::FunctionRefused => ReadOutcome::Refused,
        Err((status, _)) if status.is_client_error() => ReadOutcome::Invalid,
        Err(_) => ReadOutcome::Failed,
    });
    let mut response = answered.map_or_else(refuse, |(response, _)| response);
    // The listener says so only to a request with an origin. A cache must not give a page the answer that lacks its permission.
    if !request.headers.contains_key(ORIGIN) {
        response.headers_mut().insert(VARY, HeaderValue::from_static("origin"));
    }
    response
}

impl Routes {
    /// Finds the public read with this name in the current game settings. It keeps its cache as long as its own settings stay the same.
    fn find(&self, name: &str) -> Option<Arc<Read>> {
        let Reads { settings, by_name } = &mut *self.reads.lock();
        let current = self.backend.context.game_settings();
        if !Arc::ptr_eq(settings, &current) {
            by_name.retain(|name, _| settings.reads.get(name) == current.reads.get(name));
            *settings = current;
        }
        if let Some(read) = by_name.get(name) {
            return Some(Arc::clone(read));
        }
        let rules = settings.reads.get(name)?;
        let read = Arc::new(Read {
            backend: Arc::clone(&self.backend),
            module: rules.module.clone()?,
            function: rules.function.as_deref().unwrap_or(name).to_owned(),
            cache_for: rules.cache,
            missing: tokio::sync::Mutex::default(),
            answers: Mutex::new(Answers {
                cache: Cache::new(rules.cache.as_millis() as u64, CACHE_BYTES_MAX),
                running: HashMap::new(),
            }),
        });
        by_name.insert(name.to_owned(), Arc::clone(&read));
        Some(read)
    }

    async fn read(&self, name: &str, query: &str) -> Result<(Response, ReadOutcome), Failure> {
        let unknown = || {
            failure(
                StatusCode::NOT_FOUND,
                ErrorCode::UnknownType,
                "there is no read of this name",
            )
        };
        let read = match self.find(name) {
            Some(read) => read,
            None if self.backend.context.catch_up_game_settings().await => self.find(name).ok_or_else(unknown)?,
            None => return Err(busy()),
        };
        if query.len() > QUERY_BYTES_MAX {
            let message = format!("the query has more than {QUERY_BYTES_MAX} bytes");
            return Err(failure(StatusCode::URI_TOO_LONG, ErrorCode::TooLarge, message));
        }
        // In the order of their names, so that equal queries have one key.
        let fields: BTreeMap<_, _> = url::form_urlencoded::parse(query.as_bytes()).collect();
        let key = (read.version().await?, json_of(&fields).into());
        let (answer, outcome) = read.answer(key).await?;
        Ok((read.response(answer), outcome))
    }
}

impl Read {
    /// The version of the module that this node calls.
    async fn version(&self) -> Result<Digest, Failure> {
        let (mut missing, context) = (self.missing.lock().await, &self.backend.context);
        if let Some((_, why)) = missing.as_ref().filter(|(until_ms, _)| context.now_ms() < *until_ms) {
            return Err(why.clone());
        }
        let published = self.backend.matches.modules().resolve(&self.module).await;
        published.map(|published| published.row.digest).map_err(|refusal| {
            let why = self.failure_of(match refusal.code {
                ErrorCode::Unavailable => CallError::Unavailable(refusal),
                _ => CallError::NotFound(refusal),
            });
            *missing = Some((context.now_ms() + MISSING_FOR_MS, why.clone()));
            why
        })
    }

    async fn answer(self: &Arc<Self>, key: Key) -> Result<(Answer, ReadOutcome), Failure> {
        let (mut run, outcome) = {
            let mut answers = self.answers.lock();
            if let Some(answer) = answers.cache.get(self.backend.context.now_ms(), &key) {
                return Ok((answer, ReadOutcome::Cached));
            }
            match answers.running.get(&key) {
                Some(run) => (run.clone(), ReadOutcome::Cached),
                None => {
                    let run = self.begin_run(key.clone())?;
                    answers.running.insert(key, run.clone());
                    (run, ReadOutcome::Ran)
                }
            }
        };
        let ended = run.wait_for(Option::is_some).await.ok().and_then(|ended| ended.clone());
        Ok((ended.ok_or_else(busy)??, outcome))
    }

    /// Starts the function in a task of its own, so that it continues for other waiting requests if the first requester disconnects.
    fn begin_run(self: &Arc<Self>, key: Key) -> Result<watch::Receiver<Option<Outcome>>, Failure> {
        let payer = self.backend.context.shares().of(PUBLIC).request().map_err(|_| busy())?;
        let (this, (end, ended)) = (Arc::clone(self), watch::channel(None));
        self.backend.context.spawn(async move {
            let call = this.backend.call(Call {
                module: this.module.clone(),
                function: this.function.clone(),
                caller: Caller::Read,
                data: JsonText::new(&key.1),
                key: None,
                is_fresh: true,
            });
            let called = payer.run(call).await.map_err(|error| this.failure_of(error));
            let outcome = called.map(|json| Answer {
                // A copy has no spare capacity, which the cache would not count.
                json: Bytes::copy_from_slice(&json),
                at_ms: this.backend.context.now_ms(),
            });
            let mut answers = this.answers.lock();
            answers.running.remove(&key);
            if let Ok(answer) = &outcome {
                answers.cache.put(key, answer.clone());
            }
            end.send_replace(Some(outcome));
        });
        Ok(ended)
    }

    /// Converts a call's error to the public HTTP response. It reveals a refusal's reason, and nothing else about the module or node.
    fn failure_of(&self, error: CallError) -> Failure {
        match error {
            CallError::Refused(_) => (StatusCode::BAD_REQUEST, error.refusal()),
            CallError::Failed(_) => (StatusCode::INTERNAL_SERVER_ERROR, error.refusal()),
            CallError::Unavailable(_) => busy(),
            CallError::NotFound(refusal) | CallError::Invalid(refusal) => {
                let (module, function) = (&self.module, &self.function);
                tracing::warn!(module, function, %refusal, "a public read has no function");
                let message = "the function of this read is not published; the node's log says more";
                failure(StatusCode::SERVICE_UNAVAILABLE, ErrorCode::Unavailable, message)
            }
        }
    }

    fn response(&self, Answer { json, at_ms }: Answer) -> Response {
        let age_s = self.backend.context.now_ms().saturating_sub(at_ms) / 1_000;
        let caching = match self.cache_for.as_secs() {
            0 => "no-store".to_owned(),
            seconds => format!("public, max-age={seconds}"),
        };
        let kind = [(CONTENT_TYPE, "application/json"), (X_CONTENT_TYPE_OPTIONS, "nosniff")];
        (kind, [(CACHE_CONTROL, caching), (AGE, age_s.to_string())], json).into_response()
    }
}

fn busy() -> Failure {
    let message = "the read cannot be answered now, try again";
    failure(StatusCode::SERVICE_UNAVAILABLE, ErrorCode::Unavailable, message)
}

fn failure(status: StatusCode, code: ErrorCode, message: impl Into<String>) -> Failure {
    (status, Refusal::new(code, message))
}

fn refuse((status, refusal): Failure) -> Response {
    let retry_ms = refusal.details.get("retry_ms").and_then(serde_json::Value::as_u64);
    let retry = retry_ms.map(|retry_ms| [(RETRY_AFTER, retry_ms.div_ceil(1_000))]);
    (
        status,
        [(CACHE_CONTROL, "no-store")],
        retry,
        Json(refusal.for_clients()),
    )
        .into_response()
}
