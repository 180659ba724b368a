//! Tests of the password hashing queue under random use, and of the results that its callers get.

use std::collections::{BTreeSet, VecDeque};
use std::rc::{Rc, Weak};

use futures_util::FutureExt;
use proptest::prelude::*;

use super::*;

fn address(number: usize) -> IpAddr {
    [10, 0, 0, number as u8].into()
}

/// Returns a password hasher without threads, and its metrics. Its jobs stay queued until the test takes them.
fn stalled() -> (Arc<Passwords>, Arc<Metrics>) {
    let (passwords, metrics) = (Passwords::with_threads(0), Metrics::new());
    passwords.set_metrics(Arc::clone(&metrics));
    (passwords, metrics)
}

fn assert_temporary(error: &AuthError) {
    let refusal = error.refusal();
    assert_eq!(refusal.code, ErrorCode::RateLimited);
    assert_eq!(refusal.details["retry_ms"], RETRY_MS);
}

proptest! {
    #[test]
    fn addresses_take_turns_and_only_the_greediest_is_dropped(steps in prop::collection::vec((0..6, 0..8usize), 0..300)) {
        const LEN_MAX: usize = 8;
        let mut queue = AddressQueue::new(LEN_MAX);
        let mut lines: [VecDeque<(Entry, Weak<usize>)>; 4] = Default::default();
        let mut overtaken_by: [BTreeSet<usize>; 4] = Default::default();
        for (step, who) in steps {
            // The last address is greedy.
            let who = who.min(3);
            if step < 3 {
                let item = Rc::new(who);
                let watched = Rc::downgrade(&item);
                lines[who].push_back((queue.push(address(who), item), watched));
                let lens = lines.each_ref().map(VecDeque::len);
                if lens.iter().sum::<usize>() > LEN_MAX {
                    let loser = lines.iter().position(|line| line.back().is_some_and(|(_, item)| item.strong_count() == 0)).unwrap();
                    prop_assert_eq!(Some(&lens[loser]), lens.iter().max());
                    lines[loser].pop_back();
                }
            } else if step == 3 {
                lines[who].pop_front().into_iter().for_each(|(entry, _)| queue.remove(entry));
            } else if let Some(item) = queue.pop() {
                prop_assert!(lines[*item].pop_front().unwrap().1.ptr_eq(&Rc::downgrade(&item)));
                overtaken_by[*item].clear();
                for other in (0..4).filter(|other| *other != *item) {
                    prop_assert!(overtaken_by[other].insert(*item), "{} has overtaken {} twice", item, other);
                }
            } else {
                prop_assert_eq!(queue.len(), 0);
            }
            (0..4).filter(|who| lines[*who].is_empty()).for_each(|who| overtaken_by[who].clear());
            prop_assert_eq!(queue.len(), lines.iter().map(VecDeque::len).sum::<usize>());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_full_queue_refuses_its_greediest_network_at_once_and_forgets_callers_who_have_gone() {
    let (passwords, metrics) = stalled();
    let neighbour = |number: usize| IpAddr::from([0x2001, 0xdb8, 0, 0, 0, 0, 0, number as u16]);
    let call = |from| Box::pin(passwords.run_in_turn(from, || ()));
    let mut greedy: Vec<_> = (0..WAITING_MAX).map(neighbour).map(call).collect();
    assert!(greedy.iter_mut().all(|call| call.now_or_never().is_none()));
    // Tokio lets a task poll only so much before it yields.
    tokio::task::yield_now().await;
    assert_temporary(&call(neighbour(0)).now_or_never().unwrap().unwrap_err());

    let mut modest = call(address(1));
    assert!((&mut modest).now_or_never().is_none());
    assert_temporary(&greedy.pop().unwrap().now_or_never().unwrap().unwrap_err());
    assert_eq!(metrics.passwords_waiting.get(), WAITING_MAX as i64);
    for _ in 0..2 {
        passwords.change(State::next_or_retire).unwrap()();
    }
    modest.await.unwrap();

    drop(greedy);
    assert_eq!(
        (metrics.passwords_waiting.get(), metrics.passwords_refused.get()),
        (0, 2)
    );
}

#[tokio::test(start_paused = true)]
async fn a_caller_who_has_waited_too_long_is_refused_unless_the_work_has_begun() {
    let (passwords, metrics) = stalled();
    let mut begun = Box::pin(passwords.run_in_turn(address(1), || 7));
    assert!((&mut begun).now_or_never().is_none());
    let job = passwords.change(State::next_or_retire).unwrap();

    assert_temporary(&passwords.run_in_turn(address(1), || 8).await.unwrap_err());
    assert_eq!(metrics.passwords_waiting.get(), 0);
    assert!((&mut begun).now_or_never().is_none());
    job();
    assert_eq!(begun.await.unwrap(), 7);
}
