//! Normalizes and checks URLs as people write them: schemes in any case, passwords that should have been escaped.
//! [`mask`] hides the secrets of a URL wherever it is shown.

use std::str::FromStr;

use sqlx::postgres::PgConnectOptions;
use url::Url;
use url::form_urlencoded;

use super::postgres_hosts::PostgresHosts;
use super::units::Secret;

/// The hint in error messages that explains how to escape reserved characters in a password.
const ESCAPES: &str = "in a user name or password `@` is written %40, `/` %2F, `?` %3F, `#` %23, `%` %25 and `:` %3A";

/// The URL with its scheme in lower case, without surrounding white space or quotation marks.
pub(super) fn normalize(url: &str) -> String {
    let url = unquoted(url.trim());
    match url.split_once(':') {
        Some((scheme, rest))
            if scheme.chars().all(|c| c.is_ascii_alphanumeric() || c == '+') && rest.starts_with("//") =>
        {
            format!("{}:{rest}", scheme.to_ascii_lowercase())
        }
        Some(_) | None => url.to_owned(),
    }
}

/// Returns the `host:port` of an `https` URL without a path, and any other text as [`normalize`] does.
pub(super) fn host_and_port_of_https(text: &str) -> String {
    let text = normalize(text);
    let url = url::Url::parse(&text).ok();
    let url = url.filter(|url| url.scheme() == "https" && url.path() == "/" && url.query().is_none());
    let address = url.and_then(|url| Some(format!("{}:{}", url.host()?, url.port_or_known_default()?)));
    address.unwrap_or(text)
}

/// Normalizes a database URL as [`normalize`] does. It also accepts `sqlite:path` without the slashes, as other programs write it.
pub(super) fn normalize_store(url: &str) -> String {
    let url = normalize(url);
    match url.strip_prefix("sqlite:") {
        Some(path) => format!("sqlite://{}", path.strip_prefix("//").unwrap_or(path)),
        None => url,
    }
}

/// Reads the URL of a database as `store.url` is read. The error says what is wrong, and nothing that may be secret.
pub fn parse_store_url(text: &str) -> Result<String, String> {
    let url = normalize_store(text);
    check_store(&url).map(|()| url)
}

/// Removes the quotation marks that `docker run --env-file` leaves around a value.
pub(super) fn unquoted(text: &str) -> &str {
    let within = |mark: char| {
        text.strip_prefix(mark)?
            .strip_suffix(mark)
            .filter(|inner| !inner.contains(mark))
    };
    within('"').or_else(|| within('\'')).unwrap_or(text)
}

/// An origin as browsers send it: scheme and host in lower case, without a trailing slash or the scheme's default port.
/// Text that is not an origin is returned in lower case.
pub(super) fn normalize_origin(origin: &str) -> String {
    let bare = unquoted(origin.trim()).trim_end_matches('/').to_ascii_lowercase();
    match Url::parse(&bare) {
        Ok(url) if url.origin().is_tuple() && bare.matches('/').count() == 2 && !bare.contains(['@', '?', '#']) => {
            url.origin().ascii_serialization()
        }
        Ok(_) | Err(_) => bare,
    }
}

/// Checks that this is the URL of a database. Errors contain nothing of the URL but names of parameters, as the rest may be secret.
pub(super) fn check_store(url: &str) -> Result<(), String> {
    const UNKNOWN: &str = "is neither `sqlite://path` nor `postgres://…`";
    match url.split_once("://") {
        Some(("sqlite", _)) => Ok(()),
        Some(("postgres" | "postgresql", rest)) => check_postgres(url, rest),
        Some(_) | None => Err(UNKNOWN.into()),
    }
}

fn check_postgres(url: &str, rest: &str) -> Result<(), String> {
    if rest.contains('#') {
        return Err(format!("has a `#`, which ends a URL: {ESCAPES}"));
    }
    // An unescaped `/` or `?` in a password ends the host part too early. The rest of the password then stands before
    // an `@` in the path or query.
    let (_, tail) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    if let Some((before, _)) = tail.split_once('@') {
        let parameter = before.split_once('?').and_then(|(_, query)| query.rsplit('&').next());
        let name = parameter
            .and_then(|parameter| parameter.split_once('='))
            .map(|(name, _)| name);
        if !name.is_some_and(|name| MAY_HOLD_AT.contains(&name)) {
            return Err(format!("has an `@` behind a `/` or `?`: {ESCAPES}"));
        }
    }
    PostgresHosts::of(url)?.urls.iter().try_for_each(|url| check_host(url))
}

fn check_host(url: &str) -> Result<(), String> {
    let parsed = Url::parse(url).map_err(|error| format!("is no URL ({error}): {ESCAPES}"))?;
    for (name, _) in parsed.query_pairs() {
        // The driver logs unknown parameters with their value.
        if matches!(&*name, "pass" | "passwd" | "pwd" | "pw" | "sslpassword") {
            return Err(format!(
                "has a parameter `{name}`, which is not known; the password's is `password`"
            ));
        }
    }
    PgConnectOptions::from_str(url)
        .map(|_| ())
        .map_err(|error| format!("cannot be used ({error}): {ESCAPES}"))
}

/// Parameters of a PostgreSQL URL that may contain an `@`.
const MAY_HOLD_AT: [&str; 6] = ["user", "password", "dbname", "application_name", "options", "host"];

/// Whether a parameter of this name holds a secret. `sslkey` does not: it is the path of a file.
fn is_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let words = ["pass", "pwd", "secret", "token", "key", "auth", "credential", "sig"];
    !matches!(name.as_str(), "sslkey" | "ssl-key") && words.iter().any(|word| name.contains(word))
}

/// The URL with its secrets masked: a password before the host, escaped or not, and parameters that hold one.
pub fn mask(url: &str) -> String {
    const MASK: &str = Secret::MASK;
    let (scheme, rest) = url.split_at(url.find("://").map_or(0, |end| end + 3));
    let is_query = |(start, _): &(usize, &str)| {
        let name = rest[start + 1..].split(['=', '&', '@', '/']).next().unwrap_or_default();
        rest[start + 1 + name.len()..].starts_with('=')
    };
    let query = rest
        .match_indices('?')
        .find(is_query)
        .map_or(rest.len(), |(start, _)| start);
    let (place, query) = rest.split_at(query);
    let place = match place.rsplit_once('@') {
        None => place.to_owned(),
        Some((user, host)) => match user.split_once(':') {
            Some((user, _)) => format!("{user}:{MASK}@{host}"),
            // Some services accept a token as the user name. A database's user name is not secret.
            None if scheme.starts_with("http") => format!("{MASK}@{host}"),
            None => place.to_owned(),
        },
    };
    let mut after_secret = false;
    let masked = query.split('&').map(|parameter| {
        let name = parameter.split('=').next().unwrap_or_default();
        let decoded = form_urlencoded::parse(name.trim_start_matches('?').as_bytes()).next();
        // A parameter without a name is the rest of a password that contains an `&`.
        let is_rest = after_secret && !parameter.contains('=');
        after_secret = is_rest || decoded.is_some_and(|(name, _)| is_secret(&name));
        match after_secret {
            true if is_rest => MASK.to_owned(),
            true => format!("{name}={MASK}"),
            false => parameter.to_owned(),
        }
    });
    let masked = masked.collect::<Vec<_>>().join("&");
    format!("{scheme}{place}{masked}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_hidden_wherever_a_url_carries_one() {
        let check = |url: &str, expected: &str| assert_eq!(mask(url), expected.replace('…', Secret::MASK), "{url}");
        check("postgres://rook:hunter2@db/rookery", "postgres://rook:…@db/rookery");
        check("postgres://rook:hunt@er2@db/rookery", "postgres://rook:…@db/rookery");
        check("postgres://rook:hunt%40er2@db/rookery", "postgres://rook:…@db/rookery");
        check("postgres://rook:hunt/er?2@db/rookery", "postgres://rook:…@db/rookery");
        check(
            "postgres://db/rookery?password=hunter2",
            "postgres://db/rookery?password=…",
        );
        check(
            "postgres://db/rookery?sslmode=require&pass%77ord=hunter2&user=me@home",
            "postgres://db/rookery?sslmode=require&pass%77ord=…&user=me@home",
        );
        check(
            "postgres://db/r?password=hun&ter2&user=me",
            "postgres://db/r?password=…&…&user=me",
        );
        check(
            "postgres://a:b@db/r?PASSWORD=hunter@2",
            "postgres://a:…@db/r?PASSWORD=…",
        );
        check("http://me:hunter2@collector:4318", "http://me:…@collector:4318");
        check("http://hunter2@collector:4318", "http://…@collector:4318");
        check("https://c/v1/traces?api-key=hunter2", "https://c/v1/traces?api-key=…");
        for url in [
            "sqlite://rookery.db",
            "postgres://rook@db:5432/rookery?sslmode=require&sslkey=/a/key",
            "http://collector:4318/v1/traces",
            "",
            "?",
        ] {
            check(url, url);
        }
    }

    #[test]
    fn a_password_that_needs_escaping_is_found_and_the_rule_given() {
        let refused = |url: &str| {
            let problem = check_store(url).expect_err(url);
            assert!(problem.contains("`@` is written %40"), "{url}: {problem}");
            for part in ["hunter", "ss", "w0"] {
                assert!(!problem.replace("password", "").contains(part), "{url}: {problem}");
            }
        };
        refused("postgres://rook:hunter/2@db/rookery");
        refused("postgres://rook:12/hunter@db/rookery");
        refused("postgres://rook:12?hunter@db/rookery");
        refused("postgres://rook:hunter#2@db/rookery");
        refused("postgres://rook:p@ss/w0@db/rookery");
        refused("postgres://rook:p@ss?w0=1@db/rookery");
        refused("postgres://rook:hunter%ff@db/rookery");
        refused("postgres://rook:hunter/rookery");
        for url in [
            "postgres://rook:p%40%2F%23%25%3A@db/rookery",
            "postgresql://rook:p@ss:w0rd@db:5432/rookery?sslmode=require&application_name=a@b",
            "postgres://rook:100%@db/rookery?connect_timeout=3&channel_binding=require",
            "postgres:///rookery?host=/run/postgresql&password=p@ss/w0rd",
            "postgres://db",
            "sqlite:///var/lib/rookery.db",
        ] {
            assert_eq!(check_store(url), Ok(()), "{url}");
        }
        let misnamed = check_store("postgres://db/rookery?passwd=hunter2").unwrap_err();
        assert_eq!(
            misnamed,
            "has a parameter `passwd`, which is not known; the password's is `password`"
        );
    }

    #[test]
    fn urls_and_origins_have_one_form() {
        let url = |text: &str, expected: &str| assert_eq!(normalize(text), expected);
        url("POSTGRES://Rook@DB/Rookery\r\n", "postgres://Rook@DB/Rookery");
        url("'SQLite://Rookery.db'", "sqlite://Rookery.db");
        url("play.example.org:443", "play.example.org:443");
        let origin = |text: &str, expected: &str| assert_eq!(normalize_origin(text), expected);
        origin("https://Play.Example.org/", "https://play.example.org");
        origin("HTTPS://play.example.org:443", "https://play.example.org");
        origin("http://localhost:8080", "http://localhost:8080");
        origin("https://zoë.example", "https://xn--zo-ija.example");
        origin("capacitor://localhost/", "capacitor://localhost");
        origin("https://a/b", "https://a/b");
        origin("*", "*");
        origin("example.org", "example.org");
    }
}
