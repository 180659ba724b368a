// Tests the React hooks under the Fast Refresh runtime, as a bundler drives it when a file is saved.

// biome-ignore-all lint/correctness/noComponentHookFactories: a saved file makes its components anew.

import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { createElement, Fragment, StrictMode, useEffect } from "react";
import { useMatch, useMatches, useValue } from "../src/react.js";
import { useSynced, useWorld } from "../src/state/react.js";
import type { Clock } from "./cluster.js";
import { type Race, Stage } from "./stage.js";
import { Browser } from "./window.js";

// Neither has types of its own. The runtime must be there before the renderer is loaded.
const require = createRequire(import.meta.url);
const runtime = require("react-refresh/runtime");
runtime.injectIntoGlobalHook(globalThis);
const { act, create } = require("react-test-renderer");
Object.assign(globalThis, { IS_REACT_ACT_ENVIRONMENT: true });

let files = 0;

/** Mounts the first version of a file's component. */
async function mount(isStrict: boolean, clock: Clock, componentOf: (version: number) => () => string) {
  const file = `file ${++files}`;
  let version = 0;
  const load = () => {
    const component = componentOf(++version);
    runtime.register(component, file);
    return component;
  };
  let root = { toJSON: () => "", unmount() {} };
  const settle = async (change = () => {}) => {
    await act(async () => change());
    await act(() => clock.pass(1000));
    await act(() => clock.pass(1000));
    return root.toJSON();
  };
  await settle(() => {
    root = create(createElement(isStrict ? StrictMode : Fragment, null, createElement(load())), { unstable_strictMode: isStrict });
  });
  const save = () =>
    settle(() => {
      load();
      runtime.performReactRefresh();
    });
  return { settle, save, unmount: () => settle(() => root.unmount()) };
}

/**
 * Registers a test twice, with and without StrictMode. Under StrictMode a refresh discards the values of `useMemo`, and even without it
 * effects run again.
 */
function inBothModes(name: string, run: (isStrict: boolean) => Promise<void>): void {
  test(name, () => run(false));
  test(`${name}, under StrictMode`, () => run(true));
}

const asked = ({ cluster }: Browser, types: RegExp) => cluster.heard.flatMap(({ type }) => (types.test(type) ? type : []));

inBothModes("a refresh keeps the seat of useMatch, and an unmount leaves", async (isStrict) => {
  const browser = new Browser();
  const game = await browser.guest();
  const heard: unknown[] = [];
  const page = await mount(isStrict, browser.clock, (version) => () => {
    const { match } = useMatch(game, (signal) => game.quick("duel", null, { signal }), []);
    useEffect(() => match?.on("data", (data) => heard.push(data)), [match]);
    return `version ${version}, seat ${match?.seat}`;
  });
  assert.deepEqual([await page.save(), await page.save()], ["version 2, seat 1", "version 3, seat 1"]);
  assert.deepEqual([asked(browser, /^match/), heard], [["match.quick"], ["welcome"]]);
  await page.unmount();
  assert.deepEqual([asked(browser, /^match/), browser.cluster.seats.size], [["match.quick", "match.leave"], 0]);
});

inBothModes("a refresh joins anew after a failed join, and when it changes the dependencies", async (isStrict) => {
  const browser = new Browser();
  const game = await browser.guest();
  const page = await mount(isStrict, browser.clock, (version) => () => {
    const code = version < 3 ? "a" : "b";
    const { match, error } = useMatch(game, async () => (version === 1 ? assert.fail("a typo") : game.join(code)), [code]);
    return `${match?.id ?? error?.message}`;
  });
  assert.deepEqual([await page.settle(), await page.save(), await page.save()], ["a typo", "a", "b"]);
  assert.deepEqual(asked(browser, /^match/).sort(), ["match.join", "match.join", "match.leave"]);
});

inBothModes("useMatches keeps its list through a refresh, follows its filter, and stops at an unmount", async (isStrict) => {
  const browser = new Browser();
  const { cluster } = browser;
  const game = await browser.guest();
  const renders = new Set<string>();
  cluster.listed = { type: "match.listed", matches: [{ match: "a" }] };
  const page = await mount(isStrict, browser.clock, (version) => () => {
    const text = `${version} ${useMatches(game, { module: version < 3 ? "duel" : "race" })?.map(({ match }) => match)}`;
    renders.add(text);
    return text;
  });
  await page.save();
  cluster.listed = { type: "match.listed", matches: [{ match: "b" }] };
  await page.settle();
  await page.save();
  assert.deepEqual([...renders], ["1 undefined", "1 a", "2 a", "2 b", "3 undefined", "3 b"]);
  assert.equal(cluster.heard.findLast(({ type }) => type === "match.list")?.module, "race");
  await page.unmount();
  const polls = asked(browser, /list/).length;
  await page.settle();
  assert.equal(asked(browser, /list/).length, polls);
});

inBothModes("a refresh keeps the world of useWorld, and the hooks that read go on", async (isStrict) => {
  const stage = new Stage();
  await stage.world();
  const worlds = new Set<unknown>();
  const page = await mount(isStrict, stage.clock, (version) => () => {
    const { world } = useWorld<Race>(stage.match);
    if (world) worlds.add(world);
    return `version ${version}, round ${useSynced(world, ({ round }) => round)} on ${useValue(stage.match, "map")}`;
  });
  await page.save();
  stage.state.round = 3;
  stage.push({ type: "match.data", seq: 1, at: 0, key: "map", data: "dunes" });
  assert.deepEqual([await page.settle(() => stage.send()), worlds.size], ["version 2, round 3 on dunes", 1]);
});
