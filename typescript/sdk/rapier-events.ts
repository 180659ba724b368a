// Saves Rapier's event queues. Reading an event removes it, and none can be put back. So a save moves the events that wait into a backlog,
// which the queue's methods serve first, in the saved match as in the loaded one.

import { answer, type Carrier, type Rapier, wrap } from "./rapier-api.ts";

const FORCE_GETTERS = ["collider1", "collider2", "totalForce", "totalForceMagnitude", "maxForceDirection", "maxForceMagnitude"];

interface Backlog {
  autoDrain: boolean;
  /** The arguments of the callback. */
  collisions: unknown[][];
  /** The results of `FORCE_GETTERS`. */
  forces: unknown[][];
  /** These stay pointers, and cannot be saved. */
  tears: Rapier[];
}

export function eventQueues(rapier: Rapier): Carrier {
  const { EventQueue } = rapier;
  /** By the pointer of a queue. */
  const backlogs = new WeakMap<object, Backlog>();
  const clear = (backlog: Backlog | undefined): unknown => backlog && Object.assign(backlog, { collisions: [], forces: [], tears: [] });
  const serve = (method: string, list: "collisions" | "forces" | "tears", argumentsOf: (event: Rapier) => unknown[]): void =>
    wrap(EventQueue.prototype, method, (queue, call, [callback]) => {
      for (const event of backlogs.get(queue.raw)?.[list].splice(0) ?? []) callback(...argumentsOf(event));
      return call();
    });

  serve("drainCollisionEvents", "collisions", (event) => event);
  serve("drainSoftBodyTearEvents", "tears", (event) => [event]);
  serve("drainContactForceEvents", "forces", (results) => {
    const getters = FORCE_GETTERS.map((name, at) => [name, (target?: object): unknown => answer(results[at], target)]);
    return [Object.assign(new rapier.TempContactForceEvent(), Object.fromEntries(getters))];
  });
  wrap(EventQueue.prototype, "clear", (queue, call) => {
    clear(backlogs.get(queue.raw));
    return call();
  });
  wrap(rapier.World.prototype, "step", (_, call, [queue]) => {
    const backlog = backlogs.get(queue?.raw);
    if (backlog?.autoDrain) clear(backlog);
    return call();
  });

  return {
    paths: [["raw"]],
    save(queue) {
      const [collisions, forces, tears]: Rapier[][] = [[], [], []];
      queue.drainCollisionEvents((...event: unknown[]) => collisions.push(event));
      queue.drainContactForceEvents((event: Rapier) => forces.push(FORCE_GETTERS.map((name) => event[name]())));
      queue.drainSoftBodyTearEvents?.((event: Rapier) => {
        tears.push(new rapier.SoftBodyTearEvent(event.raw));
        event.raw = undefined;
      });
      const backlog = { autoDrain: backlogs.get(queue.raw)?.autoDrain ?? drainsItself(rapier, queue), collisions, forces, tears };
      backlogs.set(queue.raw, backlog);
      return tears.length > 0 ? "the tears of soft bodies. Drain them in the call that steps the world" : backlog;
    },
    load(backlog: Backlog) {
      const queue = new EventQueue(backlog.autoDrain);
      backlogs.set(queue.raw, backlog);
      return queue;
    },
  };
}

/** `autoDrain` has no getter. So this puts one event into the empty queue, and sees whether it outlasts a step. */
function drainsItself({ World, RigidBodyDesc, ColliderDesc, ActiveEvents }: Rapier, queue: Rapier): boolean {
  const world = new World({ x: 0, y: 0, z: 0 });
  world.createCollider(ColliderDesc.ball(1).setSensor(true).setActiveEvents(ActiveEvents.COLLISION_EVENTS));
  world.createCollider(ColliderDesc.ball(1), world.createRigidBody(RigidBodyDesc.dynamic()));
  world.step(queue);
  world.step(queue);
  world.free();
  let events = 0;
  queue.drainCollisionEvents(() => events++);
  return events === 0;
}
