// Runs the cases that a node and both mock hosts must answer alike against the TypeScript mock backend.

import { Refusal } from "rookery";
import { assertEqual, MockBackend, MockHost, test } from "rookery/testing";
import suite from "../../../../protocol/rules/cases.json";
import * as script from "./cases.ts";

test("the mock answers the shared cases", () => {
  const host = new MockHost(script.default, { backend: new MockBackend(script) });
  const seat = host.join("ana");
  host.message(seat, null as never);
  host.advance(60_000);
  assertEqual<unknown>(host.heard(seat), [{ passed: suite.cases.map(([name]) => name), failed: [] }]);
});

test("the mock answers the shared cases of calls", () => {
  const backend = new MockBackend(script);
  const answer = (caller: string, key: string, data: unknown) => {
    try {
      if (caller === "hook") return { data: backend.call("hear", data, { key, headers: {} }) };
      return { data: backend.call("act", data, { key, player: caller === "player" ? "ana" : undefined }) };
    } catch (error) {
      return error instanceof Refusal ? { refused: error.message } : "failed";
    }
  };
  for (const [name, steps] of suite.calls as [string, [string, string, unknown, unknown][]][]) {
    for (const [step, [caller, key, data, expected]] of steps.entries()) {
      assertEqual([name, step, answer(caller, key, data)], [name, step, expected]);
    }
  }
});
