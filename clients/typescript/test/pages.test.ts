import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Rookery } from "../src/index.js";
import { load } from "./window.js";

test("the client in the server's own pages is what these sources make", () => {
  const files = ["--outfile=build/client.js", "--state=build/state.js", "--backend=build/backend.js", "--msgpack=build/msgpack.js"];
  const made = spawnSync("npm", ["run", "--silent", "pages", "--", ...files], { encoding: "utf8" });
  assert.equal(made.stderr, "");
  for (const file of ["client.js", "state.js", "backend.js", "msgpack.js"]) {
    const isSame = readFileSync(`build/${file}`, "utf8") === readFileSync(`../../node/assets/${file}`, "utf8");
    assert.ok(isSame, `run \`npm run pages\`, and commit node/assets/${file}`);
  }
});

test("the bundle shortens no method of the client", () => {
  assert.deepEqual(Object.getOwnPropertyNames(load({}).Rookery.prototype), Object.getOwnPropertyNames(Rookery.prototype));
});
