import { second } from "#core/base/units";
import { failover } from "#scenarios/failover";
import type { ServiceWorld } from "#sim/engine/service";
import { ReplicatedEnsemble } from "#sim/models/metadata/replicated-ensemble";
import { SimRun } from "#sim/run";
import { metadataSuite } from "./metadata.suite.ts";
import type { MetadataWorld } from "./metadata-world.ts";

/** Three simulated servers without faults. */
async function simulatedServers(): Promise<MetadataWorld> {
  let service: ServiceWorld;
  let ensemble: ReplicatedEnsemble;
  const createService = (world) => {
    service = world;
    ensemble = new ReplicatedEnsemble(world.machines.metadata);
    return { roles: { metadata: ensemble.role }, acked: 0, start() {}, finish() {} };
  };
  const calm = { nodes: [], faults: {}, disturbances: {}, nemesis: undefined, duration: 600 * second };
  const run = new SimRun({ ...failover, ...calm, roles: { metadata: 3 }, createService }, 1);
  const processes = new Map();
  const settle = async (until, within = 10 * second) => {
    const limit = run.now + within;
    while (!until() && run.now < limit) if (run.advance(1)) throw new Error(run.result().violation?.message);
    if (!until()) throw new Error("it did not happen");
  };
  return {
    async open() {
      const host = service.client();
      const client = ensemble.connect(host);
      processes.set(client, host.process);
      let isConnected = false;
      client.onSession((state) => {
        isConnected = state === "connected";
      });
      await settle(() => isConnected);
      return client;
    },
    vanish(client) {
      processes.get(client).life += 1;
    },
    expiry: 10 * second,
    dataBytesMax: 64 * 1_024,
    settle,
    async dispose() {},
  };
}

describe("metadata on simulated servers", () => metadataSuite(simulatedServers));
