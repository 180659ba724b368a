// Signs the player in: the HTTP calls that create and refresh an account's tokens.
//
// A refresh token works once, and the server revokes the whole sign-in if it is reused. So the stored account is the single source of
// truth. It is read under a lock before each refresh, the result is stored at once, and a write replaces only the account that was read.

import type { AccountStore } from "./account_store.js";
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
  /** The name and device id with which the guest account was created. Absent once the player has a password or a provider. */
  guest?: { name?: string; device?: string };
  /** The guests before this one, whom the server did not know. It may have run on the wrong database, and know them again. */
  former?: Account[];
}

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
// Each former guest costs a call whenever the server does not know the stored one, as after each start of `rookery dev`.
const FORMER_MAX = 3;
// The clients of one page take turns also where there are no Web Locks.
const turns = new Turns();

export class Accounts {
  #logouts = 0;
  readonly #claim = new Claim();

  /** `replaced` is called when a new guest takes the place of a stored one whom the server knows. */
  constructor(
    private readonly places: Places,
    readonly store: AccountStore,
    private readonly fetch: typeof globalThis.fetch,
    private readonly replaced: (previous: Account, next: Account, why: "in_use" | "other") => void,
  ) {}

  /** Forgets a sign-in that the server has refused, if it is still stored. A guest stays until another has taken their place. */
  forget(old: Account): void {
    if (this.#has(old) && !this.store.of(old.player)?.guest) this.store.remove(old.player);
  }

  /**
   * Locks the player to this window. Returns false if another window already plays as that player, which happens because duplicating a tab
   * copies its storage.
   */
  async claim({ player }: Account): Promise<boolean> {
    void this.store.slot?.take();
    return this.store.keep !== "tab" || !player || this.#claim.take(`rookery:${player}`);
  }

  /** Releases this client's lock on the player, so that another window can play as them. */
  release(): void {
    this.store.slot?.release();
    this.#claim.release();
  }

  /** Returns a stored sign-in, unless another window is using it. */
  async resume(onlyGuest: boolean): Promise<Account | null> {
    await this.store.slot?.take();
    return this.#locked(async () => {
      const kept = onlyGuest ? this.store.guest : this.store.first;
      return kept && (await this.claim(kept)) ? kept : null;
    });
  }

  /**
   * Returns the stored guest, or creates a new one. `refused` is a guest whom the server does not know. A new guest takes the place of
   * another device's only if `isWanted()` is still true after its creation.
   */
  async guest(who: NonNullable<Account["guest"]>, isWanted: () => boolean, refused?: Account): Promise<Account> {
    const logouts = this.#logouts;
    await this.store.slot?.take();
    return this.#locked(async () => {
      const before = this.store.guest;
      const isGone = before && refused && this.#has(refused);
      const isSame = before && (!who.device || (before.guest?.device ?? who.device) === who.device);
      if (isSame && !isGone && (await this.claim(before))) return before;
      if (!isWanted()) throw overtaken();
      const made = await (isGone ? this.#succeed(before) : this.#create(who));
      const now = this.store.guest;
      // Another window has made a guest meanwhile, without the lock.
      if (now && now.player !== before?.player) return this.store.keep === "browser" ? now : made;
      if (logouts !== this.#logouts || (now && !isGone && !isWanted())) return made;
      this.store.put(made);
      if (now && !isGone && now.player !== made.player) this.replaced(now, made, isSame ? "in_use" : "other");
      return made;
    });
  }

  async #create(who: NonNullable<Account["guest"]>): Promise<Account> {
    return { name: who.name, ...(await this.post<object>("guest", who)), guest: who } as Account;
  }

  /** Finds the successor of a guest whom the server does not know: a former guest whom it does know, or a new one. */
  async #succeed({ former = [], ...gone }: Account): Promise<Account> {
    const who = gone.guest ?? {};
    if (who.device) return { ...(await this.#create(who)), former };
    // The oldest are the likeliest to have played for long.
    const besides = (next?: Account) => [...former.filter((one) => one !== next).slice(0, FORMER_MAX - 1), gone];
    for (const one of former) {
      try {
        return { ...(await this.#refresh(one)), former: besides(one) };
      } catch (error) {
        if (!hasCode(error, "unauthenticated")) throw error;
      }
    }
    return { ...(await this.#create(who)), former: besides() };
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
      if (this.#has(old)) this.store.put(made);
      return made;
    });
  }

  async named(call: string, body: Proof & Record<string, unknown>): Promise<Account & { created: boolean; provider_token?: string }> {
    if (this.store.slot) await this.store.slot.take();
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
    await this.#change(holder, () => ({ ...tokens, name }));
  }

  /** Records that the player has linked a provider, and so is no guest. */
  linked(holder: Holder): Promise<void> {
    return this.#change(holder, ({ guest, former, ...account }) => account);
  }

  renamed(holder: Holder, name: string): Promise<void> {
    return this.#change(holder, (account) => ({ ...account, name }));
  }

  /** Changes the holder's account, and the stored one of that player, which may have newer tokens. */
  #change(holder: Holder, change: (account: Account) => Account): Promise<void> {
    return this.#locked(async () => {
      const kept = this.store.of(holder.account.player);
      holder.account = change(holder.account);
      if (kept) this.store.put(change(kept));
    });
  }

  /** Gives the holder a fresh access token. After a refusal it has the tokens that were refused. */
  renew(holder: Holder): Promise<void> {
    return this.#locked(async () => {
      const old = this.store.of(holder.account.player) ?? holder.account;
      try {
        holder.account = await this.#refresh(old);
        if (this.#has(old)) this.store.put(holder.account);
      } catch (error) {
        if (!hasCode(error, "unauthenticated")) throw error;
        holder.account = old;
        this.forget(old);
        throw error;
      }
    });
  }

  async #refresh(old: Account): Promise<Account> {
    return { ...old, ...(await this.post("refresh", { refresh_token: old.refresh_token })) };
  }

  /** Whether exactly these tokens are stored. */
  #has({ player, refresh_token }: Account): boolean {
    return !!refresh_token && this.store.of(player)?.refresh_token === refresh_token;
  }

  /** Removes the player's stored sign-in, or the first if nobody is signed in, and revokes its tokens and those of `own`. */
  async logout(own?: Account): Promise<void> {
    this.#logouts += 1;
    const kept = own ? this.store.of(own.player) : this.store.first;
    if (kept) this.store.remove(kept.player);
    await Promise.all([own && this.revoke(own), kept && kept.refresh_token !== own?.refresh_token && this.revoke(kept)]);
  }

  async revoke({ refresh_token }: Account): Promise<void> {
    const post = () => this.post("logout", { refresh_token }, Boolean);
    if (refresh_token) await withRetries(post, () => true);
  }

  /** Runs `work` under a lock that excludes all other clients that share the storage. */
  #locked<T>(work: () => Promise<T>): Promise<T> {
    const { storage, key, keep } = this.store;
    return turns.take(storage ? key : this, async () => {
      const release = keep === "browser" ? await lock(key, LOCK_MS) : null;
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
}
