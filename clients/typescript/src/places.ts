// Tracks the URLs of the cluster's nodes, and the order in which to try them. A "place" is a base URL (origin and path), such as
// `https://host/game`, to which `/v1/…` is appended.

const LOOPBACK = /^(127\.\d+\.\d+\.\d+|\[::1?\]|localhost|0\.0\.0\.0)$/;

interface Parts {
  scheme: string;
  host: string;
  /** The port and the path. */
  rest: string;
}

export class Places {
  readonly #given: Parts;
  #first: string;
  /** All URLs that the application gave. */
  readonly entrances: string[];
  /** The node URLs in the order in which they are tried, wrapping around at the end. */
  #order: string[];
  #at = 0;
  /** The nodes that have failed or gone away since a session was last opened, the latest at the end. */
  #failed: string[] = [];

  /**
   * `urls` are the application's URLs. They are never dropped from the list, because they may point to load balancers. If `learns` is
   * false, node URLs announced by the server are ignored.
   */
  constructor(
    urls: string | readonly string[],
    readonly learns = true,
  ) {
    const [first = "", ...others] = [urls].flat();
    this.#given = demand(first);
    this.#first = write(this.#given);
    this.entrances = [this.#first, ...others.map(demand).map(write)];
    this.#order = this.entrances.slice();
  }

  /** Makes `url`, the nearest of the application's URLs, the primary one from now on. */
  enterAt(url: string): void {
    this.#first = url;
    this.#line([], []);
  }

  get current(): string {
    return this.#order[this.#at] ?? this.#first;
  }

  /** Every node that is known, the current one first. */
  get all(): string[] {
    return Array.from(new Set([...this.#order.slice(this.#at), ...this.#order]));
  }

  /** Every node that is known, in the order in which they are tried after the current one. */
  get upcoming(): string[] {
    return Array.from(new Set([...this.#order.slice(this.#at + 1), ...this.#order]));
  }

  /**
   * Updates the list with the nodes that the server announced. The current node stays current. `chance`, from 0 to 1, picks the next node
   * to try, so that the players of a failed node spread over the others.
   */
  learn(nodes: string[], chance = 0): void {
    this.#failed = [];
    const here = this.current;
    const others = this.reachable(nodes).filter((node) => node !== here && node !== this.#first);
    const next = Math.floor(chance * others.length);
    this.#line([here], [...others.slice(next), ...others.slice(0, next)]);
  }

  /** Marks the current node as failed, and advances to the next one. */
  next(): void {
    this.#fail(this.current);
    this.#at = (this.#at + 1) % this.#order.length;
  }

  /** Makes this node the next to try, and adds it to the list if it is unknown. */
  prefer(node: string): void {
    if (!this.#order.includes(node)) this.#order.push(node);
    this.#at = this.#order.indexOf(node);
  }

  /**
   * Reorders the list because the node `here` is going away and has named `nodes` as replacements. Failed nodes come last; otherwise a
   * dead one would always be tried next.
   */
  leave(nodes: string[], here = this.current): void {
    this.#fail(here);
    const others = Array.from(new Set([...this.reachable(nodes), ...this.all])).filter((node) => node !== here);
    others.sort((a, b) => this.#failed.indexOf(a) - this.#failed.indexOf(b));
    this.#line([], others);
    this.#order.push(here);
  }

  #fail(node: string): void {
    this.#failed = [...this.#failed.filter((other) => other !== node), node];
  }

  /**
   * Rebuilds the order of attempts: `begin`, then `others`, each followed by the application's primary URL. Nodes may announce addresses
   * that only other nodes can reach, and each such attempt takes seconds to fail.
   */
  #line(begin: string[], others: string[]): void {
    const line = others.flatMap((node) => (node === this.#first ? [node] : [node, this.#first]));
    this.#order = [...begin, ...(line.length ? line : [this.#first])];
    this.#order.push(...this.entrances.filter((url) => !this.#order.includes(url)));
    this.#at = 0;
  }

  /** Returns the nodes' URLs in the form that this client must use, leaving out those that it cannot reach. */
  reachable(nodes: string[]): string[] {
    const first = this.#given;
    return nodes.flatMap((node) => {
      const url = this.learns && parse(node);
      // A page that came over TLS may not talk to a node without it.
      if (!url || (first.scheme === "https" && url.scheme !== "https")) return [];
      // A node that was not told its address says where it listens: from here that is on the host that we know.
      if (LOOPBACK.test(url.host) && !LOOPBACK.test(first.host)) url.host = first.host;
      return [write(url)];
    });
  }
}

function demand(url: string): Parts {
  const parts = parse(url);
  if (!parts) throw new TypeError(`"${url}" is not the URL of a server, such as http://127.0.0.1:7700`);
  return parts;
}

/** Splits a URL. React Native's `URL` throws when it is asked for a part, so `URL` only resolves and normalizes here. */
function parse(url: string): Parts | null {
  try {
    url = new URL(url, /^\.?\//.test(url) ? globalThis.location?.href : undefined).href;
  } catch {
    // The pattern decides.
  }
  const [, tls, host, rest = ""] = /^(?:http|ws)(s?):\/\/(?:[^/]*@)?(\[.*?\]|[^/:?#]+)([^?#]*)/.exec(url) ?? [];
  // The socket's own path and the file of a page are not part of the place.
  return host ? { scheme: `http${tls}`, host, rest: rest.replace(/(\/v1\/ws|\/[^/]*\.html?)?\/*$/, "") } : null;
}

function write({ scheme, host, rest }: Parts): string {
  return `${scheme}://${host}${rest}`;
}
