/** Starts the panel of node/assets/dev/playground.js, which plays on the node with this URL. */
export function startPlayground(server: string): void;
