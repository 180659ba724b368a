// Tests that a client with several addresses signs in at the one that answers first, and keeps the others.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Rookery, type SocketClass } from "../src/index.js";

/** Tries to sign in while all HTTP fails. A socket to `near` opens, one to `dead` closes, and others stay silent. */
async function attempt(hosts: string[], times = 1): Promise<{ asked: string[]; dialled: number; open: number }> {
  const seen = { asked: [] as string[], dialled: 0, open: 0 };
  class Socket {
    onopen?: () => void;
    onclose?: () => void;
    constructor(url: string) {
      seen.dialled++;
      seen.open++;
      if (url.includes("dead")) queueMicrotask(() => this.onclose?.());
      if (url.includes("near")) setTimeout(() => this.onopen?.());
    }
    close(): void {
      seen.open--;
    }
  }
  const fetch = async (url: unknown) => {
    seen.asked.push(new URL(String(url)).host);
    throw new Error("down");
  };
  const urls = hosts.map((host) => `http://${host}`);
  const game = new Rookery(urls, { WebSocket: Socket as unknown as SocketClass, fetch });
  for (let time = 0; time < times; time++) await assert.rejects(game.guest(), { code: "network" });
  return seen;
}

test("the address that answers first is asked first, and the others after it", async () => {
  assert.deepEqual(await attempt(["far", "dead", "near"]), { asked: ["near", "far", "dead"], dialled: 3, open: 0 });
  assert.deepEqual((await attempt(["dead1", "dead2"])).asked, ["dead1", "dead2"]);
});

test("the next sign-in searches again only if no address has answered", async () => {
  assert.equal((await attempt(["dead1", "dead2"], 2)).dialled, 4);
  assert.equal((await attempt(["dead", "near"], 2)).dialled, 2);
});

test("a single address is not probed, and every address must be a URL", async () => {
  assert.deepEqual(await attempt(["far"]), { asked: ["far"], dialled: 0, open: 0 });
  for (const urls of [[], ["http://near", "nonsense"]]) assert.throws(() => new Rookery(urls), TypeError);
});
