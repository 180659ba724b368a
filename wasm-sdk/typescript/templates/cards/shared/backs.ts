/** The card backs in the shop, with their prices in gold. */
export const PRICES = { red: 0, blue: 10, plum: 30, night: 100 };

export type Back = keyof typeof PRICES;
export const BACKS = Object.keys(PRICES) as Back[];

/** The card backs that a player has bought, and the one in use, which the others see. */
export interface Look {
  owned: Back[];
  worn: Back;
}
