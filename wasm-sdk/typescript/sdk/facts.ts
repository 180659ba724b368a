// What the build knows about the script's files. `src/facts.rs` writes this module anew for each script.

/** For each file with a source map: its original sources, and a position table with lines like `line:column origin line:column`. */
export const ORIGINS: Record<string, [origins: string[], table: string]> = {};

/** The globals that the author's files use, each with the source position of one use. */
export const GLOBALS: Record<string, string> = {};

/**
 * The uses of Node.js globals in packages. A key is the global's name, a space and the file that uses it. Its value is the chain of
 * imports that leads to that file.
 */
export const NEED_NODE: Record<string, string> = {};

/** The build's warnings about the author's files and configuration, one line each. */
export const WARNINGS: string[] = [];

/** Maps the directory of each package that keeps state in variables of its own to one such variable. */
export const HIDING: Record<string, string> = {};

/**
 * A use of `Intl` or of a locale method: its name, and its locale and options as written in the source. `null` stands for a value that is
 * not a literal, and `false` for an omitted argument.
 */
export type LocaleCall = [name: string, locale: string | null | false, options: Record<string, unknown> | null | false];

/** The uses of `Intl` and of locale methods with arguments, each with its source position and package (empty for the author's files). */
export const LOCALE_CALLS: [place: string, inPackage: string, ...call: LocaleCall][] = [];

/** The source position at which the script is nested most deeply. */
export const DEEPEST: string = "";

/** Whether the build found a direct call, in the author's files, of a context method that needs the backend. */
export const BACKEND_USE: boolean = false;

/** Whether the author's files wait for any promise. */
export const AWAITS: boolean = false;

/** The module's name, derived from its file or directory. It is used if the script has neither a class nor a manifest. */
export const NAME: string = "";

/** Whether any file mentions `WebAssembly`. `WASM_FILES` is whether the build has put files that the top level loads beside the modules. */
export const WASM: boolean = false;
export const WASM_FILES: boolean = false;

/** The URLs of the `.wasm` files that the author's code names. */
export const NAMED_WASM: string[] = [];
