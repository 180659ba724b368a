// Tests a sleeping match on the mock host, and timers that are longer than the node can represent.

import type { Context, Signal } from "rookery";
import { assert, assertEqual, assertThrows, MockHost, test } from "rookery/testing";

const DAY_MS = 86_400_000;
const manifest = { name: "game", sleepAfterMs: 1000, tickHz: 10 } as const;

class Game {
  static manifest: object = manifest;
  ctx!: Context;
  calls: [string, number][] = [];
  beats = 0;
  ticks = 0;
  sleptMs = 0;

  start(ctx: Context): void {
    this.ctx = ctx;
  }

  note(ctx: Context, what: string): void {
    this.calls.push([what, ctx.nowMs / DAY_MS]);
  }

  timer(ctx: Context, id: number): void {
    this.note(ctx, `timer ${id}`);
  }

  beat(): void {
    this.beats++;
  }

  tick(): void {
    this.ticks++;
  }

  signal(_ctx: Context, signal: Signal): void {
    if (signal.topic === "match.resumed") this.sleptMs += signal.slept_ms ?? 0;
  }
}

test("a sleeping match gets its timers at their moments, also after 49 days", () => {
  const host = new MockHost(Game);
  const first = host.game;
  first.ctx.after(3 * DAY_MS, "note", "soon");
  first.ctx.after(365 * DAY_MS, "note", "late");
  first.ctx.setTimer(7, 100 * DAY_MS);
  first.ctx.setTimer(8, 101 * DAY_MS);
  first.ctx.cancelTimer(8);
  host.sleep(400 * DAY_MS);
  assert(host.game !== first);
  assertEqual(host.game.calls, [
    ["soon", 3],
    ["timer 7", 100],
    ["late", 365],
  ]);
  assertEqual(host.game.sleptMs, 400 * DAY_MS);
});

test("ticks and repeating timers pause, and are not made up", () => {
  const host = new MockHost(Game);
  host.game.ctx.every(500, "beat");
  host.advance(1200);
  host.sleep(DAY_MS);
  assertEqual([host.game.ticks, host.game.beats], [12, 2]);
  host.advance(1000);
  assertEqual([host.game.ticks, host.game.beats], [22, 4]);
});

test("a repeating timer keeps its period after a sleep", () => {
  const host = new MockHost(Game);
  host.game.ctx.every(8000, "note", "beat");
  host.advance(1000);
  host.sleep(5100);
  host.advance(24_000);
  assertEqual(
    host.game.calls.map(([, days]) => Math.round(days * DAY_MS)),
    [13_100, 21_100, 29_100],
  );
});

test("a match whose timer is a closure keeps its memory", () => {
  class Closed extends Game {
    start(ctx: Context): void {
      setTimeout(() => this.note(ctx, "closure"), 60 * DAY_MS);
    }
  }
  const host = new MockHost(Closed);
  host.sleep(61 * DAY_MS);
  assertEqual(host.game.calls, [["closure", 60]]);
});

test("what cannot last is refused", () => {
  class Awake extends Game {
    static manifest = { ...manifest, sleepAfterMs: 0 };
  }
  class Patient extends Game {
    static manifest = { ...Awake.manifest, graceMs: 2 * DAY_MS };
  }
  class Endless extends Game {
    static manifest = { ...manifest, graceMs: 367 * DAY_MS };
  }
  class Saving extends Game {
    start(ctx: Context): void {
      ctx.setTimer(1, 50 * DAY_MS);
    }
    save(): number {
      return 0;
    }
    load(): void {}
  }
  assertThrows(() => new MockHost(Awake).sleep(), "sleepAfterMs");
  for (const logic of [Patient, Endless]) assertThrows(() => new MockHost(logic), "up to a year with `sleepAfterMs`");
  assertThrows(() => new MockHost(Saving), "up to 49 days");
});
