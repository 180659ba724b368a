import { type Card, rankOf, type Suit, suitOf } from "../shared/cards.ts";

// U+FE0E keeps phones from drawing them as emoji.
export const SIGNS: Record<Suit, string> = { S: "♠\ufe0e", H: "♥\ufe0e", C: "♣\ufe0e", D: "♦\ufe0e" };
export const SUIT_NAMES: Record<Suit, string> = { S: "spades", H: "hearts", C: "clubs", D: "diamonds" };

export function CardFace({ card }: { card: Card }) {
  const [rank, suit] = [rankOf(card), suitOf(card)];
  return (
    <span className={`card ${SUIT_NAMES[suit]}`} data-card={card} role="img" aria-label={`${rank} of ${SUIT_NAMES[suit]}`}>
      <span className="corner">
        {rank}
        <br />
        {SIGNS[suit]}
      </span>
      <span className="pip">{SIGNS[suit]}</span>
    </span>
  );
}
