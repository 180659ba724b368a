// The cases that a node and both mocks answer alike, on the mock backend.

import { assertEqual, MockBackend, MockHost, test } from "rookery/testing";
import suite from "../../../rules/cases.json";
import * as script from "./cases.ts";

test("the mock answers the shared cases", () => {
  const host = new MockHost(script.default, { backend: new MockBackend(script) });
  const seat = host.join("ana");
  host.message(seat, null as never);
  host.advance(60_000);
  assertEqual<unknown>(host.heard(seat), [{ passed: suite.cases.map(([name]) => name), failed: [] }]);
});
