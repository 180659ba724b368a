//! Detects variables that nobody has expanded in configuration values, such as `$(POD_IP)`.

use super::env_file::{STEP, is_free_form, is_secret};
use super::faults::{Faults, Source};
use super::postgres_hosts::PostgresHosts;
use super::raw::{Node, Raw};
use super::setting::child;
use super::urls::unquoted;

/// The sections and keys that hold only names and addresses, and may be quoted in messages. Others may be secret, so are never printed.
const NOT_SECRET: [&str; 6] = [
    "node.",
    "listen.",
    "advertise.",
    "cluster.name",
    "cluster.seeds",
    "cluster.dns",
];

/// The raw configuration values that contain unexpanded variables, collected before parsing.
#[derive(Debug, Default)]
pub(super) struct Leftovers {
    /// Each value's key, source and text.
    unexpanded: Vec<(String, Source, String)>,
}

impl Leftovers {
    pub(super) fn find(raw: &Raw) -> Self {
        let mut found = Self::default();
        found.search(raw, "");
        found
    }

    fn search(&mut self, raw: &Raw, key: &str) {
        let texts: Vec<&str> = match &raw.node {
            Node::Table(table) => {
                let ours = table.iter().filter(|(name, _)| !is_free_form(name));
                return ours.for_each(|(name, raw)| self.search(raw, &child(key, name)));
            }
            Node::Text(text) => vec![text],
            Node::Toml(toml::Value::Array(items)) => items.iter().filter_map(toml::Value::as_str).collect(),
            Node::Toml(value) => value.as_str().into_iter().collect(),
        };
        if let Some(text) = texts.into_iter().find(|text| variable_in(text).is_some()) {
            self.unexpanded.push((key.into(), raw.source.clone(), text.into()));
        }
    }

    /// Reports the variables. Call it after all other checks: an unexpanded variable is an error if its key already has one, and otherwise
    /// usually a warning.
    pub(super) fn report(self, faults: &mut Faults) {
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
            // Anybody could guess such a secret.
            if is_secret(key) && variable == text.trim() && !variable.contains(char::is_lowercase) {
                faults.replace(source, key, format!("{problem} {STEP}"));
            } else if is_place || (is_meant && faults.iter().any(|fault| fault.key == *key)) {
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
