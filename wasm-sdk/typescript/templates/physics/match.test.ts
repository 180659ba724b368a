import { assert, assertEqual, MockHost, test } from "rookery/testing";
import Football from "./match.ts";
import { autopilot } from "./shared/autopilot.ts";
import { run, STEP_HZ } from "./shared/running.ts";
import { BALL } from "./shared/state.ts";
import type { Controls } from "./shared/types.ts";

/** Sets up a match of two players, in which only the red one plays. */
function begin() {
  const host = new MockHost(Football);
  const [rook, wren] = [host.join("Rook"), host.join("Wren")];
  // Ticks fall on whole milliseconds. From half-way between two of them, each step has exactly one.
  host.advance(8);
  const found = <Row>(row: Row | undefined): Row => {
    assert(row);
    return row;
  };
  const runner = () => found(host.game.state.runners.get(rook));
  const ball = () => found(host.game.state.things.get(BALL));
  const all = (kind: string) => [...host.game.state.things.values()].filter((thing) => thing.kind === kind);
  const step = (input: Controls = autopilot(runner(), ball())): void => {
    host.message(rook, input);
    host.advance(1000 / STEP_HZ);
  };
  const playUntil = (isDone: () => unknown): void => {
    for (let steps = 0; !isDone(); steps++, step()) assert(steps < 120 * STEP_HZ, "not within two minutes");
  };
  return { host, wren, runner, ball, all, step, playUntil };
}

test("goals win the game, and the next one begins", () => {
  const { host, wren, ball, playUntil } = begin();
  playUntil(() => host.game.state.cheer?.hasWon);
  assertEqual(host.view(wren).cheer, { team: "red", hasWon: true });
  assertEqual(host.recording.marks.at(-1)?.text, "Goal for red");
  host.advance(4100);
  assertEqual([host.view(wren).goals, ball().x], [{ red: 0, blue: 0 }, 0]);
  assertEqual([host.misfits, host.node.lines], [[], []]);
});

test("a player who meets nothing is exactly where the page predicts, also at the edge of the ground", () => {
  const { runner, step } = begin();
  const predicted = { ...runner() };
  for (let steps = 0; steps < 300; steps++) {
    const input: Controls = { type: "run", x: steps < 200 ? -1 : 0.3, y: Math.sin(steps / 30), kick: steps % 50 < 10 };
    run(predicted, input);
    step(input);
    assertEqual({ ...runner() }, predicted);
  }
});

test("a player cannot run through another", () => {
  const { host, wren, runner, step } = begin();
  const other = host.game.state.runners.get(wren);
  assert(other);
  for (let steps = 0; steps < 400; steps++) {
    const [x, y] = [other.x - runner().x, other.y - runner().y];
    assert(Math.hypot(x, y) > 1);
    step({ type: "run", x: Math.sign(x), y: Math.sign(y), kick: false });
  }
  assert(other.x > 10, "the other one was not pushed");
});

test("the ball breaks a crate, and another comes", () => {
  const { host, ball, all } = begin();
  const { x, y } = all("crate")[1];
  ball().body.setLinvel({ x: 2 * x, y: 2 * y }, true);
  host.advance(700);
  assertEqual(all("crate").length, 7);
  host.game.kickOff();
  host.advance(5000);
  assertEqual(all("crate").length, 8);
});

test("the ball turns a bar around its joint", () => {
  const { host, ball, all } = begin();
  const [bar] = all("bar");
  ball().body.setLinvel({ x: 2, y: 2 * bar.y }, true);
  host.advance(800);
  assert(Math.abs(bar.angle) > 0.3 && Math.hypot(bar.x - bar.home.x, bar.y - bar.home.y) < 0.01);
});

test("a new version continues with the ball in flight", () => {
  const [steady, upgraded] = [begin(), begin()];
  for (const { ball, playUntil } of [steady, upgraded]) playUntil(() => ball().x > 1);
  upgraded.host.upgrade();
  for (const { host } of [steady, upgraded]) host.advance(100);
  assert(upgraded.ball().x > 2, "the ball has stopped");
  assertEqual(upgraded.host.view(upgraded.wren), steady.host.view(steady.wren));
});

test("a goal counts after an upgrade in mid-game, and the kick-off comes after another", () => {
  const { host, wren, ball, playUntil } = begin();
  playUntil(() => ball().x > 1);
  host.upgrade();
  playUntil(() => host.game.state.cheer);
  host.upgrade();
  host.advance(1600);
  assertEqual([host.view(wren).goals, ball().x], [{ red: 1, blue: 0 }, 0]);
});
