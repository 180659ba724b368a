// Type tests: `load` and `link` receive the type that `save` returns.

import { defineSave } from "rookery";

class Deck {
  private constructor(readonly cards: number[]) {}

  static {
    defineSave(Deck, { save: (deck) => ({ cards: deck.cards }), load: ({ cards }) => new Deck(cards) });
    // @ts-expect-error `save` returns a text.
    defineSave(Deck, { save: (deck) => deck.cards.join(), load: (cards) => new Deck(cards) });
    // @ts-expect-error `load` returns no deck.
    defineSave(Deck, { save: (deck) => deck.cards, load: (cards) => cards });
  }
}
