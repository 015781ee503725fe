import { expect } from "chai";
import { inProject } from "../simulate/support/project.ts";

/** Acknowledges what it keeps only in memory. */
const forgetful = `
const ids = [];
setTimeout(() => require("node:http").createServer((request, response) => {
  if (request.method === "PUT") ids.push(request.url.slice(1));
  response.setHeader("content-type", "application/json").end(JSON.stringify(ids));
}).listen(80), process.env.START_MS ?? 0);`;

async function writeAndCheck(sim) {
  const read = (signal) => fetch("http://app/", { signal });
  await sim.retry(read);
  const history = sim.history();
  await sim.clients(2, ({ id }) =>
    history.add(id, (signal) => fetch(`http://app/${id}`, { method: "PUT", signal })),
  );
  await history.checkNoLostWrites(await sim.retry(read));
}

const keepReading = (sim) => sim.clients(2, () => sim.retry((signal) => fetch("http://app/", { signal })));
const files = {
  "polling.cjs": 'setInterval(() => fetch("http://app/").catch(() => {}), 50);',
  "forgetful.cjs": forgetful,
  "worker.cjs": "setInterval(() => {}, 1000);",
  "fragile.cjs": `
    const fs = require("node:fs");
    fs.appendFileSync("starts", "x");
    if (fs.statSync("starts").size <= process.env.FAILURES) throw new Error("QUEUE_URL is not set");
    setInterval(() => {}, 1000);`,
};
const slowStart = {
  hosts: { app: { entry: "forgetful.cjs", env: { START_MS: 6_000 } }, worker: "worker.cjs" },
  faults: { crashNode: "1s" },
  seconds: 4,
  client: writeAndCheck,
  regressions: false,
};

describe("the setup of a simulation @slow", () => {
  const { run, failing } = inProject(files);

  it("delays the faults until the hosts listen, also in the shrunk run", async () => {
    const { kind, timeline } = await failing({ ...slowStart, setup() {}, shrink: 10 });
    expect(kind).to.equal("history");
    const setupEnd = timeline.find(({ text }) => text === "completes the setup").at;
    expect(setupEnd).to.be.within(6e6, 7e6);
    expect(timeline.find(({ fault }) => fault === "crash" || fault === "kill").at).to.be.above(setupEnd);
  });

  it("has no faults, passes its result on, and leaves the client all of `seconds`", async () => {
    const { runs } = await run({
      hosts: { app: "forgetful.cjs" },
      faults: { "network.reset": 0.2, crashNode: "200ms" },
      strict: false,
      async setup(sim) {
        for (let n = 0; n < 50; n++) await fetch(`http://app/${n}`, { method: "PUT" });
        await sim.sleep(3_000);
        return { stored: (await (await fetch("http://app/")).json()).length, faulty: sim.faulty };
      },
      async client(sim) {
        const start = performance.now();
        while (sim.faulty) await sim.sleep(10);
        return { ...sim.prepared, ms: Math.round((performance.now() - start) / 100) * 100 };
      },
    });
    expect(runs[0].value).to.deep.equal({ stored: 50, faulty: false, ms: 1_000 });
    expect(runs[0]).to.include({ operations: 0, faultsUnderLoad: 0 });
    expect(runs[0].starts).to.be.above(1);
  });

  it("is named when it throws or never returns", async () => {
    const options = { hosts: { app: "forgetful.cjs" }, client() {} };
    const thrown = await failing({ ...options, setup: () => fetch("http://app:81/") });
    expect(thrown.message).to.include("the setup threw");
    const stuck = await failing({ ...options, timeoutSeconds: 1, setup: (sim) => sim.sleep(1e9) });
    expect(stuck.message).to.include("the setup had not returned");
  });

  it("explains why it did not wait for a host", async () => {
    const hosts = { app: { entry: "forgetful.cjs", env: { START_MS: 70_000 } } };
    const { message } = await failing({ hosts, setup: () => fetch("http://app/"), client() {} });
    expect(message.replace(/\s+/g, " ")).to.include("began without app, which did not listen");
  });

  it("also delays the faults of metadata servers", async () => {
    const options = {
      hosts: { app: "forgetful.cjs" },
      metadata: 1,
      faults: { crashNode: "300ms" },
      client: keepReading,
    };
    const [{ timeline }] = (await run({ ...options, setup: (sim) => sim.sleep(2_000) })).runs;
    expect(timeline.find(({ fault }) => fault === "crash" || fault === "kill").at).to.be.above(2e6);
  });
});

describe("a simulation that tests next to nothing @slow", () => {
  const { run, failing } = inProject(files);
  const warningsOf = async (faults: object): Promise<string> =>
    (
      await run({ hosts: { app: "forgetful.cjs" }, faults, seconds: 6, client: keepReading, strict: false })
    ).warnings.join("\n");

  it("fails with the remedy if the faults are over before the service listens, and only warns if it is not strict", async () => {
    const { warnings, runs } = await run({ ...slowStart, strict: false });
    expect(runs[0].faultsUnderLoad).to.equal(0);
    expect(warnings.join("\n")).to.match(
      /no fault fell while the workload ran .* app first listened .* `setup/,
    );
    const { kind, message } = await failing(slowStart);
    expect(kind).to.equal("idle");
    expect(message).to.include("tested too little");
  });

  it("passes if it asks for no faults, and says that none was injected", async () => {
    const options = { hosts: { app: "forgetful.cjs" }, seconds: 3, client: keepReading };
    const calm = await run(options);
    expect(calm.report).to.match(/^\d+ operations succeeded, and no fault was injected$/);
    expect(calm.runs[0].faultsInjected).to.equal(0);
    const faulty = await run({ ...options, faults: { crashNode: "1s" } });
    expect(faulty.report).to.match(/faults? fell during the workload$/);
  });

  it("fails if the client does nothing, and nothing else is checked", async () => {
    const options = { hosts: { app: "forgetful.cjs" }, seconds: 2 };
    for (const client of [() => {}, (sim) => sim.sleep(1_000)]) {
      const { kind, message } = await failing({ ...options, client });
      expect(kind).to.equal("idle");
      expect(message).to.include("the client did nothing");
    }
    for (const other of [
      { check: (_, { logs }) => expect(logs).to.be.an("array") },
      { client: () => Date.now() },
      { client: (sim) => sim.always(sim.faulty, "it starts early") },
      { client: (sim) => sim.restart("app") },
      { client: async () => (await import("node:assert")).ok(Date.now() > 0) },
      { hosts: { ...options.hosts, worker: "polling.cjs" } },
    ])
      await run({ ...options, client: (sim) => sim.sleep(1_000), ...other });
  });

  it("takes the requests of a worker for the workload if the client sends none", async () => {
    const options = (entry: string) => ({
      hosts: { app: "forgetful.cjs", worker: entry },
      faults: { crashNode: "500ms" },
      seconds: 3,
      client: (sim) => sim.sleep(3_000),
    });
    expect((await run(options("polling.cjs"))).runs[0].faultsUnderLoad).to.be.above(0);
    expect((await failing(options("forgetful.cjs"))).kind).to.equal("idle");
  });

  it("names a host that keeps exiting, unless it recovers", async () => {
    const failingTimes = (FAILURES: number) => ({
      hosts: { app: "forgetful.cjs", worker: { entry: "fragile.cjs", restart: true, env: { FAILURES } } },
      seconds: 2,
      client: keepReading,
    });
    expect((await failing(failingTimes(100))).message).to.match(/worker kept exiting .*QUEUE_URL is not set/);
    expect((await run(failingTimes(4))).warnings).to.deep.equal([]);
  });

  it("names a fault that never occurred, or has nothing to affect", async () => {
    expect(await warningsOf({ crashNode: "1s", partition: "1s", "network.reset": 0.1 })).to.equal("");
    expect(await warningsOf({ crashNode: "1s", pause: "1h" })).to.include("faults.pause never occurred");
    expect(await warningsOf({ crashNode: "1s", "disk.syncError": 1 })).to.include(
      'syncError"] never occurred',
    );
    expect(await warningsOf({ crashNode: "1s", fullDisk: "1s" })).to.include("faults.fullDisk cannot apply");
  });
});
