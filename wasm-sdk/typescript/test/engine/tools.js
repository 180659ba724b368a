// What the probes share. Nothing here calls a function that is probed.

export const float = new Float64Array(1);
export const words = new Uint32Array(float.buffer);

/** Returns a seeded generator of 32-bit random numbers. */
export function generator(seed) {
  let state = Math.imul(seed + 1, 0x85ebca6b);
  return () => {
    state = (state + 0x9e3779b9) | 0;
    const once = Math.imul(state ^ (state >>> 16), 0x21f0aaad);
    const twice = Math.imul(once ^ (once >>> 15), 0x735a2d97);
    return (twice ^ (twice >>> 15)) >>> 0;
  };
}

export function ofWords(high, low) {
  words[1] = high;
  words[0] = low;
  return float[0];
}

/** Returns the float that is `steps` representable values further from zero than `number`. */
export function neighbour(number, steps) {
  float[0] = number;
  const low = words[0] + steps;
  return ofWords(words[1] + Math.floor(low / 0x100000000), low);
}

const mix = (hash, word) => Math.imul(hash ^ (hash >>> 15) ^ word, 0x2c1b3c6d);

/** Mixes a number's bits into a hash. All NaNs hash alike. */
export function mixNumber(hash, number) {
  float[0] = number;
  return Number.isNaN(number) ? mix(hash, 1) : mix(mix(hash, words[0]), words[1]);
}

export function mixText(hash, text) {
  for (let at = 0; at < text.length; at++) hash = mix(hash, text.charCodeAt(at));
  return mix(hash, text.length);
}
