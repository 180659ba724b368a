// The maps and the prices. `#` is a wall, and the road through the middle leads to the next zone. A new zone also needs a line in world.toml.

export const WIDTH = 11;
export const ROAD = 4;
export const STEP_MS = 140;
/** How many tiles one sees across a border. */
export const SIGHT = 2;
export const DIRECTIONS = { north: [0, -1], east: [1, 0], south: [0, 1], west: [-1, 0] } as const;
export type Direction = keyof typeof DIRECTIONS;

export const FIRST_GOLD = 20;
/** The prices of items in gold. The shop in the town buys every item, and sells swords. */
export const PRICES = { gem: 5, sword: 30, crown: 50 };
export type Kind = keyof typeof PRICES;
export const COUNTER: Tile = { x: 5, y: 1 };

export interface Tile {
  x: number;
  y: number;
}

export interface Place {
  title: string;
  colour: string;
  exits: Partial<Record<Direction, string>>;
  /** The neighbouring zone that players can see into, and how many tiles east of this zone it begins. */
  border?: { zone: string; x: number };
  rows: string[];
}

/** Builds a whole map from its upper half, by mirroring it. */
const mirrored = (...rows: string[]): string[] => [...rows, ...rows.toReversed().slice(1)];

const PLACES: Record<string, Place> = {
  town: {
    title: "The town: sell gems, and buy a sword",
    colour: "#75664c",
    exits: { east: "meadow" },
    border: { zone: "meadow", x: WIDTH },
    rows: mirrored("###########", "###     ###", "#         #", "#          ", "#          "),
  },
  meadow: {
    title: "The meadow: gems grow here, and the dungeon is to the east",
    colour: "#35704a",
    exits: { west: "town", east: "dungeon" },
    border: { zone: "town", x: -WIDTH },
    rows: mirrored("###########", "#         #", "#  ## ##  #", "          #", "           "),
  },
  dungeon: {
    title: "A dungeon: take the crown, and keep away from the ghost",
    colour: "#4d4260",
    exits: { west: "meadow" },
    rows: mirrored("###########", "#    #    #", "# ## # ## #", "#         #", "          #"),
  },
};

/** Returns a zone's map and surroundings. All zones named `dungeon-…` have the same map. */
export function placeOf(zone: string): Place {
  return PLACES[zone.split("-")[0]];
}

export function beside({ x, y }: Tile, direction: Direction): Tile {
  return { x: x + DIRECTIONS[direction][0], y: y + DIRECTIONS[direction][1] };
}

export function distance(one: Tile, other: Tile): number {
  return Math.abs(one.x - other.x) + Math.abs(one.y - other.y);
}

export function isWall(place: Place, { x, y }: Tile): boolean {
  return place.rows[y]?.[x] === "#";
}

/** Returns the direction of the first step on the straight way to the nearest of `goals`. */
export function towards(from: Tile, goals: readonly Tile[]): Direction {
  const left = (direction: Direction): number => Math.min(...goals.map((goal) => distance(beside(from, direction), goal)));
  return (Object.keys(DIRECTIONS) as Direction[]).reduce((best, direction) => (left(direction) < left(best) ? direction : best));
}
