// A `Stage` (mock server) that also serves an audience and a recording, for tests of watching. In both, the car's position is a tenth of
// the match time, and the state's `round` is the viewed seat.

import type { Message } from "../src/frames.js";
import type { Encoding } from "../src/index.js";
import type { Read } from "../src/watch/playhead.js";
import { car, RACE, type Race, Stage } from "./stage.js";
import { Bits, Encoder } from "./state_encoder.js";
import { loadWatch } from "./window.js";

export const LINK = "l".repeat(26);
export const TICK_MS = 50;
export const PLAYERS = [1, 2].map((seat) => ({ seat, player: `p${seat}`, name: `P${seat}`, role: "player" }));

export function cue(at: number, frame: Message | Uint8Array): Buffer {
  const bytes = frame instanceof Uint8Array ? frame : Buffer.from(JSON.stringify({ match: LINK, ...frame }));
  return Buffer.concat([new Bits().varint(at).varint(bytes.length).bytes, bytes]);
}

/** Generates the frames of one seat's view of the match, from a given time on. It adds a message at each whole second. */
class Film {
  readonly #encoder = new Encoder(RACE);
  readonly #cues: Buffer[];
  #tick: number;

  constructor(
    readonly seat: number,
    from: number,
  ) {
    this.#tick = from - (from % TICK_MS);
    this.#cues = [
      { type: "match.joined", module: "race", seat, players: PLAYERS, codec: "json", tick_hz: 1000 / TICK_MS, synced: true },
      { type: "match.data", key: `since ${from}`, data: true },
      this.#encoder.schemaFrame(LINK),
      this.#encoder.frame("view", this.#state(), this.#tick),
    ].map((frame) => cue(from, frame));
  }

  until(time: number): Buffer[] {
    while (this.#tick + TICK_MS <= time) {
      this.#tick += TICK_MS;
      const at = this.#tick;
      this.#cues.push(cue(at, this.#encoder.frame("step", this.#state(), at)));
      if (at % 1000 === 0) this.#cues.push(cue(at, { type: "match.data", at, data: at / 1000 }));
    }
    return this.#cues.splice(0);
  }

  #state(): Race {
    return { round: this.seat, cars: new Map([[1, car({ x: this.#tick / 10 })]]) };
  }
}

export class Cinema extends Stage {
  end = 20_000;
  running = false;
  watchers = 7;
  marks = [{ at: 7000, text: "goal" }];
  /** The codes with which the next requests are refused. */
  refusals: string[] = [];
  readonly asked: Message[] = [];
  /** The view that the connection is currently watching live. */
  live: Film | undefined;
  readonly #cursors = new Map<string, Film>();
  #isOpen = false;
  #encoding: Encoding = "json";

  async enter(encoding: Encoding = "json", state: "first" | "late" = "first"): Promise<this> {
    this.#encoding = encoding;
    this.lag = () => 5 + 10 * this.clock.chance();
    if (state === "first") void this.module;
    loadWatch(this.globals);
    await this.join(encoding);
    this.#broadcast();
    return this;
  }

  override cut(): void {
    super.cut();
    this.live = undefined;
    this.#isOpen = false;
    this.#cursors.clear();
  }

  override serve = (asked: Message, answer: (message: Message) => void): void => {
    if (asked.type.startsWith("session.")) return answer({ type: "session.pong" });
    this.asked.push(asked);
    const code = asked.type === "replay.read" && !this.#isOpen ? "match.not_joined" : this.refusals.shift();
    answer(code ? { type: "error", code, details: code === "rate_limited" ? { retry_ms: 500 } : {} } : this.#answer(asked));
  };

  pushClip(cues: Buffer[]): void {
    this.push({ type: "watch.clip", link: LINK, data: this.#data(cues), watchers: this.watchers, every_ms: 200 });
  }

  clip(read: Read): Message {
    const { end, running } = this;
    const until = Math.min(read.until, end);
    const film = this.#cursors.get(read.cursor ?? "") ?? new Film(read.seat, Math.min(read.from, end));
    const cursor = String(this.clock.chance());
    this.#cursors.set(cursor, film);
    const last = until === end && !running ? [cue(end, { type: "match.ended", result: "won" })] : [];
    return { type: "replay.clip", data: this.#data([...film.until(until), ...last]), until, cursor, end, running };
  }

  #answer(asked: Message): Message {
    const { end, running, marks } = this;
    switch (asked.type) {
      case "watch.join":
        this.live = asked.password === "early" ? undefined : new Film(asked.seat ?? 0, this.time);
        return { type: "watch.joined", link: LINK, seat: asked.seat ?? 0, seats: [2], delay_ms: 3000 };
      case "watch.leave":
        this.live = undefined;
        return { type: "watch.left", link: LINK };
      case "replay.open":
        this.#isOpen = true;
        return { type: "replay.opened", link: LINK, seat: 1, players: PLAYERS, marks, start: 0, end, running };
      case "replay.read":
        return this.clip(asked as Message & Read);
      default:
        return { type: "watch.linked", link: LINK };
    }
  }

  /** Ends the watch delay for a watcher who joined with the password `early`, and starts their view. */
  endDelay(): void {
    this.live = new Film(0, this.time);
  }

  #data(cues: Buffer[]): string | Uint8Array {
    return this.#encoding === "json" ? Buffer.concat(cues).toString("base64") : Buffer.concat(cues);
  }

  #broadcast(): void {
    if (this.live) this.pushClip(this.live.until(this.time));
    this.clock.setTimeout(() => this.#broadcast(), 200);
  }
}
