// Type tests for the calls of `ctx.after` and `ctx.every` that the compiler accepts. This file is never run.

import type { Context, Manifest, Match, MatchClass, Player, Seat, TypesOf } from "rookery";

interface Types {
  input: { card: number };
  match: Checked;
}

export class Checked implements Match<Types> {
  static manifest: Manifest = { name: "checked" };
  turn = 0;

  join(ctx: Context<Types>, player: Player) {
    this.turn = ctx.after(800, "botTurn", player);
    ctx.after(800, "botTurn", player, 2);
    clearInterval(ctx.every(1_000, "count"));
    ctx.every(1_000, "remind", player.seat);
    // @ts-expect-error: no such method.
    ctx.after(800, "botTrun", player);
    // @ts-expect-error: a field.
    ctx.after(800, "turn");
    // @ts-expect-error: an argument of another type.
    ctx.after(800, "botTurn", player.seat);
    // @ts-expect-error: an argument is missing.
    ctx.every(800, "botTurn");
    // @ts-expect-error: an argument too many.
    ctx.every(800, "count", 1);
    // @ts-expect-error: the method would get the context in place of its seat.
    ctx.after(800, "withoutContext");
    untyped(ctx);
  }

  botTurn(ctx: Context<Types>, player: Player, tries = 1) {
    ctx.after(800, "botTurn", player, tries + 1);
  }

  count() {
    this.turn += 1;
  }

  remind = (ctx: Context, seat: Seat) => ctx.send(seat, "hurry");

  withoutContext(seat: Seat): Seat {
    return seat;
  }
}

function untyped(ctx: Context): void {
  ctx.after(800, "anything", 1, "two");
  // @ts-expect-error: a function cannot be saved.
  ctx.after(800, () => {});
}

export const logic: MatchClass<Checked> = Checked;
export const input: TypesOf<Checked>["input"] = { card: 1 };
