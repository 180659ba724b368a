// Tests the Elo rating calculation. The Rust SDK has the same cases.

import { elo } from "rookery";
import { assertEqual, assertThrows, test } from "rookery/testing";

/** `sides` is like `1100,1300@2 1000@1`: the ratings of each side, and its rank. */
function check(sides: string, expected: number[], k?: number): void {
  const parsed = sides.split(" ").map((side) => side.split("@"));
  const changes = elo(
    parsed.map(([ratings, rank]) => ({ ratings: JSON.parse(`[${ratings}]`), rank: Number(rank) })),
    k,
  );
  assertEqual(changes, expected);
  assertEqual(
    changes.some((change) => Object.is(change, -0)),
    false,
  );
}

test("players and teams win, lose and draw", () => {
  check("1000@1 1000@2", [16, -16]);
  check("1000@1 1000@1", [0, 0]);
  check("1200@1 1000@2", [8, -8]);
  check("1200@2 1000@1", [-24, 24]);
  check("1200@1 1000@1", [-8, 8]);
  check("1000@1 1000@2", [13, -13], 25);
  check("2400@1 1000@2", [0, 0]);
  check("1100,1300@2 1000,1050@1", [-23, 23]);
  check("1000@1 1000@2 1000@3 1000@4", [16, 5, -5, -16]);
  check("1500@3 1200@1 900@1", [-29, 8, 21]);
  check("1000@1", [0]);
  check("1000@1 @2 1000@3", [16, 0, -16]);
});

test("a player may be a number, and must have a rating", () => {
  const against = (ratings: number) =>
    elo([
      { ratings, rank: 1 },
      { ratings: 1000, rank: 2 },
    ]);
  assertEqual(against(1000), [16, -16]);
  assertThrows(() => against(null as never), "has the board an `initial`?");
});
