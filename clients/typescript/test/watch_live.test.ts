// Tests watching a running match: the bundles against the mock server of cinema.ts, and the pure parts on their own.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Encoding } from "../src/index.js";
import { readCues } from "../src/watch/cues.js";
import { Playout } from "../src/watch/playout.js";
import { Cinema, cue, LINK } from "./cinema.js";
import { Clock } from "./cluster.js";
import { type Race, Stage } from "./stage.js";
import { watch } from "./window.js";

async function watching(encoding?: Encoding, state?: "late") {
  const cinema = await new Cinema().enter(encoding, state);
  const match = await cinema.done(cinema.game.watch("code", { password: "secret" }));
  const events: string[] = [];
  match.on("waiting", (why) => events.push(`waiting ${why}`));
  match.on("over", (why) => events.push(why));
  return { cinema, match, events, synced: await cinema.done(cinema.module.sync<Race>(match)) };
}

test("a clip that is cut short is refused", () => {
  const bytes = cue(2 ** 40, { type: "match.lost" });
  assert.equal(readCues(bytes)[0]?.at, 2 ** 40);
  for (let length = 1; length < bytes.length; length++) assert.throws(() => readCues(bytes.subarray(0, length)), /cut short/);
});

test("without timers the playout keeps little, and loses and reorders nothing, through stalls and clocks that go back", () => {
  for (let seed = 1; seed <= 50; seed++) {
    const { chance } = new Clock(seed);
    const playout = new Playout();
    let [now, at, made, shown] = [0, 100_000, 0, 0];
    for (let clip = 0; clip < 300; clip++) {
      now = Math.max(now, 100 * clip + (chance() < 0.02 ? 3000 : 30) * chance());
      if (chance() < 0.01) at -= 5000;
      const cues = [20, 40, 60, 80, 100].map((ms) => ({ at: at + ms, frame: { type: String(made++) } }));
      at += 100;
      playout.add(now, cues, 100);
      for (const { frame } of playout.take(now)) assert.deepEqual(frame, { type: String(shown++) });
      assert.ok(made - shown <= 24, `seed ${seed}: ${made - shown} cues wait`);
    }
  }
});

for (const encoding of ["json", "msgpack"] as const) {
  test(`five clips a second are drawn as an even movement, in ${encoding}`, async () => {
    const { cinema, match, synced } = await watching(encoding);
    assert.deepEqual([match.id, match.seat, match.watchers, match.delayMs, match.players.size], [LINK, 0, 7, 3000, 2]);
    assert.equal(match.viewable.map(({ seat }) => seat).join(), "2");
    assert.deepEqual([await cinema.done(cinema.game.linkTo(cinema.match)), await cinema.game.linkTo(match)], [LINK, LINK]);
    synced.at();
    await cinema.clock.pass(1000);
    const x = () => synced.at().cars.get(1)?.x as number;
    for (let frame = 0; frame < 200; frame++) {
      const before = x();
      await cinema.clock.pass(10);
      assert.ok(Math.abs(x() - before - 1) < 0.11, `it moved by ${x() - before}`);
    }
    assert.ok(cinema.time - 10 * x() < 450);
  });
}

test("the only watcher hears the size of the audience, and then each change once", async () => {
  const cinema = await new Cinema().enter();
  cinema.watchers = 1;
  const counts: number[] = [];
  await cinema.done(cinema.game.watch("code").then((match) => match.on("watchers", (count) => counts.push(count))));
  for (const watchers of [1, 2, 2, 1]) {
    cinema.watchers = watchers;
    await cinema.clock.pass(500);
  }
  assert.deepEqual(counts, [1, 2, 1]);
});

test("a watcher predicts and sends nothing", async () => {
  const { cinema, match, synced } = await watching();
  await cinema.done(match.view(1));
  for (const me of [synced.predict("cars", match.seat, () => {}), synced.predictRows(["cars"], () => {})]) {
    me.advance(cinema.clock.now, () => assert.fail("the controls are read"));
  }
  assert.equal(synced.at().cars.size, 1);
  await assert.rejects(match.send(1), { code: "forbidden", message: /takes no inputs/ });
  for (const turn of [1, 2]) match.latest("turn", turn);
  await cinema.clock.pass(100);
  assert.deepEqual([cinema.arrived, cinema.errors], [[], ["forbidden"]]);
});

test("a view changes at once, and stays after a refusal", async () => {
  const { cinema, match, synced } = await watching();
  synced.at();
  await cinema.done(match.view(2));
  assert.deepEqual([match.seat, synced.at().round, match.state.size], [2, 2, 1]);
  cinema.refusals = ["forbidden"];
  await assert.rejects(cinema.done(match.view(1)), { code: "forbidden" });
  await assert.rejects(match.view(Number.NaN), TypeError);
  assert.deepEqual([match.seat, match.isOver], [2, false]);
});

test("a watcher comes back to the same view and rows through temporary refusals", async () => {
  const { cinema, match, synced, events } = await watching();
  await cinema.done(match.view(2));
  synced.on("cars", { remove: () => events.push("removed") });
  cinema.refusals = ["unavailable", "draining", "rate_limited"];
  cinema.cut();
  await cinema.clock.pass(5000);
  const { match: name, seat, password } = cinema.asked.at(-1) ?? assert.fail();
  assert.deepEqual([name, seat, password, cinema.asked.length], [LINK, 2, "secret", 6]);
  assert.deepEqual(events, ["waiting unavailable", "waiting null"]);
  assert.ok(cinema.time - synced.time < 400);
});

const refuse = (code: string) => (cinema: Cinema) => {
  cinema.refusals = [code];
  cinema.cut();
};
for (const [why, cause] of Object.entries<(cinema: Cinema) => void>({
  refused: refuse("match.refused"),
  lost: refuse("match.not_found"),
  ended: (cinema) => cinema.pushClip([cue(cinema.time, { type: "match.ended", result: 1 })]),
  failed: (cinema) => cinema.pushClip([Buffer.of(1, 9)]),
  replaced: (cinema) => cinema.push({ type: "watch.left", link: LINK }),
  left: (cinema) => cinema.game.close(),
})) {
  test(`watching ends visibly as ${why}`, async () => {
    const { cinema, match, events } = await watching();
    cause(cinema);
    await cinema.clock.pass(3000);
    assert.deepEqual([events, match.isOver, cinema.uncaught], [[why], true, []]);
    await assert.rejects(match.view(2), { code: "match.closed" });
  });
}

test("an aborted watch leaves the audience, but not that of a later watch", async () => {
  for (let ms = 0; ms < 60; ms += 4) {
    const cinema = await new Cinema(ms).enter();
    const abort = new AbortController();
    const first = watch(cinema.game.watch(LINK, { signal: abort.signal }));
    await cinema.clock.pass(ms);
    abort.abort();
    const second = ms % 8 ? await cinema.done(cinema.game.watch(LINK)) : undefined;
    await cinema.clock.pass(500);
    assert.deepEqual([first.is, !!cinema.live, !!second?.isOver], ["AbortError", !!second, false]);
    await second?.leave();
    await cinema.clock.pass(100);
    assert.equal(cinema.live, undefined);
  }
});

test("during the delay the watcher has the match, and sync waits", async () => {
  const cinema = await new Cinema().enter();
  const asked = cinema.game.watch(LINK, { password: "early" });
  await cinema.clock.pass(100);
  cinema.pushClip([cue(0, { type: "match.waiting", why: "delay" })]);
  const waits: unknown[] = [];
  const synced = watch(
    asked.then((match) => {
      match.on("waiting", (why) => waits.push(why));
      return cinema.module.sync<Race>(match);
    }),
  );
  await cinema.clock.pass(2000);
  assert.deepEqual([waits, synced.is], [["delay"], "pending"]);
  cinema.endDelay();
  await cinema.clock.pass(1000);
  assert.deepEqual([waits, synced.value?.state.cars.size], [["delay", null], 1]);
});

test("/state may be loaded after the view has begun", async () => {
  assert.equal((await watching("json", "late")).synced.state.cars.size, 1);
});

test("a missing import is named", async () => {
  const stage = new Stage();
  await stage.join();
  assert.throws(() => stage.game.watch(LINK), /import "@rookery\/client\/watch"/);
});
