// Tests which senders a match accepts mail and transfers from, and what it learns about the sender.

import type { Context, Manifest, Player } from "rookery";
import { assertEqual, assertThrows, MockHost, test } from "rookery/testing";

function playing(accepts: Manifest["accepts"]) {
  class Zone {
    static manifest = { name: "zone", accepts };
    heard: string[] = [];
    join(_: Context, { transferredFrom, transferredFromModule }: Player): void {
      this.heard.push(`join ${transferredFrom} ${transferredFromModule}`);
    }
    receive(_: Context, sender: string, _data: unknown, module?: string): void {
      this.heard.push(`mail ${sender} ${module}`);
    }
  }
  return new MockHost(Zone, { kin: ["shop"] });
}

test("a match is told the module of a sender, and none of a client", () => {
  const host = playing(undefined);
  host.join("Rook", { transferredFromModule: "forged" });
  host.join("Crow", { transferredFrom: "a", transferredFromModule: "stranger" });
  host.join("Jay", { transferredFrom: host.id });
  host.receive("a b", null, "stranger");
  host.receive("c", null);
  assertEqual(host.game.heard, ["join undefined undefined", "join a stranger", "join mock zone", "mail a b stranger", "mail c zone"]);
});

test("a match that accepts its namespace refuses the others", () => {
  const host = playing("namespace");
  assertThrows(() => host.join("Crow", { transferredFrom: "a", transferredFromModule: "stranger" }), "accepts only its namespace");
  assertThrows(() => host.receive("a", null, "stranger"), "accepts only its namespace");
  host.join("Rook", { transferredFrom: "b", transferredFromModule: "shop" });
  host.receive("c", null);
  assertEqual([host.game.heard, host.node.seats.size], [["join b shop", "mail c zone"], 1]);
  assertThrows(() => playing("own" as never), "`accepts` of the manifest must be any or namespace");
});
