// Encodes the arena's inputs and decodes its events. The arena's world is synced state, which the client decodes and interpolates.

export const steer = (dx, dy) => Uint8Array.of(1, Math.round(dx * 127) & 255, Math.round(dy * 127) & 255);
export const dash = () => Uint8Array.of(2);
export const plumage = (hue) => Uint8Array.of(3, hue);

/** Reads an event; null for kinds that this page does not know. */
export function readEvent(bytes) {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (bytes[0] === 1 && bytes.length >= 7) return { kind: "scored", seat: view.getUint32(1, true), score: view.getUint16(5, true) };
  if (bytes[0] === 2 && bytes.length >= 9) return { kind: "bumped", a: view.getUint32(1, true), b: view.getUint32(5, true) };
  return null;
}
