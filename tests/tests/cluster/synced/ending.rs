//! Tests a match that ends while a player's client or node is cut off from it. The client must get the final view before it is told of the
//! end.

use rookery_tests::harness::placed::pair;

use super::*;

/// A match on node 0, with Ana on node 1 and Ben on node 2.
async fn table(cluster: &TestCluster) -> (String, Player, Player) {
    let file = cluster.dir().join("match.ts");
    std::fs::write(&file, SCRIPT).unwrap();
    command(cluster, 0, &format!("module publish {} --no-compile", file.display())).await;
    let id = create_on(cluster, "table", 0).await;
    pair(cluster, 0, &id).await;
    let ana = Player::join(cluster, 1, Encoding::Json, &id).await;
    let ben = Player::join(cluster, 2, Encoding::MsgPack, &id).await;
    (id, ana, ben)
}

async fn is_recorded(cluster: &TestCluster, id: &str) {
    eventually("the end is written", async || {
        cluster.ops(2).get("/v1/records").await.1["records"][0]["match"] == id
    })
    .await;
}

impl Player {
    fn has_ended(&self) -> bool {
        self.pushes.iter().any(|push| push["type"] == "match.ended")
    }

    async fn win(&mut self) {
        self.send(json!({"won": "ben"})).await;
        self.read_until(Player::has_ended).await;
    }

    async fn is_told_to_join_again(&mut self, cluster: &TestCluster) {
        self.reopen(cluster, 2).await;
        self.opened = Value::Null;
        self.read_until(|player| !player.opened.is_null()).await;
        assert_eq!(self.opened["gone"][0]["why"], "join_again", "{}", self.opened);
    }

    async fn join_again(&mut self) {
        self.request(json!({"type": "match.join", "match": self.playing.0, "since": self.seq()}))
            .await;
    }

    async fn gets_the_last_view(&mut self) {
        self.read_until(Player::has_ended).await;
        assert_eq!(self.state()["hands"]["2"]["moves"], 1);
        assert!(!self.has_got("card of 2"));
        let last = self.pushes[self.pushes.len() - 3..].iter();
        let last = Vec::from_iter(last.map(|push| json!([push["data"], push["result"]])));
        assert_eq!(json!(last), json!([["game over", null], [2, null], [null, "ben"]]));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_joins_again_after_a_take_over_and_the_end() {
    let mut cluster = TestCluster::builder(3).short_timing().start().await;
    let (id, mut ana, mut ben) = table(&cluster).await;
    let left = seated(&cluster, 1, &id).await;
    left.ask("match.leave", json!({"match": id})).await.unwrap();
    cluster.node_mut(0).stop();
    ana.is_told_to_join_again(&cluster).await;
    ben.win().await;
    is_recorded(&cluster, &id).await;
    ana.join_again().await;
    ana.gets_the_last_view().await;

    for without_seat in [left, cluster.node(1).guest(Encoding::Json).await] {
        let answer = without_seat.ask("match.join", json!({"match": id, "since": 0})).await;
        assert_eq!(answer.unwrap_err().code, "match.closed");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_join_waits_for_an_owner_that_ends_the_match_first() {
    let mut cluster = TestCluster::start(3).await;
    let (_, mut ana, mut ben) = table(&cluster).await;
    cluster.node_mut(0).stop();
    ben.send(json!({"won": "ben"})).await;
    ana.is_told_to_join_again(&cluster).await;
    ana.join_again().await;
    cluster.node_mut(0).cont();
    // The row may take longer than a join waits for it.
    let is_refused = |push: &Value| push["type"] == "error";
    while !ana.has_ended() {
        ana.read_until(|ana| ana.has_ended() || ana.pushes.iter().any(is_refused))
            .await;
        if ana.pushes.pop_if(|push| is_refused(push)).is_some() {
            ana.join_again().await;
        }
    }
    ana.gets_the_last_view().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_resumes_before_the_row_has_the_end() {
    let cluster = TestCluster::start(3).await;
    let (id, mut ana, mut ben) = table(&cluster).await;
    let outage = cluster.take_store().await;
    ben.win().await;
    ana.is_told_to_join_again(&cluster).await;
    outage.end().await;
    is_recorded(&cluster, &id).await;
    ana.join_again().await;
    ana.gets_the_last_view().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_was_given_up_looks_for_a_match_that_is_over() {
    let mut cluster = TestCluster::builder(3).short_timing().start().await;
    let (id, mut ana, mut ben) = table(&cluster).await;
    cluster.node_mut(1).stop();
    ben.read_until(|ben| ben.pushes.iter().any(|push| push["away"] == json!([1])))
        .await;
    ben.win().await;
    is_recorded(&cluster, &id).await;
    cluster.node_mut(1).cont();
    ana.gets_the_last_view().await;
}
