// Tests `Row.step`: which values stay exact, that a page's prediction agrees with the server, and the warnings about changes that are lost
// to rounding.

import { type Infer, t } from "rookery";
import { assert, assertEqual, MockHost, test } from "rookery/testing";

const step = t.fixed(1 / 16);
const Car = t.struct({
  x: step,
  v: step,
  fuel: step,
  angle: t.angle(8),
  body: t.struct({ heat: step }),
  wheels: t.list(t.struct({ wear: step })),
  tanks: t.map(step),
});
type Car = Infer<typeof Car>;

/** Runs a match whose state is one car. Calls `each` 300 times, and returns the resulting warnings. */
function driven(given: Partial<Car>, each: (car: Car, count: number) => void) {
  class Game {
    static manifest = { name: "game" };
    static schema = Car;
    state = Car.create(given);
    message(): void {
      for (let count = 0; count < 300; count++) each(this.state, count);
    }
  }
  const host = new MockHost(Game);
  host.message(host.join("Rook"), null);
  return { car: host.game.state, lines: host.node.lines };
}

test("numbers that a step does not change stay exact, at any depth", () => {
  const given = { fuel: 100, body: { heat: 100 }, wheels: [{ wear: 100 }], tanks: new Map([["left", 100]]) };
  const { car, lines } = driven(given, (car) => {
    car.fuel -= 0.04;
    car.body.heat -= 0.04;
    (car.wheels.at(-1) as Car["wheels"][0]).wear -= 0.04;
    car.tanks.set("left", (car.tanks.get("left") as number) - 0.04);
    Car.step(car, 1.01, (car, by) => {
      car.x += by;
      car.body = { ...car.body };
      if (car.wheels.length < 3) car.wheels.unshift({ wear: by });
    });
  });
  for (const left of [car.fuel, car.body.heat, car.wheels[2].wear, car.tanks.get("left")]) assertEqual(left?.toFixed(6), "88.000000");
  assertEqual([car.x, car.wheels[0].wear, lines], [300, 1, []]);
});

test("a step sees what a page sees, so both come to the same row", () => {
  const drive = (car: Car, turn: number): void => {
    car.angle += turn;
    car.x += 50 * car.fuel + 50 * car.body.heat + Math.cos(car.angle);
  };
  const page = Car.create({ fuel: 1, body: { heat: 0.5 } });
  const { car } = driven({ fuel: 1.03, body: { heat: 0.48 } }, (car, count) => {
    for (const row of [car, page]) Car.step(row, Math.sin(count), drive);
    assertEqual([car.x, car.angle], [page.x, page.angle]);
  });
  assertEqual([car.fuel, car.body.heat], [1.03, 0.48]);
  const signs = ({ v, angle, tanks }: Car): unknown => [v, angle, tanks.get("a") as number].map((zero) => 1 / zero);
  assertEqual(Car.step(Car.create({ v: -0, angle: -0, tanks: new Map([["a", -0]]) }), null, signs), Array(3).fill(Infinity));
});

test("a field whose changes are rounded away is named once", () => {
  const cases: [Partial<Car>, (car: Car) => unknown, string][] = [
    [{ v: 10 }, (car) => (car.v *= 0.95), "the step function's changes of v: 0.59375 became 0.625"],
    [{}, (car) => (car.angle -= 0.001), "changes of angle: -0.001 became 0"],
    [{}, (car) => (car.body = { heat: car.body.heat + 0.01 }), "changes of body.heat: 0.01 became 0"],
    [{ wheels: [{ wear: 0 }] }, (car) => (car.wheels[0].wear += 0.01), "changes of wheels[].wear"],
    [{ tanks: new Map([["a", 0]]) }, ({ tanks }) => tanks.set("a", (tanks.get("a") as number) + 0.01), "changes of tanks[]"],
  ];
  for (const [given, change, words] of cases) {
    for (const stepOnce of [(car: Car) => Car.step(car, null, change), (car: Car) => Car.stepRows(car, change)]) {
      const { lines } = driven(given, stepOnce);
      assert(lines.length === 1 && lines[0].includes(words), `${words} in ${lines}`);
    }
  }
  const { lines } = driven({}, (car) => {
    car.x += 0.02;
    Car.step(car, null, (car) => car.x++);
  });
  assert(lines.length === 1 && lines[0].includes("what is done to x between steps"), `${lines}`);
});

test("among many rows each field that is stuck is named, and none that is merely set", () => {
  const cars = Array.from({ length: 5 }, () => Car.create({ v: 1, fuel: 1 }));
  const drive = (car: Car, aim: number): void => {
    car.angle = aim;
    car.v *= 0.95;
    car.fuel -= 0.01;
    car.x += 3.3;
  };
  const { lines } = driven({}, () => {
    for (const car of cars) Car.step(car, 1.2345, drive);
  });
  assertEqual(lines.map((line) => /changes of (\w+)/.exec(line)?.[1]).sort(), ["fuel", "v"]);
  for (const car of cars) assertEqual(Object.getOwnPropertyDescriptors(car), Object.getOwnPropertyDescriptors({ ...car }));
});
