import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { redis, simulate } from "../../dist/simulate/simulate.js";
import converse, { expected } from "../simulate/packages/redis-sessions.js";
import { isFull } from "../simulate/support/scale.js";
import { withRealRedis } from "../support/real-redis.js";
import sendGeneratedCommands from "./redis/generated-commands.js";

const defaults = { root: fileURLToPath(new URL(".", import.meta.url)), shrink: false, regressions: false };

/** @returns the acknowledged jobs that BullMQ has not completed. */
async function lostJobs(persistence: string, seeds: number, faults: object): Promise<string[]> {
  const lost = [];
  await simulate({
    ...defaults,
    hosts: { cache: redis({ persistence }), a: "redis/bullmq-worker.js", b: "redis/bullmq-worker.js" },
    seeds,
    seconds: 5,
    faults,
    async client(sim) {
      const history = sim.history();
      await sim.clients(2, ({ id, client }) =>
        history.add(id, (signal) => fetch(`http://${"ab"[client]}/${id}`, { signal })),
      );
      await sim.sleep(60_000);
      return history.operations.filter(({ outcome }) => outcome === "ok").map(({ key }) => key);
    },
    async check(acknowledged, { query, seed }) {
      const completed = await query("cache", "zrange bull:work:completed 0 -1");
      lost.push(...acknowledged.filter((id) => !completed.includes(id)).map((id) => `${id} in seed ${seed}`));
    },
  });
  return lost;
}

describe("the Redis host", () => {
  it("is tested for what a real server does in longer conversations", async () => {
    expect(await withRealRedis((data) => converse({ data }, import("ioredis")))).to.deep.equal(expected);
  });

  it("gives the replies of a real server to generated commands", async () => {
    const data = { firstRound: 1, rounds: isFull ? 4_000 : 400 };
    const real = await withRealRedis((address) => sendGeneratedCommands({ data: { ...data, address } }));
    const { runs } = await simulate({
      ...defaults,
      hosts: { cache: redis() },
      client: "redis/generated-commands.js",
      data: { ...data, address: { host: "cache", port: 6_379 } },
      seeds: 1,
      timeoutSeconds: 3_000,
    });
    expect(real).to.have.length(data.rounds);
    for (const [round, lines] of real.entries()) expect(runs[0].value[round]).to.deep.equal(lines);
  });
});

describe("BullMQ", () => {
  it("completes every acknowledged job under faults if Redis keeps everything", async () => {
    const faults = { crashNode: "2s", pause: "4s", partition: "4s", "network.reset": 0.002 };
    expect(await lostJobs("always", isFull ? 50 : 5, faults)).to.deep.equal([]);
  });

  it("loses jobs if Redis loses its last second", async () => {
    expect(await lostJobs("everysec", 3, { crashNode: { every: "1s", hosts: ["cache"] } })).not.to.deep.equal(
      [],
    );
  });
});
