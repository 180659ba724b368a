// `WebAssembly.Memory`: a window in the engine's heap, which moves when it outgrows its block.

import { engine } from "./host.ts";
import { mustBeOpen, refusal } from "./wasm-loading.ts";

const PAGE_BYTES = 1 << 16;

/** Behind the window, for accesses that begin in it. See `wasm-sdk/typescript/packages`. */
const SLACK_BYTES = 4_096;

/** A block has room to grow by half, and by this much at least. Pages that are not written to cost nothing. */
const SPARE_PAGES = 32;

/** Of the engine's addresses, half at most. */
const PAGES_MAX = 1 << 15;

/** A memory that begins with so many pages does not count against the top level's own memory. */
const LARGE_PAGES = 256;

/** The heap that is kept free below a window of twice that size. */
const HEADROOM_BYTES = 16 << 20;

/**
 * Takes heap that the rest of the top level is to use. Matches share the pages below a large window, and each gets a copy of those above it
 * (node/runtime/component/src/initial_memory.rs).
 */
function takeHeadroom(pages: number): ArrayBuffer | undefined {
  if (pages < 2 * LARGE_PAGES) return undefined;
  for (let bytes = HEADROOM_BYTES; bytes > 0; bytes -= HEADROOM_BYTES / 4) {
    try {
      return new ArrayBuffer(bytes);
    } catch {
      // The top level has less left.
    }
  }
  return undefined;
}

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
    const headroom = takeHeadroom(initial);
    const allow = { bytes: (initial + SPARE_PAGES + 1) * PAGE_BYTES };
    const { error }: { error?: string } = initial < LARGE_PAGES ? {} : JSON.parse(engine.wasm.ask(JSON.stringify({ allow })));
    const fits = !error && this.#resize(initial, SPARE_PAGES);
    engine.wasm.detach(headroom);
    if (!fits) {
      const limit = error ?? "the script has used up the memory of its top level";
      throw new RangeError(refusal(`begins with ${Math.ceil(initial / 16)} MiB of memory, and ${limit}`));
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
