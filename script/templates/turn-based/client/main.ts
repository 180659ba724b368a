import { freeLines, isBox, placeOf, SIDE } from "../shared/board.ts";
import { colourOf, element, findMatch, showScores, showStatus, signIn } from "./page.ts";

const game = await signIn();
const match = await findMatch(game);

/** Where a row or column begins: lines are 1 wide, and boxes 5. */
const edge = (index: number): number => index + 4 * Math.floor(index / 2);

const field = element<SVGSVGElement>("field");
field.setAttribute("viewBox", `0 0 ${edge(SIDE)} ${edge(SIDE)}`);
const cells = Array.from({ length: SIDE * SIDE }, (_, cell) => {
  const { row, column } = placeOf(cell);
  const rect = field.appendChild(document.createElementNS("http://www.w3.org/2000/svg", "rect"));
  const shape = { x: edge(column), y: edge(row), width: column % 2 ? 5 : 1, height: row % 2 ? 5 : 1, rx: 0.5 };
  for (const [key, value] of Object.entries(shape)) rect.setAttribute(key, String(value));
  rect.ariaLabel = `row ${row}, column ${column}`;
  rect.addEventListener("click", () => match.send({ line: cell }));
  rect.addEventListener("keydown", ({ key }) => key === "Enter" && match.send({ line: cell }));
  return rect;
});

match.on("data", (news) => showStatus("refused" in news ? news.refused : `${news.winners.join(" and ")} won!`));
match.on("over", () => showStatus("The match is over. Reload to play again."));
match.state.on("change", (_key, table) => {
  if (!table) return;
  const { board, turn, players } = table;
  const choices = turn === match.seat ? freeLines(board) : [];
  for (const [cell, rect] of cells.entries()) {
    const isChoice = choices.includes(cell);
    rect.style.fill = board[cell] ? colourOf(board[cell]) : isBox(cell) ? "none" : cell % 2 ? "#2c4038" : "#eef3ee";
    rect.style.opacity = isBox(cell) ? "0.4" : "1";
    rect.style.cursor = isChoice ? "pointer" : "";
    if (isChoice) rect.tabIndex = 0;
    else rect.removeAttribute("tabindex");
  }
  if (players.length < 2) showStatus("Waiting for a second player");
  else if (turn) showStatus(turn === match.seat ? "Your turn" : `${players.find(({ seat }) => seat === turn)?.name} is thinking`);
  showScores(players.map(({ seat, name, boxes }) => ({ seat, text: `${name}: ${boxes}` })));
});
