// The board's geometry. Dots, lines and boxes are the cells of one grid: a dot has an even row and column, a box odd ones, and the other
// cells are lines.

const BOXES = 4;
export const SIDE = 2 * BOXES + 1;

/** For each cell, the seat that has drawn or won it, or 0. */
export type Board = readonly number[];

export function emptyBoard(): number[] {
  return Array(SIDE * SIDE).fill(0);
}

export function placeOf(cell: number): { row: number; column: number } {
  return { row: Math.floor(cell / SIDE), column: cell % SIDE };
}

export function isBox(cell: number): boolean {
  const { row, column } = placeOf(cell);
  return row % 2 === 1 && column % 2 === 1 && row < SIDE;
}

export function boxesOf(board: Board, seat: number): number {
  return board.filter((owner, cell) => owner === seat && isBox(cell)).length;
}

export function freeLines(board: Board): number[] {
  return [...board.keys()].filter((cell) => cell % 2 === 1 && !board[cell]);
}

/** The boxes beside a line that have this many sides drawn. */
export function boxesAt(board: Board, line: number, sides: number): number[] {
  const around = (cell: number): number[] => [cell - SIDE, cell - 1, cell + 1, cell + SIDE];
  return around(line).filter((box) => isBox(box) && around(box).filter((side) => board[side]).length === sides);
}
