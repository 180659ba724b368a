//! Checks ranks against a sorted list, on a board large enough to use marks (cached counts of score ranges), however many pending changes
//! have been folded into the marks.

use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::model::seeds;
use super::*;
use rookery_store::boards::RANK_EXACT_MAX;

suite! {
    ranks_are_those_of_a_plain_count_while_marks_are_split_and_joined,
}

const OWNERS: usize = 10_400;

struct World {
    store: Store,
    board: Board,
    random: StdRng,
    /// Each owner's score, and when it was reached.
    held: BTreeMap<String, (i64, i64)>,
    now_ms: i64,
}

impl World {
    /// Submits a score for each of these owners. Most are tied, and a few are very large.
    async fn submit(&mut self, owners: impl Iterator<Item = usize>, lift: i64) {
        for owners in owners.collect::<Vec<_>>().chunks(1_000) {
            self.now_ms += 1;
            let mut ops = Vec::new();
            for owner in owners.iter().map(usize::to_string) {
                let score = lift + self.random.random_range(0.001..1.0_f64).powi(-2) as i64;
                ops.push(submit(&self.board.name, &owner, score));
                if self.held.get(&owner).is_none_or(|held| held.0 != score) {
                    self.held.insert(owner, (score, self.now_ms));
                }
            }
            applied(&self.store, self.now_ms, &ops).await;
        }
    }

    /// Compares the pages around some owners with a sorted list. Ranks beyond `RANK_EXACT_MAX` are estimates, and must be exact only if
    /// `is_folded`.
    async fn compare(&mut self, is_folded: bool) {
        let mut sorted: Vec<_> = self.held.iter().collect();
        sorted.sort_by_key(|(owner, (score, at_ms))| (-score, at_ms, *owner));
        let ranking = self.board.ranking("", 0).unwrap();
        let drawn: Vec<usize> = (0..6).map(|_| self.random.random_range(0..OWNERS)).collect();
        for own in [0, 9_998, 10_010, OWNERS - 1].into_iter().chain(drawn) {
            let page = self.store.scores_around(&ranking, sorted[own].0, 31).await.unwrap();
            let first = own.saturating_sub(15).min(OWNERS - 31);
            assert_eq!(page.entries.len(), 31);
            for (index, entry) in page.entries.iter().enumerate() {
                let rank = (first + index + 1) as u64;
                assert_eq!(
                    (&entry.owner, entry.estimated),
                    (sorted[first + index].0, rank > RANK_EXACT_MAX)
                );
                assert_eq!(entry.rank, page.entries[0].rank + index as u64);
                assert!(entry.rank == rank || entry.estimated && !is_folded, "{rank}: {entry:?}");
            }
        }
    }

    async fn marks(&self) -> i64 {
        number(&self.store, "select count(*) as n from board_marks").await
    }
}

async fn ranks_are_those_of_a_plain_count_while_marks_are_split_and_joined(place: &Place) {
    for seed in seeds(1) {
        println!("ROOKERY_SEED={seed}");
        let store = place.open().await;
        let keep = Keep::Latest;
        let board = define(&store, "b", Definition { keep, ..SUM }).await;
        // Stretches reach across boards.
        for name in ["a", "c"] {
            define(&store, name, SUM).await;
            let ops: Vec<Value> = (0..300).map(|owner| submit(name, &owner.to_string(), owner)).collect();
            applied(&store, 1, &ops).await;
        }
        let mut world = World {
            store: store.clone(),
            board: board.clone(),
            random: StdRng::seed_from_u64(seed),
            held: BTreeMap::new(),
            now_ms: 1,
        };
        world.submit(0..OWNERS, 0).await;
        world.compare(false).await;
        // The folding begins in the middle, so marks are made among moves that still wait.
        let middle = board.ranking("", 0).unwrap().place(3, 0, "");
        for _ in 0..4 {
            store.fold_moves(&middle).await.unwrap();
        }
        world.submit((0..OWNERS).step_by(13), 0).await;
        store.fold_moves(&[]).await.unwrap();
        world.compare(false).await;
        fold_all(&store).await;
        assert!((6..=16).contains(&world.marks().await));

        // A few moves wait, and then more than a read takes.
        world.submit((0..OWNERS).step_by(17), 1).await;
        world.compare(true).await;
        world.submit((0..OWNERS).step_by(3), 2).await;
        world.compare(false).await;
        fold_all(&store).await;
        world.compare(true).await;
        assert!(number(&store, "select max(size) as n from board_marks").await <= 2_000);
        assert_eq!(store.count_scores(&board).await.unwrap(), OWNERS as u64);

        let mut steps = 1;
        while store.clear_board(&board).await.unwrap().more {
            steps += 1;
        }
        fold_all(&store).await;
        assert_eq!((steps, store.count_scores(&board).await.unwrap()), (11, 0));
        assert!(world.marks().await <= 2);
        assert_eq!(
            number(&store, "select cast(sum(size) as bigint) as n from board_marks").await,
            600
        );
    }
}
