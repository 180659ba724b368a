//! The manual holds together: links between its pages lead somewhere, and files that it names exist.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Folders with files that are not ours, or not kept.
const PASSED_OVER: &[&str] = &["target", "node_modules", "findings"];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_owned()
}

/// All files of the repository, by their paths from its root.
fn files() -> BTreeSet<String> {
    let (root, mut found, mut folders) = (root(), BTreeSet::new(), vec![root()]);
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            let name = path.file_name().unwrap().to_str().unwrap().to_owned();
            if path.is_dir() {
                if (!name.starts_with('.') || name == ".config") && !PASSED_OVER.contains(&name.as_str()) {
                    folders.push(path);
                }
            } else {
                found.insert(path.strip_prefix(&root).unwrap().to_str().unwrap().to_owned());
            }
        }
    }
    found
}

/// A page's text without its blocks of code.
fn prose(page: &str) -> String {
    let text = std::fs::read_to_string(root().join(page)).unwrap();
    let mut in_code = false;
    let lines = text.lines().filter(|line| {
        let is_fence = line.trim_start().starts_with("```");
        in_code ^= is_fence;
        !in_code && !is_fence
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// The anchor that a heading gets on GitHub and in most other places.
fn anchor(heading: &str) -> String {
    let heading = heading.trim().to_lowercase();
    let kept = heading.chars().filter(|c| c.is_alphanumeric() || " -_".contains(*c));
    kept.map(|c| if c == ' ' { '-' } else { c }).collect()
}

fn anchors(page: &str) -> BTreeSet<String> {
    let mut seen: BTreeMap<String, usize> = BTreeMap::new();
    let text = prose(page);
    let headings = text.lines().filter(|line| line.starts_with('#'));
    headings
        .map(|line| {
            let anchor = anchor(line.trim_start_matches('#'));
            let times = seen.entry(anchor.clone()).or_default();
            *times += 1;
            if *times == 1 {
                anchor
            } else {
                format!("{anchor}-{}", *times - 1)
            }
        })
        .collect()
}

/// The targets of a page's links.
fn links(text: &str) -> Vec<&str> {
    let after = text.split("](").skip(1);
    after.filter_map(|rest| rest.split([')', ' ']).next()).collect()
}

#[test]
fn links_between_pages_lead_somewhere() {
    let files = files();
    let pages: Vec<&String> = files.iter().filter(|file| file.ends_with(".md")).collect();
    let (mut checked, mut broken) = (0, Vec::new());
    for page in pages {
        // Templates are pages of other people's projects, and the frame of docs/reference/protocol.md stands elsewhere than that page.
        if page.starts_with("examples/templates") || page == "protocol/tests/reference/page.md" {
            continue;
        }
        let text = prose(page);
        for link in links(&text) {
            if link.contains("://") || link.starts_with("mailto:") {
                continue;
            }
            checked += 1;
            let (path, fragment) = link.split_once('#').unwrap_or((link, ""));
            let folder = Path::new(page.as_str()).parent().unwrap();
            let file = if path.is_empty() {
                root().join(page)
            } else {
                root().join(folder).join(path)
            };
            let Ok(file) = file.canonicalize() else {
                broken.push(format!("{page}: {link}"));
                continue;
            };
            let file = file
                .strip_prefix(root().canonicalize().unwrap())
                .unwrap()
                .to_str()
                .unwrap();
            if !fragment.is_empty() && file.ends_with(".md") && !anchors(file).contains(fragment) {
                broken.push(format!("{page}: {link} (no such heading)"));
            }
        }
    }
    assert!(checked > 50, "only {checked} links were found");
    assert_eq!(broken, Vec::<String>::new());
}

/// A path, or the end of one: `owner/room.rs`.
#[test]
fn files_that_the_maps_name_exist() {
    let files = files();
    let exists = |name: &str| {
        let (end, folder) = (format!("/{name}"), format!("/{name}/"));
        let is_it = |file: &String| file == name || file.ends_with(&end) || format!("/{file}").contains(&folder);
        files.iter().any(is_it)
    };
    let (mut checked, mut missing) = (0, Vec::new());
    for page in ["ARCHITECTURE.md", "CONTRIBUTING.md", "README.md"] {
        let text = prose(page);
        for name in text.split('`').skip(1).step_by(2) {
            let is_path = name.contains('/') && !name.contains([' ', '*', '<', '{', '(', '$', ':']);
            let is_file = [".rs", ".md", ".wit", ".txt"].iter().any(|end| name.ends_with(end)) && !name.contains(' ');
            // Routes begin with a slash; what tests and commands write is not there yet.
            if !(is_path || is_file)
                || name.starts_with('/')
                || name.starts_with("target/")
                || name.contains("/findings")
            {
                continue;
            }
            checked += 1;
            if !exists(name.trim_end_matches('/')) {
                missing.push(format!("{page}: {name}"));
            }
        }
    }
    assert!(checked > 50, "only {checked} names were found");
    assert_eq!(missing, Vec::<String>::new());
}
