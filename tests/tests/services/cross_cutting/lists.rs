//! The server's own lists of requests, pushes, routes and tables.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use rookery_tests::harness::Ops;
use sqlx::SqlitePool;

/// The source paths to skip when searching for routes of the client listener. Operator routes are in the OpenAPI document, and the other
/// paths hold clients or tests.
const NOT_FOR_PLAYERS: [&str; 8] = ["ops", "cli", "tools", "load", "fuzzing", "tests", "tests.rs", "target"];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

pub(super) fn read(file: &str) -> String {
    std::fs::read_to_string(root().join(file)).unwrap()
}

/// Returns the names of all requests and pushes. They are read from docs/reference/protocol.md, which another test keeps in sync with the
/// protocol's types.
pub(super) fn requests_and_pushes() -> (BTreeSet<String>, BTreeSet<String>) {
    let (mut requests, mut pushes) = (BTreeSet::new(), BTreeSet::from(["error".to_owned()]));
    for section in read("docs/reference/protocol.md").split("\n#") {
        let Some((kind, text)) = section.strip_prefix("## `").and_then(|rest| rest.split_once("`\n\n")) else {
            continue;
        };
        let first = text.lines().next().unwrap_or_default().to_lowercase();
        if text.contains("\nAnswer: ") {
            requests.insert(kind.to_owned());
        } else if first.starts_with("push.") || first.contains("also pushed") || first.contains(". pushed when") {
            pushes.insert(kind.to_owned());
        }
    }
    (requests, pushes)
}

pub(super) async fn operators_routes(ops: &Ops) -> BTreeSet<String> {
    let (_, document) = ops.get("/v1/openapi.json").await;
    let mut routes = BTreeSet::new();
    for (path, methods) in document["paths"].as_object().unwrap() {
        let methods = methods.as_object().unwrap().keys();
        routes.extend(methods.map(|method| format!("{} {path}", method.to_uppercase())));
    }
    routes
}

/// Returns the client listener's paths below `/v1/`, by searching the source for paths that are routed or compared. That listener has no
/// route table.
pub(super) fn players_paths() -> BTreeSet<String> {
    let (mut paths, mut files) = (BTreeSet::new(), vec![root().join("node")]);
    while let Some(file) = files.pop() {
        if NOT_FOR_PLAYERS.iter().any(|name| file.ends_with(name)) {
            continue;
        }
        if file.is_dir() {
            files.extend(file.read_dir().unwrap().map(|entry| entry.unwrap().path()));
        } else if file.extension().is_some_and(|extension| extension == "rs") {
            let source: String = std::fs::read_to_string(file).unwrap().split_whitespace().collect();
            for before in [".route(\"/v1/", "path()==\"/v1/"] {
                let found = source.split(before).skip(1).filter_map(|rest| rest.split('"').next());
                paths.extend(found.map(|rest| format!("/v1/{rest}")));
            }
        }
    }
    paths
}

/// The tables with their columns.
pub(super) async fn tables(database: &SqlitePool) -> BTreeMap<String, Vec<String>> {
    let catalogue = "select t.name, c.name from sqlite_schema t, pragma_table_info(t.name) c
                     where t.type = 'table' and t.name not glob 'sqlite_*'";
    let columns: Vec<(String, String)> = sqlx::query_as(catalogue).fetch_all(database).await.unwrap();
    let mut tables: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (table, column) in columns {
        tables.entry(table).or_default().push(column);
    }
    tables
}
