import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Rookery } from "../src/index.js";
import { load } from "./window.js";

test("the client in the server's own pages is what these sources make", () => {
  const parts = ["state", "backend", "watch", "msgpack"];
  const files = ["--outfile=build/client.js", ...parts.map((part) => `--${part}=build/${part}.js`)];
  const made = spawnSync("npm", ["run", "--silent", "pages", "--", ...files], { encoding: "utf8" });
  assert.equal(made.stderr, "");
  for (const file of ["client", ...parts].map((part) => `${part}.js`)) {
    const isSame = readFileSync(`build/${file}`, "utf8") === readFileSync(`../../node/assets/${file}`, "utf8");
    assert.ok(isSame, `run \`npm run pages\`, and commit node/assets/${file}`);
  }
});

test("the bundle shortens no method of the client", () => {
  assert.deepEqual(Object.getOwnPropertyNames(load({}).Rookery.prototype), Object.getOwnPropertyNames(Rookery.prototype));
});
