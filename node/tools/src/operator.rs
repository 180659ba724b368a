//! The client of the operators' HTTP interface that commands use: sends requests with the token, and explains missing
//! responses. It is blocking, as a command does one thing at a time.

mod address;
mod error;
mod json;
mod ssh;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use axum::http::Response;
use clap::Args;
use parking_lot::Mutex;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use rookery_admin::ops::modules::SIGNATURE;
use rookery_admin::ops::view::{UpgradeSleepingRequest, UpgradingSleeping};
use rookery_config::{env_file, text};
use rookery_protocol::error::{ErrorCode, Refusal};
use serde::Serialize;
use serde::de::DeserializeOwned;
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::{Body, RequestBuilder};

use self::address::{Address, DEFAULT_LISTENER};
pub use self::error::{BadUrl, OpsError};
pub use self::json::{inert, pretty};
use self::ssh::Prompts;

pub(crate) const TOKEN_VARIABLE: &str = "ROOKERY_OPS_TOKEN";

/// How long to wait for a node's response. It is long because publishing returns only when the module is compiled, which takes seconds for
/// a large one on a busy machine.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(120);
/// How long an upload may make no progress. On a slow connection, buffers take minutes to drain after the last write.
const STALL_TIMEOUT: Duration = Duration::from_secs(300);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// A node that does not answer a health check within this time is not healthy.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
const PROBE_BYTES_MAX: u64 = 64 << 10;
/// The maximum size of a response. A page of matches is smaller than 1 MiB, so a much larger response does not come from a node.
const ANSWER_BYTES_MAX: u64 = 64 << 20;
/// The maximum size of a downloaded file. It is large because a recording contains a component and compressed memory.
const FILE_BYTES_MAX: u64 = 512 << 20;

/// How long an SSH login without prompts may take.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(10);
/// How long an idle SSH connection is kept open. It outlasts a build, so that the user is asked for a password only once.
const LOGIN_KEPT_FOR: Duration = Duration::from_secs(240);

type Sent = Result<Response<Body>, ureq::Error>;
type Answer = Response<Vec<u8>>;

/// Options of commands that ask a running node.
#[derive(Debug, Clone, Args)]
pub struct OpsOptions {
    /// Any node's operators' listener, or ssh://USER@HOST. Without it ROOKERY_OPS_URL, or else http://127.0.0.1:7702.
    #[arg(long, value_name = "URL")]
    ops: Option<String>,
    /// The operators' token. The variable ROOKERY_OPS_TOKEN keeps it out of the process list.
    #[arg(long)]
    token: Option<String>,
    /// A file that holds the token.
    #[arg(long, value_name = "FILE", conflicts_with = "token")]
    token_file: Option<PathBuf>,
    /// Print the node's answer as JSON.
    #[arg(long)]
    pub json: bool,
}

impl OpsOptions {
    pub fn client(&self) -> anyhow::Result<OpsClient> {
        let token = token(self.token.clone(), self.token_file.as_deref())?;
        Ok(OpsClient::new(&self.ops.clone().unwrap_or_else(default_url), token)?)
    }
}

/// The operators' listener of a command without `--ops`.
fn default_url() -> String {
    let named = std::env::var_os("ROOKERY_OPS_URL").map(|url| env_file::value(&url.to_string_lossy()).to_owned());
    named
        .filter(|url| !url.trim().is_empty())
        .unwrap_or_else(|| format!("http://{DEFAULT_LISTENER}"))
}

/// The operators' token: that of `--token`, of `--token-file` or of the environment.
pub fn token(given: Option<String>, file: Option<&Path>) -> anyhow::Result<Option<String>> {
    let in_file = file.map(|path| {
        let token = text::read(path);
        token.with_context(|| format!("{} (--token-file)", path.display()))
    });
    let variable = || Some(env_file::value(&std::env::var(TOKEN_VARIABLE).ok()?).to_owned());
    let token = given.or(in_file.transpose()?).or_else(variable);
    // `$(cat FILE)` or a file may leave the end of a line in the token.
    let token = token.map(|token| text::secret(&token).to_owned());
    Ok(token.filter(|token| !token.is_empty()))
}

/// Sends requests to one node.
#[derive(Debug, Clone)]
pub struct OpsClient {
    agent: ureq::Agent,
    address: Address,
    token: Option<String>,
    /// A lock that runs requests through SSH one at a time, because a second connection would need a second login.
    turn: Option<Arc<Mutex<()>>>,
}

impl OpsClient {
    pub fn new(url: &str, token: Option<String>) -> Result<Self, BadUrl> {
        let address = Address::parse(url).ok_or_else(|| BadUrl { url: url.into() })?;
        Ok(Self::at(address, token, Prompts::Allowed))
    }

    fn at(address: Address, token: Option<String>, prompts: Prompts) -> Self {
        let config = ureq::Agent::config_builder()
            .http_status_as_error(false)
            .max_redirects(0);
        let agent = match &address.login {
            Some(login) => ssh::agent(
                config.proxy(None).max_idle_age(LOGIN_KEPT_FOR).build(),
                login.clone(),
                prompts,
            ),
            None => {
                let tls = address.url.starts_with("https:").then(system_tls).unwrap_or_default();
                config
                    .tls_config(tls)
                    .timeout_connect(Some(CONNECT_TIMEOUT))
                    .build()
                    .new_agent()
            }
        };
        let turn = address.login.as_ref().map(|_| Arc::default());
        Self {
            agent,
            address,
            token,
            turn,
        }
    }

    /// Returns a second client whose requests can run in parallel with this one's. `None` over SSH if another login might prompt the user.
    pub(crate) fn second(&self) -> Option<Self> {
        let Some(login) = &self.address.login else {
            return Some(self.clone());
        };
        if !ssh::is_direct(login) {
            return None;
        }
        let second = Self::at(self.address.clone(), self.token.clone(), Prompts::Forbidden);
        let log_in = |url| second.prepared(second.agent.get(url), LOGIN_TIMEOUT).call();
        second.exchange("/healthz", PROBE_BYTES_MAX, log_in).ok()?;
        Some(second)
    }

    pub(crate) fn without_token(&self) -> Self {
        Self {
            token: None,
            ..self.clone()
        }
    }

    /// Whether the token is a modder's, which has routes of its own.
    pub fn is_modder(&self) -> bool {
        self.token
            .as_ref()
            .is_some_and(|token| token.starts_with(rookery_mods::TOKEN_PREFIX))
    }

    /// The URL that was given, with its scheme.
    pub fn address(&self) -> &str {
        &self.address.url
    }

    pub fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, OpsError> {
        self.json(path, |url| self.prepared(self.agent.get(url), ANSWER_TIMEOUT).call())
    }

    pub fn post<T: DeserializeOwned>(&self, path: &str, body: impl Serialize) -> Result<T, OpsError> {
        self.json(path, |url| {
            self.prepared(self.agent.post(url), ANSWER_TIMEOUT).send_json(body)
        })
    }

    /// Orders a module's sleeping matches to upgrade when they wake. Returns their number, and which other matches still need an upgrade.
    pub fn upgrade_sleeping(
        &self,
        route: &str,
        request: &UpgradeSleepingRequest,
    ) -> Result<UpgradingSleeping, OpsError> {
        self.post(route, request)
    }

    /// Publishes a component, with its signature if there is one.
    pub fn publish<T: DeserializeOwned>(&self, component: &[u8], signature: Option<&str>) -> Result<T, OpsError> {
        self.json("/v1/modules", |url| {
            let request = self.agent.put(url).content_type("application/wasm");
            let request = match signature {
                Some(signature) => request.header(SIGNATURE.as_str(), signature),
                None => request,
            };
            self.prepared(request, ANSWER_TIMEOUT).send(component)
        })
    }

    /// Uploads bytes without a content type, which the node then determines itself.
    pub fn put_bytes<T: DeserializeOwned>(&self, path: &str, body: &[u8]) -> Result<T, OpsError> {
        self.json(path, |url| {
            self.prepared(self.agent.put(url), ANSWER_TIMEOUT).send(body)
        })
    }

    /// Posts a large body. There is no overall timeout, as long as the upload makes progress.
    pub(crate) fn upload<T: DeserializeOwned>(&self, path: &str, kind: &str, body: &[u8]) -> Result<T, OpsError> {
        self.json(path, |url| {
            let request = self.authorised(self.agent.post(url)).content_type(kind);
            until_stalled(request, STALL_TIMEOUT).send(body)
        })
    }

    pub fn delete<T: DeserializeOwned>(&self, path: &str) -> Result<T, OpsError> {
        self.json(path, |url| self.prepared(self.agent.delete(url), ANSWER_TIMEOUT).call())
    }

    /// Requests a health check, which answers in plain text. Returns whether the node is healthy, and the text.
    pub fn probe(&self, path: &str) -> Result<(bool, String), OpsError> {
        let answer = self.exchange(path, PROBE_BYTES_MAX, |url| {
            self.prepared(self.agent.get(url), PROBE_TIMEOUT).call()
        })?;
        Ok((
            answer.status().is_success(),
            String::from_utf8_lossy(answer.body()).into(),
        ))
    }

    /// Downloads a file.
    pub fn get_bytes(&self, path: &str) -> Result<Vec<u8>, OpsError> {
        let answer = self.exchange(path, FILE_BYTES_MAX, |url| {
            self.prepared(self.agent.get(url), ANSWER_TIMEOUT).call()
        })?;
        Ok(self.granted(path, answer)?.into_body())
    }

    fn authorised<B>(&self, request: RequestBuilder<B>) -> RequestBuilder<B> {
        match &self.token {
            Some(token) => request.header("authorization", format!("Bearer {token}").into_bytes()),
            None => request,
        }
    }

    fn prepared<B>(&self, request: RequestBuilder<B>, timeout: Duration) -> RequestBuilder<B> {
        let request = self.authorised(request);
        match self.address.login {
            // A deadline for the whole request would include the typing of a password.
            Some(_) => until_stalled(request, timeout),
            None => request.config().timeout_global(Some(timeout)).build(),
        }
    }

    fn json<T: DeserializeOwned>(&self, path: &str, send: impl FnOnce(String) -> Sent) -> Result<T, OpsError> {
        let answer = self.granted(path, self.exchange(path, ANSWER_BYTES_MAX, send)?)?;
        json::read(answer.body()).map_err(|_| self.not_ours(path, &answer))
    }

    /// Gives `send` the URL of a path, and reads the whole response.
    fn exchange(&self, path: &str, bytes_max: u64, send: impl FnOnce(String) -> Sent) -> Result<Answer, OpsError> {
        let _turn = self.turn.as_ref().map(|turn| turn.lock());
        let url = match &self.address.login {
            Some(login) => format!("http://{}{path}", login.listener),
            None => self.url(path),
        };
        let answer = send(url).and_then(|mut answer| {
            let body = answer.body_mut().with_config().limit(bytes_max).read_to_vec()?;
            Ok(answer.map(|_| body))
        });
        answer.map_err(|source| OpsError::Unreachable {
            url: self.url(path),
            source: Box::new(source),
        })
    }

    fn granted(&self, path: &str, answer: Answer) -> Result<Answer, OpsError> {
        if answer.status().is_success() {
            return Ok(answer);
        }
        let mut refusal: Refusal = serde_json::from_slice(answer.body()).map_err(|_| self.not_ours(path, &answer))?;
        if refusal.code == ErrorCode::UnknownType && self.address.url.starts_with("https:") {
            let hint = match self.is_modder() {
                true => "the players' port serves modders only where the operator has set mods.public",
                false => {
                    "if this is the players' port, it serves only `rookery deploy`; other commands go through SSH, with --ops USER@HOST"
                }
            };
            refusal = refusal.with("hint", hint);
        }
        Err(OpsError::Refused(refusal))
    }

    fn not_ours(&self, path: &str, answer: &Answer) -> OpsError {
        OpsError::NotOurs {
            url: self.url(path),
            status: answer.status().as_u16(),
        }
    }

    fn url(&self, path: &str) -> String {
        format!("{}{path}", self.address.url)
    }
}

fn until_stalled<B>(request: RequestBuilder<B>, timeout: Duration) -> RequestBuilder<B> {
    request
        .config()
        .timeout_per_read(Some(timeout))
        .timeout_per_write(Some(timeout))
        .build()
}

/// Trusts the authorities of the system, or those in `SSL_CERT_FILE` and `SSL_CERT_DIR`.
fn system_tls() -> TlsConfig {
    let system = rustls_native_certs::load_native_certs();
    for error in &system.errors {
        eprintln!("warning: {error}");
    }
    let roots = system.certs.iter().map(|root| Certificate::from_der(root).to_owned());
    TlsConfig::builder()
        .root_certs(RootCerts::new_with_certs(&roots.collect::<Vec<_>>()))
        .unversioned_rustls_crypto_provider(Arc::new(rookery_config::key_pair::crypto_provider()))
        .build()
}

/// Escapes a text as one segment of a path: `village/square` is one name.
pub fn segment(text: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
    utf8_percent_encode(text, ESCAPED).to_string()
}
