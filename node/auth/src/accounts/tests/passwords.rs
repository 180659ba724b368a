//! Changing, removing and resetting a password, the limits on guesses, and changes that the database loses.

use rookery_config::Config;
use rookery_protocol::ErrorCode;
use rookery_store::NewResetCode;

use super::losses::{GO_BACK, KEEP, run};
use super::*;
use crate::reset_code::{self, CodeAuthor};

const OLD: &str = "correct horse";
const NEW: &str = "battery staple";
const HERE: IpAddr = UNKNOWN_ADDRESS;

fn reason<T>(outcome: Result<T, AuthError>) -> String {
    let Err(error) = outcome else { return "ok".into() };
    let refusal = error.refusal();
    let reason = refusal.details.get("reason").and_then(|reason| reason.as_str());
    reason.unwrap_or(refusal.code.as_str()).to_owned()
}

async fn holder(node: &Accounts, tokens: &IssuedTokens) -> Holder {
    node.account_holder(&tokens.access_token).await.unwrap()
}

async fn issue(node: &Accounts, player: PlayerId, author: CodeAuthor<'_>) -> Result<String, ErrorCode> {
    let parts = (&node.store, &Config::default(), &*Metrics::new());
    let issued = reset_code::issue(parts, player, author).await;
    issued
        .map(|issued| issued.unwrap().code)
        .map_err(|refusal| refusal.code)
}

async fn code_for(node: &Accounts, player: PlayerId) -> String {
    issue(node, player, CodeAuthor::Operator("sam")).await.unwrap()
}

#[tokio::test]
async fn a_change_ends_all_that_a_thief_has_and_keeps_the_sign_in_that_made_it() {
    let cluster = Cluster::start(Policy::Open).await;
    let [a, b] = &cluster.nodes[..] else { unreachable!() };
    let (ana, thief) = (
        a.register("Ana", OLD, UNKNOWN_ADDRESS).await.unwrap(),
        b.login("Ana", OLD, UNKNOWN_ADDRESS).await.unwrap(),
    );
    let (own, stolen) = (holder(a, &ana).await, holder(b, &thief).await);
    b.link_device(&stolen, "the thief's phone").await.unwrap();
    let stolen_code = code_for(b, own.player).await;

    assert_eq!(
        reason(a.change_password(&own, (NEW, NEW), HERE).await),
        "wrong_password"
    );
    assert_eq!(
        reason(a.change_password(&own, (OLD, "short"), HERE).await),
        "bad_message"
    );
    for _ in 0..2 {
        a.change_password(&own, (OLD, NEW), HERE).await.unwrap();
    }
    assert_eq!(
        reason(a.change_password(&own, (OLD, OLD), HERE).await),
        "wrong_password"
    );

    // The second node has not heard of the change, and still takes the thief's access token.
    assert!(a.verify(&thief.access_token).is_err() && b.verify(&thief.access_token).is_ok());
    let refused = [
        reason(b.link_device(&stolen, "another phone").await),
        reason(b.unlink(&stolen, rookery_store::Unlink::Devices).await),
        reason(b.claim(&thief.access_token, "Ana", NEW, UNKNOWN_ADDRESS).await),
        reason(b.change_password(&stolen, (NEW, OLD), HERE).await),
        reason(b.refresh(&thief.refresh_token).await),
        reason(b.login("Ana", OLD, UNKNOWN_ADDRESS).await),
    ];
    assert_eq!(refused, ["unauthenticated"; 6]);
    assert_eq!(reason(b.reset_password(&stolen_code, (OLD, None), HERE).await), "code");
    let by_device = b.guest(Some("the thief's phone"), None).await.unwrap();
    assert_ne!(by_device.player.id, own.player);
    assert_eq!(b.refresh(&ana.refresh_token).await.unwrap().player, ana.player);
    assert_eq!(b.login("Ana", NEW, UNKNOWN_ADDRESS).await.unwrap().player, ana.player);
}

#[tokio::test]
async fn a_password_is_removed_only_beside_another_way_in_and_a_reset_brings_one_back() {
    let cluster = Cluster::start(Policy::Open).await;
    let a = &cluster.nodes[0];
    let ana = a.register("Ana", OLD, UNKNOWN_ADDRESS).await.unwrap();
    let own = holder(a, &ana).await;
    assert_eq!(reason(a.remove_password(&own, OLD, HERE).await), "last_credential");
    a.link_device(&own, "phone").await.unwrap();
    assert_eq!(reason(a.remove_password(&own, NEW, HERE).await), "wrong_password");
    for _ in 0..2 {
        a.remove_password(&own, OLD, HERE).await.unwrap();
    }
    assert_eq!(reason(a.login("Ana", OLD, UNKNOWN_ADDRESS).await), "unauthenticated");
    assert_eq!(reason(a.change_password(&own, (OLD, NEW), HERE).await), "no_password");
    assert_eq!(a.guest(Some("phone"), None).await.unwrap().player, ana.player);

    let (other, code) = (
        a.register("ANA", OLD, UNKNOWN_ADDRESS).await.unwrap(),
        code_for(a, own.player).await,
    );
    for name in [None, Some("ana")] {
        assert_eq!(reason(a.reset_password(&code, (NEW, name), HERE).await), "name.taken");
    }
    assert!(a.verify(&ana.access_token).is_ok());
    let player = a.reset_password(&code, (NEW, Some(" Ana  Lee")), HERE).await.unwrap();
    assert_eq!((player.id, player.name.as_str()), (own.player, "Ana Lee"));
    assert!(a.verify(&ana.access_token).is_err());
    assert_eq!(a.login("ana lee", NEW, UNKNOWN_ADDRESS).await.unwrap().player, player);
    assert_eq!(a.login("Ana", OLD, UNKNOWN_ADDRESS).await.unwrap().player, other.player);
}

#[tokio::test]
async fn a_code_works_once_and_in_time_and_a_module_gets_five() {
    let cluster = Cluster::start(Policy::Open).await;
    let a = &cluster.nodes[0];
    let player = a.register("Ana", OLD, UNKNOWN_ADDRESS).await.unwrap().player;
    let expired = NewResetCode {
        player: player.id,
        hash: reset_code::hash_of("expired"),
        author: "operator:sam".into(),
        valid_ms: 0,
        valid_max: None,
    };
    a.store.add_reset_code(&expired).await.unwrap();
    assert_eq!(reason(a.reset_password("expired", (NEW, None), HERE).await), "code");

    let (module, mut codes) = (CodeAuthor::Module("game"), Vec::new());
    for _ in 0..5 {
        codes.push(issue(a, player.id, module).await.unwrap());
    }
    assert_eq!(issue(a, player.id, module).await, Err(ErrorCode::RateLimited));
    codes.push(code_for(a, player.id).await);
    assert_eq!(
        reason(a.reset_password(&codes[0], ("short", None), HERE).await),
        "bad_message"
    );
    assert_eq!(
        a.reset_password(&codes[0], (NEW, Some("Eve")), HERE).await.unwrap(),
        player
    );
    for code in &codes {
        assert_eq!(reason(a.reset_password(code, (OLD, None), HERE).await), "code");
    }
    assert!(issue(a, player.id, module).await.is_ok());
}

#[tokio::test]
async fn guesses_are_limited_alike_for_known_and_unknown_names_and_lock_nobody_else_out() {
    let cluster = Cluster::start(Policy::Open).await;
    let a = &cluster.nodes[0];
    let [there, same_home] = [1, 2].map(|net| IpAddr::from([0x2001, 0xdb8, 0, net, 0, 0, 0, 1]));
    let ana = a.register("Ana", OLD, UNKNOWN_ADDRESS).await.unwrap();
    let own = holder(a, &ana).await;
    for [name, spelled] in [["Ana", " ANA"], ["Ben", " BEN"]] {
        for _ in 0..10 {
            assert_eq!(reason(a.login(name, NEW, there).await), "unauthenticated");
        }
        assert_eq!(reason(a.login(spelled, OLD, same_home).await), "guesses");
    }
    a.login("Ana", OLD, HERE).await.unwrap();

    for _ in 0..5 {
        assert_eq!(
            reason(a.change_password(&own, (NEW, NEW), there).await),
            "wrong_password"
        );
        assert_eq!(reason(a.claim(&ana.access_token, "Ana", NEW, there).await), "forbidden");
    }
    assert_eq!(reason(a.remove_password(&own, OLD, there).await), "guesses");
    a.change_password(&own, (OLD, NEW), HERE).await.unwrap();
    a.login("Ana", NEW, there).await.unwrap();

    let mut told = 0;
    while told < 100 && reason(a.reset_password("guess", (OLD, None), there).await) == "code" {
        told += 1;
    }
    assert!((30..100).contains(&told), "{told}");
}

#[tokio::test]
async fn a_lost_change_is_enforced_and_made_again_by_a_node_that_has_only_read_of_it() {
    let cluster = Cluster::start(Policy::Open).await;
    let [a, b] = &cluster.nodes[..] else { unreachable!() };
    let mut players = Vec::new();
    for name in ["Ana", "Ben", "Cleo", "Dan"] {
        players.push(a.register(name, OLD, UNKNOWN_ADDRESS).await.unwrap());
        let own = holder(a, players.last().unwrap()).await;
        a.link_device(&own, name).await.unwrap();
    }
    let [ana, ben, cleo, dan] = &players[..] else {
        unreachable!()
    };
    let code = code_for(a, ben.player.id).await;
    run(a, &KEEP).await;
    let eve = a.register("Eve", OLD, UNKNOWN_ADDRESS).await.unwrap();
    for one in [ana, dan, &eve] {
        a.change_password(&holder(a, one).await, (OLD, NEW), HERE)
            .await
            .unwrap();
    }
    a.reset_password(&code, (NEW, None), HERE).await.unwrap();
    a.remove_password(&holder(a, cleo).await, OLD, HERE).await.unwrap();
    b.read_revocations(0).await.unwrap();
    run(a, &GO_BACK).await;

    assert_eq!(reason(b.reset_password(&code, (OLD, None), HERE).await), "code");
    assert_eq!(reason(b.login("Ana", OLD, UNKNOWN_ADDRESS).await), "unauthenticated");
    assert_ne!(b.guest(Some("Dan"), None).await.unwrap().player.id, dan.player.id);
    assert_eq!(
        (
            b.rewrite_passwords().await.unwrap(),
            a.rewrite_passwords().await.unwrap()
        ),
        (2, 0)
    );
    a.rewrite().await.unwrap();
    for one in [ana, ben, dan, &eve] {
        assert_eq!(
            a.login(&one.player.name, NEW, UNKNOWN_ADDRESS).await.unwrap().player,
            one.player
        );
    }
    assert_eq!(a.store.password_of(cleo.player.id).await.unwrap(), None);
    assert!(a.refresh(&ana.refresh_token).await.is_ok() && a.refresh(&eve.refresh_token).await.is_ok());
    assert!(a.refresh(&ben.refresh_token).await.is_err());
}

#[tokio::test]
async fn a_lost_removal_that_would_strand_is_given_up_and_a_lost_sign_in_links_nothing_after_a_change() {
    let cluster = Cluster::start(Policy::Open).await;
    let a = &cluster.nodes[0];
    let ana = a.register("Ana", OLD, UNKNOWN_ADDRESS).await.unwrap();
    let own = holder(a, &ana).await;
    run(a, &KEEP).await;
    let stolen = holder(a, &a.login("Ana", OLD, UNKNOWN_ADDRESS).await.unwrap()).await;
    a.link_device(&own, "phone").await.unwrap();
    a.remove_password(&own, OLD, HERE).await.unwrap();
    run(a, &GO_BACK).await;

    assert_eq!(a.rewrite_passwords().await.unwrap(), 0);
    a.link_device(&own, "phone").await.unwrap();
    assert_eq!(a.rewrite_passwords().await.unwrap(), 0);
    a.change_password(&own, (OLD, NEW), HERE).await.unwrap();
    assert_eq!(
        reason(a.link_device(&stolen, "the thief's phone").await),
        "unauthenticated"
    );
}
