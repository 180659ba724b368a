// Tests `State.stepRows`: which rows it rounds, and what the step function sees.

import { type Infer, t } from "rookery";
import { assert, assertEqual, assertThrows, test } from "rookery/testing";

const x = t.fixed(1 / 4);
const State = t.struct({
  wind: x,
  ball: t.struct({ x, spin: x }),
  ships: t.bySeat(t.struct({ x, fuel: x, trail: t.list(x) })),
  shots: t.map(t.struct({ x })),
  heat: t.bySeat(x),
});
type State = Infer<typeof State>;

function begun(): State {
  const ship = () => ({ x: 1.1, fuel: 2.1, trail: [0.1] });
  const ships = new Map([1, 2].map((seat) => [seat, ship()]));
  return State.create({ wind: 0.1, ball: { x: 3.1, spin: 0.1 }, ships, heat: new Map([[1, 0.9]]) });
}

test("the function finds rounded numbers, what it changes or spawns is rounded, and the rest stays exact", () => {
  const state = begun();
  function act({ ball, ships, shots, heat }: State, dx: number, seat: number): number[] {
    const ship = ships.get(seat);
    assert(ship);
    const found = [ship.x, ship.fuel, ship.trail[0], ball.x, heat.get(seat) ?? 0];
    ship.x += dx;
    ship.trail.push(ship.x);
    ball.x += dx;
    heat.set(seat, 1.3);
    shots.set("a", { x: ship.x });
    return found;
  }
  assertEqual(State.stepRows(state, act, 0.3, 1), [1, 2, 0, 3, 1]);
  const expected = begun();
  expected.ships.set(1, { x: 1.25, fuel: 2.1, trail: [0.1, 1.25] });
  expected.shots.set("a", { x: 1.25 });
  expected.heat.set(1, 1.25);
  expected.ball.x = 3.25;
  assertEqual(state, expected);
});

test("every way through a map counts as using its rows, and a field of the root may be replaced", () => {
  const ways: ((state: State, move: (ship: { x: number }) => void) => unknown)[] = [
    ({ ships }, move) => [...ships].map(([, ship]) => move(ship)),
    ({ ships }, move) => [...ships.values()].map(move),
    ({ ships }, move) => [...ships.entries()].map(([, ship]) => move(ship)),
    ({ ships }, move) => [...ships.keys()].map((seat) => ships.has(seat) && move(ships.get(seat) as { x: number })),
    ({ ships }, move) => ships.forEach(move),
    (state, move) => {
      state.ships = new Map(state.ships);
      state.ships.forEach(move);
    },
  ];
  for (const way of ways) {
    const state = begun();
    State.stepRows(state, way, (ship) => {
      ship.x += 0.3;
    });
    const row = { x: 1.25, fuel: 2.1, trail: [0.1] };
    assertEqual([...state.ships.values()], [row, row]);
  }
  const state = begun();
  State.stepRows(state, (state) => {
    state.wind = state.ships.size + 0.3;
    state.ships.delete(1);
    state.heat.clear();
  });
  assertEqual([state.wind, [...state.ships.keys()], state.heat.size], [2.25, [2], 0]);
  assertThrows(() => State.stepRows(state, 1 as never), "the step function");
});

test("a row that the function does not use is not even read", () => {
  const state = begun();
  let reads = 0;
  Object.defineProperty(state.ships.get(2), "x", { get: () => ++reads });
  State.stepRows(state, ({ ships }) => ships.get(1));
  assertEqual(reads, 0);
});
