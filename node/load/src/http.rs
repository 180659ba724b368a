//! A minimal HTTP client for preparing a run. It makes one request at a time over a keep-alive connection.

use std::time::Duration;

use anyhow::Context;

use super::swarm::Target;
use super::tls;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

/// A client of one server. Dropping it closes its connection.
pub(crate) struct Http {
    url: String,
    agent: ureq::Agent,
}

impl Http {
    pub(crate) fn new(target: &Target) -> Self {
        let config = ureq::Agent::config_builder()
            .http_status_as_error(false)
            .max_redirects(0)
            // The run's sockets use none either.
            .proxy(None)
            .timeout_global(Some(ANSWER_TIMEOUT));
        let (scheme, config) = match target.tls {
            Some(_) => ("https", config.tls_config(tls::FOR_HTTP.clone())),
            None => ("http", config),
        };
        Self {
            url: format!("{scheme}://{}", target.host),
            agent: config.build().new_agent(),
        }
    }

    /// Posts JSON and returns the status and the body of the response.
    pub(crate) fn post(&self, path: &str, json: &str) -> anyhow::Result<(u16, Vec<u8>)> {
        let request = self.agent.post(format!("{}{path}", self.url));
        let answer = request.content_type("application/json").send(json);
        let answer = answer.map_err(|error| tls::explain(error.into_io()));
        let mut answer = answer.with_context(|| format!("no answer from {}", self.url))?;
        Ok((answer.status().as_u16(), answer.body_mut().read_to_vec()?))
    }
}
