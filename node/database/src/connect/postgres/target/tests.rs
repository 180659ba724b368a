use super::*;

fn target(url: &str) -> Result<Target, StoreError> {
    Target::of_url(url, url)
}

/// The TLS modes that are tried for a URL with these parameters.
fn attempts(parameters: &str) -> String {
    let target = target(&format!("postgres://rookery:secret@db.example.net/rookery{parameters}"));
    let attempts = target.unwrap().attempts;
    let names: Vec<String> = attempts
        .iter()
        .map(|options| format!("{:?}", options.get_ssl_mode()))
        .collect();
    names.join(" ")
}

#[test]
fn encryption_is_tried_first_unless_something_else_is_asked_for() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let key = rcgen::KeyPair::generate().unwrap();
    let certificate = rcgen::CertificateParams::default().self_signed(&key).unwrap();
    std::fs::write(file.path(), certificate.pem()).unwrap();
    let roots = format!("sslrootcert={}", file.path().display());
    for (parameters, expected) in [
        ("", "Prefer Disable"),
        ("?sslmode=prefer", "Prefer Disable"),
        ("?sslmode=allow", "Disable Require"),
        ("?sslmode=disable", "Disable"),
        ("?sslmode=require", "Require"),
        ("?sslmode=verify-ca", "VerifyCa"),
        ("?sslmode=verify-full", "VerifyFull"),
        // If an authority is named, the certificate is checked against it.
        (format!("?sslmode=require&{roots}").as_str(), "VerifyCa"),
        (format!("?sslmode=verify-full&{roots}").as_str(), "VerifyFull"),
        ("?sslrootcert=system", "VerifyFull"),
        ("?sslmode=verify-ca&sslrootcert=system", "VerifyCa"),
        // Unix sockets have no TLS.
        ("?host=/var/run/postgresql&sslmode=require", "Disable"),
        // Managed databases add this parameter to their URLs, and sqlx does not know it.
        ("?sslmode=require&channel_binding=require", "Require"),
    ] {
        assert_eq!(attempts(parameters), expected, "{parameters}");
    }
}

#[test]
fn a_url_that_cannot_be_used_is_refused_with_the_reason_and_without_its_password() {
    for (url, reason) in [
        ("postgres://rookery:hun/ter2@db/rookery", "%2F"),
        (
            "postgres://rookery:hunter2@db/rookery?sslmode=strict",
            "sslmode=strict is none of",
        ),
        (
            "postgres://rookery:hunter2@db/rookery?sslrootcert=/no/such/file.pem",
            "cannot read sslrootcert=/no/such/file.pem",
        ),
        (
            "postgres://rookery:hunter2@db/rookery?sslrootcert=/dev/null",
            "holds no certificate",
        ),
    ] {
        let refused = target(url).map(|_| ()).unwrap_err().to_string();
        assert!(refused.contains(reason), "{url}: {refused}");
        assert!(!refused.contains("ter2"), "{refused}");
    }
}

#[test]
fn an_address_of_ipv6_is_one_that_a_certificate_may_name() {
    let target = target("postgres://rookery@[fd00::7]:5432/rookery").unwrap();
    assert_eq!(target.attempts[0].get_host(), "fd00::7");
    assert_eq!(target.place(), "postgres://[fd00::7]:5432");
}

#[test]
fn a_public_address_is_verified_unless_the_url_has_a_mode() {
    for (parameters, address, is_verified) in [
        ("", "203.0.113.5", true),
        ("?application_name=a", "2001:db8::5", true),
        ("", "10.0.0.5", false),
        ("?sslmode=prefer", "203.0.113.5", false),
        ("?ssl-mode=disable", "203.0.113.5", false),
    ] {
        let target = target(&format!("postgres://rookery@db.example.net/rookery{parameters}")).unwrap();
        let mode = target
            .verified_at(&[address.parse().unwrap()])
            .map(PgConnectOptions::get_ssl_mode);
        assert_eq!(
            matches!(mode, Some(PgSslMode::VerifyFull)),
            is_verified,
            "{parameters} at {address}"
        );
    }
    let given = target("postgres://localhost/rookery?hostaddr=203.0.113.5").unwrap();
    assert!(matches!(given.way, Way::Address(address) if is_public(address)));
}
