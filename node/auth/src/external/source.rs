//! Reads the keys of an external issuer from their file or URL (`auth.key`). Blocks, with limits for time and size.
//! `issuer.rs` decides how often it is called.

use std::sync::Arc;
use std::time::Duration;

use rookery_config::KeySource;
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use url::Url;

/// The size limit for a fetched key set. A real one has a few keys of some hundred bytes each.
const KEYS_BYTES_MAX: u64 = 1 << 20;

const CONNECT_WITHIN: Duration = Duration::from_secs(3);
const ANSWER_WITHIN: Duration = Duration::from_secs(6);

/// How many redirects are followed when keys are fetched. Some providers redirect to another of their hosts.
const REDIRECTS_MAX: u32 = 3;

/// Reads the issuer's keys from their file or URL. For a URL it blocks up to [`ANSWER_WITHIN`].
pub(crate) fn read(source: &KeySource) -> Result<Vec<u8>, String> {
    match source {
        KeySource::File(path) => std::fs::read(path).map_err(|error| format!("cannot be read: {error}")),
        KeySource::Url(url) => fetch(url).map_err(|error| format!("cannot be fetched: {error}")),
    }
}

fn fetch(url: &Url) -> Result<Vec<u8>, ureq::Error> {
    let is_secure = url.scheme() == "https";
    let config = ureq::Agent::config_builder()
        .https_only(is_secure)
        .max_redirects(if is_secure { REDIRECTS_MAX } else { 0 })
        .timeout_connect(Some(CONNECT_WITHIN))
        .timeout_global(Some(ANSWER_WITHIN));
    let config = match is_secure {
        true => config.tls_config(tls()),
        // A URL without TLS is on this machine, where no proxy leads.
        false => config.proxy(None),
    };
    let mut answer = config.build().new_agent().get(url.as_str()).call()?;
    answer.body_mut().with_config().limit(KEYS_BYTES_MAX).read_to_vec()
}

/// The root certificates of the system. They are read each time, because they may be renewed while a node runs.
pub(crate) fn tls() -> TlsConfig {
    let system = rustls_native_certs::load_native_certs();
    let roots: Vec<_> = system
        .certs
        .iter()
        .map(|root| Certificate::from_der(root).to_owned())
        .collect();
    TlsConfig::builder()
        .root_certs(RootCerts::new_with_certs(&roots))
        .unversioned_rustls_crypto_provider(Arc::new(rookery_config::key_pair::crypto_provider()))
        .build()
}
