//! Tests of sign-ins, sign-outs and bans when the database loses writes.

use rookery_database::sql::{Sql, transact};
use rookery_store::personal::ErasureCause;
use rookery_store::{Sanction, SanctionKind};

use super::*;

pub(super) const KEEP: Sql = Sql::both(
    "create table p as select id, name, created_at from players; create table c as select * from credentials;
     create table t as select * from refresh_tokens; create table s as select * from sanctions;
     create table e as select * from password_events",
);

pub(super) const GO_BACK: Sql = Sql::both(
    "delete from revocations; delete from erased_players; delete from sanctions; delete from refresh_tokens; delete from credentials;
     delete from players; insert into players (id, name, created_at) select * from p; insert into credentials select * from c;
     insert into refresh_tokens select * from t; insert into sanctions select * from s;
     delete from password_events; insert into password_events select * from e",
);

pub(super) async fn run(node: &Accounts, sql: &Sql) {
    transact(node.store.database(), async |transaction| transaction.script(sql).await)
        .await
        .unwrap();
}

async fn guest(node: &Accounts) -> IssuedTokens {
    node.guest(None, None).await.unwrap()
}

async fn next(node: &Accounts, tokens: &IssuedTokens) -> Result<IssuedTokens, &'static str> {
    node.refresh(&tokens.refresh_token).await.map_err(code)
}

#[tokio::test]
async fn a_token_ahead_of_its_row_counts_and_a_used_or_forged_one_does_not() {
    let cluster = Cluster::start(Policy::Open).await;
    let [a, b] = &cluster.nodes[..] else { unreachable!() };
    let (ana, cleo) = (guest(a).await, guest(a).await);
    let ben = a.guest(Some("phone"), None).await.unwrap();
    run(a, &KEEP).await;
    let twice = async |tokens| next(b, &next(a, tokens).await.unwrap()).await.unwrap();
    let ahead = twice(&ana).await;
    twice(&ben).await;
    run(a, &GO_BACK).await;

    let latest = next(a, &ahead).await.unwrap();
    assert_eq!(next(b, &ahead).await.unwrap().refresh_token, latest.refresh_token);
    let forged = format!("{}{}", &cleo.refresh_token[..22], &ahead.refresh_token[22..]);
    assert_eq!(a.refresh(&forged).await.map_err(code), Err("unauthenticated"));
    assert_eq!((b.rewrite().await.unwrap(), a.rewrite().await.unwrap()), (1, 0));
    assert_eq!(next(a, &ben).await, Err("unauthenticated"));
    assert_eq!(next(b, &latest).await.unwrap().player, ana.player);
}

#[tokio::test]
async fn a_node_writes_again_what_it_has_only_heard_of() {
    let cluster = Cluster::start(Policy::Open).await;
    let [a, b] = &cluster.nodes[..] else { unreachable!() };
    let (left, pardoned, erased) = (guest(a).await, guest(a).await, guest(a).await);
    let banned = a.guest(Some("phone"), None).await.unwrap();
    let ban_of = |tokens: &IssuedTokens| (tokens.player.id, SanctionKind::Ban);
    let sanction = Sanction {
        reason: "spam".into(),
        author: "eve".into(),
        until_ms: None,
    };
    a.store.impose(ban_of(&pardoned), &sanction, 60_000).await.unwrap();
    a.read_revocations(0).await.unwrap();
    run(a, &KEEP).await;
    a.logout(&left.refresh_token).await.unwrap();
    a.store.impose(ban_of(&banned), &sanction, 60_000).await.unwrap();
    a.store.lift(ban_of(&pardoned), 60_000).await.unwrap();
    a.store
        .begin_erasure(erased.player.id, ErasureCause::Player)
        .await
        .unwrap();
    b.read_revocations(0).await.unwrap();
    run(a, &GO_BACK).await;

    b.read_revocations(0).await.unwrap();
    b.store.announce_loss();
    assert_eq!(next(b, &left).await, Err("unauthenticated"));
    assert_eq!(next(b, &banned).await, Err("forbidden"));
    assert_eq!(b.guest(Some("phone"), None).await.map_err(code), Err("forbidden"));
    assert_eq!((b.rewrite().await.unwrap(), a.rewrite().await.unwrap()), (5, 0));
    assert_eq!(next(a, &banned).await, Err("forbidden"));
    assert!(next(a, &pardoned).await.is_ok());
    assert_eq!(a.store.read_player(erased.player.id).await.unwrap(), None);
}

#[tokio::test]
async fn a_lost_account_comes_back_from_its_token_and_whole_from_the_node_that_opened_it() {
    let cluster = Cluster::start(Policy::Open).await;
    let [a, b] = &cluster.nodes[..] else { unreachable!() };
    run(a, &KEEP).await;
    let ana = a.guest(Some("phone"), Some("Ana")).await.unwrap();
    run(a, &GO_BACK).await;
    let identity = b.verify(&ana.access_token).unwrap();
    // Without its family, which would be ended where no failover is known.
    b.doubt(crate::Identity {
        family: None,
        ..identity
    });
    assert_eq!(b.settle_doubts().await.unwrap(), 1);
    a.rewrite().await.unwrap();
    assert_eq!(next(b, &ana).await.unwrap().player, ana.player);
    assert_eq!(b.guest(Some("phone"), None).await.unwrap().player, ana.player);
}

#[tokio::test]
async fn a_player_who_comes_before_the_lost_account_is_written_again_waits_for_it() {
    let cluster = Cluster::start(Policy::Open).await;
    let [a, b] = &cluster.nodes[..] else { unreachable!() };
    run(a, &KEEP).await;
    let (ana, ben) = (guest(a).await, a.guest(Some("phone"), None).await.unwrap());
    let cleo = a.register("Cleo", "correct horse", UNKNOWN_ADDRESS).await.unwrap();
    run(a, &GO_BACK).await;
    b.store.announce_loss();
    let rewriting = async {
        tokio::time::sleep(std::time::Duration::from_millis(300)).await;
        a.rewrite().await.unwrap();
    };
    let (by_device, by_name) = (
        b.guest(Some("phone"), None),
        b.login("Cleo", "correct horse", UNKNOWN_ADDRESS),
    );
    let (refreshed, by_device, by_name, ()) = tokio::join!(next(b, &ana), by_device, by_name, rewriting);
    let returned = [refreshed.unwrap(), by_device.unwrap(), by_name.unwrap()];
    assert_eq!(returned.map(|it| it.player), [ana, ben, cleo].map(|it| it.player));
}

#[tokio::test]
async fn a_guest_with_nothing_but_a_token_repeats_a_refresh_whose_answer_was_lost_days_ago() {
    const DAYS_LATER: Sql = Sql::both("update refresh_tokens set rotated_at = rotated_at - 3 * 86400000");
    let cluster = Cluster::start(Policy::Open).await;
    let a = &cluster.nodes[0];
    let (ana, ben) = (guest(a).await, a.guest(Some("phone"), None).await.unwrap());
    let lost = next(a, &ana).await.unwrap();
    next(a, &ben).await.unwrap();
    run(a, &DAYS_LATER).await;
    assert_eq!(next(a, &ana).await.unwrap().refresh_token, lost.refresh_token);
    assert_eq!(next(a, &ben).await, Err("unauthenticated"));
}

#[tokio::test]
async fn a_guest_with_nothing_but_a_token_comes_back_after_a_year() {
    const A_YEAR_LATER: Sql = Sql::both(
        "update refresh_tokens set created_at = created_at - 31536000000, expires_at = expires_at - 31536000000;
         update credentials set created_at = created_at - 31536000000",
    );
    let cluster = Cluster::start(Policy::Open).await;
    let a = &cluster.nodes[0];
    for is_swept in [false, true] {
        let (ana, ben) = (guest(a).await, a.guest(Some("phone"), None).await.unwrap());
        run(a, &A_YEAR_LATER).await;
        // A device that the guest links later may be another one than the client's.
        let holder = a.account_holder(&ana.access_token).await.unwrap();
        a.link_device(&holder, &format!("tablet {is_swept}")).await.unwrap();
        if is_swept {
            a.store.sweep_tokens(0).await.unwrap();
        }
        assert_eq!(next(a, &ana).await.unwrap().player, ana.player);
        assert_eq!(next(a, &ben).await, Err("unauthenticated"));
    }
}

#[tokio::test]
async fn no_refresh_ends_the_only_sign_in_of_a_guest() {
    let cluster = Cluster::start(Policy::Open).await;
    let a = &cluster.nodes[0];
    let (first, other) = (guest(a).await, guest(a).await);
    let mut latest = first.clone();
    run(
        a,
        &Sql::both("update refresh_tokens set created_at = created_at - 1000"),
    )
    .await;
    let holder = a.account_holder(&first.access_token).await.unwrap();
    a.link_device(&holder, "tablet").await.unwrap();
    for _ in 0..5 {
        latest = next(a, &latest).await.unwrap();
    }
    assert_eq!(next(a, &first).await.unwrap().refresh_token, latest.refresh_token);
    let forged = format!("{}{}", &first.refresh_token[..22], &other.refresh_token[22..]);
    assert_eq!(a.refresh(&forged).await.map_err(code), Err("unauthenticated"));
    latest = next(a, &latest).await.unwrap();

    // With a password there is another way in, so an old token counts as stolen.
    let claiming = a.claim(&latest.access_token, "Ana", "correct horse", UNKNOWN_ADDRESS);
    claiming.await.unwrap();
    assert_eq!(next(a, &first).await, Err("unauthenticated"));
    assert_eq!(next(a, &latest).await, Err("unauthenticated"));
}
