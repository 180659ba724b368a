//! Detects shell syntax left in configuration values: quotation marks, which `docker run --env-file` passes on, and unexpanded variables.
//!
//! Invariant: a value with which a node of an earlier release ran keeps its meaning, and gets at most a warning. A cluster whose name has
//! quotation marks must keep that name.

use super::faults::{Faults, Source};
use super::postgres_hosts::PostgresHosts;
use super::raw::{Node, Raw};
use super::setting::child;
use super::units::Secret;
use super::urls::unquoted;

/// Keys whose last segment is listed here, or ends in `_file`, have quotation marks stripped from their environment value. Their values
/// could not work with the marks.
const UNQUOTED: [&str; 7] = [
    "affinity_cookie",
    "ca",
    "cert",
    "key",
    "page_dir",
    "page_fallback",
    "peer",
];

/// The tables whose keys and values the game defines freely. They are not searched for quotation marks or unexpanded variables.
const FREE_FORM: [&str; 2] = ["params", "headers"];

/// The sections and keys that hold only names and addresses, and may be quoted in messages. Others may be secret, so are never printed.
const NOT_SECRET: [&str; 6] = [
    "node.",
    "listen.",
    "advertise.",
    "cluster.name",
    "cluster.seeds",
    "cluster.dns",
];

/// The raw configuration values that contain quotation marks or unexpanded variables, collected before parsing.
#[derive(Debug, Default)]
pub(super) struct Leftovers {
    /// The keys whose environment variables have quotation marks around the value.
    quoted: Vec<String>,
    /// The values with an unexpanded variable: each one's key, source and text.
    unexpanded: Vec<(String, Source, String)>,
}

impl Leftovers {
    /// Finds values with quotation marks or unexpanded variables. Also strips the marks where that cannot change a working setting.
    pub(super) fn find(raw: &mut Raw) -> Self {
        let mut found = Self::default();
        found.search(raw, "");
        found
    }

    fn search(&mut self, raw: &mut Raw, key: &str) {
        let texts: Vec<&str> = match &mut raw.node {
            Node::Table(table) => {
                let ours = table.iter_mut().filter(|(name, _)| !FREE_FORM.contains(&name.as_str()));
                return ours.for_each(|(name, raw)| self.search(raw, &child(key, name)));
            }
            Node::Text(text) => {
                let bare = unquoted(text.trim());
                let word = key.rsplit('.').next().unwrap_or_default();
                match bare != text.trim() && raw.source == Source::Environment {
                    true if word.ends_with("_file") || UNQUOTED.contains(&word) => *text = bare.to_owned(),
                    true => self.quoted.push(key.into()),
                    false => {}
                }
                vec![text]
            }
            Node::Toml(toml::Value::Array(items)) => items.iter().filter_map(toml::Value::as_str).collect(),
            Node::Toml(value) => value.as_str().into_iter().collect(),
        };
        if let Some(text) = texts.into_iter().find(|text| variable_in(text).is_some()) {
            self.unexpanded.push((key.into(), raw.source.clone(), text.into()));
        }
    }

    /// Reports quotation marks and unexpanded variables. Call it after all other checks: an unexpanded variable is an error if its key
    /// already has one, and otherwise usually a warning. `shown` is the configuration as it is printed, in which `ops_token` is masked.
    pub(super) fn report(self, shown: Option<toml::Value>, ops_token: Option<&Secret>, faults: &mut Faults) {
        for key in &self.quoted {
            let value = key.split('.').fold(shown.as_ref(), |value, word| value?.get(word));
            let value = match key.as_str() {
                "ops.token" => ops_token.map(Secret::expose),
                _ => value.and_then(toml::Value::as_str),
            };
            if value.is_some_and(|value| value != unquoted(value)) {
                let problem = "has quotation marks, which count as part of the value (`docker run --env-file` passes them on): remove \
                               them, unless running nodes or stored data depend on them";
                faults.warn(&Source::Environment, key, problem);
            }
        }
        for (key, source, text) in &self.unexpanded {
            let variable = variable_in(text).unwrap_or_default();
            let may_be_secret = !NOT_SECRET.iter().any(|start| key.starts_with(start));
            let shown = match may_be_secret {
                true => "a variable".to_owned(),
                false => format!("`{variable}`"),
            };
            let problem = format!(
                "{shown} was not expanded: write its value into {key}, or define it where that is set (in Kubernetes as `$(NAME)`, \
                 further up in `env`)"
            );
            let is_place = key == "advertise.peer" || (key == "store.url" && has_variable_as_host(text));
            // A password may well contain `$` and some letters.
            let is_meant = !may_be_secret || variable.ends_with([')', '}']) || variable == text.trim();
            if is_place || (is_meant && faults.iter().any(|fault| fault.key == *key)) {
                faults.replace(source, key, problem);
            } else if is_meant {
                faults.warn(source, key, problem);
            }
        }
    }
}

fn has_variable_as_host(url: &str) -> bool {
    let hosts = PostgresHosts::of(unquoted(url.trim())).map(|hosts| hosts.urls);
    let mut urls = hosts.into_iter().flatten().filter_map(|url| url::Url::parse(&url).ok());
    urls.any(|url| url.scheme().starts_with("postgres") && url.host_str().is_some_and(|host| host.contains('$')))
}

/// The first `$(NAME)`, `${NAME…}` or `$NAME` of a text.
fn variable_in(text: &str) -> Option<&str> {
    let is_letter = |c: char| c.is_ascii_alphabetic() || c == '_';
    text.match_indices('$').find_map(|(start, _)| {
        let rest = &text[start + 1..];
        let name = rest.strip_prefix(['(', '{']).unwrap_or(rest);
        let length = match rest.chars().next().filter(|_| name.starts_with(is_letter))? {
            '(' => rest.find(')')? + 1,
            '{' => rest.find('}')? + 1,
            _ => {
                rest.len()
                    - rest
                        .trim_start_matches(|c: char| is_letter(c) || c.is_ascii_digit())
                        .len()
            }
        };
        Some(&text[start..=start + length])
    })
}
