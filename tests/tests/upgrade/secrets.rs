//! Files with the cluster's secret, as editors save them, let nodes of both versions into one cluster.

use std::path::Path;

use rookery_tests::harness::{NodeProcess, NodeSpec, eventually, rookery_binary};

use super::released::Released;

const SECRET: &str = "a secret that somebody typed in an editor";

fn node(dir: &Path, name: &str, program: &Path, secret: &str, seed: Option<&NodeProcess>) -> NodeProcess {
    let file = dir.join(format!("{name}.secret"));
    std::fs::write(&file, secret).unwrap();
    let mut spec = NodeSpec::new(name, dir);
    spec.program(program)
        .set("cluster.secret_file", file.display())
        .set("cluster.profile", "lan")
        .set("store.url", format!("sqlite://{}", dir.join("shared.db").display()));
    if let Some(seed) = seed {
        spec.set("cluster.seeds", seed.peer_address());
    }
    spec.spawn()
}

async fn meet(first: (&Path, &str), second: (&Path, &str)) {
    let dir = tempfile::tempdir().unwrap();
    let mut nodes = vec![node(dir.path(), "first", first.0, first.1, None)];
    nodes[0].ready().await;
    let mut joining = node(dir.path(), "second", second.0, second.1, nodes.first());
    joining.ready().await;
    nodes.push(joining);
    for node in &nodes {
        let what = format!("{} sees both nodes", node.name());
        eventually(&what, async || node.ops().members("ready").await.len() == 2).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn a_cluster_whose_secret_file_has_a_mark_drops_the_mark_and_then_upgrades() {
    let marked = format!("\u{feff}{SECRET}\r\n");
    let now = rookery_binary();
    meet((now, &marked), (now, SECRET)).await;
    let released = Released::find();
    let then = released.program();
    meet((&then, &marked), (&then, SECRET)).await;
    meet((&then, SECRET), (now, SECRET)).await;
}
