import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { readDocumentCode } from "#check/document-code";
import { projectRoot } from "../support/sources.ts";
import { inProject } from "./support/project.ts";

const asserting = `
try { always(process.env.BROKEN === undefined, "it is intact", { part: 7 }); } catch {}
sometimes(true, "reached");
sometimes(false, "false");
if (process.env.NEVER) sometimes(true, "not executed");
if (process.env.NEVER) validator.sometimes("email", "unrelated");
setTimeout(() => {}, process.env.STAY ?? 0);`;
const services = {
  "asserting.mjs": `import { always, sometimes } from "quorumlog/assertions";${asserting}`,
  "asserting.cjs": `const { always, sometimes } = require("quorumlog/assertions");${asserting}`,
  "asserting.cts": `import { always, sometimes } from "quorumlog/assertions";${asserting}`,
};

describe("always and sometimes", () => {
  const { run, failing } = inProject(services);
  const client = (sim) => sim.sometimes(sim.seed === 2, "second seed");

  for (const entry of Object.keys(services))
    it(`are checked in ${entry}`, async () => {
      const options = { hosts: { a: { entry, env: { STAY: 60_000 } } }, client, seeds: 2 };
      const { sometimes, accepted } = await run({ ...options, accept: ["false", "not executed"] });
      expect(sometimes).to.deep.equal({ reached: 2, false: 0, "not executed": 0, "second seed": 1 });
      expect(accepted).to.deep.equal(["false", "not executed"]);
      const unreached = await failing({ ...options, accept: ["false"] });
      expect(unreached.kind).to.equal("untested");
      expect(unreached.message)
        .to.include('"not executed" was never true')
        .and.include('accept: ["not executed"]');
      const { kind, message } = await failing({ ...options, env: { BROKEN: 1 } });
      expect(kind).to.equal("assertion");
      expect(message)
        .to.include('"it is intact" does not hold on a')
        .and.include("{ part: 7 }")
        .and.include(`${entry}:2`);
    });

  it("do nothing outside a simulation, and load no other module", () => {
    for (const entry of ["asserting.mjs", "asserting.cjs"])
      execFileSync(process.execPath, ["--no-experimental-require-module", entry], { env: { BROKEN: "1" } });
    for (const name of ["assertions.js", "assertions.cjs"])
      expect(fs.readFileSync(path.join(projectRoot, "dist/simulate", name), "utf8")).not.to.match(
        /\b(import|require)\b/,
      );
  });

  it("reject swapped arguments, which would always hold", async () => {
    expect((await failing({ client: (sim) => sim.always("name", false) })).message).to.include(
      "a condition and then a name",
    );
  });
});

describe("a client's history", () => {
  const manual = readDocumentCode(path.join(projectRoot, "docs/simulate/services.md"));
  const { run, failing } = inProject({
    "increments.mjs": `export default async (sim) => { ${/^const history =.*?(?=```)/ms.exec(manual)} }`,
  });

  it("passes the manual's counter under partitions, and fails it when a crash resets it", async () => {
    const options = { client: "increments.mjs", seconds: 4 };
    expect((await run({ ...options, faults: { partition: "2s" } })).warnings).to.deep.equal([]);
    const { kind, message } = await failing({ ...options, faults: { crashNode: "2s" }, shrink: 5 });
    expect(kind).to.equal("history");
    expect(message)
      .to.include("not linearizable")
      .and.match(/increment\('hits', 1\) -> [123]\n/);
  });

  it("classifies responses, errors and timeouts", async () => {
    const { runs } = await run({
      async client(sim) {
        const history = sim.history({ isRejected: (error) => error === "refused" });
        const answer = (status) => () => Response.json([status], { status });
        for (const status of [200, 404, 400, 408, 503]) await history.read("k", answer(status));
        for (const status of [200, 409]) await history.compareAndSet("k", 1, 2, answer(status));
        for (const send of [
          () => Promise.reject("refused"),
          () => Promise.reject("lost"),
          () => false,
          () => sim.sleep(2000),
        ])
          await history.add("k", send);
        const statuses = [500, 409];
        const retried = await sim.history({ attempts: 2 }).add("k", () => answer(statuses.shift())());
        await sim.sleep(5000);
        return [...history.operations, retried].map(({ outcome, result }) =>
          outcome === "ok" ? result : outcome,
        );
      },
    });
    const [rejected, unknown] = ["rejected", "unknown"];
    expect(runs[0].value).to.deep.equal([
      [200],
      undefined,
      rejected,
      unknown,
      unknown,
      true,
      false,
      rejected,
      unknown,
      unknown,
      unknown,
      unknown,
    ]);
  });

  it("finds a retry that is applied twice, unless the server deduplicates", async () => {
    const options = (deduplicates) => ({
      hosts: {
        bank: {
          state: { deduplicates, charges: [] },
          async handler(request, { deduplicates, charges }) {
            const id = await request.text();
            const isRetry = charges.includes(id);
            if (!(isRetry && deduplicates)) charges.push(id);
            return id === "id3" && !isRetry ? Response.error() : "charged";
          },
        },
      },
      async client(sim) {
        const history = sim.history({ attempts: 3 });
        await sim.clients(3, ({ id }) =>
          history.add(id, (signal) => fetch("https://bank/", { method: "POST", body: id, signal })),
        );
        history.checkAtMostOnce(sim.state("bank").charges);
        await history.checkNoLostWrites(sim.state("bank").charges);
      },
    });
    expect((await failing(options(false))).message).to.include(
      "add('id3') -> ok\n'id3' took effect 2 times.",
    );
    await run({ ...options(true), checkDeterminism: true });
  });

  it("names the write whose key stays unreadable", async () => {
    const { kind, message } = await failing({
      async client(sim) {
        const history = sim.history();
        for (const key of [200, 500]) await history.write(key, "v", () => true);
        await history.checkNoLostWrites((status) => new Response("v", { status }));
      },
    });
    expect(kind).to.equal("history");
    expect(message).to.match(/write\(500, 'v'\) -> ok\nReading 500: .*status 500/);
  });

  it("shows the request of a lost key among many similar ones", async () => {
    const { message } = await failing({
      hosts: { a: () => "ok" },
      async client(sim) {
        const history = sim.history();
        await sim.clients(5, ({ id }) => history.add(id, () => fetch(`http://a/${id}`)));
        await history.checkNoLostWrites((id) => id !== "id20");
      },
    });
    expect(message).to.include("GET /id20 -> 200").and.not.include("GET /id21 ");
  });

  it("names an unsynced file of the project by its relative path", async () => {
    fs.writeFileSync(
      "unsynced.cjs",
      'require("fs").writeFileSync("db.json", "{}"); setInterval(() => {}, 1e6);',
    );
    const { message } = await failing({
      hosts: { a: { entry: "unsynced.cjs", cwd: "." } },
      client: (sim) => sim.crash("a", "power").then(() => sim.always(false, "stop")),
    });
    expect(message).to.include("had not synced the contents of db.json");
  });

  it("does not take a long search over many keys for a hang", async () => {
    const { message } = await failing({
      watchdogSeconds: 1,
      async client(sim) {
        const history = sim.history();
        for (let key = 0; key <= 60; key++) {
          await Promise.all(Array.from({ length: 11 }, (_, n) => history.write(key, n, () => true)));
          await history.read(key, () => (key < 60 ? 0 : "corrupt"));
        }
        history.checkLinearizable();
      },
    });
    expect(message).to.include("read(60) -> 'corrupt'");
  });

  const mistakes = {
    "no acknowledged write to check (last error: typo)": async (sim) => {
      const history = sim.history();
      await history.add(1, () => Promise.reject(new Error("typo")));
      await history.checkNoLostWrites([]);
    },
    "Is an `await` missing?": async (sim) => {
      const history = sim.history();
      await history.add(1, () => true);
      history.checkNoLostWrites(() => sim.sleep(10));
    },
    "before sim.clients had completed a step": (sim) => void sim.clients(2, () => sim.sleep(10)),
    "client cannot complete add: TypeError": (sim) => sim.history().add(1, () => sim.data.url),
    "checkNoLostWrites was still reading": async (sim) => {
      const history = sim.history();
      for (let key = 0; key < 200; key++) await history.add(key, () => true);
      await history.checkNoLostWrites(() => sim.sleep(900));
    },
    "needs a function that makes the request": (sim) => sim.history().add(1, Promise.resolve()),
    "The options are timeoutMs": (sim) => sim.history({ timeout: 5 }),
    "kept failing for 30 s after the faults had ended: down": (sim) =>
      sim.retry(() => Promise.reject("down")),
  };
  for (const [text, client] of Object.entries(mistakes))
    it(`reports a mistake in the test: ${text}`, async () => {
      // The commands repeat this test's title.
      expect((await failing({ client })).message.split("Replay:")[0]).to.include(text);
    });
});
