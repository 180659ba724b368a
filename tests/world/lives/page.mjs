// The page under test, as an author would write it. It stores nothing, repeats no call, and draws only when the client has an event.

/** @typedef {{ match?: string, seat?: number, roster?: Record<number, string>, state?: object, over?: string }} Shown */

export class Page {
  /** @type {Shown} */
  shown = {};

  /**
   * @param {{ Rookery: Function, sync: Function }} client
   * @param {import("./line.mjs").Line} line
   * @param {import("./plan.mjs").Plan} plan
   */
  constructor({ Rookery, sync }, { url, WebSocket, fetch }, plan) {
    Object.assign(this, { sync, plan, game: new Rookery(url, { WebSocket, fetch, learnNodes: plan.learnNodes }) });
  }

  /**
   * The match to go back to.
   * @returns {Promise<string | undefined>}
   */
  async current() {
    const { seats, lapsed, reserved } = await this.game.current();
    return [...seats, ...lapsed, ...reserved][0]?.match;
  }

  /** @type {(press: string, id: string | undefined, signal: AbortSignal) => Promise<void>} */
  async play(press, id, signal) {
    const { number: life, closes, way } = this.plan;
    const ctx = { life, press };
    if (id) return this.#show(await this.game.join(id, ctx, { signal }));
    if (way === "queue") return this.#show(await this.game.queue("duel", { life, closes }, { ctx, signal }));
    return this.#show(await this.game.quick("duel", ctx, { label: { life: String(life) }, params: { life, closes }, signal }));
  }

  async #show(match) {
    this.match = match;
    /** @param {Shown} part */
    const draw = (part) => Object.assign(this.shown, part);
    const drawRoster = () => draw({ roster: Object.fromEntries([...match.players].map(([seat, { player }]) => [seat, player])) });
    draw({ match: match.id, seat: match.seat });
    drawRoster();
    match.on("players", drawRoster);
    match.on("reset", drawRoster);
    match.on("reseated", () => draw({ seat: match.seat }));
    match.on("over", (over) => draw({ over }));
    match.on("left", () => draw({ over: "left" }));

    const synced = await this.sync(match);
    const drawState = () => draw({ state: structuredClone({ total: synced.state.total, seats: Object.fromEntries(synced.state.seats) }) });
    drawState();
    synced.subscribe(drawState);
  }
}
