// What the build knows about the script's files. `src/facts.rs` writes this module anew for each script.

/** For each file with a source map: the files that it was made of, and lines of the form `line:column origin line:column`. */
export const ORIGINS: Record<string, [origins: string[], table: string]> = {};

/** The globals that the author's files use, each with the place of a use. */
export const GLOBALS: Record<string, string> = {};

/** By a global of Node.js, a space and a package's file that uses it: the imports that lead to the file. */
export const NEED_NODE: Record<string, string> = {};

/** What the build has found in the author's files and configuration, each as a line for the author. */
export const WARNINGS: string[] = [];

/** The directories of packages that have state in variables of their own, each with such a variable. */
export const HIDING: Record<string, string> = {};

/** A locale as it is written, or options by their keys. `null` stands for what is no literal, and `false` for an argument that is left out. */
export type LocaleCall = [name: string, locale: string | null | false, options: Record<string, unknown> | null | false];

/** The uses of `Intl`, and of locale methods with arguments, each with its place and its package. That of the author's files is empty. */
export const LOCALE_CALLS: [place: string, inPackage: string, ...call: LocaleCall][] = [];

/** The place at which the script is nested most deeply. */
export const DEEPEST: string = "";

/** Whether the author's files plainly call a method of a context that needs the backend. */
export const BACKEND_USE: boolean = false;

/** Whether the author's files wait for any promise. */
export const AWAITS: boolean = false;

/** The module's name by its file or directory, if the script has neither a class nor a manifest. */
export const NAME: string = "";

/** Whether any file mentions `WebAssembly`, and whether the build has put files that the top level loads beside the modules. */
export const WASM: boolean = false;
export const WASM_FILES: boolean = false;

/** The addresses of the `.wasm` files that the author's code names. */
export const NAMED_WASM: string[] = [];
