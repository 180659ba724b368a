// Client test cases in which the node has carried out a request, but its response is cut off.

import assert from "node:assert/strict";
import { REFRESH, wire } from "../rig/front.mjs";

/** @typedef {(answer: import("../rig/front.mjs").Answer) => string} Cut */

/** @type {Record<string, Cut>} */
const CUTS = {
  "before its first byte": () => "",
  "in its headers": (answer) => wire(answer).slice(0, 30),
  "after its headers": (answer) => wire(answer).slice(0, -answer.body.length),
  "in its body": (answer) => wire(answer).slice(0, -20),
  "in a body without a length": (answer) =>
    wire(answer)
      .replace(/content-length.*\r\n/, "")
      .slice(0, -20),
  "by a proxy that corrects the length": (answer) => wire({ ...answer, body: answer.body.slice(0, -20) }),
};

/** @type {import("../rig/scene.mjs").Cases} */
export default {
  async "a cut refresh does not cost a guest's only token"(scene) {
    const { front } = scene;
    const { probe, player } = await scene.guest();
    for (const [kind, cut] of Object.entries(CUTS)) {
      const before = front.count(REFRESH);
      front.deliver = (answer, path) => (path === REFRESH && front.count(REFRESH) === before + 1 ? cut : wire)(answer);
      front.expireTokens();
      assert.equal(await probe.do("resume"), true, `the store has an account before the cut ${kind}`);
      assert.equal(await probe.online(), player, `cut ${kind}`);
      assert.equal(front.count(REFRESH), before + 2, `the refresh that was cut ${kind} is repeated once`);
    }
    await scene.assertKept(probe, player);
  },

  async "a cut sign-in is a network error, and a registration is not repeated"(scene) {
    const { front, login } = scene;
    const probe = await scene.probe();
    for (const [at, [kind, cut]] of Object.entries(CUTS).entries()) {
      front.deliver = cut;
      assert.equal((await probe.ask("guest")).error, "network", `guest, cut ${kind}`);
      assert.equal((await probe.ask("register", { ...login, name: `${login.name}${at}` })).error, "network", `register, cut ${kind}`);
      assert.equal((await probe.ask("resetPassword", { ...login, code: "a code" })).error, "network", `reset, cut ${kind}`);
      assert.deepEqual([front.count("/v1/auth/register"), front.count("/v1/auth/reset")], [at + 1, at + 1], `cut ${kind}`);
      assert.equal(await probe.do("resume"), false, `the cut ${kind} has left an account`);
    }
  },
};
