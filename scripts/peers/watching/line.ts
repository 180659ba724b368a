// A viewer's JSON session, over the lightweight sockets that `rookery load game` uses.

import assert from "node:assert/strict";
import { once } from "node:events";
import { request } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { Socket } from "../../../wasm-sdk/typescript/load/socket.ts";

export const PlainSocket = Socket.bind(undefined, { timers: new Set(), isStopped: false }, { sent() {}, heard() {} });

const TEMPORARY = ["rate_limited", "unavailable", "not_ready"];
const RETRY_MS = 250;
const PATIENCE_MS = 90_000;

/** Counts this process's requests that were refused and retried, and collects their error codes. */
export const refusals = { count: 0, codes: new Set<string>() };

export class Closed extends Error {}

/** Returns the access token of a new account. */
export async function guest(address: string): Promise<string> {
  const options = { method: "POST", headers: { "content-type": "application/json" } };
  const [answer] = await once(request(`http://${address}/v1/auth/guest`, options).end("{}"), "response");
  const text = String(Buffer.concat(await answer.toArray()));
  assert.equal(answer.statusCode, 200, text);
  return JSON.parse(text).access_token;
}

export class Line {
  /** Called with the unparsed text of each `watch.clip` message. */
  onClip: ((text: string) => void) | undefined;
  /** Rejects when the node or the network closes the socket. */
  readonly lost: Promise<never>;
  readonly #socket: Socket;
  readonly #connected: Promise<void>;
  #answered: ((text: string) => void) | undefined;
  #failed: ((error: Closed) => void) | undefined;
  #closed: Closed | undefined;

  constructor(address: string) {
    this.#socket = new PlainSocket(`ws://${address}/v1/ws`, "rookery.v1.json");
    this.#connected = new Promise((resolve) => {
      this.#socket.onopen = resolve;
    });
    this.lost = new Promise((_, reject) => {
      this.#socket.onclose = ({ code, reason }) => {
        this.#closed = new Closed(`a socket was closed: ${code} ${reason}`);
        this.#failed?.(this.#closed);
        reject(this.#closed);
      };
    });
    this.#socket.onmessage = ({ data }) => {
      const text = data as string;
      if (text.startsWith('{"type":"watch.clip"')) this.onClip?.(text);
      else if (/^\{"type":"[\w.]+","id":1\b/.test(text)) this.#answered?.(text);
    };
  }

  /** Opens or resumes the session, and returns its resume token. */
  async open(token: string, resume?: string): Promise<string> {
    await Promise.race([this.#connected, this.lost]);
    const fields = { token, state: 1, resume: resume && { token: resume } };
    return (await this.ask<{ resume_token: string }>("session.open", fields)).resume_token;
  }

  /** Sends a request and returns its answer, retrying after a temporary refusal. Only one request may be in flight. */
  async ask<Answer>(type: string, fields: object): Promise<Answer> {
    for (const until = performance.now() + PATIENCE_MS; ;) {
      if (this.#closed) throw this.#closed;
      const { promise, resolve, reject } = Promise.withResolvers<string>();
      [this.#answered, this.#failed] = [resolve, reject];
      const timer = setTimeout(() => reject(new Error(`no answer to ${type}`)), PATIENCE_MS);
      this.#socket.send(JSON.stringify({ type, id: 1, ...fields }));
      const text = await promise.finally(() => clearTimeout(timer));
      const answer = JSON.parse(text);
      if (answer.type !== "error") return answer;
      assert(TEMPORARY.includes(answer.code) && performance.now() < until, `${type}: ${text}`);
      if (!refusals.codes.has(answer.code)) console.error(`  the first refusal of its kind, of ${type}: ${text}`);
      refusals.codes.add(answer.code);
      refusals.count++;
      await sleep(answer.details?.retry_ms ?? RETRY_MS * (1 + Math.random()));
    }
  }

  close(): void {
    this.#socket.close();
  }
}
