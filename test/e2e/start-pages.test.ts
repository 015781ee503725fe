import { expect } from "chai";
import { commandsOf } from "./support/documents.ts";
import { guideShell } from "./support/guide-shell.ts";

const blockCommands = (page: string): string[] =>
  commandsOf(page)
    .filter(({ inProse }) => !inProse)
    .map(({ text }) => text);

/** Call this in a `describe`. @returns a function that runs commands in a clone, and returns their outputs. */
function inClone(): (commands: readonly string[]) => Promise<Map<string, string>> {
  const { type } = guideShell();
  before(() => type("cd distributedlog-service"));
  return async (commands) => {
    const outputs = new Map<string, string>();
    for (const command of commands) outputs.set(command, await type(command));
    return outputs;
  };
}

describe("e2e: docs/start/distributedlog.md", () => {
  const run = inClone();

  it("sets up the cluster, and reads back its record", async () => {
    const outputs = await run(blockCommands("docs/start/distributedlog.md"));
    expect(outputs.get("bin/quorumlog stream tail stream-0")).to.contain("hello");
  });
});

describe("e2e: docs/start/dledger.md", () => {
  const run = inClone();

  it("reads its message after the leader was killed", async () => {
    const outputs = await run(blockCommands("docs/start/dledger.md"));
    expect(outputs.get("sh bin/mqadmin consumeMessage -t greetings")).to.contain("BODY: hello");
  });
});

describe("e2e: the deployments of the README", () => {
  const run = inClone();
  const [local, ...dledger] = blockCommands("README.md").filter((text) => !text.startsWith("npm "));

  it("serves streams until it is stopped", async () => {
    const read = "bin/quorumlog stream tail orders";
    const outputs = await run([
      `{ ${local} > local.log 2>&1 & }`,
      "until grep -q Ctrl-C local.log; do sleep 0.2; done",
      "bin/quorumlog stream create orders && bin/quorumlog stream append orders hello",
      read,
      "kill $! && wait $!",
    ]);
    expect(outputs.get(read)).to.contain("hello");
  });

  it("lists three brokers with their leader", async () => {
    const list = (await run(dledger)).get("sh bin/mqadmin clusterList -n 127.0.0.1:9876");
    expect(list.match(/^RaftCluster /gm)).to.have.length(3);
    expect(list).to.match(/^RaftCluster +RaftNode00 +0 /m);
  });
});
