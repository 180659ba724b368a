import { sync } from "@rookery/client/state";
import { isInTimeline } from "@rookery/client/watch";
import { name, type Types } from "rookery/game";
import { boxesOf, freeLines, isBox, placeOf, SIDE } from "../shared/board.ts";
import { State } from "../shared/state.ts";
import { colourOf, element, showPauses, showScores, showStatus, signIn } from "./page.ts";

const game = await signIn();
// A player goes on with their newest game, which wakes if it sleeps. One who is alone in it looks for others instead.
const [own] = isInTimeline ? [] : (await game.mine({ module: name })).matches;
const isAlone = own?.label.players === "1";
if (isAlone) await (await game.join(own.match)).leave();
const match = own && !isAlone ? await game.join<Types>(own.match) : await game.quick<Types>(name);
showPauses(match);
const synced = await sync(match, State);

/** Returns the coordinate at which a row or column of the grid begins. Lines are 1 unit wide, and boxes 5. */
const edge = (index: number): number => index + 4 * Math.floor(index / 2);

const field = element<SVGSVGElement>("field");
field.setAttribute("viewBox", `0 0 ${edge(SIDE)} ${edge(SIDE)}`);
const cells = Array.from({ length: SIDE * SIDE }, (_, cell) => {
  const { row, column } = placeOf(cell);
  const rect = field.appendChild(document.createElementNS("http://www.w3.org/2000/svg", "rect"));
  const shape = { x: edge(column), y: edge(row), width: column % 2 ? 5 : 1, height: row % 2 ? 5 : 1, rx: 0.5 };
  for (const [key, value] of Object.entries(shape)) rect.setAttribute(key, String(value));
  rect.ariaLabel = `row ${row}, column ${column}`;
  rect.addEventListener("click", () => match.send({ type: "draw", line: cell }));
  rect.addEventListener("keydown", ({ key }) => key === "Enter" && match.send({ type: "draw", line: cell }));
  return rect;
});

/** The text that says who won the last round. It is empty for a viewer who arrived between two rounds and so missed that message. */
let result = "";
match.on("data", (news) => {
  if ("winners" in news) result = `${news.winners.join(" and ")} won!`;
  showStatus("refused" in news ? news.refused : result);
});
match.on("over", () => showStatus("The match is over. Reload to play again."));
synced.subscribe(show);
show();

function show(): void {
  const { board, turn, players } = synced.state;
  const choices = turn === match.seat ? freeLines(board) : [];
  for (const [cell, rect] of cells.entries()) {
    const isChoice = choices.includes(cell);
    rect.style.fill = board[cell] ? colourOf(board[cell]) : isBox(cell) ? "none" : cell % 2 ? "#2c4038" : "#eef3ee";
    rect.style.opacity = isBox(cell) ? "0.4" : "1";
    rect.style.cursor = isChoice ? "pointer" : "";
    if (isChoice) rect.tabIndex = 0;
    else rect.removeAttribute("tabindex");
  }
  if (players.size < 2) showStatus("Waiting for a second player");
  else if (turn) showStatus(turn === match.seat ? "Your turn" : `${players.get(turn)?.name} is thinking`);
  else showStatus(result || "The next round begins soon");
  showScores([...players].map(([seat, { name }]) => ({ seat, text: `${name}: ${boxesOf(board, seat)}` })));
}
