// Tests `ctx.after` and `ctx.every` on the mock host. `node/runtime/src/matches/machine/scripts/carry.rs` tests lateness, undo and replay.

import { type Context, t } from "rookery";
import { assert, assertEqual, assertThrows, MockHost, test } from "rookery/testing";

class Base {
  static manifest = { name: "game" };
  ctx!: Context;
  bots = [{ turns: 0 }];
  times: number[] = [];
  id = 0;

  start(ctx: Context): void {
    this.ctx = ctx;
  }
}

class Game extends Base {
  turn(_ctx: Context, bot: { turns: number }, by = 1): void {
    bot.turns += by;
  }

  note(ctx: Context): void {
    this.times.push(ctx.nowMs);
  }

  flaky(ctx: Context): void {
    if (this.times.push(ctx.nowMs) === 2) throw new Error("the second fails");
  }
}

class Synced extends Game {
  static schema = t.struct({ count: t.int() });
  state = { count: 0 };
}

test("a timer outlasts upgrades and restores, with the objects of the fields as its arguments", () => {
  for (const logic of [Game, Synced]) {
    const host = new MockHost(logic);
    host.game.ctx.after(800, "turn", host.game.bots[0], 10);
    host.game.id = host.game.ctx.every(300, "turn", host.game.bots[0]);
    const cleared = host.game.ctx.after(700, "note");
    host.advance(500);
    host.upgrade();
    host.restore();
    clearTimeout(cleared);
    host.advance(299);
    assertEqual(host.game.bots, [{ turns: 2 }]);
    host.advance(201);
    assertEqual(host.game.bots, [{ turns: 13 }]);
    assert(host.game.ctx.after(1, "note") !== host.game.id);
    clearInterval(host.game.id);
    host.advance(1_000);
    assertEqual([host.game.bots, host.game.times, host.node.lines], [[{ turns: 13 }], [1_001], []]);
    assertEqual(Object.keys(host.game), Object.keys(new logic()));
  }
});

test("a period that is no whole number does not drift", () => {
  const host = new MockHost(Game);
  host.advance(7);
  host.game.ctx.every(1_000 / 60, "note");
  host.advance(4_321);
  host.upgrade();
  host.advance(5_679);
  const { times } = host.game;
  assertEqual([times.length, times.slice(0, 3), times.at(-1)], [600, [24, 41, 57], 10_007]);
});

test("every goes on after a call that has failed", () => {
  const host = new MockHost(Game);
  host.game.ctx.every(100, "flaky");
  assertThrows(() => host.advance(200), "the second fails");
  host.advance(200);
  assertEqual(host.game.times, [100, 200, 300, 400]);
});

test("a version that cannot serve a pending timer is refused, unless its load clears it", () => {
  class Clearing extends Base {
    load(): void {
      clearTimeout(this.id);
    }
  }
  class Saving extends Game {
    save(): void {}
    load(): void {}
  }
  const host = new MockHost(Game);
  host.game.id = host.game.ctx.every(100, "note");
  assertThrows(() => host.upgrade(Base), "a timer waits for the method `note`, which this version lacks");
  assertThrows(() => host.upgrade(Saving), "`note`, and this version has a `save` of its own");
  host.advance(100);
  host.upgrade(Clearing);
  host.advance(100);
  assertEqual(host.game.times, [100]);
});

test("a timer that could not work throws when it is set, and an argument that cannot be saved is named", () => {
  const host = new MockHost(Game);
  const { ctx } = host.game;
  assertThrows(() => ctx.after(1, "tunr"), "the match has no method `tunr`");
  assertThrows(() => ctx.after(1, "bots"), "the match has no method `bots`");
  assertThrows(() => ctx.after((() => {}) as never, 1 as never), 'ctx.after(800, "botTurn", bot)');
  assertThrows(() => ctx.after(Number.NaN, "note"), "takes milliseconds");
  assertThrows(() => ctx.every(0, "note"), "a period from 1 ms");
  ctx.after(1, "turn", 1, { done() {} });
  assertThrows(() => host.upgrade(), "cannot save the timer for turn: its arguments[1].done, which holds a function");
  class Saving extends Game {
    save(): void {}
    load(): void {}
  }
  assertThrows(() => new MockHost(Saving).game.ctx.every(1, "note"), "has a `save` of its own. Use ctx.setTimer");
});
