//! An example match with its backend: a two-player dice race. The end of a match commits the winner's gold, both ratings, a score and a
//! webhook. The function `buy` spends that gold on boots, which add one field to every throw.
//!
//! Any input counts as a throw, if it is the sender's turn.

use rookery_sdk::backend::{self, Backend, Call, Commit, Error, Leaderboard, Period};
use rookery_sdk::elo::{self, Side};
use rookery_sdk::prelude::*;
use serde::{Deserialize, Serialize};

rookery_sdk::compact_heap!();
rookery_sdk::export!(Sprint, state = self, backend = backend);

const GOAL: u32 = 20;
const REWARD: i64 = 25;
const PRICE: i64 = 20;
const FIRST_RATING: i64 = 1_000;

const TURN_TIMER: u32 = 1;
const TURN_MS: u32 = 20_000;

/// The request number for reading the ratings. The request for a runner's boots uses that runner's index in `runners`.
const RATINGS: u32 = 2;
const RESULT: u32 = 3;

fn backend() -> Backend {
    Backend::new()
        .leaderboard("wins", Leaderboard::sum().period(Period::Week))
        .leaderboard("rating", Leaderboard::sum().initial(FIRST_RATING))
        .function("buy", buy)
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Item {
    Boots,
}

/// Sells an item, and answers with the gold that is left.
async fn buy(ctx: &mut Call, Item::Boots: Item) -> Result<i64, Error> {
    let player = ctx.player()?;
    // Both reads are under way together.
    let (gold, boots) = (ctx.counter(&player.id, "gold"), ctx.counter(&player.id, "boots"));
    let gold = gold.await?;
    if boots.await? > 0 {
        return Err("you have boots already".into());
    }
    if gold < PRICE {
        return Err("not enough gold".into());
    }
    ctx.commit.add(&player.id, "gold", -PRICE).reason("boots");
    ctx.commit.add(&player.id, "boots", 1);
    Ok(gold - PRICE)
}

#[derive(Synced, Serialize, Deserialize)]
struct Sprint {
    runners: Vec<Runner>,
    /// The index in `runners` of the player who throws next. `None` before the race.
    turn: Option<usize>,
}

#[derive(Synced, Serialize, Deserialize)]
struct Runner {
    seat: Seat,
    #[sync(skip)]
    id: String,
    #[sync(skip)]
    rating: i64,
    has_boots: bool,
    at: u32,
}

impl Match for Sprint {
    rookery_sdk::serde_state!();

    fn manifest() -> Manifest {
        Manifest::json("sprint")
            .version(env!("CARGO_PKG_VERSION"))
            .players(2..=2)
            .quick_play()
    }

    fn start(_ctx: &mut Context, _setup: &Setup) -> Result<Self, Refusal> {
        let (runners, turn) = (Vec::new(), None);
        Ok(Sprint { runners, turn })
    }

    fn join(&mut self, ctx: &mut Context, player: &Player, _data: Payload) -> Result<(), Refusal> {
        self.runners.push(Runner {
            seat: player.seat,
            id: player.id.clone(),
            rating: FIRST_RATING,
            has_boots: false,
            at: 0,
        });
        if self.runners.len() == 2 {
            ctx.set_joinable(false);
            for (request, runner) in (0..).zip(&self.runners) {
                ctx.counter(request, &runner.id, "boots");
            }
            // Answers come in the order of the requests, so this one is the last.
            let ids = self.runners.iter().map(|runner| &runner.id);
            ctx.leaderboard(RATINGS, "rating").scores(ids);
        }
        Ok(())
    }

    fn answer(&mut self, ctx: &mut Context, request: u32, outcome: Result<Vec<Entry>, Failure>) {
        if request != RATINGS {
            self.runners[request as usize].has_boots = backend::decode(outcome).is_ok_and(|boots: i64| boots > 0);
            return;
        }
        match backend::decode::<[i64; 2]>(outcome) {
            Ok(ratings) => {
                for (runner, rating) in self.runners.iter_mut().zip(ratings) {
                    runner.rating = rating;
                }
                self.begin_turn(ctx, 0);
            }
            Err(failed) => ctx.finish_json(&json!({ "error": failed.code })),
        }
    }

    fn message(&mut self, ctx: &mut Context, from: Seat, _input: Payload) {
        let Some(turn) = self.turn.filter(|turn| self.runners[*turn].seat == from) else {
            return ctx.send_json(from, &json!({ "error": "not your turn" }));
        };
        let runner = &mut self.runners[turn];
        runner.at += 1 + ctx.random().below(6) + u32::from(runner.has_boots);
        if runner.at >= GOAL {
            return self.end(ctx, turn);
        }
        self.begin_turn(ctx, 1 - turn);
    }

    fn timer(&mut self, ctx: &mut Context, _id: u32) {
        if let Some(turn) = self.turn {
            self.end(ctx, 1 - turn);
        }
    }

    fn leave(&mut self, ctx: &mut Context, seat: Seat, _reason: LeaveReason) {
        match (self.turn, self.runners.len()) {
            (Some(_), _) => self.end(ctx, usize::from(self.runners[0].seat == seat)),
            (None, 2) => ctx.finish_json(&json!({ "winner": null })),
            (None, _) => self.runners.clear(),
        }
    }
}

impl Sprint {
    fn begin_turn(&mut self, ctx: &mut Context, turn: usize) {
        self.turn = Some(turn);
        ctx.set_timer(TURN_TIMER, TURN_MS);
        ctx.send_json(self.runners[turn].seat, &json!({ "throw": true }));
    }

    fn end(&self, ctx: &mut Context, winner: usize) {
        let (winner, loser) = (&self.runners[winner], &self.runners[1 - winner]);
        let changes = elo::changes(&[Side::player(winner.rating, 1), Side::player(loser.rating, 2)], elo::K);
        let result = json!({ "winner": winner.id, "loser": loser.id });
        let mut commit = Commit::new();
        commit.add(&winner.id, "gold", REWARD).reason("won a sprint");
        commit.submit("wins", &winner.id, 1);
        commit.submit("rating", &winner.id, changes[0]);
        commit.submit("rating", &loser.id, changes[1]);
        commit.webhook("studio", "sprint.won", &result);
        // In one call, the commit and the end of the match share a transaction.
        ctx.commit(RESULT, "result", commit);
        ctx.finish_json(&result);
    }
}

#[cfg(test)]
mod tests;
