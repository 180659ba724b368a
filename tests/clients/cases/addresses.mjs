// Client test cases in which the server's host name has several addresses, or gets a new one.

import assert from "node:assert/strict";
import { SOCKET } from "../rig/front.mjs";

/** @typedef {import("../rig/scene.mjs").Scene} Scene */

/**
 * @param {string} silent
 * @param {string} working
 */
const hidden = (silent, working) => async (/** @type {Scene} */ scene) => {
  scene.resolveTo(silent, working);
  await scene.front.listen(working);
  await scene.silence(silent);
  const probe = await scene.probe();
  // A registration is never repeated after it may have been sent, so it shows that the client tells the two failures apart.
  await probe.do("register", scene.login);
  await probe.online();
  assert.equal(scene.front.count("/v1/auth/register"), 1);
};

/** @param {"refuses" | "is silent"} old */
const moved = (old) => async (/** @type {Scene} */ scene) => {
  const { front } = scene;
  scene.resolveTo("127.0.0.2");
  await front.listen("127.0.0.2");
  const { probe, player } = await scene.guest();
  scene.resolveTo("127.0.0.3");
  front.close();
  if (old === "is silent") await scene.silence("127.0.0.2");
  await front.listen("127.0.0.3");
  await probe.until("a socket comes to the new address", () => front.count(SOCKET) > 1);
  await probe.do("credentials");
  await scene.assertKept(probe, player);
};

/** @type {import("../rig/scene.mjs").Cases} */
export default {
  "a silent ::1 does not hide 127.0.0.1": hidden("::1", "127.0.0.1"),
  "a silent 127.0.0.1 does not hide ::1": hidden("127.0.0.1", "::1"),
  "a silent address does not hide another of its family": hidden("127.0.0.1", "127.0.0.2"),
  "a name's new address is found when the old one refuses": moved("refuses"),
  "a name's new address is found when the old one is silent": moved("is silent"),

  async "an account call alone finds a name's new address"(scene) {
    scene.resolveTo("127.0.0.2");
    await scene.front.listen("127.0.0.2");
    const probe = await scene.probe();
    assert.equal((await probe.ask("login", scene.login)).error, "unauthenticated");
    scene.resolveTo("127.0.0.3");
    scene.front.close();
    await scene.front.listen("127.0.0.3");
    await probe.do("guest");
    await probe.online();
  },
};
