//! Validates the configuration: rules that span several keys, and the contents of files that keys name. Each broken rule is reported
//! separately and names the key to change.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rookery_discovery::Target;
use rookery_gossip::{CertificateError, CertificateFiles};
use rookery_platform::paths;

use super::acme::HttpListen;
use super::faults::{Faults, Source};
use super::host_port::{self, is_host_port};
use super::key_pair::{self, TlsError};
use super::key_source::KeySource;
use super::sections::{AuthSection, Config, Registration};
use super::setting::list_items;
use super::tables::{Queue, World};
use super::units::{MODULE_BYTES_MAX, Secret, print_duration};
use super::{text, urls};

/// The largest value of shared content that any configuration allows. `content.value` sets the actual limit.
pub const CONTENT_BYTES_MAX: usize = 16 << 20;

/// The longest allowed value of a setting that somebody has to wait for, such as a timeout. A longer one probably has the wrong unit.
const WAIT_MAX: Duration = Duration::from_secs(30 * 86_400);

/// The shortest cluster secret; shorter ones could be guessed.
pub const SECRET_BYTES_MIN: usize = 32;

/// Normalizes settings that have several spellings: addresses, origins, and the schemes of URLs.
pub(super) fn normalize(config: &mut Config) {
    config.tls.acme.normalize();
    for hosts in [&mut config.cluster.seeds, &mut config.cluster.dns] {
        let items = hosts.iter().flat_map(|text| list_items(text, true));
        *hosts = items.map(host_port::normalize).collect();
    }
    config.advertise.peer = config.advertise.peer.as_deref().map(host_port::normalize);
    let origins = config.listen.origins.iter().flat_map(|text| list_items(text, true));
    config.listen.origins = origins.map(urls::normalize_origin).collect();
    let urls = [&mut config.advertise.client, &mut config.telemetry.otlp];
    for url in urls.into_iter().flatten() {
        *url = host_port::normalize_in_url(&urls::normalize(url));
    }
    if let Some(address) = &mut config.advertise.datagrams {
        *address = urls::host_and_port_of_https(&host_port::normalize_in_url(&urls::normalize(address)));
    }
    config.store.url = config.store.url.as_deref().map(urls::normalize_store);
}

/// Reads secret files into the keys that they stand for.
pub(super) fn read_secret_files(config: &mut Config, faults: &mut Faults) {
    let cluster = &mut config.cluster;
    read_secret_file("cluster.secret", &mut cluster.secret, &cluster.secret_file, faults);
    read_secret_file(
        "cluster.secret_next",
        &mut cluster.secret_next,
        &cluster.secret_next_file,
        faults,
    );
    // Due for removal when nodes of 0.5.0 can no longer join.
    for (key, file) in [
        ("cluster.secret_file", &cluster.secret_file),
        ("cluster.secret_next_file", &cluster.secret_next_file),
    ] {
        let bytes = file.as_ref().and_then(|file| std::fs::read(file).ok());
        if bytes.is_some_and(|bytes| bytes.starts_with("\u{feff}".as_bytes())) {
            let problem = "begins with a byte-order mark, which only 0.5.0 counts as part of the secret: this node refuses nodes of \
                           0.5.0 that read this file, and their access tokens. Save it without the mark, and restart those nodes first";
            faults.warn(&Source::Rule, key, problem);
        }
    }
    read_secret_file("ops.token", &mut config.ops.token, &config.ops.token_file, faults);
    // HTTP does not transmit white space around a token.
    if let Some(token) = &mut config.ops.token {
        *token = text::secret(token.expose()).into();
    }
}

/// Warns of white space and quotation marks around a secret that is set directly. They count as part of it, as in
/// earlier versions, because nodes of both versions must agree on the secret.
fn warn_of_whitespace(key: &str, secret: &Secret, faults: &mut Faults) {
    let text = secret.expose();
    if text != text::secret(text) || text != urls::unquoted(text) {
        let problem = "has space, a line end, a byte-order mark or quotation marks around it, which count as part of the secret: \
                       a node that reads it from a file has another one";
        faults.warn(&Source::Rule, key, problem);
    }
}

pub(super) fn read_secret_file(key: &str, secret: &mut Option<Secret>, file: &Option<PathBuf>, faults: &mut Faults) {
    let Some(path) = file else { return };
    let file_key = format!("{key}_file");
    if secret.is_some() {
        faults.rule(&file_key, format!("{key} is set too; keep one of the two"));
        return;
    }
    match text::read(path) {
        Ok(text) => *secret = Some(text::secret(&text).into()),
        Err(error) => faults.rule(&file_key, format!("{} {error}", path.display())),
    }
}

/// Checks everything that the type of a single key cannot check.
pub(super) fn check(config: &Config, faults: &mut Faults) {
    check_node(config, faults);
    check_cluster(config, faults);
    check_certificates(config, faults);
    check_listeners(config, faults);
    check_acme(config, faults);
    check_files(config, faults);
    check_page_dir(config, faults);
    if let Some(fault) = page_fallback_fault(config) {
        faults.rule("node.page_fallback", fault);
    }
    check_limits(config, faults);
    check_module_keys(config, faults);
    check_backend(config, faults);
    if config.queues.reserve.is_zero() {
        faults.rule("queues.reserve", "must be longer than 0");
    }
    check_queues_and_worlds(config, faults);
}

pub(super) fn check_queues_and_worlds(config: &Config, faults: &mut Faults) {
    for (name, queue) in &config.queues.by_name {
        check_queue(&format!("queues.{name}"), queue, faults);
    }
    for (name, world) in &config.worlds.by_name {
        check_world(&format!("worlds.{name}"), world, faults);
    }
}

fn check_node(config: &Config, faults: &mut Faults) {
    let cookie = &config.listen.affinity_cookie;
    if cookie.is_empty()
        || !cookie
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'))
    {
        faults.rule(
            "listen.affinity_cookie",
            format!("`{cookie}` is not a cookie's name: letters, digits, `-`, `_` and `.`; `off` sets none"),
        );
    }
    if config.node.name.is_none() && super::host_name().is_none() {
        faults.rule("node.name", "this host's name is unknown or no node name; set one");
    }
}

fn check_cluster(config: &Config, faults: &mut Faults) {
    let cluster = &config.cluster;
    for (key, secret) in [
        ("cluster.secret", &cluster.secret),
        ("cluster.secret_next", &cluster.secret_next),
    ] {
        let length = secret.as_ref().map(|secret| secret.expose().len());
        if let Some(length) = length.filter(|length| *length < SECRET_BYTES_MIN) {
            let remedy = "`rookery secret` prints a good one";
            faults.rule(
                key,
                format!("{length} bytes are too few, at least {SECRET_BYTES_MIN} are needed; {remedy}"),
            );
        }
        if let Some(secret) = secret {
            warn_of_whitespace(key, secret, faults);
        }
    }
    if cluster.secret.is_none() && cluster.secret_next.is_some() {
        faults.rule(
            "cluster.secret_next",
            "needs `cluster.secret`: it is accepted beside it, not instead",
        );
    }
    let joins = !cluster.seeds.is_empty() || !cluster.dns.is_empty();
    let reachable = !config.listen.peer.ip().is_loopback();
    let has_secret = cluster.secret.is_some() || cluster.secret_file.is_some();
    if !has_secret && (joins || reachable) {
        let why = if joins {
            "to join other nodes"
        } else {
            "because `listen.peer` is not on loopback"
        };
        faults.rule("cluster.secret", format!("needed {why}; `rookery secret` prints one"));
    }
    if let Some(zone) = &config.node.zone
        && (zone.len() > 128 || zone.trim().chars().any(char::is_control))
    {
        faults.rule("node.zone", "a zone is one line of at most 128 bytes");
    }
    if let Some(region) = &config.node.region
        && (region.len() > 64 || region.trim().chars().any(char::is_control))
    {
        faults.rule("node.region", "a region is one line of at most 64 bytes");
    }
    let name = &cluster.name;
    if name.is_empty() || name.len() > 64 || !name.chars().all(|c| c.is_ascii_graphic()) {
        faults.rule(
            "cluster.name",
            format!("`{name}` is not a cluster name: 1 to 64 printable characters without spaces"),
        );
    }
    if cluster.timing == crate::Timers::Short {
        let problem = "`short` is for tests: every node needs it, and a slow database then pauses matches";
        faults.warn(&Source::Rule, "cluster.timing", problem);
    }
    if cluster.poll_interval.is_zero() {
        faults.rule("cluster.poll_interval", "must be longer than 0");
    }
    for seed in &cluster.seeds {
        if !is_host_port(seed) || Target::parse(seed).is_none() {
            faults.rule("cluster.seeds", format!("`{seed}` is not `host:port`"));
        }
    }
    for name in &cluster.dns {
        let is_service = name.starts_with('_') && name.split('.').count() >= 3 && !name.contains(':');
        if !(is_service || is_host_port(name)) || Target::parse(name).is_none() {
            faults.rule(
                "cluster.dns",
                format!("`{name}` is neither `name:port` nor `_service._udp.name`"),
            );
        }
    }
}

/// Reports certificates that peers would refuse as faults, so that they are found at the start and by `rookery config check`.
fn check_certificates(config: &Config, faults: &mut Faults) {
    let cluster = &config.cluster;
    let keys = [
        ("cluster.ca", &cluster.ca),
        ("cluster.cert", &cluster.cert),
        ("cluster.key", &cluster.key),
    ];
    let Some((set, _)) = keys.iter().find(|(_, path)| path.is_some()) else {
        return;
    };
    for (key, _) in keys.iter().filter(|(_, path)| path.is_none()) {
        faults.rule(key, format!("needed, because `{set}` is set"));
    }
    if cluster.secret.is_none() && cluster.secret_file.is_none() {
        let why = "needed beside the certificates: players' tokens are signed with it";
        faults.rule("cluster.secret", format!("{why}; `rookery secret` prints one"));
    }
    let Some(files) = config.certificate_files() else {
        return;
    };
    // If there is no name, that is reported already.
    let name = config.node.name.clone().or_else(super::host_name);
    let Some(node) = name.and_then(|name| name.as_str().parse().ok()) else {
        return;
    };
    if let Err(error) = files.check(&node) {
        let key = match &error {
            CertificateError::Unreadable { path, .. } | CertificateError::Malformed { path, .. } => {
                key_of(&files, path)
            }
            CertificateError::OtherKey { .. } => "cluster.key",
            CertificateError::Unfit { .. } | CertificateError::OtherName { .. } => "cluster.cert",
        };
        match key == "cluster.key" && read_pem(&files.key).is_some_and(|pem| key_pair::has_passphrase(&pem)) {
            true => faults.rule(key, format!("{} {}", files.key.display(), key_pair::HAS_PASSPHRASE)),
            false => faults.rule(key, with_cause(&error)),
        }
    }
}

/// Checks that the players' certificate and its key belong together. A file that cannot be read has a fault of its own.
fn check_key_pair(cert: &Path, key: &Path, faults: &mut Faults) {
    let pems = read_pem(cert).zip(read_pem(key));
    let Some(Err(error)) = pems.map(|(cert, key)| key_pair::read(&cert, &key)) else {
        return;
    };
    let (name, path) = match error {
        TlsError::Key(_) | TlsError::Passphrase | TlsError::OtherKey => ("tls.key", key),
        TlsError::Certificate(_) | TlsError::NoCertificate | TlsError::Pair(_) | TlsError::Expired => {
            ("tls.cert", cert)
        }
    };
    faults.rule(name, with_cause(&error).replacen(name, &path.display().to_string(), 1));
}

fn read_pem(path: &Path) -> Option<Vec<u8>> {
    std::fs::read(path).ok().map(|bytes| text::pem(&bytes))
}

fn with_cause(error: &dyn std::error::Error) -> String {
    let cause = error.source().map_or(String::new(), |cause| format!(": {cause}"));
    format!("{error}{cause}")
}

fn key_of(files: &CertificateFiles, path: &Path) -> &'static str {
    match path {
        path if path == files.ca => "cluster.ca",
        path if path == files.cert => "cluster.cert",
        _ => "cluster.key",
    }
}

fn check_datagrams(config: &Config, faults: &mut Faults) {
    let (listen, peer) = (config.listen.datagrams, config.listen.peer);
    if let Some(own) = listen.filter(|own| own.port() == peer.port() && own.port() != 0)
        && (own.ip() == peer.ip() || own.ip().is_unspecified() || peer.ip().is_unspecified())
    {
        let why = format!(
            "UDP port {} is that of `listen.peer`; players need one of their own",
            own.port()
        );
        faults.rule("listen.datagrams", why);
    }
    match &config.advertise.datagrams {
        Some(address) if !is_host_port(address) => {
            faults.rule("advertise.datagrams", format!("`{address}` is not `host:port`"));
        }
        Some(_) if listen.is_none() => faults.rule("advertise.datagrams", "needs `listen.datagrams`"),
        Some(_) | None => {}
    }
}

fn check_listeners(config: &Config, faults: &mut Faults) {
    let has_token = config.ops.token.is_some() || config.ops.token_file.is_some();
    if !config.listen.ops.ip().is_loopback() && !has_token {
        faults.rule(
            "ops.token",
            "needed because `listen.ops` is not on loopback; `rookery secret` prints one",
        );
    }
    if config.listen.proxy_protocol && config.listen.trusted_proxies.is_empty() {
        faults.rule(
            "listen.proxy_protocol",
            "needs `listen.trusted_proxies`: only theirs is read",
        );
    }
    if config.ops.token.as_ref().is_some_and(|token| token.expose().is_empty()) {
        faults.rule("ops.token", "is empty");
    }
    let (client, ops) = (config.listen.client, config.listen.ops);
    if collide(client, ops) {
        faults.rule("listen.ops", format!("{ops} is `listen.client` too"));
    }
    if let Some(HttpListen::At(http)) = config.listen.http {
        for (key, _) in [("listen.client", client), ("listen.ops", ops)]
            .iter()
            .filter(|(_, other)| collide(http, *other))
        {
            faults.rule("listen.http", format!("{http} is `{key}` too"));
        }
    }
    for origin in &config.listen.origins {
        let host = origin.split_once("://").map(|(_, host)| host);
        if origin != "*" && !host.is_some_and(|host| !host.is_empty() && !host.contains('/')) {
            faults.rule(
                "listen.origins",
                format!("`{origin}` is neither `*` nor `scheme://host[:port]`"),
            );
        }
    }
    if let Some(peer) = config.advertise.peer.as_ref().filter(|peer| !is_host_port(peer)) {
        faults.rule("advertise.peer", format!("`{peer}` is not `host:port`"));
    }
    let peer = (config.advertise.peer.as_ref()).and_then(|peer| peer.parse::<SocketAddr>().ok());
    if let Some(peer) = peer.filter(|peer| peer.ip().is_unspecified()) {
        let problem =
            format!("{peer} is no address that a peer can reach: write this node's own, or leave the key out");
        faults.rule("advertise.peer", problem);
    }
    check_datagrams(config, faults);
    if let Some(client) = &config.advertise.client {
        let is_url = ["ws://", "wss://", "http://", "https://"]
            .iter()
            .any(|scheme| client.starts_with(scheme));
        if !is_url && !is_host_port(client) {
            faults.rule(
                "advertise.client",
                format!("`{client}` is neither `host:port` nor a URL"),
            );
        }
    }
    if let Some(Err(problem)) = config.store.url.as_deref().map(urls::check_store) {
        faults.rule("store.url", problem);
    }
    if config.store.connections < 2 {
        faults.rule("store.connections", "must be at least 2");
    }
    if let Some(collector) = &config.telemetry.otlp {
        let host = collector.strip_prefix("http://").map(|rest| rest.split('/').next());
        let is_url = host.flatten().is_some_and(|host| !host.is_empty());
        if !is_url || collector.parse::<axum::http::Uri>().is_err() {
            let (shown, example) = (urls::mask(collector), "http://collector:4318");
            faults.rule("telemetry.otlp", format!("`{shown}` is no URL such as `{example}`"));
        }
    }
}

/// Whether two listeners' addresses conflict, so that they cannot both be bound.
fn collide(one: SocketAddr, other: SocketAddr) -> bool {
    let has_all = one.is_ipv4() == other.is_ipv4() && (one.ip().is_unspecified() || other.ip().is_unspecified());
    one.port() == other.port() && one.port() != 0 && (one.ip() == other.ip() || has_all)
}

fn check_acme(config: &Config, faults: &mut Faults) {
    config.tls.acme.check(faults);
    if config.tls.acme.is_on() && config.tls.cert.is_some() {
        faults.rule("tls.acme.domains", "`tls.cert` is set too; keep one of the two");
    }
    if config.http_listener().is_some() && !config.serves_tls() {
        faults.rule(
            "listen.http",
            "redirects to HTTPS, so it needs `tls.acme.domains` or `tls.cert`",
        );
    }
}

fn check_files(config: &Config, faults: &mut Faults) {
    match (&config.tls.cert, &config.tls.key) {
        (Some(_), None) => faults.rule("tls.key", "needed, because `tls.cert` is set"),
        (None, Some(_)) => faults.rule("tls.cert", "needed, because `tls.key` is set"),
        (Some(cert), Some(key)) => check_key_pair(cert, key, faults),
        (None, None) => {}
    }
    let is_external = config.auth.registration == Registration::External;
    if is_external && config.auth.key.is_none() {
        faults.rule("auth.key", "needed, because `auth.registration` is `external`");
    }
    if is_external && config.auth.key.is_some() && config.auth.issuer.is_none() {
        faults.rule("auth.issuer", "needed, because `auth.registration` is `external`");
    }
    let names_game = (config.auth.audience.as_deref()).is_some_and(|audience| !audience.trim().is_empty());
    if is_external && config.auth.key.is_some() && !names_game {
        faults.rule(
            "auth.audience",
            "needed, because `auth.registration` is `external`: set it to the `aud` of this game's tokens, or the \
             tokens of the issuer's other applications would sign in too (upgrade step \"token audience\")",
        );
    }
    let only_external = [
        ("auth.key", config.auth.key.is_some()),
        ("auth.issuer", config.auth.issuer.is_some()),
        ("auth.audience", config.auth.audience.is_some()),
        (
            "auth.reauthenticate_after",
            config.auth.reauthenticate_after != AuthSection::default().reauthenticate_after,
        ),
    ];
    // Tokens count in seconds, and no sign-in lasts longer than a refresh token.
    if !(Duration::from_secs(2)..=WAIT_MAX).contains(&config.auth.reauthenticate_after) {
        faults.rule("auth.reauthenticate_after", "must be 2s to 30d");
    }
    // A resume token is valid for a day.
    let guests_for = Duration::from_secs(2 * 86_400)..=Duration::from_secs(36_500 * 86_400);
    if (config.auth.guests_expire_after).is_some_and(|after| !guests_for.contains(&after)) {
        faults.rule("auth.guests_expire_after", "must be 2d to 36500d");
    }
    if !(Duration::from_secs(1)..=Duration::from_secs(7 * 86_400)).contains(&config.auth.reset_codes_for) {
        faults.rule("auth.reset_codes_for", "must be 1s to 7d");
    }
    for (key, _) in only_external.iter().filter(|(_, is_set)| *is_set && !is_external) {
        faults.rule(key, "has an effect only when `auth.registration` is `external`");
    }
    let key_file = match config.issuer_keys() {
        Some(Ok(KeySource::File(path))) => Some(path),
        Some(Err(problem)) => {
            faults.rule("auth.key", problem);
            None
        }
        Some(Ok(KeySource::Url(_))) | None => None,
    };
    let named = [
        ("tls.cert", config.tls.cert.as_ref()),
        ("tls.key", config.tls.key.as_ref()),
        ("auth.key", key_file.as_ref()),
    ];
    for (key, path) in named {
        if let Some(error) = path.and_then(|path| unreadable(path)) {
            faults.rule(key, error);
        }
    }
}

fn page_fallback_fault(config: &Config) -> Option<String> {
    let file = config.page_fallback()?;
    let Some(dir) = &config.node.page_dir else {
        // It names a file of the releases, which are not known yet.
        return (!is_html(file) || !is_public(file))
            .then(|| format!("`{file}` is no HTML file of a page; give a path such as index.html"));
    };
    // A folder that is missing has a fault of its own.
    let folder = dir.canonicalize().ok()?;
    let is_served = |found: std::path::PathBuf| {
        found.is_file() && paths::relative(&folder, &found).is_some_and(|below| is_public(&below))
    };
    let fault = if !is_html(file) {
        "is no HTML file".into()
    } else if !is_public(file)
        || !paths::below(&folder, file).is_some_and(|path| path.canonicalize().is_ok_and(is_served))
    {
        format!("is not among the files that are served from {}", dir.display())
    } else {
        return None;
    };
    Some(format!(
        "`{file}` {fault}; give its path within `node.page_dir`, such as index.html"
    ))
}

/// Whether a path within a page is served: no part of it is empty or hidden.
pub(super) fn is_public(path: &str) -> bool {
    path.split('/').all(|part| !part.is_empty() && !part.starts_with('.'))
}

pub(super) fn is_html(file: &str) -> bool {
    let kind = file.rsplit_once('.').map(|(_, kind)| kind.to_ascii_lowercase());
    matches!(kind.as_deref(), Some("html" | "htm"))
}

fn check_page_dir(config: &Config, faults: &mut Faults) {
    const KEY: &str = "node.page_dir";
    let Some(given) = &config.node.page_dir else { return };
    if config.node.demo_page {
        faults.rule(
            KEY,
            "`node.demo_page` is set too, and has the same paths; keep one of the two",
        );
    }
    let dir = match given.read_dir().and_then(|_| given.canonicalize()) {
        Ok(dir) => dir,
        Err(error) => {
            return faults.rule(
                KEY,
                format!("{} is no folder that can be read: {error}", given.display()),
            );
        }
    };
    let private = [
        ("node.data_dir", Some(&config.node.data_dir)),
        ("tls.key", config.tls.key.as_ref()),
        ("cluster.secret_file", config.cluster.secret_file.as_ref()),
        ("cluster.secret_next_file", config.cluster.secret_next_file.as_ref()),
        ("ops.token_file", config.ops.token_file.as_ref()),
    ];
    for (key, path) in private {
        // The data directory may not be there yet.
        let path = path.and_then(|path| std::path::absolute(path).ok());
        let nearest = path.and_then(|path| path.ancestors().find_map(|path| path.canonicalize().ok()));
        if nearest.is_some_and(|path| path.starts_with(&dir)) {
            faults.rule(
                KEY,
                format!("would publish `{key}`; name a folder with the page alone, such as dist"),
            );
        }
    }
}

fn check_limits(config: &Config, faults: &mut Faults) {
    let limits = &config.limits;
    let counts = [
        ("limits.rates_per_player", limits.rates_per_player),
        ("limits.sessions_per_player", limits.sessions_per_player),
        ("limits.requests_per_player", limits.requests_per_player),
        ("limits.connections", limits.connections),
        ("limits.matches_per_session", limits.matches_per_session),
        ("limits.channels_per_session", limits.channels_per_session),
        ("limits.created_per_player", limits.created_per_player),
        ("limits.sleeping_per_player", limits.sleeping_per_player),
        ("chat.keep_lines", config.chat.keep_lines),
        ("social.notifications", config.social.notifications),
        ("limits.storage_values", limits.storage_values),
        ("limits.modules", limits.modules),
        ("limits.module_versions", limits.module_versions),
    ];
    for (key, _) in counts.iter().filter(|(_, count)| *count == 0) {
        faults.rule(key, "must be at least 1");
    }
    // The least memory of a guest is one page (64 KiB), and the least frame with which a session can open is 1 KiB.
    let sizes = [
        ("limits.frame", limits.frame.bytes(), 1 << 10),
        ("limits.outbox", limits.outbox.bytes(), 64 << 10),
        ("limits.match_memory", limits.match_memory.bytes(), 64 << 10),
        ("limits.storage_value", limits.storage_value.bytes(), 1 << 10),
        ("limits.module", limits.module.bytes(), 64 << 10),
    ];
    for (key, bytes, least) in sizes.iter().filter(|(_, bytes, least)| bytes < least) {
        faults.rule(
            key,
            format!("{bytes} bytes are too few; the least is {} KiB", least >> 10),
        );
    }
    if limits.module.bytes() > MODULE_BYTES_MAX {
        let most = MODULE_BYTES_MAX >> 20;
        faults.rule("limits.module", format!("must be at most {most} MiB"));
    }
    let (value, total) = (config.content.value.bytes(), config.content.total.bytes());
    if value == 0 || value > CONTENT_BYTES_MAX as u64 {
        let most = CONTENT_BYTES_MAX >> 20;
        faults.rule("content.value", format!("must be above 0 and at most {most} MiB"));
    }
    if total < value {
        faults.rule("content.total", "must hold at least one value (content.value)");
    }
    let waits = [
        ("drain.deadline", config.drain.deadline),
        ("limits.match_cpu", limits.match_cpu.unwrap_or_default()),
        ("limits.match_cpu_max", limits.match_cpu_max.unwrap_or_default()),
        ("queues.reserve", config.queues.reserve),
    ];
    for (key, duration) in waits.iter().filter(|(_, duration)| *duration > WAIT_MAX) {
        let written = print_duration(*duration);
        faults.rule(key, format!("{written} is hardly meant; minutes are written `5m`"));
    }
    if !(1..=10_000).contains(&limits.match_failures) {
        faults.rule("limits.match_failures", "must be 1 to 10000");
    }
    if limits.match_cpu_max.is_some_and(|max| Some(max) < limits.match_cpu) {
        faults.rule("limits.match_cpu_max", "must be at least limits.match_cpu");
    }
    if config.matches.log.bytes() > 256 << 10 {
        faults.rule("matches.log", "must be at most 256KiB");
    }
    if !(64 << 10..=256 << 20).contains(&config.matches.recording_size.bytes()) {
        faults.rule("matches.recording_size", "must be 64KiB to 256MiB");
    }
    if config.matches.recordings_total.bytes() < 64 << 10 {
        faults.rule("matches.recordings_total", "must be at least 64KiB");
    }
    if config.matches.recordings_for.is_zero() {
        faults.rule(
            "matches.recordings_for",
            "must be more than 0s; `record = \"failed\"` turns whole recordings off",
        );
    }
    if config.matches.image_rate.bytes() < 64 << 10 {
        faults.rule("matches.image_rate", "must be at least 64KiB");
    }
    if config.listen.gather.as_millis() > 50 {
        faults.rule("listen.gather", "must be at most 50ms");
    }
    let durations = [
        ("limits.match_cpu", limits.match_cpu.unwrap_or(WAIT_MAX)),
        ("limits.match_cpu_max", limits.match_cpu_max.unwrap_or(WAIT_MAX)),
        ("limits.time_per_player", limits.time_per_player.unwrap_or(WAIT_MAX)),
        ("matches.empty_after", config.matches.empty_after),
        ("matches.empty_max", config.matches.empty_max),
        ("matches.store_every", config.matches.store_every),
        ("matches.records_for", config.matches.records_for),
        ("ops.audit_for", config.ops.audit_for),
        ("chat.keep", config.chat.keep),
        ("social.notifications_for", config.social.notifications_for),
    ];
    for (key, _) in durations.iter().filter(|(_, duration)| duration.as_millis() == 0) {
        faults.rule(key, "must be at least 1ms");
    }
}

/// Rejects duplicates in `modules.keys`. During a rotation an operator could remove one copy and leave the other.
fn check_module_keys(config: &Config, faults: &mut Faults) {
    let keys = &config.modules.keys;
    for (place, key) in keys.iter().enumerate() {
        if keys[..place].contains(key) {
            faults.rule("modules.keys", format!("`{key}` stands there twice"));
        }
    }
}

pub(super) fn check_backend(config: &Config, faults: &mut Faults) {
    let allowed = |c: u8| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, b'-' | b'_');
    let mut check_name = |key: &str, name: Option<&String>| {
        if let Some(name) = name.filter(|name| !(1..=64).contains(&name.len()) || !name.bytes().all(allowed)) {
            faults.rule(
                key,
                format!("{name:?} must be 1 to 64 of a-z, 0-9, '-' and '_', as a module's name is"),
            );
        }
    };
    check_name("backend.gates", config.backend.gates.as_ref());
    for (name, module) in &config.modules.by_name {
        check_name(&format!("modules.{name}.namespace"), module.namespace.as_ref());
    }
    // A commit is repeated for as long as an outage lasts, and the lease of a pair of nodes is a quarter of an hour.
    if config.backend.keys_for < std::time::Duration::from_secs(3_600) {
        faults.rule(
            "backend.keys_for",
            "must be at least 1h: a commit whose key is forgotten counts again",
        );
    }
    if config.backend.receipts_per_player.bytes() < 1 << 20 {
        faults.rule(
            "backend.receipts_per_player",
            "must be at least 1MiB, which holds one answer of the longest kind",
        );
    }
}

fn check_queue(at: &str, queue: &Queue, faults: &mut Faults) {
    if queue.module.is_none() {
        faults.rule(
            &format!("{at}.module"),
            "needed: the module whose matches the queue forms",
        );
    }
    if queue.min_players == 0 || queue.max_players < queue.min_players {
        let (min, max) = (queue.min_players, queue.max_players);
        faults.rule(
            &format!("{at}.max_players"),
            format!("{min} to {max} players form no match"),
        );
    }
    if queue.teams == 0 || !queue.max_players.is_multiple_of(queue.teams.max(1)) {
        let (players, teams) = (queue.max_players, queue.teams);
        faults.rule(
            &format!("{at}.teams"),
            format!("{players} players do not split evenly into {teams} teams"),
        );
    }
    let skill = &queue.skill;
    let has_rule = skill.window.is_some() || skill.widen.is_some() || skill.every.is_some();
    if skill.holder().is_none() && has_rule {
        faults.rule(
            &format!("{at}.skill.property"),
            "needed: the property that holds the number, or `board` in its place",
        );
    }
    if skill.holder().is_some() && skill.window.is_none() {
        faults.rule(
            &format!("{at}.skill.window"),
            "needed: how far apart two players may be at first",
        );
    }
    if skill.widen.is_some() != skill.every.is_some() {
        faults.rule(
            &format!("{at}.skill.every"),
            "`widen` and `every` are needed both or not at all",
        );
    }
    for (key, value) in [("window", skill.window), ("widen", skill.widen)] {
        if value.is_some_and(|value| !value.is_finite() || value < 0.0) {
            faults.rule(&format!("{at}.skill.{key}"), "must be at least 0");
        }
    }
    if skill.every.is_some_and(|every| every.as_millis() == 0) {
        faults.rule(&format!("{at}.skill.every"), "must be at least 1ms");
    }
    if skill.board.as_ref().is_some_and(|board| board.trim().is_empty()) {
        faults.rule(&format!("{at}.skill.board"), "must be the name of a leaderboard");
    }
    if queue.rtt.every.as_millis() == 0 {
        faults.rule(&format!("{at}.rtt.every"), "must be at least 1ms");
    }
    if queue.max_waiting == 0 {
        faults.rule(&format!("{at}.max_waiting"), "must be at least 1");
    }
    if queue.expires.is_zero() {
        faults.rule(&format!("{at}.expires"), "must be longer than 0");
    }
}

fn check_world(at: &str, world: &World, faults: &mut Faults) {
    if world.consistent == Some(false) {
        let problem = "`false` has no effect, since every world is restored as a whole: remove the key";
        faults.warn(&Source::Rule, &format!("{at}.consistent"), problem);
    }
    if world.zones.is_empty() {
        faults.rule(&format!("{at}.zones"), "needed: a world has at least one zone");
    } else if world.standing_zones().next().is_none() {
        faults.rule(
            &format!("{at}.zones"),
            "needed: a zone that is no pattern, as the entry",
        );
    }
    for (name, zone) in &world.zones {
        let at = format!("{at}.zones.{name}");
        match name.strip_suffix('*') {
            Some(_) if zone.max == Some(0) => faults.rule(&format!("{at}.max"), "must be at least 1"),
            Some(_) if zone.empty_after.is_some_and(|after| after.as_secs() == 0) => {
                faults.rule(
                    &format!("{at}.empty_after"),
                    "must be at least 1s, in which the first player arrives",
                );
            }
            None if zone.max.is_some() || zone.empty_after.is_some() => {
                faults.rule(&at, "`max` and `empty_after` are for a pattern, whose name ends in `*`");
            }
            Some(_) | None => {}
        }
    }
    if let Some(entry) = world.entry.as_ref().filter(|entry| !world.has_standing(entry)) {
        faults.rule(&format!("{at}.entry"), format!("`{entry}` is no zone of this world"));
    }
    for pair in &world.neighbours {
        if pair.len() != 2 {
            faults.rule(
                &format!("{at}.neighbours"),
                format!("`{}` is not a pair of zones", pair.join(", ")),
            );
        }
    }
}

fn unreadable(path: &Path) -> Option<String> {
    let error = std::fs::read(path).err()?;
    Some(format!("{} cannot be read: {error}", path.display()))
}
