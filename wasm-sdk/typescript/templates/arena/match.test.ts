import { assert, assertEqual, MockHost, test } from "rookery/testing";
import Arena, { BOTS, DAMAGE, WRECK_MS } from "./match.ts";
import { distance, STEP_HZ } from "./shared/flying.ts";
import { FULL_HP, SIGHT } from "./shared/state.ts";
import type { Controls } from "./shared/types.ts";

const IDLE: Controls = { type: "fly", x: 0, y: 0, aim: 0, fire: false };
const FIRE: Controls = { ...IDLE, fire: true };

/** Sets up a match with two players and no bots or orbs. Rook's gun points at Wren. */
function duel() {
  const host = new MockHost(Arena);
  Object.assign(host.game, { countBots() {}, growOrb() {} });
  host.game.state.orbs.clear();
  const [rook, wren] = [host.join("Rook"), host.join("Wren")];
  const [gunner, target] = [host.game.state.ships.get(rook), host.game.state.ships.get(wren)];
  assert(gunner && target);
  Object.assign(gunner, { x: 500, y: 500 });
  Object.assign(target, { x: 800, y: 500, isShielded: false });
  host.advance(100);
  return { host, rook, wren, gunner, target };
}

test("a player sees the ships nearby, all scores, and only their own charges", () => {
  const { host, rook, wren, gunner, target } = duel();
  gunner.charges = 3;
  host.advance(100);
  assertEqual([host.view(rook).ships.get(rook)?.charges, host.view(wren).ships.get(rook)?.charges], [3, undefined]);
  assertEqual(host.view(wren).ships.size, 2);
  target.x = gunner.x + 2 * SIGHT;
  host.advance(100);
  assertEqual([[...host.view(wren).ships.keys()], host.view(wren).pilots.size], [[wren], 2]);
});

test("a beam hits where the shooter saw a ship, and not where it has flown since", () => {
  for (const [lateMs, hp] of [
    [0, FULL_HP],
    [400, FULL_HP - DAMAGE],
  ]) {
    const { host, rook, wren, target } = duel();
    for (let step = 0; step < 12; step++) {
      host.message(wren, { ...IDLE, y: 1 });
      host.advance(1000 / STEP_HZ);
    }
    host.message(rook, FIRE, { seenAtMs: host.node.nowMs - lateMs });
    host.advance(1000 / STEP_HZ);
    assertEqual(target.hp, hp);
  }
});

test("a wreck scores for the shooter, and comes back with a shield", () => {
  const { host, rook, wren, gunner, target } = duel();
  [gunner.charges, target.hp] = [1, 2 * DAMAGE];
  host.message(rook, FIRE);
  host.advance(100);
  assertEqual(host.heard(wren), [{ news: "Rook shot down Wren" }]);
  host.advance(WRECK_MS + 100);
  const { pilots, ships } = host.view(wren);
  assertEqual([pilots.get(rook)?.score, ships.get(wren)?.hp, ships.get(wren)?.isShielded], [100, FULL_HP, true]);
});

test("a beam through a wreck does not hit the ship that has just started elsewhere", () => {
  const { host, rook, wren, target } = duel();
  target.hp = 1;
  host.message(rook, FIRE);
  for (let step = 0; step < 12; step++) host.message(rook, IDLE);
  host.advance(WRECK_MS + 100);
  const ship = host.game.state.ships.get(wren);
  assert(ship?.hp);
  Object.assign(ship, { x: 500, y: 2000, isShielded: false });
  host.message(rook, FIRE, { seenAtMs: host.node.nowMs - 300 });
  host.advance(100);
  assertEqual([host.game.state.ships.get(rook)?.fired, ship.hp], [2, FULL_HP]);
});

test("inputs that are no controls do nothing, and a flood makes nobody faster", () => {
  const { host, rook, gunner } = duel();
  for (const input of [null, 7, {}, { ...IDLE, x: 99 }, { ...IDLE, x: "1" }, { ...FIRE, aim: 1e300 }])
    host.message(rook, input as Controls);
  host.advance(300);
  assertEqual([gunner.x, gunner.reload, host.misfits.length], [500, 0, 6]);
  for (let sent = 0; sent < 500; sent++) host.message(rook, { ...IDLE, x: 1 });
  host.advance(1000);
  assert(gunner.x > 500 && gunner.x < 900, `it has flown to ${gunner.x}`);
});

test("bots fight each other, also across a new version, and a player is sent only what is in sight", () => {
  const host = new MockHost(Arena);
  const rook = host.join("Rook");
  host.advance(2000);
  host.upgrade();
  host.advance(8000);
  const { pilots, ships, orbs } = host.view(rook);
  assertEqual(pilots.size, BOTS + 1);
  assert([...pilots.values()].some(({ score }) => score >= 100));
  assertEqual(host.node.lines, []);
  const own = ships.get(rook);
  assert(own && orbs.size > 0 && [...ships.values(), ...orbs.values()].every((thing) => distance(thing, own) <= 1.1 * SIGHT));
});
