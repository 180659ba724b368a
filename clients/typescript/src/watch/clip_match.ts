// The base class of watched and replayed matches. Such a match has no seat in the session, and is fed by cues: timestamped messages and
// state frames. It has its own state receiver, so a session can play in a match and replay it at the same time. Subclasses decide when
// each cue is shown.

import type { RookeryError } from "../errors.js";
import { type Codec, type Message, readPayload } from "../frames.js";
import { Match, type MatchDriver, type MatchEvents, type MatchTypes } from "../match.js";
import type { Ask, FrameReceiver, MakeReceiver, ViewerGame, Viewing, WithReceiver } from "../port.js";
import type { Pushes } from "../protocol.js";
import { type Reason, reason } from "../refusal.js";
import type { Joined, Over } from "../seat.js";
import { IGNORE } from "../signals.js";
import type { Cue } from "./cues.js";

/** The parts of the client that a watched or replayed match needs. */
export interface Host {
  game: ViewerGame;
  ask: Ask;
  errorOf(why: Reason): RookeryError;
  warn(why: Reason): void;
  /** Whether inputs are dropped silently instead of refused. Set when the page believes that it is playing, as in the timeline viewer. */
  dropsInputs?: boolean;
}

// Until the view begins, `sync` has to wait for it.
const NO_VIEW: Joined = { match: "", module: "", seat: 0, seq: 0, n: 0, at: 0, players: [], codec: "json", tick_hz: 0, synced: true };
const NO_INPUTS = reason("forbidden", "a match that is watched or replayed takes no inputs");
// Only `leave` reaches it.
const NO_DRIVER = { ask: async (_input, read) => read({ answer: null }) } as MatchDriver;

export abstract class ClipMatch<T extends MatchTypes, More> extends Match<T> {
  readonly #host: Host;
  readonly #viewing: Viewing;
  #receiver: FrameReceiver | undefined;
  #receive: (frame: Cue["frame"]) => void = IGNORE;
  /** The latest `match.joined` message, which began the current view. The public fields lag behind it while events are deferred. */
  #joined = NO_VIEW;
  #waitsFor: string | null = null;
  /** Whether the application has this object, or is about to get it. */
  #isHandedOut = false;
  #isStopped = false;
  #hasWarned = false;
  #waiting: { resolve(): void; reject(error: unknown): void }[] = [];
  #ends: (() => void)[] = [];

  /** Not for applications: use `game.watch` or `game.replay`. */
  constructor(host: Host, shown?: Viewing["shown"]) {
    super(NO_DRIVER, 0, NO_VIEW, new Set());
    this.#host = host;
    this.#viewing = { cuts: 0, shown };
    const make = (globalThis as WithReceiver).rookeryReceiver;
    if (make) this.frames(make);
  }

  /** Switches to a seat's view, or the audience's if `seat` is 0. Resolves when it is shown. After a refusal the view is unchanged. */
  abstract view(seat: number): Promise<void>;

  /** Called when playback reaches the end of the match. */
  protected abstract ended(why: Over, result: unknown): void;

  override on<N extends keyof More>(name: N, handler: More[N]): () => void;
  override on<N extends keyof MatchEvents<T>>(name: N, handler: MatchEvents<T>[N]): () => void;
  override on(name: never, handler: never): () => void {
    return super.on(name, handler);
  }

  override off<N extends keyof More>(name: N, handler: More[N]): void;
  override off<N extends keyof MatchEvents<T>>(name: N, handler: MatchEvents<T>[N]): void;
  override off(name: never, handler: never): void {
    super.off(name, handler);
  }

  /** @internal */
  override async submit(): Promise<void> {
    if (!this.#host.dropsInputs) throw this.#host.errorOf(NO_INPUTS);
  }

  /** Sends nothing, since a viewer cannot send inputs. The first call is reported to `game.on("error", …)`. */
  override latest(_name: string, _data: T["input"]): void {
    if (!this.#host.dropsInputs && !this.#hasWarned) this.#host.warn(NO_INPUTS);
    this.#hasWarned = true;
  }

  /** Stops viewing. It needs no connection. */
  override leave(): Promise<void> {
    this.#stop(reason("aborted", "the match was left"));
    return super.leave();
  }

  /** Stops viewing, as `leave` does: a viewer has no seat to keep. */
  override detach(): Promise<void> {
    return this.leave();
  }

  /** @internal */
  override frames(make: MakeReceiver): FrameReceiver {
    if (this.#receiver) return this.#receiver;
    this.#receiver = make(this.#host.errorOf, this.#host.warn);
    this.#receiver.viewing = this.#viewing;
    this.#receive = this.#receiver.connection(IGNORE, IGNORE);
    // `/state` was loaded after the view had begun.
    if (this.#joined !== NO_VIEW) this.view(this.#joined.seat).catch((error) => this.finish("refused", error));
    return this.#receiver;
  }

  protected get isStopped(): boolean {
    return this.#isStopped;
  }

  protected get payloadCodec(): Codec {
    return this.#joined.codec;
  }

  /** @internal Calls `end` when the match is over or left. */
  onStop(end: () => void): void {
    if (this.#isStopped) end();
    else this.#ends.push(end);
  }

  /** Runs `open`, and resolves to this object if it succeeds. From then on, the viewing ends when the session does. */
  protected async handOut(open: () => Promise<void>, signal?: AbortSignal): Promise<this> {
    const { game, errorOf } = this.#host;
    let aborted = IGNORE;
    try {
      await new Promise<void>((resolve, reject) => {
        aborted = () => {
          reject(signal?.reason ?? errorOf(reason("aborted", "the call was aborted")));
          void this.leave();
        };
        if (signal?.aborted) return aborted();
        signal?.addEventListener("abort", aborted);
        open().then(resolve, reject);
      });
    } catch (error) {
      void this.leave();
      throw error;
    } finally {
      signal?.removeEventListener("abort", aborted);
    }
    this.onStop(game.on("link", (_, why) => why && this.wentOffline(why)));
    return this;
  }

  /** @internal */
  wentOffline(why: Reason): void {
    if (why.code === "offline") this.finish("left", null);
    else this.finish("refused", why);
  }

  /** Returns a promise for the requested view being shown. `settlePictures` settles it, or the end of the match rejects it. */
  protected picture(): Promise<void> {
    if (this.#isStopped) return Promise.reject(this.#host.errorOf(reason("match.closed", "the match is over")));
    return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }));
  }

  protected settlePictures(error?: unknown): void {
    for (const { resolve, reject } of this.#waiting.splice(0)) (error ? reject : resolve)(error);
  }

  /** Marks a discontinuity, such as a seek, so that the next view is not interpolated from the previous one. */
  protected cut(): void {
    this.#viewing.cuts += 1;
  }

  protected show(cues: readonly Cue[]): void {
    this.guard(() => {
      for (const { frame } of cues) {
        if (this.#isStopped) return;
        if (frame instanceof Uint8Array) this.#receive(frame);
        else this.#showMessage(frame);
      }
    });
  }

  /** Runs `work`, and ends the match as failed if it throws, as it does on a corrupt clip. */
  protected guard(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.finish("failed", String(error));
    }
  }

  protected waitFor(why: string | null): void {
    if (why !== this.#waitsFor) this.hear({ is: "waiting", why });
    this.#waitsFor = why;
  }

  /** Emits one of the subclass's events, and returns whether it has a handler. */
  protected announce(name: keyof More, ...args: unknown[]): boolean {
    this.inOrder(() => this.#isStopped || this.emit(name as never, ...args));
    return this.isHeard(name as never);
  }

  /** @internal The match is over for this viewer. */
  finish(why: Over, result: unknown): void {
    if (this.#isStopped) return;
    const text = `the match is over for this viewer: ${why === "failed" ? result : why}`;
    this.#stop(why === "refused" ? (result as Reason) : reason("match.closed", text));
    this.hear({ is: "over", why, result });
  }

  #stop(why: Reason): void {
    this.#isStopped = true;
    for (const end of this.#ends.splice(0)) end();
    this.settlePictures(this.#host.errorOf(why));
  }

  #showMessage(message: Message): void {
    const { type, key, data, at, seq, removed } = message;
    const isFirst = !this.#isHandedOut;
    this.#isHandedOut = true;
    // The application gets to attach its handlers before it hears anything.
    if (isFirst) this.hold()();
    const { codec } = this.#joined;
    switch (type) {
      case "match.joined":
        return this.#beginView(message as Message & Joined, isFirst);
      case "match.data":
        if (key == null) return this.hear({ is: "data", data: readPayload(codec, data), seq, at });
        return this.hear({ is: "value", key, value: removed ? undefined : readPayload(codec, data), isRemoved: !!removed, at });
      case "match.players":
        return this.hear({ is: "players", change: message as Message & Pushes["match.players"] });
      case "match.waiting":
        return this.waitFor(message.why);
      case "match.ack":
        return this.waitFor(null);
      case "match.ended":
        return this.ended("ended", readPayload(codec, message.result));
      case "match.failed":
        return this.ended("failed", message.reason);
      case "match.lost":
        return this.ended("lost", null);
    }
  }

  #beginView(joined: Message & Joined, isFirst: boolean): void {
    if (joined.seat !== this.#joined.seat) this.cut();
    this.#joined = joined;
    this.#receive(joined);
    if (isFirst) this.sit(joined);
    else {
      this.hear({ is: "seated", joined });
      this.hear({ is: "reset" });
    }
    this.waitFor(null);
  }
}

export function needSeat(seat: number): number {
  if (!(Number.isInteger(seat) && seat >= 0)) throw new TypeError(`a view is a seat's number, or 0 for the audience, not ${seat}`);
  return seat;
}
