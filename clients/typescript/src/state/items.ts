// Works out which list items before and after a frame are the same. Frames encode lists by index, so items are matched by value. Does no
// I/O, and is linear in the number of changed indexes. docs/reference/clients.md has the rules, which all clients follow.

/** A list item, reduced to primitive values that can be compared for equality. */
export interface Item {
  /** The whole item, serialized as JSON. */
  readonly whole: string;
  /** The values of a struct item's own fields, except smooth (interpolated) ones. */
  readonly fields: readonly unknown[];
}

/** List items by index, in ascending order. */
export type Items = ReadonlyMap<number, Item>;

/** Maps each item's index after the frame to its index before the frame. */
export type Origins = Map<number, number>;

/**
 * Matches the list items after a frame to those before it, and returns their previous indexes. `id` is the position of the field `id`, or
 * -1. With `arePlain` the items are not structs, and only equal values match.
 */
export function originsOf(before: Items, after: Items, id: number, arePlain: boolean): Origins {
  const tellsApart = (field: number) =>
    [before, after].every((items) => new Set(Array.from(items.values(), ({ fields }) => fields[field])).size === items.size);
  const origins: Origins = new Map();
  const pairsBy = (nameOf: (item: Item) => unknown) => pairs(before, after, origins, nameOf);
  const take = (found: Origins) => {
    for (const [to, from] of found) origins.set(to, from);
  };
  take(pairsBy(({ whole }) => whole));
  if (arePlain) return origins;
  // Items that have changed are known by `id`, or by the field that finds the most of them, and of such fields by the one that moves the fewest.
  let [best, most] = [new Map() as Origins, 0];
  for (const field of id >= 0 && tellsApart(id) ? [id] : (after.values().next().value?.fields.keys() ?? [])) {
    if (!tellsApart(field)) continue;
    const found = pairsBy(({ fields }) => fields[field]);
    const score = found.size + Array.from(found).filter(([to, from]) => to === from).length / (found.size + 1);
    if (score > most) [best, most] = [found, score];
  }
  take(best);
  const taken = new Set(origins.values());
  for (const place of after.keys()) if (!origins.has(place) && before.has(place) && !taken.has(place)) origins.set(place, place);
  return origins;
}

/** Pairs up still unmatched items for which `nameOf` is equal: first those at the same index, then the rest in order. */
function pairs(before: Items, after: Items, known: Origins, nameOf: (item: Item) => unknown): Origins {
  const [found, taken, waiting] = [new Map() as Origins, new Set(known.values()), new Map<unknown, number[]>()];
  for (const [place, item] of Array.from(before).reverse()) {
    if (taken.has(place)) continue;
    const [name, next] = [nameOf(item), after.get(place)];
    if (next && !known.has(place) && nameOf(next) === name) found.set(place, place);
    else if (!waiting.get(name)?.push(place)) waiting.set(name, [place]);
  }
  for (const [place, item] of after) {
    const from = known.has(place) || found.has(place) ? undefined : waiting.get(nameOf(item))?.pop();
    if (from !== undefined) found.set(place, from);
  }
  return found;
}
