// Implements watching a running match. It rejoins the audience on each new connection, and shows each received message or frame at the
// time that `Playout` schedules.

import type { RookeryError } from "../errors.js";
import { type Message, readPayload } from "../frames.js";
import type { MatchTypes } from "../match.js";
import type { PlayerInfo } from "../protocol.js";
import type { Over } from "../seat.js";
import type { Audiences, Watcher } from "./audiences.js";
import { backoffMs } from "./backoff.js";
import { ClipMatch, type Host, needSeat } from "./clip_match.js";
import { readCues } from "./cues.js";
import { Playout } from "./playout.js";

export interface WatchOptions {
  /** The seat whose view to take. Default: the viewer's own seat if they have one, or else the audience's view. */
  seat?: number;
  /** The room's password. */
  password?: string;
  /** JSON that is passed to the module's gate, the function that decides who may watch. */
  data?: unknown;
  /** Aborts the call while it is pending. Once it has resolved, use `leave`. */
  signal?: AbortSignal | undefined;
}

export interface WatchEvents {
  /** Reports the number of watchers after the first view is shown, and whenever it changes. */
  watchers: (count: number) => void;
}

/** What `game.watch` resolves to. Its `id` is the match's link, and `seat` is the viewed seat, or 0 for the audience's view. */
export class WatchedMatch<T extends MatchTypes = MatchTypes> extends ClipMatch<T, WatchEvents> implements Watcher {
  readonly #host: Host;
  readonly #audiences: Audiences;
  readonly #request: Message;
  readonly #playout = new Playout();
  /** The node's last `watch.joined`. */
  #admitted: Message | undefined;
  #isConnected = false;
  #watchers = 0;
  /** The count in the last `watchers` event. `undefined` until the first view is shown, since no handler can be attached earlier. */
  #told: number | undefined;
  #cueTimer: ReturnType<typeof setTimeout> | undefined;
  #joinTimer: ReturnType<typeof setTimeout> | undefined;

  /** Not for applications: use `game.watch`. */
  constructor(host: Host, audiences: Audiences, request: Message) {
    super(host);
    this.#host = host;
    this.#audiences = audiences;
    this.#request = request;
    this.onStop(() => {
      clearTimeout(this.#cueTimer);
      clearTimeout(this.#joinTimer);
    });
  }

  /** The size of the audience, on all nodes. */
  get watchers(): number {
    return this.#watchers;
  }

  /** How far the view is behind the match. */
  get delayMs(): number {
    return this.#admitted?.delay_ms ?? 0;
  }

  /** The current players and bots whose seats can be passed to `view`. */
  get viewable(): readonly PlayerInfo[] {
    return Array.from(this.players.values()).filter(({ seat }) => this.#admitted?.seats?.includes(seat) ?? true);
  }

  override view(seat: number): Promise<void> {
    return new Promise((resolve, reject) => {
      needSeat(seat);
      const admitted = () => resolve(this.picture());
      this.#audiences.inTurn(() => (this.isStopped ? admitted() : this.#join(seat, admitted))).catch(reject);
    });
  }

  /** @internal */
  begin(seat: number, signal: AbortSignal | undefined): Promise<this> {
    return this.handOut(() => this.view(seat), signal);
  }

  /** @internal */
  hearClip({ data, watchers, every_ms }: Message): void {
    this.guard(() => this.#playout.add(performance.now(), readCues(data), every_ms));
    this.#watchers = watchers;
    this.#play();
  }

  /** @internal */
  reconnected(): void {
    this.#isConnected = false;
    this.#joinAgain(0);
  }

  protected override ended(why: Over, result: unknown): void {
    this.finish(why, result);
  }

  #play(now = performance.now()): void {
    const cues = this.#playout.take(now);
    // The promises resolve after this turn, and also if these cues end the match.
    if (cues.length) this.settlePictures();
    this.show(cues);
    if (cues.length) this.#told ??= 0;
    if (this.#told !== undefined && this.#told !== this.#watchers) {
      this.#told = this.#watchers;
      this.announce("watchers", this.#told);
    }
    clearTimeout(this.#cueTimer);
    const { dueAt } = this.#playout;
    if (dueAt !== undefined && !this.isStopped) this.#cueTimer = setTimeout(() => this.#play(), Math.ceil(dueAt - now));
  }

  #join(seat: number, admitted?: () => void): Promise<void> {
    // A name or a room code may come to mean another match.
    const match = this.#admitted?.link ?? this.#request.match;
    return this.#host.ask({ ...this.#request, match, seat: seat || undefined }, (answer) => {
      this.#play(Number.POSITIVE_INFINITY);
      if (!this.#admitted) Object.assign(this, { id: answer.link, seat: answer.seat });
      this.#admitted = answer;
      this.#isConnected = true;
      this.#audiences.add(answer.link, this);
      admitted?.();
    });
  }

  #joinAgain(failures: number): void {
    const join = () => (this.isStopped || this.#isConnected ? undefined : this.#join(this.#admitted?.seat));
    this.#audiences.inTurn(join).catch((error: RookeryError) => {
      const { code, details, retry, retryMs } = error;
      this.#play(Number.POSITIVE_INFINITY);
      if (this.isStopped) return;
      if (retry) {
        clearTimeout(this.#joinTimer);
        this.#joinTimer = setTimeout(() => this.#joinAgain(failures + 1), backoffMs(failures, retryMs, Math.random()));
        this.waitFor("unavailable");
      } else if (code === "match.closed" || code === "match.not_found") {
        this.finish((details.status as Over) ?? "lost", readPayload(this.payloadCodec, details.result) ?? details.reason ?? null);
      } else this.finish("refused", error);
    });
  }
}
