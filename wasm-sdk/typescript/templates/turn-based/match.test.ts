import { assertEqual, MockHost, test } from "rookery/testing";
import Boxes from "./match.ts";
import { emptyBoard, freeLines, SIDE } from "./shared/board.ts";

function table() {
  const host = new MockHost(Boxes);
  const seats = [host.join("Rook"), host.join("Wren")];
  const [first, second] = host.game.state.turn === seats[0] ? seats : seats.reverse();
  return { host, first, second };
}

test("whoever closes a box gets it and draws again", () => {
  const { host, second } = table();
  for (const line of [1, SIDE, SIDE + 2, 2 * SIDE + 1]) host.message(host.game.state.turn, { type: "draw", line });
  assertEqual(host.view(second).board[SIDE + 1], second);
  assertEqual(host.view(second).turn, second);
});

test("a move out of turn or beside the lines is refused", () => {
  const { host, first, second } = table();
  host.message(second, { type: "draw", line: 1 });
  host.message(first, { type: "draw", line: 0 });
  assertEqual(host.heard(second), [{ refused: "It is not your turn" }]);
  assertEqual(host.heard(first), [{ refused: "That is no free line" }]);
});

test("a round ends even if nobody moves, also across a new version", () => {
  const { host, first } = table();
  host.upgrade();
  while (freeLines(host.game.state.board).length > 0) host.advance(1000);
  assertEqual(host.heard(first).map(Object.keys), [["winners"]]);
  host.advance(5000);
  assertEqual(freeLines(host.game.state.board), freeLines(emptyBoard()));
});

test("the game waits for a player who is away, also while it sleeps", () => {
  const { host, first, second } = table();
  for (const seat of [first, second]) host.signal({ topic: "seat.away", seat });
  host.sleep(24 * 3_600_000);
  host.signal({ topic: "seat.back", seat: first });
  assertEqual(freeLines(host.game.state.board), freeLines(emptyBoard()));
  host.advance(20_000);
  assertEqual(host.view(first).turn, second);
});
