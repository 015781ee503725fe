import { execFileSync } from "node:child_process";
import { expect } from "chai";
import * as library from "#prod/index";
import { projectRoot } from "../support/sources.ts";

const clients = ["log", "events", "queue", "locks", "ledgers", "streams"];

describe("the entry points of single clients", () => {
  it("export all of the library's values between them, and nothing else", async () => {
    const modules = await Promise.all(clients.map((name) => import(`#prod/entry-points/${name}`)));
    const { version: _, ...values } = library;
    expect(Object.assign({}, ...modules)).to.deep.equal(values);
  });

  it("load no other client @slow", () => {
    const script = (name: string) => `const folders = new Set();
      process.getBuiltinModule("module").registerHooks({
        load: (url, context, next) => (folders.add(/prod\\/clients\\/(\\w+)/.exec(url)?.[1]), next(url, context)),
      });
      await import("quorumlog/${name}");
      console.log([...folders].filter((folder) => folder && folder !== "common").sort().join());`;
    const loaded = clients.map((name) =>
      execFileSync(process.execPath, ["--input-type=module", "-e", script(name)], { cwd: projectRoot })
        .toString()
        .trim(),
    );
    expect(loaded).to.deep.equal([
      "log",
      "events,log",
      "queues",
      "locks,metadata",
      "ledgers,metadata",
      "ledgers,metadata,streams",
    ]);
  });
});
