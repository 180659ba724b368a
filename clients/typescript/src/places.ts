// Where the cluster's nodes take clients, and which of them is next. URLs are origins here, however the server writes them.

const LOOPBACK = /^(127\.\d+\.\d+\.\d+|\[::1?\]|localhost|0\.0\.0\.0)$/;

export class Places {
  readonly #first: string;
  /** In this order they are tried, round and round. */
  #order: string[];
  #at = 0;

  /** `first` is the URL that the application gave. It stays in the list for good: it may be a load balancer's. */
  constructor(first: string) {
    this.#first = new URL(first.replace(/^ws/, "http")).origin;
    this.#order = [this.#first];
  }

  get current(): string {
    return this.#order[this.#at] ?? this.#first;
  }

  /** Every node that is known, the current one first. */
  get all(): string[] {
    return [...new Set([...this.#order.slice(this.#at), ...this.#order])];
  }

  /** Every node that is known, in the order in which they are tried after the current one. */
  get upcoming(): string[] {
    return [...new Set([...this.#order.slice(this.#at + 1), ...this.#order])];
  }

  /**
   * The cluster's nodes are these now. The current one stays the current one. `chance`, from 0 to 1, decides which comes next: the players
   * of a node that dies are to spread over the others.
   */
  learn(nodes: string[], chance = 0): void {
    const here = this.current;
    const others = this.#reachable(nodes).filter((node) => node !== here && node !== this.#first);
    const next = Math.floor(chance * others.length);
    this.#line([here], [...others.slice(next), ...others.slice(0, next)]);
  }

  /** The current node does not answer: the next one is tried. */
  next(): void {
    this.#at = (this.#at + 1) % this.#order.length;
  }

  /** The next attempt is at this one of the known nodes. */
  prefer(node: string): void {
    this.#at = Math.max(0, this.#order.indexOf(node));
  }

  /** The current node goes away, and `nodes` take its clients. */
  leave(nodes: string[]): void {
    const here = this.current;
    const others = [...this.#reachable(nodes), ...this.all].filter((node) => node !== here);
    this.#line([], [...new Set(others)]);
    this.#order.push(here);
  }

  /**
   * After each of `others` the first URL has its turn: the nodes may have told addresses that only they can reach, and each of those takes
   * seconds to fail.
   */
  #line(begin: string[], others: string[]): void {
    const line = others.flatMap((node) => (node === this.#first ? [node] : [node, this.#first]));
    this.#order = [...begin, ...(line.length ? line : [this.#first])];
    this.#at = 0;
  }

  /** The nodes' origins as this client must write them, without those that cannot be reached from here. */
  #reachable(nodes: string[]): string[] {
    const first = new URL(this.#first);
    return nodes.flatMap((node) => {
      const url = URL.canParse(node) ? new URL(node.replace(/^ws/, "http")) : null;
      // A page that came over TLS may not talk to a node without it.
      if (!url || (first.protocol === "https:" && url.protocol !== "https:")) return [];
      // A node that was not told its address says where it listens: from here that is on the host that we know.
      if (LOOPBACK.test(url.hostname) && !LOOPBACK.test(first.hostname)) url.hostname = first.hostname;
      return [url.origin];
    });
  }
}
