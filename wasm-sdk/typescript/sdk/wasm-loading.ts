// Lets a script load WebAssembly and fetch files while its top level runs. The build has put those files beside the modules (src/wasm.rs).

import { TextDecoder } from "./encoding.ts";
import { NAMED_WASM } from "./facts.ts";
import { engine } from "./host.ts";
import { caller, NAME_ITS_FILE, TOP_LEVEL_ONLY } from "./origins.ts";

let isOpen = true;

export function mustBeOpen(): void {
  if (!isOpen) throw new Error(TOP_LEVEL_ONLY);
}

export function closeLoading(): void {
  isOpen = false;
}

let acting: string | undefined;

/** Runs `run` with `owner()` returning the package or file `whose`. After an `await`, the stack no longer shows the caller. */
export function actFor<Result>(whose: string, run: () => Result): Result {
  acting = whose;
  try {
    return run();
  } finally {
    acting = undefined;
  }
}

/** The package, or else the file, that is calling. */
export function owner(): string {
  if (acting) return acting;
  const file = caller()?.replace(/(\?module)?:\d+:\d+$/, "") ?? "the script";
  return /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(file)?.[1] ?? file;
}

export function refusal(why: string, whose: string = owner()): string {
  return `the WebAssembly of ${whose} ${why}`;
}

/** Returns a file that the build embedded. The build replaces a long base64 string, or an imported `.wasm`'s bytes, with this call. */
export function embedded(name: string, isText = true): string | Uint8Array | undefined {
  mustBeOpen();
  return engine.wasm.file(name, isText);
}

/** The addresses of the files that Emscripten's loaders have named, by their bare names. */
const beside = new Map<string, string>();

/**
 * Records the address of a loader's file, and returns its name. The build puts a call of this in place of that name (src/glue.rs). `fetch`
 * then serves the file, whatever path `locateFile` gives.
 */
export function located(name: string, address: string): string {
  beside.set(name, address);
  return name;
}

/** Replaces `Date.now()` in Emscripten's file system. It returns 0 while the script's top level runs. */
export function now(): number {
  return isOpen ? 0 : Date.now();
}

/** Resolves a URL that a loader fetches to an embedded file's address. Only the file name is matched, as paths need a page. */
function addressOf(url: string): string {
  if (/^(data|rookery):/.test(url)) return url;
  const name = url.replace(/[?#].*/, "").replace(/^.*\//, "");
  const located = beside.get(name);
  const named = NAMED_WASM.filter((address) => address.endsWith(`/${name}`));
  if (located || named.length < 2) return located ?? named[0] ?? url;
  throw new TypeError(`${owner()} fetches ${JSON.stringify(name)}, and the script names ${named.length} such files. Name only one`);
}

/** A minimal `URL`, with only what loaders need for the address of their file. */
export class URL {
  readonly href: string;

  constructor(address: unknown) {
    this.href = String(address);
  }

  toString(): string {
    return this.href;
  }
}

/** A minimal `Request`, with only what `fetch` needs. */
export class Request {
  readonly url: string;

  constructor(address: unknown) {
    this.url = String(address);
  }
}

export class Response {
  readonly ok = true;
  readonly status = 200;
  readonly type = "basic";
  readonly headers = { get: (name: string): string | null => (name.toLowerCase() === "content-type" ? typeOf(this.url) : null) };

  constructor(
    private readonly content: Uint8Array,
    readonly url = "",
  ) {}

  async bytes(): Promise<Uint8Array> {
    return this.content;
  }

  async arrayBuffer(): Promise<ArrayBufferLike> {
    return this.content.buffer;
  }

  async text(): Promise<string> {
    return this.#decode();
  }

  async json(): Promise<unknown> {
    const text = this.#decode();
    try {
      return JSON.parse(text);
    } catch (error) {
      throw error instanceof SyntaxError ? new SyntaxError(`${this.#file} is not JSON: ${error.message}`) : error;
    }
  }

  get #file(): string {
    return this.url.replace(/^rookery:file\/\d+\//, "") || "the response";
  }

  /** Decodes the body as UTF-8, and throws for invalid bytes. A browser would substitute U+FFFD, but the build can tell the author. */
  #decode(): string {
    try {
      return new TextDecoder("utf-8", { fatal: true }).decode(this.content);
    } catch (error) {
      throw error instanceof TypeError ? new TypeError(`${this.#file} is not UTF-8; save it as UTF-8`) : error;
    }
  }
}

function typeOf(url: string): string {
  if (url === "" || url.endsWith(".wasm")) return "application/wasm";
  return url.endsWith(".json") ? "application/json" : "application/octet-stream";
}

export async function fetch(address: unknown): Promise<Response> {
  mustBeOpen();
  const url = addressOf(address instanceof Request ? address.url : String(address));
  const data = /^data:[^,]*;base64,/.exec(url.slice(0, 100))?.[0];
  const bytes = data ? Uint8Array.fromBase64(url.slice(data.length)) : engine.wasm.file(url, false);
  if (bytes && url.endsWith("?refused")) throw new TypeError(engine.decode(bytes as Uint8Array));
  if (bytes) return new Response(bytes as Uint8Array, data ? "" : url);
  const remedy = 'It fetches only the files that it names as `new URL("./name", import.meta.url)`';
  const more = /\.wasm($|[?#])/.test(url) ? `. ${NAME_ITS_FILE}` : "";
  throw new TypeError(`${owner()} fetches ${JSON.stringify(url.slice(0, 200))}, and a script has no network. ${remedy}${more}`);
}
