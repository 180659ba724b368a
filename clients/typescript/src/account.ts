// Signs the player in: the HTTP calls that create and refresh an account's tokens, and the storage of those tokens.
//
// A refresh token works once, and the server revokes the whole sign-in if it is reused. So the stored account is the single source of
// truth. It is read under a lock before each refresh, the result is stored at once, and a write replaces only the account that was read.

import { hasCode, overtaken, RookeryError } from "./errors.js";
import { Claim, lock, Turns } from "./locks.js";
import type { Places } from "./places.js";
import { reason } from "./refusal.js";
import { withRetries } from "./retries.js";

export interface Account {
  player: string;
  name?: string;
  access_token: string;
  refresh_token?: string;
  /** The name and device id with which the guest account was created. Absent after a sign-in with a password or a provider. */
  guest?: { name?: string; device?: string };
}

/**
 * Where the account is stored. `tab`: each window is a separate player, and survives a reload. `browser`: all windows are the same player.
 * `memory`: the account lasts as long as the page.
 */
export type Keep = "memory" | "tab" | "browser";

/** Whether `storage` is Node.js's built-in `sessionStorage`. The whole process shares it, so all its bots would be the same player. */
const isOfNode = (storage?: Storage) => /^Node/.test(globalThis.navigator?.userAgent) && storage?.constructor === globalThis.Storage;

/** The credentials for one of the server's sign-in providers. docs/reference/accounts.md says which fields each provider takes. */
export interface Proof {
  /** An ID token, a Steam ticket in hexadecimal, or Discord's access token. */
  token?: string;
  /** An authorization code of Apple or Discord. */
  code?: string;
  nonce?: string;
  redirect_uri?: string;
  code_verifier?: string;
  /** The name that a new account gets if the server allows it. */
  name?: string;
}

/** The result of a sign-in with a provider. */
export interface ProviderSignIn {
  /** Whether this sign-in created the account. */
  created: boolean;
  /** Discord's access token, if an authorization code was given. A Discord Activity passes it to `authenticate`. */
  providerToken: string | undefined;
}

/** Holds the newest tokens of one sign-in. */
export interface Holder {
  account: Account;
}

/** Checks that a JSON response really is a node's answer to the call, and not, for example, a captive portal's. */
export type Check = (answer: Record<string, unknown>) => unknown;

const isAccount: Check = ({ player, access_token }) => [player, access_token].every((field) => field && typeof field === "string");

const ANSWER_MS = 8000;
/** The timeout of a call that includes a password. It is long because password hashing is queued on the node. */
const PASSWORD_MS = 30_000;
/** The timeout of an account export. It is long because an export has all of a player's data, up to 32 MB with the default limits. */
const EXPORT_MS = 120_000;
// A window that the browser has frozen keeps its lock. The server accepts the same refresh token twice within 30 s.
const LOCK_MS = 10_000;
// The clients of one page take turns also where there are no Web Locks.
const turns = new Turns();

export class Accounts {
  /** The in-memory account, used when the browser's storage is unavailable. `undefined` means that the storage has the current value. */
  #held: Account | null | undefined;
  #logouts = 0;
  readonly #claim = new Claim();
  readonly #name: string;

  /** `replaced` is called when a new guest account overwrites another player's stored account. */
  constructor(
    private readonly places: Places,
    private readonly keep: Keep,
    private readonly fetch: typeof globalThis.fetch,
    private readonly replaced: (previous: Account, next: Account, why: "in_use" | "other") => void,
  ) {
    this.#name = `rookery:${places.current}`;
  }

  /** The stored account, if there is one. */
  get kept(): Account | null {
    if (this.#held !== undefined) return this.#held;
    try {
      const account = JSON.parse(this.#storage?.getItem(this.#name) ?? "null");
      return account?.access_token ? account : null;
    } catch {
      return null;
    }
  }

  /** Stores an account, or removes the stored one if given `null`. */
  set kept(account: Account | null) {
    const storage = this.#storage;
    this.#held = account;
    try {
      if (account) storage?.setItem(this.#name, JSON.stringify(account));
      else storage?.removeItem(this.#name);
      if (storage) this.#held = undefined;
    } catch {
      // A browser that blocks storage still plays: the account then lasts as long as the page. Older tokens must not stay behind.
      if (account) this.kept = null;
      this.#held = account;
    }
  }

  /** Replaces the stored account with `next`, if it still has the tokens of `old`. */
  swap(old: Account, next: Account | null): void {
    if (old.refresh_token && this.kept?.refresh_token === old.refresh_token) this.kept = next;
  }

  /**
   * Locks the player to this window. Returns false if another window already plays as that player, which happens because duplicating a tab
   * copies its storage.
   */
  async claim({ player }: Account): Promise<boolean> {
    return this.keep !== "tab" || !player || this.#claim.take(`rookery:${player}`);
  }

  /** Releases this client's lock on the player, so that another window can play as them. */
  release(): void {
    this.#claim.release();
  }

  /** Returns the stored account, unless another window is using it. */
  resume(): Promise<Account | null> {
    return this.#locked(async () => {
      const { kept } = this;
      return kept && (await this.claim(kept)) ? kept : null;
    });
  }

  /**
   * Returns the stored guest account, or creates a new one. A new guest overwrites another stored account only if `isWanted()` is still
   * true after its creation.
   */
  guest(who: NonNullable<Account["guest"]>, isWanted: () => boolean): Promise<Account> {
    const logouts = this.#logouts;
    return this.#locked(async () => {
      const before = this.kept;
      const isSame = before?.guest && (!who.device || (before.guest.device ?? who.device) === who.device);
      if (isSame && (await this.claim(before))) return before;
      if (!isWanted()) throw overtaken();
      const made = { name: who.name, ...(await this.post<object>("guest", who)), guest: who } as Account;
      const now = this.kept;
      // Somebody signed in meanwhile, without the lock.
      if (now && now.player !== before?.player) return this.keep === "browser" && now.guest ? now : made;
      if (logouts !== this.#logouts || (now && !isWanted())) return made;
      this.kept = made;
      if (now && now.player !== made.player) this.replaced(now, made, isSame ? "in_use" : "other");
      return made;
    });
  }

  /**
   * Signs a guest in again by their device id. If a new password has removed the device, the server returns a different player: then
   * nothing is stored and `refusal` is thrown.
   */
  regain(old: Account, refusal: unknown): Promise<Account> {
    const logouts = this.#logouts;
    return this.#locked(async () => {
      const made = { ...old, ...(await this.post("guest", old.guest as object)) };
      if (made.player !== old.player || logouts !== this.#logouts) throw refusal;
      this.kept ??= made;
      return made;
    });
  }

  async named(call: string, body: Proof & Record<string, unknown>): Promise<Account & { created: boolean; provider_token?: string }> {
    return { name: body.name, ...(await this.post<object>(call, body)) } as Account & { created: boolean };
  }

  /** Makes a call with the holder's access token, which is renewed once if it has expired. Each attempt waits for `prepare`. */
  authorized<T>(holder: Holder, call: string, body: object, check?: Check, prepare?: () => Promise<void>): Promise<T> {
    const post = () => this.post<T>(call, body, check, holder.account.access_token);
    const ask = () => prepare?.().then(post) ?? post();
    return ask().catch(async (error: RookeryError) => {
      // With `provider` it is the provider's token that was refused.
      if (!hasCode(error, "unauthenticated") || error.details.provider || !holder.account.refresh_token) throw error;
      await this.renew(holder);
      return ask();
    });
  }

  /** Gives a guest a name and a password. */
  async promote(holder: Holder, name: string, password: string): Promise<void> {
    const tokens = await this.authorized<Account>(holder, "claim", { name, password });
    await this.#locked(async () => {
      holder.account = { ...tokens, name };
      if (this.kept?.player === tokens.player) this.kept = holder.account;
    });
  }

  /** Records the player's new name in the holder and in the stored account. */
  renamed(holder: Holder, name: string): Promise<void> {
    return this.#locked(async () => {
      const { kept } = this;
      holder.account = { ...holder.account, name };
      if (kept?.player === holder.account.player) this.kept = { ...kept, name };
    });
  }

  /** Gives the holder a fresh access token. An account that the server does not know any more is forgotten. */
  renew(holder: Holder): Promise<void> {
    return this.#locked(async () => {
      const { kept } = this;
      const old = kept?.player === holder.account.player ? kept : holder.account;
      try {
        holder.account = { ...old, ...(await this.post("refresh", { refresh_token: old.refresh_token })) };
        this.swap(old, holder.account);
      } catch (error) {
        if (hasCode(error, "unauthenticated")) this.swap(old, null);
        throw error;
      }
    });
  }

  /** Removes the stored account and revokes its tokens and those of `own`. Another player's stored account is left alone. */
  async logout(own?: Account): Promise<void> {
    this.#logouts += 1;
    const kept = !own || this.kept?.player === own.player ? this.kept : null;
    if (kept) this.kept = null;
    await Promise.all([own && this.revoke(own), kept && kept.refresh_token !== own?.refresh_token && this.revoke(kept)]);
  }

  async revoke({ refresh_token }: Account): Promise<void> {
    const post = () => this.post("logout", { refresh_token }, Boolean);
    if (refresh_token) await withRetries(post, () => true);
  }

  /** Runs `work` under a lock that excludes all other clients that share the storage. */
  #locked<T>(work: () => Promise<T>): Promise<T> {
    return turns.take(this.#storage ? this.#name : this, async () => {
      const release = this.keep === "browser" ? await lock(this.#name, LOCK_MS) : null;
      return work().finally(release);
    });
  }

  /** Posts an auth call to each node in turn until one answers. It cannot be aborted, because new tokens must not be lost. */
  async post<T = Account>(call: string, body: object, check = isAccount, token?: string): Promise<T> {
    let failure: RookeryError | undefined;
    // A browser's `fetch` refuses any other object as `this`.
    const { fetch } = this;
    for (const place of this.places.all) {
      const inTime = new AbortController();
      const timer = setTimeout(() => inTime.abort(), call === "export" ? EXPORT_MS : "password" in body ? PASSWORD_MS : ANSWER_MS);
      let status = "";
      try {
        const response = await fetch(`${place}/v1/auth/${call}`, {
          method: "POST",
          headers: { "content-type": "application/json", ...(token ? { authorization: `Bearer ${token}` } : {}) },
          body: JSON.stringify(body),
          signal: inTime.signal,
        });
        status = `: HTTP ${response.status}`;
        const answer = await response.json();
        if (response.ok && check(answer)) return answer;
        // Portals and firewalls refuse with JSON too, but not with a node's codes.
        if (response.ok || !/^[a-z_.]+$/.test(answer.code ?? "")) throw answer;
        failure = new RookeryError(answer);
        // A node that has failed may have used the code of a reset, unless it has only put the call off.
        if (response.status < 500 || (call === "reset" && !failure.retryMs && !/^(not_ready|draining)$/.test(failure.code))) break;
      } catch {
        const silence = new RookeryError(reason("network", `no node answers${status}`));
        // The answer may be lost after the call has taken the name, or has used the code.
        if (call === "register" || call === "reset") throw silence;
        failure ??= silence;
      } finally {
        clearTimeout(timer);
      }
    }
    throw failure;
  }

  get #storage(): Storage | undefined {
    try {
      if (this.keep === "browser") return globalThis.localStorage;
      if (this.keep === "tab" && !isOfNode(globalThis.sessionStorage)) return globalThis.sessionStorage;
    } catch {
      // A browser that blocks storage throws here.
    }
    return undefined;
  }
}
