//! Nodes of 0.2.0, beside a match that turns players away and beside the gate `join`.

use rookery_tests::harness::placed::{create_on, move_to, output, pair, pushed_so_far, seated};
use rookery_tests::harness::{DOOR, Encoding, TestCluster, publish_script, rookery_binary};
use serde_json::{Value, json};

use super::released::{Released, run};

/// The node of this version, and that of 0.2.0.
const NOW: usize = 0;
const THEN: usize = 1;

const CLUB: &str = r#"
export const gates = { join() {} };
export default class { static manifest = { name: "club" }; }"#;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs earlier"]
async fn an_earlier_node_leaks_nothing_to_the_kicked_replays_their_joins_and_seats_nobody_past_a_gate() {
    let earlier = Released::earlier();
    let mut cluster = TestCluster::start(1).await;
    let club = cluster.dir().join("club.ts");
    std::fs::write(&club, CLUB).unwrap();
    publish_script(&cluster, &club).await;
    let mut older = cluster.newcomer("older").program(&earlier.program()).spawn();
    older.ready().await;
    cluster.adopt(older);
    cluster.settled().await;
    let guest = async |node: usize| cluster.node(node).guest(Encoding::Json).await;

    let door = earlier.build(&std::fs::read_to_string(DOOR).unwrap());
    cluster.ops(NOW).publish(&door).await;
    let id = create_on(&cluster, "door", NOW).await;
    assert_eq!(pair(&cluster, NOW, &id).await, (NOW, THEN));
    let inside = seated(&cluster, THEN, &id).await;
    for (node, joins) in [(NOW, 2), (THEN, 3)] {
        let stranger = guest(node).await;
        let answer = stranger.ask("match.join", json!({"match": id, "ctx": "kick"})).await;
        let refusal = answer.err().map(|refused| refused.details["reason"].clone());
        assert_eq!(refusal, (node == THEN).then(|| json!("not you")));
        inside.send_unnumbered(&id, json!({})).await;
        output(&inside, &id, |data| data["count"] == joins).await;
        let pushes = Value::from(pushed_so_far(&stranger).await).to_string();
        assert!(!pushes.contains("secret"), "{pushes}");
    }
    // The older node replays the records that it has got as the backup.
    move_to(&cluster, &id, THEN).await;
    inside.send(&id, 1, json!({})).await;
    output(&inside, &id, |data| data["count"] == 3).await;

    let ops = format!("http://{}", cluster.node(NOW).ops_address());
    let again = run(
        rookery_binary(),
        &["module", "publish", "--ops", &ops, club.to_str().unwrap()],
        &[],
    )
    .await;
    let said = String::from_utf8_lossy(&again.stderr);
    assert!(
        !again.status.success() && said.contains("the gate `join`") && said.contains("older"),
        "{said}"
    );
    let (ana, ben) = (guest(NOW).await, guest(THEN).await);
    for _ in 0..4 {
        let id = ana.create("club").await;
        let refused = ben.join(&id).await.unwrap_err();
        assert!(refused.message.contains("too old"), "{refused:?}");
        ana.join(&id).await.unwrap();
    }
}
