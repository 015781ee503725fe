import { expect } from "chai";
import { loadedFirst } from "./support/source-rules.ts";
import { sourcesUnder } from "./support/sources.ts";

/** A command does not run until all its imports are loaded, so every extra import slows each start. */
const commands: { readonly [entry: string]: readonly string[] } = {
  "src/cli/quorumlog.ts": [],
  "src/cli/dlog.ts": [],
  "src/cli/mq.ts": [],
  "src/cli/log/log.ts": ["cli-table3", "commander"],
  "src/cli/mq/admin.ts": [],
  "src/cli/mq/name-server.ts": ["pino", "properties-file/parser"],
  "src/cli/dlog/bookie.ts": ["node-zookeeper-client", "pino", "prom-client", "properties-file/parser"],
  "src/cli/dlog/tool.ts": ["cli-table3", "node-zookeeper-client"],
  "src/cli/dlog/zkshell.ts": ["node-zookeeper-client"],
};

describe("the start of a command", () => {
  const sources = new Map(sourcesUnder("src", (name) => name.endsWith(".ts")).map((one) => [one.path, one]));

  for (const [entry, packages] of Object.entries(commands))
    it(`${entry} loads ${packages.join(", ") || "no package"} before it runs`, () => {
      const seen = new Set([entry]);
      for (const name of seen) {
        const source = sources.get(name);
        if (source !== undefined) for (const loaded of loadedFirst(source)) seen.add(loaded);
      }
      expect(seen.size, "the imports are followed").to.be.greaterThan(1);
      const foreign = [...seen]
        .filter((name) => /^package:(?!node:)/.test(name))
        .map((name) => name.slice("package:".length).replace(/^(node-zookeeper-client)\/.*/, "$1"));
      expect([...new Set(foreign)].sort()).to.deep.equal([...packages]);
    });
});
