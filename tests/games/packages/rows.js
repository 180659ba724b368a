// The rows that hold the positions of a scene's bodies, and their hash.

export const BODIES = 100;

export const newRows = () => Array.from({ length: BODIES }, () => ({ x: 0, y: 0, z: 0 }));

/** Adds the exact positions of one step to the hash of the earlier steps. */
export function hashed(hash, rows) {
  const words = new Uint32Array(Float32Array.from(rows.flatMap(({ x, y, z }) => [x, y, z])).buffer);
  return words.reduce((sum, word) => (Math.imul(sum, 31) + word) | 0, hash);
}
