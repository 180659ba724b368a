export const SUITS = ["S", "H", "C", "D"] as const;
export const RANKS = ["2", "3", "4", "5", "6", "7", "8", "9", "10", "J", "Q", "K", "A"] as const;

export type Suit = (typeof SUITS)[number];
export type Rank = (typeof RANKS)[number];
/** A card as its rank and suit, such as "QH" for the queen of hearts. */
export type Card = `${Rank}${Suit}`;

export const DECK: readonly Card[] = SUITS.flatMap((suit) => RANKS.map((rank): Card => `${rank}${suit}`));
export const WILD: Rank = "8";

export const suitOf = (card: Card): Suit => card.slice(-1) as Suit;
export const rankOf = (card: Card): Rank => card.slice(0, -1) as Rank;

/** Whether a card may go on the pile. `suit` is that of the top card, or the one that an eight has named. */
export function fits(card: Card, top: Card, suit: Suit): boolean {
  return rankOf(card) === WILD || rankOf(card) === rankOf(top) || suitOf(card) === suit;
}
