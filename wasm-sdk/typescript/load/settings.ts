// The command-line arguments of this process, which `node/load/src/game/crowd.rs` passes.

const [slow, wait, ...servers] = process.argv.slice(2);

/** How long an answer may take (`--slow`). */
export const SLOW_MS: number = Number(slow);
/** How long a bot may wait for a seat (`--wait`). */
export const WAIT_MS: number = Number(wait);
export const SERVERS: string[] = servers;
