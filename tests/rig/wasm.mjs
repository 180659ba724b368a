// Generates a WebAssembly module of any size, as a stand-in for a game engine's. Its function `answer` returns 42.

const CODE = "0061736d010000000105016000017f03020100070a0106616e7377657200000a06010400412a0b";
const WORD_BYTES = 6;
const WORDS = 4096;

/**
 * Returns a module of about this length. Most of it is a custom section of recurring words, which compresses to a third, as code does.
 * @param {number} bytes
 * @param {number} [seed]
 */
export function wasmOf(bytes, seed = 1) {
  let state = seed;
  const random = () => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return state / 2 ** 32;
  };
  const words = Uint8Array.from({ length: WORDS * WORD_BYTES }, () => 256 * random());
  const section = Buffer.alloc(bytes);
  // The first byte is the length of the section's name.
  for (let at = 1; at + WORD_BYTES <= bytes;) {
    const word = Math.floor(WORDS * random() ** 4) * WORD_BYTES;
    for (let index = 0; index < WORD_BYTES; index++) section[at++] = words[word + index] ?? 0;
  }
  const length = [0, 7, 14, 21, 28].map((shift) => ((bytes >> shift) & 127) | (shift < 28 ? 128 : 0));
  return Buffer.concat([Buffer.from(CODE, "hex"), Buffer.from([0, ...length]), section]);
}
