// Elo ratings. The Rust SDK gives the same numbers.

import type { Side } from "./rookery.d.ts";

/** Returns the change of each side's rating: the mean of its games against each other side. */
export function elo(sides: readonly Side[], k = 32): number[] {
  const members = sides.map(({ ratings }) => (typeof ratings === "number" ? [ratings] : ratings));
  const isFit = (side: Side, at: number): boolean => Array.isArray(members[at]) && [k, side.rank, ...members[at]].every(Number.isFinite);
  if (!sides.every(isFit)) throw new TypeError("elo takes sides such as { ratings: [1000], rank: 1 }; has the board an `initial`?");
  const means = members.map((ratings) => ratings.reduce((sum, rating) => sum + rating, 0) / ratings.length);
  const playing = [...sides.keys()].filter((at) => members[at].length > 0);
  return sides.map(({ rank }, own) => {
    if (playing.length < 2 || !playing.includes(own)) return 0;
    let surprise = 0;
    for (const other of playing) {
      if (other === own) continue;
      const score = rank < sides[other].rank ? 1 : rank === sides[other].rank ? 0.5 : 0;
      surprise += score - 1 / (1 + 10 ** ((means[other] - means[own]) / 400));
    }
    const change = (k * surprise) / (playing.length - 1);
    // Halves go away from zero, so that the winner gets what the loser gives. Adding 0 turns -0 into 0.
    return Math.sign(change) * Math.round(Math.abs(change)) + 0;
  });
}
