use super::*;
use crate::Sources;

fn load(text: &str, file: &[u8], environment: &[(&str, &str)]) -> Result<Config, Faults> {
    let folder = tempfile::tempdir().unwrap();
    let (path, secret) = (folder.path().join("rookery.toml"), folder.path().join("secret"));
    std::fs::write(&secret, file).unwrap();
    std::fs::write(&path, text.replace("FILE", secret.to_str().unwrap())).unwrap();
    Config::load(Sources {
        file: Some(path),
        environment: environment
            .iter()
            .map(|(name, value)| (name.into(), value.into()))
            .collect(),
        flags: Vec::new(),
    })
}

#[test]
fn presets_have_their_addresses_and_secrets_are_never_printed() {
    let text = "[providers]\ngoogle.client_id = ['web', 'ios']\ndiscord = { client_id = '12', secret_file = 'FILE' }\n\
                apple.client_id = 'net.example.game'\nsteam = { app_id = 480, identity = 'game' }\n\
                studio = { kind = 'OpenID', client_id = 'game', issuer = 'https://id.example/realm/' }";
    let environment = [("ROOKERY_PROVIDERS__STEAM__SECRET", "\"hidden\"")];
    let config = load(text, "\u{feff}hidden\r\n".as_bytes(), &environment).unwrap();
    let providers = &config.providers.by_name;
    let bases: Vec<String> = providers
        .values()
        .map(|provider| provider.base().unwrap().into())
        .collect();
    let expected = [
        "https://appleid.apple.com/",
        "https://discord.com/api/v10",
        "https://accounts.google.com/",
        "https://partner.steam-api.com/",
        "https://id.example/realm/",
    ];
    assert_eq!(bases, expected);
    for name in ["steam", "discord"] {
        assert_eq!(providers[name].secret.as_ref().unwrap().expose(), "hidden");
    }
    for shown in [config.to_toml(), format!("{config:?}")] {
        assert!(shown.contains(Secret::MASK) && !shown.contains("hidden"), "{shown}");
    }
}

#[test]
fn apples_key_is_read_as_editors_and_variables_keep_it() {
    let pair = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let apple = "[providers.apple]\nclient_id = 'app'\nteam_id = 'T'\nkey_id = 'K'\n";
    let key = |config: Result<Config, Faults>| config.unwrap().providers.by_name["apple"].apple_key();
    for (form, bytes) in text::as_saved(&pair.serialize_pem()) {
        let config = load(&format!("{apple}secret_file = 'FILE'"), &bytes, &[]);
        assert_eq!(key(config), Some(pair.serialize_der()), "{form}");
    }
    let one_line = pair.serialize_pem().replace('\n', "\\n");
    let config = load(apple, b"", &[("ROOKERY_PROVIDERS__APPLE__SECRET", &one_line)]);
    assert_eq!(key(config), Some(pair.serialize_der()));
}

#[test]
fn all_faults_of_providers_are_named_by_their_keys() {
    let check = |table: &str, keys: &[&str]| {
        let faults = load(
            &format!("[providers.a]\n{}", table.replace("; ", "\n")),
            b"hidden key",
            &[],
        )
        .unwrap_err();
        let found: Vec<_> = faults
            .iter()
            .map(|fault| fault.key.trim_start_matches("providers.a."))
            .collect();
        assert_eq!(found, keys, "{table}");
        assert!(!faults.to_string().contains("hidden"), "{faults}");
    };
    check("client_id = 'a'", &["kind"]);
    check("kind = 'openid'", &["client_id", "issuer"]);
    check(
        "kind = 'steam'; client_id = '480'",
        &["client_id", "secret", "app_id", "identity"],
    );
    check(
        "kind = 'google'; client_id = ['']; secret = 'hidden'",
        &["secret", "client_id"],
    );
    check(
        "kind = 'apple'; client_id = 'a'; secret_file = 'FILE'",
        &["team_id", "key_id", "secret"],
    );
    check(
        "kind = 'discord'; client_id = 'a, b'; secret_file = 'FILE'",
        &["client_id", "secret"],
    );
    check(
        "kind = 'discord'; client_id = 'a'; secret_file = 'FILE.absent'",
        &["secret_file"],
    );
    check(
        "kind = 'google'; client_id = 'a'; url = 'https://a:hidden@b.example'",
        &["url"],
    );
    for issuer in [
        "id.example",
        "http://id.example",
        "https://id.example/.well-known/openid-configuration",
    ] {
        check(
            &format!("kind = 'openid'; client_id = 'a'; issuer = '{issuer}'"),
            &["issuer"],
        );
    }
    let external = "[auth]; registration = 'external'; issuer = 'i'; audience = 'a'; key = 'https://id.example/keys'";
    check(
        &format!("kind = 'google'; client_id = 'a'; {external}"),
        &["providers.a"],
    );
}

#[test]
fn crazygames_needs_only_the_games_id_and_equals_its_table_in_full() {
    let short = "[providers.crazygames]\nclient_id = '20267'\n";
    let full = "kind = 'JWT'\nkey = 'https://sdk.crazygames.com/publicKey.json'\nalgorithm = 'rs256'\n\
                audience_claim = 'gameId'\nsubject_claim = 'userId'\nname_claim = 'username'";
    let [short, full] = [short.to_owned(), format!("{short}{full}")].map(|text| load(&text, b"", &[]).unwrap());
    assert_eq!(short.providers, full.providers);
    let bare = load("[providers.crazygames]\nclient_id = 20267", b"", &[]).unwrap_err();
    assert!(bare.to_string().contains("put it in quotation marks"), "{bare}");
    assert_eq!(load(&short.to_toml(), b"", &[]).unwrap().providers, short.providers);
}

#[test]
fn a_jwt_that_others_could_make_and_a_bot_token_that_is_none_are_refused() {
    let (jwt, url) = ("kind = 'jwt'; client_id = 'a'", "key = 'https://p.example/key'");
    let shared = format!("{jwt}; algorithm = 'HS256'");
    let public = "-----BEGIN PUBLIC KEY-----hidden-----END PUBLIC KEY-----";
    for (table, key) in [
        (format!("kind = 'jwt'; {url}"), "client_id"),
        (format!("kind = 'jwt'; {url}; client_id = []"), "client_id"),
        (format!("kind = 'jwt'; {url}; client_id = [' ']"), "client_id"),
        (format!("{jwt}; {url}; audience_claim = ''"), "audience_claim"),
        (format!("{jwt}; {url}; audience_claim = 'iss'"), "audience_claim"),
        (
            format!("{jwt}; {url}; audience_claim = 'id'; subject_claim = 'id'"),
            "audience_claim",
        ),
        (format!("{jwt}; {url}; algorithm = 'none'"), "algorithm"),
        (format!("{jwt}; {url}; algorithm = 'RS256, HS256'"), "algorithm"),
        (format!("{jwt}; {url}; secret = 'hidden'"), "secret"),
        (format!("{jwt}; {url}; url = 'https://p.example'"), "url"),
        (format!("{jwt}; {url}; max_age = '1h'"), "max_age"),
        (jwt.to_owned(), "key"),
        (format!("{jwt}; key = 'http://p.example/key'"), "key"),
        (format!("{jwt}; key = 'https://a:hidden@p.example/key'"), "key"),
        (format!("{jwt}; key = '{}'", public.replace("PUBLIC", "PRIVATE")), "key"),
        (shared.clone(), "secret"),
        (format!("{shared}; secret = 'hidden'"), "secret"),
        (format!("{shared}; secret = '{public}'"), "secret"),
        (format!("{shared}; secret = '{}'; {url}", "hidden".repeat(6)), "key"),
        ("kind = 'telegram'".to_owned(), "secret"),
        ("kind = 'telegram'; secret = 'bot1:hidden'".to_owned(), "secret"),
        (
            "kind = 'telegram'; secret = '1:hidden'; max_age = '0s'".to_owned(),
            "max_age",
        ),
        (format!("kind = 'google'; client_id = 'a'; {url}"), "key"),
    ] {
        let faults = load(&format!("[providers.a]\n{}", table.replace("; ", "\n")), b"", &[]).unwrap_err();
        let found: Vec<_> = faults.iter().map(|fault| fault.key.as_str()).collect();
        assert_eq!(found, [format!("providers.a.{key}")], "{table}");
        assert!(!faults.to_string().contains("hidden"), "{faults}");
    }
}
