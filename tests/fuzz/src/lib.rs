//! The fuzz targets: functions that take the bytes of a peer, a client or an operator, and panic when a decoder violates an invariant.
//!
//! This crate mutates nothing. `scripts/fuzz` runs its targets under libFuzzer (`tests/fuzz/libfuzzer`), and its test replays the kept
//! corpus.

mod client;
mod datagrams;
mod gossip;
mod inputs;
mod peer;
#[cfg(feature = "server")]
mod server;
mod state;

use rookery_gossip::fuzzing as mesh;

/// One fuzz target.
#[derive(Debug)]
pub struct Target {
    /// The target's name, which is also that of its folder in `tests/fuzz/corpus`.
    pub name: &'static str,
    pub bounds: Bounds,
    /// Returns well-formed inputs to begin with, beside the kept corpus.
    pub seeds: fn() -> Vec<Vec<u8>>,
    /// Runs the target on one input. Panics if an invariant is violated.
    pub run: fn(&[u8]),
}

/// How long the inputs of a target get, and how much memory one may take at its peak.
#[derive(Debug, Clone, Copy)]
pub struct Bounds {
    /// The longest fuzz input. It is the server's own limit for such data, or less where longer inputs cost time without adding coverage.
    pub len_max: usize,
    pub memory_per_byte: usize,
    pub memory_fixed: usize,
}

/// The fuzzing bounds for message decoders. A decoder may use a small multiple of its input, since a value is larger in memory than on the
/// wire. The fixed allowance is for serde, which reserves up to 1 MiB for each open list based on its declared length.
const MESSAGE: Bounds = bounds(16 << 10, 64, 8 << 20);

/// The largest client frame, as in the default of `limits.frame`.
const FRAME_LEN_MAX: usize = 64 << 10;
const FRAME: Bounds = bounds(FRAME_LEN_MAX, 64, 8 << 20);

/// The fuzzing bounds for synced state. A field can take one bit in a frame, but several hundred bytes as a JSON value.
const STATE: Bounds = bounds(4 << 10, 8 << 10, 8 << 20);

/// The fuzzing bounds for gossip. Its blocks are compressed, so any input may expand to 4 MiB (`gossip_filter.rs`). That happens once in
/// the filter and again, as strings, in the gossip library.
const GOSSIP: Bounds = bounds(16 << 10, 64, 64 << 20);

/// Returns the targets of this build.
#[rustfmt::skip]
pub fn targets() -> Vec<Target> {
    let target = |name, bounds, seeds, run| Target { name, bounds, seeds, run };
    let decoders = [
        // A player's JSON frame, and that MessagePack says the same; a MessagePack frame; a payload, and ids and digests as text.
        target("client_json", FRAME, client::json_seeds as fn() -> _, client::json as fn(&[u8])),
        target("client_msgpack", FRAME, client::msgpack_seeds, client::msgpack),
        target("client_payload", MESSAGE, client::payload_seeds, client::payload),
        // Frames of synced state; a schema, the rows that a guest puts, and an owner's steps and snapshots.
        target("state_frames", STATE, state::frames_seeds, state::frames),
        target("state_replica", STATE, state::replica_seeds, state::replica),
        // A client's packed inputs; the check of an input's JSON against its schema.
        target("inputs_packed", MESSAGE, inputs::packed_seeds, inputs::packed),
        target("inputs_checked", MESSAGE, inputs::checked_seeds, inputs::checked),
        // The envelope of datagrams, and the sequencer that takes them.
        target("client_datagrams", MESSAGE, datagrams::sequencer_seeds, datagrams::sequencer),
        // The messages between nodes, by channel.
        target("peer_up", MESSAGE, peer::up_seeds, peer::up),
        target("peer_replication", MESSAGE, peer::replication_seeds, peer::replication),
        target("peer_down", MESSAGE, peer::down_seeds, peer::down),
        target("peer_request", MESSAGE, peer::request_seeds, peer::request),
        target("peer_answer", MESSAGE, peer::answer_seeds, peer::answer),
        target("peer_handover", MESSAGE, peer::handover_seeds, peer::handover),
        target("peer_mail", MESSAGE, peer::mail_seeds, peer::mail),
        target("peer_chat", MESSAGE, peer::chat_seeds, peer::chat),
        target("peer_news", MESSAGE, peer::news_seeds, peer::news),
        target("directory", MESSAGE, mesh::directory_seeds, mesh::directory),
        // A gossip message up to the library; messages and the library that hears them.
        target("gossip_letter", GOSSIP, mesh::message_seeds, |input| _ = mesh::message(input)),
        target("gossip_talk", GOSSIP, mesh::talk_seeds, |input| _ = mesh::talk(input)),
        // What a node states in gossip; seeds, DNS names, groups and nodes as text.
        target("gossip_statement", MESSAGE, mesh::statement_seeds, mesh::statement),
        target("gossip_names", MESSAGE, mesh::names_seeds, mesh::names),
        // The frames of a channel's stream, and a broadcast; a stranger's certificate, a peer's hello, and requests to probe somebody.
        target("mesh_frames", MESSAGE, gossip::frames_seeds, gossip::frames),
        target("mesh_certificate", MESSAGE, gossip::certificate_seeds, gossip::certificate),
    ];
    // `scripts/fuzz` knows these by the prefix of their names.
    #[cfg(feature = "server")]
    let decoders = {
        use rookery_auth::fuzzing as auth;
        use crate::server as node;
        let short = Bounds { len_max: 8 << 10, ..MESSAGE };
        // What compiling takes, with the tables of the engine itself.
        let compiled = bounds(node::MODULE_LEN_MAX, 4 << 10, 64 << 20);
        decoders.into_iter().chain([
            // A player's token; an HTTP request of an operator or a client; names, cursors, tickets, manifests and configuration.
            target("node_token", short, node::token_seeds, node::token),
            target("node_request", short, node::request_seeds, node::request),
            target("node_text", short, node::text_seeds, node::text),
            // The key of a platform that signs tokens, and Telegram's initData.
            target("node_provider", short, || auth::provider_seeds().into_iter().map(String::into_bytes).collect(), auth::provider),
            // A match from another node or the store: the host's part, the guest's memory, the records of a recording.
            target("node_image", short, node::image_seeds, node::image),
            target("node_guest", short, node::guest_image_seeds, node::guest_image),
            target("node_journal", short, node::journal_seeds, node::journal),
            // Match logic that an author publishes: every input is checked, some are compiled and played.
            target("node_module", compiled, node::module_seeds, node::module),
        ])
    };
    Vec::from_iter(decoders)
}

const fn bounds(len_max: usize, memory_per_byte: usize, memory_fixed: usize) -> Bounds {
    Bounds {
        len_max,
        memory_per_byte,
        memory_fixed,
    }
}

/// Replays the stored corpus through every fuzz target, so that bugs once found stay fixed.
#[test]
fn the_kept_corpus_runs_through_every_target() {
    let corpus = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus");
    for target in targets() {
        let seeds = (target.seeds)();
        assert!(!seeds.is_empty(), "{} has nothing to begin with", target.name);
        seeds.iter().for_each(|seed| (target.run)(seed));
        for file in std::fs::read_dir(corpus.join(target.name)).into_iter().flatten() {
            let path = file.unwrap().path();
            println!("{}", path.display());
            (target.run)(&std::fs::read(path).unwrap());
        }
    }
}
