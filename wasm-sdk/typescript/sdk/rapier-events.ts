// Saves Rapier's event queues. Reading an event removes it, and it cannot be put back. So a save moves the queued events into a backlog,
// which the queue's methods then drain first, both in the match that was saved and in the one that is loaded.

import { answer, before, type Carrier, type Rapier } from "./rapier-api.ts";

const FORCE_GETTERS = ["collider1", "collider2", "totalForce", "totalForceMagnitude", "maxForceDirection", "maxForceMagnitude"];

interface Habits {
  autoDrain: boolean;
  /** Whether the queue's `clear` also removes contact force events. Early versions of Rapier clear only the collisions. */
  clearsForces: boolean;
}

interface Backlog extends Habits {
  /** The queued collision events, each as the arguments for the callback of `drainCollisionEvents`. */
  collisions: unknown[][];
  /** The queued contact force events, each as the results of `FORCE_GETTERS`. */
  forces: unknown[][];
  /** The queued tear events of soft bodies. They remain WebAssembly pointers, and cannot be saved. */
  tears: Rapier[];
}

export function eventQueues(rapier: Rapier): Carrier {
  const { EventQueue } = rapier;
  /** The events that a save has moved out of each queue, by the queue's pointer. */
  const backlogs = new WeakMap<object, Backlog>();
  const clear = (backlog: Backlog | undefined): unknown =>
    backlog && Object.assign(backlog, { collisions: [], forces: backlog.clearsForces ? [] : backlog.forces, tears: [] });
  const serve = (method: string, list: "collisions" | "forces" | "tears", argumentsOf: (event: Rapier) => unknown[]): void =>
    before(EventQueue.prototype, method, (queue, callback) => {
      const events = backlogs.get(queue.raw)?.[list];
      if (events?.length) for (const event of events.splice(0)) callback(...argumentsOf(event));
    });

  serve("drainCollisionEvents", "collisions", (event) => event);
  serve("drainSoftBodyTearEvents", "tears", (event) => [event]);
  serve("drainContactForceEvents", "forces", (results) => {
    const getters = FORCE_GETTERS.map((name, at) => [name, (target?: object): unknown => answer(results[at], target)]);
    return [Object.assign(new rapier.TempContactForceEvent(), Object.fromEntries(getters))];
  });
  before(EventQueue.prototype, "clear", (queue) => clear(backlogs.get(queue.raw)));
  before(rapier.World.prototype, "step", (_, queue) => {
    const backlog = backlogs.get(queue?.raw);
    if (backlog?.autoDrain) clear(backlog);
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
      const backlog = { ...(backlogs.get(queue.raw) ?? habitsOf(rapier, queue)), collisions, forces, tears };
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

/**
 * Finds out how an event queue clears itself, for which there is no getter. It puts events into the empty queue, and checks which of them
 * survive a step, and which survive `clear`.
 */
function habitsOf({ World, RigidBodyDesc, ColliderDesc, ActiveEvents }: Rapier, queue: Rapier): Habits {
  const world = new World({ x: 0, y: -10, z: 0 });
  world.createCollider(ColliderDesc.ball(1).setActiveEvents(ActiveEvents.COLLISION_EVENTS | ActiveEvents.CONTACT_FORCE_EVENTS));
  world.createCollider(ColliderDesc.ball(1), world.createRigidBody(RigidBodyDesc.dynamic().setTranslation(0, 1.999, 0)));
  world.step(queue);
  world.step(queue);
  world.free();
  let [collisions, forces] = [0, 0];
  queue.drainCollisionEvents(() => collisions++);
  queue.clear();
  queue.drainContactForceEvents(() => forces++);
  return { autoDrain: collisions === 0, clearsForces: forces === 0 };
}
