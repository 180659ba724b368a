// Joins during `start` and after the grace period, and labels, on the mock host.

import type { Context, Manifest, Match, Player, Setup } from "rookery";
import { assertEqual, assertThrows, MockHost, test } from "rookery/testing";

class Room implements Match {
  static manifest: Manifest = { name: "room" };
  joins: unknown[] = [];

  async start(_ctx: Context, { params }: Setup): Promise<void> {
    if (params) await new Promise<void>((resolve) => setTimeout(resolve, params as number));
  }

  join(ctx: Context, { team, previousSeat }: Player): void {
    this.joins.push([ctx.matchId, team, previousSeat]);
    ctx.setJoinable(false);
  }

  message(ctx: Context, _seat: number, label: unknown): void {
    ctx.setLabel(label as Record<string, string>);
  }
}

class Patient extends Room {
  static override manifest: Manifest = { name: "room", joinsAwait: "start", comeBack: true, emptyMs: Infinity };
}

test("a timer in `start` keeps players out only if the manifest says so, and not for ever", () => {
  assertEqual(new MockHost(Room, { params: 1_000 }).join("ana"), 1);
  const [host, stalled] = [new MockHost(Patient, { params: 1_000 }), new MockHost(Patient, { params: 60_000 })];
  assertThrows(() => host.join("ana"), "has not finished");
  for (const one of [host, stalled]) one.advance(30_000);
  host.join("ana");
  assertEqual([host.result, stalled.result], [undefined, { refused: "the match did not start in time" }]);
});

test("with `comeBack` a player whose grace period ran out enters a closed match, in their team", () => {
  const [host, strict] = [new MockHost(Patient), new MockHost(Room)];
  for (const one of [host, strict]) one.leave(one.join("ana", { team: 1 }), "timed-out");
  assertThrows(() => strict.join("ana"), "closed");
  host.leave(host.join("ana"));
  assertEqual(host.game.joins, [
    ["mock", 1, undefined],
    ["mock", 1, 1],
  ]);
  assertThrows(() => host.join("ana"), "closed");
});

test("a label's values become texts, and its limits throw", () => {
  const host = new MockHost(Room);
  const seat = host.join("ana");
  host.message(seat, { open: false, round: 2, name: "é".repeat(128) });
  assertEqual(host.node.label, { open: "false", round: "2", name: "é".repeat(128) });
  assertThrows(() => host.message(seat, { name: "é".repeat(129) }), "`name` of a label has at most 256 bytes");
  assertThrows(() => host.message(seat, { name: null }), "not null");
  assertThrows(() => host.message(seat, { ...Array(17).fill("") }), "at most 16 keys");
});
