// The test case for Rapier, whose JavaScript glue code swallows exceptions thrown by a collision callback.

import { npmInstall } from "../tools.mjs";

export default [
  {
    name: "rapier",
    prepare: (dir) => npmInstall(dir, "@dimforge/rapier2d-compat@0.21.0"),
    library: `
      import RAPIER from "@dimforge/rapier2d-compat";
      await RAPIER.init();
      export function begin(check) {
        const [world, events] = [new RAPIER.World({ x: 0, y: -1 }), new RAPIER.EventQueue(true)];
        world.createCollider(RAPIER.ColliderDesc.ball(100).setSensor(true).setActiveEvents(RAPIER.ActiveEvents.COLLISION_EVENTS));
        return (number) => {
          world.createCollider(RAPIER.ColliderDesc.ball(0.4), world.createRigidBody(RAPIER.RigidBodyDesc.dynamic().setTranslation(number, 0)));
          world.step(events);
          let collisions = 0;
          events.drainCollisionEvents(() => (check(), collisions++));
          return [collisions, world.bodies.len(), world.bodies.getAll()[0].translation().y];
        };
      }`,
  },
];
