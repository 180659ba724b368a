// The last call of a match and the cursor of a scan, on the mock host.

import type { Context, Match, Outcome, Signal } from "rookery";
import { assertEqual, assertThrows, MockHost, test } from "rookery/testing";

/** Reads a collection in pages of two, and stores what it has read when it ends. */
class Census implements Match {
  static manifest = { name: "census" };
  keys: string[] = [];

  start(ctx: Context): void {
    ctx.storage("people").scan(1, "b", 2);
  }

  answer(ctx: Context, _request: number, { entries, cursor }: Outcome): void {
    this.keys.push(...entries.map(({ key }) => key));
    if (cursor) ctx.storage("people").scan(1, "b", 2, cursor);
    else ctx.finish(this.keys);
  }

  signal(ctx: Context, signal: Signal): void {
    if (signal.topic === "match.ending") ctx.storage("ends").write(2, signal.reason, this.keys);
  }
}

test("a scan continues from its cursor, and `finish` is followed by the last call", () => {
  const stored = ["bo", "al", "bea", "cy", "ben", "bob"].map((key) => ({ key, data: 0, version: "1" }));
  const host = new MockHost(Census);
  host.answerScan(1, stored);
  assertEqual(host.game.keys, ["bea", "ben"]);
  host.answerScan(1, stored);
  assertEqual(host.result, ["bea", "ben", "bo", "bob"]);
  const requests = host.takeRequests().map(({ kind, cursor, key }) => [kind, cursor ?? key].join(" "));
  assertEqual(requests, ["scan ", "scan ben", "write finished"]);
});

test("a match that is ended from outside gets one last call", () => {
  const host = new MockHost(Census);
  host.end("empty");
  assertEqual(host.takeRequests().at(-1)?.key, "empty");
  assertThrows(() => host.end(), "the match is over");
});
