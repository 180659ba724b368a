// What the build knows about the script's files. `src/bundle.rs` writes this module anew for each script.

/** For each file with a source map: the files that it was made of, and lines of the form `line:column origin line:column`. */
export const ORIGINS: Record<string, [origins: string[], table: string]> = {};

/** The globals that the author's files use, each with the place of a use. */
export const GLOBALS: Record<string, string> = {};
