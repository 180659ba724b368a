// The check of a script's default export. The node checks the ranges of the manifest's values.

import { inspect } from "./inspect.ts";
import type { Manifest, MatchClass } from "./rookery.d.ts";

const DEFAULTS: Required<Manifest> = {
  name: "",
  version: "0.1.0",
  codec: "json",
  durability: "memory",
  tickHz: 0,
  minPlayers: 1,
  maxPlayers: 8,
  maxSpectators: 0,
  graceMs: 15_000,
  quickPlay: true,
  listed: true,
  cpuMs: 0,
  stateCpuMs: 0,
  backend: false,
  accepts: "any",
  extra: {},
};

/** In the order of match.wit. */
const CHOICES: Record<string, unknown[]> = {
  codec: ["json", "binary"],
  durability: ["memory", "replicated", "stored"],
  accepts: ["any", "namespace"],
};

export function manifestOf(logic: MatchClass): Required<Manifest> {
  if (typeof logic !== "function" || typeof logic.manifest?.name !== "string") {
    const needed = '`export default class { static manifest = { name: "my-game" }; … }`';
    throw new TypeError(`the script needs ${needed}${logic === undefined ? ", or `export const functions = { … }`" : ""}`);
  }
  const given = Object.entries(logic.manifest).filter(([, value]) => value !== undefined);
  for (const [key, value] of given) {
    if (!Object.hasOwn(DEFAULTS, key)) throw new TypeError(`a manifest has no \`${key}\`, only ${Object.keys(DEFAULTS).join(", ")}`);
    const kind = typeof DEFAULTS[key as keyof Manifest];
    const fits = CHOICES[key]?.includes(value) ?? (kind === "number" ? value === value >>> 0 : typeof value === kind);
    const wanted = CHOICES[key]?.join(" or ") ?? (kind === "number" ? "a whole number" : `of type ${kind}`);
    if (!fits) throw new TypeError(`\`${key}\` of the manifest must be ${wanted}, not ${inspect(value)}`);
  }
  if (logic.prototype.tick && logic.manifest.tickHz === undefined) {
    throw new TypeError("`tick` would never be called: the manifest needs `tickHz`");
  }
  if (logic.prototype.save && !logic.prototype.load) throw new TypeError("a match with `save` needs `load`");
  if (!logic.prototype.save) [logic, ...Object.values(logic.classes ?? {})].forEach(refusePrivateFields);
  return { ...DEFAULTS, ...Object.fromEntries(given) };
}

/** Nothing outside of a class can read them, so they would be lost without a word. The bundler writes each field on a line of its own. */
function refusePrivateFields(kind: unknown): void {
  if (typeof kind !== "function") return;
  const field = /^\t+(#[\p{ID_Continue}$]+)( =|;)/mu.exec(Function.prototype.toString.call(kind))?.[1];
  if (field) throw new TypeError(`the field ${field} of ${kind.name} cannot be saved: make it \`private\`, or write \`save\` and \`load\``);
  refusePrivateFields(Object.getPrototypeOf(kind));
}

/** The values as engine/exports.c reads them: in the order of `DEFAULTS`, then the number of extras, then these. */
export function manifestRow({ extra: own, cpuMs, stateCpuMs, backend: _, accepts, ...manifest }: Required<Manifest>): unknown[] {
  const budgets = { ...(cpuMs > 0 && { "cpu-ms": cpuMs }), ...(stateCpuMs > 0 && { "state-cpu-ms": stateCpuMs }) };
  const extra = { ...own, ...budgets, ...(accepts !== "any" && { accepts }) };
  const values = Object.entries(manifest).map(([key, value]) => CHOICES[key]?.indexOf(value) ?? value);
  return [...values, Object.keys(extra).length, ...Object.entries(extra).flat().map(String)].map((value) =>
    typeof value === "string" ? value.toWellFormed() : value,
  );
}
