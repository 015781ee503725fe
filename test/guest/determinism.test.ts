import { expect } from "chai";
import { passed, printed, returnedBy, run } from "./support/run.ts";

/** Prints everything that differs between two real runs. */
const observer = async (sim) => {
  const [crypto, os, v8] = [await import("node:crypto"), await import("node:os"), await import("node:v8")];
  console.log(
    Date.now(),
    Date(),
    String(globalThis.Temporal?.Now.instant()),
    String(globalThis.Temporal?.Now.plainTimeISO("Asia/Tokyo")),
    performance.now(),
    performance.timeOrigin,
    process.hrtime(),
    process.uptime(),
  );
  console.log(new Intl.DateTimeFormat(undefined, { timeStyle: "full" }).format(), process.pid, os.freemem());
  console.log(
    Math.random(),
    crypto.randomUUID(),
    crypto.randomBytes(8),
    crypto.getRandomValues(new Uint8Array(4)),
  );
  console.log(
    process.memoryUsage(),
    process.cpuUsage(),
    os.loadavg(),
    v8.getHeapStatistics(),
    new Error().stack,
  );
  console.log(
    Buffer.from("pooled").byteOffset,
    Buffer.allocUnsafe(16),
    Buffer.prototype.leak,
    Uint8Array.leak,
  );
  Buffer.allocUnsafe(64).fill(7);
  Buffer.prototype.leak = Uint8Array.leak = "from an earlier run";
  for (; sim.faulty; await sim.sleep(20)) {
    const request = { method: "POST", body: String(Math.random()), signal: AbortSignal.timeout(100) };
    await fetch("http://a/", request).then(
      async (response) => console.log(response.headers.get("date"), await response.text()),
      console.log,
    );
  }
};

describe("a simulation of Node.js programs @slow", () => {
  const every = { min: 200_000, max: 600_000 };
  const options = {
    hosts: { a: "echo.cjs" },
    client: observer,
    seconds: 1.5,
    faults: { "process.downMax": 100_000, "process.powerLoss": 0.5, "network.reset": 0.02 },
    nemesis: { crashNode: every, pause: { min: 1e6, max: 1.4e6 } },
  };

  it("depends only on its seed, whatever ran before", async () => {
    const [first, other, again] = [
      await run(options),
      await run({ ...options, seed: 2 }),
      await run(options),
    ];
    expect(printed(passed(first))).to.include("undefined undefined");
    expect(again).to.deep.equal(first);
    expect(other.traceHash).not.to.equal(first.traceHash);
    expect(printed(other)).not.to.equal(printed(first));
  });

  it("is repeated by its decisions, and has no faults without them", async () => {
    const { decisions, traceHash, faults } = await run(options);
    expect(faults).to.include.keys("split-segment");
    expect((await run({ ...options, request: { decisions } })).traceHash).to.equal(traceHash);
    expect((await run({ ...options, request: { decisions: [] } })).faults).to.deep.equal({});
  });

  it("has the trace that it had in 0.4, because saved failures record it", async () => {
    const { traceHash, faults } = await run({ ...options, client: (sim) => sim.sleep(1_000) });
    expect(faults).to.include.keys("crash");
    expect(traceHash).to.equal("e49a9f49643015ac");
  });

  it("lets time pass for a process that polls", async () => {
    const elapsed = await returnedBy({
      client: async () => {
        const begun = Date.now();
        while (Date.now() < begun + 500);
        while (Date.now() < begun + 3_000) await new Promise(setImmediate);
        return Date.now() - begun;
      },
    });
    expect(elapsed).to.be.within(3_000, 3_002);
  });
});
