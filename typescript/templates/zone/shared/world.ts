// The maps. `#` is a wall, and a gap at the side leads to the next zone. A new zone also needs a line in world.toml.

export const WIDTH = 13;
export const WALK_MS = 140;
export const DIRECTIONS = { north: [0, -1], east: [1, 0], south: [0, 1], west: [-1, 0] } as const;
export type Direction = keyof typeof DIRECTIONS;

export interface Tile {
  x: number;
  y: number;
}

export interface Place {
  colour: string;
  /** What a gem is worth here. The ghost is as much quicker. */
  danger: number;
  exits: Partial<Record<Direction, string>>;
  rows: string[];
}

/** The upper half of a map, mirrored. */
const mirrored = (...rows: string[]): string[] => [...rows, ...rows.toReversed().slice(1)];

export const PLACES: Record<string, Place> = {
  meadow: {
    colour: "#35704a",
    danger: 1,
    exits: { west: "forest", east: "cave" },
    rows: mirrored("#############", "#           #", "#  ##   ##  #", "#           #", "             "),
  },
  forest: {
    colour: "#2b5250",
    danger: 2,
    exits: { east: "meadow" },
    rows: mirrored("#############", "#   #       #", "# #   # # # #", "#   #       #", "# #     #    "),
  },
  cave: {
    colour: "#4d4260",
    danger: 3,
    exits: { west: "meadow" },
    rows: mirrored("#############", "#     #     #", "# ### # ### #", "#   #       #", "  #     ### #"),
  },
};

export function beside({ x, y }: Tile, direction: Direction): Tile {
  return { x: x + DIRECTIONS[direction][0], y: y + DIRECTIONS[direction][1] };
}

export function distance(one: Tile, other: Tile): number {
  return Math.abs(one.x - other.x) + Math.abs(one.y - other.y);
}

export function isWall(place: Place, { x, y }: Tile): boolean {
  return place.rows[y]?.[x] === "#";
}

/** The first step of the straight way to the nearest of these. */
export function towards(from: Tile, goals: readonly Tile[]): Direction {
  const left = (direction: Direction): number => Math.min(...goals.map((goal) => distance(beside(from, direction), goal)));
  return (Object.keys(DIRECTIONS) as Direction[]).reduce((best, direction) => (left(direction) < left(best) ? direction : best));
}
