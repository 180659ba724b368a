// Who the player is: the calls that make and renew an account's tokens, and where they are kept.

import { RookeryError } from "./errors.js";
import type { Places } from "./places.js";
import { type Reason, reason } from "./refusal.js";

export interface Account {
  player: string;
  name?: string;
  access_token: string;
  refresh_token?: string;
  /** A guest whose account is gone becomes a new guest. */
  guest?: { name?: string; device?: string };
}

/**
 * Where the account is stored. `tab`: each window is a separate player, and survives a reload. `browser`: all windows are the same player.
 * `memory`: the account lasts as long as the page.
 */
export type Keep = "memory" | "tab" | "browser";

const ANSWER_MS = 8000;
// A page that is loaded again may have to wait for the one before to let the player go.
const RELEASE_MS = 1000;

export class Accounts {
  #held: Account | null = null;
  #claimed = "";
  #release = () => {};
  readonly #name: string;

  constructor(
    private readonly places: Places,
    private readonly keep: Keep,
    private readonly fetch: typeof globalThis.fetch,
  ) {
    this.#name = `rookery:${places.current}`;
  }

  /** The account that was kept, if there is one. */
  get kept(): Account | null {
    try {
      return JSON.parse(this.#storage?.getItem(this.#name) ?? "null") ?? this.#held;
    } catch {
      return this.#held;
    }
  }

  /** Keeps an account, or forgets the one that was kept. */
  set kept(account: Account | null) {
    this.#held = account;
    try {
      if (account) this.#storage?.setItem(this.#name, JSON.stringify(account));
      else this.#storage?.removeItem(this.#name);
    } catch {
      // A browser that blocks storage still plays: the account then lasts as long as the page.
    }
  }

  /**
   * Claims the player for this window. Returns whether it has them: a browser copies what a tab keeps when the tab is duplicated, and then
   * the other window plays as the player.
   */
  async claim({ player }: Account): Promise<boolean> {
    const locks = globalThis.navigator?.locks;
    if (this.keep !== "tab" || !locks || player === this.#claimed) return true;
    this.release();
    return new Promise((resolve) => {
      const hold = () => {
        this.#claimed = player;
        resolve(true);
        return new Promise<void>((release) => {
          this.#release = release;
        });
      };
      locks.request(`rookery:${player}`, { signal: AbortSignal.timeout(RELEASE_MS) }, hold).catch(() => resolve(false));
    });
  }

  /** Nobody plays as the player here any more. */
  release(): void {
    this.#release();
    this.#claimed = "";
  }

  async guest(who: NonNullable<Account["guest"]>, signal?: AbortSignal): Promise<Account> {
    const { name } = who;
    const answer = await this.#post("guest", who, signal);
    return { ...answer, ...(name === undefined ? {} : { name }), guest: who };
  }

  async named(call: "register" | "login", name: string, password: string, signal?: AbortSignal): Promise<Account> {
    return { ...(await this.#post(call, { name, password }, signal)), name };
  }

  /** Gives a guest a name and a password. */
  async promote({ access_token }: Account, name: string, password: string, signal?: AbortSignal): Promise<Account> {
    return { ...(await this.#post("claim", { name, password }, signal, access_token)), name };
  }

  /** Returns the account with a fresh access token. */
  async renew(account: Account): Promise<Account> {
    try {
      if (!account.refresh_token) throw new RookeryError(reason("unauthenticated", "the access token is not valid any more"));
      return { ...account, ...(await this.#post("refresh", { refresh_token: account.refresh_token })) };
    } catch (error) {
      if (!account.guest || !(error instanceof RookeryError) || isForNow(error)) throw error;
      return this.guest(account.guest);
    }
  }

  async revoke({ refresh_token }: Account, signal?: AbortSignal): Promise<void> {
    if (refresh_token) await this.#post("logout", { refresh_token }, signal);
  }

  /** Asks the nodes one after the other until one answers. */
  async #post(call: string, body: object, signal?: AbortSignal, token?: string): Promise<Account> {
    let failure = new RookeryError(reason("network", "no node answers"));
    for (const place of this.places.all) {
      signal?.throwIfAborted();
      const inTime = AbortSignal.timeout(ANSWER_MS);
      try {
        const response = await this.fetch(`${place}/v1/auth/${call}`, {
          method: "POST",
          headers: { "content-type": "application/json", ...(token ? { authorization: `Bearer ${token}` } : {}) },
          body: JSON.stringify(body),
          signal: signal ? AbortSignal.any([signal, inTime]) : inTime,
        });
        const answer = await response.json();
        if (response.ok) return answer;
        failure = new RookeryError({ code: "internal", message: `HTTP ${response.status}`, details: {}, ...(answer as Partial<Reason>) });
        if (response.status < 500) throw failure;
      } catch (error) {
        if (error === failure || signal?.aborted) throw error;
        // The answer to a registration may be lost after the name was taken by it.
        if (call === "register") throw failure;
      }
    }
    throw failure;
  }

  get #storage(): Storage | undefined {
    if (this.keep === "memory") return undefined;
    return this.keep === "tab" ? globalThis.sessionStorage : globalThis.localStorage;
  }
}

/** Whether the same call may succeed a moment later. */
export function isForNow(error: RookeryError): boolean {
  return ["network", "unavailable", "not_ready", "draining", "internal", "rate_limited"].includes(error.code);
}
