//! Tests which files become part of a game release's web page, and which stay private.

use std::os::unix::fs::symlink;

use super::Desk;

const MATCH: &str = "export const SECRET = 7; export default class { static manifest = { name: 'game' }; }";

#[tokio::test(flavor = "multi_thread")]
async fn a_project_is_built_anew_and_ships_without_its_servers_code() {
    let desk = Desk::new().await;
    desk.run("deploy").await.fails("has no match.ts");
    desk.write("match.ts", MATCH);
    desk.write("client/index.html", "<script type=module src=\"main.ts\"></script>");
    desk.write("client/main.ts", "console.log(1);");
    desk.write("client/.env", "private");
    desk.write("client/.well-known/security.txt", "public");
    desk.write("dist/stale.txt", "stale");
    desk.write(
        "world.toml",
        "\u{feff}[node]\r\nname = 'mine'\r\n[queues.duel]\r\nmodule = 'game'\r\nmin_players = 2\r\nmax_players = 2",
    );
    let planned = desk.run("deploy --no-compile --dry-run").await;
    planned
        .ok("module game: new")
        .ok("settings added: queues.duel")
        .ok("node.name")
        .ok("\".env\"");
    assert!(desk.active().await.is_null());
    desk.run("deploy --no-compile")
        .await
        .ok("release 1 is active at http://127.0.0.1:");
    assert!(desk.served("/").await.unwrap().contains("main-"));
    assert_eq!(desk.served("/.well-known/security.txt").await.unwrap(), "public");
    assert_eq!(desk.served("/stale.txt").await, None);
    desk.run("deploy dist --page dist")
        .await
        .fails("the active release has settings");
    desk.write(
        "client/main.ts",
        "import { SECRET } from '../match.ts'; console.log(SECRET);",
    );
    desk.run("deploy --no-compile").await.fails("the page imports match.ts");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs node"]
async fn a_bundlers_page_is_what_its_script_has_just_written() {
    let desk = Desk::new().await;
    desk.write("match.ts", MATCH);
    desk.write("client/vite.config.js", "// .rookery/vite.mjs");
    desk.write("client/dist/index.html", "stale");
    desk.write("client/.npmrc", "update-notifier=false");
    let deploy = async |build: &str| {
        desk.write(
            "client/package.json",
            format!(r#"{{"scripts": {{"build": "{build}"}}}}"#),
        );
        desk.run("deploy --no-compile --json").await
    };
    deploy("exit 1").await.fails("run `npm install` there first");
    deploy("true").await.fails("has written no index.html");
    assert_eq!(
        deploy("mkdir -p out/help && echo fresh | tee out/index.html out/help/index.html")
            .await
            .json()["number"],
        1
    );
    assert!(desk.served("/").await.unwrap().contains("fresh"));
}

#[tokio::test(flavor = "multi_thread")]
async fn what_may_be_private_in_a_folder_is_left_out_or_refused_aloud() {
    let desk = Desk::new().await;
    desk.write_site(0);
    desk.write("world.toml", "# private");
    desk.write("site/ö #1%.txt", "odd");
    desk.write("site/main.js.map", "private");
    symlink("..", desk.path("site/up")).unwrap();
    symlink("ö #1%.txt", desk.path("site/same.txt")).unwrap();
    desk.run("deploy --page site").await.ok("\"up\"").ok("\"main.js.map\"");
    for (path, text) in [
        ("/%C3%B6%20%231%25.txt", Some("odd")),
        ("/same.txt", Some("odd")),
        ("/main.js.map", None),
        ("/up/world.toml", None),
    ] {
        assert_eq!(desk.served(path).await.as_deref(), text, "{path}");
    }
    let refused = async |file: &str, words| {
        desk.run("deploy --page site").await.fails(words);
        std::fs::remove_file(desk.path(file)).unwrap();
    };
    symlink("../world.toml", desk.path("site/link")).unwrap();
    refused("site/link", "outside the page").await;
    desk.write("site/copy", "# private");
    refused("site/copy", "is a copy of").await;
    desk.write("site/two\nlines", "");
    refused("site/two\nlines", "control character").await;
    desk.run("deploy --page .").await.fails("would become public");
    desk.write("game.wasm", rookery_tests::harness::bundled("duel"));
    desk.run("deploy game.wasm").await.fails("--no-page");
    desk.run("deploy game.wasm --no-page").await.ok("release 2 is active");
}
