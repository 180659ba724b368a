//! Adds a module's path to an endpoint's base URL.
//!
//! Servers and proxies read paths in different ways: some decode twice, take `\` for `/`, drop `;…` or normalize Unicode. A path is
//! refused if any of these readings could leave the base.

#![deny(clippy::disallowed_methods)]

use percent_encoding::percent_decode_str;
use unicode_normalization::UnicodeNormalization;
use url::Url;

const BYTES_MAX: usize = 8 << 10;

/// How many layers of percent-encoding are decoded when a path is checked. No legitimate path has more.
const DECODINGS_MAX: usize = 4;

const LEAVES: &str = "the path could leave the base URL; it may not have `..`, `//`, `\\`, `#` or control characters";

/// Appends a module's path, which may have a query, to an endpoint's base URL. Fails if the path could escape the base.
pub(super) fn below(base: &Url, wanted: &str) -> Result<Url, &'static str> {
    if wanted.len() > BYTES_MAX {
        return Err("the path is longer than 8 KiB");
    }
    if wanted.contains(|c: char| c == '#' || c.is_control()) {
        return Err(LEAVES);
    }
    let (path, query) = wanted.split_once('?').unwrap_or((wanted, ""));
    if path.contains("//") || !stays(path) {
        return Err(LEAVES);
    }
    let mut url = base.clone();
    if !path.is_empty() {
        let (base, path) = (base.path().trim_end_matches('/'), path.trim_start_matches('/'));
        url.set_path(&format!("{base}/{path}"));
    }
    if !query.is_empty() {
        let own = base.query().unwrap_or_default();
        let taken: Vec<String> = names(own).collect();
        if names(query).any(|name| taken.contains(&name)) {
            return Err("the query has a parameter that the operator has set");
        }
        url.set_query(Some(format!("{own}&{query}").trim_start_matches('&')));
    }
    Ok(url)
}

/// Whether the path stays below the base URL however a server decodes it: no decoding of it may contain a segment of dots.
fn stays(path: &str) -> bool {
    let is_dots = |segment: &str| {
        let name = segment.split([';', '?', '#']).next().unwrap_or_default();
        name.contains('.') && name.chars().all(|c| matches!(c, '.' | '+') || c.is_whitespace())
    };
    let is_u_escape = |rest: &str| match rest.as_bytes() {
        [b'u' | b'U', digits @ ..] => digits
            .get(..4)
            .is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit)),
        _ => false,
    };
    let mut reading = path.to_owned();
    for _ in 0..=DECODINGS_MAX {
        if reading.contains(|c: char| c == '\\' || c.is_control())
            || reading.split('/').any(is_dots)
            || reading.split('%').skip(1).any(is_u_escape)
        {
            return false;
        }
        // Overlong forms of `.` and `/` are not UTF-8.
        let Ok(decoded) = percent_decode_str(&reading).decode_utf8() else {
            return false;
        };
        let next: String = decoded.nfkc().collect();
        if next == reading {
            return true;
        }
        reading = next;
    }
    false
}

/// The names of a query's parameters, as the most lenient server reads them.
fn names(query: &str) -> impl Iterator<Item = String> {
    let pairs = query
        .split(['&', ';'])
        .flat_map(|pair| url::form_urlencoded::parse(pair.as_bytes()));
    pairs.map(|(name, _)| {
        let name = name.split(['[', '\0']).next().unwrap_or_default();
        name.trim().to_lowercase().replace(['.', ' '], "_")
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn joined(base: &str, path: &str) -> Result<String, &'static str> {
        let base = format!("https://studio.example{base}").parse().unwrap();
        below(&base, path).map(|url| url.as_str().replacen("https://studio.example", "", 1))
    }

    #[test]
    fn a_path_and_its_query_are_added_to_the_base() {
        for (base, path, expected) in [
            ("/game", "", "/game"),
            ("/game", "items", "/game/items"),
            ("/game/", "/items/", "/game/items/"),
            ("", "/a.b/..c/.well-known", "/a.b/..c/.well-known"),
            ("/game", "@other.example:1", "/game/@other.example:1"),
            ("/game", "é a/100%25/x%2Fy", "/game/%C3%A9%20a/100%25/x%2Fy"),
            ("/game", "?to=../x", "/game?to=../x"),
            ("/game?key=1", "a?q=b c", "/game/a?key=1&q=b%20c"),
        ] {
            assert_eq!(joined(base, path).as_deref(), Ok(expected));
        }
    }

    #[test]
    fn a_path_that_some_server_reads_as_leaving_the_base_is_refused() {
        let paths = ".. /../a a/../../b %2e%2E/a .%2e/a ..%2fa %252e%252e/a %25252e%25252e%25252fa ..;x/a ..%20/a ..%3f \
            ..\\a ..%5ca //other.example https://other.example/ %c0%ae%c0%ae/a %u002e%u002e/a ．．/a ‥／a %ef%bc%8e./a a#b a%00 \
            a%0d%0ab %2525252525252e";
        for path in paths.split(' ').chain([".\t./a", "a\r\nhost: b", "?a\nb"]) {
            assert_eq!(joined("/game", path), Err(LEAVES), "{path}");
        }
        for query in ["?key=2", "?a=1&KEY", "?%6bey[]=2", "?a;key=2"] {
            assert!(joined("/game?key=1", query).is_err(), "{query}");
        }
    }

    proptest! {
        #[test]
        fn every_accepted_path_stays_below_the_base(path in r"(\.|\.\.|/|/|\\|%2e|%2f|%25|2e|;|\?|a|@|:| ){0,10}") {
            if let Ok(url) = joined("/game/", &path) {
                let decoded = percent_decode_str(url.split('?').next().unwrap()).decode_utf8_lossy();
                let read: Url = format!("https://studio.example{decoded}").parse().unwrap();
                prop_assert!(read.path().starts_with("/game/"), "{url}");
            }
        }
    }
}
