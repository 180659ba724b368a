// A small model of the server's side of one match, for one player: outputs with `seq`, inputs with `n`, published values, and a session
// that can be opened on any connection. It follows docs/reference/protocol.md and can do what a cluster does: answer as the present
// release or as one that resumes sessions, forget old outputs, refuse inputs for their rate, and restart from a save.

import type { Message } from "../src/frames.js";

interface Output {
  seq: number;
  key?: string;
  data?: unknown;
}

export const MATCH = "01m3250v00000000000000000a";

export class ModelServer {
  /** The data of every input that the match has applied, in order, without those that a restore has undone. */
  applied: unknown[] = [];
  values = new Map<string, { seq: number; data: unknown }>();
  /** Whether a resumed session keeps its matches. If not, the client is told to join them again. */
  resumes = true;
  /** Whether a client that joins again gets the outputs that it missed. */
  honoursSince = false;
  /** How many outputs that the client already has are sent again when it resumes. */
  repeats = 0;
  #outputs: Output[] = [];
  #seq = 1;
  #n = 0;
  #said = 0;
  #saved: { applied: unknown[]; n: number; values: Map<string, { seq: number; data: unknown }> } = { applied: [], n: 0, values: new Map() };
  #connection = 0;
  #isSeated = false;
  #asksFrom: number | null = null;
  /** The messages in flight to the client on the current connection. */
  down: Message[] = [];

  /** Switches to the client's new connection. Messages in flight on the old one are lost. */
  connect(connection: number): void {
    this.#connection = connection;
    this.#isSeated = false;
    this.#asksFrom = null;
    this.down = [];
  }

  cut(): void {
    this.#connection = 0;
    this.#isSeated = false;
    this.down = [];
  }

  /** Makes the match send the player a message. The messages are the numbers 1, 2, 3, …, so that a gap is visible. */
  say(): void {
    this.#said += 1;
    // Some outputs between are for others.
    this.#output({ seq: this.#next(1 + (this.#said % 3)), data: this.#said });
  }

  publish(key: string, data: unknown): void {
    const seq = this.#next(1);
    if (data === undefined) this.values.delete(key);
    else this.values.set(key, { seq, data });
    this.#output({ seq, key, data });
  }

  save(): void {
    this.#saved = { applied: [...this.applied], n: this.#n, values: new Map(this.values) };
  }

  /** Simulates the death of the match's node: the match continues from its last save. */
  restore(): void {
    this.applied = [...this.#saved.applied];
    this.#n = this.#saved.n;
    this.values = new Map(this.#saved.values);
    this.#outputs = [];
    this.#seq += 2 ** 40;
    this.#asksFrom = null;
    if (this.#isSeated) this.#reset();
  }

  /** Drops all but the newest outputs from the match's resend buffer. */
  forget(): void {
    this.#outputs = this.#outputs.slice(-2);
  }

  hear(connection: number, message: Message, isOverRate: boolean): void {
    if (connection !== this.#connection) return;
    if (message.type === "session.open") return this.#open(message);
    if (message.type === "session.ping") return this.#answer(message, { type: "session.pong", now: 0 });
    if (message.type === "match.join" || message.type === "match.quick") return this.#join(message);
    if (message.type !== "match.send") throw new Error(`the model has no ${message.type}`);
    this.#input(message, isOverRate);
  }

  #open(message: Message): void {
    const since = message.resume?.matches?.[MATCH] as number | undefined;
    const opened = {
      type: "session.opened",
      session: "s",
      player: "p",
      node: "n",
      nodes: [],
      resume_token: "r",
      grace_ms: 15000,
      heartbeat_ms: 15000,
    };
    if (since === undefined || !this.resumes) {
      const gone = since === undefined ? [] : [{ match: MATCH, why: "join_again" }];
      return this.#answer(message, { ...opened, resumed: false, matches: [], gone });
    }
    const seat = { match: MATCH, seat: 1, seq: since, n: this.#n, codec: "json" };
    this.#answer(message, { ...opened, resumed: true, matches: [seat], gone: [] });
    this.#isSeated = true;
    this.#catchUp(since);
  }

  /**
   * Sends the outputs that the client missed, and then the current published values. Sends a reset instead if some outputs are no longer
   * kept.
   */
  #catchUp(since: number): void {
    if (!this.#has(since)) return this.#reset();
    // Of published values only the current ones come, so a removed key shows by its absence.
    const said = this.#outputs.filter((output) => output.key === undefined);
    const missed = said.filter((output) => output.seq > since).length;
    for (const output of said.slice(Math.max(0, said.length - missed - this.repeats))) this.#push(output);
    this.#pushValues();
  }

  #has(since: number): boolean {
    return (this.#outputs[0]?.seq ?? this.#seq + 1) <= since + 1;
  }

  #join(message: Message): void {
    this.#isSeated = true;
    const since = this.honoursSince ? (message.since as number | undefined) : undefined;
    const seq = since !== undefined && this.#has(since) ? since : this.#seq;
    const joined = { match: MATCH, module: "m", seat: 1, seq, n: this.#n, at: 0, players: [], codec: "json", tick_hz: 0 };
    this.#answer(message, { type: "match.joined", ...joined });
    if (since === undefined) this.#pushValues();
    else this.#catchUp(since);
  }

  #input(message: Message, isOverRate: boolean): void {
    const refuse = (code: string, details: object) => this.#answer(message, { type: "error", code, message: code, details });
    if (!this.#isSeated) return refuse("match.not_joined", {});
    if (isOverRate) {
      this.#asksFrom ??= this.#n + 1;
      return refuse("rate_limited", { retry_ms: 50 });
    }
    if (message.n <= this.#n) return this.#answer(message, { type: "match.applied", match: MATCH, n: message.n });
    if (message.n > this.#n + 1) {
      refuse("unavailable", { n: this.#n + 1 });
      if (this.#asksFrom === null) this.down.push({ type: "match.resend", match: MATCH, n: this.#n + 1 });
      this.#asksFrom = this.#n + 1;
      return;
    }
    this.#asksFrom = null;
    this.#n += 1;
    this.applied.push(message.data);
    this.#answer(message, { type: "match.applied", match: MATCH, n: this.#n });
    this.down.push({ type: "match.ack", match: MATCH, n: this.#n, seq: this.#seq });
  }

  #reset(): void {
    this.#outputs = [];
    this.down.push({ type: "match.reset", match: MATCH, seq: this.#seq, n: this.#n });
    this.#pushValues();
  }

  #pushValues(): void {
    for (const [key, { seq, data }] of this.values) this.#push({ seq, key, data });
  }

  #next(by: number): number {
    this.#seq += by;
    return this.#seq;
  }

  #output(output: Output): void {
    this.#outputs.push(output);
    if (this.#isSeated) this.#push(output);
  }

  #push({ seq, key, data }: Output): void {
    const fields = key === undefined ? { data } : data === undefined ? { key, removed: true } : { key, data };
    this.down.push({ type: "match.data", match: MATCH, seq, at: 0, ...fields });
  }

  #answer(request: Message, answer: Message): void {
    this.down.push({ ...answer, id: request.id ?? null });
  }
}
