//! Parses and checks `node.page_headers`, the headers that a node adds when it serves the files of a game's page.
//!
//! Invariant: a value of this type holds only valid headers, and none with which the node controls the framing, content type or caching of
//! its responses.

use std::collections::BTreeMap;
use std::path::Path;

use axum::http::{HeaderMap, HeaderName, HeaderValue};

use super::faults::Faults;
use super::raw::Raw;
use super::setting::{Setting, child, read_text, table_of};
use super::urls::unquoted;

pub(super) const KEY: &str = "node.page_headers";

const HEADERS_MAX: usize = 32;
/// The size limit for all header names and values together. By default nginx refuses a response whose headers exceed 4 KiB.
const BYTES_MAX: usize = 3 << 10;

/// The headers that cannot be configured, grouped by the reason that the error message gives.
const OWNED: [(&str, &[&str]); 5] = [
    (
        "it belongs to the connection",
        &[
            "connection",
            "content-length",
            "keep-alive",
            "proxy-authenticate",
            "proxy-connection",
            "te",
            "trailer",
            "transfer-encoding",
            "upgrade",
        ],
    ),
    (
        "the node derives it from each file, also from those that Unity has compressed",
        &["content-encoding", "content-type"],
    ),
    (
        "the node decides what is cached, so that a page never mixes two releases",
        &["age", "cache-control", "etag", "expires", "last-modified", "vary"],
    ),
    (
        "the node sets it itself",
        &[
            "accept-ranges",
            "content-range",
            "date",
            "location",
            "rookery-page",
            "server-timing",
            "set-cookie",
        ],
    ),
    ("the node always sends `nosniff`", &["x-content-type-options"]),
];

/// The headers whose effect reaches other ports of the host, or outlasts a rollback. Only an operator sets them.
const OF_THE_HOST: [&str; 5] = [
    "alt-svc",
    "clear-site-data",
    "nel",
    "report-to",
    "strict-transport-security",
];

/// The cross-origin isolation headers, each with its valid values. A browser silently ignores any other value.
const CHOICES: [(&str, &[&str]); 3] = [
    (
        "cross-origin-opener-policy",
        &[
            "same-origin",
            "same-origin-allow-popups",
            "noopener-allow-popups",
            "unsafe-none",
        ],
    ),
    (
        "cross-origin-embedder-policy",
        &["require-corp", "credentialless", "unsafe-none"],
    ),
    (
        "cross-origin-resource-policy",
        &["same-origin", "same-site", "cross-origin"],
    ),
];

/// Checked headers, by their names in lower case.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PageHeaders(BTreeMap<String, String>);

impl PageHeaders {
    /// Reads only `node.page_headers` from a configuration file, and ignores all other keys.
    pub fn of_file(file: &Path) -> Result<Self, Faults> {
        let mut faults = Faults::default();
        let whole = Raw::from_file(file, &mut faults);
        let raw = KEY.split('.').try_fold(whole, |mut raw, key| raw.keys()?.remove(key));
        let headers = raw.and_then(|raw| Self::read(raw, KEY, &mut faults));
        faults.is_empty().then(|| headers.unwrap_or_default()).ok_or(faults)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The names and values, in the order of the names.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// Merges these headers of a game release with the node's `own`, which take precedence.
    #[must_use]
    pub fn under(mut self, own: &Self) -> Self {
        self.0.extend(own.0.clone());
        self
    }

    pub fn to_map(&self) -> HeaderMap {
        let header = |(name, value): (&str, &str)| Some((name.parse().ok()?, HeaderValue::from_str(value).ok()?));
        self.iter().filter_map(header).collect::<HeaderMap<_>>()
    }

    pub(super) fn check_for_release(&self, faults: &mut Faults) {
        for (name, _) in self.iter().filter(|(name, _)| OF_THE_HOST.contains(name)) {
            let problem =
                "a release cannot set this, since it holds for the whole host; it belongs in the node's own file";
            faults.rule(&child(KEY, name), problem);
        }
    }
}

impl Setting for PageHeaders {
    fn read(raw: Raw, at: &str, faults: &mut Faults) -> Option<Self> {
        let (source, mut headers) = (raw.source.clone(), BTreeMap::new());
        for (given, raw) in table_of(raw, at, faults)? {
            let (path, source) = (child(at, &given.escape_debug().to_string()), raw.source.clone());
            match name_of(&given) {
                Err(problem) => faults.value(&source, &path, problem),
                Ok(name) if headers.contains_key(&name) => {
                    faults.value(&source, &path, "is there twice, in two spellings");
                }
                Ok(name) => {
                    let value = read_text(raw, &path, "a string", faults, |text| value_of(&name, text));
                    headers.extend(value.map(|value| (name, value)));
                }
            }
        }
        let bytes = headers.iter().map(|(name, value)| name.len() + value.len()).sum();
        for (what, amount, most) in [("headers", headers.len(), HEADERS_MAX), ("bytes", bytes, BYTES_MAX)] {
            if amount > most {
                faults.value(
                    &source,
                    at,
                    format!("{amount} {what} are more than the {most} that fit"),
                );
            }
        }
        Some(Self(headers))
    }

    fn show(&self) -> Option<toml::Value> {
        let entries = self.iter().map(|(name, value)| (name.to_owned(), value.into()));
        (!self.is_empty()).then(|| toml::Value::Table(entries.collect()))
    }
}

/// Normalises and checks a header name. `_` becomes `-`, because the name of an environment variable cannot contain a hyphen.
fn name_of(given: &str) -> Result<String, String> {
    let name = given.trim().to_ascii_lowercase().replace('_', "-");
    if HeaderName::try_from(&name).is_err() {
        return Err(
            r#"is not the name of a header; write a line as Cross-Origin-Opener-Policy = "same-origin""#.into(),
        );
    }
    match OWNED.iter().find(|(_, names)| names.contains(&name.as_str())) {
        Some((why, _)) => Err(format!("cannot be set: {why}; remove it")),
        None => Ok(name),
    }
}

fn value_of(name: &str, given: &str) -> Result<String, String> {
    let value = given.trim();
    if value.is_empty() {
        return Err("is empty; give it a value, or remove it".into());
    }
    if value.contains(['\r', '\n']) {
        return Err("has a line break; a header is one line".into());
    }
    if let Some(sign) = value.chars().find(|sign| !matches!(sign, ' '..='~' | '\t')) {
        return Err(format!(
            "has the character {sign:?}; a header takes only printable ASCII"
        ));
    }
    let Some((_, choices)) = CHOICES.iter().find(|(known, _)| *known == name) else {
        return Ok(value.into());
    };
    let (word, parameters) = value.split_at(value.find(';').unwrap_or(value.len()));
    let word = unquoted(word.trim()).to_ascii_lowercase();
    match choices.contains(&word.as_str()) {
        true => Ok(word + parameters.trim_end_matches([';', ' '])),
        false => Err(format!("`{value}` is not one of `{}`", choices.join("`, `"))),
    }
}

#[cfg(test)]
mod tests {
    use crate::{Config, GameSettings, Sources};

    fn of_release(lines: &str) -> Result<String, String> {
        let settings = GameSettings::parse(&format!("[node.page_headers]\n{lines}"));
        let headers = settings.map_err(|faults| faults.to_string())?.page_headers;
        assert_eq!(headers.to_map().len(), headers.iter().count());
        Ok(Vec::from_iter(headers.iter().map(|(name, value)| format!("{name}: {value}"))).join("|"))
    }

    #[test]
    fn headers_are_taken_as_people_type_them() {
        for line in [
            "Cross-Origin-Opener-Policy = 'same-origin'",
            "cross_origin_opener_policy = ' Same-Origin; '",
            "' CROSS-ORIGIN-OPENER-POLICY ' = '\"same-origin\"'",
        ] {
            assert_eq!(of_release(line).unwrap(), "cross-origin-opener-policy: same-origin");
        }
        assert_eq!(
            of_release("Cross-Origin-Embedder-Policy = 'require-corp; report-to=\"A\"'\n'X.Y' = \"'Self'\"").unwrap(),
            "cross-origin-embedder-policy: require-corp; report-to=\"A\"|x.y: 'Self'"
        );
        let variable = ("ROOKERY_NODE__PAGE_HEADERS__X_ROBOTS_TAG".into(), "none".into());
        let config = Config::load(Sources {
            environment: vec![variable],
            ..Sources::default()
        });
        assert_eq!(config.unwrap().node.page_headers.to_map()["x-robots-tag"], "none");
    }

    #[test]
    fn a_wrong_header_is_named_with_its_cause() {
        let many: String = (0..33).map(|n| format!("x-{n} = 'a'\n")).collect();
        for (lines, expected) in [
            (r#"X-A = "1\r\nSet-Cookie: a=b""#, "X-A: has a line break"),
            (r#""X-A\nX-B" = "1""#, r"X-A\nX-B: is not the name of a header"),
            ("'X-A:' = '1'", "is not the name of a header"),
            (r#"X-A = "a\u0000""#, r"has the character '\0'"),
            ("X-A = '’self’'", "only printable ASCII"),
            ("X-A = ' '", "is empty"),
            ("X-A = 1", "expected a string"),
            ("X-A = '1'\nx_a = '2'", "is there twice"),
            ("Content-Length = '0'", "belongs to the connection"),
            ("transfer_encoding = 'chunked'", "belongs to the connection"),
            ("Content-Encoding = 'br'", "that Unity has compressed"),
            ("Cache-Control = 'max-age=9'", "decides what is cached"),
            ("Set-Cookie = 'a=b'", "sets it itself"),
            ("Strict-Transport-Security = 'max-age=9'", "the node's own file"),
            ("Cross-Origin-Embedder-Policy = 'require-cors'", "one of `require-corp`"),
            (&many, "33 headers are more than the 32"),
            (&format!("X-A = '{}'", "a".repeat(3_070)), "3073 bytes are more"),
        ] {
            let fault = of_release(lines).unwrap_err();
            assert!(fault.contains(expected), "{lines}: {fault}");
        }
    }

    #[test]
    fn a_header_of_the_node_replaces_only_that_of_its_name() {
        let release = GameSettings::parse("node.page_headers = { X-A = '1', X-B = '1' }").unwrap();
        let config = Config::of_text("node.page_headers = { x-b = '2', Alt-Svc = 'clear' }").unwrap();
        assert_eq!(release.overridden_by(&config), ["node.page_headers.x-b"]);
        assert_eq!(
            Vec::from_iter(release.under(&config).page_headers.iter()),
            [("alt-svc", "clear"), ("x-a", "1"), ("x-b", "2")]
        );
    }
}
