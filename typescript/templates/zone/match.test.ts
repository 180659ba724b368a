import { assertEqual, MockHost, test } from "rookery/testing";
import Zone from "./match.ts";
import { WALK_MS, WIDTH } from "./shared/world.ts";

test("a gem is added to the stored ones, whatever the client claims", () => {
  const host = new MockHost(Zone, { name: "world/meadow" });
  const rook = host.join("Rook", { data: { gems: 999, x: 1 } });
  assertEqual(host.takeRequests()[0].kind, "read");
  host.answer(rook, [{ key: "gems", data: 5, version: "1" }]);
  host.game.state.gems = [{ x: 7, y: 4 }];
  host.message(rook, { type: "walk", heading: "east" });
  assertEqual(host.takeRequests()[0].value, 6);
});

test("a player takes their gems to the next zone", () => {
  const meadow = new MockHost(Zone, { name: "world/meadow" });
  const rook = meadow.join("Rook", { transferredFrom: "elsewhere", data: { gems: 4, x: WIDTH - 1 } });
  meadow.message(rook, { type: "walk", heading: "east" });
  const [{ target, data }] = meadow.takeRequests();
  assertEqual([target, meadow.game.state.walkers.size], ["world/cave", 0]);

  const cave = new MockHost(Zone, { name: "world/cave" });
  const seat = cave.join("Rook", { transferredFrom: "meadow", data });
  assertEqual(cave.view(seat).walkers.get(seat), { name: "Rook", gems: 4, x: 0, y: 4 });
});

test("a player walks until they stop, and a flood of inputs makes nobody faster", () => {
  const host = new MockHost(Zone, { name: "world/meadow" });
  const rook = host.join("Rook", { transferredFrom: "forest", data: { gems: 0, x: 0 } });
  for (let sent = 0; sent < 50; sent++) host.message(rook, { type: "walk", heading: "east" });
  host.advance(2.5 * WALK_MS);
  host.message(rook, { type: "walk" });
  host.advance(1000);
  assertEqual(host.view(rook).walkers.get(rook)?.x, 3);
});

test("the ghost finds whoever stands still, also across a new version", () => {
  const host = new MockHost(Zone, { name: "world/cave" });
  const rook = host.join("Rook", { transferredFrom: "meadow", data: { gems: 1, x: 0 } });
  host.upgrade();
  host.advance(60_000);
  assertEqual(host.heard(rook), [{ news: "The ghost took half of Rook's gems" }]);
});
