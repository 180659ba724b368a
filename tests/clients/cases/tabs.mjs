// Client test cases in which two instances of a game share one stored account. A refresh token works once, and the node treats later reuse
// as theft.

import assert from "node:assert/strict";
import { within } from "../../rig/waiting.mjs";
import { REFRESH, wire } from "../rig/front.mjs";

/** @param {import("../rig/scene.mjs").Scene} scene */
async function twoTabs(scene) {
  const { probe: first, player } = await scene.guest();
  const second = await scene.probe();
  assert.equal(await second.do("resume"), true);
  assert.equal(await second.online(), player);
  return { tabs: [first, second], player };
}

/** @type {import("../rig/scene.mjs").Cases} */
export default {
  async "two tabs refresh in turn, each with the newest token"(scene) {
    const { front } = scene;
    const { tabs, player } = await twoTabs(scene);
    for (const at of [0, 1, 1, 0, 0, 1]) {
      const newest = front.issued.at(-1)?.refresh_token;
      front.expireTokens();
      await tabs[at].do("credentials");
      // The node would forgive the last token for 30 s.
      const used = JSON.parse(front.seen.findLast(({ path }) => path === REFRESH)?.body ?? "{}").refresh_token;
      assert.ok(used === newest, `tab ${at} has used a retired refresh token`);
    }
    for (const tab of tabs) await scene.assertKept(tab, player);
  },

  async "two tabs refresh at once, and both stay signed in"(scene) {
    const { front } = scene;
    const { tabs, player } = await twoTabs(scene);
    for (let round = 0; round < 3; round++) {
      const before = front.count(REFRESH);
      // The first answer waits for the other tab's refresh, which a lock may hold back.
      front.deliver = async (answer, path) => {
        if (path === REFRESH) await within(500, () => front.count(REFRESH) > before + 1);
        return wire(answer);
      };
      front.expireTokens();
      await Promise.all(tabs.map((tab) => tab.do("credentials")));
    }
    front.deliver = wire;
    for (const tab of tabs) await scene.assertKept(tab, player);
  },
};
