// Tests what carries over when the player gets a new seat.

import assert from "node:assert/strict";
import { test } from "node:test";
import { car, Stage } from "./stage.js";

const RESTORED = { type: "match.kicked", reason: "restored" };

test("onField follows the player's seat, whether its row comes before or after it", async () => {
  const stage = new Stage();
  const synced = await stage.world();
  const log: string[] = [];
  const stop = synced.onField("cars", stage.match.seat, "hp", (hp, before, seat) => log.push(`${seat}: ${before}>${hp}`));
  const sit = async (seat: number, how: () => void) => {
    log.length = 0;
    stage.seat = seat;
    stage.state.cars.set(1, car({ hp: -seat })).set(seat, car({ hp: seat }));
    how();
    await stage.clock.pass(3000);
    return log;
  };
  assert.deepEqual(await sit(2, () => stage.push(RESTORED)), ["2: undefined>2"]);
  assert.deepEqual(await sit(3, () => stage.cut()), ["3: undefined>3"]);
  assert.deepEqual(await sit(2, () => stage.transfer(stage.state, 2)), ["2: undefined>2"]);
  stop();
  assert.deepEqual(await sit(5, () => stage.cut()), []);
});

test("a new seat whose row is known is predicted before the next frame", async () => {
  const stage = new Stage();
  stage.state.cars.set(2, car({ hp: 7 }));
  const prediction = (await stage.world()).predict("cars", 1, (own) => own.hp++);
  Object.assign(stage, { seat: 2, hasView: false }).push(RESTORED);
  await stage.clock.pass(50);
  assert.equal(prediction.row?.hp, 7);
});

test("a refused rejoin ends the match with a plain object that has the game's text", async () => {
  const match = await new Stage().join();
  const heard: unknown[] = [];
  match.on("over", (_, result) => heard.push(structuredClone(result)));
  const result = { code: "match.refused", message: "refused", details: { reason: "members only" } };
  match.hear({ is: "over", why: "refused", result });
  assert.deepEqual(heard, [{ ...result, message: "members only" }]);
});
