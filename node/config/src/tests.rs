mod templates;

use super::*;

fn load(file: &str, environment: &[(&str, &str)], flags: &[(&'static str, &str)]) -> Result<Config, Faults> {
    let path = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(path.path(), file).unwrap();
    Config::load(Sources {
        file: Some(path.path().to_owned()),
        environment: environment
            .iter()
            .map(|(name, value)| (name.into(), value.into()))
            .collect(),
        flags: flags.iter().map(|(key, value)| (*key, (*value).into())).collect(),
    })
}

fn problems(file: &str, environment: &[(&str, &str)]) -> Vec<String> {
    let faults = load(file, environment, &[]).expect_err("this configuration has faults");
    faults
        .iter()
        .map(|fault| {
            Fault {
                source: without_path(&fault.source),
                ..fault.clone()
            }
            .to_string()
        })
        .collect()
}

/// Removes the path from a file source, because the temporary file's name differs from run to run.
fn without_path(source: &Source) -> Source {
    match source {
        Source::File(_) => Source::File(None),
        other => other.clone(),
    }
}

const SECRET: &str = "0123456789abcdef0123456789abcdef";

#[test]
fn with_nothing_set_a_node_runs_alone_on_loopback_with_the_documented_defaults() {
    let config = Config::load(Sources::default()).unwrap();
    assert_eq!(config, Config::default());
    assert_eq!(config.store_url(), "sqlite://./rookery-data/rookery.db");
    assert_eq!(config.listen.peer.to_string(), "127.0.0.1:7701");
    let defaults = [
        ("cluster.name", "\"rookery\""),
        ("cluster.seeds", "[]"),
        ("cluster.poll_interval", "\"10s\""),
        ("cluster.profile", "\"default\""),
        ("cluster.timing", "\"default\""),
        ("listen.client", "\"127.0.0.1:7700\""),
        ("listen.ops", "\"127.0.0.1:7702\""),
        ("listen.origins", "[\"*\"]"),
        ("auth.registration", "\"open\""),
        ("limits.inputs", "\"300/s burst 600\""),
        ("limits.control", "\"100/s burst 200\""),
        ("limits.chat", "\"10/s burst 20\""),
        ("limits.accounts", "\"20/s burst 200\""),
        ("limits.frame", "\"64KiB\""),
        ("limits.matches_per_session", "64"),
        ("limits.created_per_player", "200"),
        ("matches.empty_after", "\"1m\""),
        ("matches.store_every", "\"1s\""),
        ("matches.records_for", "\"7d\""),
        ("queues.reserve", "\"30s\""),
        ("drain.deadline", "\"25s\""),
    ];
    let reference = Config::reference();
    for (path, default) in defaults {
        let key = reference
            .iter()
            .find(|key| key.path == path)
            .unwrap_or_else(|| panic!("no key {path}"));
        assert_eq!(key.default.as_deref(), Some(default), "{path}");
    }
    for key in &reference {
        assert!(!key.doc.is_empty(), "{} is not documented", key.path);
    }
}

#[test]
fn later_sources_win() {
    let file =
        "[node]\nname = \"from-file\"\n[limits]\nframe = 1024\ninputs = \"1/s burst 2\"\n[cluster]\nname = \"file\"";
    let environment = [("ROOKERY_NODE__NAME", "from-env"), ("ROOKERY_LIMITS__FRAME", "2KiB")];
    let config = load(file, &environment, &[("node.name", "from-flag")]).unwrap();
    assert_eq!(config.node_name().as_str(), "from-flag");
    assert_eq!(config.limits.frame, Size::kib(2));
    assert_eq!(
        config.limits.inputs,
        Rate {
            per_second: 1,
            burst: 2
        }
    );
    assert_eq!(config.cluster.name, "file");
}

#[test]
fn variables_are_read_by_the_type_of_their_key() {
    let environment = [
        ("ROOKERY_CLUSTER__SECRET", SECRET),
        ("ROOKERY_CLUSTER__SEEDS", "a:7701, b:7701"),
        ("ROOKERY_CLUSTER__DNS", "[\"c:7701\", \"_rookery._udp.example.org\"]"),
        ("ROOKERY_CLUSTER__NAME", "12345"),
        ("ROOKERY_LIMITS__CONNECTIONS", "12345"),
        ("ROOKERY_NODE__DEMO_PAGE", "true"),
        ("ROOKERY_MATCHES__RECORDS_FOR", "1d 12h"),
        ("ROOKERY_MODULES__DUEL__CREATE", "server"),
        (
            "ROOKERY_MODULES__KEYS",
            "6kpsY+KcUgq+9VB7Ey7F+ZVHdq6+vnuSQh7qaRRG0iw=, AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=",
        ),
        ("ROOKERY_ADVERTISE__PEER", ""),
    ];
    let config = load("", &environment, &[]).unwrap();
    assert_eq!(config.modules.keys.len(), 2);
    assert_eq!(config.cluster.seeds, ["a:7701", "b:7701"]);
    assert_eq!(config.cluster.dns, ["c:7701", "_rookery._udp.example.org"]);
    assert_eq!(config.cluster.name, "12345");
    assert_eq!(config.limits.connections, 12345);
    assert!(config.node.demo_page);
    assert_eq!(config.matches.records_for.as_secs(), 36 * 3600);
    assert_eq!(config.modules.by_name["duel"].create, Some(Create::Server));
    assert_eq!(config.advertise.peer, None);
}

#[test]
fn what_kubernetes_injects_for_a_service_called_rookery_does_not_matter() {
    let environment = [
        ("ROOKERY_PORT", "tcp://10.0.0.1:7700"),
        ("ROOKERY_PORT_7700_TCP", "tcp://10.0.0.1:7700"),
        ("ROOKERY_PORT_7700_TCP_ADDR", "10.0.0.1"),
        ("ROOKERY_SERVICE_HOST", "10.0.0.1"),
        ("ROOKERY_SERVICE_PORT_CLIENT", "7700"),
        ("ROOKERY_OPS_TOKEN", "for the commands"),
    ];
    assert_eq!(load("", &environment, &[]).unwrap(), Config::default());
}

#[test]
fn an_unknown_key_names_the_nearest_known_one() {
    let cases = [
        ("[cluster]\nsedes = []", "cluster.seeds"),
        ("[clutser]\nseeds = []", "cluster.seeds"),
        ("[node]\nseeds = []", "cluster.seeds"),
        ("seeds = []", "cluster.seeds"),
        ("[listen]\nclinet = \"127.0.0.1:1\"", "listen.client"),
        ("[queues]\nreserv = \"3s\"", "queues.reserve"),
        (
            "[queues.duel]\nmodule = \"duel\"\nmax_player = 3",
            "queues.duel.max_players",
        ),
        ("[modules.duel]\ncreated = \"server\"", "modules.duel.create"),
        (
            "[worlds.village.zones.square]\nmodule = \"v\"\nparam = 1",
            "worlds.village.zones.square.params",
        ),
    ];
    for (file, nearest) in cases {
        let faults = problems(file, &[]);
        assert_eq!(faults.len(), 1, "{file}: {faults:?}");
        assert!(
            faults[0].ends_with(&format!("unknown key; the nearest known key is {nearest}")),
            "{faults:?}"
        );
    }
    assert_eq!(
        problems("", &[("ROOKERY_CLUSTER__SEED", "a:1")]),
        ["ROOKERY_CLUSTER__SEED: unknown key; the nearest known key is ROOKERY_CLUSTER__SEEDS (cluster.seeds)"]
    );
}

#[test]
fn a_value_that_does_not_fit_says_what_was_expected() {
    let cases = [
        (
            "[matches]\nempty_after = 60",
            "matches.empty_after: expected a duration such as `30s`, with its unit, found an integer",
        ),
        (
            "[matches]\nempty_after = \"60\"",
            "matches.empty_after: `60` is not a duration such as `30s` or `500ms`",
        ),
        (
            "[limits]\nframe = \"big\"",
            "limits.frame: `big` is not a size such as `64KiB`",
        ),
        (
            "[limits]\ninputs = \"300\"",
            "limits.inputs: `300` is not a rate such as `300/s burst 600`",
        ),
        (
            "[limits]\nconnections = -1",
            "limits.connections: expected a whole number from 0 to 4294967295",
        ),
        ("[limits]\nconnections = 0", "limits.connections: must be at least 1"),
        (
            "[listen]\nclient = \"localhost\"",
            "listen.client: `localhost` is not an IP address and a port such as `0.0.0.0:7700`",
        ),
        (
            "[cluster]\nprofile = \"wan\"",
            "cluster.profile: `wan` is not one of `default`, `lan`",
        ),
        (
            "[cluster]\nseeds = 1",
            "cluster.seeds: expected a list, found an integer; put it in quotation marks",
        ),
        (
            "[drain]\ndeadline = \"5M\"",
            "drain.deadline: `5M` would be months; minutes are written `5m`",
        ),
        (
            "[drain]\ndeadline = \"5 months\"",
            "drain.deadline: 219168m is hardly meant; minutes are written `5m`",
        ),
        ("cluster = 3", "cluster: expected a table of keys, found an integer"),
        (
            "[node]\nname = \"a b\"",
            "node.name: `a b` is not a node name: 1 to 63 of a-z, A-Z, 0-9, '-', '_', '.'",
        ),
        (
            "[queues.\"a b\"]\nmodule = \"duel\"",
            "queues.a b: `a b` is not a name: 1 to 64 of a-z, 0-9, '-', '_'",
        ),
        (
            "[store]\nurl = \"mysql://x\"",
            "store.url: is neither `sqlite://path` nor `postgres://…`",
        ),
    ];
    for (file, expected) in cases {
        assert_eq!(problems(file, &[]), [expected]);
    }
}

#[test]
fn rules_over_several_keys_name_the_key_to_change() {
    let cases = [
        ("[cluster]\nsecret = \"short\"", "cluster.secret: 5 bytes are too few"),
        (
            "[cluster]\nseeds = [\"a:7701\"]",
            "cluster.secret: needed to join other nodes",
        ),
        (
            "[cluster]\ndns = [\"a:7701\"]",
            "cluster.secret: needed to join other nodes",
        ),
        (
            "[listen]\npeer = \"0.0.0.0:7701\"",
            "cluster.secret: needed because `listen.peer` is not on loopback",
        ),
        (
            "[listen]\nops = \"0.0.0.0:7702\"",
            "ops.token: needed because `listen.ops` is not on loopback",
        ),
        (
            "[listen]\norigins = [\"example.org\"]",
            "listen.origins: `example.org` is neither",
        ),
        (
            "[ops]\ntoken_file = \"/nonexistent/token\"",
            "ops.token_file: /nonexistent/token cannot be read",
        ),
        (
            "[tls]\nkey = \"/dev/null\"",
            "tls.cert: needed, because `tls.key` is set",
        ),
        (
            "[cluster]\nca = \"/dev/null\"\ncert = \"/dev/null\"\nsecret = \"0123456789abcdef0123456789abcdef\"",
            "cluster.key: needed, because `cluster.ca` is set",
        ),
        (
            "[auth]\nregistration = \"external\"",
            "auth.key: needed, because `auth.registration` is `external`",
        ),
        (
            "[auth]\nregistration = \"external\"\nissuer = \"x\"\nkey = \"https://id.example/jwks\"",
            "auth.audience: needed, because `auth.registration` is `external`",
        ),
        ("[auth]\nissuer = \"x\"", "auth.issuer: has an effect only when"),
        (
            "[auth]\nreauthenticate_after = \"1h\"",
            "auth.reauthenticate_after: has an effect only when",
        ),
        (
            "[auth]\nguests_expire_after = \"6m\"",
            "auth.guests_expire_after: must be 2d",
        ),
        ("[limits]\nmodule = \"1GiB\"", "limits.module: must be at most 256 MiB"),
        (
            "[limits]\nmodule_versions = 0",
            "limits.module_versions: must be at least 1",
        ),
        (
            "[modules]\nkeys = [\"6kpsY+KcUgq+9VB7Ey7F+ZVHdq6+vnuSQh7qaRRG0iw=\", \"6kpsY+KcUgq+9VB7Ey7F+ZVHdq6+vnuSQh7qaRRG0iw=\"]",
            "modules.keys: `6kpsY+KcUgq+9VB7Ey7F+ZVHdq6+vnuSQh7qaRRG0iw=` stands there twice",
        ),
        ("[queues.duel]\nteams = 1", "queues.duel.module: needed"),
        (
            "[queues.duel]\nmodule = \"duel\"\nteams = 3",
            "queues.duel.teams: 2 players do not split evenly into 3 teams",
        ),
        (
            "[queues.duel]\nmodule = \"duel\"\nskill = { board = \"rating\" }",
            "queues.duel.skill.window: needed",
        ),
        (
            "[queues.duel]\nmodule = \"duel\"\nrtt = { every = \"0s\" }",
            "queues.duel.rtt.every: must be at least 1ms",
        ),
        ("[node]\nregion = \"eu\\nus\"", "node.region: a region is one line"),
        (
            "[queues.duel]\nmodule = \"duel\"\nskill = { property = \"elo\" }",
            "queues.duel.skill.window: needed",
        ),
        (
            "[queues.duel]\nmodule = \"duel\"\nskill = { property = \"elo\", window = 9, widen = 1 }",
            "queues.duel.skill.every: `widen` and `every` are needed both",
        ),
        (
            "[queues.duel]\nmodule = \"duel\"\nskill = { property = \"elo\", window = -1.5 }",
            "queues.duel.skill.window: must be at least 0",
        ),
        (
            "[queues.duel]\nmodule = \"duel\"\nmax_waiting = 0",
            "queues.duel.max_waiting: must be at least 1",
        ),
        ("[worlds.village]\nneighbours = []", "worlds.village.zones: needed"),
        (
            "[worlds.v]\nneighbours = [[\"a\", \"b\", \"c\"]]\nzones = { a = \"m\" }",
            "worlds.v.neighbours: `a, b, c` is not a pair",
        ),
        (
            "[telemetry]\notlp = \"collector:4318\"",
            "telemetry.otlp: `collector:4318` is no URL",
        ),
        (
            "[worlds.v]\nentry = \"b\"\nzones = { a = \"m\" }",
            "worlds.v.entry: `b` is no zone",
        ),
    ];
    for (file, expected) in cases {
        let faults = problems(file, &[]);
        assert_eq!(faults.len(), 1, "{file}: {faults:?}");
        assert!(faults[0].starts_with(expected), "{faults:?}");
    }
    for seed in [
        "a",
        "a:",
        ":1",
        "a:0",
        "a:99999",
        "http://a:1",
        "fd00::1",
        "[::g]:1",
        "a!b:1",
    ] {
        let file = format!("[cluster]\nsecret = \"{SECRET}\"\nseeds = [\"{seed}\", \"good:1\", \"[::1]:7701\"]");
        assert_eq!(
            problems(&file, &[]),
            [format!("cluster.seeds: `{seed}` is not `host:port`")]
        );
    }
}

/// `node.page_dir` must be a readable folder that does not contain `node.data_dir`, and cannot be combined with `node.demo_page`.
#[test]
fn the_folder_of_the_page_is_there_and_has_nothing_private() {
    let project = tempfile::tempdir().unwrap();
    let root = project.path().display();
    let file = |dir: &str| format!("[node]\ndata_dir = '{root}/rookery-data'\npage_dir = '{root}/{dir}'\n");
    assert!(problems(&file("dist"), &[])[0].contains("dist is no folder that can be read"));
    std::fs::create_dir(project.path().join("dist")).unwrap();
    assert!(load(&file("dist"), &[], &[]).is_ok());
    assert!(problems(&file("dist/.."), &[])[0].contains("would publish `node.data_dir`"));
    assert!(problems(&(file("dist") + "demo_page = true"), &[])[0].contains("`node.demo_page` is set too"));
}

#[test]
fn the_fallback_of_the_page_is_a_document_that_is_served() {
    let project = tempfile::tempdir().unwrap();
    let (root, dist) = (project.path(), project.path().join("dist"));
    std::fs::create_dir_all(dist.join("folder.html")).unwrap();
    for file in ["out.html", "dist/index.html", "dist/.hidden.html", "dist/main.js"] {
        std::fs::write(root.join(file), "").unwrap();
    }
    std::os::unix::fs::symlink("../out.html", dist.join("link.html")).unwrap();
    let file = |name: &str| format!("[node]\npage_dir = '{}'\npage_fallback = '{name}'\n", dist.display());
    for name in ["index.html", "/index.html", "./index.html", " index.html "] {
        assert_eq!(load(&file(name), &[], &[]).unwrap().page_fallback(), Some("index.html"));
    }
    for (name, why) in [
        ("dist/index.html", "is not among the files"),
        ("../out.html", "is not among the files"),
        ("link.html", "is not among the files"),
        (".hidden.html", "is not among the files"),
        ("folder.html", "is not among the files"),
        ("main.js", "is no HTML file"),
        ("true", "is no HTML file"),
    ] {
        let found = problems(&file(name), &[]);
        assert!(
            found[0].starts_with(&format!("node.page_fallback: `{name}` {why}")),
            "{found:?}"
        );
    }
    let alone = "[node]\npage_fallback = 'index.html'\n";
    assert!(load(alone, &[], &[]).is_ok());
    assert!(problems("[node]\npage_fallback = '../index.html'", &[])[0].contains("is no HTML file of a page"));
}

#[test]
fn queues_and_worlds_are_read_from_their_tables() {
    let config = load(
        r#"
        [queues.duel]
        module = "duel"
        min_players = 2
        max_players = 2
        teams = 1
        match_on = ["region", "mode"]
        skill = { property = "skill", window = 100, widen = 50, every = "5s" }
        expires = "60s"

        [worlds.village]
        neighbours = [["square", "mill"], ["square", "well"]]
        [worlds.village.zones]
        square = "village"
        mill = { module = "village", params = { gate = "north" } }
        "#,
        &[],
        &[],
    )
    .expect("every key is known");
    let village = &config.worlds.by_name["village"];
    assert_eq!(village.zones.keys().collect::<Vec<_>>(), ["mill", "square"]);
    assert_eq!(village.strangers().into_iter().collect::<Vec<_>>(), ["well"]);
}

#[test]
fn all_faults_are_reported_together() {
    let file = "[node]\nnmae = \"a\"\n[limits]\nframe = \"big\"\nconnections = \"many\"\n[cluster]\nsecret = \"short\"";
    let faults = problems(
        file,
        &[("ROOKERY_LISTEN__CLIENT", "nowhere"), ("ROOKERY_OPS__TOKNE", "x")],
    );
    for key in [
        "node.nmae",
        "limits.frame",
        "limits.connections",
        "cluster.secret",
        "ROOKERY_LISTEN__CLIENT",
        "ROOKERY_OPS__TOKNE",
    ] {
        assert!(
            faults.iter().any(|fault| fault.starts_with(key)),
            "{key} is not in {faults:#?}"
        );
    }
    assert_eq!(faults.len(), 6, "{faults:#?}");
}

#[test]
fn a_file_that_is_not_toml_or_not_there_is_a_fault_and_the_rest_is_checked_too() {
    let faults = problems("node = [", &[("ROOKERY_LISTEN__CLIENT", "nowhere")]);
    assert_eq!(faults.len(), 2, "{faults:?}");
    assert!(faults[0].contains("not TOML"), "{faults:?}");
    let missing = Config::load(Sources {
        file: Some("/nonexistent/rookery.toml".into()),
        ..Sources::default()
    });
    assert!(
        missing
            .unwrap_err()
            .to_string()
            .starts_with("/nonexistent/rookery.toml: cannot be read")
    );
}

#[test]
fn secrets_are_read_from_files_and_never_printed() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("secret");
    std::fs::write(&path, format!("{SECRET}\n")).unwrap();
    let file = format!(
        "[cluster]\nsecret_file = \"{0}\"\nsecret_next = \"next-{SECRET}\"\n[ops]\ntoken = \"open sesame\"\n\
         [store]\nurl = \"postgres://rook:pass@word@db/rookery\"",
        path.display()
    );
    let config = load(&file, &[], &[]).unwrap();
    assert_eq!(config.cluster.secret.as_ref().unwrap().expose(), SECRET);
    let shown = [config.to_toml(), format!("{config:?}")].map(|text| text.replace("pass@word", "PASSWORD"));
    assert!(
        !shown[0].contains(SECRET) && !shown[0].contains("sesame") && !shown[0].contains("PASSWORD"),
        "{}",
        shown[0]
    );
    assert!(shown[0].contains("postgres://rook:********@db/rookery"), "{}", shown[0]);
    assert!(
        !shown[1].contains(SECRET) && !shown[1].contains("sesame"),
        "{}",
        shown[1]
    );

    let urls = "[store]\nurl = \"postgres://db/rookery?password=hunter2\"\n[telemetry]\notlp = \"http://me:hunter2@collector:4318\"\n\
                [auth]\nregistration = \"external\"\nissuer = \"x\"\naudience = \"x\"\nkey = \"https://me:hunter2@id.example/jwks\"";
    let shown = load(urls, &[], &[]).unwrap().to_toml();
    assert!(
        !shown.contains("hunter2") && shown.matches(Secret::MASK).count() == 3,
        "{shown}"
    );

    let both = format!("[cluster]\nsecret = \"{SECRET}\"\nsecret_file = \"{}\"", path.display());
    assert_eq!(
        problems(&both, &[]),
        ["cluster.secret_file: cluster.secret is set too; keep one of the two"]
    );
}

#[test]
fn certificates_that_peers_would_refuse_are_faults() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let ca_key = rcgen::KeyPair::generate().unwrap();
    let mut ca = rcgen::CertificateParams::default();
    ca.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    std::fs::write(path("ca"), ca.self_signed(&ca_key).unwrap().pem()).unwrap();
    let issuer = rcgen::Issuer::new(ca, ca_key);
    let key = rcgen::KeyPair::generate().unwrap();
    let leaf = rcgen::CertificateParams::new(vec!["n0".to_owned()]).unwrap();
    std::fs::write(path("cert"), leaf.signed_by(&key, &issuer).unwrap().pem()).unwrap();
    std::fs::write(path("key"), key.serialize_pem()).unwrap();
    std::fs::write(path("junk"), "no key").unwrap();
    std::fs::write(path("foreign"), rcgen::KeyPair::generate().unwrap().serialize_pem()).unwrap();
    let file = |node: &str, key: &str, secret: &str| {
        format!(
            "[node]\nname = \"{node}\"\n[cluster]\nca = \"{}\"\ncert = \"{}\"\nkey = \"{}\"\n{secret}",
            path("ca").display(),
            path("cert").display(),
            path(key).display()
        )
    };
    let secret = format!("secret = \"{SECRET}\"");
    let good = load(&file("n0", "key", &secret), &[], &[]).unwrap();
    assert_eq!(good.certificate_files().unwrap().key, path("key"));
    for name in ["ca", "cert", "key"] {
        let clean = std::fs::read_to_string(path(name)).unwrap();
        for (form, bytes) in text::as_saved(&clean) {
            std::fs::write(path(name), bytes).unwrap();
            let loaded = load(&file("n0", "key", &secret), &[], &[]);
            assert!(loaded.is_ok(), "{name} as {form}: {}", loaded.unwrap_err());
        }
        std::fs::write(path(name), clean).unwrap();
    }
    for (node, key, secret, expected) in [
        ("n1", "key", secret.as_str(), "cluster.cert: "),
        ("n0", "foreign", secret.as_str(), "cluster.key: "),
        ("n0", "missing", secret.as_str(), "cluster.key: "),
        ("n0", "junk", secret.as_str(), "cluster.key: "),
        ("n0", "key", "", "cluster.secret: needed beside the certificates"),
    ] {
        let problems = problems(&file(node, key, secret), &[]);
        assert_eq!(problems.len(), 1, "{problems:?}");
        assert!(problems[0].starts_with(expected), "{problems:?}");
    }
    let unreadable = problems(&file("n0", "missing", &secret), &[]);
    assert!(
        unreadable[0].contains("missing cannot be read: No such file"),
        "{unreadable:?}"
    );
}

#[test]
fn what_is_printed_reads_back_as_the_same_configuration() {
    let file = r#"
        [queues.duel]
        module = "duel"
        match_on = ["region", "mode"]
        skill = { property = "skill", window = 100, widen = 50, every = "5s" }
        expires = "60s"
        [worlds.village]
        entry = "square"
        neighbours = [["square", "mill"], ["square", "well"]]
        [worlds.village.zones]
        square = "village"
        well = "village"
        mill = { module = "village", params = { gate = "north", heights = [1, 2.5] } }
        [modules.duel]
        create = "server"
        [modules.shop]
        namespace = "duel"
        [modules.lobby]
        create = "clients"
    "#;
    let first = load(file, &[], &[("node.name", "a")]).unwrap();
    assert_eq!(first.worlds.by_name["village"].zones["mill"].params["gate"], "north");
    assert_eq!(first.queues.by_name["duel"].skill.window, Some(100.0));
    let again = load(&first.to_toml(), &[], &[]).unwrap();
    let mut expected = first.clone();
    expected.store.url = Some(expected.store_url());
    assert_eq!(again, expected);
}

#[test]
fn a_share_includes_that_many_matches_and_a_module_overrides_the_default() {
    let mut config = Config::default();
    assert_eq!(
        config.selects_for_recording("other", rookery_protocol::MatchId::from_u128(1)),
        None
    );
    config.matches.record = Some(RecordShare::ALL);
    for (module, share) in [("tenth", "10%"), ("none", "failed")] {
        config.modules.by_name.entry(module.into()).or_default().record = share.parse().ok();
    }
    let count = |module| {
        let ids = (0..10_000).map(|random| rookery_protocol::MatchId::from_parts(7, random));
        ids.filter(|id| config.selects_for_recording(module, *id) == Some(true))
            .count()
    };
    assert_eq!((count("other"), count("none")), (10_000, 0));
    assert!((990..=1_010).contains(&count("tenth")));
}

#[test]
fn addresses_that_others_are_told_can_be_dialled() {
    let bound = "127.0.0.1:4242".parse().unwrap();
    let mut config = Config::default();
    assert_eq!(config.advertised_peer(bound), "127.0.0.1:4242");
    assert_eq!(config.client_url(bound), "http://127.0.0.1:4242");
    assert!(
        !config
            .advertised_peer("0.0.0.0:4242".parse().unwrap())
            .starts_with("0.0.0.0")
    );
    config.advertise.client = Some("wss://play.example.org/".into());
    assert_eq!(config.client_url(bound), "https://play.example.org");
    config.advertise.client = Some("play.example.org:443".into());
    config.tls.cert = Some("cert.pem".into());
    assert_eq!(config.client_url(bound), "https://play.example.org:443");
}

#[test]
fn players_are_told_an_address_for_datagrams_that_they_can_reach() {
    for (listen, advertise, told) in [
        ("127.0.0.1:9", "", "127.0.0.1:9"),
        ("127.0.0.1:9", "client = 'game.example:80'", "127.0.0.1:9"),
        ("0.0.0.0:9", "client = 'WSS://Game.Example/play/'", "game.example:9"),
        ("[::]:9", "client = '[2001:db8::1]:80'", "[2001:db8::1]:9"),
        (
            "0.0.0.0:9",
            "client = 'lb:80'\ndatagrams = ' one.example:10 '",
            "one.example:10",
        ),
        ("0.0.0.0:9", "datagrams = 'HTTPS://one.example/'", "one.example:443"),
    ] {
        let config = load(
            &format!("[listen]\ndatagrams = '{listen}'\n[advertise]\n{advertise}"),
            &[],
            &[],
        )
        .unwrap();
        assert_eq!(config.advertised_datagrams(config.listen.datagrams.unwrap()), told);
    }
    for (file, problem) in [
        ("listen.datagrams = '0.0.0.0:7701'", "is that of `listen.peer`"),
        ("advertise.datagrams = 'one.example:10'", "needs `listen.datagrams`"),
        (
            "listen.datagrams = '0.0.0.0:9'\nadvertise.datagrams = 'one.example'",
            "is not `host:port`",
        ),
    ] {
        assert!(
            matches!(&problems(file, &[])[..], [only] if only.contains(problem)),
            "{file}"
        );
    }
}

#[test]
fn the_page_of_keys_is_up_to_date() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/configuration.md");
    let page = std::fs::read_to_string(path).unwrap_or_default();
    assert!(
        page == Config::reference_page(),
        "run `rookery config reference > docs/reference/configuration.md`"
    );
}

/// A configuration file and a secret file load the same in every form that editors save, such as with a byte-order mark.
#[test]
fn configurations_and_secrets_are_read_as_editors_save_them() {
    let directory = tempfile::tempdir().unwrap();
    let (file, secret) = (directory.path().join("rookery.toml"), directory.path().join("secret"));
    let text = format!(
        "# Zoë's\n[cluster]\nname = \"zoe\"\nsecret_file = \"{0}\"\n[ops]\ntoken_file = \"{0}\"\n",
        secret.display()
    );
    for (form, bytes) in text::as_saved(&text) {
        std::fs::write(&file, bytes).unwrap();
        for (secret_form, bytes) in text::as_saved(&format!("{SECRET}\n")) {
            std::fs::write(&secret, bytes).unwrap();
            let (config, warnings) = Config::load_with_warnings(Sources {
                file: Some(file.clone()),
                ..Sources::default()
            })
            .unwrap_or_else(|faults| panic!("{form}, {secret_form}: {faults}"));
            assert_eq!(config.cluster.name, "zoe", "{form}");
            assert_eq!(
                config.ops.token.as_ref().unwrap().expose(),
                SECRET,
                "{form}, {secret_form}"
            );
            assert_eq!(config.cluster.secret, Some(SECRET.into()), "{form}, {secret_form}");
            let is_warned = warnings
                .iter()
                .any(|warning| warning.to_string().contains("byte-order mark"));
            assert_eq!(
                is_warned,
                matches!(secret_form, "a mark" | "both"),
                "{form}, {secret_form}"
            );
        }
    }
    std::fs::write(&file, b"[cluster]\nname = \"zo\xeb\"").unwrap();
    let faults = Config::load(Sources {
        file: Some(file),
        ..Sources::default()
    });
    assert!(faults.unwrap_err().to_string().contains("in line 2 that are not UTF-8"));
}

#[test]
fn signs_that_only_look_like_toml_are_named() {
    let check = |file: &str, hint: &str| {
        let problems = problems(file, &[]);
        assert!(problems[0].contains(hint), "{problems:?}");
    };
    check("[node]\nname\u{a0}= \"a\"", "no plain space");
    check("[node]\nname =\u{a0}\"a\"", "no plain space");
    check("[node]\nname = “a”", "typographic quotation mark");
    check(
        "[node]\ndata_dir = \"C:\\Users\\Ana\"",
        "write a path of Windows as 'C:\\game'",
    );
    check(
        "[node]\ndata_dir = \"C:\\temp\\new\"",
        "write a path of Windows as 'C:\\game'",
    );
}

#[test]
fn lists_and_hosts_are_taken_in_every_way_in_which_people_write_them() {
    let check = |text: &str, expected: &[&str]| {
        let variable = [("ROOKERY_CLUSTER__SEEDS", text), ("ROOKERY_CLUSTER__SECRET", SECRET)];
        assert_eq!(load("", &variable, &[]).unwrap().cluster.seeds, expected, "{text}");
        let quoted = toml::Value::from(text).to_string();
        let file = format!("[cluster]\nsecret = \"{SECRET}\"\nseeds = {quoted}");
        assert_eq!(load(&file, &[], &[]).unwrap().cluster.seeds, expected, "{text}");
        let flag = [("cluster.seeds", text)];
        assert_eq!(
            load("", &variable[1..], &flag).unwrap().cluster.seeds,
            expected,
            "{text}"
        );
    };
    check("[fd00::7]:7701", &["[fd00::7]:7701"]);
    check("[fd00::7]:7701, [fd00::8]:7701", &["[fd00::7]:7701", "[fd00::8]:7701"]);
    for text in [
        "a:7701,b:7701",
        "a:7701, b:7701 ,",
        "a:7701 b:7701",
        "a:7701; b:7701",
        "a:7701\r\nb:7701\r\n",
        "[\"a:7701\", 'b:7701']",
        "[a:7701, b:7701]",
        "\"a:7701,b:7701\"",
        "\"a:7701\", \"b:7701\"",
    ] {
        check(text, &["a:7701", "b:7701"]);
    }
    check("[a:7701, [::1]:7701]", &["a:7701", "[::1]:7701"]);
    check("", &[]);
    assert_eq!(
        problems("", &[("ROOKERY_CLUSTER__SEEDS", "[\"a:7701\"")]),
        ["ROOKERY_CLUSTER__SEEDS: begins like a TOML array and is none"]
    );
    let spaces = [
        ("ROOKERY_QUEUES__DUEL__MATCH_ON", "game mode, region"),
        ("ROOKERY_QUEUES__DUEL__MODULE", "duel"),
    ];
    assert_eq!(
        load("", &spaces, &[]).unwrap().queues.by_name["duel"].match_on,
        ["game mode", "region"]
    );
}

#[test]
fn a_value_may_be_written_in_any_way_that_has_one_meaning() {
    let check = |key: &str, texts: &[&str], expected: &str| {
        for text in texts {
            let variable = [(key, *text), ("ROOKERY_OPS__TOKEN", "t")];
            let shown = load("", &variable, &[])
                .unwrap_or_else(|faults| panic!("{key}={text}: {faults}"))
                .to_toml();
            assert!(shown.lines().any(|line| line == expected), "{key}={text}:\n{shown}");
        }
    };
    check(
        "ROOKERY_NODE__DEMO_PAGE",
        &["true", "True", "TRUE", "yes", "1", "on", "\"true\"", "true\r"],
        "demo_page = true",
    );
    check(
        "ROOKERY_NODE__DEMO_PAGE",
        &["false", "No", "0", "off"],
        "demo_page = false",
    );
    check(
        "ROOKERY_LISTEN__CLIENT",
        &["localhost:7700", "127.0.0.1:7700 "],
        "client = \"127.0.0.1:7700\"",
    );
    check("ROOKERY_LISTEN__OPS", &["*:7702"], "ops = \"0.0.0.0:7702\"");
    check(
        "ROOKERY_LIMITS__CONNECTIONS",
        &["5000", " 5_000\n", "'5000'"],
        "connections = 5000",
    );
    check(
        "ROOKERY_LIMITS__INPUTS",
        &["20 / s burst 200", "1200/m burst 200"],
        "inputs = \"20/s burst 200\"",
    );
    check(
        "ROOKERY_DRAIN__DEADLINE",
        &["5 min", "300 sec", "5m\r"],
        "deadline = \"5m\"",
    );
    check("ROOKERY_CLUSTER__PROFILE", &["LAN", "lan\r"], "profile = \"lan\"");
    check(
        "ROOKERY_STORE__URL",
        &[
            "POSTGRES://db/rookery",
            "\"postgres://db/rookery\"",
            "postgres://db/rookery\n",
        ],
        "url = \"postgres://db/rookery\"",
    );
    check(
        "ROOKERY_STORE__URL",
        &["sqlite:a.db", "SQLite://a.db"],
        "url = \"sqlite://a.db\"",
    );
    check(
        "ROOKERY_LISTEN__ORIGINS",
        &["https://Play.example.org/", "https://play.example.org:443"],
        "origins = [\"https://play.example.org\"]",
    );
}

#[test]
fn what_sets_nothing_and_was_meant_to_is_named_in_a_warning() {
    let warnings = |environment: &[(&str, &str)]| {
        let sources = Sources {
            environment: environment
                .iter()
                .map(|(name, value)| (name.into(), value.into()))
                .collect(),
            ..Sources::default()
        };
        let (_, warnings) = Config::load_with_warnings(sources).unwrap();
        warnings.iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    assert_eq!(
        warnings(&[
            ("ROOKERY_STORE_URL", "postgres://rook:hunter2@db/rookery"),
            ("ROOKERY_PORT", "tcp://10.0.0.1:7700"),
            ("ROOKERY_SERVICE_HOST", "10.0.0.1"),
            ("ROOKERY_OPS_TOKEN", "for the commands"),
        ]),
        ["ROOKERY_STORE_URL: sets nothing; the variable of store.url is ROOKERY_STORE__URL"]
    );
    let with_space = format!("{SECRET}\n");
    let of_secret = warnings(&[("ROOKERY_CLUSTER__SECRET", &with_space)]);
    assert!(of_secret[0].starts_with("cluster.secret: has space"), "{of_secret:?}");
    assert!(!of_secret[0].contains(SECRET));
    assert_eq!(warnings(&[("ROOKERY_CLUSTER__SECRET", SECRET)]), [""; 0]);
}

#[test]
fn a_comment_in_an_env_file_is_no_part_of_the_value() {
    let config = load("", &[("ROOKERY_NODE__REGION", "eu  # checked")], &[]).unwrap();
    assert_eq!(config.node.region.as_deref(), Some("eu"));
    let refused = problems("", &[("ROOKERY_NODE__ZONE", "rack #1")]);
    assert!(refused[0].starts_with("ROOKERY_NODE__ZONE: has a `#`"), "{refused:?}");
}

#[test]
fn the_groups_of_the_package_give_way_to_those_of_the_operator() {
    let (package, own) = (
        ("ROOKERY_DEFAULT_OPS_GROUP", "sudo,wheel"),
        ("ROOKERY_OPS__GROUP", "games"),
    );
    let groups = |file, environment: &[_]| load(file, environment, &[]).unwrap().ops.group.join(" ");
    assert_eq!(groups("", &[package]), "sudo wheel");
    assert_eq!(groups("[ops]\ngroup = []", &[package]), "");
    assert_eq!([groups("", &[package, own]), groups("", &[own, package])], ["games"; 2]);
}

#[test]
fn a_secret_that_was_published_is_refused() {
    const COMPOSE: &str = "compose-only-secret-change-me-please-0123456789";
    for (key, secret) in [
        ("cluster.secret", COMPOSE),
        ("cluster.secret_next", COMPOSE),
        ("ops.token", "compose-only-token"),
        ("hooks.paid.secret", "example-only-make-your-own"),
    ] {
        let refused = problems("", &[(&faults::variable(key), secret)]);
        let is_named = |it: &String| it.starts_with(key) && it.ends_with("(upgrade step \"published secrets\")");
        assert!(refused.iter().any(is_named), "{refused:?}");
    }
}
