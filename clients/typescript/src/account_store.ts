// Stores the sign-ins of one server: a guest, and beside it an account with a password or a provider. It makes no call.
//
// A guest's tokens are the only way to their account, so neither takes the other's place. Both are one item, which is written at once. The
// item is the account with the guest in its field `aside`, or else the guest.

import type { Account } from "./account.js";
import { Slot } from "./slot.js";

/**
 * Where sign-ins are stored. `browser`: all windows are the same player. `tab`: each window is a separate player, who is lost when it closes.
 * `memory`: the player lasts as long as the client.
 */
export type Keep = "memory" | "tab" | "browser";

interface Stored {
  /** The sign-in with a password or a provider. */
  account?: Account | undefined;
  guest?: Account | undefined;
}

const LOOPBACK = /^\w+:\/\/(([^/]+\.)?localhost|127[\d.]+|\[::1\])(:|\/|$)/;

/** Whether `storage` is Node.js's built-in `sessionStorage`. The whole process shares it, so all its bots would be the same player. */
const isOfNode = (storage?: Storage) => /^Node/.test(globalThis.navigator?.userAgent) && storage?.constructor === globalThis.Storage;

export class AccountStore {
  readonly keep: Keep;
  /** Set while each open client is another player, so that developers can play against themselves. */
  readonly slot: Slot | undefined;
  readonly storage: Storage | undefined;
  readonly #name: string;
  /** Whether `account` stays out of the storage. A portal may serve other games from the same origin, which can read it. */
  readonly #hidesAccount: boolean = false;
  /** What the storage does not have. */
  #held: Stored = {};
  #hasFailed = false;

  /** `failed` is called the first time that a guest cannot be stored. */
  constructor(
    url: string,
    keep: Keep | undefined,
    private readonly failed: () => void,
  ) {
    this.#name = `rookery:${url}`;
    // Outside a page there may be many bots in one process.
    this.keep = keep ?? (globalThis.document ? takeOverTab(this.#name) : "memory");
    this.storage = storageOf(this.keep);
    if (keep || this.keep !== "browser") return;
    if (this.storage && LOOPBACK.test(url)) this.slot = new Slot(`${this.#name} slot`, storageOf("tab"));
    this.#hidesAccount = !attempt(() => (globalThis.top ? globalThis.top.location.href : true));
  }

  /** The name of the item in the storage. */
  get key(): string {
    return this.slot && this.slot.number > 1 ? `${this.#name} ${this.slot.number}` : this.#name;
  }

  get guest(): Account | undefined {
    return this.#read().guest;
  }

  /** The account with a password or a provider, or else the guest. */
  get first(): Account | undefined {
    const { account, guest } = this.#read();
    return account ?? guest;
  }

  of(player: string): Account | undefined {
    return Object.values(this.#read()).find((one) => one?.player === player);
  }

  /** Stores a sign-in in the place of the same player's, and of the other one of its kind. */
  put(next: Account): void {
    const { account, guest } = this.#without(next.player);
    this.#write(next.guest ? { account, guest: next } : { account: next, guest });
  }

  remove(player: string): void {
    this.#write(this.#without(player));
  }

  #without(player: string): Stored {
    const { account, guest } = this.#read();
    return { account: account?.player === player ? undefined : account, guest: guest?.player === player ? undefined : guest };
  }

  #read(): Stored {
    return { ...load(this.storage, this.key), ...this.#held };
  }

  #write(next: Stored): void {
    const { storage, key } = this;
    const hidden = this.#hidesAccount && next.account ? { account: next.account } : undefined;
    const isSaved = save(storage, key, hidden ? { guest: next.guest } : next);
    this.#held = isSaved ? (hidden ?? {}) : next;
    if (isSaved) return;
    // An account's older tokens must not stay behind, since the server takes their reuse for theft. A guest's stay valid.
    const { guest } = load(storage, key);
    save(storage, key, next.guest ? { guest } : {});
    if (this.keep === "memory" || !globalThis.document || !next.guest || next.guest.player === guest?.player || this.#hasFailed) return;
    this.#hasFailed = true;
    this.failed();
  }
}

/**
 * Moves a guest whom `keep: "tab"` has stored to the browser's storage. Returns `tab` if that has a sign-in already, so that this tab stays
 * its player.
 */
function takeOverTab(key: string): Keep {
  const [tab, browser] = [storageOf("tab"), storageOf("browser")];
  const own = load(tab, key);
  if (!own.account && !own.guest) return "browser";
  if (own.account || attempt(() => browser?.getItem(key)) || !save(browser, key, own)) return "tab";
  save(tab, key, {});
  return "browser";
}

function storageOf(keep: Keep): Storage | undefined {
  return attempt(() => {
    if (keep === "browser") return globalThis.localStorage;
    return keep === "tab" && !isOfNode(globalThis.sessionStorage) ? globalThis.sessionStorage : undefined;
  });
}

function load(storage: Storage | undefined, key: string): Stored {
  const { aside, ...first } = attempt(() => JSON.parse(storage?.getItem(key) ?? "null")) ?? {};
  if (!first.access_token) return {};
  return first.guest ? { guest: first } : { account: first, guest: aside };
}

/** Returns whether the storage has taken the change. */
function save(storage: Storage | undefined, key: string, { account, guest }: Stored): boolean {
  const item = account ? { ...account, aside: guest } : guest;
  return !!attempt(() => {
    if (item) storage?.setItem(key, JSON.stringify(item));
    else storage?.removeItem(key);
    return storage;
  });
}

/** Returns `undefined` if `work` throws, as a browser's storage does when it is blocked or full. */
function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
