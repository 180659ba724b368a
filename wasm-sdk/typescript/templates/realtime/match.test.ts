import { assert, assertEqual, MockHost, test } from "rookery/testing";
import Race from "./match.ts";
import { autopilot, STEP_HZ } from "./shared/driving.ts";

test("whoever drives all laps first wins, and the next race begins", () => {
  const host = new MockHost(Race);
  const [rook, wren] = [host.join("Rook"), host.join("Wren")];
  const car = host.game.state.racers.get(rook);
  assert(car);
  for (let step = 1; step < 5000 && car.wins === 0; step++) {
    host.message(rook, autopilot(car));
    host.advance(1000 / STEP_HZ);
  }
  host.advance(100);
  assertEqual(host.heard(wren), [{ winner: "Rook" }]);
  assertEqual(host.view(wren).countdown, 3);
  assertEqual(host.misfits, []);
});

test("a flood of inputs makes nobody faster", () => {
  const host = new MockHost(Race);
  const rook = host.join("Rook");
  host.advance(3100);
  for (let step = 1; step <= 500; step++) host.message(rook, { type: "drive", turn: 0, gas: true });
  host.advance(100);
  assertEqual(host.game.state.racers.get(rook)?.passed, 0);
});

test("a new version continues the race", () => {
  const host = new MockHost(Race);
  host.join("Rook");
  const { racers } = host.game.state;
  host.upgrade();
  assertEqual(host.game.state.racers, racers);
});
