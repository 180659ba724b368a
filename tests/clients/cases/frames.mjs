// Client test cases with a frame that is hard or impossible to parse. The match resends it after each reconnect, until the client confirms
// it.

import assert from "node:assert/strict";
import { sleep } from "../../rig/waiting.mjs";
import { SOCKET } from "../rig/front.mjs";

/** @typedef {import("../rig/scene.mjs").Scene} Scene */

/** Valid JSON texts that some parsers reject. A player can send them, and a match can relay them. */
const RELAYED = [
  ...[127, 255, 256, 1023, 1024, 2000].map((depth) => "[".repeat(depth) + "]".repeat(depth)),
  `${'{"a\\"]":'.repeat(2000)}"}\\\\"${"}".repeat(2000)}`,
  `[1e999,-1e999,1e-999,1e99999999999,0e99999999999,-0,1E+2,18446744073709551616,${"9".repeat(400)},0.${"1".repeat(400)}]`,
  '{"\\u0000":"a\\u0000b","":"\\/\\b\\f\\uffff\\ufeff"}',
  '["\ufeff\u2028\u007f\uffff\u{10ffff}"]',
  '{"a":1,"a":{"a":2},"__proto__":null}',
  '{"$serde_json::private::RawValue":1,"b":{"$serde_json::private::Number":"x"}}',
];

/**
 * Seats a guest, and has the match send a frame that `spoil` changes each time that it passes.
 * @param {Scene} scene
 * @param {(frame: string) => string | Buffer} spoil
 */
async function meet(scene, spoil) {
  const { probe, player } = await scene.guest();
  await probe.do("join");
  let hasMet = false;
  scene.front.rewrite = (payload) => {
    if (!payload.includes('"spoil"')) return payload;
    hasMet = true;
    return Buffer.from(spoil(String(payload)));
  };
  await probe.do("send", { data: { text: "spoil" } });
  await probe.until("the frame is sent", () => hasMet);
  return { probe, player };
}

/** @param {(frame: string) => string} spoil */
const endsInAnError = (spoil) => async (/** @type {Scene} */ scene) => {
  const { probe, player } = await meet(scene, spoil);
  await probe.until("the client gives up", () => probe.state.link === "offline" || scene.front.count(SOCKET) > 10);
  await sleep(1000);
  assert.deepEqual([probe.state.link, probe.state.why, scene.front.count(SOCKET)], ["offline", "bad_message", 3]);
  await scene.assertKept(probe, player);
};

/**
 * Builds a case that checks that a client does not reconnect in a tight loop on a bad frame. It may read the frame, give up, or back off.
 * @param {(frame: string) => string | Buffer} spoil
 */
const doesNotLoop = (spoil) => async (/** @type {Scene} */ scene) => {
  const { probe, player } = await meet(scene, spoil);
  await sleep(5000);
  assert.ok(scene.front.count(SOCKET) <= 12, `${scene.front.count(SOCKET)} connections in 5 s`);
  scene.front.rewrite = (payload) => payload;
  await scene.assertKept(probe, player);
};

/** @type {import("../rig/scene.mjs").Cases} */
export default {
  async "half an emoji arrives, on the same connection"(scene) {
    const { probe } = await scene.guest();
    await probe.do("join");
    const inputs = [
      { text: "gg😀", to: 3 },
      { text: "😀gg", from: 1 },
      { text: "😀😀😀", from: 1, to: 5 },
      { text: "\\ud83d is text, \\😀", to: 18 },
      { text: "whole 😀" },
    ];
    for (const data of inputs) await probe.do("send", { data });
    await probe.until("all messages arrive", () => probe.data.length >= inputs.length || scene.front.count(SOCKET) > 1);
    const sent = inputs.map(({ text, from, to }) => text.slice(from, to));
    assert.deepEqual(probe.data, scene.launcher.keepsLoneSurrogates ? sent : sent.map((text) => text.toWellFormed()));
    assert.equal(scene.front.count(SOCKET), 1);
  },

  async "one unreadable frame costs a connection and no message"(scene) {
    const { probe } = await meet(scene, (frame) => (scene.front.count(SOCKET) === 1 ? frame.slice(0, -1) : frame));
    await probe.until("the message arrives", () => probe.data.length);
    assert.deepEqual([probe.data, scene.front.count(SOCKET)], [["spoil"], 2]);
  },

  "a frame that is never JSON ends in an error": endsInAnError((frame) => frame.slice(0, -1)),
  "a frame that is never a message ends in an error": endsInAnError(() => "[]"),
  "a frame that is never UTF-8 causes no loop": doesNotLoop((frame) => Buffer.from(frame.replace("spoil", "\xff"), "latin1")),

  async "any JSON that a match relays arrives, on the same connection"(scene) {
    const { front } = scene;
    const { probe } = await scene.guest();
    await probe.do("join");
    for (const [at, json] of RELAYED.entries()) {
      front.rewrite = (payload) => (payload.includes('"spoil"') ? Buffer.from(String(payload).replace('"spoil"', json)) : payload);
      await probe.do("send", { data: { text: "spoil" } });
      await probe.until("the message arrives", () => probe.data.length > at || front.count(SOCKET) > 1);
      assert.deepEqual([probe.state.link, front.count(SOCKET)], ["online", 1], json.slice(0, 60));
    }
  },
};
