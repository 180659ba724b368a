//! Reads and writes the files that are kept of a release: `tests/kept/format-<n>`. tests/kept/README.md says what each is.
//!
//! No test depends on the date. A database is loaded with its clock set back to when it was kept, and no row is changed. Nodes check
//! tokens by their own clock, so tokens are signed again with later times.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use ring::{hkdf, hmac};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use sqlx::{AssertSqlSafe, Connection as _, PgConnection, SqliteConnection};
use tempfile::TempDir;

const ALL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/kept");

/// The format numbers of all releases whose files are kept in `tests/kept`.
const FORMATS: [u32; 6] = [1, 2, 6, 8, 14, 19];

/// The environment variable that names a directory in which to leave the released version's files after the tests, so that they can become
/// the next kept format.
const VARIABLE: &str = "ROOKERY_KEEP";

/// The folder of components. A dump has `<components/name.wasm>` in place of their bytes, so that each is kept once.
const COMPONENTS: &str = "components";

/// The files of one release.
#[derive(Debug)]
pub(super) struct Kept {
    dir: PathBuf,
    _temporary: Option<TempDir>,
}

impl Kept {
    /// Every format in the repository.
    pub(super) fn all() -> Vec<Self> {
        Self::since(1)
    }

    /// This format and the later ones.
    pub(super) fn since(first: u32) -> Vec<Self> {
        let format = |number| Self {
            dir: Path::new(ALL).join(format!("format-{number}")),
            _temporary: None,
        };
        FORMATS
            .into_iter()
            .filter(|number| *number >= first)
            .map(format)
            .collect()
    }

    /// A place for the files of the released version: the directory that `ROOKERY_KEEP` names, or else a temporary one.
    pub(super) fn to_write() -> Self {
        if let Some(dir) = std::env::var_os(VARIABLE) {
            return Self {
                dir: dir.into(),
                _temporary: None,
            };
        }
        let temporary = tempfile::tempdir().expect("a directory");
        Self {
            dir: temporary.path().into(),
            _temporary: Some(temporary),
        }
    }

    pub(super) fn path(&self, name: &str) -> String {
        self.dir.join(name).display().to_string()
    }

    /// The names of the files in a folder, which must have some.
    pub(super) fn files(&self, folder: &str) -> Vec<String> {
        let names = names_in(&self.dir.join(folder));
        assert!(!names.is_empty(), "{} has no files", self.path(folder));
        names
    }

    pub(super) fn bytes(&self, name: &str) -> Vec<u8> {
        let path = self.path(name);
        std::fs::read(&path).unwrap_or_else(|error| panic!("{path}: {error}"))
    }

    /// A file that is kept compressed as `<name>.zst`. Early formats have some of them as they are.
    fn unpacked(&self, name: &str) -> Vec<u8> {
        match std::fs::File::open(self.path(&format!("{name}.zst"))) {
            Ok(file) => zstd::decode_all(file).unwrap_or_else(|error| panic!("{}: {error}", self.path(name))),
            Err(_) => self.bytes(name),
        }
    }

    pub(super) fn text(&self, name: &str) -> String {
        String::from_utf8(self.bytes(name)).expect("the file is text")
    }

    pub(super) fn json<T: DeserializeOwned>(&self, name: &str) -> T {
        serde_json::from_slice(&self.bytes(name)).unwrap_or_else(|error| panic!("{}: {error}", self.path(name)))
    }

    pub(super) fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        write(&self.dir.join(name), content.as_ref());
    }

    fn write_packed(&self, name: &str, content: &[u8]) {
        let compressed = zstd::encode_all(content, 9).expect("it is in memory");
        self.write(&format!("{name}.zst"), compressed);
    }

    pub(super) fn write_json(&self, name: &str, value: &impl Serialize) {
        self.write(name, serde_json::to_string(value).expect("plain data") + "\n");
    }

    /// Writes a database as SQL, compressed, into `<name>.zst`. No node may run on it.
    pub(super) async fn write_database(&self, name: &str, url: &str) {
        let (mut dump, components) = if url.starts_with("sqlite:") {
            dump_sqlite(url).await
        } else {
            dump_postgres(url).await
        };
        for (module, digest, component) in components {
            let file = format!("{COMPONENTS}/{module}-{}.wasm", &digest[..8]);
            self.write_packed(&file, &component);
            dump = dump.replace(&hex(&component), &format!("<{file}>"));
        }
        self.write_packed(name, dump.as_bytes());
    }

    /// Fills an empty database from a dump, and sets its clock back to `kept_at_ms`, from which it keeps running.
    pub(super) async fn load_database(&self, name: &str, url: &str, kept_at_ms: u64) {
        let mut dump = String::from_utf8(self.unpacked(name)).expect("a dump is text");
        for file in self.files(COMPONENTS) {
            let file = format!("{COMPONENTS}/{}", file.trim_end_matches(".zst"));
            let mark = format!("<{file}>");
            if dump.contains(&mark) {
                dump = dump.replace(&mark, &hex(&self.unpacked(&file)));
            }
        }
        // Leases, tickets, parties, refresh tokens, records and chat lines all expire by the view `clock`.
        let age_ms = age_ms(kept_at_ms);
        let with_clock = |now_ms: &str| {
            let clock = format!("drop view clock; create view clock as select {now_ms} - ({age_ms}) as now_ms");
            sqlx::raw_sql(AssertSqlSafe(format!("{dump}\n{clock}")))
        };
        let loaded = if url.starts_with("sqlite:") {
            let opened = SqliteConnection::connect(&format!("{url}?mode=rwc")).await;
            let mut connection = opened.expect("the file can be made");
            let script = with_clock("cast(round(unixepoch('subsec') * 1000) as integer)");
            let done = script.execute(&mut connection).await.map(drop);
            done.and(connection.close().await)
        } else {
            let mut connection = PgConnection::connect(url).await.expect("PostgreSQL answers");
            let script = with_clock("(extract(epoch from clock_timestamp()) * 1000)::bigint");
            script.execute(&mut connection).await.map(drop)
        };
        loaded.unwrap_or_else(|error| panic!("{}: {error}", self.path(name)));
    }
}

/// Writes a file, and the folders above it.
pub(super) fn write(path: &Path, content: &[u8]) {
    std::fs::create_dir_all(path.parent().expect("a file is in a folder")).expect("there is room");
    std::fs::write(path, content).expect("there is room");
}

/// The names in a directory, sorted; none if there is no such directory.
pub(super) fn names_in(dir: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(dir).into_iter().flatten();
    let names = entries.map(|entry| entry.expect("the directory can be read").file_name());
    let mut names: Vec<String> = names.map(|name| name.into_string().expect("a plain name")).collect();
    names.sort();
    names
}

pub(super) fn now_ms() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("it is after 1970");
    now.as_millis() as u64
}

/// Returns the milliseconds since `kept_at_ms`. The result is negative on a machine whose clock is before that time.
fn age_ms(kept_at_ms: u64) -> i64 {
    now_ms() as i64 - kept_at_ms as i64
}

pub(super) fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits
        .map(|digit| char::from(b"0123456789abcdef"[usize::from(digit)]))
        .collect()
}

/// A published module's name, digest and component.
type Published = (String, String, Vec<u8>);

const PUBLISHED: &str = "select name, digest, component from modules";

async fn dump_sqlite(url: &str) -> (String, Vec<Published>) {
    let mut connection = SqliteConnection::connect(url).await.expect("the file can be opened");
    let mut texts = async |query: &str| -> Vec<String> {
        let rows = sqlx::query_scalar(AssertSqlSafe(query))
            .fetch_all(&mut connection)
            .await;
        rows.unwrap_or_else(|error| panic!("{query}: {error}"))
    };
    let mut lines = vec!["pragma foreign_keys = off;".to_owned(), "begin;".to_owned()];
    lines.extend(texts("select sql || ';' from sqlite_schema where sql is not null order by rowid").await);
    for table in texts("select name from sqlite_schema where type = 'table' order by rowid").await {
        let columns = texts(&format!("select name from pragma_table_info('{table}')")).await;
        // Hex digits are in lower case, as those of PostgreSQL are.
        let literal = |name| format!(r#"iif(typeof("{name}") = 'blob', lower(quote("{name}")), quote("{name}"))"#);
        let values = columns.iter().map(literal).collect::<Vec<_>>().join(" || ', ' || ");
        lines.extend(
            texts(&format!(
                "select 'insert into {table} values (' || {values} || ');' from {table}"
            ))
            .await,
        );
    }
    lines.push("commit;\n".into());
    let published = sqlx::query_as(PUBLISHED).fetch_all(&mut connection).await;
    (lines.join("\n"), published.expect("modules can be read"))
}

async fn dump_postgres(url: &str) -> (String, Vec<Published>) {
    let mut connection = PgConnection::connect(url).await.expect("PostgreSQL answers");
    // The server's own `pg_dump`: an older one refuses it.
    let programs = sqlx::query_scalar("select setting from pg_config where name = 'BINDIR'");
    let programs: String = programs.fetch_one(&mut connection).await.expect("the server says");
    let mut command = Command::new(Path::new(&programs).join("pg_dump"));
    let output = command
        .args(["--inserts", "--no-owner", "--no-privileges", url])
        .output();
    let output = output.expect("pg_dump is beside the server");
    assert!(output.status.success(), "{output:?}");
    // Comments, settings and commands for psql differ between versions of PostgreSQL.
    let of_the_version = ["--", "SET ", "SELECT pg_catalog.set_config(", "\\"];
    let is_plain = |line: &&str| !line.is_empty() && !of_the_version.iter().any(|start| line.starts_with(start));
    let dump = String::from_utf8(output.stdout).expect("a dump is text");
    let lines: Vec<&str> = dump.lines().filter(is_plain).collect();
    let published = sqlx::query_as(PUBLISHED).fetch_all(&mut connection).await;
    (lines.join("\n") + "\n", published.expect("modules can be read"))
}

/// Re-signs a kept token with the same header and claims, but with its times shifted so that it has the age that it had at `kept_at_ms`.
///
/// `secret` is the cluster's secret or a single node's `auth.key`; `purpose` is `access` or `resume`.
///
/// # Panics
/// Unless the kept token has the signature that is computed here. That shows that the release signed with the same key in the same way.
pub(super) fn renewed(token: &str, purpose: &str, secret: &[u8], kept_at_ms: u64) -> String {
    let key = derive(&derive(secret, "rookery tokens 1"), purpose);
    let key = hmac::Key::new(hmac::HMAC_SHA256, &key);
    let signed = |text: &str| {
        format!(
            "{text}.{}",
            BASE64_URL_SAFE_NO_PAD.encode(hmac::sign(&key, text.as_bytes()))
        )
    };
    let (text, _) = token.rsplit_once('.').expect("a token is a JWT");
    assert_eq!(signed(text), token, "the release signed its tokens in another way");

    let (header, claims) = text.split_once('.').expect("a token is a JWT");
    let claims = BASE64_URL_SAFE_NO_PAD.decode(claims).expect("claims are in base64");
    let mut claims: Value = serde_json::from_slice(&claims).expect("claims are JSON");
    for time in ["iat", "exp"] {
        let then = claims[time].as_i64().expect("a time in seconds");
        claims[time] = (then + age_ms(kept_at_ms) / 1_000).into();
    }
    if let Some(then) = claims["auth_time"].as_i64() {
        claims["auth_time"] = (then + age_ms(kept_at_ms) / 1_000).into();
    }
    signed(&format!(
        "{header}.{}",
        BASE64_URL_SAFE_NO_PAD.encode(claims.to_string())
    ))
}

fn derive(secret: &[u8], purpose: &str) -> [u8; 32] {
    let pseudo_random = hkdf::Salt::new(hkdf::HKDF_SHA256, b"rookery").extract(secret);
    let (info, mut key) = ([purpose.as_bytes()], [0; 32]);
    let expanded = pseudo_random.expand(&info, hkdf::HKDF_SHA256);
    expanded.and_then(|bytes| bytes.fill(&mut key)).expect("one block");
    key
}
