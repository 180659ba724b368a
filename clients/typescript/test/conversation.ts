// A harness in which the test plays the server of a session: it sends any messages, and inspects what the client does in response.

import assert from "node:assert/strict";
import type { Message } from "../src/frames.js";
import type { Effect, Input, Session } from "../src/session.js";
import { Recorder } from "./transcript.js";

export const JOINED = {
  type: "match.joined",
  match: "m",
  module: "x",
  seat: 1,
  seq: 10,
  n: 0,
  at: 0,
  players: [],
  codec: "json",
  tick_hz: 0,
};

export class Conversation {
  now = 1000;
  socket = 0;
  url = "";
  /** The messages that the client sent on the current connection, and that the test has not consumed yet. */
  said: Message[] = [];
  /** The outcome of each of the application's calls that has settled, by the call's number. */
  readonly results = new Map<number, string>();
  /** Short descriptions of the events that the application has received. */
  heard: string[] = [];
  /** The sockets that the client has closed. */
  closed: number[] = [];
  renewals = 0;
  seat = 0;
  readonly session: Session;
  readonly #recorder: Recorder;
  #calls = 0;

  constructor(nodes = ["http://one.test"]) {
    this.#recorder = new Recorder(nodes, 1);
    this.session = this.#recorder.session;
    this.step({ type: "token", token: "old" });
    this.step({ type: "start" });
  }

  /** A session that is open and sits in match `m`. */
  static seated(): Conversation {
    const talk = new Conversation();
    talk.open();
    talk.ask({ type: "match.join", match: "m" });
    talk.answer("match.join", JOINED);
    return talk;
  }

  step(input: Input): void {
    for (const effect of this.#recorder.step(this.now, input)) this.#note(effect);
  }

  /** Connects the socket, and answers the client's `session.open`. */
  open(opened: object = {}): Message {
    this.step({ type: "connected", socket: this.socket });
    const asked = this.said.find((message) => message.type === "session.open");
    assert.ok(asked, "the client opens no session");
    const usual = { session: "s", player: "p", node: "n", nodes: [], resume_token: "r", resumed: false, matches: [], gone: [] };
    this.answer("session.open", { type: "session.opened", ...usual, grace_ms: 15000, heartbeat_ms: 15000, now: this.now, ...opened });
    return asked;
  }

  /** Answers the oldest request of this type, and returns it. */
  answer(type: string, answer: Message): Message {
    const index = this.said.findIndex((message) => message.type === type);
    assert.notEqual(index, -1, `the client did not ask for ${type}, but ${this.said.map((message) => message.type)}`);
    const [asked] = this.said.splice(index, 1) as [Message];
    this.push({ ...answer, id: asked.id ?? null });
    return asked;
  }

  refuse(type: string, code: string, details: object = {}): Message {
    return this.answer(type, { type: "error", code, message: code, details });
  }

  push(message: Message): void {
    this.step({ type: "heard", socket: this.socket, message });
  }

  ask(message: Message): number {
    this.#calls += 1;
    this.step({ type: "request", call: this.#calls, message });
    return this.#calls;
  }

  send(data: unknown): number {
    this.#calls += 1;
    this.step({ type: "send", seat: this.seat, call: this.#calls, data });
    return this.#calls;
  }

  /** Closes the connection, and waits until the client opens the next socket. */
  cut(code = 1006, reason = ""): void {
    this.step({ type: "closed", socket: this.socket, code, reason });
    this.reconnect();
  }

  reconnect(): void {
    const before = this.socket;
    this.pass(20_000, () => this.socket !== before);
  }

  /** Advances time by `ms` or until `isEnough` holds. The client is woken at the times that it asks for, plus `lateMs`. */
  pass(ms: number, isEnough: () => boolean = () => false, lateMs = 0): void {
    const until = this.now + ms;
    for (let wakes = 0; !isEnough() && this.session.nextWake() + lateMs <= until; wakes++) {
      assert.ok(wakes < 1000, "the client wakes up again and again");
      this.now = Math.max(this.now, Math.ceil(this.session.nextWake()) + lateMs);
      this.step({ type: "wake" });
    }
    if (!isEnough()) this.now = until;
  }

  #note(effect: Effect): void {
    if (effect.do === "connect" || effect.do === "branch") {
      this.socket = effect.socket;
      this.url = effect.url;
      this.said = [];
    } else if (effect.do === "say") this.said.push(effect.message);
    else if (effect.do === "close") this.closed.push(effect.socket);
    else if (effect.do === "renew") this.renewals += 1;
    else if (effect.do === "answer") {
      this.results.set(effect.call, "done");
      if (effect.seat) this.seat = effect.seat;
    } else if (effect.do === "refuse") this.results.set(effect.call, effect.refusal.code);
    else if (effect.do === "link") this.heard.push(effect.state);
    else if (effect.do === "push") this.heard.push(effect.message.type);
    else if (effect.do === "match") {
      const { event } = effect;
      if (event.is === "over") this.heard.push(`over: ${event.why} ${JSON.stringify(event.result)}`);
      else if (event.is === "data") this.heard.push(`data ${event.data}`);
      else if (event.is === "value") this.heard.push(`value ${event.key}: ${event.value}`);
      else this.heard.push(event.is);
    }
  }
}
