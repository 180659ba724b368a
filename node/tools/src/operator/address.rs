//! Parses the value of `--ops`. Nothing that it accepts can be an option of `ssh`, or mean anything to a shell that `ssh` starts.

use std::net::Ipv6Addr;

use axum::http::Uri;

/// The operators' listener of a node without configuration.
pub(super) const DEFAULT_LISTENER: &str = "127.0.0.1:7702";

/// How a node is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Address {
    /// The URL for messages, with a scheme and without a slash at its end.
    pub(super) url: String,
    pub(super) login: Option<Login>,
}

/// An SSH account on a server, and the operators' listener as seen from there. Omitted parts are left to the configuration of `ssh`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Login {
    pub(super) user: Option<String>,
    pub(super) host: String,
    pub(super) port: Option<u16>,
    pub(super) listener: String,
}

impl Address {
    pub(super) fn parse(given: &str) -> Option<Self> {
        let given = given.trim();
        let (scheme, rest) = match given.split_once("://") {
            Some((scheme, rest)) => (scheme.to_ascii_lowercase(), rest),
            // With a password it is the basic authentication of a proxy.
            None if given
                .split_once('@')
                .is_some_and(|(user, _)| !user.contains([':', '/'])) =>
            {
                ("ssh".into(), given)
            }
            None => ("http".into(), given),
        };
        let rest = rest.trim_end_matches('/');
        let url = format!("{scheme}://{rest}");
        let login = match scheme.as_str() {
            "ssh" => Some(Login::parse(rest)?),
            "http" | "https" if !rest.is_empty() && url.parse::<Uri>().is_ok() => None,
            _ => return None,
        };
        Some(Self { url, login })
    }
}

impl Login {
    /// Parses `[user@]host[:port][/[address:]port]`.
    fn parse(text: &str) -> Option<Self> {
        let (account, listener) = text.split_once('/').unwrap_or((text, DEFAULT_LISTENER));
        let listener = match port(listener) {
            Some(port) => format!("127.0.0.1:{port}"),
            None => host_and_port(listener)?.1.map(|_| listener.to_owned())?,
        };
        let (user, server) = match account.rsplit_once('@') {
            Some((user, server)) if user.split(['@', '+']).all(is_name) => (Some(user.to_owned()), server),
            Some(_) => return None,
            None => (None, account),
        };
        let (host, port) = host_and_port(server)?;
        Some(Self {
            user,
            host: host.into(),
            port,
            listener,
        })
    }
}

fn host_and_port(text: &str) -> Option<(&str, Option<u16>)> {
    let is_v6 = |host: &str| host.parse::<Ipv6Addr>().is_ok();
    let (host, port) = match text.rsplit_once(':') {
        _ if is_v6(text) => return Some((text, None)),
        Some((host, number)) if !text.ends_with(']') => (host, Some(port(number)?)),
        Some(_) | None => (text, None),
    };
    match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        Some(host) => is_v6(host).then_some((host, port)),
        None => is_name(host).then_some((host, port)),
    }
}

fn port(text: &str) -> Option<u16> {
    text.parse().ok().filter(|port| *port != 0 && !text.starts_with('+'))
}

fn is_name(text: &str) -> bool {
    let is_plain = |sign: char| sign.is_ascii_alphanumeric() || matches!(sign, '-' | '_' | '.');
    !text.is_empty() && !text.starts_with('-') && text.chars().all(is_plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_is_read_as_people_type_it() {
        for (given, expected) in [
            ("ssh://play", (None, "play", None, DEFAULT_LISTENER)),
            (
                " SSH://ana@play.example:22/\r\n",
                (Some("ana"), "play.example", Some(22), DEFAULT_LISTENER),
            ),
            ("ana@corp@play/7712", (Some("ana@corp"), "play", None, "127.0.0.1:7712")),
            (
                "root@2001:db8::1",
                (Some("root"), "2001:db8::1", None, DEFAULT_LISTENER),
            ),
            ("ssh://[::1]:2222/[::1]:7702", (None, "::1", Some(2222), "[::1]:7702")),
            ("ssh://[::1]/10.0.0.5:7702", (None, "::1", None, "10.0.0.5:7702")),
        ] {
            let Login {
                user,
                host,
                port,
                listener,
            } = Address::parse(given).unwrap().login.unwrap();
            assert_eq!((user.as_deref(), &*host, port, &*listener), expected);
        }
        for given in ["play:7702", "ana:secret@proxy:8080", "HTTPS://play/game/"] {
            assert_eq!(Address::parse(given).unwrap().login, None);
        }
    }

    #[test]
    fn options_and_signs_of_the_shell_are_refused() {
        for rest in [
            "", "-V", "a@-V", "-V@b", "@b", "a b", "a;b", "$a@b", "a:b@c", "%h", "a:0", "a/srv", "a/-V:1",
        ] {
            assert_eq!(Address::parse(&format!("ssh://{rest}")), None, "{rest}");
        }
    }
}
