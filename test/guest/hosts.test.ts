import { expect } from "chai";
import { passed, printed, returnedBy, run } from "./support/run.ts";

const counter = { a: "counter.cjs" };
const every = (seconds) => ({ min: seconds * 0.5e6, max: seconds * 1.5e6 });
const notes = ({ timeline }) => timeline.filter(({ kind }) => kind === "note").map(({ text }) => text);

describe("simulated hosts @slow", () => {
  it("runs nothing of a process between its crash and its restart, even after the faults end", async () => {
    const outcome = await run({
      hosts: counter,
      seconds: 0.2,
      client: async (sim) => {
        const before = await (await fetch("http://a/")).json();
        await sim.sleep(100);
        await sim.crash("a");
        const refused = await fetch("http://a/").catch((error) => error.name);
        await sim.sleep(1_000);
        await sim.restart("a");
        await sim.sleep(50);
        return { before, refused, after: await (await fetch("http://a/")).json() };
      },
    });
    const { before, refused, after } = passed(outcome).returned.value;
    expect(refused).to.equal("TypeError");
    expect(after.pid).not.to.equal(before.pid);
    expect(after.uptime).to.be.within(0.05, 0.1);
    const at = (fault) => outcome.timeline.find((event) => event.fault === fault).at;
    const ticks = outcome.timeline.filter(({ text }) => text === "tick").map((event) => event.at);
    expect(ticks.filter((time) => time < at("crash"))).not.to.be.empty;
    expect(ticks.filter((time) => time > at("crash") && time < at("restart"))).to.deep.equal([]);
  });

  it("refuses connections after a kill, and lets them time out after a power loss", async () => {
    const codes = await returnedBy({
      hosts: counter,
      client: async (sim) => {
        const codes = [];
        for (const how of ["kill", "power"]) {
          await sim.crash("a", how);
          codes.push(await fetch("http://a/").catch((error) => error.cause.code));
          await sim.restart("a");
        }
        return [...codes, await fetch("http://nowhere/").catch((error) => error.cause.code)];
      },
    });
    expect(codes).to.deep.equal(["ECONNREFUSED", "UND_ERR_CONNECT_TIMEOUT", "ENOTFOUND"]);
  });

  it("delays a request for as long as a pause or a partition lasts", async () => {
    const waits = await returnedBy({
      hosts: counter,
      client: async (sim) => {
        const timed = async (end) => {
          const begun = performance.now();
          setTimeout(end, 700);
          await (await fetch("http://a/")).text();
          await sim.sleep(1);
          return Math.floor((performance.now() - begun) / 100);
        };
        await sim.pause("a");
        return [await timed(() => sim.resume("a")), await timed(sim.partition(["client"]).heal)];
      },
    });
    expect(waits).to.deep.equal([7, 7]);
  });

  it("completes a connection that began during a partition", async () => {
    const status = await returnedBy({
      hosts: counter,
      client: async (sim) => {
        setTimeout(sim.partition(["client"]).heal, 1_500);
        return (await fetch("http://a/")).status;
      },
    });
    expect(status).to.equal(200);
  });

  it("notices a dead peer on an idle connection only with keep-alive", async () => {
    const errors = await returnedBy({
      hosts: { a: "echo.cjs" },
      client: async (sim) => {
        const net = await import("node:net");
        const errors = [];
        for (const keepAlive of [false, true])
          net
            .connect({ host: "a", port: 7, keepAlive, keepAliveInitialDelay: 1_000 })
            .on("error", ({ code }) => errors.push([keepAlive, code]));
        await sim.sleep(5_000);
        const whileUp = errors.length;
        await sim.crash("a", "power");
        // Node.js sends ten probes, one per second.
        await sim.sleep(9_000);
        const early = errors.length;
        await sim.sleep(3_000);
        return [whileUp, early, ...errors];
      },
    });
    expect(errors).to.deep.equal([0, 0, [true, "ETIMEDOUT"]]);
  });

  it("fails the run when a host exits, unless it may restart", async () => {
    const client = async (sim) => {
      const { pid } = await (await fetch(`http://a/${sim.data}`)).json();
      await sim.sleep(500);
      return pid === (await (await fetch("http://a/")).json()).pid;
    };
    const exit = await run({ hosts: counter, client, data: "exit" });
    expect(exit.failure).to.include({ kind: "exit", host: "a", message: "a exited with code 3" });
    const thrown = await run({ hosts: counter, client, data: "throw" });
    expect(thrown.failure.message).to.equal("a exited with code 1: Error: thrown by a handler");
    expect(thrown.failure.detail).to.include("counter.cjs:6").and.not.include("/dist/");
    const restarted = await run({
      hosts: { a: { entry: "counter.cjs", restart: true } },
      client,
      data: "exit",
    });
    expect(passed(restarted).returned.value).to.equal(false);
    expect(notes(restarted)).to.deep.equal(["exits with code 3"]);
  });

  it("fails the run when a host has nothing left to do", async () => {
    const { failure } = await run({ hosts: { a: "empty.cjs" }, client: async () => {} });
    expect(failure).to.include({ kind: "exit", message: "a exited with code 0" });
  });

  it("sends SIGTERM for a graceful restart", async () => {
    const hosts = { a: { entry: "counter.cjs", env: { GRACEFUL: "1" } }, b: "counter.cjs" };
    const faults = { "process.downMax": 100_000 };
    const nemesis = { gracefulRestart: every(0.3) };
    const outcome = passed(await run({ hosts, faults, nemesis, seconds: 2, client: async () => {} }));
    expect(printed(outcome, "a")).to.include("stopped");
    expect(outcome.starts).to.be.above(4);
  });

  it("explains a host that listens on localhost only, and reports that nothing worked", async () => {
    const outcome = await run({
      hosts: { a: { entry: "counter.cjs", env: { ADDRESS: "localhost" } } },
      client: () => fetch("http://a/").catch(() => {}),
    });
    expect(outcome.idle).to.equal("The client never received an answer from a host.");
    expect(notes(outcome)).to.deep.equal([
      "listens on port 80 of localhost only, which other hosts cannot reach",
      "cannot connect to a:80 (ECONNREFUSED)",
    ]);
  });

  it("partitions a single host from the client", async () => {
    const outcome = await run({
      hosts: { a: "echo.cjs" },
      nemesis: { partition: every(1) },
      seconds: 3,
      client: async (sim) => {
        const results = new Set();
        for (; sim.faulty; await sim.sleep(100))
          results.add(
            await fetch("http://a/", { signal: AbortSignal.timeout(50) }).then(
              ({ ok }) => ok,
              ({ name }) => name,
            ),
          );
        return [[...results], (await fetch("http://a/")).ok];
      },
    });
    expect(passed(outcome).returned.value).to.deep.equal([[true, "TimeoutError"], true]);
  });
});

describe("the simulated client @slow", () => {
  const failures = {
    "The client threw RangeError: no": async () => Promise.reject(new RangeError("no")),
    "The client threw Error: unhandled": (sim) => {
      void Promise.reject(new Error("unhandled"));
      return sim.sleep(1);
    },
    "The client had not returned 120 s after the faults ended": () => new Promise(() => {}),
    "The client exited with code 0 before it returned": () => process.exit(0),
    "The client returned a value that cannot be copied out of the simulation": () => () => {},
    'The client threw TypeError: sim.crash: there is no host "b". The hosts are a.': (sim) => sim.crash("b"),
  };
  for (const [message, client] of Object.entries(failures))
    it(`fails with: ${message}`, async () => {
      expect((await run({ hosts: { a: "echo.cjs" }, client })).failure.message).to.equal(message);
    });

  it("cannot return a Response, which would be copied as an empty object", async () => {
    const { failure } = await run({ client: () => ({ all: [new Response("body")] }) });
    expect(failure.detail).to.include("a Response is not plain data");
  });

  it("keeps its requests in the timeline through a flood of logs", async () => {
    const { timeline, timelineDropped } = await run({
      hosts: { a: "echo.cjs" },
      client: async () => {
        await fetch("http://a/");
        process.stdout.write("line\n".repeat(50_000));
      },
    });
    expect(timelineDropped).to.be.above(30_000);
    expect(timeline.filter(({ kind }) => kind === "http")).to.have.length(1);
  });

  it("has its HTTP requests in the timeline", async () => {
    const { timeline, requests } = await run({
      hosts: { a: "echo.cjs" },
      client: async () => (await fetch("http://a/key?x", { method: "PUT", body: "value" })).text(),
    });
    const [request] = timeline.filter(({ kind }) => kind === "http");
    expect(request).to.include({ host: "client", to: "a", method: "PUT", path: "/key?x", body: "value" });
    expect(request.response).to.include({ status: 200, body: "value" });
    expect(request.end.at).to.be.above(request.response.at);
    expect(requests).to.equal(1);
  });
});
