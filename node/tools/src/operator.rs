//! The client of the operators' HTTP interface that commands use: sends requests with the token, and explains missing
//! responses. It is blocking, as a command does one thing at a time.

mod json;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use clap::Args;
use rookery_admin::ops::modules::SIGNATURE;
use rookery_config::text;
use rookery_protocol::error::Refusal;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

pub use self::json::{inert, pretty};

/// Publishing returns when the module is compiled, which takes seconds for a large one on a busy machine.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(120);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// A node that does not answer a health check within this time is not healthy.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
const PROBE_BYTES_MAX: u64 = 64 << 10;
/// A page of matches is smaller than 1 MiB. A much larger response does not come from a node.
const ANSWER_BYTES_MAX: u64 = 64 << 20;
/// A recording contains a component and compressed memory.
const FILE_BYTES_MAX: u64 = 512 << 20;

/// Options of commands that ask a running node.
#[derive(Debug, Clone, Args)]
pub struct OpsOptions {
    /// A node's operators' listener; any node answers for the cluster.
    #[arg(long, value_name = "URL", default_value = "http://127.0.0.1:7702")]
    ops: String,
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
        Ok(OpsClient::new(&self.ops, token)?)
    }
}

/// The operators' token: that of `--token`, of `--token-file` or of the environment.
pub fn token(given: Option<String>, file: Option<&Path>) -> anyhow::Result<Option<String>> {
    let in_file = file.map(|path| {
        let token = text::read(path);
        token.with_context(|| format!("{} (--token-file)", path.display()))
    });
    let variable = || std::env::var("ROOKERY_OPS_TOKEN").ok();
    let token = given.or(in_file.transpose()?).or_else(variable);
    // `$(cat FILE)` or a file may leave the end of a line in the token.
    let token = token.map(|token| text::secret(&token).to_owned());
    Ok(token.filter(|token| !token.is_empty()))
}

/// The URL cannot be that of an operators' listener.
#[derive(Debug, thiserror::Error)]
#[error("`{url}` is not the URL of an operators' listener, such as http://127.0.0.1:7702")]
pub struct BadUrl {
    url: String,
}

/// Why a request failed.
#[derive(Debug, thiserror::Error)]
pub enum OpsError {
    /// Nothing was done, unless the connection broke while the response was sent.
    #[error("no answer from {url}; is a node running, and is this its operators' listener? (--ops URL)")]
    Unreachable { url: String, source: Box<ureq::Error> },
    /// The node refused the request. Nothing was done.
    #[error("{}", explained(.0))]
    Refused(Refusal),
    /// The response does not come from an operators' listener of this version.
    #[error("{url} answered {status} with something that is not an operators' listener's answer; check --ops")]
    NotOurs { url: String, status: u16 },
}

/// A refusal for people, with the reason that a module gave and when to retry. It may quote a player, so nothing in it controls a terminal.
fn explained(refusal: &Refusal) -> String {
    let detail = |(key, value): (&String, &Value)| match value {
        Value::String(text) => format!("\n  {key}: {}", text.replace('\n', "\n    ")),
        other => format!("\n  {key}: {other}"),
    };
    let details: String = refusal.details.iter().map(detail).collect();
    let text = format!("{} ({}){details}", refusal.message, refusal.code);
    text.replace(|c: char| c.is_control() && !matches!(c, '\n' | '\t'), "\u{fffd}")
}

/// Sends requests to one node.
#[derive(Debug, Clone)]
pub struct OpsClient {
    agent: ureq::Agent,
    base: String,
    token: Option<String>,
}

impl OpsClient {
    pub fn new(url: &str, token: Option<String>) -> Result<Self, BadUrl> {
        let with_scheme = match url.split_once("://") {
            Some((scheme, rest)) => format!("{}://{rest}", scheme.to_ascii_lowercase()),
            None => format!("http://{url}"),
        };
        let base = with_scheme.trim_end_matches('/').to_owned();
        let has_host = base.strip_prefix("http://").is_some_and(|host| !host.is_empty());
        if !has_host || base.parse::<axum::http::Uri>().is_err() {
            return Err(BadUrl { url: url.into() });
        }
        let config = ureq::Agent::config_builder()
            .http_status_as_error(false)
            .timeout_connect(Some(CONNECT_TIMEOUT))
            .timeout_global(Some(ANSWER_TIMEOUT))
            .max_redirects(0)
            .build();
        Ok(Self {
            agent: config.new_agent(),
            base,
            token,
        })
    }

    pub fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, OpsError> {
        self.read(path, self.authorised(self.agent.get(self.url(path))).call())
    }

    pub fn post<T: DeserializeOwned>(&self, path: &str, body: impl Serialize) -> Result<T, OpsError> {
        self.read(path, self.authorised(self.agent.post(self.url(path))).send_json(body))
    }

    /// Publishes a component, with its signature if there is one.
    pub fn publish<T: DeserializeOwned>(&self, component: &[u8], signature: Option<&str>) -> Result<T, OpsError> {
        const PATH: &str = "/v1/modules";
        let request = self.agent.put(self.url(PATH)).content_type("application/wasm");
        let request = match signature {
            Some(signature) => request.header(SIGNATURE.as_str(), signature),
            None => request,
        };
        self.read(PATH, self.authorised(request).send(component))
    }

    /// Uploads bytes without a content type, which the node then determines itself.
    pub fn put_bytes<T: DeserializeOwned>(&self, path: &str, body: &[u8]) -> Result<T, OpsError> {
        self.read(path, self.authorised(self.agent.put(self.url(path))).send(body))
    }

    pub fn delete<T: DeserializeOwned>(&self, path: &str) -> Result<T, OpsError> {
        self.read(path, self.authorised(self.agent.delete(self.url(path))).call())
    }

    /// Requests a health check, which answers in plain text. Returns whether the node is healthy, and the text.
    pub fn probe(&self, path: &str) -> Result<(bool, String), OpsError> {
        let unreachable = |source| OpsError::Unreachable {
            url: self.url(path),
            source: Box::new(source),
        };
        let asked = self.authorised(self.agent.get(self.url(path))).config();
        let mut answer = asked
            .timeout_global(Some(PROBE_TIMEOUT))
            .build()
            .call()
            .map_err(unreachable)?;
        let said = answer.body_mut().with_config().limit(PROBE_BYTES_MAX).read_to_string();
        Ok((answer.status().is_success(), said.map_err(unreachable)?))
    }

    /// Downloads a file.
    pub fn get_bytes(&self, path: &str) -> Result<Vec<u8>, OpsError> {
        let unreachable = |source| OpsError::Unreachable {
            url: self.url(path),
            source: Box::new(source),
        };
        let mut answer = self
            .authorised(self.agent.get(self.url(path)))
            .call()
            .map_err(unreachable)?;
        if !answer.status().is_success() {
            // Anything else than a file is a refusal.
            return self.read::<Value>(path, Ok(answer)).map(|_| Vec::new());
        }
        let body = answer.body_mut().with_config().limit(FILE_BYTES_MAX).read_to_vec();
        body.map_err(unreachable)
    }

    fn url(&self, path: &str) -> String {
        format!("{}{path}", self.base)
    }

    fn authorised<B>(&self, request: ureq::RequestBuilder<B>) -> ureq::RequestBuilder<B> {
        match &self.token {
            Some(token) => request.header("authorization", format!("Bearer {token}")),
            None => request,
        }
    }

    fn read<T: DeserializeOwned>(
        &self,
        path: &str,
        answer: Result<axum::http::Response<ureq::Body>, ureq::Error>,
    ) -> Result<T, OpsError> {
        let unreachable = |source| OpsError::Unreachable {
            url: self.url(path),
            source: Box::new(source),
        };
        let mut answer = answer.map_err(unreachable)?;
        let status = answer.status();
        let body = answer
            .body_mut()
            .with_config()
            .limit(ANSWER_BYTES_MAX)
            .read_to_vec()
            .map_err(unreachable)?;
        let not_ours = || OpsError::NotOurs {
            url: self.url(path),
            status: status.as_u16(),
        };
        if status.is_success() {
            return json::read(&body).map_err(|_| not_ours());
        }
        let refusal = serde_json::from_slice(&body).map_err(|_| not_ours())?;
        Err(OpsError::Refused(refusal))
    }
}

/// Escapes a text as one segment of a path: `village/square` is one name.
pub fn segment(text: &str) -> String {
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.' | b'~');
    text.bytes()
        .map(|byte| {
            if is_plain(&byte) {
                (byte as char).to_string()
            } else {
                format!("%{byte:02X}")
            }
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use rookery_protocol::ErrorCode;

    use super::*;

    #[test]
    fn a_refusal_does_not_control_the_terminal() {
        let refusal =
            Refusal::new(ErrorCode::FunctionRefused, "no\u{9b}").with("reason", "\u{1b}[2J\rok\nrookery: done");
        assert_eq!(
            OpsError::Refused(refusal).to_string(),
            "no\u{fffd} (function.refused)\n  reason: \u{fffd}[2J\u{fffd}ok\n    rookery: done"
        );
    }
}
