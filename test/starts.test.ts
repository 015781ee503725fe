import { expect } from "chai";
import { serveProgram } from "#cli/start/serve";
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
  "src/cli/dlog/bookie.ts": [
    "@prometheus-io/client",
    "node-zookeeper-client",
    "pino",
    "properties-file/parser",
  ],
  "src/cli/dlog/tool.ts": ["cli-table3", "node-zookeeper-client"],
  "src/cli/dlog/zkshell.ts": ["node-zookeeper-client"],
};

/** The modules that `quorumlog serve ROLE` imports on demand, and the code that only some servers may load. */
const servers: { readonly [role: string]: { entries: readonly string[]; parts: readonly Part[] } } = {
  log: {
    entries: ["src/cli/start/start.ts", "src/prod/servers/log/config.ts", "src/prod/servers/log/run-node.ts"],
    parts: ["log node", "Raft node", "store", "gRPC", "protobuf"],
  },
  metadata: {
    entries: ["src/cli/dlog/zookeeper.ts"],
    parts: ["metadata server", "Raft node", "store", "gRPC", "protobuf"],
  },
  bookie: { entries: ["src/cli/dlog/bookie.ts"], parts: ["bookie", "store", "ZooKeeper client"] },
  "write-proxy": {
    entries: ["src/cli/dlog/writeproxy.ts"],
    parts: ["write proxy", "gRPC", "ZooKeeper client"],
  },
  broker: { entries: ["src/cli/mq/broker.ts"], parts: ["broker", "Raft node", "store", "gRPC", "protobuf"] },
  "name-server": { entries: ["src/cli/mq/name-server.ts"], parts: ["name server"] },
  "broker-proxy": { entries: ["src/cli/mq/proxy.ts"], parts: ["broker proxy", "gRPC", "protobuf"] },
};

const parts = {
  "log node": /^src\/prod\/servers\/log\/server\.ts/,
  "metadata server": /^src\/core\/metadata\/tree\//,
  bookie: /^src\/core\/ledger\/bookie\//,
  "write proxy": /^src\/core\/stream\/(?!namespace-uri\.ts)/,
  broker: /^src\/core\/broker\/(index|retention)\//,
  "name server": /^src\/core\/name-server\//,
  "broker proxy": /^src\/prod\/servers\/broker\/proxy\/grpc-/,
  "Raft node": /^src\/core\/raft\/(?!config\.ts)/,
  store: /^src\/core\/storage\/recovery\//,
  gRPC: /^package:@grpc\//,
  protobuf: /^package:protobufjs/,
  "ZooKeeper client": /^package:node-zookeeper-client/,
  simulator: /^(src\/(sim|simulate|explain|cli\/sim)|scenarios|tools)\//,
  console: /^src\/operate\//,
  "all of the Prometheus client": /^package:@prometheus-io\/client$/,
  // See src/prod/platform/process/http-server.ts.
  "an import of node:http": /^package:node:http$/,
};
type Part = keyof typeof parts;

describe("the start of a command", () => {
  const sources = new Map(
    ["src", "tools"]
      .flatMap((root) => sourcesUnder(root, (name) => name.endsWith(".ts")))
      .map((one) => [one.path, one]),
  );
  const imports = new Map<string, readonly string[]>();

  /** The entries, and all that they import statically. */
  function loadedBy(entries: readonly string[]): string[] {
    const seen = new Set(entries);
    for (const name of seen) {
      const source = sources.get(name);
      if (source !== undefined && !imports.has(name)) imports.set(name, loadedFirst(source));
      for (const loaded of imports.get(name) ?? []) seen.add(loaded);
    }
    expect(seen.size, "the imports are followed").to.be.greaterThan(entries.length);
    return [...seen];
  }

  for (const [entry, packages] of Object.entries(commands))
    it(`${entry} loads ${packages.join(", ") || "no package"} before it runs`, () => {
      const foreign = loadedBy([entry])
        .filter((name) => /^package:(?!node:)/.test(name))
        .map((name) =>
          name.slice("package:".length).replace(/^(node-zookeeper-client|@prometheus-io\/client)\/.*/, "$1"),
        );
      expect([...new Set(foreign)].sort()).to.deep.equal([...packages]);
    });

  it("quorumlog/simulate loads no model and no service of ours, in the test's process or in a run's", () => {
    // All of its modules count, since it loads many by a computed name.
    const modules = [...sources.keys()].filter((name) => name.startsWith("src/simulate/"));
    const loaded = loadedBy(modules.filter((name) => !name.startsWith("src/simulate/guest/races/")));
    expect(loaded).to.include("src/sim/engine/simulation.ts");
    const ours = /^src\/(sim\/models\/|core\/(?!base\/|io\/|wire\/))/;
    expect(loaded.filter((name) => ours.test(name))).to.deep.equal([]);
    // Only a search for races loads its folder, which applies the rules of BullMQ's jobs.
    const ofSearch = loadedBy(modules).filter((name) => ours.test(name));
    expect(ofSearch.filter((name) => !/^src\/core\/(jobs|commitlog)\//.test(name))).to.deep.equal([]);
  });

  it("lists the code of every role", () => {
    expect(["all", ...Object.keys(servers)]).to.have.members(
      serveProgram().commands.map((role) => role.name()),
    );
  });

  for (const [role, { entries, parts: expected }] of Object.entries(servers))
    it(`quorumlog serve ${role} loads neither another service nor the simulator`, () => {
      const loaded = loadedBy(["src/cli/quorumlog.ts", "src/cli/start/serve.ts", ...entries]);
      const found = Object.entries(parts).flatMap(([part, pattern]) => {
        const name = loaded.find((one) => pattern.test(one));
        return name === undefined ? [] : [[part, name]];
      });
      expect(Object.fromEntries(found), found.join("; ")).to.have.all.keys(...expected);
    });
});
