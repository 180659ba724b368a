//! Tests common PostgreSQL setups: servers that require TLS, connection poolers, and databases that start after the nodes. The tests use
//! the real programs, which `scripts/test` installs.

mod migrating;

use std::io::BufRead;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use rookery_tests::harness::{Encoding, NodeSpec, Ops, SqlConnection, TestCluster, eventually, free_ports};
use serde_json::json;
use sqlx::{Connection as _, PgConnection, Row as _};

/// The time within which a node must report a permanent database error. It is shorter than the node's wait for an unreachable database.
const SAID_WITHIN: Duration = Duration::from_secs(5);

/// A PostgreSQL server of this test's own that takes encrypted connections only. It ends when its standard input does.
struct Encrypted {
    child: Child,
    /// The server's URL, without query parameters.
    url: String,
    authority: PathBuf,
}

impl Encrypted {
    /// Starts the server with a certificate for `name`, signed by an authority that this machine does not trust.
    fn start(dir: &Path, name: &str) -> Self {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::default();
        params.distinguished_name.push(rcgen::DnType::CommonName, "databases");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let authority = params.self_signed(&key).unwrap().pem();
        let issuer = Issuer::new(params, key);
        let key = KeyPair::generate().unwrap();
        let certificate = CertificateParams::new([name.to_owned()]).unwrap();
        let certificate = certificate.signed_by(&key, &issuer).unwrap();
        let path = dir.join("authority.pem");
        std::fs::write(&path, authority).unwrap();
        std::fs::write(dir.join("server.pem"), certificate.pem()).unwrap();
        std::fs::write(dir.join("server.key"), key.serialize_pem()).unwrap();

        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/with-postgres");
        let mut child = Command::new(script)
            .args(["sh", "-c", "echo $ROOKERY_TEST_POSTGRES; cat"])
            .env("ROOKERY_POSTGRES_TLS", dir)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("there is a shell");
        let mut url = String::new();
        let said = child.stdout.as_mut().expect("it is piped");
        std::io::BufReader::new(said).read_line(&mut url).unwrap();
        let server = Self {
            child,
            url: url.trim().to_owned(),
            authority: path,
        };
        assert!(!server.url.is_empty(), "no PostgreSQL of our own could be started");
        server
    }
}

impl Drop for Encrypted {
    fn drop(&mut self) {
        drop(self.child.stdin.take());
        let _ = self.child.wait();
    }
}

/// A connection pooler in front of the tests' PostgreSQL server, with only the required settings.
struct Pooler {
    child: Child,
    url: String,
}

impl Pooler {
    async fn start(dir: &Path, server: &str, mode: &str, more: &str) -> Self {
        let (credentials, place) = server.strip_prefix("postgres://").unwrap().split_once('@').unwrap();
        let (user, password) = credentials.split_once(':').unwrap();
        let (address, database) = place.split_once('/').unwrap();
        let (host, port) = address.split_once(':').unwrap();
        let listen = free_ports(1)[0];
        let users = dir.join("users.txt");
        std::fs::write(&users, format!("\"{user}\" \"{password}\"\n")).unwrap();
        let file = dir.join("pgbouncer.ini");
        let text = format!(
            "[databases]\n* = host={host} port={port}\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {listen}\n\
             unix_socket_dir =\nauth_type = scram-sha-256\nauth_file = {}\npool_mode = {mode}\n{more}\n",
            users.display()
        );
        std::fs::write(&file, text).unwrap();
        // It refuses to be root, and reads its files as whom it becomes.
        std::fs::set_permissions(dir, std::fs::Permissions::from_mode(0o755)).unwrap();
        let mut command = Command::new("pgbouncer");
        if rustix::process::getuid().is_root() {
            command.args(["-u", "nobody"]);
        }
        command.arg(&file).stdin(Stdio::null()).stderr(Stdio::null());
        let child = command.spawn().expect("pgbouncer runs; Debian has it");
        let pooler = Self {
            child,
            url: format!("postgres://{credentials}@127.0.0.1:{listen}/{database}"),
        };
        eventually("the pooler listens", async || {
            tokio::net::TcpStream::connect(("127.0.0.1", listen)).await.is_ok()
        })
        .await;
        pooler
    }
}

impl Drop for Pooler {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// A database of this test's own on the tests' server, as its URL.
async fn own_database() -> String {
    let server = std::env::var("ROOKERY_TEST_POSTGRES").expect("start the tests by scripts/with-postgres");
    let name = format!("t{:032x}", rand::random::<u128>());
    let mut connection = PgConnection::connect(&server).await.unwrap();
    let create = sqlx::AssertSqlSafe(format!("create database {name}"));
    sqlx::raw_sql(create).execute(&mut connection).await.unwrap();
    let (place, _) = server.rsplit_once('/').unwrap();
    format!("{place}/{name}")
}

/// Checks the basic operations that need the database: creating an account, publishing a module, creating a match, and reading back a
/// stored value.
async fn check_play(cluster: &TestCluster) {
    cluster.publish("duel").await;
    let last = cluster.nodes().len() - 1;
    let (ana, bo) = (
        cluster.node(0).guest(Encoding::Json).await,
        cluster.node(last).guest(Encoding::MsgPack).await,
    );
    let game_match = ana.create("duel").await;
    ana.join(&game_match).await.unwrap();
    bo.join(&game_match).await.unwrap();
    let put = json!({"collection": "hat", "key": "colour", "value": "red"});
    ana.ask("storage.put", put).await.unwrap();
    let get = json!({"collection": "hat", "key": "colour"});
    let got = ana.ask("storage.get", get).await.unwrap();
    assert_eq!(got["value"], "red", "{got}");
}

/// How many of the server's sessions of this database are encrypted, and how many are not.
async fn encrypted_sessions(url: &str) -> (i64, i64) {
    let mut connection = PgConnection::connect(url).await.unwrap();
    let count = "select count(*) filter (where ssl) as yes, count(*) filter (where not ssl) as no
                 from pg_stat_ssl join pg_stat_activity using (pid) where application_name = 'rookery'";
    let row = sqlx::raw_sql(count).fetch_one(&mut connection).await.unwrap();
    (row.get("yes"), row.get("no"))
}

/// Starts a node that cannot use its database, and returns its error output.
async fn refusal(dir: &Path, store_url: &str) -> String {
    let mut spec = NodeSpec::new("refused", dir);
    spec.set("store.url", store_url);
    let began = Instant::now();
    let mut node = spec.spawn();
    let status = node.exited(SAID_WITHIN).await;
    assert_eq!(status.code(), Some(1), "{}", node.log());
    assert!(began.elapsed() < SAID_WITHIN);
    eventually("it says why", async || node.log().contains("cannot open the database")).await;
    node.log()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_database_that_takes_encrypted_connections_only_is_used_in_every_way_that_encrypts() {
    let dir = tempfile::tempdir().unwrap();
    let server = Encrypted::start(dir.path(), "localhost");
    let named = server.url.replace("127.0.0.1", "localhost");
    let roots = format!("sslrootcert={}", server.authority.display());
    // What nobody configured encrypts, too.
    let cluster = TestCluster::builder(2).set("store.url", &server.url).start().await;
    check_play(&cluster).await;
    let (yes, no) = encrypted_sessions(&server.url).await;
    assert!(yes >= 2 && no == 0, "{yes} sessions are encrypted, {no} are not");
    drop(cluster);
    for url in [
        format!("{}?sslmode=require", server.url),
        // The certificate is for another name than this.
        format!("{}?sslmode=verify-ca&{roots}", server.url),
        format!("{named}?sslmode=verify-full&{roots}"),
    ] {
        let mut spec = NodeSpec::new("alone", dir.path());
        spec.set("store.url", &url);
        spec.spawn().ready().await;
    }

    let said = refusal(dir.path(), &format!("{}?sslmode=disable", server.url)).await;
    assert!(said.contains("takes encrypted connections only"), "{said}");
    let said = refusal(dir.path(), &format!("{named}?sslmode=verify-full")).await;
    assert!(
        said.contains("sslrootcert=") && said.contains("UnknownIssuer"),
        "{said}"
    );
    let said = refusal(dir.path(), &format!("{}?sslmode=verify-full&{roots}", server.url)).await;
    assert!(said.contains("is for another name"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_database_without_tls_is_refused_at_once_where_tls_is_required() {
    let url = own_database().await;
    let dir = tempfile::tempdir().unwrap();
    let said = refusal(dir.path(), &format!("{url}?sslmode=require")).await;
    assert!(
        said.contains("offers no TLS") && said.contains("sslmode=disable"),
        "{said}"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL, pgbouncer"]
async fn nodes_play_behind_a_pooler_that_keeps_sessions() {
    let dir = tempfile::tempdir().unwrap();
    let url = own_database().await;
    let pooler = Pooler::start(dir.path(), &url, "session", "").await;
    let cluster = TestCluster::builder(2).set("store.url", &pooler.url).start().await;
    check_play(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL, pgbouncer"]
async fn nodes_play_behind_a_pooler_that_lends_sessions_and_leave_nothing_in_them() {
    let dir = tempfile::tempdir().unwrap();
    let url = own_database().await;
    // Fewer sessions than the nodes have connections.
    let pooler = Pooler::start(dir.path(), &url, "transaction", "default_pool_size = 3").await;
    let cluster = TestCluster::builder(3).set("store.url", &pooler.url).start().await;
    check_play(&cluster).await;

    // Others who are lent the same sessions find them as PostgreSQL makes them.
    let mut other = PgConnection::connect_with(&plain(&pooler.url)).await.unwrap();
    for _ in 0..30 {
        let look = "select current_setting('statement_timeout') || current_setting('lock_timeout')
                        || current_setting('idle_in_transaction_session_timeout') as deadlines,
                    (select count(*) from pg_prepared_statements where name <> '') as statements,
                    (select count(*) from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()) as locks";
        let row = sqlx::raw_sql(look).fetch_one(&mut other).await.unwrap();
        let found: (String, i64, i64) = (row.get("deadlines"), row.get("statements"), row.get("locks"));
        assert_eq!(found, ("000".to_owned(), 0, 0));
    }
    for node in cluster.nodes() {
        let complaints = node.log_lines("prepared statement");
        assert!(complaints.is_empty(), "{complaints:?}");
    }
}

/// Returns the connection options of an ordinary client of a pooler, which leave out `extra_float_digits`.
fn plain(url: &str) -> sqlx::postgres::PgConnectOptions {
    let options: sqlx::postgres::PgConnectOptions = url.parse().unwrap();
    options.extra_float_digits(None)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL, pgbouncer"]
async fn a_pooler_without_transactions_or_with_too_few_sessions_is_refused_with_the_remedy() {
    let dir = tempfile::tempdir().unwrap();
    let url = own_database().await;
    let pooler = Pooler::start(dir.path(), &url, "statement", "").await;
    let said = refusal(dir.path(), &pooler.url).await;
    assert!(said.contains("pool_mode"), "{said}");
    drop(pooler);

    let pooler = Pooler::start(dir.path(), &url, "session", "default_pool_size = 1").await;
    let mut spec = NodeSpec::new("crowded", dir.path());
    spec.set("store.url", &pooler.url);
    let mut node = spec.spawn();
    assert_eq!(node.exited(Duration::from_secs(10)).await.code(), Some(1));
    eventually("it says why", async || {
        let said = node.log();
        said.contains("cannot open the database") && said.contains("default_pool_size")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_node_that_is_told_to_waits_for_its_database() {
    let url = own_database().await;
    let port = free_ports(1)[0];
    let (credentials, place) = url.split_once('@').unwrap();
    let (server, database) = place.split_once('/').unwrap();
    let dir = tempfile::tempdir().unwrap();
    let operators = SocketAddr::from(([127, 0, 0, 1], free_ports(1)[0]));
    let mut spec = NodeSpec::new("patient", dir.path());
    spec.set("store.url", format!("{credentials}@127.0.0.1:{port}/{database}"))
        .set("store.wait", "5m")
        .set("listen.ops", operators);
    let mut node = spec.spawn();
    // Longer than a node tries by itself, and a supervisor sees it alive.
    tokio::time::sleep(Duration::from_secs(9)).await;
    assert!(node.try_exited().is_none(), "{}", node.log());
    assert!(!node.log_lines("waiting for the database").is_empty());
    let operators = Ops::new(operators);
    assert_eq!(operators.get_text("/healthz").await.unwrap().0, 200);
    assert_eq!(operators.get_text("/readyz").await.unwrap().0, 503);

    let listener = tokio::net::TcpListener::bind(SocketAddr::from(([127, 0, 0, 1], port)))
        .await
        .unwrap();
    let server = server.to_owned();
    let relay = tokio::spawn(async move {
        loop {
            let (mut client, _) = listener.accept().await.unwrap();
            let mut server = tokio::net::TcpStream::connect(&server).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut client, &mut server).await });
        }
    });
    node.ready().await;
    assert_eq!(operators.get_text("/readyz").await.unwrap().0, 200);
    relay.abort();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn commits_that_wait_for_a_standby_keep_their_places_among_the_connections() {
    let dir = tempfile::tempdir().unwrap();
    let server = Encrypted::start(dir.path(), "localhost");
    let builder = TestCluster::builder(1)
        .set("store.url", format!("{}?options[synchronous_commit]=on", server.url))
        .set("store.connections", 3);
    let cluster = builder.set("limits.accounts", "1000/s").start().await;
    let (mut sql, client) = (
        SqlConnection::open(&server.url).await,
        Ops::new(cluster.node(0).client_address()),
    );
    let signs_in = async || client.post("/v1/auth/guest", json!({})).await.0 == 200;
    sql.run("alter system set synchronous_standby_names = 'absent'").await;
    sql.run("select pg_reload_conf()").await;
    eventually("commits hang", async || !signs_in().await).await;
    let began = Instant::now();
    while began.elapsed() < Duration::from_secs(rookery_features::scaled(7, 30)) {
        assert!(!signs_in().await);
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    assert_eq!(
        sql.number("select count(*) from pg_stat_activity where wait_event = 'SyncRep'")
            .await,
        2
    );
    assert!(!cluster.node(0).log_lines("synchronous standby").is_empty());
    sql.run("alter system reset synchronous_standby_names").await;
    sql.run("select pg_reload_conf()").await;
    eventually("commits are confirmed", signs_in).await;
    assert_eq!(
        cluster.ops(0).metric("rookery_store_writes_lost_total").await,
        Some(0.0)
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL, namespaces"]
async fn a_node_starts_although_the_first_address_of_its_database_is_silent() {
    use std::os::unix::fs::PermissionsExt;
    use tokio::net::{TcpListener, TcpStream};

    let (dir, database) = (
        tempfile::tempdir().unwrap(),
        rookery_tests::harness::Database::empty().await,
    );
    let mut url = url::Url::parse(database.url()).unwrap();
    let server = format!("{}:{}", url.host_str().unwrap(), url.port().unwrap());
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = silent.local_addr().unwrap().port();
    let working = TcpListener::bind(("127.0.0.2", port)).await.unwrap();
    tokio::spawn(async move {
        while let Ok((mut node, _)) = working.accept().await {
            let mut server = TcpStream::connect(&server).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut node, &mut server).await });
        }
    });
    std::fs::write(dir.path().join("hosts"), "127.0.0.1 db.test\n127.0.0.2 db.test\n").unwrap();
    let script = format!(
        "#!/bin/sh\nexec unshare --mount sh -c 'mount --bind hosts /etc/hosts && exec \"$@\"' sh '{}' \"$@\"\n",
        rookery_tests::harness::rookery_binary().display()
    );
    let program = dir.path().join("with-hosts");
    std::fs::write(&program, script).unwrap();
    std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).unwrap();
    url.set_host(Some("db.test")).unwrap();
    url.set_port(Some(port)).unwrap();

    let mut spec = NodeSpec::new("patient", dir.path());
    let mut node = spec
        .program(&program)
        .set("store.url", url)
        .set("store.wait", "20s")
        .spawn();
    node.ready().await.guest(rookery_tests::harness::Encoding::Json).await;
}
