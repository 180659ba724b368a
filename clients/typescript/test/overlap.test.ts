// Tests overlapping calls of the public API: the last call wins, each object works until its own `leave`, and every promise settles.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Channel, Match } from "../src/index.js";
import { Stage } from "./stage.js";
import { Browser, type Outcome, watch } from "./window.js";

const asked = (browser: Browser, type: string) => browser.cluster.heard.filter((message) => message.type === type);

test("join, abort, join ends with a seat", async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const browser = new Browser(seed);
    const game = await browser.guest();
    const stop = new AbortController();
    const first = watch(game.join("m", seed % 2 ? "same" : "other", { signal: stop.signal }));
    stop.abort();
    const match = await browser.done(game.join("m", "same"));
    assert.deepEqual([first.is, await browser.outcome(match.send(1)), asked(browser, "match.leave")], ["AbortError", "done", []]);
    assert.equal(asked(browser, "match.join").length, seed % 2 ? 1 : 2);
  }
});

test("two joins are two objects, and each works until its own leave", async () => {
  const browser = new Browser();
  const game = await browser.guest();
  const one = await browser.done(game.join("m"));
  const two = await browser.done(game.quick("m", "another ctx"));
  assert.deepEqual([one.rejoined, two.rejoined, two.state.get("name")], [false, true, "m"]);
  const heard: unknown[] = [];
  one.on("data", (data) => heard.push(["one", data]));
  two.on("data", (data) => heard.push(["two", data]));
  await browser.done(Promise.all([one.leave(), one.leave()]));
  assert.deepEqual([await browser.outcome(one.send(1)), await browser.outcome(two.send(2))], ["match.closed", "done"]);
  assert.deepEqual([heard, browser.cluster.seats.size], [[["two", 2]], 1]);
  await browser.done(two.leave());
  assert.equal(browser.cluster.seats.size, 0);
});

test("what comes during a leave is heard if the leave fails, and only then", async () => {
  for (const fails of [true, false]) {
    const [stage, heard] = [new Stage(), [] as unknown[]];
    const match = await stage.join();
    match.on("data", (data) => heard.push(data));
    if (fails) stage.left = { type: "error", code: "unavailable", message: "", details: {} };
    stage.push({ type: "match.data", seq: 1, at: 0, data: "meanwhile" });
    const leave = watch(match.leave());
    await stage.clock.pass(100);
    assert.deepEqual([leave.is, match.isOver, heard], fails ? ["unavailable", false, ["meanwhile"]] : ["done", true, []]);
  }
});

test("a leave and a join of the same match, in either order, end with a seat", async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const browser = new Browser(seed);
    const game = await browser.guest();
    const old = await browser.done(game.join("m"));
    if (seed % 2 === 0) void old.leave();
    const [next] = await browser.done(Promise.all([game.join("m"), old.leave()]));
    assert.deepEqual([await browser.outcome(next.send(1)), next.seat === old.seat], ["done", seed % 2 === 1]);
  }
});

test("two joins of a channel are two objects, and each hears until its own leave", async () => {
  const browser = new Browser();
  const game = await browser.guest();
  const [one, two] = await browser.done(Promise.all([game.channel("room:a"), game.channel("room:a")]));
  const heard: string[] = [];
  one.on("message", ({ text }) => heard.push(`one ${text}`));
  two.on("message", ({ text }) => heard.push(`two ${text}`));
  await browser.done(one.say("a"));
  await browser.done(two.leave());
  await browser.done(one.say("b"));
  assert.deepEqual(heard, ["one a", "two a", "one b"]);
});

test("login and at once logout ends signed out, with the tokens revoked", async () => {
  const browser = new Browser();
  const game = browser.client({ keep: "browser" });
  const login = watch(game.login("Zoe", "correct horse"));
  await browser.done(game.logout());
  assert.deepEqual([login.is, game.link, game.player, browser.localStorage.size], ["aborted", "offline", "", 0]);
  assert.deepEqual(browser.cluster.families[0]?.isRevoked, true);
  assert.throws(() => game.connect(), { code: "offline" });
});

test("guest twice makes one account, and once more keeps the seats", async () => {
  const browser = new Browser();
  const game = browser.client();
  await browser.done(Promise.all([game.guest(), game.guest()]));
  const match = await browser.done(game.join("m"));
  await browser.done(game.guest());
  assert.deepEqual([browser.cluster.guests, await browser.outcome(match.send(1))], [1, "done"]);
});

test("requests wait for a sign-in that is under way", async () => {
  const browser = new Browser();
  const game = browser.client();
  void game.guest();
  assert.equal(await browser.outcome(game.join("m")), "done");
});

test("close ends what waits: a queue with its ticket, a leave, and the matches", async () => {
  const browser = new Browser();
  const game = await browser.guest();
  const queue = watch(game.queue("duel"));
  const [kept, left] = await browser.done(Promise.all([game.join("a"), game.join("b")]));
  const leave = watch(left.leave());
  game.close();
  await browser.clock.pass(1000);
  assert.deepEqual([queue.is, leave.is, kept.isOver, browser.cluster.tickets.size], ["offline", "done", true, 0]);
});

test("calls of queue that ask for the same share the ticket, and another one replaces it", async () => {
  const browser = new Browser();
  const game = await browser.guest();
  const stop = new AbortController();
  const first = watch(game.queue("duel", { skill: 1 }));
  await browser.clock.pass(1000);
  const later = [watch(game.queue("duel", { skill: 2 }, { signal: stop.signal })), watch(game.queue("duel", { skill: 2 }))];
  await browser.clock.pass(1000);
  stop.abort();
  await browser.clock.pass(1000);
  assert.deepEqual([...browser.cluster.tickets.values()][0]?.properties, { skill: 2 });
  browser.cluster.formMatches();
  await browser.clock.pass(1000);
  assert.deepEqual([first.is, ...later.map(({ is }) => is)], ["aborted", "AbortError", "done"]);
});

test("queue asks three times for a reserved seat whose match is unavailable, and leaves one that another page has taken", async () => {
  const browser = new Browser();
  const [game, outcomes] = [await browser.guest(), [] as string[]];
  for (const refusals of [Array(2).fill("unavailable"), ["forbidden"], Array(3).fill("unavailable")]) {
    const queue = watch(game.queue("duel"));
    await browser.clock.pass(1000);
    browser.cluster.joinRefusals = refusals;
    browser.cluster.formMatches();
    await browser.clock.pass(1000);
    outcomes.push(`${queue.is} ${browser.cluster.heard.filter(({ type }) => type === "queue.leave").length}`);
  }
  assert.deepEqual(outcomes, ["done 0", "forbidden 0", "unavailable 1"]);
});

/** Makes a seeded random sequence of calls on one client, and checks the invariants at the end. */
async function interleave(seed: number): Promise<void> {
  const browser = new Browser(seed);
  const { clock, cluster } = browser;
  const game = browser.client({ keep: clock.pick(["memory", "tab", "browser"] as const) ?? "memory" });
  const outcomes: [string, Outcome<unknown>][] = [];
  const [matches, channels, stops] = [new Set<Match>(), new Set<Channel>(), [] as AbortController[]];
  /** The last call that changed who is signed in. */
  let wish = "close";
  let newGuests = 1;
  let hasLoggedIn = false;
  /**
   * Counts the calls that ended the session, or may have. `sessions` records this count for each match or channel object, to tell which
   * belong to an ended session.
   */
  let session = 0;
  const sessions = new Map<object, number>();
  const signal = () => (stops[stops.push(new AbortController()) - 1] as AbortController).signal;
  const keep = <T extends object>(all: Set<T>, call: Promise<T>) => {
    const since = session;
    return call.then((one) => all.add(one) && sessions.set(one, since));
  };
  const leave = <T extends Match | Channel>(all: Set<T>) => {
    const one = clock.pick([...all]);
    return one && all.delete(one) && Promise.all([one.leave(), one.leave()]);
  };
  const sign = (next: string, call: () => unknown) => {
    if (next !== "guest" || wish !== "guest") session += 1;
    // A guest that nobody wants any more is not stored in the place of an account with a password.
    if (next === "Ana" || next === "Ben") hasLoggedIn = true;
    if (next === "logout" || (next !== "guest" && hasLoggedIn)) newGuests += 1;
    wish = next;
    return call();
  };
  const target = () => clock.pick(["a", "b"]) as string;
  const common: Record<string, () => unknown> = {
    join: () => keep(matches, game.join(target(), clock.pick([1, 2]), { signal: signal() })),
    quick: () => keep(matches, game.quick(target(), null, { signal: signal() })),
    queue: () => keep(matches, game.queue("duel", { skill: clock.pick([1, 2]) }, { signal: signal() })),
    channel: () => keep(channels, game.channel(`room:${target()}`, { signal: signal() })),
    abort: () => clock.pick(stops.slice(-3))?.abort(),
    leave: () => leave(matches),
    leaveChannel: () => leave(channels),
    send: () => clock.pick([...matches])?.send(1),
    guest: () => sign("guest", () => game.guest()),
  };
  const rare: Record<string, () => unknown> = {
    ana: () => sign("Ana", () => game.login("Ana", "correct horse")),
    ben: () => sign("Ben", () => game.login("Ben", "correct horse")),
    close: () => sign("close", () => game.close()),
    logout: () => sign("logout", () => game.logout()),
    claim: () => game.claim("taken", "correct horse"),
    bigint: () => game.storage.put("c", "k", { gold: 10n }),
    large: () => clock.pick([...matches])?.latest("x", "x".repeat(70_000)),
    form: () => cluster.formMatches(),
    cut: () => cluster.cut(),
  };
  const expiresAt = Math.floor(clock.chance() * 80);
  for (let step = 0; step < 40; step++) {
    const [name, act] = clock.pick(Object.entries(clock.chance() < 0.8 ? common : rare)) as [string, () => unknown];
    outcomes.push([name, watch((async () => act())())]);
    if (step === expiresAt) cluster.expire();
    const pause = clock.pick([-1, -1, 0, 3, 20, 200]) as number;
    if (pause >= 0) await clock.pass(pause);
  }
  await clock.pass(2000);
  const waits = outcomes.some(([name, { is }]) => name === "queue" && is === "pending");
  const isInterrupted = outcomes.some(([name]) => /ana|ben|close|logout|cut|large/.test(name)) || expiresAt < 40;
  // A ticket whose answer was lost cannot be given up.
  if (!isInterrupted) assert.equal(cluster.tickets.size, waits ? 1 : 0, "a ticket waits exactly while a call does");
  cluster.formMatches();
  // Seats whose answers were lost run out meanwhile.
  await clock.pass(17_000);

  assert.deepEqual(
    outcomes.filter(([, { is }]) => is === "pending"),
    [],
    "every promise settles",
  );
  assert.equal(cluster.reuses, 0, "no refresh token is shown twice");
  assert.ok(cluster.guests <= newGuests, `${cluster.guests} guests were made`);
  if (wish === "close" || wish === "logout") {
    assert.deepEqual([game.link, cluster.connections.size, cluster.seats.size], ["offline", 0, 0], `${wish} wins`);
    if (wish !== "logout") return;
    assert.equal(game.player, "");
    // A guest and an account may have been stored, and a logout forgets one of them.
    await browser.done(game.logout());
    assert.equal(await browser.done(game.resume()), false);
    return;
  }
  assert.deepEqual([game.link, game.player.split("-")[0], cluster.connections.size], ["online", wish, 1], `${wish} wins`);
  for (const match of matches) if (sessions.get(match) === session) assert.ok(!match.isOver, "a match lasts until its own leave");
  const open = [...matches].filter((match) => !match.isOver);
  await browser.done(Promise.all(open.map((match) => match.send(1))));
  const seats = new Set(open.map((match) => `${match.id} ${game.player}`));
  assert.deepEqual(new Set(cluster.seats.keys()), seats, "the player sits exactly where an object has not left");
  const current = [...channels].filter((channel) => sessions.get(channel) === session);
  const hears = (channel: Channel) => new Promise((resolve) => channel.on("message", resolve) && channel.say("hello"));
  await browser.done(Promise.all(current.map(hears)));
  await browser.done(Promise.all([...channels].map((channel) => channel.leave())));
  assert.equal([...cluster.connections][0]?.channels.size, 0, "the session is in no channel that every object has left");
}

/** Simulates three tabs of one browser that close, come back and renew their tokens in a seeded random order. */
async function shareAccount(seed: number): Promise<void> {
  const browser = new Browser(seed);
  const { clock, cluster } = browser;
  const tabs = [0, 1, 2].map(() => browser.client({ keep: "browser" }));
  for (let step = 0; step < 25; step++) {
    const index = Math.floor(clock.chance() * tabs.length);
    const tab = tabs[index] as (typeof tabs)[number];
    const reload = () => {
      tab.close();
      tabs[index] = browser.client({ keep: "browser" });
    };
    const act = clock.pick<() => unknown>([
      () => tab.guest(),
      () => tab.resume(),
      () => tab.close(),
      () => tab.connect(),
      () => tab.claim("taken", "correct horse"),
      () => cluster.expire(),
      reload,
    ]);
    watch((async () => act?.())());
    await clock.pass(clock.pick([0, 5, 30, 300, 31_000]) as number);
  }
  await browser.done(Promise.all(tabs.map((tab) => tab.guest())));
  assert.deepEqual([cluster.reuses, cluster.guests, ...tabs.map((tab) => tab.player)], [0, 1, "guest-1", "guest-1", "guest-1"]);
}

// `ROOKERY_SEED=17` runs one seed, and `ROOKERY_SEEDS=10000` more of them.
for (const [name, run, count] of [
  ["random interleavings of the public API keep its promises", interleave, 300],
  ["tabs that open, close and renew at random stay one guest", shareAccount, 40],
] as const) {
  test(name, async () => {
    const { ROOKERY_SEED: one, ROOKERY_SEEDS: many = count } = process.env;
    for (const seed of one ? [Number(one)] : Array.from({ length: Number(many) }, (_, index) => index + 1)) {
      await run(seed).catch((error) => assert.fail(`seed ${seed}: ${error.message}`));
    }
  });
}
