//! Defines the trait that match logic implements. `guest` calls it on a node, and `mock` in tests. Both keep the same order: `manifest` at
//! any time, `start` or `load` once, then everything else, one call at a time.

use crate::context::Context;
use crate::manifest::Manifest;
use crate::payload::Payload;
use crate::types::{Entry, Failure, LeaveReason, Player, Refusal, Saved, Seat, Setup, Signal};

/// The rules of one match. The node calls one method at a time. What a method does through its [`Context`] takes effect
/// when it returns: all of it, or none after a panic or an exceeded budget.
///
/// Only [`manifest`](Match::manifest) and [`start`](Match::start) are required. Match logic is deterministic: time and
/// randomness come from the context, so that a match can be replayed on another machine.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not the rules of a match",
    label = "`rookery_sdk::Match` is not implemented for this type",
    note = "write `impl rookery_sdk::Match for {Self} {{ .. }}` with at least `manifest` and `start`"
)]
pub trait Match: Sized + 'static {
    /// Describes the module. It must return the same value every time; the node reads it once, when the module is
    /// published.
    fn manifest() -> Manifest;

    /// Creates the match's state. Returning a [`Refusal`] rejects the creation.
    fn start(ctx: &mut Context, setup: &Setup) -> Result<Self, Refusal>;

    /// Called when a player has been given a seat. `data` comes from the client, or from the match that transferred the
    /// player. Returning a [`Refusal`] frees the seat and sends the reason to the player.
    fn join(&mut self, ctx: &mut Context, player: &Player, data: Payload) -> Result<(), Refusal> {
        let _ = (ctx, player, data);
        Ok(())
    }

    /// Called when a seat is freed. A disconnected player leaves only after the grace period. At the end of the match
    /// it is called only in a zone; other matches have [`Notice::Ending`](crate::Notice::Ending). In a zone a `leave`
    /// that panics is undone and called again later.
    fn leave(&mut self, ctx: &mut Context, seat: Seat, reason: LeaveReason) {
        let _ = (ctx, seat, reason);
    }

    /// Applies a client's input, which is untrusted: [`Context::input`] checks it against a schema, and [`Context::input_json`] by serde.
    fn message(&mut self, ctx: &mut Context, from: Seat, input: Payload) {
        let _ = (ctx, from, input);
    }

    /// Called [`tick_hz`](Manifest::tick_hz) times a second; `elapsed_ms` is the time since the last tick.
    fn tick(&mut self, ctx: &mut Context, elapsed_ms: u32) {
        let _ = (ctx, elapsed_ms);
    }

    /// Called when a timer of [`Context::set_timer`] fires.
    fn timer(&mut self, ctx: &mut Context, id: u32) {
        let _ = (ctx, id);
    }

    /// Called with mail from another match. `sender` is its id, and [`Context::sender_module`] has its module.
    fn receive(&mut self, ctx: &mut Context, sender: &str, data: Payload) {
        let _ = (ctx, sender, data);
    }

    /// Called with the result of a numbered request: no entry or one for a read, many for a scan, and the new version
    /// for a write. Without this method a failure is reported in the match's log.
    fn answer(&mut self, ctx: &mut Context, request: u32, outcome: Result<Vec<Entry>, Failure>) {
        if let Err(failure) = outcome {
            let line = format!("request {request} has failed with {failure:?}, and the match has no method `answer`");
            ctx.report("request_failed", "answer", crate::context::Level::Warn, &line);
        }
    }

    /// Called for other notifications, such as disconnects and reconnects. [`Signal::read`] decodes them.
    fn signal(&mut self, ctx: &mut Context, signal: Signal) {
        let _ = (ctx, signal);
    }

    /// Called when a seat has missed outputs that are no longer kept: send it the full view. The node resends synced state
    /// and published values itself.
    fn resync(&mut self, ctx: &mut Context, seat: Seat) {
        let _ = (ctx, seat);
    }

    /// Serializes the match's state for [`load`](Match::load), in a restore or an upgrade. For a state that serde can
    /// handle, [`serde_state!`](crate::serde_state) implements both methods. The default saves nothing.
    fn save(&self) -> Vec<u8> {
        Vec::new()
    }

    /// Restores the match from a saved state, instead of [`start`](Match::start). The default implementation refuses, so such a match keeps
    /// its old version in an upgrade.
    fn load(ctx: &mut Context, setup: &Setup, saved: Saved) -> Result<Self, Refusal> {
        let _ = (ctx, setup, saved);
        Err(Refusal::new(
            "these rules do not carry their state: see rookery_sdk::serde_state!",
        ))
    }
}
