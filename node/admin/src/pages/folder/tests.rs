use std::os::unix::fs::symlink;

use tempfile::TempDir;

use super::*;
use crate::pages::tests::{fetch_from, header};

const SCRIPT: &str = "main-0f3a9c1b5d7e2468.immutable.js";

/// A folder `dist`, with a secret beside it.
fn project() -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    for (file, text) in [
        ("secret", "secret"),
        ("dist/.env", "secret"),
        ("dist/index.html", "<p>home"),
        ("dist/rules/index.html", "<p>rules"),
        ("dist/a b.ogg", "0123456789"),
        ("dist/v1/players", "secret"),
        (&format!("dist/{SCRIPT}"), "play()"),
    ] {
        let path = dir.path().join(file);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    dir
}

async fn get(project: &TempDir, path: &str, more: &str) -> (u16, Vec<(String, String)>, String) {
    let routes = routes(
        &project.path().join("dist"),
        &Config::default(),
        Copies::beside_others(std::env::temp_dir(), rookery_base::metrics::Metrics::new()),
    );
    fetch_from(routes, &format!("GET {path} HTTP/1.1{more}")).await
}

#[tokio::test]
async fn immutable_files_are_cached_for_good_and_others_are_revalidated() {
    let project = project();
    let (status, headers, body) = get(&project, &format!("/{SCRIPT}"), "").await;
    assert_eq!((status, body.as_str()), (200, "play()"));
    assert_eq!(header(&headers, "content-type"), "text/javascript; charset=utf-8");
    assert!(header(&headers, "cache-control").ends_with("immutable"));

    let (_, headers, body) = get(&project, "/?name=Rook", "").await;
    assert_eq!(
        (header(&headers, "cache-control"), body.as_str()),
        ("no-cache", "<p>home")
    );
    let known = format!("\r\nif-none-match: {}", header(&headers, "etag"));
    assert_eq!(get(&project, "/", &known).await.0, 304);

    // The next version has the same length and time of modification.
    let index = project.path().join("dist/index.html");
    let modified = index.metadata().unwrap().modified().unwrap();
    tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    std::fs::write(&index, "<p>next").unwrap();
    std::fs::File::open(&index).unwrap().set_modified(modified).unwrap();
    assert_eq!(get(&project, "/", &known).await.2, "<p>next");
}

#[tokio::test]
async fn no_file_is_cached_for_good_unless_its_name_says_so() {
    let project = project();
    for name in [
        "65f1c2a9e4b0d83a7c19f2de.json",
        "main-0f3a9c1b5d7e2468.js",
        "store.immutable.js",
        &format!("{SCRIPT}.map"),
    ] {
        std::fs::write(project.path().join("dist").join(name), "").unwrap();
        let (_, headers, _) = get(&project, &format!("/{name}"), "").await;
        assert_eq!(header(&headers, "cache-control"), "no-cache", "{name}");
    }
}

#[tokio::test]
async fn a_download_is_resumed_only_from_the_version_that_it_began_with() {
    let project = project();
    std::fs::write(project.path().join("dist/big.json"), "0".repeat(5_000)).unwrap();
    for path in ["/a%20b.ogg", "/big.json"] {
        let tag = header(&get(&project, path, "").await.1, "etag").to_owned();
        for (conditions, expected) in [
            ("range: bytes=2-|if-match: \"old\"", 412),
            ("range: bytes=9000-|if-match: \"old\"", 412),
            ("range: bytes=2-|if-match: W/TAG", 412),
            ("range: bytes=2-|if-match: \"old\", TAG", 206),
            ("range: bytes=2-|if-match: *", 206),
            ("if-match: TAG", 200),
            ("if-match: \"old\"|if-none-match: TAG", 412),
            ("if-match: TAG|if-none-match: TAG", 304),
            // A file has no date of modification, so that of a client validates nothing.
            (
                "range: bytes=2-|if-range: Sat, 01 Jan 2000 00:00:00 GMT|accept-encoding: gzip;q=0",
                200,
            ),
        ] {
            let encodings = if conditions.contains("gzip") {
                ""
            } else {
                "|accept-encoding: gzip"
            };
            let more = format!("|{conditions}{encodings}")
                .replace('|', "\r\n")
                .replace("TAG", &tag);
            let (status, _, body) = get(&project, path, &more).await;
            assert_eq!(
                (status, body.is_empty()),
                (expected, expected > 300),
                "{path} {conditions}"
            );
        }
    }
}

#[tokio::test]
async fn nothing_hidden_or_outside_of_the_folder_is_served() {
    let project = project();
    for (target, link) in [
        ("../secret", "out"),
        ("..", "up"),
        (".env", "env"),
        ("index.html", "home.html"),
    ] {
        symlink(target, project.path().join("dist").join(link)).unwrap();
    }
    let absolute = format!("/{}/secret", project.path().display());
    let relative = [
        "/../secret",
        "/%2e%2e/secret",
        "/rules/..%2f..%2fsecret",
        "/.env",
        "/%2eenv",
    ];
    let others = ["/out", "/up/secret", "/env", "/v1/players", "/a%00", &absolute];
    for path in relative.into_iter().chain(others) {
        let (status, headers, body) = get(&project, path, "").await;
        assert_eq!(
            (status, header(&headers, "cache-control")),
            (404, "no-store"),
            "{path}: {body}"
        );
    }
    assert_eq!(get(&project, "/home.html", "").await.2, "<p>home");
}

#[tokio::test]
async fn a_directory_is_reached_by_a_relative_redirect() {
    let project = project();
    let (status, headers, _) = get(&project, "/rules?page=2", "").await;
    assert_eq!((status, header(&headers, "location")), (307, "./rules/?page=2"));
    assert_eq!(get(&project, "/rules/", "").await.2, "<p>rules");
}

#[tokio::test]
async fn one_range_of_the_same_version_is_served_alone() {
    let project = project();
    for (asked, status, range, body) in [
        ("bytes=2-4", 206, "bytes 2-4/10", "234"),
        ("bytes=-2", 206, "bytes 8-9/10", "89"),
        ("bytes=8-99", 206, "bytes 8-9/10", "89"),
        ("bytes=10-", 200, "", "0123456789"),
        ("bytes=0-1,4-5", 200, "", "0123456789"),
        ("bytes=2-4\r\nif-range: \"older\"", 200, "", "0123456789"),
    ] {
        let got = get(&project, "/a%20b.ogg", &format!("\r\nrange: {asked}")).await;
        assert_eq!(
            (got.0, header(&got.1, "content-range"), got.2.as_str()),
            (status, range, body),
            "{asked}"
        );
    }
}

#[tokio::test]
async fn only_a_browser_that_opens_a_path_of_the_app_gets_the_fallback() {
    const PAGE: &str = "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8";
    let project = project();
    std::fs::remove_dir_all(project.path().join("dist/v1")).unwrap();
    let ask = async |request: &str, accept: &str, has_playground| {
        let file = "index.html".into();
        let folder = Folder {
            dir: project.path().join("dist"),
            fallback: Some(Fallback { file, has_playground }),
            added: PageHeaders::default(),
            copies: Copies::beside_others(std::env::temp_dir(), rookery_base::metrics::Metrics::new()),
        };
        let routes = folder.routes();
        fetch_from(routes, &format!("{request} HTTP/1.1\r\naccept: {accept}")).await
    };
    for (request, accept, expected) in [
        ("GET /lobby", PAGE, Some("<p>home")),
        ("GET /rooms/42/?name=Ana", PAGE, Some("<p>home")),
        ("GET /players/ana.b", "*/*, Text/HTML ; q=0.5", Some("<p>home")),
        ("GET /index.html/below", PAGE, Some("<p>home")),
        ("GET /v1x", PAGE, Some("<p>home")),
        ("GET /dev/team", PAGE, Some("<p>home")),
        ("HEAD /rooms/42", PAGE, Some("")),
        ("GET /rules/", PAGE, Some("<p>rules")),
        ("GET /lobby", "*/*", None),
        ("GET /lobby", "text/html;q=0, */*", None),
        ("GET /avatars/7", "image/avif,image/*,*/*;q=0.8", None),
        ("GET /rooms/main.js", PAGE, None),
        ("GET /art/gone.PNG", PAGE, None),
        ("POST /lobby", PAGE, None),
        ("GET /v1", PAGE, None),
        ("GET /v1/nothing", PAGE, None),
        ("GET /%761/nothing", PAGE, None),
        ("GET /.env", PAGE, None),
        ("GET /.well-known/nothing", PAGE, None),
    ] {
        let (status, _, body) = ask(request, accept, false).await;
        match expected {
            Some(expected) => assert_eq!((status, body.as_str()), (200, expected), "{request}"),
            None => assert_eq!(status, 404, "{request} for {accept}"),
        }
    }
    assert_eq!(ask("GET /dev/team", PAGE, true).await.0, 404);
    assert_eq!(get(&project, "/lobby", &format!("\r\naccept: {PAGE}")).await.0, 404);

    // A room's id looks like the hash in a file's name.
    let (_, headers, _) = ask("GET /rooms/0f3a9c1b5d7e2468", PAGE, false).await;
    assert_eq!(
        ["content-type", "cache-control", "vary"].map(|name| header(&headers, name)),
        ["text/html; charset=utf-8", "no-cache", "accept"]
    );
}
