import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { golden } from "./golden.js";
import { readReference, writeTypes } from "./reference.js";

const reference = readReference(readFileSync("../../docs/reference/protocol.md", "utf8"));

test("the types are those of docs/reference/protocol.md", () => {
  const types = writeTypes(reference);
  if (process.env.ROOKERY_WRITE_GOLDEN) writeFileSync("src/protocol.ts", types);
  assert.equal(readFileSync("src/protocol.ts", "utf8"), types);
});

test("every message that the server can write is in the types, with all of its fields", () => {
  const known = new Map([...reference.answers, ...reference.pushes, ...reference.types].map((section) => [section.title, section]));
  const seen = new Set<string>();
  for (const { name, json } of golden()) {
    const title = json.type === "error" ? "Refusal" : json.type;
    const section = known.get(title);
    assert.ok(section, `${name}: ${title} has no type`);
    seen.add(title);
    const fields = section.fields.map((field) => field.name);
    for (const field of Object.keys(json)) {
      if (field !== "type" && field !== "id") assert.ok(fields.includes(field), `${name}: the type has no ${field}`);
    }
    for (const field of section.fields.filter((field) => !field.isOptional)) {
      assert.ok(field.name in json, `${name}: the server does not always send ${field.name}`);
    }
  }
  for (const section of [...reference.answers, ...reference.pushes])
    assert.ok(seen.has(section.title), `${section.title} is in no golden file`);
});
