import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { createElement, StrictMode, useEffect } from "react";
import type { Rookery } from "../src/index.js";
import * as hooks from "../src/react.js";
import { Browser } from "./window.js";

// It has no types of its own.
const { act, create } = createRequire(import.meta.url)("react-test-renderer");
Object.assign(globalThis, { IS_REACT_ACT_ENVIRONMENT: true });

interface TableProps {
  game: Rookery;
  code: string | null;
  heard: unknown[];
  mounted(): void;
}

function Table({ game, code, heard, mounted }: TableProps): string {
  const join = async (signal: AbortSignal) => (code === "bad" ? assert.fail("no such room") : game.join(code ?? "", null, { signal }));
  const { match, error } = hooks.useMatch(game, code ? join : null, [code]);
  useEffect(() => match?.on("data", (data) => heard.push(data)), [match, heard]);
  useEffect(mounted, [mounted]);
  return error?.message ?? (match ? `${match.id}${match.isOver ? " over" : ""}` : "joining");
}

/** Mounts a component under StrictMode that joins `code`. */
async function mount(browser: Browser, game: Rookery, code: string | null) {
  const heard: unknown[] = [];
  let effects = 0;
  const mounted = () => void effects++;
  const tree = (code: string | null) => createElement(StrictMode, null, createElement(Table, { game, code, heard, mounted }));
  // React renders when `act` ends, so each render comes long after the answer that caused it.
  const settle = async (change = () => {}) => {
    await act(async () => change());
    await act(() => browser.clock.pass(1000));
    await act(() => browser.clock.pass(1000));
    return root.toJSON();
  };
  let root = { toJSON: () => "", update(_: unknown) {}, unmount() {} };
  await settle(() => {
    root = create(tree(code), { unstable_strictMode: true });
  });
  assert.equal(effects, 2, "StrictMode mounts twice");
  return {
    heard,
    settle,
    show: (code: string | null) => settle(() => root.update(tree(code))),
    unmount: () => settle(() => root.unmount()),
  };
}

const seating = ({ cluster }: Browser) => cluster.heard.flatMap(({ type, match }) => (/join|leave/.test(type) ? `${type} ${match}` : []));

test("useMatch joins once under StrictMode, loses no early message, follows its deps, and leaves on unmount", async () => {
  const browser = new Browser();
  const table = await mount(browser, await browser.guest(), "a");
  assert.deepEqual([await table.settle(), table.heard, seating(browser)], ["a", ["welcome"], ["match.join a"]]);
  assert.deepEqual([await table.show("a"), await table.show("b"), await table.show(null)], ["a", "b", "joining"]);
  assert.deepEqual([await table.show("bad"), await table.show("a")], ["no such room", "a"]);
  await table.unmount();
  const expected = ["a", "b", "a"].flatMap((match) => [`match.join ${match}`, `match.leave ${match}`]);
  assert.deepEqual([seating(browser), browser.cluster.seats.size], [expected, 0]);
});

test("useMatch joins when the player signs in, and again as the next player", async () => {
  const browser = new Browser();
  const game = browser.client();
  const table = await mount(browser, game, "a");
  assert.equal(await table.settle(), "sign in first");
  assert.equal(await table.settle(() => void game.guest()), "a");
  assert.equal(await table.settle(() => browser.cluster.cut()), "a");
  assert.equal(await table.settle(() => game.close()), "a over");
  assert.equal(await table.settle(() => void game.login("Zoe", "correct horse")), "a");
  assert.deepEqual([[...browser.cluster.seats.keys()], seating(browser).length], [["a Zoe"], 2]);
});

test("useMatch joins as the next player when the session ends under its join", async () => {
  const browser = new Browser();
  const game = await browser.guest();
  const table = await mount(browser, game, null);
  browser.cluster.lag = () => 1500;
  assert.equal(await table.show("a"), "joining");
  browser.cluster.lag = () => 1;
  assert.equal(await table.settle(() => void game.login("Zoe", "correct horse")), "a");
});

/** The compiler checks that `useMatch` keeps a viewer's type. */
export function useReplay(game: Rookery): number | undefined {
  return hooks.useMatch(game, (signal) => game.replay("link", { signal }), []).match?.time;
}
