//! The committed components that tests publish.

use rookery_runtime::examples::BUNDLED;

/// Returns the component of an example module: `duel`, `arena`, `echo` or `ticker`.
pub fn bundled(name: &str) -> &'static [u8] {
    let module = BUNDLED.iter().find(|(bundled, _)| *bundled == name);
    module.unwrap_or_else(|| panic!("no example module is called {name}")).1
}

/// Returns the component that misbehaves on request; tests/guests/hostile says how to ask.
pub fn hostile() -> &'static [u8] {
    include_bytes!("../../guests/hostile/hostile.wasm")
}

/// Returns the component of a `stored` match that counts its ticks and broadcasts each count. See tests/guests/counter.
pub fn counter() -> &'static [u8] {
    include_bytes!("../../guests/counter/counter.wasm")
}

/// Returns the component of a match that `match.quick` finds by its label; tests/guests/lobby says how.
pub fn lobby() -> &'static [u8] {
    include_bytes!("../../guests/lobby/lobby.wasm")
}

/// Returns the component of a `stored` match that counts what happens to it; tests/guests/ledger says how.
pub fn ledger() -> &'static [u8] {
    include_bytes!("../../guests/ledger/ledger.wasm")
}

/// Returns the component of a match that sends mail to other matches and transfers players to them. See tests/guests/courier.
pub fn courier() -> &'static [u8] {
    include_bytes!("../../guests/courier/courier.wasm")
}

/// Returns the component of a `replicated` match that echoes its inputs. See tests/guests/mirror.
pub fn mirror() -> &'static [u8] {
    include_bytes!("../../guests/mirror/mirror.wasm")
}

/// Returns the module `witness-<durability>` in one of a thousand versions; tests/guests/witness says what it does.
pub fn witness(durability: &str, version: usize) -> Vec<u8> {
    const MARK: &[u8] = b"witness-identity:";
    let mut component = include_bytes!("../../guests/witness/witness.wasm").to_vec();
    let mark = component.windows(MARK.len()).position(|bytes| bytes == MARK);
    let at = mark.expect("the component has the mark") + MARK.len();
    let identity = format!("{}{:03}", &durability[..1], version % 1_000);
    component[at..][..identity.len()].copy_from_slice(identity.as_bytes());
    component
}

/// Builds a script with the server's binary, and publishes it.
pub async fn publish_script(cluster: &super::TestCluster, file: impl AsRef<std::ffi::OsStr>) {
    let mut command = std::process::Command::new(super::rookery_binary());
    let ops = format!("http://{}", cluster.node(0).ops_address());
    command.args(["module", "publish", "--ops", &ops]).arg(file);
    let output = tokio::task::spawn_blocking(move || command.output()).await;
    let output = output.expect("it does not panic").expect("the binary runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// The path of a test script whose match refuses players in its `join` handler.
pub const DOOR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/guests/door/match.ts");

/// The path of a test script with a shop and a match that pays out rewards.
pub const BANK: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/guests/bank/match.ts");
