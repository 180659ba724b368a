// `WebAssembly.Memory`: a window in the engine's heap, which moves when it outgrows its block.

import { engine } from "./host.ts";
import { mustBeOpen, refusal } from "./wasm-loading.ts";

const PAGE_BYTES = 1 << 16;

/** Behind the window, for accesses that begin in it. See `typescript/packages`. */
const SLACK_BYTES = 4_096;

/** A block has room to grow by half, and by this much at least. Pages that are not written to cost nothing. */
const SPARE_PAGES = 32;

/** Of the engine's addresses, half at most. */
const PAGES_MAX = 1 << 15;

/** A buffer that had the window's bytes would keep their address after they have moved. */
const KEPT = Object.fromEntries(
  ["transfer", "transferToFixedLength", "transferToImmutable"].map((name) => {
    const value = (): never => {
      throw new TypeError("the buffer of a WebAssembly.Memory cannot be transferred");
    };
    return [name, { value }];
  }),
);

/** What only instances may do with a memory. */
export interface Window {
  maximum: number | undefined;
  /** Tells the instance with this number where the window is, now and whenever that changes. */
  attach(instance: number): void;
  base(): number;
  /** As the instruction: the pages before, or -1. */
  grow(pages: number): number;
}

export let windowOf: (memory: Memory) => Window;

export class Memory {
  #base = 0;
  #pages = 0;
  #capacity = 0;
  #buffer: ArrayBuffer | undefined;
  readonly #maximum: number | undefined;
  readonly #instances: number[] = [];

  constructor({ initial, maximum, shared }: { initial: number; maximum?: number | undefined; shared?: boolean }) {
    mustBeOpen();
    if (shared) throw new RangeError(refusal("uses threads or a shared memory. Take a build without threads"));
    if (initial !== initial >>> 0 || initial > (maximum ?? initial))
      throw new RangeError("a memory needs `initial` pages, up to `maximum`");
    this.#maximum = maximum;
    if (!this.#resize(initial, SPARE_PAGES)) {
      const limit = "and a script has 32 MiB for its top level. Take a build with a smaller initial memory";
      throw new RangeError(refusal(`begins with ${Math.ceil(initial / 16)} MiB of memory, ${limit}`));
    }
  }

  get buffer(): ArrayBuffer {
    this.#buffer ??= Object.defineProperties(engine.wasm.buffer(this.#base, this.#pages * PAGE_BYTES), KEPT);
    return this.#buffer;
  }

  grow(pages: number): number {
    const before = this.#grow(pages);
    if (before < 0) throw new RangeError(`the memory of WebAssembly cannot grow from ${this.#pages} pages by ${pages}`);
    return before;
  }

  #grow(more: number): number {
    const [before, pages] = [this.#pages, this.#pages + (more >>> 0)];
    if (pages > (this.#maximum ?? pages) || !this.#resize(pages, Math.max(SPARE_PAGES, pages >> 1))) return -1;
    engine.wasm.detach(this.#buffer);
    this.#buffer = undefined;
    for (const instance of this.#instances) this.#tell(instance);
    return before;
  }

  /** Short of memory, it makes do with fewer spare pages. */
  #resize(pages: number, wanted: number): boolean {
    if (pages > PAGES_MAX) return false;
    for (let spare = Math.min(wanted, (this.#maximum ?? PAGES_MAX) - pages); pages > this.#capacity || !this.#base; spare >>= 1) {
      const base = engine.wasm.moveWindow(this.#base, this.#pages * PAGE_BYTES, (pages + spare) * PAGE_BYTES + SLACK_BYTES);
      if (base) [this.#base, this.#capacity] = [base, pages + spare];
      else if (spare === 0) return false;
    }
    this.#pages = pages;
    return true;
  }

  #tell(instance: number): void {
    engine.wasm.place(instance, this.#base, this.#pages * PAGE_BYTES);
  }

  static {
    windowOf = (memory) => ({
      maximum: memory.#maximum,
      attach(instance: number): void {
        memory.#instances.push(instance);
        memory.#tell(instance);
      },
      base: () => memory.#base,
      grow: (pages) => memory.#grow(pages),
    });
  }
}
