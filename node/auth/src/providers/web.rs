//! Makes the HTTP requests to a sign-in provider. They block, have a deadline, read a bounded response and follow no redirect. None is made
//! during a backoff that the provider has demanded.

use std::sync::OnceLock;
use std::time::Instant;

use rookery_config::{PlatformKey, Provider, ProviderKind, Secret};
use serde_json::Value;
use ureq::http::Response;
use ureq::{Agent, Body};
use url::Url;

use super::super::external::source;
use super::pauses::Pauses;
use super::proof::{Failure, Proof, given};

/// The size limit of a provider's response. The longest real ones are key sets and discovery documents, of a few KiB.
const ANSWER_BYTES_MAX: u64 = 256 * 1024;

/// The most characters of a provider's explanation that are passed on.
const QUOTE_LEN_MAX: usize = 120;

/// A provider's settings and connections.
pub(super) struct Service {
    pub(super) name: String,
    pub(super) kind: ProviderKind,
    pub(super) config: Provider,
    /// The base URL of the provider's API. `None` for a provider that needs no requests.
    base: Option<Url>,
    /// The HTTP client. It is created on first use, because that reads the system's certificates.
    agent: OnceLock<Agent>,
    pauses: Pauses,
}

/// A handle for making requests to one provider, with a deadline.
#[derive(Clone, Copy)]
pub(super) struct Web<'a> {
    pub(super) service: &'a Service,
    pub(super) deadline: Instant,
}

/// The answer of a provider.
pub(super) struct Answer {
    pub(super) status: u16,
    pub(super) body: Vec<u8>,
    /// The response's body as JSON. Null if it is not JSON.
    pub(super) json: Value,
    /// The requested path. The query is left out, because it may contain a player's proof.
    path: String,
}

impl Service {
    /// Prepares a provider from its configuration. `None` for settings that the configuration's validation rejects.
    pub(super) fn new(name: &str, config: &Provider) -> Option<Self> {
        let kind = config.kind?;
        let base = match config.platform_key() {
            Some(PlatformKey::Url(url)) => Some(url),
            Some(PlatformKey::Text(_) | PlatformKey::File(_) | PlatformKey::Shared(_)) => None,
            None if kind == ProviderKind::Telegram => None,
            None => Some(config.base().ok()?),
        };
        Some(Self {
            name: name.to_owned(),
            kind,
            base,
            config: config.clone(),
            agent: OnceLock::new(),
            pauses: Pauses::default(),
        })
    }

    pub(super) fn until(&self, deadline: Instant) -> Web<'_> {
        Web {
            service: self,
            deadline,
        }
    }

    pub(super) fn secret(&self) -> Option<&str> {
        self.config.secret.as_ref().map(Secret::expose)
    }

    fn agent(&self) -> &Agent {
        self.agent.get_or_init(|| {
            let is_secure = self.base.as_ref().is_none_or(|base| base.scheme() == "https");
            let version = env!("CARGO_PKG_VERSION");
            let user_agent = match self.kind == ProviderKind::Discord {
                // Discord may block requests whose agent has another form.
                true => format!("DiscordBot (rookery, {version})"),
                false => format!("rookery/{version}"),
            };
            let config = Agent::config_builder()
                .https_only(is_secure)
                .max_redirects(0)
                .http_status_as_error(false)
                .user_agent(user_agent)
                .tls_config(source::tls());
            // A URL without TLS is on this machine, where no proxy leads.
            if is_secure { config } else { config.proxy(None) }.build().new_agent()
        })
    }
}

impl Web<'_> {
    /// Returns the URL of one of the provider's paths.
    pub(super) fn url(self, path: &str) -> Url {
        let base = self
            .service
            .base
            .as_ref()
            .expect("the kinds that have paths have a base");
        let mut url = base.clone();
        url.set_path(&format!("{}{path}", base.path().trim_end_matches('/')));
        url
    }

    pub(super) fn get(self, url: &Url, header: Option<(&str, &str)>) -> Result<Answer, Failure> {
        let mut request = self.service.agent().get(url.as_str());
        if let Some((name, value)) = header {
            request = request.header(name, value.as_bytes());
        }
        let left = self.deadline.saturating_duration_since(Instant::now());
        let token = header.filter(|(name, _)| name.eq_ignore_ascii_case("authorization"));
        let request = request.config().timeout_global(Some(left)).build();
        self.send(url, token.map(|(_, token)| token), || request.call())
    }

    pub(super) fn post(self, path: &str, form: &[(&str, &str)]) -> Result<Answer, Failure> {
        let url = self.url(path);
        let request = self.service.agent().post(url.as_str());
        let left = self.deadline.saturating_duration_since(Instant::now());
        let request = request.config().timeout_global(Some(left)).build();
        self.send(&url, None, || request.send_form(form.iter().copied()))
    }

    /// Sends a request to the provider, unless a 429 backoff is in force. `token` is the player's token, if the request uses one.
    fn send(
        self,
        url: &Url,
        token: Option<&str>,
        request: impl FnOnce() -> Result<Response<Body>, ureq::Error>,
    ) -> Result<Answer, Failure> {
        let pauses = &self.service.pauses;
        if let Some(left) = pauses.left(token, Instant::now()) {
            let problem = format!(
                "it has answered 429, and is not asked for another {} s",
                left.as_secs() + 1
            );
            return Err(Failure::Unavailable(problem));
        }
        let response = request();
        let limited = response.as_ref().ok().filter(|response| response.status() == 429);
        let headers = limited.map(|response| response.headers().clone());
        let answer = Answer::read(url, response)?;
        if let Some(headers) = headers {
            pauses.begin(token, &headers, &answer.json, Instant::now());
        }
        Ok(answer)
    }

    /// Exchanges the proof's authorization code for tokens (RFC 6749, 4.1.3). `client` is our id and secret.
    pub(super) fn exchange(self, path: &str, client: (&str, &str), proof: &Proof) -> Result<Answer, Failure> {
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("client_id", client.0),
            ("client_secret", client.1),
        ];
        for (field, value) in [
            ("code", proof.code()),
            ("redirect_uri", given(proof.redirect_uri.as_deref())),
            ("code_verifier", given(proof.code_verifier.as_deref())),
        ] {
            form.extend(value.map(|value| (field, value)));
        }
        let answer = self.post(path, &form)?;
        match (answer.status, answer.json["error"].as_str()) {
            (400, Some("invalid_grant" | "invalid_request")) => Err(Failure::refused(
                "rejected",
                "the provider refuses the code: it has expired, was used, or belongs to another application or `redirect_uri`",
            )),
            _ => answer.success(),
        }
    }
}

impl Answer {
    fn read(url: &Url, response: Result<Response<Body>, ureq::Error>) -> Result<Self, Failure> {
        let path = url.path().to_owned();
        let read = response.and_then(|mut response| {
            let body = response
                .body_mut()
                .with_config()
                .limit(ANSWER_BYTES_MAX)
                .read_to_vec()?;
            Ok((response.status().as_u16(), body))
        });
        let (status, body) = read.map_err(|error| match error {
            // These quote the URL.
            ureq::Error::BadUri(_) | ureq::Error::RequireHttpsOnly(_) => {
                Failure::Unavailable(format!("{path}: not an https:// URL"))
            }
            error => Failure::Unavailable(format!("{path}: {error}")),
        })?;
        let json = serde_json::from_slice(&body).unwrap_or_default();
        Ok(Self {
            status,
            body,
            json,
            path,
        })
    }

    /// Returns the answer if its status is 200.
    pub(super) fn success(self) -> Result<Self, Failure> {
        let hint = match (self.status, self.json["error"].as_str()) {
            (200, _) => return Ok(self),
            (_, Some("invalid_client" | "unauthorized_client")) | (401 | 403, _) => {
                "; check the provider's secret and ids"
            }
            (301..=308, _) => "; redirects are not followed",
            _ => "",
        };
        Err(Failure::Unavailable(format!(
            "{}: status {}{hint}",
            self.path, self.status
        )))
    }

    /// Returns a text that the answer must have, by its JSON pointer.
    pub(super) fn text(&self, pointer: &str) -> Result<&str, Failure> {
        let text = self.json.pointer(pointer).and_then(Value::as_str);
        text.ok_or_else(|| self.lacks(pointer))
    }

    pub(super) fn lacks(&self, pointer: &str) -> Failure {
        Failure::Unavailable(format!("{}: the answer is not JSON with {pointer}", self.path))
    }
}

/// Shortens a provider's text for a message.
pub(super) fn quote(text: &str) -> String {
    text.chars().filter(|c| !c.is_control()).take(QUOTE_LEN_MAX).collect()
}
