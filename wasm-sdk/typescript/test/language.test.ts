// What oxc alone would compile wrongly. The values are those of `tsc`.
// biome-ignore-all lint: the constructs that linters advise against are the subject.

import { assertEqual, test } from "rookery/testing";

const limit = "outer";

namespace Score {
  export let points = 0;
  export var unset: number | undefined;
  export const limit = 10;

  export function add(): object {
    points++;
    ({ points } = { points: points + 1 });
    [unset = 5] = [];
    return { points, hidden: ((points: number) => points)(-1) };
  }

  export namespace Inner.Most {
    export let depth = 2;
    export const read = () => [points, depth];
  }
}

namespace Score {
  export const left = () => limit - points;

  export namespace Inner.Most {
    export const deeper = () => ++depth;
  }
}

test("a variable that a namespace exports is its property, in all of its blocks", () => {
  assertEqual(Score.add(), { points: 2, hidden: -1 });
  assertEqual([Score.points, Score.unset], [2, 5]);
  Score.points = 7;
  assertEqual([Score.left(), Score.Inner.Most.deeper(), Score.Inner.Most.read(), limit], [3, 3, [7, 3], "outer"]);
});

enum Suit {
  Hearts = 1,
}

enum Suit {
  Spades = Hearts + 1,
}

namespace Suit {
  export const parse = (name: "Hearts" | "Spades") => Suit[name];
}

import parse = Suit.parse;

test("enums merge with each other and with a namespace", () => {
  assertEqual([parse("Spades"), Suit[1]], [2, "Hearts"]);
});
