import assert from "node:assert/strict";
import * as fs from "node:fs";
import { expect } from "chai";
import { SimulationError, simulate } from "#simulate/simulate";
import { createProject } from "../support/simulate-project.ts";

describe("simulate @slow", function () {
  this.timeout(120_000);
  const cwd = process.cwd();
  let root: string;
  before(() => {
    root = createProject();
    process.chdir(root);
  });
  after(() => {
    process.chdir(cwd);
    fs.rmSync(root, { recursive: true });
  });

  const run = (options: object) =>
    simulate({ root, hosts: { a: "counter.cjs" }, client: "client.mjs", seeds: 1, seconds: 1, ...options });
  const failureOf = async (options: object): Promise<SimulationError> => {
    const error = await run(options).then(
      () => undefined,
      (thrown) => thrown,
    );
    if (error instanceof SimulationError) return error;
    throw error ?? new Error("the simulation passed");
  };

  it("checks each seed, with the same runs for concurrent calls and any number of jobs", async () => {
    const checked: number[] = [];
    const check = (_: unknown, { seed }: { seed: number }) => void checked.push(seed);
    const [one, two] = await Promise.all([run({ seeds: 3, check }), run({ seeds: 3, jobs: 2 })]);
    expect(checked).to.deep.equal([1, 2, 3]);
    expect(two).to.deep.equal(one);
    expect(new Set(one.runs.map(({ traceHash }) => traceHash)).size).to.equal(3);
    expect(one.runs[0]?.logs.join()).to.match(/^a: .*listening/);
  });

  it("reports the lowest failing seed, even if a higher one fails first", async () => {
    const { promise, resolve } = Promise.withResolvers<void>();
    const check = async (_: unknown, { seed }: { seed: number }) => {
      if (seed === 1) await promise;
      else setImmediate(resolve);
      return false;
    };
    expect(await failureOf({ seeds: 5, jobs: 2, shrink: false, check })).to.include({
      seed: 1,
      kind: "check",
    });
  });

  it("shrinks a failure, and reports it with escaped logs", async () => {
    const check = ({ acked, count }: { acked: number; count: number }) => {
      assert.ok(acked > 0);
      expect(count, "the count").to.be.at.least(acked);
    };
    const error = await failureOf({ seconds: 6, faults: { crashNode: "1s", pause: "1s" }, check });
    expect(error.message).to.match(/^Seed 1 failed: the check rejected the client's result\.\n/);
    expect(error.message).to.match(
      /client > a: GET \/add -> 200 .*! a crashes\n.*AssertionError: the count/s,
    );
    expect(error.message).to.match(/Shrunk from \d+ faults to 1 in/);
    expect(error.message).to.include("a | <b>listening</b>\ufffd\n").and.not.include("\x1b");
    expect(fs.readFileSync(error.page ?? "", "utf8"))
      .to.include("&#60;b&#62;listening")
      .and.not.include("<b>listening");
  });

  it("does not shorten a run until it fails for lack of time", async () => {
    const check = ({ acked }: { acked: number }) => assert.ok(acked >= 10);
    const { message } = await failureOf({ seconds: 2.2, faults: { crashNode: "500ms" }, shrink: 6, check });
    expect(message).to.include("! a crashes").and.not.include("needs no");
  });

  it("sees a module that was edited or created after an earlier run", async () => {
    const result = async () => (await run({ client: "edited.mjs" })).runs[0]?.value;
    fs.writeFileSync("edited.mjs", "export default () => 1;");
    expect(await result()).to.equal(1);
    fs.writeFileSync("edited.mjs", 'export { default } from "./created.mjs";');
    expect((await failureOf({ client: "edited.mjs", shrink: false })).message).to.include("created.mjs");
    fs.writeFileSync("created.mjs", "export default () => 2;");
    expect(await result()).to.equal(2);
  });

  it("crashes a host that is idle", async () => {
    const { runs } = await run({
      client: () => 1,
      seconds: 2,
      faults: { crashNode: "500ms" },
      strict: false,
    });
    expect(runs[0]?.starts).to.be.above(1);
  });

  it("runs a function in any syntax, with its data, on the lines of its file", async () => {
    const { runs } = await run({
      data: 4,
      async client(sim: { data: number }) {
        const { format } = await import("node:util");
        const twice = (n: number): number => 2 * n;
        return [format("%d", twice(sim.data)), new Error("here").stack?.split("\n")[1]];
      },
    });
    const line = fs
      .readFileSync(import.meta.filename, "utf8")
      .split('new Error("here")')[0]
      ?.split("\n").length;
    expect(String(runs[0]?.value)).to.match(new RegExp(`^8,.*simulate\\.test\\.ts:${line}:`));
    expect((await run({ client: () => 1 })).runs[0]?.value).to.equal(1);
  });

  it("explains a closure in the client, even if the client catches the error", async () => {
    for (const client of [() => cwd, () => Promise.allSettled([(async () => cwd)()]).then(() => 1)]) {
      const { message } = await failureOf({ client, shrink: false });
      expect(message.replaceAll("\n", " ")).to.match(/cannot use variables.*`cwd`.*sim\.data/);
    }
    expect((await run({ client: () => typeof cwd })).runs[0]?.value).to.equal("undefined");
  });

  it("shows a text protocol and a wrong port, for a client that uses require", async () => {
    fs.writeFileSync(
      "echo.cjs",
      'require("node:net").createServer((s) => s.on("data", () => s.end("PONG"))).listen(7);',
    );
    const { message } = await failureOf({
      hosts: { a: "echo.cjs" },
      async client() {
        const { connect } = require("node:net");
        for (const port of [8, 8, 8, 8, 7])
          await new Promise((done) => connect(port, "a").on("error", done).on("data", done).write("PING\n"));
        return 5;
      },
      check: () => false,
      shrink: false,
    });
    expect(message).to.include("cannot connect to a:8 (ECONNREFUSED); a listens on 7  (and 2 similar");
    expect(message).to.match(/client > a: PING\n.*a > client: PONG\n.*check returned false for 5/s);
  });

  it("explains a file of the project that is not in the working directory", async () => {
    fs.writeFileSync("reads.cjs", 'require("node:fs").readFileSync("package.json");');
    const { message } = await failureOf({ hosts: { a: "reads.cjs" }, shrink: false });
    expect(message.replaceAll("\n", " ")).to.match(/a did not find package\.json, .*`cwd: "\."`/);
  });

  it("names the system call at which a process crashed", async () => {
    fs.writeFileSync("writes.cjs", 'setInterval(() => require("node:fs").writeFileSync("f", "x"), 5);');
    const options = {
      hosts: { a: "writes.cjs" },
      client: () => 1,
      seconds: 2,
      faults: { crashNode: "300ms" },
      strict: false,
    };
    const notes = (await run(options)).runs[0]?.timeline.flatMap((one) =>
      one.kind === "note" ? one.text : [],
    );
    expect(notes?.join()).to.match(/stopped just before the call (open|write)\(\/srv\/f\)/);
  });

  it("does not pass silently if nothing worked or no fault occurred", async () => {
    expect(await failureOf({ hosts: { b: "counter.cjs" } })).to.include({ kind: "idle" });
    const { message } = await failureOf({ faults: { crashNode: "1h" } });
    expect(message).to.include("faults are configured, but none occurred");
  });

  it("reports a turn that never ends, with its host, timeline and stack", async () => {
    const error = await failureOf({ data: "/tick", watchdogSeconds: 1 });
    expect(error).to.include({ kind: "hang", host: "a", seed: 1 });
    expect(error.message).to.match(
      /a did not return.*GET \/tick -> no response.*0\.2\d+ s {2}! the run fails.*at tick \(counter\.cjs:/s,
    );
  });

  it("survives a simulation that runs out of memory", async () => {
    const { message } = await failureOf({ data: "/leak", heapMiB: 64 });
    expect(message).to.match(/^Seed 1 failed: .* ran out of memory while a was running/);
  });

  it("stops at an abort, and refuses a signal that is aborted already", async () => {
    const signal = AbortSignal.timeout(200);
    await assert.rejects(run({ data: "/spin", signal }), { name: "TimeoutError" });
    await assert.rejects(run({ signal }), { name: "TimeoutError" });
  });
});
