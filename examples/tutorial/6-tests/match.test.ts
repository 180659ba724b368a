// match.test.ts
import { assert, assertEqual, MockBackend, MockHost, test } from "rookery/testing";
import Gems, * as script from "./match.ts";
import { Gem } from "./shared/state.ts";

const TICK_MS = 50;

function startMatch() {
  const backend = new MockBackend(script);
  const host = new MockHost(Gems, { backend });
  const [rook, wren] = [host.join("Rook"), host.join("Wren")];
  const dot = host.game.state.dots.get(rook);
  assert(dot);
  dot.x = 0;
  dot.y = 0;
  return { backend, host, rook, wren, dot };
}

test("Wren sees Rook move", () => {
  const { host, rook, wren } = startMatch();
  host.message(rook, { type: "steer", dx: 1, dy: 0 });
  host.advance(TICK_MS);
  assertEqual(host.view(wren).dots.get(rook)?.x, 10);
});

test("a giant step is dropped", () => {
  const { host, rook, dot } = startMatch();
  host.message(rook, { type: "steer", dx: 50, dy: 0 });
  host.advance(TICK_MS);
  assertEqual(dot.x, 0);
});

test("a flood of inputs makes nobody faster", () => {
  const { host, rook, dot } = startMatch();
  for (let i = 0; i < 20; i++) host.message(rook, { type: "steer", dx: 1, dy: 0 });
  host.advance(3 * TICK_MS);
  assertEqual(dot.x, 30);
});

test("the tenth point wins, and is paid", () => {
  const { backend, host, dot } = startMatch();
  dot.score = 9;
  host.game.state.gems.set(0, Gem.create({ x: dot.x, y: dot.y }));
  host.advance(TICK_MS);
  assertEqual(host.result, { winner: "Rook" });
  assertEqual(backend.counter("Rook", "coins"), 10);
  assertEqual(backend.top("wins")[0].owner, "Rook");
});
