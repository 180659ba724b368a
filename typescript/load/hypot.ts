// `Math.hypot` for two numbers, with the bits of V8's own. That one makes a list for each call and is never inlined, and games measure
// distances all the time.

const { abs, hypot: general, max, sqrt } = Math;

export function hypot(...values: number[]): number {
  const x = values[0];
  const y = values[1];
  if (values.length === 2 && typeof x === "number" && typeof y === "number") {
    const most = max(abs(x), abs(y));
    if (most > 0 && most < Number.POSITIVE_INFINITY) return sqrt((x / most) * (x / most) + (y / most) * (y / most)) * most;
    return general(x, y);
  }
  return general(...values);
}
