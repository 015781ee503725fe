import { setTimeout as pause } from "node:timers/promises";
import { expect } from "chai";
import { LogError } from "#core/base/errors";
import { MetadataFault } from "#core/io/metadata";
import { listenError } from "#prod/platform/wire/listen-error";
import { StartupWait } from "#prod/runtime/lifecycle/startup-wait";
import { logDependency } from "#prod/runtime/logging/dependency-log";

const silent = { info: () => undefined, warn: () => undefined };

describe("waiting for a dependency during startup", () => {
  it("retries an outage, and reports its latest reason", async () => {
    const wait = new StartupWait(silent);
    const faults = [new MetadataFault("connection-lost", "/"), new LogError("unavailable", "b is down")];
    const reasons: unknown[] = [];
    const result = await wait.until("waiting for a", async () => {
      reasons.push(wait.reason);
      if (faults.length > 0) throw faults.shift();
      return 7;
    });
    expect(reasons).to.deep.equal(["waiting for a", "waiting for a", "waiting: b is down"]);
    expect([result, wait.reason]).to.deep.equal([7, undefined]);
  });

  it("does not retry errors that waiting cannot resolve", async () => {
    const denied = new MetadataFault("not-authorised", "/");
    for (const error of [
      denied,
      new LogError("unavailable", "cannot announce", { cause: denied }),
      new LogError("bad-configuration", "wrong"),
      listenError("127.0.0.1:1", Object.assign(new Error("in use"), { code: "EADDRINUSE" })),
    ]) {
      const failed = new StartupWait(silent).until("waiting", () => Promise.reject(error));
      expect(await failed.catch((thrown) => thrown)).to.equal(error);
    }
  });

  it("can be cancelled while an attempt hangs", async () => {
    const wait = new StartupWait(silent);
    const waiting = wait.until("waiting", () => new Promise(() => undefined));
    wait.cancel();
    expect(await waiting.catch((error) => error)).to.include({ code: "stopping" });
  });
});

describe("the log of an unavailable dependency", () => {
  /** Reports one problem per poll, and returns the lines that were logged. */
  async function logged(problems: (string | undefined)[], noticeMs: number): Promise<string[]> {
    const lines: string[] = [];
    const write = (...args: unknown[]): void => void lines.push(String(args.at(-1)).replace(/\d+ s/, "N s"));
    const times = { pollMs: 1, noticeMs, repeatMs: 600_000 };
    const stop = logDependency(() => problems.shift(), { info: write, warn: write }, times);
    while (problems.length > 0) await pause(1);
    stop();
    return lines;
  }

  it("has one line per reason and outage, and one for the recovery", async () => {
    const lines = await logged(["a", "a", "b", "a", undefined, undefined, "a", undefined], 0);
    expect(lines).to.deep.equal(["a", "b", "resolved after N s: b", "a", "resolved after N s: a"]);
  });

  it("ignores a short outage", async () => {
    expect(await logged(["a", "a", undefined], 600_000)).to.deep.equal([]);
  });
});
