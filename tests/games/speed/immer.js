// immer makes the next state of a board game for each of 50 actions.

import { produce } from "immer";
import { seeded } from "./random.js";

const act = produce((state, { seat, unit, dx, dy }) => {
  const player = state.players[seat];
  const moved = player.units[unit];
  moved.at.x = (moved.at.x + dx + 16) % 16;
  moved.at.y = (moved.at.y + dy + 16) % 16;
  player.gold += state.board[moved.at.y][moved.at.x];
  state.board[moved.at.y][moved.at.x] = state.turn++ % 5;
  state.log.push({ seat, unit });
  if (state.log.length > 10) state.log.shift();
});

export default function begin() {
  const random = seeded(9);
  const below = (bound) => Math.floor(random() * bound);
  const many = (length, make) => Array.from({ length }, (_, index) => make(index));
  const unit = (id) => ({ id, hp: 10, at: { x: below(16), y: below(16) } });
  let state = {
    turn: 0,
    players: many(4, (seat) => ({ name: `player ${seat}`, gold: 0, units: many(8, unit) })),
    board: many(16, () => many(16, () => below(5))),
    log: [],
  };
  return () => {
    for (let count = 0; count < 50; count++) {
      state = act(state, { seat: count % 4, unit: below(8), dx: below(3) - 1, dy: below(3) - 1 });
    }
    return state.players.map((player) => player.gold).join(" ");
  };
}
