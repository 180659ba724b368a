import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";

test("the examples of the documentation have the types that they should have", () => {
  const pages = ["README.md", "../../docs/reference/clients.md"].map((page) => readFileSync(page, "utf8"));
  const examples = pages.flatMap((page) => [...page.matchAll(/^```ts\n(.*?)^```/gms)].map((match) => match[1] ?? ""));
  assert.ok(examples.length >= 5);
  mkdirSync("build/examples", { recursive: true });
  for (const [index, example] of examples.entries()) writeFileSync(`build/examples/${index}.ts`, example);
  // The module whose functions an example calls.
  writeFileSync("build/match.ts", "export declare const functions: { buy(ctx: object, item: string): Promise<{ gold: number }> };");
  const options = {
    rootDir: "../..",
    types: ["node"],
    noUnusedLocals: false,
    noEmit: true,
    paths: { "@rookery/client": ["../../src/index.ts"], "@rookery/client/*": ["../../src/*.ts"] },
  };
  writeFileSync(
    "build/examples/tsconfig.json",
    JSON.stringify({ extends: "../../tsconfig.json", compilerOptions: options, files: examples.map((_, index) => `${index}.ts`) }),
  );
  const { stdout } = spawnSync("node_modules/.bin/tsc", ["-p", "build/examples"], { encoding: "utf8" });
  assert.equal(stdout, "");
});
