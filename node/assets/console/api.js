// Requests to the operators' API of the node that serves this page, and the operator's token. The token is kept for this tab alone.

const TOKEN_KEY = "rookery.operator";
const READ_WITHIN_MS = 10_000;
/** The timeout for requests that may be slow: publishing compiles a module, and a replay may wait for another one. */
export const LONG_MS = 120_000;

/** A refusal from the node. The code `unreachable` means that no answer came. */
export class ApiError extends Error {
  /**
   * @param {string} code
   * @param {string} message
   * @param {Record<string, unknown>} [details]
   */
  constructor(code, message, details = {}) {
    super(message);
    this.code = code;
    this.details = details;
  }
}

export const token = {
  get: () => sessionStorage.getItem(TOKEN_KEY),
  /** @param {string} value */
  set: (value) => sessionStorage.setItem(TOKEN_KEY, value),
  forget: () => sessionStorage.removeItem(TOKEN_KEY),
};

/**
 * A template tag that escapes its values as URL path segments.
 * @param {TemplateStringsArray} parts
 * @param {(string | number)[]} values
 */
export function path(parts, ...values) {
  return String.raw({ raw: parts }, ...values.map((value) => encodeURIComponent(String(value).toWellFormed())));
}

/** @typedef {Record<string, string | number | boolean | null | undefined>} Query */

/**
 * Appends the parameters that have a value.
 * @param {string} base
 * @param {Query} query
 */
export function withQuery(base, query) {
  const given = Object.entries(query).filter(([, value]) => (value ?? "") !== "");
  return given.length === 0 ? base : `${base}?${new URLSearchParams(given.map(([name, value]) => [name, String(value)]))}`;
}

/** @typedef {{ json?: unknown, body?: BodyInit, headers?: Record<string, string>, withinMs?: number, signal?: AbortSignal }} Options */

/**
 * Makes a request, and returns the body of a successful response.
 * @param {string} method
 * @param {string} route Below `/v1/`.
 * @param {Options} [options]
 */
export async function request(method, route, { json, body, headers, withinMs, signal } = {}) {
  // A browser resolves such a segment, escaped or not, and the request would be about something else.
  if (/\/\.{0,2}(\/|$)/.test(route.split("?")[0])) {
    throw new ApiError("bad_message", "a browser cannot ask for a name that is empty, . or ..; use the command line");
  }
  const bearer = token.get();
  const timeout = AbortSignal.timeout(withinMs ?? (method === "GET" ? READ_WITHIN_MS : LONG_MS));
  let answer;
  let content;
  try {
    answer = await fetch(new URL(`../v1/${route}`, location.href), {
      method,
      body: json === undefined ? body : JSON.stringify(json),
      headers: {
        ...(json === undefined ? {} : { "content-type": "application/json" }),
        // Header values are bytes, and the node compares them with the token in UTF-8.
        ...(bearer ? { authorization: `Bearer ${String.fromCharCode(...new TextEncoder().encode(bearer))}` } : {}),
        ...headers,
      },
      cache: "no-store",
      signal: signal ? AbortSignal.any([signal, timeout]) : timeout,
    });
    content = await answer.blob();
  } catch {
    throw new ApiError("unreachable", `the node does not answer${method === "GET" ? "" : "; the change may or may not have been made"}`);
  }
  if (answer.ok) return { content, headers: answer.headers };
  const refusal = await content
    .text()
    .then(JSON.parse)
    .catch(() => null);
  if (!refusal?.code) throw new ApiError("unreachable", `the answer is HTTP ${answer.status}, and is not from a node`);
  if (refusal.code === "unauthenticated") dispatchEvent(new CustomEvent("unauthenticated", { detail: refusal.message }));
  throw new ApiError(refusal.code, refusal.message, refusal.details);
}

/**
 * Makes a request whose answer is JSON.
 * @template [T=unknown]
 * @param {string} method
 * @param {string} route
 * @param {Options} [options]
 * @returns {Promise<T>}
 */
export async function call(method, route, options) {
  return /** @type {T} */ (parse(await (await request(method, route, options)).content.text()));
}

/**
 * Parses JSON. If the browser supports `JSON.rawJSON`, numbers that a double would round keep their exact text, which `JSON.stringify`
 * writes back.
 * @param {string} text
 * @returns {unknown}
 */
export function parse(text) {
  const raw = Reflect.get(JSON, "rawJSON");
  if (!raw || !/\d{16}/.test(text)) return JSON.parse(text);
  /** @type {(key: string, value: unknown, context?: { source: string }) => unknown} */
  const keep = (_, value, context) =>
    typeof value === "number" && context && String(value) !== context.source ? raw(context.source) : value;
  return JSON.parse(text, keep);
}

/**
 * Downloads a route's response as a file called `name`.
 * @param {string} route
 * @param {string} name
 */
export async function download(route, name) {
  const { content } = await request("GET", route, { withinMs: LONG_MS });
  // Under its own type, stored markup would be a page of this origin.
  const href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), LONG_MS);
}

/** @param {number} ms */
export function sleep(ms) {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
