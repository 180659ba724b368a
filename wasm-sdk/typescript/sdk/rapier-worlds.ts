// Saves Rapier's worlds as snapshots, and detects the two ways in which their state would be lost silently: no field holds a world, or the
// author's own code restores a snapshot without the `userData` that the world had.

import type { Unsaved } from "./adapters.ts";
import { running } from "./globals.ts";
import { engine } from "./host.ts";
import { caller, withOrigins } from "./origins.ts";
import { before, type Carrier, type Rapier, wrap } from "./rapier-api.ts";
import { report } from "./trouble.ts";

const SETS = ["bodies", "colliders", "impulseJoints", "multibodyJoints", "softBodies"];
const PIPELINES = ["physicsPipeline", "serializationPipeline", "debugRenderPipeline", "queryPipeline"];
const PARTS = [...SETS, ...PIPELINES, "integrationParameters", "islands", "broadPhase", "narrowPhase", "ccdSolver"];

/** The properties that Rapier itself gives to the members of `SETS`. */
const OWN = ["handle", "rawSet", "colliderSet", "bodySet", "bodies", "colliders", "_parent", "_shape"];

/**
 * The properties that the author has added to a world's objects. Maps a set and a property, such as `bodies.userData`, to the handles of
 * the objects that have it.
 */
type Extras = Record<string, number[]>;

/**
 * The magic number at the end of a snapshot that the author takes during a save, if `Extras` were appended. They precede it as JSON,
 * followed by their length. Rapier ignores what follows its own data.
 */
const EXTRAS_MARK = 0x6b6f_6f72;

interface Use {
  /** Identifies the world, by the WebAssembly pointer of its set of bodies. */
  pointer: WeakRef<Rapier>;
  match: unknown;
  place: string | undefined;
}

export class Worlds implements Carrier {
  readonly paths = PARTS.map((part) => [part, "raw"]);
  readonly #takeSnapshot: () => Uint8Array;
  readonly #used = new WeakSet<object>();
  #uses: Use[] = [];
  /** While a save runs: the worlds that it includes, each identified by the pointer of its set of bodies. */
  #saved: Set<object> | undefined;
  /** While a load runs: the worlds that the author has restored. */
  #restored: [world: Rapier, extras: Extras, place: string | undefined][] | undefined;

  constructor(private readonly rapier: Rapier) {
    const { World } = rapier;
    this.#takeSnapshot = World.prototype.takeSnapshot;
    for (const method of ["step", "createRigidBody", "createCollider"]) before(World.prototype, method, (world) => this.#use(world));
    wrap(World.prototype, "takeSnapshot", (world, call) => (this.#saved?.add(world.bodies.raw) ? withExtras(call(), world) : call()));
    wrap(World, "restoreSnapshot", (_, call, [snapshot]) => {
      const world = call();
      if (world) this.#restored?.push([world, extrasIn(snapshot), caller()]);
      return world;
    });
  }

  save(world: Rapier): object | string {
    this.#saved?.add(world.bodies.raw);
    return this.#takeSnapshot.call(world) ?? "a part of a world of which Rapier cannot take a snapshot";
  }

  load(snapshot: Uint8Array): Rapier {
    const world = this.rapier.World.restoreSnapshot(snapshot);
    if (!world) throw new TypeError("Rapier cannot read its snapshot");
    // Early versions answer queries from a structure that only the next step would fill.
    if (world.queryPipeline) world.updateSceneQueries();
    this.#use(world);
    return world;
  }

  watchSave<Result>(save: () => Result): [Result, Unsaved[]] {
    const saved = new Set<object>();
    this.#saved = saved;
    try {
      const result = save();
      const lost = this.#uses.filter((use) => isAlive(use) && use.match === running() && !saved.has(use.pointer.deref()));
      return [result, lost.map(unsaved)];
    } finally {
      this.#saved = undefined;
    }
  }

  watchLoad<Result>(load: () => Result): Result {
    this.#restored = [];
    try {
      const result = load();
      for (const restored of this.#restored) warnOfLosses(...restored);
      return result;
    } finally {
      this.#restored = undefined;
    }
  }

  discard(pointer: object): void {
    this.#uses = this.#uses.filter((use) => use.pointer.deref() !== pointer);
  }

  #use(world: Rapier): void {
    const pointer = world.bodies?.raw;
    if (!pointer || this.#used.has(pointer) || !running()) return;
    this.#used.add(pointer);
    this.#uses = [...this.#uses.filter(isAlive), { pointer: new WeakRef(pointer), match: running(), place: caller() }];
  }
}

function isAlive({ pointer }: Use): boolean {
  return Boolean(pointer.deref()?.__wbg_ptr);
}

function unsaved({ pointer, place }: Use): Unsaved {
  const what = `a world of Rapier that no saved field holds${place ? `, first at ${withOrigins(place)}` : ""}`;
  return { pointer: pointer.deref(), text: `${what}. Make it in a field, or \`free\` it after its use` };
}

function withExtras(snapshot: Uint8Array, world: Rapier): Uint8Array {
  const extras: Extras = {};
  for (const set of SETS) {
    for (const member of world[set]?.getAll() ?? []) {
      for (const key of Object.keys(member).filter((one) => !OWN.includes(one) && member[one] !== undefined)) {
        extras[`${set}.${key}`] ??= [];
        extras[`${set}.${key}`].push(member.handle);
      }
    }
  }
  if (!snapshot || Object.keys(extras).length === 0) return snapshot;
  const json = engine.encode(JSON.stringify(extras));
  const all = new Uint8Array(snapshot.length + json.length + 8);
  all.set(snapshot);
  all.set(json, snapshot.length);
  all.set(new Uint8Array(Uint32Array.of(json.length, EXTRAS_MARK).buffer), all.length - 8);
  return all;
}

function extrasIn(snapshot: Uint8Array): Extras {
  const [length, mark] = new Uint32Array(Uint8Array.from(snapshot.slice(-8)).buffer);
  return mark === EXTRAS_MARK ? JSON.parse(engine.decode(Uint8Array.from(snapshot.slice(-8 - length, -8)))) : {};
}

function warnOfLosses(world: Rapier, extras: Extras, place = "`load`"): void {
  const losses = Object.entries(extras).flatMap(([name, handles]) => {
    const [set, key] = name.split(/\.(.*)/s);
    const lost = handles.filter((handle) => world[set]?.get(handle)?.handle === handle && world[set].get(handle)[key] === undefined);
    return lost.length > 0 ? [`\`${key}\` on ${lost.length} of its ${set}`] : [];
  });
  if (losses.length === 0) return;
  const remedy = "Set it again in `load`. A match without a `save` of its own keeps its world whole";
  const [where, what] = [withOrigins(place), `the restored world has lost ${losses.join(" and ")}, which a snapshot lacks`];
  report((running() ?? engine).host, "value_lost", where, `${where}: ${what}. ${remedy}`);
}
