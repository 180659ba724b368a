//! A configuration that was written for the released version means the same to this one, in a file and in the environment.

use std::collections::BTreeMap;
use std::path::Path;

use rcgen::{BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair};
use rookery_tests::harness::rookery_binary;
use serde_json::Value;

use super::comparison::Comparison;
use super::released::{Released, beside, printed, run};

/// The configuration files that together set every key of the released version to a non-default value. Some keys exclude each other, so
/// there are two files.
const FILES: [&str; 2] = ["one.toml", "another.toml"];

/// Writes the two configuration files, and the files that they refer to, into `dir`.
fn write_files(dir: &Path) {
    let write = |name: &str, text: &str| std::fs::write(dir.join(name), text).expect("there is room");
    for name in FILES {
        let text = beside(&format!("configuration/{name}"));
        write(name, &text.replace("/etc/rookery", dir.to_str().expect("a plain path")));
    }
    write("secret", "a secret that was written into a file long ago\n");
    write("next-secret", "another secret that was written into a file\n");
    write("token", "open sesame\n");
    write("webhooks", "whsec_dGhlLWtleS1vZi10aGlzLXRlc3QtYWxvbmUh\n");
    write("headers", "Authorization: Bearer 0123456789\n");
    std::fs::create_dir(dir.join("page")).expect("there is room");
    write("page/index.html", "<!doctype html>\n");
    let key = || KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key can be made");
    let mut authority = CertificateParams::new(Vec::new()).expect("no names");
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority_key = key();
    write(
        "ca.pem",
        &authority.self_signed(&authority_key).expect("it signs itself").pem(),
    );
    let issuer = Issuer::new(authority, authority_key);
    let mut node = CertificateParams::new(vec!["rook-7".into()]).expect("a DNS name");
    node.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    let node_key = key();
    write(
        "node.pem",
        &node.signed_by(&node_key, &issuer).expect("the authority signs").pem(),
    );
    write("node.key", &node_key.serialize_pem());
    write("issuer.pem", &key().public_key_pem());
}

/// Flattens a configuration into `all`, as a map from each key's dotted path to its value.
fn keys(value: &Value, path: &str, all: &mut BTreeMap<String, Value>) {
    match value {
        Value::Object(fields) => {
            for (key, value) in fields {
                let dot = if path.is_empty() { "" } else { "." };
                keys(value, &format!("{path}{dot}{key}"), all);
            }
        }
        value => drop(all.insert(path.into(), value.clone())),
    }
}

fn of_toml(text: &str) -> BTreeMap<String, Value> {
    let value: Value = toml::from_str(text).unwrap_or_else(|error| panic!("{error}: {text}"));
    let mut all = BTreeMap::new();
    keys(&value, "", &mut all);
    all
}

/// Returns the effective configuration with which `program` would start, from `config print`.
async fn effective(program: &Path, file: Option<&str>, variables: &[(String, String)]) -> BTreeMap<String, Value> {
    let mut arguments = vec!["config", "print"];
    arguments.extend(file.iter().flat_map(|file| ["--config", file]));
    let output = run(program, &arguments, variables).await;
    let complaints = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success(),
        "{} {arguments:?}: {complaints}",
        program.display()
    );
    of_toml(&String::from_utf8_lossy(&output.stdout))
}

/// Whether `key` matches a key pattern from the configuration reference, such as `queues.<name>.module`.
fn is_named(reference: &str, key: &str) -> bool {
    let (reference, key): (Vec<_>, Vec<_>) = (reference.split('.').collect(), key.split('.').collect());
    let mut pairs = reference.iter().zip(&key);
    reference.len() <= key.len() && pairs.all(|(name, part)| *name == "<name>" || name == part)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn every_key_of_the_released_version_is_taken_and_has_its_effect() {
    let released = Released::find();
    let dir = tempfile::tempdir().expect("a directory");
    write_files(dir.path());
    let then = released.program();
    let defaults = effective(&then, None, &[]).await;
    let mut written = BTreeMap::new();
    for name in FILES {
        let path = dir.path().join(name);
        let file = path.to_str().expect("a plain path");
        let text = std::fs::read_to_string(file).expect("it was written");
        let meant = effective(&then, Some(file), &[]).await;
        for key in of_toml(&text).keys() {
            let shown = |all: &BTreeMap<String, Value>| -> Vec<Value> {
                let values = all.iter().filter(|(shown, _)| is_named(key, shown));
                values.map(|(_, value)| value.clone()).collect()
            };
            let is_default = shown(&defaults) == shown(&meant);
            assert!(!is_default, "{name}: {key} says the default, which shows nothing");
        }
        written.extend(of_toml(&text));

        let checked = printed(rookery_binary(), &["config", "check", "--config", file]).await;
        assert_eq!(checked.lines().last(), Some("ok"), "{checked}");
        assert_same(name, &meant, &effective(rookery_binary(), Some(file), &[]).await);

        // The same by the environment, one variable a key.
        let variables: Vec<_> = of_toml(&text)
            .iter()
            .filter_map(|(key, value)| variable(key, value))
            .collect();
        let meant = effective(&then, None, &variables).await;
        assert_same(
            "the environment",
            &meant,
            &effective(rookery_binary(), None, &variables).await,
        );
    }
    let reference = printed(&then, &["config", "reference"]).await;
    let reference = reference
        .lines()
        .filter_map(|line| line.strip_prefix("| `")?.split('`').next());
    let missing: Vec<&str> = reference
        .filter(|named| !written.keys().any(|key| is_named(named, key)))
        .collect();
    assert!(
        missing.is_empty(),
        "add these keys to one of the two files: {missing:?}"
    );
}

/// Returns the environment variable and value that set a key. Returns `None` if only a file can express the value.
fn variable(key: &str, value: &Value) -> Option<(String, String)> {
    let text = match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => {
            let items: Option<Vec<&str>> = items.iter().map(Value::as_str).collect();
            items?.join(",")
        }
        other => other.to_string(),
    };
    Some((format!("ROOKERY_{}", key.replace('.', "__").to_uppercase()), text))
}

fn assert_same(what: &str, then: &BTreeMap<String, Value>, now: &BTreeMap<String, Value>) {
    let mut comparison = Comparison::of_the_same(&[]);
    for (key, then) in then {
        comparison.compare(&format!("{what}: {key}"), then, now.get(key).unwrap_or(&Value::Null));
    }
    comparison.assert_nothing_is_lost();
}
