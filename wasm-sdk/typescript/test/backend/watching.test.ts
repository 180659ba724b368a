// Audiences and recordings on the mock host.

import { type Context, type Gates, type Manifest, type Match, type Signal, t, type Viewing } from "rookery";
import { assertEqual, assertThrows, MockBackend, MockHost, test } from "rookery/testing";

const State = t.struct({ watchers: t.int() });

class Pitch implements Match {
  static manifest: Manifest = { name: "pitch", backend: true, watchDelayMs: 900_000 };
  static schema = State;
  state = State.create();
  heard: unknown[] = [];

  message(ctx: Context, _seat: number, input: unknown): void {
    this.state.watchers = ctx.watchers;
    if (typeof input === "number") ctx.keepRecording(input);
    else ctx.mark(input as string);
  }

  answer(_ctx: Context, request: number): void {
    this.heard.push(request);
  }

  signal(ctx: Context, { topic }: Signal): void {
    this.heard.push(topic);
    if (topic === "match.ending") ctx.keepRecording(Infinity);
  }
}

test("the number of watchers calls no method, costs no sync, and outlasts an upgrade", () => {
  const host = new MockHost(Pitch);
  const ana = host.join("ana");
  host.game.state.watchers = 99;
  host.setWatchers(7);
  assertEqual([host.view(ana).watchers, host.game.heard], [0, []]);
  host.upgrade();
  host.message(ana, "goal");
  assertEqual([host.view(ana).watchers, host.game.heard], [7, ["match.resumed"]]);
});

test("marks have the match time, and those beyond the bounds are trouble", () => {
  const host = new MockHost(Pitch);
  const ana = host.join("ana");
  host.advance(40);
  for (const text of ["goal", "goal", "", "a\nb", "é".repeat(101)]) host.message(ana, text);
  assertEqual(host.recording.marks, [{ at: 40, text: "goal" }]);
  for (let goal = 0; goal < 500; goal++) host.message(ana, `goal ${goal}`);
  assertEqual([host.recording.marks.length, host.trouble.find(({ kind }) => kind === "request_failed")?.count], [500, 4]);
  assertThrows(() => host.message(ana, {}), "a mark must be a string");
});

test("the last keepRecording counts, and no answer about the recording reaches the match", () => {
  const host = new MockHost(Pitch);
  const ana = host.join("ana");
  host.message(ana, 0.5);
  assertThrows(() => host.message(ana, 0), "days above 0");
  host.answer(0x6d61726b, [{ key: "", data: { error: "invalid" }, version: "" }]);
  host.answer(0x6d61726b, "busy");
  assertEqual([host.recording.keptDays, host.game.heard], [0.5, []]);
  assertEqual(host.trouble.find(({ kind }) => kind === "request_failed")?.count, 1);
  host.end();
  assertEqual(host.recording.keptDays, Infinity);
});

test("the gates answer with the views, and the delay has a bound", () => {
  const gates: Gates = {
    watch: (_ctx, asked) => !asked.private,
    replay: (ctx, { players }) => players.some(({ player }) => player === ctx.player.id) && { seats: "all" },
  };
  const backend = new MockBackend({ gates });
  const asked: Viewing = {
    match: "m",
    private: false,
    label: {},
    running: false,
    players: [{ seat: 1, player: "ana", name: "Ana", role: "player" }],
  };
  assertEqual([backend.gate("watch", asked, { player: "bo" }), backend.gate("replay", asked, { player: "ana" })], [true, { seats: "all" }]);
  assertThrows(() => backend.gate("replay", asked, { player: "bo" }), "false");
  class Late extends Pitch {
    static override manifest: Manifest = { name: "pitch", watchDelayMs: 900_001 };
  }
  assertThrows(() => new MockHost(Late), "0 to 900000");
});
