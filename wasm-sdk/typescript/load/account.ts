// Makes a bot's account HTTP calls. They wait out the node's rate limit rather than fail. A new bot reuses a stopped one's guest account.

import http from "node:http";
import https from "node:https";
import { type Owner, turnOf, unowned } from "./owners.ts";
import { countShortage, fail, tally } from "./tally.ts";

interface Answer {
  status: number;
  text: string;
}

const ANSWER_MS = 8000;
/** The error codes of a connection that a node closed because it has too many. */
const CLOSED = ["ECONNRESET", "EPIPE", "ETIMEDOUT"];

/** The tokens of guest accounts that stopped bots have left for reuse. */
const spare: string[] = [];
let wasReached = false;

export class Account {
  readonly #owner: Owner;
  #tokens = spare.pop();
  #isFirstCall = true;

  constructor(owner: Owner) {
    this.#owner = owner;
  }

  /** A minimal `fetch`, with only the features that the client uses. */
  readonly fetch = (async (url: string, request: RequestInit) => {
    const { status, text } = await this.#call(url, request).finally(() => turnOf(this.#owner));
    return { ok: status === 200, status, json: async () => JSON.parse(text) };
  }) as unknown as typeof fetch;

  release(): void {
    if (this.#tokens) spare.push(this.#tokens);
    this.#tokens = undefined;
  }

  async #call(url: string, request: RequestInit): Promise<Answer> {
    const kept = this.#isFirstCall && this.#tokens;
    this.#isFirstCall = false;
    if (kept) return { status: 200, text: kept };
    const answer = await postPatiently(url, request, this.#owner);
    const hasTokens = answer.status === 200 && /\/(guest|refresh)$/.test(url);
    this.#tokens = hasTokens ? answer.text : undefined;
    return answer;
  }
}

async function postPatiently(url: string, request: RequestInit, owner: Owner): Promise<Answer> {
  for (;;) {
    const answer = await post(url, request);
    const refusal = answer.status === 200 || answer.status >= 500 ? undefined : parse(answer.text);
    if (answer.status !== 429 || owner.isStopped) {
      if (refusal && answer.status !== 429 && url.endsWith("/guest")) fail(explain(url, answer.status, refusal));
      return answer;
    }
    const pauseMs = refusal?.details?.retry_ms ?? 500;
    tally.throttled += 1;
    // Several sign-ins wait for the same turn.
    await new Promise((resolve) => unowned.setTimeout(resolve, pauseMs + 500 * Math.random()));
  }
}

function parse(text: string): { code?: string; message?: string; details?: { retry_ms?: number; reason?: string } } {
  try {
    return JSON.parse(text) ?? {};
  } catch {
    return {};
  }
}

function explain(url: string, status: number, { code, message, details }: ReturnType<typeof parse>): string {
  if (code !== "forbidden") return `${url} answered ${status} ${message ?? ""}: is this the address of a node for players? (--url)`;
  const why = details?.reason ? `${message}: ${details.reason}` : message;
  return `the node refuses guests (${why}). Bots are new guests: they need auth.registration = "open", and gates that let them in`;
}

/** Sends a POST on a connection of its own, as real players do. A keep-alive connection would count against `limits.connections`. */
function post(url: string, { headers, body }: RequestInit): Promise<Answer> {
  return new Promise<Answer>((resolve, reject) => {
    const options = { method: "POST", headers: headers as Record<string, string>, agent: false, timeout: ANSWER_MS };
    const request = (url.startsWith("https:") ? https : http).request(url, options, (response) => {
      let text = "";
      wasReached = true;
      response.setEncoding("utf8").on("error", reject);
      response.on("data", (part) => (text += part)).on("end", () => resolve({ status: response.statusCode ?? 0, text }));
    });
    request.on("timeout", () => request.destroy(Object.assign(new Error("no answer"), { code: "ETIMEDOUT" })));
    request.on("error", reject).end(body);
  }).catch((error: NodeJS.ErrnoException) => {
    const isWrongAddress = !countShortage(error) && !wasReached && !CLOSED.includes(error.code ?? "");
    const remedy = /CERT|VERIFY/.test(error.code ?? "") ? "NODE_EXTRA_CA_CERTS may name a certificate to trust" : "check --url";
    if (isWrongAddress) fail(`no node answers at ${new URL(url).origin} (${error.message || error.code}): ${remedy}`);
    throw error;
  });
}
