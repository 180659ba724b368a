//! Tests of settings in the form that deployment templates and environment files produce, and of key files that a node cannot use.

use super::*;
use crate::faults::variable;

/// Loads a configuration from these keys and a cluster secret, all given as environment variables. Returns it with its warnings, or the
/// errors.
fn of(keys: &[(&str, &str)]) -> Result<(Config, String), String> {
    let keys = [("cluster.secret", SECRET)].into_iter().chain(keys.iter().copied());
    let loaded = Config::load_with_warnings(Sources {
        environment: keys.map(|(key, value)| (variable(key).into(), value.into())).collect(),
        ..Sources::default()
    });
    let (config, warnings) = loaded.map_err(|faults| faults.to_string())?;
    Ok((config, warnings.iter().map(ToString::to_string).collect()))
}

#[test]
fn an_address_of_either_family_may_have_brackets_or_none() {
    for (written, usual) in [
        ("[10.0.0.1]:7711", "10.0.0.1:7711"),
        ("fd00:10::a:7711", "[fd00:10::a]:7711"),
        ("[fd00:10::a]:7711", "[fd00:10::a]:7711"),
    ] {
        let (list, url) = (format!("{written},{written}"), format!("wss://{written}/play"));
        let (config, _) = of(&[
            ("cluster.seeds", &list),
            ("cluster.dns", written),
            ("listen.peer", written),
            ("listen.datagrams", "0.0.0.0:9"),
            ("advertise.peer", written),
            ("advertise.datagrams", written),
            ("advertise.client", &url),
        ])
        .unwrap();
        assert_eq!(config.cluster.seeds, [usual, usual]);
        assert_eq!(config.cluster.dns, [usual]);
        assert_eq!(config.listen.peer.to_string(), usual);
        assert_eq!(config.advertise.peer.unwrap(), usual);
        assert_eq!(config.advertise.datagrams.unwrap(), usual);
        assert_eq!(config.advertise.client.unwrap(), format!("wss://{usual}/play"));
    }
    for key in ["cluster.seeds", "cluster.dns", "advertise.peer"] {
        of(&[(key, "tasks.game_rookery:7701")]).unwrap();
    }
}

#[test]
fn a_variable_that_was_not_expanded_is_a_fault_where_it_stops_a_node() {
    for name in ["$(POD_IP)", "${POD_IP}", "${POD_IP:-a}", "$POD_IP"] {
        for key in [
            "advertise.peer",
            "cluster.seeds",
            "cluster.dns",
            "listen.peer",
            "node.name",
        ] {
            let faults = of(&[(key, &format!("{name}:7701"))]).unwrap_err();
            let expected = format!("{}: `{name}` was not expanded", variable(key));
            assert!(faults.starts_with(&expected) && !faults.contains('\n'), "{faults}");
        }
        let (_, warnings) = of(&[("node.zone", name)]).unwrap();
        assert!(warnings.contains("was not expanded"), "{warnings}");
    }
    let faults = of(&[("store.url", "postgres://rook:hunter2@$(DB_HOST)/rookery")]).unwrap_err();
    assert!(
        faults.contains("was not expanded") && !faults.contains("hunter2"),
        "{faults}"
    );
    let warnings = |url| of(&[("store.url", url)]).unwrap().1;
    assert!(warnings("postgres://rook:$(PASSWORD)@db/rookery").contains("a variable was not expanded"));
    assert_eq!(warnings("postgres://rook:pa$Sword@db/rookery"), "");
}

#[test]
fn the_name_of_a_variable_is_no_secret() {
    for text in ["${OPS_TOKEN}", "$OPS_TOKEN", "\"$(OPS_TOKEN)\""] {
        let faults = of(&[("ops.token", text)]).unwrap_err();
        assert!(faults.contains("was not expanded"), "{faults}");
    }
}

#[test]
fn a_dollar_in_a_secret_is_neither_shown_nor_blamed_and_a_games_own_values_are_left_alone() {
    for (key, value, cause) in [
        ("store.password", "x$Hunter2", "unknown key"),
        ("store.url", "postgres://u:pa$Hunter2@h:99999/db", "port"),
        ("cluster.secret", "short$Hunter2", "too few"),
    ] {
        let faults = of(&[(key, value)]).unwrap_err();
        assert!(
            faults.contains(cause) && !faults.contains("Hunter2") && !faults.contains("expanded"),
            "{faults}"
        );
    }
    let zone = |key: &str| format!("worlds.w.zones.z.{key}");
    let (module, key, greeting) = (zone("module"), zone("params.key"), zone("params.greeting"));
    let (config, warnings) = of(&[(&module, "m"), (&key, "\"12\""), (&greeting, "Hello ${name}")]).unwrap();
    let shown = config.show().unwrap();
    assert_eq!(
        (shown["worlds"]["w"]["zones"]["z"]["params"]["key"].as_str(), &*warnings),
        (Some("12"), "")
    );
}

#[test]
fn quotation_marks_are_no_part_of_a_value() {
    for key in ["node.zone", "node.region", "node.data_dir", "ops.token"] {
        assert_eq!(of(&[(key, "\"prod\"")]), of(&[(key, "prod")]));
    }

    let token = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(token.path(), "swordfish").unwrap();
    let (config, warnings) = of(&[
        ("ops.token_file", &format!("'{}'", token.path().display())),
        ("advertise.peer", "\"a:7701\""),
        ("cluster.seeds", "\"b:7701\""),
        ("store.url", "\"postgres://db/rookery\""),
        ("node.name", "\"a\""),
    ])
    .unwrap();
    assert_eq!((config.advertise.peer.as_deref(), &*warnings), (Some("a:7701"), ""));
}

#[test]
fn a_key_of_another_certificate_or_with_a_passphrase_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| {
        std::fs::write(dir.path().join(name), text).unwrap();
        dir.path().join(name).display().to_string()
    };
    let [own, other] = [(); 2].map(|()| rcgen::generate_simple_self_signed(["a".to_owned()]).unwrap());
    let (cert, key) = (write("cert.pem", &own.cert.pem()), own.signing_key.serialize_pem());
    of(&[("tls.cert", &cert), ("tls.key", &write("key.pem", &key))]).unwrap();
    let older = key.replacen(
        "-----\n",
        "-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\n",
        1,
    );
    for (text, cause) in [
        (other.signing_key.serialize_pem(), "is not the key of"),
        (key.replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY"), "has a passphrase"),
        (older, "has a passphrase"),
        (own.cert.pem(), "is not"),
    ] {
        let key = write("key.pem", &text);
        let faults = of(&[("tls.cert", &cert), ("tls.key", &key)]).unwrap_err();
        assert!(faults.starts_with(&format!("tls.key: {key} {cause}")), "{faults}");
        let mesh = [
            ("node.name", "a"),
            ("cluster.ca", &cert),
            ("cluster.cert", &cert),
            ("cluster.key", &key),
        ];
        let faults = of(&mesh).unwrap_err();
        assert!(faults.starts_with(&format!("cluster.key: {key} {cause}")), "{faults}");
    }
}

#[test]
fn addresses_with_which_no_node_starts_are_faults() {
    let faults = |keys: &[_]| of(keys).unwrap_err();
    assert!(faults(&[("advertise.peer", "0.0.0.0:7701")]).contains("no address that a peer can reach"));
    assert!(faults(&[("listen.client", "0.0.0.0:7702")]).contains("is `listen.client` too"));
}
