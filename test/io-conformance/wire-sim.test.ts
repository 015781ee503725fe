import { calmSettings } from "#sim/faults/settings";
import { SimPipe } from "#sim/world/wire";
import { World } from "#sim/world/world";
import { simulatedTime } from "./sim-time.ts";
import { wireSuite } from "./wire.suite.ts";
import type { WireWorld } from "./wire-world.ts";

async function simulated(): Promise<WireWorld> {
  const world = new World({ seed: 1, settings: calmSettings() });
  const server = world.process("n0");
  const client = world.process("n1");
  world.begin(server);
  world.begin(client);
  return {
    server: world.wirePort(server),
    client: world.wirePort(client),
    host: "10.0.0.1",
    raw(address, protocol) {
      const pipe = new SimPipe(world.network);
      const received: Uint8Array[] = [];
      let isOver = false;
      const over = (): void => {
        isOver = true;
      };
      let isUp = false;
      const early: (() => void)[] = [];
      const later = (call: () => void): void => {
        if (isUp) call();
        else early.push(call);
      };
      const opened = (): void => {
        isUp = true;
        for (const call of early) call();
      };
      pipe.attach(world.network.connect(client, address, protocol.name, pipe), {
        opened,
        receive: (chunk) => received.push(chunk),
        writable: () => undefined,
        ended: over,
        lost: over,
      });
      return {
        write: (bytes) => later(() => pipe.write([bytes])),
        end: () => later(() => pipe.end()),
        reset: () => pipe.reset(),
        pause: () => pipe.pause(),
        resume: () => pipe.resume(),
        received,
        get isOver() {
          return isOver;
        },
      };
    },
    ...simulatedTime(world),
    async dispose() {},
  };
}

describe("io-conformance: simulated", () => wireSuite(simulated));
