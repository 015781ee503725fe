import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { simulate } from "quorumlog/simulate";

const service = "test/simulate/services/bullmq-service.js";
const peers = "n0-n0:40911;n1-n1:40911;n2-n2:40911";
const node = (id: string) => ({
  entry: "dist/cli/quorumlog.js",
  args: [
    "serve",
    "log",
    "--program=jobs",
    "--allow-insecure",
    "--data=/data",
    `--self-id=${id}`,
    `--peers=${peers}`,
  ],
});

async function client(sim) {
  const history = sim.history();
  await sim.clients(2, async ({ id }) => {
    await history.add(id, (signal) => fetch(`http://app/${id}`, { signal }));
    await sim.sleep(50);
  });
  await sim.sleep(20_000);
  const acknowledged = history.operations
    .filter(({ outcome }) => outcome === "ok")
    .map(({ key }) => `${key}`);
  return { acknowledged, completed: await (await fetch("http://app/completed")).json() };
}

describe("an application with BullMQ on quorumlog", function () {
  this.timeout(180_000);

  for (const [where, hosts] of Object.entries({
    "an embedded node": { app: service },
    "three nodes": {
      n0: node("n0"),
      n1: node("n1"),
      n2: node("n2"),
      app: { entry: service, env: { PEERS: peers } },
    },
  }))
    it(`completes each acknowledged job once through power losses, on ${where}`, async () => {
      const root = fileURLToPath(new URL("../..", import.meta.url));
      const { runs } = await simulate({
        root,
        hosts,
        seed: 1,
        seconds: 8,
        faults: { powerLoss: "3s" },
        shrink: false,
        client,
      });
      expect(runs[0].faults["power-loss"]).to.be.above(0);
      const { acknowledged, completed } = runs[0].value;
      expect(acknowledged.length).to.be.above(10);
      expect(completed).to.include.members(acknowledged).and.have.length(new Set(completed).size);
    });
});
