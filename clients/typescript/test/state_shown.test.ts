// Tests the `onShown` handlers, and the prediction of several rows and of spawned rows. In each drawn frame, `Range` checks that the page
// has a sprite for every row and no other, and that the handlers got the objects that are drawn.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { car, Stage } from "./stage.js";
import { type DrawingTranscript, readTranscripts, writeTranscripts } from "./transcript.js";
import { act, glide, NAMES, Range, ship, type Volley } from "./volley.js";

const transcripts: DrawingTranscript[] = [];
after(() => writeTranscripts("drawing", "volley", transcripts));

/**
 * Defines a test that the other clients replay as a transcript. Their drawn positions may differ from this client's by `slack`, since
 * corrections fade a little differently.
 */
function recorded(name: string, slack: number, play: (range: Range) => void): void {
  test(name, () => {
    const range = new Range();
    const match = range.match.id;
    range.pass(300);
    range.heard.length = 0;
    play(range);
    const transcript = { name, match, slack, steps: range.steps };
    transcripts.push(transcript);
    if (process.env.ROOKERY_WRITE_GOLDEN) return;
    const kept = readTranscripts<DrawingTranscript>("drawing").flatMap(([, all]) => all);
    assert.deepEqual(
      transcript,
      kept.find((other) => other.name === name),
    );
  });
}

const about = (range: Range, what: string) => range.heard.filter((event) => event.slice(1).startsWith(what));

/** Returns a function that records a position in each drawn frame, and one that returns the movements between those positions. */
function tracker(place: (scene: Volley) => number | undefined): [(scene: Volley) => void, () => number[]] {
  const places: number[] = [];
  const note = (scene: Volley) => void places.push(...[place(scene) ?? []].flat());
  return [note, () => places.slice(1).map((x, at) => x - (places[at] as number))];
}

recorded("the own ship follows the node's pace without a jerk, for a second", 0.01, (range) => {
  const [note, strides] = tracker(({ ships }) => ships.get(1)?.x);
  range.controls = { dx: 4 };
  range.pass(100);
  range.pace(500);
  range.pass(1400, note);
  assert.deepEqual(
    strides().filter((stride, at, all) => stride !== all[at - 1]),
    [2, 1, 2],
  );
  assert.equal(strides().filter((stride) => stride === 1).length, 42);
});

recorded("a shot appears at once, flies evenly through the server's first frame of it, and goes once", 0.01, (range) => {
  const [note, strides] = tracker(({ shots }) => shots.get("1:1")?.x);
  range.press({ fire: 12 }, note);
  assert.deepEqual([range.scene.shots.get("1:1")?.x, range.world.state.shots.size], [0.3125, 0]);
  range.pass(300, note);
  assert.equal(range.world.state.shots.size, 1);
  range.pass(700, note);
  assert.deepEqual([new Set(strides()), strides().length], [new Set([7.6875 / 2]), 21]);
  assert.deepEqual([range.heard.sort(), range.me.mispredictions], [["+ships.marks 1 1", "+shots 1:1", "-shots 1:1"], 0]);
});

recorded("shots that are gone before the server has them do not come again, and nor do nested rows", 0.01, (range) => {
  range.controls = { dx: 1.3, fire: 2 };
  range.pass(200);
  range.controls = { dx: 0 };
  range.pass(600);
  assert.deepEqual(
    about(range, "shots").sort(),
    ["+", "-"].flatMap((sign) => [1, 2, 3, 4].map((n) => `${sign}shots 1:${n}`)),
  );
  const marks = ["+ships.marks 1 1", "+ships.marks 1 0", "-ships.marks 1 0", "~ships.marks 1 1", "+ships.marks 1 0"];
  assert.deepEqual([about(range, "ships"), range.me.mispredictions], [marks, 0]);
});

recorded("a shot that the server never makes goes away, and one that it removes goes with that frame", 0.01, (range) => {
  range.judge = ({ dx }) => ({ dx });
  range.press({ fire: 50 });
  range.pass(400);
  assert.deepEqual([about(range, "shots"), range.me.mispredictions], [["+shots 1:1", "-shots 1:1"], 1]);
  range.judge = (input) => input;
  range.press({ fire: 50 });
  range.pass(400);
  range.state.shots.clear();
  range.pass(400, ({ shots }) => assert.equal(shots.size, range.world.state.shots.size));
  assert.deepEqual([about(range, "shots").length, range.scene.shots.size, range.me.mispredictions], [4, 0, 1]);
});

recorded("one input moves a ship, the ball and a crate, which is taken and let go without a jump", 0.01, (range) => {
  const [note, strides] = tracker(({ crates }) => crates.get(1)?.x);
  range.controls = { dx: 6 };
  range.press({ grab: true }, note);
  range.pass(500, (scene) => {
    const x = scene.ships.get(1)?.x as number;
    assert.deepEqual([scene.crates.get(1)?.x, scene.ball.x], [40 + x, x / 3]);
    note(scene);
  });
  range.press({ grab: true }, note);
  range.pass(1200, note);
  assert.ok(Math.max(...strides().map(Math.abs)) < 6, `${strides()}`);
  assert.ok(Math.abs((range.scene.crates.get(1)?.x as number) - 106) < 0.01);
  assert.deepEqual([range.heard, range.me.mispredictions], [[], 0]);
});

recorded("a shot that the server has elsewhere is moved there gradually", 10, (range) => {
  const [note, strides] = tracker(({ shots }) => shots.get("1:1")?.x);
  range.press({ fire: 50 }, note);
  range.pass(300, note);
  (range.state.shots.get("1:1") ?? assert.fail()).x += 40;
  range.pass(900, note);
  assert.ok(Math.max(...strides()) < 4 + 10);
  assert.ok(Math.abs(strides().reduce((sum, stride) => sum + stride - 7.6875 / 2, -40)) < 0.05);
  assert.deepEqual([about(range, "shots"), range.me.mispredictions], [["+shots 1:1"], 1]);
});

recorded("the rows of others come and go when they are drawn, and a list's events name its items", 0.01, (range) => {
  range.state.ships.set(2, { ...ship(9), marks: new Map([[7, { n: 1 }]]) });
  range.state.shots.set("2:1", { by: 2, x: 0, life: 4 });
  range.state.cards = [5, 5, 6];
  range.pass(150);
  assert.deepEqual([range.world.state.ships.size, range.heard], [2, []]);
  range.state.ships.delete(2);
  range.pass(400);
  const came = ["-cards 4", "+cards 6", "+ships 2", "+shots 2:1", "+ships.marks 2 7"];
  assert.deepEqual(range.heard, [...came, "-ships.marks 2 7", "-ships 2", "-shots 2:1"]);
});

recorded("a hidden tab hears only of the difference, in which a key that was used again is another row", 0.01, (range) => {
  range.state.ships.set(2, ship()).set(3, ship());
  range.pass(300);
  range.state.ships.clear();
  range.state.ships.set(3, ship()).set(4, ship());
  range.pass(100, "hidden");
  range.state.ships.set(1, ship(5)).set(2, ship(7)).delete(4);
  range.heard.length = 0;
  range.pass(1500, "hidden");
  assert.deepEqual(range.heard, []);
  range.pass(400);
  assert.deepEqual(range.heard.sort(), ["+ships 1", "+ships 2", "-ships 1", "-ships 2"]);
});

recorded("rows outlast a resume and an upgrade, and after a transfer the new seat's rows are predicted", 0.01, (range) => {
  range.controls = { dx: 2 };
  range.press({ fire: 50 });
  range.resume();
  range.pass(300);
  range.press({ fire: 50 });
  range.upgrade();
  range.pass(500);
  assert.deepEqual(range.heard.splice(0), ["+shots 1:1", "+ships.marks 1 1", "+shots 1:2", "+ships.marks 1 0"]);
  range.transfer(7);
  range.pass(200);
  range.press({ fire: 50 });
  assert.deepEqual([[...range.scene.shots.keys()], [...range.scene.ships.keys()]], [["7:1"], [7]]);
  assert.deepEqual([about(range, "crates"), range.me.mispredictions], [["-crates 1", "+crates 1"], 0]);
});

test("whatever happens, a row that lasts is added once, and the drawing comes to rest at the state", () => {
  for (let seed = 1; seed <= 8; seed++) {
    const range = new Range(seed);
    const below = (end: number) => Math.floor(range.chance() * end);
    const isWild = seed % 2 === 0;
    range.lag = () => 30 + below(120);
    range.judge = (input) => (isWild && !below(8) ? { dx: 0 } : input);
    const calm = [
      () => range.resume(),
      () => range.upgrade(),
      () => range.pass(50 * below(60), "hidden"),
      () => range.state.shots.delete([...range.state.shots.keys()][0] ?? ""),
      () => range.state.shots.set(`2:${range.now}`, { by: 2, x: 0, life: 1 + below(9) }),
      () => range.state.ships.delete(9) || range.state.ships.set(9, { ...ship(), marks: new Map([[below(3), { n: 0 }]]) }),
      () => range.state.cards.splice(below(3), below(2), ...[below(4)].slice(below(2))),
      () => Object.assign(range.state.crates.get(1) ?? {}, { holder: below(3) }),
    ];
    const wild = [
      () => range.transfer(1 + below(2)),
      () => range.state.ships.delete(range.match.seat) || range.state.ships.set(range.match.seat, ship()),
      () => range.state.crates.delete(1) || range.state.crates.set(1, { holder: below(3), x: 0 }),
      () => {
        range.me.stop();
        range.pass(50 * below(8));
        range.me = range.world.predictRows(NAMES, act, { tick: glide });
      },
    ];
    for (let turn = 0; turn < 120; turn++) {
      range.press({ dx: below(50) / 7, fire: below(3) ? 0 : 1 + below(15), grab: !below(9) });
      const all = isWild ? [...calm, ...wild] : calm;
      all[below(3 * all.length)]?.();
    }
    range.controls = undefined;
    range.pass(5000);
    const near = (scene: Volley) => JSON.parse(JSON.stringify(scene, (_, v) => (v instanceof Map ? Object.fromEntries(v) : v)));
    assert.deepEqual(near(range.scene), near(range.world.state), `seed ${seed}`);
    if (isWild) continue;
    const added = range.heard.filter((event) => /^\+(shots|ships 1|crates)/.test(event));
    assert.ok(added.length > 20);
    assert.deepEqual(added, [...new Set(added)], `seed ${seed}`);
  }
});

test("a step function may read and write the rest of the state, and spawn an object of a class that lacks fields", () => {
  class Shot {
    by = 1;
    x = 0.3;
  }
  const range = new Range();
  range.me.stop();
  range.me = range.world.predictRows(["shots.by"], ({ shots, crates, cards }: Volley) => {
    shots.set(`${cards.pop()}`, new Shot() as never);
    crates.clear();
  });
  range.pass(25);
  assert.deepEqual([...range.scene.shots], [["5", { by: 1, x: 0.3125, life: 0 }]]);
  assert.deepEqual([range.world.state.cards, range.scene.crates.size, range.me.state?.crates.size], [[4, 5, 5], 1, 0]);
});

test("when a prediction stops, the past is drawn in its place with the same objects", () => {
  const range = new Range();
  range.controls = { dx: 3 };
  range.pass(500);
  range.press({ fire: 9 });
  range.heard.length = 0;
  range.me.stop();
  range.pass(25);
  assert.deepEqual(range.heard, ["-ships.marks 1 1", "-shots 1:1"]);
  const x = range.scene.ships.get(1)?.x as number;
  assert.ok(
    x < (range.world.state.ships.get(1)?.x as number) && Math.abs(range.scene.ball.x - x / 3) < 1e-9,
    `${x}, ${range.scene.ball.x}`,
  );
});

test("a row of `predict` and the rows in it keep their objects, and handlers run to the end of the match", async () => {
  const stage = new Stage();
  stage.lag = () => 60;
  stage.logic = () => stage.state.cars.get(1)?.hand.push(7);
  const world = await stage.world();
  stage.run();
  const heard: unknown[] = [];
  const own = world.at().cars.get(1);
  world.onShown("cars", { add: (row, key) => heard.push(row === world.at().cars.get(key) && key), remove: (_, key) => heard.push(-key) });
  world.onShown("cars.hand", { add: (card, _, parents) => heard.push([card, parents]) });
  world.onShown("round", { change: (round, _, before) => heard.push(`${before} to ${round}`) });
  assert.deepEqual(heard.splice(0), [1]);
  const draw = async (frames: number) => {
    for (let frame = 0; frame < frames; frame++) await stage.clock.pass(20).then(() => assert.equal(world.at().cars.get(1), own));
  };
  const me = world.predict("cars", 1, (car) => car.hand.push(7));
  me.advance(stage.clock.now, () => 1);
  await draw(1);
  assert.deepEqual(heard.splice(0), [[7, [1]]]);
  await draw(20);
  me.stop();
  stage.state.cars.set(2, car());
  stage.state.round = 3;
  await stage.clock.pass(120);
  world.close();
  await draw(10);
  assert.deepEqual([heard, own?.hand, stage.uncaught], [[2, "0 to 3"], [7], []]);
});

test("predictRows and onShown name what is wrong with their arguments", () => {
  const { world, now } = new Range();
  for (const name of ["cards", "ships.marks", "shots.x", "nothing"]) {
    assert.throws(() => world.predictRows([name as never], act), new RegExp(`"${name}" is none`));
  }
  assert.throws(() => world.predictRows("ships" as never, act), /a list of names/);
  assert.throws(() => world.predictRows(["shots", "shots.by"], act), /has two for "shots"/);
  assert.throws(() => world.predictRows(NAMES, act, { hz: 241 }), /hz is above 0/);
  assert.throws(() => world.onShown("cars" as never, {}), /the state has no "cars"/);
  const me = world.predictRows(["shots.by"], ({ shots }) => shots.set(5 as never, { by: 1, x: 0, life: 1 }));
  assert.throws(() => me.advance(now, () => ({ dx: 0 })), /the keys of "shots" are texts, not 5/);
});
