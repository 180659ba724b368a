// Implements `WebAssembly.Memory` as a window: a block of the engine's heap, which is moved when the memory outgrows it.

import { engine } from "./host.ts";
import { mustBeOpen, refusal } from "./wasm-loading.ts";

const PAGE_BYTES = 1 << 16;

/**
 * The padding after a package's memory, for accesses whose pointer is inside it but whose offset reaches past its end. See
 * `wasm-sdk/typescript/packages`.
 */
const SLACK_BYTES = 4_096;

/**
 * The minimum spare capacity of a memory's block, in pages. A block that has grown gets half its size as spare capacity if that is more.
 * Pages that are never written cost nothing.
 */
const SPARE_PAGES = 32;

/** The most pages that a package's memory may have: half of the engine's address space. */
const PAGES_MAX = 1 << 15;

/** A memory with at least this many initial pages does not count against the memory limit of the script's top level. */
const LARGE_PAGES = 256;

/** How much heap is kept free below a package's memory that has at least twice `LARGE_PAGES` pages. */
const HEADROOM_BYTES = 16 << 20;

/**
 * Temporarily reserves heap below a large memory, for the rest of the top level to allocate from. Matches share the pages below a large
 * memory, but each gets its own copy of those above it (node/runtime/component/src/initial_memory.rs).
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

/**
 * The properties that make the `transfer` methods of a memory's buffer throw. A transferred buffer would still point to the old address
 * after the memory has moved.
 */
const KEPT = Object.fromEntries(
  ["transfer", "transferToFixedLength", "transferToImmutable"].map((name) => {
    const value = (): never => {
      throw new TypeError("the buffer of a WebAssembly.Memory cannot be transferred");
    };
    return [name, { value }];
  }),
);

/** The internal interface of a `Memory`, which only WebAssembly instances may use. */
export interface Window {
  maximum: number | undefined;
  /** Tells the instance with this number the memory's address and size, now and whenever they change. */
  attach(instance: number): void;
  base(): number;
  /** Grows the memory as `memory.grow` does. Returns the previous number of pages, or -1 on failure. */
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

  /** Resizes the memory to `pages`, and returns whether it could. A new block gets `wanted` spare pages, or fewer if the heap is short. */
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
