// The types of `game.call`, which are read from the `functions` that a module's script exports.

/** The `functions` of modules by the modules' names, such as `{ shop: typeof functions }`. By default any call is allowed. */
// biome-ignore lint/suspicious/noExplicitAny: a client with any functions must be a `Rookery`.
export type AnyModules = any;

export interface CallOptions {
  /** An idempotency key: calls with the same key are applied once, even across a page reload. Default: a random key for this call. */
  key?: string | undefined;
  /** Aborts waiting and retrying. A call that was already sent may still be applied. */
  signal?: AbortSignal | undefined;
}

/** The arguments of `game.call` after the function's name. */
export type CallArguments<F> = F extends (ctx: never, ...rest: infer Rest) => unknown
  ? Rest extends []
    ? [data?: null, options?: CallOptions]
    : undefined extends Rest[0]
      ? [data?: Rest[0], options?: CallOptions]
      : [data: Rest[0], options?: CallOptions]
  : [data?: unknown, options?: CallOptions];

/** The value that a call of the function resolves to. A function that returns nothing gives `null`, as in JSON. */
export type CallResult<F> = F extends (...all: never) => infer Result ? OrNull<Awaited<Result>> : unknown;

type OrNull<T> = T extends void ? null : T;
