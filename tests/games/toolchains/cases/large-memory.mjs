// Test cases for Jolt and Recast, which start with 128 and 64 MiB of memory. They run with the limits that `rookery build` advises.

import { npmInstall } from "../tools.mjs";

export default [
  {
    name: "jolt",
    prepare: (dir) => npmInstall(dir, "jolt-physics@1.1.2"),
    settings: { "limits.match_memory": "192MiB" },
    library: `
      import initJolt from "jolt-physics";
      const Jolt = await initJolt();
      export function begin(check) {
        const settings = new Jolt.JoltSettings();
        const [pairs, layers] = [new Jolt.ObjectLayerPairFilterTable(1), new Jolt.BroadPhaseLayerInterfaceTable(1, 1)];
        pairs.EnableCollision(0, 0);
        layers.MapObjectToBroadPhaseLayer(0, new Jolt.BroadPhaseLayer(0));
        settings.mObjectLayerPairFilter = pairs;
        settings.mBroadPhaseLayerInterface = layers;
        settings.mObjectVsBroadPhaseLayerFilter = new Jolt.ObjectVsBroadPhaseLayerFilterTable(layers, 1, pairs, 1);
        const world = new Jolt.JoltInterface(settings);
        const bodies = world.GetPhysicsSystem().GetBodyInterface();
        const add = (shape, x, y, motion) => {
          const body = bodies.CreateBody(new Jolt.BodyCreationSettings(shape, new Jolt.RVec3(x, y, 0), new Jolt.Quat(0, 0, 0, 1), motion, 0));
          bodies.AddBody(body.GetID(), Jolt.EActivation_Activate);
          return body;
        };
        add(new Jolt.BoxShape(new Jolt.Vec3(50, 1, 50)), 0, -1, Jolt.EMotionType_Static);
        const balls = Array.from({ length: 20 }, (_, nth) => add(new Jolt.SphereShape(0.5), (nth % 3) / 8, 1 + nth, Jolt.EMotionType_Dynamic));
        return () => {
          world.Step(1 / 20, 3);
          check();
          return balls.map((ball) => [ball.GetPosition().GetX(), ball.GetPosition().GetY()]);
        };
      }`,
  },
  {
    name: "recast",
    prepare: (dir) => npmInstall(dir, "recast-navigation@0.44.0"),
    settings: { "limits.match_memory": "128MiB" },
    library: `
      import { Crowd, init } from "recast-navigation";
      import { generateSoloNavMesh } from "recast-navigation/generators";
      await init();
      const { navMesh } = generateSoloNavMesh([-10, 0, -10, -10, 0, 10, 10, 0, 10, 10, 0, -10], [0, 1, 2, 0, 2, 3]);
      export function begin(check) {
        const crowd = new Crowd(navMesh, { maxAgents: 20, maxAgentRadius: 0.5 });
        const agents = Array.from({ length: 20 }, (_, nth) => crowd.addAgent({ x: (nth % 5) - 8, y: 0, z: nth / 2 - 5 }, { radius: 0.4 }));
        for (const agent of agents) agent.requestMoveTarget({ x: 8, y: 0, z: 1 });
        return () => {
          crowd.update(1 / 10);
          check();
          return agents.map((agent) => agent.position());
        };
      }`,
  },
];
