//! Finds the scripts of an HTML document. It reads only comments and `script` elements, and builds no tree.

use std::ops::Range;

use url::Url;

#[derive(Debug, Default)]
pub(super) struct Scripts {
    /// The scripts that come from the document's own server.
    pub(super) local: Vec<Link>,
    pub(super) has_inline: bool,
    pub(super) has_import_map: bool,
}

#[derive(Debug)]
pub(super) struct Link {
    /// The file's path from the document's folder, without escapes.
    pub(super) file: String,
    /// Where the URL's path stands in the document.
    pub(super) span: Range<usize>,
}

impl Scripts {
    pub(super) fn of(html: &str) -> Self {
        let lower = html.to_ascii_lowercase();
        let after = |at: usize, end: &str| lower[at..].find(end).map_or(lower.len(), |len| at + len + end.len());
        let (mut scripts, mut at) = (Self::default(), after(0, "<"));
        while at < lower.len() {
            if lower[at..].starts_with("!--") {
                at = after(at, "-->");
            } else if lower[at..].split(ends_word).next() == Some("script") {
                let value = |name| attribute(&lower, at, name);
                let kind = value("type").map_or("", |span| &lower[span]);
                scripts.has_import_map |= kind == "importmap";
                if matches!(kind, "" | "module") || kind.ends_with("javascript") {
                    match value("src") {
                        Some(span) => scripts.local.extend(Link::at(html, span)),
                        None => scripts.has_inline = true,
                    }
                }
                at = after(at, "</script");
            }
            at = after(at, "<");
        }
        scripts
    }
}

impl Link {
    fn at(html: &str, span: Range<usize>) -> Option<Self> {
        let path = html[span.clone()].split(['?', '#']).next()?.trim_end();
        let base = Url::parse("http://page.invalid/").ok()?;
        let url = base.join(path).ok().filter(|url| url.origin() == base.origin())?;
        // A form has the escapes of a path, but gives these two signs a meaning.
        let field = format!("={}", url.path()[1..].replace('+', "%2B").replace('&', "%26"));
        let (_, file) = url::form_urlencoded::parse(field.as_bytes()).next()?;
        Some(Self {
            file: file.into(),
            span: span.start..span.start + path.len(),
        })
    }
}

fn ends_word(sign: char) -> bool {
    sign.is_whitespace() || sign == '>'
}

/// Finds the value of an attribute in the tag whose name begins at `at`.
fn attribute(html: &str, at: usize, wanted: &str) -> Option<Range<usize>> {
    let mut rest = &html[at..];
    while !rest.starts_with('>') {
        let (name, after) = rest.split_at(rest.find(|sign| ends_word(sign) || sign == '=')?);
        rest = after.trim_start();
        if let Some(value) = rest.strip_prefix('=').map(str::trim_start) {
            let (quote_len, len) = match value.chars().next()? {
                quote @ ('"' | '\'') => (1, value[1..].find(quote)?),
                _ => (0, value.find(ends_word)?),
            };
            let start = html.len() - value.len() + quote_len;
            if name == wanted {
                return Some(start..start + len);
            }
            rest = html[start + len + quote_len..].trim_start();
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_local_scripts_are_found_however_the_tags_are_written() {
        let html = "<!-- <script src=old.js></script> --><SCRIPT defer data-a='>' data-src=x\r\nSRC = \"./Ä%20b+c.js?v=1\"></SCRIPT>\
            <script src=/lib/d.js></script><script src=//cdn.example/e.js></script><script src=data:,1></script>\
            <script>write('<script src=f.js>')</script><script type=text/babel src=g.jsx></script><script-box src=h.js>";
        let files: Vec<_> = Scripts::of(html).local.into_iter().map(|link| link.file).collect();
        assert_eq!(files, ["Ä b+c.js", "lib/d.js"]);
        for (end, _) in html.char_indices() {
            assert!(Scripts::of(&html[..end]).local.len() <= 3);
        }
    }
}
