use super::*;
use crate::Sources;

const GAME: &str = r#"
[node]
page_dir = "dist"
page_fallback = "./index.html"
[listen]
datagrams = "off"
[modules.gems]
create = "server"
namespace = "bank"
[backend]
gates = "gems"
[queues]
reserve = "5s"
# The password is hunter2.
duel = { module = "gems", skill = { board = "rating", window = 100 } }
[worlds.land.zones]
mill = { module = "mill", params = { exits = ["square"], "größe" = 2 } }
[reads.best]
module = "gems"
[endpoints.studio]
url = "https://example.net/hunter2"
secret_file = "missing"
"#;

fn in_file<T>(bytes: impl AsRef<[u8]>, read: impl FnOnce(&Path) -> T) -> T {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), bytes).unwrap();
    read(file.path())
}

fn keys(faults: &Faults) -> Vec<&str> {
    faults.iter().map(|fault| fault.key.as_str()).collect()
}

#[test]
fn only_the_keys_of_the_game_are_shipped_and_accepted() {
    let split = in_file(GAME, GameSettings::split).unwrap();
    assert!(!split.text.contains("hunter2") && split.text.contains("[endpoints.studio]"));
    assert_eq!(GameSettings::parse(&split.text).unwrap(), split.settings);
    assert_eq!(split.settings.entries().len(), 7);
    assert_eq!(split.settings.modules_used().len(), 6);
    assert_eq!(split.settings.page_fallback.as_deref(), Some("index.html"));
    assert_eq!(keys(&GameSettings::parse(GAME).unwrap_err()), split.not_shipped);
    let mut others = split.not_shipped.clone();
    others.sort();
    assert_eq!(
        others.join(" "),
        "endpoints.studio.secret_file endpoints.studio.url listen.datagrams node.page_dir queues.reserve"
    );
    assert_eq!(GameSettings::parse("").unwrap(), GameSettings::default());

    let windows = format!("\u{feff}{}", GAME.replace('\n', "\r\n"));
    let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for saved in [windows.into_bytes(), utf16] {
        assert_eq!(in_file(saved, GameSettings::split).unwrap(), split);
    }
}

#[test]
fn faults_read_as_those_of_a_node() {
    for text in [
        "[queue.duel]\nmodule = 'gems'",
        "[queues.Duel]\nmodlue = 'gems'\nteams = 3",
        "[queues.duel]\nmodule = “gems”",
        "[worlds.land]\nentry = 'mill'\n[reads.best]\ncache = '2d'",
        "[modules.gems]\ncreate = 'nobody'",
    ] {
        in_file(text, |file| {
            let sources = Sources {
                file: Some(file.to_owned()),
                ..Sources::default()
            };
            let of_node = Config::load(sources).unwrap_err();
            assert_eq!(GameSettings::split(file).unwrap_err().to_string(), of_node.to_string());
            assert_eq!(keys(&GameSettings::parse(text).unwrap_err()), keys(&of_node));
        });
    }
}

#[test]
fn a_release_has_limits() {
    let many = |at: &str, count: usize| -> String { (0..count).map(|n| format!("{at}.n{n}.module = 'a'\n")).collect() };
    GameSettings::parse(&(many("queues", QUEUES_MAX) + &many("worlds.w.zones", ZONES_MAX))).unwrap();
    GameSettings::parse(&many("reads", READS_MAX)).unwrap();
    for (text, key) in [
        (many("queues", QUEUES_MAX + 1), "queues"),
        (many("worlds.w.zones", ZONES_MAX + 1), "worlds"),
        (many("reads", READS_MAX + 1), "reads"),
        (" ".repeat(TEXT_BYTES_MAX + 1), "settings"),
        ("node.page_fallback = '../a.html'".into(), PAGE_FALLBACK),
        ("node.page_fallback = 'a.js'".into(), PAGE_FALLBACK),
    ] {
        assert_eq!(keys(&GameSettings::parse(&text).unwrap_err()), [key]);
    }
}

#[test]
fn a_node_decides_who_creates_only_where_it_says_so() {
    let release = "[modules]\na.create = 'server'\nb.create = 'server'\nc.create = 'clients'";
    let release = GameSettings::parse(release).unwrap();
    let config = Config::of_text("[modules]\na.create = 'Clients'\nb.namespace = 'n'\nc.create = 'server'").unwrap();
    assert_eq!(release.overridden_by(&config), ["modules.a.create", "modules.c.create"]);
    assert_eq!(Vec::from_iter(release.under(&config).created_by_server()), ["b", "c"]);
}

#[test]
fn the_module_of_a_zone_is_the_servers_to_create_unless_the_game_opens_it() {
    let release = GameSettings::parse("modules.inn.create = 'clients'\nworlds.w.zones = { a = 'mill', 'b*' = 'cave' }");
    let config = Config::of_text("worlds.own.zones = { a = 'inn', b = 'well@00' }").unwrap();
    let in_force = release.unwrap().under(&config);
    assert_eq!(Vec::from_iter(in_force.created_by_server()), ["cave", "mill", "well"]);
}

#[test]
fn a_release_knows_the_gates_that_are_called_and_the_names_that_it_needs() {
    let game = format!("{GAME}[endpoints.log]\ndev_only = true\n[hooks.paid]\nsecret = 'hunter2'");
    let release = GameSettings::parse(&in_file(game, GameSettings::split).unwrap().text).unwrap();
    assert_eq!(
        release.lacking_in(&Config::default()),
        ["endpoints.studio", "hooks.paid"]
    );
    let config = Config::of_text("endpoints.studio.url = 'https://example.net'").unwrap();
    assert_eq!(release.lacking_in(&config), ["hooks.paid"]);
    let uncalled = |module| {
        let gates = ["signIn", "name", "chat", "ticket", "enter", "join"];
        Vec::from_iter(
            gates
                .into_iter()
                .filter(|gate| release.why_uncalled(module, gate).is_some()),
        )
    };
    assert_eq!(uncalled("gems"), ["enter"]);
    assert_eq!(uncalled("mill"), ["signIn", "name", "chat", "ticket"]);
    assert_eq!(Vec::from_iter(release.modules_in("bank")), ["bank", "gems"]);
    assert_eq!(release.newer_key().as_deref(), Some("backend.gates"));
}

#[test]
fn an_entry_of_the_node_replaces_that_of_the_release_whole() {
    let release = "[queues]\na = { module = 'm', teams = 2 }\nb = { module = 'm', expires = '1m' }\nc.module = 'm'";
    let release = GameSettings::parse(release).unwrap();
    let config = Config::of_text("[queues]\na.module = 'm'\nb.module = 'm'\nd.module = 'm'").unwrap();
    assert_eq!(release.overridden_by(&config), ["queues.a"]);
    let changes = release.changes_from(&GameSettings::of(&config));
    assert_eq!(
        changes,
        [
            SettingChange::Changed("queues.a".into()),
            SettingChange::Added("queues.c".into()),
            SettingChange::Removed("queues.d".into())
        ]
    );
    let in_force = release.under(&config);
    assert_eq!((in_force.queues.len(), in_force.queues["a"].teams), (4, 1));
}
