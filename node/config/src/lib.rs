//! Configuration: a file, then the environment, then flags, read into [`Config`]. All faults are reported at once.
//!
//! It holds what an operator wants, not the state of the running node: no socket is bound and no directory created here. No key is
//! silently ignored: an unknown one is an error.

mod acme;
pub mod agreement;
pub mod env_file;
mod faults;
mod game;
pub mod host_port;
pub mod key_pair;
mod key_source;
mod leftovers;
mod mods;
mod outside;
mod page_headers;
mod postgres_hosts;
mod providers;
mod published;
mod raw;
mod reachable;
mod reads;
mod record;
mod reference;
mod releases;
mod rules;
mod sections;
mod setting;
pub mod signature;
mod social;
mod tables;
pub mod text;
mod timing;
mod units;
mod urls;
mod variables;

#[cfg(test)]
mod tests;

use std::ffi::OsString;
use std::net::{Ipv6Addr, SocketAddr};
use std::path::PathBuf;

use rookery_protocol::{MatchId, NodeName};

pub use acme::{AcmeSection, Domain, HttpListen, is_authority_url};
pub use faults::{Fault, Faults, Problem, Source};
pub use game::{GameSettings, SettingChange, SplitSettings};
pub use key_source::KeySource;
pub use mods::{ModsSection, Quota, QuotasSection};
pub use outside::{
    Endpoint, EndpointEvent, EndpointsSection, Headers, Hook, HookCheck, HooksSection, JobsSection, NODE_HEADERS,
    signing_key,
};
pub use page_headers::PageHeaders;
pub use postgres_hosts::PostgresHosts;
pub use providers::{PlatformKey, Provider, ProviderKind, ProvidersSection, SteamRefusal};
pub use reads::{PublicRead, ReadsSection};
pub use record::RecordShare;
pub use releases::ReleasesSection;
pub use rules::{CONTENT_BYTES_MAX, SECRET_BYTES_MIN};
pub use sections::{
    AdvertiseSection, AuthSection, BackendSection, ClusterSection, Config, DrainSection, LimitsSection, ListenSection,
    MatchesSection, ModulesSection, NodeSection, OpsSection, Profile, QueuesSection, Registration, Service,
    StoreSection, TelemetrySection, Timers, TlsSection, WorldsSection,
};
pub use setting::KeyDoc;
pub use social::{GroupChanges, SocialSection};
pub use tables::{Create, Module, Queue, Rtt, Skill, World, Zone};
pub use timing::{LeaseTimes, Timing};
pub use units::{MODULE_BYTES_MAX, Rate, Secret, Size, parse_duration, print_duration};
pub use urls::{mask, parse_store_url};

use raw::Raw;
use reachable::reachable;
use setting::Setting;

/// The default of `node.engines_dir`, as a folder within `node.data_dir`.
pub const ENGINES_DIR: &str = "engines";

/// The sources of a configuration. Later ones override earlier ones.
#[derive(Debug, Clone, Default)]
pub struct Sources {
    pub file: Option<PathBuf>,
    pub environment: Vec<(OsString, OsString)>,
    /// The keys that are set by flags, with their text.
    pub flags: Vec<(&'static str, String)>,
}

impl Sources {
    /// This process's environment and the given file.
    pub fn of_process(file: Option<PathBuf>) -> Self {
        Self {
            file,
            environment: std::env::vars_os().collect(),
            flags: Vec::new(),
        }
    }
}

impl Config {
    /// Reads all sources and checks the result.
    pub fn load(sources: Sources) -> Result<Self, Faults> {
        Self::load_with_warnings(sources).map(|(config, _)| config)
    }

    /// Like [`Config::load`], but also returns warnings: settings with which a node can start, but which are probably mistakes.
    pub fn load_with_warnings(sources: Sources) -> Result<(Self, Vec<Fault>), Faults> {
        let mut faults = Faults::among(known_keys());
        let mut raw = match &sources.file {
            Some(path) => Raw::from_file(path, &mut faults),
            None => Raw::empty(),
        };
        raw.overlay_environment(sources.environment, &mut faults);
        for (key, text) in sources.flags {
            raw.set(key, Source::Flag, text);
        }
        let leftovers = leftovers::Leftovers::find(&raw);
        let mut config = Self::with_defaults(raw, &mut faults);
        rules::normalize(&mut config);
        rules::read_secret_files(&mut config, &mut faults);
        outside::read_files(&mut config, &mut faults);
        providers::complete(&mut config, &mut faults);
        rules::check(&config, &mut faults);
        outside::check(&config, &mut faults);
        config.reads.check(&mut faults);
        config.releases.check(&mut faults);
        config.mods.check(&mut faults);
        providers::check(&config, &mut faults);
        published::check(&config, &mut faults);
        leftovers.report(&mut faults);
        if faults.is_empty() {
            Ok((config, faults.warnings().to_vec()))
        } else {
            Err(faults)
        }
    }

    /// Parses the text of a configuration file without checking rules. Files that it names are not read.
    #[doc(hidden)]
    pub fn of_text(text: &str) -> Result<Self, Faults> {
        let mut faults = Faults::among(known_keys());
        let raw = Raw::from_text(text, &Source::File(None), &mut faults);
        let config = Self::with_defaults(raw, &mut faults);
        if faults.is_empty() { Ok(config) } else { Err(faults) }
    }

    /// Builds the configuration from the raw keys. If `tls.acme.domains` is set, unconfigured listeners get a public server's defaults.
    fn with_defaults(mut raw: Raw, faults: &mut Faults) -> Self {
        let decided = acme::Decided::take(&mut raw);
        let mut config = Self::read(raw, "", faults).unwrap_or_default();
        if config.tls.acme.is_on() && !decided.client {
            config.listen.client = (Ipv6Addr::UNSPECIFIED, 443).into();
        }
        if config.tls.acme.is_on() && !decided.datagrams {
            config.listen.datagrams = Some(config.listen.client);
        }
        config
    }

    /// Whether the client listener speaks TLS, with a certificate from files or by ACME.
    pub fn serves_tls(&self) -> bool {
        self.tls.cert.is_some() || self.tls.acme.is_on()
    }

    /// The address of the plain HTTP listener: `listen.http`, or else port 80 of the client listener's address if ACME domains are set.
    pub fn http_listener(&self) -> Option<SocketAddr> {
        match self.listen.http {
            Some(HttpListen::At(address)) => Some(address),
            Some(HttpListen::Off) => None,
            None => (self.tls.acme.is_on()).then(|| SocketAddr::new(self.listen.client.ip(), 80)),
        }
    }

    /// `advertise.client`, or the URL of the first domain.
    fn public_client(&self, port: u16) -> Option<String> {
        let of_domain = self.tls.acme.domains.first().map(|domain| match port {
            443 => format!("https://{}", domain.host()),
            port => format!("https://{}:{port}", domain.host()),
        });
        self.advertise.client.clone().or(of_domain)
    }

    /// The effective configuration as TOML, including values that are derived from other keys. Secrets are masked.
    pub fn to_toml(&self) -> String {
        let mut config = self.clone();
        config.node.name = Some(self.node_name());
        config.store.url = Some(mask(&self.store_url()));
        config.telemetry.otlp = self.telemetry.otlp.as_deref().map(mask);
        if let Some(Ok(source)) = self.issuer_keys() {
            config.auth.key = Some(source.to_string().into());
        }
        let mut table = match config.show() {
            Some(toml::Value::Table(table)) => table,
            Some(_) | None => toml::Table::new(),
        };
        if self.tls.acme.is_on()
            && let Some(toml::Value::Table(listen)) = table.get_mut("listen")
        {
            listen.entry("datagrams").or_insert("off".into());
        }
        toml::to_string_pretty(&table).expect("tables of strings, numbers and lists are TOML")
    }

    /// Every key with its default and documentation.
    pub(crate) fn reference() -> Vec<KeyDoc> {
        let mut keys = Vec::new();
        Self::default().list("", "", &mut keys);
        keys
    }

    /// `node.name`, or the host name.
    pub fn node_name(&self) -> NodeName {
        let configured = self.node.name.clone().or_else(host_name);
        configured.unwrap_or_else(|| "node".parse().expect("four letters are a node name"))
    }

    /// Whether the configuration selects this match for full recording. `None` if the module is left to decide.
    pub fn selects_for_recording(&self, module: &str, match_id: MatchId) -> Option<bool> {
        let own = self.modules.by_name.get(module).and_then(|rules| rules.record);
        Some(own.or(self.matches.record)?.includes(match_id))
    }

    /// The files of `cluster.ca`, `cluster.cert` and `cluster.key`, if all are set.
    pub fn certificate_files(&self) -> Option<rookery_gossip::CertificateFiles> {
        let cluster = &self.cluster;
        match (&cluster.ca, &cluster.cert, &cluster.key) {
            (Some(ca), Some(cert), Some(key)) => Some(rookery_gossip::CertificateFiles {
                ca: ca.clone(),
                cert: cert.clone(),
                key: key.clone(),
            }),
            _ => None,
        }
    }

    /// The source that `auth.key` names, or why it is invalid.
    pub fn issuer_keys(&self) -> Option<Result<KeySource, String>> {
        let named = self.auth.key.as_ref()?;
        Some(named.display().to_string().parse())
    }

    /// `node.engines_dir`, or its default location in the data directory.
    pub fn engines_dir(&self) -> PathBuf {
        let default = || self.node.data_dir.join(ENGINES_DIR);
        self.node.engines_dir.clone().unwrap_or_else(default)
    }

    /// `store.url`, or the SQLite file in the data directory.
    pub fn store_url(&self) -> String {
        let default = || format!("sqlite://{}", self.node.data_dir.join("rookery.db").display());
        self.store.url.clone().unwrap_or_else(default)
    }

    /// The address of the peer listener that other nodes are told, given the address that it is bound to.
    pub fn advertised_peer(&self, bound: SocketAddr) -> String {
        self.advertise
            .peer
            .clone()
            .unwrap_or_else(|| reachable(bound).to_string())
    }

    /// The address of the client listener that players and other nodes are told, given the address that it is bound to:
    /// `host:port`, or the URL in `advertise.client`.
    pub(crate) fn advertised_client(&self, bound: SocketAddr) -> String {
        self.public_client(bound.port())
            .unwrap_or_else(|| reachable(bound).to_string())
    }

    /// The `host:port` for datagrams that players are told, given the address that their listener is bound to.
    pub fn advertised_datagrams(&self, bound: SocketAddr) -> String {
        let of_client = || {
            let client = self.public_client(bound.port()).filter(|_| !bound.ip().is_loopback())?;
            let authority = client.split_once("://").map_or(client.as_str(), |(_, rest)| rest);
            let url = url::Url::parse(&format!("https://{authority}")).ok()?;
            Some(format!("{}:{}", url.host()?, bound.port()))
        };
        (self.advertise.datagrams.clone().or_else(of_client)).unwrap_or_else(|| reachable(bound).to_string())
    }

    /// `node.page_fallback` as a path within `node.page_dir`, without a leading `/` or `./`.
    pub fn page_fallback(&self) -> Option<&str> {
        let given = self.node.page_fallback.as_deref()?.trim();
        Some(given.trim_start_matches("./").trim_start_matches('/'))
    }

    /// [`Config::advertised_client`] as a URL for pages and clients: `http://host:port` or `https://host:port`.
    pub fn client_url(&self, bound: SocketAddr) -> String {
        let advertised = self.advertised_client(bound);
        if let Some((scheme, rest)) = advertised.split_once("://") {
            let scheme = match scheme {
                "ws" => "http",
                "wss" => "https",
                other => other,
            };
            return format!("{scheme}://{}", rest.trim_end_matches('/'));
        }
        let scheme = if self.serves_tls() { "https" } else { "http" };
        format!("{scheme}://{advertised}")
    }
}

/// The paths of all keys.
fn known_keys() -> Vec<String> {
    Config::reference().into_iter().map(|key| key.path).collect()
}

/// The host's name, if it is a valid node name.
fn host_name() -> Option<NodeName> {
    rookery_platform::process::host_name()?.trim().parse().ok()
}
