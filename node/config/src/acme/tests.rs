use crate::{Config, Sources};

fn load(flags: &[(&'static str, &str)]) -> Result<Config, String> {
    let flags = flags.iter().map(|(key, text)| (*key, (*text).to_owned())).collect();
    Config::load(Sources {
        flags,
        ..Sources::default()
    })
    .map_err(|faults| faults.to_string())
}

const DOMAIN: (&str, &str) = ("tls.acme.domains", "play.example.org");

#[test]
fn domains_are_read_as_people_type_them() {
    for (typed, read) in [
        (" Play.Example.ORG. ", "play.example.org"),
        ("HTTPS://play.example.org:443/lobby?x", "play.example.org"),
        ("\"zoë.example\"", "xn--zo-ija.example"),
        ("zoe\u{308}。example", "xn--zo-ija.example"),
        ("b.example, a.example B.example", "b.example a.example"),
        ("http://192.0.2.7/", "192.0.2.7"),
        ("[2001:DB8:0::7]", "2001:db8::7"),
        ("2001:db8::7,::ffff:192.0.2.7", "2001:db8::7 192.0.2.7"),
    ] {
        let domains = load(&[(DOMAIN.0, typed)]).unwrap().tls.acme.domains;
        assert_eq!(
            domains.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "),
            read
        );
    }
    let contact = ("tls.acme.contact", "MAILTO:a@example.org, Zoë <z@example.org>");
    assert_eq!(
        load(&[contact]).unwrap().tls.acme.contact,
        ["a@example.org", "z@example.org"]
    );
}

#[test]
fn what_no_authority_would_take_is_refused_with_the_cause() {
    for (key, typed, cause) in [
        (DOMAIN.0, "*.example.org", "wildcard"),
        (DOMAIN.0, "example.org:8443", "has a port"),
        (DOMAIN.0, "me@example.org", "neither a name"),
        (DOMAIN.0, "a..example", "neither a name"),
        (DOMAIN.0, "a_b.example", "neither a name"),
        (DOMAIN.0, "192.0.2", "neither a name"),
        (DOMAIN.0, "0.0.0.0", "nobody can connect"),
        ("tls.acme.contact", "me", "not an email address"),
        ("tls.acme.directory", "http://ca.example/dir", "https://"),
        ("tls.acme.ca", "missing.pem", "cannot read"),
        ("tls.cert", "cert.pem", "keep one of the two"),
    ] {
        let said = load(&[DOMAIN, (key, typed)]).unwrap_err();
        assert!(said.contains(cause), "{typed}: {said}");
    }
    assert!(
        load(&[("listen.http", "0.0.0.0:80")])
            .unwrap_err()
            .contains("redirects to HTTPS")
    );
}

#[test]
fn an_address_lowers_the_number_of_names_at_lets_encrypt_only() {
    let (public, staging) = (super::LETS_ENCRYPT, super::LETS_ENCRYPT_STAGING);
    for (directory, names, address, refusal) in [
        (public, 100, "", None),
        (public, 101, "", Some("at most 100")),
        (public, 24, "192.0.2.7", None),
        (public, 25, "192.0.2.7", Some("at most 25")),
        (staging, 25, "2001:db8::7", Some("at most 25")),
        ("https://ca.example/", 99, "192.0.2.7", None),
    ] {
        let names: String = (0..names).map(|no| format!("n{no}.example ")).collect();
        let said = load(&[(DOMAIN.0, &(names + address)), ("tls.acme.directory", directory)]).err();
        assert_eq!(said.is_some(), refusal.is_some(), "{said:?}");
        assert!(said.unwrap_or_default().contains(refusal.unwrap_or_default()));
    }
}

#[test]
fn domains_bring_the_defaults_of_a_public_server_and_settings_win() {
    let check = |flags: &[(&'static str, &str)], expected: &str| {
        let config = load(flags).unwrap();
        let (client, http) = (config.listen.client, config.http_listener());
        let datagrams = config.listen.datagrams.map(|bound| config.advertised_datagrams(bound));
        let (url, datagrams) = (config.client_url(client), datagrams.unwrap_or("-".into()));
        assert_eq!(format!("{client} {url} {datagrams} {http:?}"), expected);
        assert_eq!(Config::of_text(&config.to_toml()).unwrap().listen, config.listen);
    };
    check(&[], "127.0.0.1:7700 http://127.0.0.1:7700 - None");
    check(
        &[DOMAIN],
        "[::]:443 https://play.example.org play.example.org:443 Some([::]:80)",
    );
    check(
        &[(DOMAIN.0, "2001:db8::7"), ("listen.client", "10.0.0.7:8443")],
        "10.0.0.7:8443 https://[2001:db8::7]:8443 [2001:db8::7]:8443 Some(10.0.0.7:80)",
    );
    check(
        &[
            DOMAIN,
            ("listen.datagrams", "Off"),
            ("listen.http", "off"),
            ("advertise.client", "lb:1"),
        ],
        "[::]:443 https://lb:1 - None",
    );
    assert!(load(&[DOMAIN]).unwrap().tls.acme.staging().is_some());
    let private = load(&[DOMAIN, ("tls.acme.directory", "https://ca.example/")]).unwrap();
    assert_eq!(private.tls.acme.staging(), None);
}
