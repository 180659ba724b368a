// biome-ignore-all lint/correctness/noComponentHookFactories: each test makes its components once.

import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { createElement, StrictMode } from "react";
import type { Match } from "../src/index.js";
import { useRow, useSynced, useWorld } from "../src/state/react.js";
import type { World } from "../src/state.js";
import { car, type Race, Stage } from "./stage.js";

// It has no types of its own.
const { act, create } = createRequire(import.meta.url)("react-test-renderer");
Object.assign(globalThis, { IS_REACT_ACT_ENVIRONMENT: true });

test("components render again only when what they show has changed", async () => {
  const stage = new Stage();
  stage.state.cars.set(2, car({ name: "Ben" }));
  const world = await stage.world();
  const renders: string[] = [];
  const states: Race[] = [];
  const shows = (text: string) => renders[renders.push(text) - 1];
  const Whole = () => shows(`whole ${states[states.push(useSynced(world)) - 1]?.round}`);
  const Names = () => shows(`names ${useSynced(world, ({ cars }) => [...cars.values()].map(({ name }) => name))}`);
  const Ben = () => shows(`Ben ${useRow(world, "cars", 2)?.hand}`);
  await act(async () => void create([Whole, Names, Ben].map((part, key) => createElement(part, { key }))));
  const after = async (change: () => void) => {
    renders.length = 0;
    change();
    await act(() => stage.tick());
    return [...renders];
  };
  assert.deepEqual(await after(() => stage.state.round++), ["whole 1"]);
  assert.deepEqual([states[0]?.round, states[0]?.cars === states[1]?.cars], [0, true]);
  assert.deepEqual(await after(() => stage.state.cars.get(2)?.hand.push(5)), ["whole 1", "Ben 5"]);
  assert.deepEqual(await after(() => stage.state.cars.delete(2)), ["whole 1", "names Ana", "Ben undefined"]);
  assert.deepEqual(await after(() => {}), []);
});

test("useWorld follows a match under StrictMode until it is unmounted, or says why it cannot", async () => {
  let last: World<Race> | undefined;
  function Round({ match }: { match: Match | undefined }): string {
    const { world, error } = useWorld<Race>(match);
    last = world;
    return `${useSynced(world, ({ round }) => round) ?? error?.message}`;
  }
  const page = (match?: Match) => createElement(StrictMode, null, createElement(Round, { match }));
  const [stage, plain] = [new Stage(), new Stage()];
  plain.schema = undefined;
  let root = { toJSON: () => "", update: (_: unknown) => {}, unmount: () => {} };
  await act(async () => {
    root = create(page());
  });
  assert.equal(root.toJSON(), "undefined");
  await Promise.all([stage.join(), plain.join()]);
  await act(async () => root.update(page(plain.match)));
  assert.equal(root.toJSON(), "the module race has no synced state");
  await act(async () => root.update(page(stage.match)));
  await act(() => stage.clock.pass(100));
  stage.state.round = 3;
  await act(() => stage.tick());
  assert.equal(root.toJSON(), "3");
  await act(async () => root.unmount());
  stage.state.round = 4;
  await stage.tick();
  assert.equal(last?.state.round, 3);
});
