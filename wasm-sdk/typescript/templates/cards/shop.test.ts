import { assertEqual, assertThrows, MockBackend, test } from "rookery/testing";
import * as script from "./match.ts";
import { PRICES } from "./shared/backs.ts";

const player = "Rook";

function withGold(gold: number) {
  const backend = new MockBackend(script);
  backend.commit((commit) => commit.add(player, "gold", gold));
  return backend;
}

test("a back is paid for once", () => {
  const backend = withGold(PRICES.blue + 1);
  for (const back of ["blue", "red", "blue"]) backend.call("wear", back, { player });
  assertThrows(() => backend.call("wear", "plum", { player }), "Not enough gold");
  assertThrows(() => backend.call("wear", "constructor", { player }), "no such back");
  assertEqual(backend.call("shop", null, { player }), { gold: 1, owned: ["red", "blue"], worn: "blue" });
});

test("two purchases at once cannot spend the same gold", () => {
  const backend = withGold(PRICES.plum);
  const meanwhile = () => backend.call("wear", "blue", { player });
  assertThrows(() => backend.call("wear", "plum", { player, meanwhile }), "Not enough gold");
  assertEqual(backend.counter(player, "gold"), PRICES.plum - PRICES.blue);
});
