// The adapter that saves and loads the objects of the Rapier physics engine. The build calls `adapt` from the package's entry
// (src/carry/rapier.rs).
//
// Worlds, bodies, colliders and joints are ordinary objects with a handle and pointers to a few sets. They are saved as such, which keeps
// their identity and `userData`, also after their removal. Only the pointers are recreated, by the `Carrier` for the class of the object
// that owns them.
//
// A save stores a pointer as `[{ kind, data }, ...path]`, and a freed one as `[]`.

import { type Adapter, adapters, isPointer, type Unsaved } from "./adapters.ts";
import { asPlain, type Carrier, type Rapier } from "./rapier-api.ts";
import { characters, pids, vehicles } from "./rapier-controllers.ts";
import { eventQueues } from "./rapier-events.ts";
import { shortenSteps } from "./rapier-steps.ts";
import { Worlds } from "./rapier-worlds.ts";

/** The saved form of a Rapier object that owns WebAssembly pointers. `restore` sets `loaded` to the recreated object. */
interface Origin {
  kind: string;
  data: object;
  loaded?: Rapier;
}

const adapted = new Set<unknown>();

export function adapt(file: string, exports: Rapier): void {
  if (!exports.World?.restoreSnapshot || !exports.RigidBodySet || adapted.has(exports.World)) return;
  adapted.add(exports.World);
  shortenSteps(exports, () => versionOf(exports));
  adapters.push(new RapierAdapter(file.replace(/.*node_modules\/((?:@[^/]+\/)?[^/]+).*/, "$1"), exports));
}

class RapierAdapter implements Adapter {
  readonly #worlds: Worlds;
  /** The carrier that saves and loads each Rapier class, by the name of the class. */
  readonly #carriers: Record<string, Carrier>;
  readonly #build: string;
  #identity: Pick<Adapter, "name" | "classes"> | undefined;

  constructor(
    readonly owner: string,
    private readonly rapier: Rapier,
  ) {
    this.#worlds = new Worlds(rapier);
    this.#carriers = {
      World: this.#worlds,
      EventQueue: eventQueues(rapier),
      KinematicCharacterController: characters(rapier),
      ...(rapier.PidController && { PidController: pids(rapier) }),
      ...(rapier.DynamicRayCastVehicleController && { DynamicRayCastVehicleController: vehicles(rapier) }),
    };
    // A `-compat` build has the same WebAssembly as the plain one. A script may have several copies of a build.
    const buildOf = (name: string): string => name.replace(/^@dimforge\/|-compat$/g, "");
    const copies = adapters.filter((other) => buildOf(other.owner) === buildOf(owner)).length;
    this.#build = buildOf(owner) + (copies > 0 ? ` (copy ${copies + 1})` : "");
  }

  get name(): string {
    return this.#identify().name;
  }

  get classes(): Adapter["classes"] {
    return this.#identify().classes;
  }

  describe(objects: object[]): Map<object, object | string> {
    const described = new Map<object, object | string>();
    for (const { rawSet } of objects.filter((object) => Object.hasOwn(object, "rawSet")) as Rapier[]) {
      if (rawSet?.__wbg_ptr === 0) described.set(rawSet, []);
      else described.set(rawSet, "a part of a world that is not saved. Keep the world in a field that is not `transient`");
    }
    for (const [kind, carrier] of Object.entries(this.#carriers)) {
      const base = this.rapier[kind];
      for (const object of objects.filter((one) => one instanceof base)) {
        const paths = carrier.paths.filter((path) => isPointer(Object(follow(object, path))));
        if (paths.length === 0) continue;
        const data = carrier.save(asPlain(base, object));
        const origin = { kind, data };
        for (const path of paths) described.set(follow(object, path), typeof data === "string" ? data : [origin, ...path]);
      }
    }
    return described;
  }

  restore(data: unknown): unknown {
    const [origin, ...path] = data as [Origin?, ...string[]];
    if (!origin) return undefined;
    origin.loaded ??= this.#carriers[origin.kind].load(origin.data);
    return follow(origin.loaded, path);
  }

  watchSave<Result>(save: () => Result): [Result, Unsaved[]] {
    return this.#worlds.watchSave(save);
  }

  watchLoad<Result>(load: () => Result): Result {
    return this.#worlds.watchLoad(load);
  }

  discard(pointer: object): void {
    this.#worlds.discard(pointer);
  }

  /**
   * Returns the adapter's name and classes. They are computed at the first save or load, since a `-compat` build of Rapier knows its
   * version only after `init`.
   */
  #identify(): Pick<Adapter, "name" | "classes"> {
    if (this.#identity) return this.#identity;
    const { rapier } = this;
    const name = `${this.#build} ${versionOf(rapier)}`;
    // The only class of a world that is not exported.
    const Coarena = new rapier.RigidBodySet({ forEachRigidBodyHandle() {} }).map.constructor;
    const classes = Object.entries<Rapier>({ ...rapier, Coarena }).filter(([, one]) => typeof one === "function" && one.prototype);
    this.#identity = { name, classes: Object.fromEntries(classes.map(([key, one]) => [`${key} of ${name}`, one])) };
    return this.#identity;
  }
}

function follow(object: Rapier, path: string[]): Rapier {
  return path.reduce((holder, key) => holder?.[key], object);
}

function versionOf(rapier: Rapier): string {
  try {
    return rapier.version();
  } catch {
    return "without `init`";
  }
}
