// Shows the synced state of the players' matches, whole or as any seat sees it, with each table's size. It comes from the match's node.

/** A match's synced state with its seats and table sizes, as node/admin/src/ops/state.rs returns it. */
export interface StateView {
  seats: number[];
  tables: { name: string; rows: number; bytes: number; step_bytes: number }[];
  state: Record<string, unknown>;
}

/** The most characters of the state that are shown. More would make the view slower than the game. */
const CHARACTERS_SHOWN = 20_000;

/** Fetches a match's synced state, whole or as `seat` sees it. Undefined if the node does not answer, or has no such match or seat. */
export function fetchState(match: string, seat: string): Promise<StateView | undefined> {
  const asked = fetch(`/dev/matches/${encodeURIComponent(match)}/state${seat && `?seat=${seat}`}`);
  return asked.then((answer) => (answer.status === 200 ? answer.json() : undefined)).catch(() => undefined);
}

export class SyncedCard {
  private readonly match: HTMLSelectElement;
  private readonly seat: HTMLSelectElement;

  constructor(private readonly card: HTMLElement) {
    [this.match, this.seat] = card.querySelectorAll("select");
  }

  /** Offers these matches for selection, and shows the state of the selected one. `matches` maps each match's id to its module. */
  async show(matches: Map<string, string>): Promise<void> {
    this.card.hidden = matches.size === 0;
    offer(
      this.match,
      [...matches].map(([id, module]) => [id, `${module} …${id.slice(-4)}`]),
    );
    if (this.card.hidden) return;
    const view = await fetchState(this.match.value, this.seat.value);
    if (!view) {
      // The seat may be gone.
      if (this.seat.value && (await fetchState(this.match.value, ""))?.seats.includes(Number(this.seat.value)) === false)
        this.seat.value = "";
      return;
    }
    offer(this.seat, [["", "the server"], ...view.seats.map((seat): Choice => [`${seat}`, `seat ${seat}`])]);
    const rows = view.tables.map(({ name, rows, bytes, step_bytes }) => {
      const row = document.createElement("tr");
      for (const value of [name || "(root)", rows, bytes, step_bytes]) row.insertCell().textContent = value.toLocaleString("en");
      return row;
    });
    this.card.querySelector("tbody")?.replaceChildren(...rows);
    const lines = entriesOf(view.state).map(([key, value]) => `${key} ${JSON.stringify(value)}`);
    const [pre, text] = [this.card.querySelector("pre") as HTMLElement, lines.join("\n")];
    const shown =
      text.length > CHARACTERS_SHOWN ? `${text.slice(0, CHARACTERS_SHOWN)}\n… rookery match show --state prints all of it` : text;
    if (pre.textContent !== shown) pre.textContent = shown;
  }
}

type Choice = [value: string, text: string];

/** Sets the options of a `<select>`, but only if they differ, because replacing them would close an open dropdown. */
function offer(select: HTMLSelectElement, choices: Choice[]): void {
  if (`${[...select.options].map(({ value }) => value)}` === `${choices.map(([value]) => value)}` && select.length === choices.length)
    return;
  const chosen = select.value;
  select.replaceChildren(...choices.map(([value, text]) => new Option(text, value, false, value === chosen)));
}

/** Returns each field of the root by its name, and each row of a top-level table by a key like `cars/7`. */
export function entriesOf(state: object): [string, unknown][] {
  const isRow = (value: unknown): value is object => typeof value === "object" && value !== null;
  return Object.entries(state).flatMap(([name, value]): [string, unknown][] => {
    const rows = isRow(value) ? Object.entries(value) : [];
    return rows.length > 0 && rows.every(([, row]) => isRow(row)) ? rows.map(([key, row]) => [`${name}/${key}`, row]) : [[name, value]];
  });
}
