//! Reads a PostgreSQL URL with several hosts and `target_session_attrs`, as libpq does. The driver takes one host, so each gets a URL.

use url::form_urlencoded;

/// The most hosts in one URL. It is more than any PostgreSQL cluster has, and a node may query all of them at once.
const HOSTS_MAX: usize = 32;

#[derive(Debug, PartialEq, Eq)]
pub struct PostgresHosts {
    /// One single-host URL for each host, in the order given.
    pub urls: Vec<String>,
    /// Whether `target_session_attrs` rules out servers that accept no writes.
    pub needs_writes: bool,
}

impl PostgresHosts {
    /// Splits a PostgreSQL URL with one or more hosts into a URL for each host.
    ///
    /// # Errors
    /// A message that names the fault in the hosts, the ports or `target_session_attrs`. It repeats no part of the URL.
    pub fn of(url: &str) -> Result<Self, String> {
        let (place, query) = url.split_once('?').unwrap_or((url, ""));
        let authority = place.find("://").map_or(0, |at| at + 3);
        let end = place[authority..].find('/').map_or(place.len(), |len| authority + len);
        let start = place[..end].rfind('@').map_or(authority, |at| at + 1);
        let list = |text: &str| Vec::from_iter(text.split(',').map(|item| item.trim().to_owned()));

        let (mut lists, mut others, mut needs_writes) = (Vec::new(), Vec::new(), false);
        for (name, value) in form_urlencoded::parse(query.as_bytes()) {
            match &*name {
                "host" | "hostaddr" | "port" => lists.push((name, list(&value))),
                "target_session_attrs" => needs_writes = demands_writes(&value)?,
                _ => others.push((name, value)),
            }
        }
        let hosts = list(&place[start..end]);
        let of_hosts = lists.iter().filter(|(name, _)| name != "port");
        let count = of_hosts.map(|(_, items)| items.len()).fold(hosts.len(), usize::max);
        if count > HOSTS_MAX {
            return Err(format!("names {count} hosts, and at most {HOSTS_MAX} are taken"));
        }
        let named = lists.iter().map(|(name, items)| (&**name, items));
        for (name, items) in named.chain([("host", &hosts)]) {
            if ![1, count].contains(&items.len()) {
                let len = items.len();
                return Err(format!(
                    "has {len} values of `{name}` for {count} hosts: give one, or one for each"
                ));
            }
            if name != "port" && items.len() > 1 && items.contains(&String::new()) {
                return Err("has an empty entry in its list of hosts".into());
            }
        }
        let url_of = |host: usize| {
            let own = lists.iter().map(|(name, items)| (name, &items[host % items.len()]));
            let mut query = form_urlencoded::Serializer::new(String::new());
            query.extend_pairs(own.filter(|(_, item)| !item.is_empty()));
            let (host, query) = (&hosts[host % hosts.len()], query.extend_pairs(&others).finish());
            // libpq takes a user without a host, and a parser of URLs does not. A parameter `host` overrides this one.
            let host = if host.is_empty() && start > authority {
                "localhost"
            } else {
                host
            };
            let mark = if query.is_empty() { "" } else { "?" };
            format!("{}{host}{}{mark}{query}", &place[..start], &place[end..])
        };
        let urls = (0..count).map(url_of).collect();
        Ok(Self { urls, needs_writes })
    }
}

fn demands_writes(attributes: &str) -> Result<bool, String> {
    match attributes.trim().to_ascii_lowercase().replace('_', "-").as_str() {
        "read-write" | "primary" => Ok(true),
        "" | "any" | "prefer-standby" => Ok(false),
        "read-only" | "standby" => {
            Err("asks for a standby by `target_session_attrs`, but nodes write: use `read-write`".into())
        }
        _ => Err("has a `target_session_attrs` that is none of `any`, `read-write` and `primary`".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_host_of_a_list_gets_its_own_url() {
        for (url, expected, needs_writes) in [
            ("u:p,@q@a/db?sslmode=require", "u:p,@q@a/db?sslmode=require", false),
            (
                "u@a:1, [::1]:2,c/db?target_session_attrs=read-write",
                "u@a:1/db u@[::1]:2/db u@c/db",
                true,
            ),
            ("a,b?port=7&target_session_attrs=Primary", "a?port=7 b?port=7", true),
            (
                "/db?host=a,b&port=1,&user=u",
                "/db?host=a&port=1&user=u /db?host=b&user=u",
                false,
            ),
            ("u@/db?host=a%2Cb", "u@localhost/db?host=a u@localhost/db?host=b", false),
        ] {
            let url = format!("postgres://{url}");
            let urls = expected.split(' ').map(|rest| format!("postgres://{rest}")).collect();
            assert_eq!(PostgresHosts::of(&url), Ok(PostgresHosts { urls, needs_writes }));
            assert_eq!(crate::parse_store_url(&url), Ok(url));
        }
    }

    #[test]
    fn a_wrong_list_is_refused_with_its_cause() {
        for (url, cause) in [
            ("/db?host=a,b&port=1,2,3", "3 values of `port` for 2 hosts"),
            ("a,/db", "empty entry"),
            ("a/db?target_session_attrs=standby", "nodes write"),
            ("a/db?target_session_attrs=rw", "none of"),
            (&"a,".repeat(40), "at most 32"),
        ] {
            let problem = crate::parse_store_url(&format!("postgres://{url}")).unwrap_err();
            assert!(problem.contains(cause), "{url}: {problem}");
        }
    }
}
