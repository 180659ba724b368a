// Tests `pace` in a manifest: its validation, and how the mock host applies it. The node's input buffers are in node/executor.

import type { Context, Manifest, Seat } from "rookery";
import { assertEqual, assertThrows, MockHost, test } from "rookery/testing";

/** Returns a mock host whose match records the type of each input, and `|` for each tick. */
function raceOf(manifest: Partial<Manifest>) {
  return new MockHost(
    class {
      static manifest = { name: "race", tickHz: 20, ...manifest };
      calls = "";

      message(ctx: Context, seat: Seat, input: unknown) {
        const { type } = input as { type: string };
        this.calls += type;
        if (type === "k") ctx.kick(seat, "out");
      }

      tick() {
        this.calls += "|";
      }
    },
  );
}

test("steps wait for their ticks, and other inputs keep their place", () => {
  const host = raceOf({ pace: { hz: 40, except: ["h"] } });
  const seat = host.join("Rook");
  for (const type of "habhcde") host.message(seat, { type });
  assertEqual(host.game.calls, "h");
  host.advance(200);
  assertEqual(host.game.calls, "habh|cd|e||");
});

test("seats take turns to begin, and the inputs of one that is gone are dropped", () => {
  const host = raceOf({ pace: true });
  const [rook, wren] = [host.join("Rook"), host.join("Wren")];
  for (const type of "akb") host.message(rook, { type });
  for (const type of "xyz") host.message(wren, { type });
  host.advance(150);
  assertEqual(host.game.calls, "xa|ky|z|");
});

test("a pace that cannot be followed is refused with the reason", () => {
  assertThrows(() => raceOf({ pace: { hz: 30 } }), "multiple of `tickHz`, which is 20");
  assertThrows(() => raceOf({ pace: true, tickHz: 0 }), "needs `tickHz`");
  for (const pace of [30, "yes", ["chat"], { rate: 20 }, { except: "chat" }]) {
    assertThrows(() => raceOf({ pace: pace as Manifest["pace"] }), "must be true or like");
  }
});
