// Tests on real nodes that a player can set a match aside, find it asleep later, and take the seat again.

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import type { OwnMatch } from "../src/index.js";
import { eventually, lobby, REAL } from "./lobby.js";

describe("matches that sleep", REAL, () => {
  const { page } = lobby([{ name: "letters", durability: "stored", sleepAfterMs: 200, graceMs: 86_400_000 * 3 }], () => ({}));

  test("after a detach the match sleeps in `mine`, and a join returns the same seat", async () => {
    const ana = await page("ana");
    const first = await ana.join(await ana.create("letters"));
    await Promise.all([first.send({ close: true }), first.detach()]);
    assert.ok(first.isOver);
    const asleep: OwnMatch = { match: first.id, module: "letters", label: { phase: "playing" }, status: "sleeping" };
    await eventually("the match sleeps", async () => (await ana.mine()).matches[0]?.status === "sleeping");
    assert.deepEqual((await ana.mine({ module: "letters", limit: 5 })).matches, [asleep]);
    const again = await ana.join(first.id);
    assert.deepEqual([again.seat, again.rejoined, again.wantsSeat], [first.seat, true, true]);
    await again.send({});
    await again.leave();
    await eventually("the seat is given up", async () => !(await ana.mine()).matches.length);
  });

  test("a detach without a connection keeps the seat", async () => {
    const ben = await page("ben");
    const first = await ben.join(await ben.create("letters"));
    ben.setOnline(false);
    const detached = first.detach();
    ben.setOnline(true);
    await detached;
    await eventually("the match sleeps", async () => (await ben.mine()).matches[0]?.status === "sleeping");
    const again = await ben.join(first.id);
    assert.deepEqual([again.seat, again.rejoined], [first.seat, true]);
  });
});
