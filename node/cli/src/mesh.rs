//! `rookery status` and `rookery join`: the nodes of the cluster.

use std::process::ExitCode;

use clap::Args;
use rookery_admin::ops::view::{
    ClusterView, DifferingView, JoinPeerRequest, LocalView, NodeView, RefusedView, SilentView, SourceView,
};
use rookery_cluster::clocks::APART_MS;
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::AffectedMatches;
use rookery_services::matchmaker::view::{QueueView, QueuesView};
use rookery_tools::console::say;
use rookery_tools::operator::{OpsError, OpsOptions, pretty};
use serde_json::{Value, json};

use super::logs::printable;
use super::records::time;
use super::table::{or_dash, table};

/// Show the cluster's nodes, their states, versions and load, its leader, and the depths of its queues; and below, what is wrong.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery status --verbose --ops http://127.0.0.1:7712")]
pub(super) struct Status {
    /// Show all that the node knows of the others: generations, addresses, keys in gossip, every seed and DNS name.
    #[arg(long, short)]
    verbose: bool,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Status {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let client = self.ops.client()?;
        let cluster: ClusterView = client.get("/v1/cluster")?;
        // Tickets are in the database. If it does not answer, which is when operators use this command, everything else is still shown.
        let queues = match client.get::<QueuesView>("/v1/queues") {
            Ok(view) => Ok(view.queues),
            Err(OpsError::Refused(refusal)) => Err(refusal),
            Err(error) => return Err(error.into()),
        };
        if cluster.without_store {
            eprintln!(
                "warning: no answer from the database: silent nodes, missed upgrades and offline worlds may be missing"
            );
        }
        if self.ops.json {
            let mut both = json!(cluster);
            match queues {
                Ok(queues) => both["queues"] = json!(queues),
                Err(refusal) => {
                    both["queues"] = json!(null);
                    both["queues_why"] = json!(refusal.message);
                }
            }
            say(pretty(&both));
        } else {
            say(print(&cluster, &queues, self.verbose));
        }
        Ok(ExitCode::SUCCESS)
    }
}

fn print(cluster: &ClusterView, queues: &Result<Vec<QueueView>, Refusal>, verbose: bool) -> String {
    let leader = cluster.leader.as_deref().unwrap_or("none");
    let release = cluster
        .release
        .as_ref()
        .map_or(String::new(), |release| match &release.refused {
            None => format!(", release {}", release.number),
            Some(why) => format!(", release {} is not served: {why}", release.number),
        });
    let mut parts = vec![
        format!("cluster {}, leader {leader}{release}", cluster.cluster),
        nodes_table(&cluster.nodes, verbose),
    ];
    let resting = cluster.resting.as_ref();
    parts.extend(resting.map(|it| {
        format!(
            "beside these, {} matches sleep and {} are parked",
            it.sleeping, it.parked
        )
    }));
    parts.extend(cluster.certificates.iter().map(ToString::to_string));
    let mut problems: Vec<String> = cluster.nodes.iter().filter_map(problem).collect();
    problems.extend(cluster.nodes.iter().filter_map(clock_line));
    let is_alone = cluster.nodes.len() == 1;
    problems.extend(cluster.nodes.iter().filter_map(|node| backup_line(node, is_alone)));
    problems.extend(cluster.nodes.iter().filter_map(overseas_line));
    problems.extend(cluster.nodes.iter().filter_map(ends_line));
    problems.extend(cluster.nodes.iter().flat_map(save_lines));
    problems.extend(cluster.nodes.iter().flat_map(room_lines));
    problems.extend(cluster.nodes.iter().filter_map(outdated_line));
    problems.extend(resting.filter(|it| it.unwakeable > 0).map(|it| {
        format!(
            "{} sleeping matches cannot be woken; see `rookery match list --sleeping unwakeable`",
            it.unwakeable
        )
    }));
    problems.extend(resting.filter(|it| it.overslept > 0).map(|it| {
        format!(
            "the timers of {} sleeping matches are over 30 s late: no node has had the memory or the time to wake them",
            it.overslept
        )
    }));
    problems.extend(
        cluster
            .unresumed
            .iter()
            .map(|matches| affected_line("parked, and cannot be resumed", matches)),
    );
    problems.extend(
        cluster
            .not_upgraded
            .iter()
            .map(|matches| affected_line("not upgraded", matches)),
    );
    problems.extend(cluster.offline_worlds.iter().map(|world| {
        let why = world.why.as_deref().unwrap_or_default();
        printable(&format!("world {} is not online: {why}", world.world))
    }));
    problems.extend(silent_lines(&cluster.silent));
    problems.extend(cluster.lost_writes.iter().map(loss_line));
    problems.extend(cluster.differing.iter().map(differing_line));
    if !problems.is_empty() {
        parts.push(problems.join("\n"));
    }
    parts.extend(cluster.local.as_ref().and_then(|local| local_line(local, verbose)));
    // Sources without problems are not shown.
    let shown = cluster
        .sources
        .iter()
        .filter(|source| verbose || source.last_error.is_some());
    let sources: Vec<String> = shown.map(|source| source_lines(source, verbose)).collect();
    if !sources.is_empty() {
        parts.push(sources.join("\n"));
    }
    let refused: Vec<String> = cluster.refused.iter().map(refused_line).collect();
    if !refused.is_empty() {
        parts.push(refused.join("\n"));
    }
    let row = |queue: &QueueView| {
        let former = or_dash(queue.former.as_deref());
        vec![
            queue.queue.clone(),
            queue.waiting.to_string(),
            queue.oldest_ms.to_string(),
            former,
        ]
    };
    match queues {
        Ok(queues) if queues.is_empty() => {}
        Ok(queues) => {
            let rows: Vec<_> = queues.iter().map(row).collect();
            parts.push(table(&["QUEUE", "WAITING", "OLDEST MS", "FORMER"], &rows));
        }
        Err(refusal) => parts.push(format!("queues: not known now, {}", refusal.message)),
    }
    parts.join("\n\n")
}

fn differing_line(setting: &DifferingView) -> String {
    let groups: Vec<String> = setting.nodes.iter().map(|group| group.join(", ")).collect();
    format!("{} differs between nodes: {}", setting.key, groups.join(" | "))
}

fn outdated_line(node: &NodeView) -> Option<String> {
    let (name, modules) = (&node.name, node.outdated.join(", "));
    (!modules.is_empty())
        .then(|| format!("{name}: serves an older version of {modules}, the newest is not compiled there"))
}

fn backup_line(node: &NodeView, is_alone: bool) -> Option<String> {
    let count = node.without_backup?;
    let why = match is_alone {
        true => {
            ", as is normal for the only node: a backup is a live copy on a second one. A stop parks them. After a crash they \
                 continue from the database"
        }
        false => "",
    };
    Some(format!(
        "{}: no backup for {count} of its zones, replicated and stored matches{why}",
        node.name
    ))
}

fn overseas_line(node: &NodeView) -> Option<String> {
    let (name, count) = (&node.name, node.backups_overseas?);
    Some(format!(
        "{name}: {count} of its matches have their backup overseas, which delays every output; add a node to its region"
    ))
}

fn ends_line(node: &NodeView) -> Option<String> {
    let (name, count) = (&node.name, node.ends_overdue?);
    Some(format!(
        "{name}: the ends of {count} matches wait to be written, their prizes are not paid yet"
    ))
}

/// Returns the `rookery status` lines about a node's matches that are not being saved, or have pending work.
fn save_lines(node: &NodeView) -> impl Iterator<Item = String> {
    let unsaved = node.unsaved.iter().map(|matches| (matches, "not being saved"));
    let waiting = node.waiting.iter().map(|matches| (matches, "waiting"));
    let all = unsaved.chain(waiting);
    all.map(|(matches, what)| format!("{}: {}", node.name, affected_line(what, matches)))
}

fn affected_line(what: &str, matches: &AffectedMatches) -> String {
    let (module, example, why) = (&matches.module, matches.example, printable(&matches.why));
    match matches.count {
        1 => format!("{what}: match {example} of {module}: {why}"),
        count => format!("{what}: {count} matches of {module}, such as {example}: {why}"),
    }
}

/// The warnings of `status` about a node's capacity: what it has no room for, and whether the others could take over its matches.
fn room_lines(node: &NodeView) -> impl Iterator<Item = String> {
    let name = &node.name;
    let waiting = node
        .awaiting_room
        .map(|count| format!("{name}: {count} matches that it took over wait for room; add a node or memory"));
    let lacking = node.others_lack.as_ref().map(|what| {
        format!("{name}: the cluster would not survive its death, the other nodes lack {what} for its matches")
    });
    waiting.into_iter().chain(lacking)
}

fn loss_line(loss: &rookery_store::Loss) -> String {
    let (from, to) = (time(loss.from_ms), time(loss.to_ms.next_multiple_of(1_000)));
    format!("the database has lost writes: what it acknowledged between {from} and {to} may be gone")
}

fn silent_lines(silent: &[SilentView]) -> Vec<String> {
    let line = |node: &SilentView| {
        let SilentView {
            name,
            silent_ms,
            stranded,
            left_ms,
            ..
        } = node;
        match stranded {
            0 => format!("{name}: silent for {}", short(*silent_ms)),
            _ => format!(
                "{name}: silent for {}, {stranded} matches wait for it, for {} more",
                short(*silent_ms),
                short(*left_ms)
            ),
        }
    };
    let remedy = silent
        .iter()
        .any(|node| node.stranded > 0)
        .then(|| "if these nodes are dead, `rookery node forget --silent` ends the wait".to_owned());
    silent.iter().map(line).chain(remedy).collect()
}

/// Returns the state to display for a node: `unready` if it fails `/readyz`, although the mesh still lists it as `ready`. A database
/// problem that all nodes share does not fail `/readyz`.
fn shown_state(node: &NodeView) -> &str {
    match &node.why {
        Some(why) if node.state == "ready" && !why.starts_with("the store") => "unready",
        _ => &node.state,
    }
}

/// The table of nodes. Without `verbose` and regions it has 80 columns, as long as names have at most 24 characters.
fn nodes_table(nodes: &[NodeView], verbose: bool) -> String {
    let mut header = vec!["NODE", "STATE", "FOR", "VERSION", "SESSIONS", "MATCHES", "RTT MS"];
    let has_regions = nodes.iter().any(|node| node.region.is_some());
    header.extend(has_regions.then_some("REGION"));
    let has_distances = nodes.iter().any(|node| node.store_rtt_ms.is_some());
    header.extend(has_distances.then_some("STORE MS"));
    if verbose {
        header.extend([
            "HEARD",
            "KEYS",
            "WIRE",
            "CLOCK MS",
            "GENERATION",
            "CLIENT",
            "PEER",
            "ZONE",
        ]);
    }
    let row = |node: &NodeView| {
        // Counts that the node did not report are unknown, not 0.
        let reported = |count: u64| or_dash(node.answered.then_some(count));
        let mut row = vec![
            node.name.clone(),
            shown_state(node).into(),
            or_dash(node.since_ms.map(short)),
            node.version.clone(),
            reported(node.sessions),
            reported(node.matches),
            or_dash(node.rtt_ms.map(|rtt_ms| format!("{rtt_ms:.2}"))),
        ];
        row.extend(has_regions.then(|| or_dash(node.region.as_deref())));
        row.extend(has_distances.then(|| or_dash(node.store_rtt_ms)));
        if verbose {
            row.extend([
                or_dash(node.heard_ms.map(short)),
                node.keys.to_string(),
                node.wire.to_string(),
                or_dash(node.clock_ahead_ms.map(|ahead_ms| format!("{ahead_ms:+}"))),
                node.generation.to_string(),
                node.client.clone(),
                node.peer.clone(),
                or_dash(node.zone.as_deref()),
            ]);
        }
        row
    };
    table(&header, &nodes.iter().map(row).collect::<Vec<_>>())
}

/// The problem of a node in one line, if it has one.
fn problem(node: &NodeView) -> Option<String> {
    let name = &node.name;
    let heard = node
        .heard_ms
        .map_or_else(String::new, |ago| format!(", last heard of {} ago", short(ago)));
    if let Some(suspicion) = &node.suspicion {
        let mut line = format!(
            "{name}: suspected for {}, {} probes without an answer",
            short(suspicion.since_ms),
            suspicion.probes
        );
        if suspicion.helpers > 0 {
            line += &format!(
                ", {} of {} helpers do not reach it either",
                suspicion.nacks, suspicion.helpers
            );
        }
        return Some(line + &heard);
    }
    if let Some(why) = &node.why {
        return Some(format!("{name}: {why}"));
    }
    match node.state.as_str() {
        "dead" => Some(format!(
            "{name}: dead{heard}; `rookery node forget {name}` if it will not return"
        )),
        "leaving" => None,
        _ if !node.answered => Some(format!("{name}: did not answer within a second{heard}")),
        _ => None,
    }
}

/// A line for a node whose clock differs from that of the answering node.
fn clock_line(node: &NodeView) -> Option<String> {
    let ahead_ms = node.clock_ahead_ms?;
    let apart_ms = ahead_ms.unsigned_abs();
    let side = if ahead_ms > 0 { "ahead of" } else { "behind" };
    (apart_ms >= APART_MS).then(|| {
        let (name, apart) = (&node.name, short(apart_ms));
        format!("{name}: its clock is {apart} {side} that of the node that answers; have both set by NTP")
    })
}

/// Returns a status line about the node that answered the request: how far its view can be trusted, and how many keys it has in gossip.
fn local_line(local: &LocalView, verbose: bool) -> Option<String> {
    let LocalView {
        name,
        health,
        keys,
        keys_soft,
        keys_hard,
        cluster_keys,
        isolated,
    } = local;
    let mut reported = Vec::new();
    if *isolated {
        reported.push("it trusts its own view less, and gives no verdicts".to_owned());
    }
    if verbose || *health > 0 {
        reported.push(format!("local health {health} (0 is well, 8 the worst)"));
    }
    if verbose || keys > keys_soft {
        reported.push(format!(
            "{keys} keys in gossip of {keys_soft} soft and {keys_hard} hard, {cluster_keys} in the cluster"
        ));
    }
    (!reported.is_empty()).then(|| format!("as {name} sees it: {}", reported.join("; ")))
}

/// Formats the status of one source of peer addresses, such as a seed or a DNS name. With `verbose`, it adds a line for each address.
fn source_lines(source: &SourceView, verbose: bool) -> String {
    let kind = &source.kind;
    let mut lines = match &source.last_error {
        Some(why) => format!("{kind} {}: {why} ({} failures)", source.source, source.failures),
        None => format!("{kind} {}: answers", source.source),
    };
    for address in source.addresses.iter().filter(|_| verbose) {
        let how = match (&address.answered_by, address.answered_ms, &address.last_error) {
            _ if address.is_ourselves => "this node itself".to_owned(),
            (Some(node), Some(0), _) => format!("{node}, connected"),
            (_, _, Some(why)) => format!("{why} ({} in a row)", address.failures),
            (Some(node), Some(ago), None) => format!("{node}, {} ago", short(ago)),
            (_, _, None) => "not tried yet".to_owned(),
        };
        lines += &format!("\n    {}: {how}", address.address);
    }
    lines
}

/// A line for a peer that was refused. Such a node is not in the list of members.
fn refused_line(peer: &RefusedView) -> String {
    let RefusedView {
        address, why, times, ..
    } = peer;
    format!("peer {address}: {why}; {times} times, last {} ago", short(peer.last_ms))
}

/// A duration in its largest unit, because only its magnitude matters.
fn short(ms: u64) -> String {
    match ms / 1_000 {
        0 => format!("{ms}ms"),
        seconds @ 1..60 => format!("{seconds}s"),
        seconds @ 60..3_600 => format!("{}m", seconds / 60),
        seconds @ 3_600..86_400 => format!("{}h", seconds / 3_600),
        seconds => format!("{}d", seconds / 86_400),
    }
}

/// Tell a running node to join through this peer.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery join 10.0.0.7:7701")]
pub(super) struct Join {
    /// A peer listener of the cluster to join.
    #[arg(value_name = "HOST:PORT")]
    peer: String,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Join {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let peer = self.peer.clone();
        let answer: Value = self.ops.client()?.post("/v1/cluster/join", JoinPeerRequest { peer })?;
        if self.ops.json {
            say(pretty(&answer));
        } else {
            say(format!(
                "the node joined through {}; `rookery status` shows who is there",
                self.peer
            ));
        }
        Ok(ExitCode::SUCCESS)
    }
}

#[cfg(test)]
mod tests {
    use rookery_admin::ops::view::{AddressView, SuspicionView};

    use super::*;

    fn node(name: &str) -> NodeView {
        NodeView {
            name: name.into(),
            generation: 1_700_000_000_000,
            state: "ready".into(),
            version: "0.1.0".into(),
            client: "ws://127.0.0.1:7700/v1/ws".into(),
            peer: "127.0.0.1:7701".into(),
            sessions: 12_345,
            matches: 1_234,
            rtt_ms: Some(123.456),
            answered: true,
            since_ms: Some(3_600_000 * 23),
            reachable: true,
            ..NodeView::default()
        }
    }

    fn source(last_error: Option<&str>) -> SourceView {
        let address = AddressView {
            address: "10.0.0.9:7701".into(),
            last_error: last_error.map(Into::into),
            failures: 3,
            ..AddressView::default()
        };
        SourceView {
            source: "rook-9:7701".into(),
            kind: "seed".into(),
            addresses: vec![address],
            last_error: last_error.map(Into::into),
            failures: 14,
        }
    }

    #[test]
    fn the_table_fits_eighty_columns_and_says_what_is_wrong_below() {
        let suspicion = SuspicionView {
            since_ms: 2_500,
            probes: 3,
            helpers: 2,
            nacks: 1,
        };
        let suspect = NodeView {
            state: "suspect".into(),
            answered: false,
            heard_ms: Some(4_000),
            suspicion: Some(suspicion),
            ..node("node-2")
        };
        let silent = NodeView {
            answered: false,
            ..node("node-3")
        };
        let cluster = ClusterView {
            cluster: "rookery".into(),
            leader: Some("node-1".into()),
            nodes: vec![node("a-name-of-twenty-four-ch"), suspect, silent],
            local: Some(LocalView {
                name: "node-1".into(),
                keys: 5,
                keys_soft: 200,
                ..LocalView::default()
            }),
            sources: vec![source(None), source(Some("nobody answers"))],
            ..ClusterView::default()
        };
        let text = print(&cluster, &Ok(Vec::new()), false);
        let expected = "cluster rookery, leader node-1\n\n\
            NODE                      STATE    FOR  VERSION  SESSIONS  MATCHES  RTT MS\n\
            a-name-of-twenty-four-ch  ready    23h  0.1.0       12345     1234  123.46\n\
            node-2                    suspect  23h  0.1.0           -        -  123.46\n\
            node-3                    ready    23h  0.1.0           -        -  123.46\n\n\
            node-2: suspected for 2s, 3 probes without an answer, 1 of 2 helpers do not reach it either, last heard of 4s ago\n\
            node-3: did not answer within a second\n\n\
            seed rook-9:7701: nobody answers (14 failures)";
        assert_eq!(text, expected);
        let verbose = print(&cluster, &Ok(Vec::new()), true);
        for more in [
            "GENERATION",
            "1700000000000",
            "5 keys in gossip of 200 soft",
            "seed rook-9:7701: answers",
            "10.0.0.9:7701: not tried yet",
        ] {
            assert!(verbose.contains(more), "{more} is not in {verbose}");
        }
    }

    #[test]
    fn clocks_that_are_seconds_apart_are_said_below() {
        let clock = |name, ahead_ms| NodeView {
            clock_ahead_ms: ahead_ms,
            ..node(name)
        };
        let cluster = ClusterView {
            nodes: vec![
                clock("a", None),
                clock("b", Some(1_999)),
                clock("c", Some(65_000)),
                clock("d", Some(-2_000)),
            ],
            ..ClusterView::default()
        };
        let text = print(&cluster, &Ok(Vec::new()), false);
        let reported: Vec<&str> = text.lines().filter(|line| line.contains("its clock is")).collect();
        let expected = [
            "c: its clock is 1m ahead of that of the node that answers; have both set by NTP",
            "d: its clock is 2s behind that of the node that answers; have both set by NTP",
        ];
        assert_eq!(reported, expected);
    }

    #[test]
    fn times_are_short() {
        for (ms, text) in [
            (7, "7ms"),
            (59_999, "59s"),
            (60_000, "1m"),
            (3_600_000, "1h"),
            (86_400_000 * 3, "3d"),
        ] {
            assert_eq!(short(ms), text);
        }
    }
}
