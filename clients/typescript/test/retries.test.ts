// Tests the retries of account calls to a busy node.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Rookery } from "../src/index.js";
import { Browser, watch } from "./window.js";

type Call = (game: Rookery, signal?: AbortSignal) => Promise<unknown>;
/** The node's reaction to one call: a refusal, or the time that it takes to answer. */
type Step = { code: string; details?: object; retry?: boolean } | number;

const WITH_PASSWORD: Record<string, Call> = {
  register: (game, signal) => game.register("Ana", "secret", signal),
  login: (game, signal) => game.login("Ana", "secret", signal),
  claim: (game, signal) => game.claim("Ana", "secret", signal),
};
const CALLS: Record<string, Call> = {
  ...WITH_PASSWORD,
  guest: (game, signal) => game.guest("Ana", { device: "second", ...(signal && { signal }) }),
  credentials: (game, signal) => game.accountCall("credentials", {}, signal),
};
const isDown = ({ code }: { code: string }) => /unavailable|draining|not_ready/.test(code);
const busy = (retry_ms: number, code = "rate_limited") => ({ code, details: { retry_ms } });

/** Returns a guest client whose next calls get the reactions in `steps`, and the times of those calls. */
async function guestBefore(steps: Step[]): Promise<{ game: Rookery; clock: Browser["clock"]; asked: number[] }> {
  const browser = new Browser();
  const { clock, cluster } = browser;
  cluster.nodes = ["http://two.test"];
  const asked: number[] = [];
  const left: Step[] = [];
  const fetch = async (url: string, request: Parameters<typeof cluster.fetch>[1] & { signal: AbortSignal }) => {
    asked.push(clock.now);
    const step = left.shift() ?? 0;
    if (typeof step === "object") return { ok: false, status: isDown(step) ? 503 : 429, json: async () => step };
    await new Promise<void>((resolve, reject) => {
      clock.setTimeout(resolve, step);
      request.signal.addEventListener("abort", reject);
    });
    return cluster.fetch(url, request);
  };
  const game = browser.client({ fetch: fetch as unknown as typeof globalThis.fetch });
  await browser.done(game.guest("Ana", { device: "first" }));
  asked.length = 0;
  left.push(...steps);
  return { game, clock, asked };
}

test("a refused call is repeated after the time that the node names", async () => {
  for (const [name, call] of Object.entries<Call>({ ...CALLS, logout: (game) => game.logout() })) {
    const { game, clock, asked } = await guestBefore([busy(2000)]);
    const outcome = watch(call(game));
    await clock.pass(1999);
    assert.deepEqual([outcome.is, asked.length], ["pending", 1], name);
    await clock.pass(2000);
    assert.deepEqual([outcome.is, asked.length], ["done", 2], name);
  }
});

test("retries are spread out, and end after a minute", async () => {
  const { game, clock, asked } = await guestBefore(Array(100).fill(busy(1000)));
  const outcome = watch(game.login("Ana", "secret"));
  await clock.pass(57_000);
  assert.equal(outcome.is, "pending");
  await clock.pass(3100);
  assert.equal(outcome.is, "rate_limited");
  assert.ok(new Set(asked.map((at, index) => Math.round(at - (asked[index - 1] ?? 0)))).size > 8);
});

test("a long or final refusal is shown at once", async () => {
  for (const refusal of [busy(60_000), { ...busy(100), retry: false }, { code: "rate_limited" }, { code: "unauthenticated" }]) {
    const { game, clock } = await guestBefore([refusal]);
    const outcome = watch(game.login("Ana", "secret"));
    await clock.pass(1);
    assert.equal(outcome.is, refusal.code);
  }
});

test("a wait ends with an abort, with close and with a later sign-in", async () => {
  for (const [name, call] of Object.entries(CALLS)) {
    for (const end of ["abort", "close", "resume"] as const) {
      const { game, clock, asked } = await guestBefore([busy(2000)]);
      const stop = new AbortController();
      const outcome = watch(call(game, stop.signal));
      await clock.pass(500);
      const ended = watch(Promise.resolve<unknown>(end === "abort" ? stop.abort() : game[end]()));
      await clock.pass(51);
      assert.deepEqual([outcome.is, ended.is], [end === "abort" ? "AbortError" : "aborted", "done"], `${name}, ${end}`);
      await clock.pass(5000);
      assert.equal(asked.length, 1, `${name}, ${end}`);
    }
  }
});

test("a password may wait in the node's queue", async () => {
  for (const [name, call] of Object.entries(WITH_PASSWORD)) {
    const { game, clock, asked } = await guestBefore([25_000]);
    const outcome = watch(call(game));
    await clock.pass(26_000);
    assert.deepEqual([outcome.is, asked.length], ["done", 1], name);
  }
});

test("a registration without an answer is not repeated for an earlier refusal", async () => {
  const { game, clock, asked } = await guestBefore([busy(100, "unavailable"), 100_000]);
  const outcome = watch(game.register("Ana", "secret"));
  await clock.pass(60_000);
  assert.deepEqual([outcome.is, asked.length], ["network", 2]);
});

test("a reset goes to the next node only if its code is unused", async () => {
  for (const refusal of [{ code: "unavailable" }, { code: "draining" }, { code: "not_ready" }, busy(100, "unavailable")]) {
    const { game, clock, asked } = await guestBefore([refusal]);
    watch(game.accountCall("reset", { code: "a code", password: "secret" }));
    await clock.pass(50);
    assert.equal(asked.length, refusal.code === "unavailable" && !("details" in refusal) ? 1 : 2, JSON.stringify(refusal));
  }
});
