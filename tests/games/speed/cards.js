// The rules of a card game: ten deals of hold'em for six players, each hand ranked by its best five of seven cards.

import { seeded } from "./random.js";

const SUITS = ["clubs", "diamonds", "hearts", "spades"];
const DECK = SUITS.flatMap((suit) => Array.from({ length: 13 }, (_, index) => ({ suit, rank: index + 2 })));

function straightOf(cards) {
  const ranks = new Set(cards.map((card) => card.rank));
  if (ranks.has(14)) ranks.add(1);
  for (let top = 14; top >= 5; top--) if ([0, 1, 2, 3, 4].every((below) => ranks.has(top - below))) return top;
  return 0;
}

function rankOf(cards) {
  const counts = {};
  for (const { rank } of cards) counts[rank] = (counts[rank] ?? 0) + 1;
  const groups = Object.keys(counts).map((rank) => ({ rank: Number(rank), count: counts[rank] }));
  const [first, second] = groups.sort((a, b) => b.count - a.count || b.rank - a.rank);
  const flush = SUITS.map((suit) => cards.filter((card) => card.suit === suit)).find((some) => some.length >= 5);
  const straight = straightOf(flush ?? cards);
  if (flush && straight) return [8, straight];
  if (first.count === 4) return [7, first.rank];
  if (first.count === 3 && second.count >= 2) return [6, first.rank, second.rank];
  if (flush) return [5, ...flush.map((card) => card.rank).sort((a, b) => b - a)];
  if (straight) return [4, straight];
  return [first.count === 3 ? 3 : first.count + second.count - 2, ...groups.map((group) => group.rank)];
}

function compare(a, b) {
  const at = a.findIndex((number, index) => number !== b[index]);
  return at < 0 ? 0 : a[at] - (b[at] ?? 0);
}

export default function begin() {
  const random = seeded(8);
  const deal = () => {
    const deck = [...DECK];
    for (let last = deck.length - 1; last > 0; last--) {
      const other = Math.floor(random() * (last + 1));
      [deck[last], deck[other]] = [deck[other], deck[last]];
    }
    const table = deck.splice(0, 5);
    const hands = [0, 1, 2, 3, 4, 5].map((seat) => ({ seat, rank: rankOf([...deck.splice(0, 2), ...table]) }));
    const winner = hands.reduce((best, hand) => (compare(hand.rank, best.rank) > 0 ? hand : best));
    return `${winner.seat}:${winner.rank[0]}`;
  };
  return () => Array.from({ length: 10 }, deal).join(" ");
}
