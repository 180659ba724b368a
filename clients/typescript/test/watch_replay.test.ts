// Tests replays, both from a node and inside the timeline's iframe, with the bundles against the mock server of cinema.ts.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Message } from "../src/frames.js";
import type { Read } from "../src/watch/playhead.js";
import { Cinema, PLAYERS, TICK_MS } from "./cinema.js";
import type { Race } from "./stage.js";
import { load, loadWatch, PLACE, watch } from "./window.js";

async function replaying(cinema = new Cinema()) {
  await cinema.enter();
  const replay = await cinema.done(cinema.game.replay(cinema.match, { paused: true }));
  const synced = await cinema.done(cinema.module.sync<Race>(replay));
  /** The match time at which the car is drawn. */
  const drawn = () => 10 * (synced.at().cars.get(1)?.x as number);
  return { cinema, clock: cinema.clock, replay, synced, drawn };
}

test("the picture follows the replay's clock at any speed, and stands still in a pause", async () => {
  const { clock, replay, drawn } = await replaying();
  for (const speed of [1, 0.1, 16, 2]) {
    replay.speed = speed;
    replay.play();
    await clock.pass(300);
    drawn();
    await clock.pass(300 / speed);
    for (let frame = 0; frame < 50; frame++) {
      const before = drawn();
      await clock.pass(7);
      assert.ok(Math.abs(drawn() - before - 7 * speed) < 0.01, `${drawn() - before} ms at ${speed}`);
    }
    const still = [drawn()];
    replay.pause();
    still.push(replay.time);
    await clock.pass(2000);
    assert.deepEqual([drawn(), replay.time], still);
  }
  for (const speed of [0, -1, 17, Number.NaN]) assert.throws(() => Object.assign(replay, { speed }), RangeError);
  await assert.rejects(replay.seek(Number.NaN), TypeError);
});

test("after any controls, cuts and temporary refusals, the state is that of the replay's time and seat", async () => {
  for (let seed = 1; seed <= 25; seed++) {
    const { cinema, clock, replay, synced, drawn } = await replaying(new Cinema(seed));
    const calls: { is: string }[] = [];
    let seat = 1;
    const acts = [
      () => calls.push(watch(replay.seek(24_000 * clock.chance() - 2000))),
      () => calls.push(watch(replay.view(++seat))),
      () => Object.assign(replay, { speed: clock.pick([0.25, 1, 8]) }),
      () => (clock.chance() < 0.5 ? cinema.cut() : cinema.refusals.splice(0, 1, "unavailable")),
      replay.play,
      replay.pause,
    ];
    for (let act = 0; act < 40; act++) {
      clock.pick(acts)?.();
      await clock.pass(600 * clock.chance() ** 3);
      if (replay.isLoading) continue;
      const wanted = [seat, seat, replay.time - (replay.time % TICK_MS)];
      assert.deepEqual([replay.seat, synced.at().round, 10 * (synced.state.cars.get(1)?.x as number)], wanted, `seed ${seed}`);
      assert.ok(drawn() <= replay.time + 1 && drawn() > replay.time - 260, `seed ${seed}: ${drawn()} at ${replay.time}`);
    }
    replay.pause();
    await clock.pass(20_000);
    assert.deepEqual([...calls.filter(({ is }) => is !== "done"), ...cinema.errors, ...cinema.uncaught], [], `seed ${seed}`);
  }
});

test("of rapid seeks only the first and the newest are asked for", async () => {
  const { cinema, clock, replay, drawn } = await replaying();
  drawn();
  cinema.asked.length = 0;
  const seeks = [];
  for (const at of [1000, 2000, 3000, 4000]) {
    seeks.push(replay.seek(at).then(drawn));
    await clock.pass(1);
  }
  assert.deepEqual(await cinema.done(Promise.all(seeks)), [4000, 4000, 4000, 4000]);
  assert.equal(cinema.asked.map(({ from, until }) => `${from}-${until}`).join(), "1000-1500,4000-4500");
  assert.deepEqual(replay.state.entries(), [["since 4000", true]]);
});

test("a replay tells each message once through a reconnect, outlives its end, and leaves the player's match alone", async () => {
  const { cinema, clock, replay, drawn } = await replaying();
  const own = await cinema.done(cinema.module.sync<Race>(cinema.match));
  const heard: unknown[] = [];
  replay.on("data", (data) => heard.push(data));
  replay.on("ended", (_, result) => heard.push(result));
  await cinema.done(replay.seek(15_500));
  cinema.cut();
  replay.play();
  await clock.pass(8000);
  assert.deepEqual([heard, replay.isPlaying, replay.isOver, drawn()], [[16, 17, 18, 19, 20, "won"], false, false, 20_000]);
  replay.play();
  await clock.pass(1500);
  assert.equal(heard.at(-1), 1);
  await replay.leave();
  cinema.asked.length = 0;
  await cinema.done(cinema.match.send("go"));
  await clock.pass(8000);
  assert.deepEqual([cinema.asked, cinema.applied, own.state.cars.get(1)?.name], [[], ["go"], "Ana"]);
});

test("the end and the marks of a running match grow, and playing waits for them", async () => {
  const { cinema, clock, replay, drawn } = await replaying(Object.assign(new Cinema(), { running: true }));
  Object.assign(cinema, { end: 21_000, marks: [...cinema.marks, { at: 20_500, text: "again" }] });
  await clock.pass(31_000);
  assert.deepEqual([replay.end, replay.marks.length], [21_000, 2]);
  await cinema.done(replay.seek(Number.POSITIVE_INFINITY));
  replay.play();
  await clock.pass(3000);
  assert.deepEqual([replay.time, replay.isPlaying, replay.isLoading], [21_000, true, true]);
  assert.ok(cinema.asked.length < 10);
  drawn();
  cinema.end = 21_500;
  await clock.pass(3000);
  assert.equal(drawn(), 21_500, "the newest frame is drawn");
  Object.assign(cinema, { end: 22_000, running: false });
  await clock.pass(3000);
  assert.deepEqual([replay.time, replay.isPlaying, replay.isRunning], [22_000, false, false]);
});

test("a refused seek rejects and changes nothing, and a refused read pauses with an error", async () => {
  const { cinema, clock, replay } = await replaying();
  cinema.refusals = ["forbidden", ...Array(7).fill("unavailable")];
  await assert.rejects(cinema.done(replay.view(2)), { code: "forbidden" });
  replay.play();
  await clock.pass(17_000);
  assert.deepEqual([replay.seat, replay.isPlaying, cinema.errors], [1, false, ["unavailable"]]);
  replay.play();
  await clock.pass(1000);
  assert.ok(replay.time > 1000);
});

test("a replay plays up to a part that cannot be read", async () => {
  const { cinema, clock, replay } = await replaying();
  const errors: unknown[] = [];
  replay.on("error", ({ code }) => errors.push(code, replay.time));
  cinema.refusals = ["", "module.not_found"];
  replay.play();
  await clock.pass(5000);
  assert.deepEqual([errors, replay.isPlaying], [["module.not_found", 3500], false]);
});

test("opening waits for the time that a refusal names, and handlers hear the first events", async () => {
  const cinema = await new Cinema().enter();
  cinema.refusals = ["rate_limited", "rate_limited"];
  const heard: unknown[] = [];
  void cinema.game.replay("id", { at: cinema.end, paused: true }).then((replay) => {
    replay.on("ended", (why) => heard.push(why));
    replay.on("progress", (time) => heard.push(time));
  });
  await cinema.clock.pass(3000);
  assert.deepEqual(heard, ["ended", cinema.end]);
  cinema.refusals = Array(100).fill("rate_limited");
  const abort = new AbortController();
  const calls = [watch(cinema.game.replay("id", { signal: abort.signal })), watch(cinema.game.watch("id"))];
  await cinema.clock.pass(200);
  abort.abort();
  await cinema.clock.pass(1);
  assert.equal(calls.map(({ is }) => is).join(), "AbortError,pending");
  await cinema.clock.pass(21_000);
  assert.equal(calls[1]?.is, "rate_limited");
});

/** Sets up a page inside the timeline's iframe. `used` records its uses of what it must not touch. */
function framed(origin = "null") {
  const cinema = new Cinema();
  const [told, used, listeners] = [[] as Message[], [] as string[], new Set<(event: object) => void>()];
  const post = (data: Message, source: object = parent) =>
    cinema.clock.setTimeout(() => {
      for (const listener of [...listeners]) listener({ source, data: { rookery: "timeline", ...data } });
    }, 1);
  const parent = {
    postMessage(message: Message): void {
      told.push(message);
      if (message.type === "ready") post({ type: "open", start: 0, end: cinema.end, players: PLAYERS, seat: 2, at: 3000 });
      if (message.type !== "read") return;
      const answer = message.seat > 2 ? { error: { code: "forbidden", message: "no" } } : { clip: cinema.clip(message as Message & Read) };
      post({ type: "clip", id: message.id as number, ...answer });
    },
  };
  Object.assign(cinema.globals, {
    parent,
    origin,
    location: { search: "?a=1&rookery-timeline" },
    addEventListener: (_: string, listener: () => void) => listeners.add(listener),
    removeEventListener: (_: string, listener: () => void) => listeners.delete(listener),
    fetch: () => used.push("fetch"),
    localStorage: new Proxy({}, { get: () => used.push("storage") }),
  });
  return { cinema, told, used, post, game: new (load(cinema.globals).Rookery)(PLACE, { keep: "browser" }) };
}

for (const way of ["quick", "join", "queue", "enter"] as const) {
  test(`in the timeline's frame, ${way} gets the recording, which only the parent controls`, async () => {
    const { cinema, told, used, post, game } = framed();
    const { sync } = cinema.module;
    loadWatch(cinema.globals);
    await game.guest();
    const match = await cinema.done(game[way as "quick"]("race"));
    const synced = await cinema.done(sync<Race>(match));
    await match.send("dropped");
    await assert.rejects(game.matches(), /talks to no node/);
    post({ type: "control", at: 100 }, {});
    await cinema.clock.pass(500);
    assert.deepEqual([game.link, match.seat, synced.time], ["online", 2, 3000]);
    post({ type: "control", seat: 9 });
    await cinema.clock.pass(100);
    assert.deepEqual(told.at(-1), { rookery: "timeline", type: "failed", message: "no" });
    post({ type: "control", isPlaying: true, speed: 8 });
    await cinema.clock.pass(300);
    post({ type: "control", isPlaying: false });
    await cinema.clock.pass(100);
    assert.equal(synced.at() && synced.shownTime, told.at(-1)?.at, "a pause shows the time that it tells");
    post({ type: "control", at: 16_000, seat: 1, speed: 4, isPlaying: true });
    await cinema.clock.pass(1200);
    assert.deepEqual(told.at(-1), { rookery: "timeline", type: "time", at: 20_000, isPlaying: false });
    await game.logout();
    assert.deepEqual([match.seat, used, cinema.opens], [1, [], []]);
  });
}

test("a page with a public origin takes no clips from its parent", async () => {
  const origins = { "https://play.test": "failed", "http://127.0.0.1.play.test": "failed", "http://127.0.0.1:81": "ready" };
  for (const [origin, word] of Object.entries(origins)) {
    const { cinema, told, game } = framed(origin);
    loadWatch(cinema.globals);
    await cinema.done(game.quick("race").catch(() => {}));
    assert.deepEqual([told[0]?.type, told.length > 1], [word, word === "ready"]);
  }
});

test("in the timeline's frame, a page without the import neither signs in nor joins, and says what to add", async () => {
  const { cinema, told, used, game } = framed();
  for (const call of [() => game.guest(), () => game.token(() => "own"), () => game.quick("race")]) await assert.rejects(call, TypeError);
  await cinema.clock.pass(1000);
  assert.match(`${told[0]?.type}: ${told[0]?.message}`, /^failed: .*import "@rookery\/client\/watch"/);
  assert.deepEqual([used, cinema.opens], [[], []]);
});
