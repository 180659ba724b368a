import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { createElement } from "react";
import type { Message } from "../src/frames.js";
import type { Match, Rookery } from "../src/index.js";
import { useLink, usePlayers, useValue } from "../src/react.js";
import { JOINED } from "./conversation.js";
import { opens, play } from "./loopback.js";

// It has no types of its own.
const { act, create } = createRequire(import.meta.url)("react-test-renderer");
Object.assign(globalThis, { IS_REACT_ACT_ENVIRONMENT: true });

interface BoardProps {
  game: Rookery;
  match: Match<{ state: { round: number } }>;
}

function Board({ game, match }: BoardProps): string {
  return `${useLink(game)}, round ${useValue(match, "round")}, ${usePlayers(match).size} players`;
}

test("components show the link, published values and players as they are now", async () => {
  const push = (fields: object): Message => ({ type: "match.data", match: "m", at: 0, ...fields });
  const ben = { seat: 2, player: "b", name: "Ben", role: "player" };
  const { game } = await play((asked) => {
    if (asked.type === "match.quick") return [{ ...JOINED, id: asked.id ?? null }, push({ seq: 10, key: "round", data: 1 })];
    if (asked.type !== "match.send") return opens(asked);
    const players = { type: "match.players", match: "m", seq: 12, joined: [ben], left: [], away: [], back: [] };
    return [push({ seq: 11, key: "round", data: 2 }), players, { type: "match.applied", id: asked.id ?? null, match: "m", n: 1 }];
  });
  await game.guest();
  const match = await game.quick<{ state: { round: number } }>("x");
  let board: { toJSON(): string; unmount(): void } | undefined;
  await act(async () => {
    board = create(createElement(Board, { game, match }));
    await new Promise((resolve) => setTimeout(resolve, 20));
  });
  assert.equal(board?.toJSON(), "online, round 1, 0 players");
  await act(() => match.send(null));
  assert.equal(board?.toJSON(), "online, round 2, 1 players");
  await act(() => game.close());
  assert.equal(board?.toJSON(), "offline, round 2, 1 players");
  act(() => board?.unmount());
});

test("a transfer says whether an unmount is to keep the seat", async () => {
  for (const lasting of [true, false]) {
    const { game } = await play((asked) => {
      if (asked.type === "match.quick") return [{ ...JOINED, id: asked.id ?? null, lasting: !lasting }];
      return asked.type === "match.send" ? [{ ...JOINED, type: "match.moved", to: "next", lasting }] : opens(asked);
    });
    await game.guest();
    const match = await game.quick("x");
    const moved = new Promise<void>((resolve) => match.on("moved", resolve));
    match.send(null).catch(() => {});
    await moved;
    game.close();
    assert.equal(match.wantsSeat, lasting);
  }
});
