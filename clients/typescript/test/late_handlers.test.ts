// Tests handlers that are attached to a match after `sync` or `useWorld` has waited for the first view.

// biome-ignore-all lint/correctness/noComponentHookFactories: each test makes its components once.

import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { createElement, StrictMode, useEffect } from "react";
import type { Match } from "../src/index.js";
import { useWorld } from "../src/state/react.js";
import { Stage } from "./stage.js";
import { watch } from "./window.js";

// It has no types of its own.
const { act, create } = createRequire(import.meta.url)("react-test-renderer");
Object.assign(globalThis, { IS_REACT_ACT_ENVIRONMENT: true });

/** Joins a match whose first view of the synced state has not arrived yet. */
async function joined() {
  const stage = new Stage();
  const { sync } = stage.module;
  stage.hasView = false;
  const match = await stage.join();
  let seq = 0;
  const push = (fields: object) => stage.push({ type: "match.data", seq: ++seq, at: 0, ...fields });
  return { stage, sync, match, push };
}

test("handlers attached right after sync hear all that came during it, once and in order, and earlier ones are not delayed", async () => {
  const { stage, sync, match, push } = await joined();
  const [early, late]: [unknown[], unknown[]] = [[], []];
  match.on("data", (data) => early.push(data));
  const page = async () => {
    await Promise.all([sync(match), sync(match)]);
    late.push(`${match.players.size} player on ${match.state.get("map")}`);
    match.on("data", (data) => late.push(data));
    match.on("players", ({ joined }) => late.push(joined[0]?.name));
    match.state.on("change", (_, value) => late.push(value));
  };
  const done = page();
  push({ data: "hello" });
  push({ key: "map", data: "dunes" });
  push({ type: "match.players", joined: [{ seat: 2, name: "Ben" }], left: [], away: [], back: [] });
  await stage.clock.pass(500);
  assert.deepEqual(early, ["hello"]);
  stage.send("view");
  push({ data: "next" });
  await stage.done(done);
  await stage.clock.pass(100);
  assert.deepEqual([early, late, stage.errors], [["hello", "next"], ["1 player on dunes", "hello", "dunes", "Ben", "next"], []]);
});

test("a match that ends before its first view still rejects sync, and late handlers hear why", async () => {
  const { stage, sync, match, push } = await joined();
  const heard: unknown[] = [];
  const synced = sync(match);
  synced.catch(() => match.on("over", (why) => heard.push(why)));
  const outcome = watch(synced);
  push({ type: "match.kicked", reason: "no" });
  await stage.clock.pass(100);
  assert.deepEqual([outcome.is, heard], ["match.closed", ["kicked"]]);
});

test("of a flood before the first view the newest events are kept, and the page is told", async () => {
  const { stage, sync, match, push } = await joined();
  const heard: unknown[] = [];
  void sync(match).then(() => match.on("data", (data) => heard.push(data)));
  for (let data = 1; data <= 4100; data++) push({ data });
  stage.send("view");
  await stage.clock.pass(100);
  assert.deepEqual([heard.length, heard[0], heard.at(-1), stage.errors], [4096, 5, 4100, ["backlog_full"]]);
});

test("events that a render holds back for good flow when too many wait", async () => {
  const { stage, match, push } = await joined();
  const heard: unknown[] = [];
  match.on("data", (data) => heard.push(data));
  match.hold();
  for (let data = 1; data <= 4098; data++) push({ data });
  await stage.clock.pass(100);
  assert.deepEqual(heard, [1, 2]);
});

test("a component that appears with the world misses nothing, and an effect that runs again for it hears nothing twice", async () => {
  const { stage, match, push } = await joined();
  const [heard, values]: [unknown[], unknown[]] = [[], []];
  function Board({ match }: { match: Match }): null {
    useEffect(() => match.on("data", (data) => heard.push(data)), [match]);
    return null;
  }
  function Page() {
    const { world } = useWorld(match);
    // biome-ignore lint/correctness/useExhaustiveDependencies: the effect is to run again.
    useEffect(() => match.state.on("change", (_, value) => values.push(value)), [world]);
    return world && createElement(Board, { match });
  }
  await act(async () => void create(createElement(StrictMode, null, createElement(Page)), { unstable_strictMode: true }));
  // React renders when `act` ends, long after the view.
  await act(async () => {
    push({ data: "hello" });
    push({ key: "map", data: "dunes" });
    await stage.clock.pass(100);
    await stage.tick("view");
    push({ data: "next" });
    await stage.clock.pass(100);
  });
  await act(() => stage.clock.pass(100));
  assert.deepEqual([heard, values], [["hello", "next"], ["dunes"]]);
});

test("the first handlers of messages hear those since the last reset, once, however late they are attached", async () => {
  for (const waitsAfterSync of [false, true]) {
    const { stage, sync, match, push } = await joined();
    const [first, later]: [unknown[], unknown[]] = [[], []];
    push({ data: "void" });
    push({ type: "match.reset" });
    push({ data: "before" });
    await stage.clock.pass(500);
    const page = async () => {
      await sync(match);
      if (waitsAfterSync) await new Promise<void>((resolve) => stage.clock.setTimeout(resolve, 500));
      match.on("data", (data) => first.push(data));
    };
    const done = page();
    push({ data: "during" });
    stage.send("view");
    await stage.done(done);
    match.on("data", (data) => later.push(data));
    push({ data: "after" });
    await stage.clock.pass(100);
    assert.deepEqual({ first, later }, { first: ["before", "during", "after"], later: ["after"] });
  }
});
