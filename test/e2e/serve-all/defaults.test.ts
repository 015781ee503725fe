import { expect } from "chai";
import { skipLoudly } from "../../support/skip.ts";
import { projectRoot } from "../../support/sources.ts";
import { Containers } from "../deploy/containers.ts";
import { GuideShell } from "../support/guide-shell.ts";

describe("e2e: clients without an address, and servers other than `serve all`", () => {
  let machine: Containers;
  const type = (command: string): Promise<string> => machine.type(command);
  const run = (code: string): Promise<string> =>
    type(
      `(cd ${projectRoot} && ${process.execPath} --input-type=module) << 'END'\nimport { EventClient, LedgerClient } from "quorumlog";\n${code}\nEND`,
    );
  const append = `await using store = new EventClient({ timeoutMs: 50_000 });
    console.log((await store.append("s", [1], { expectedVersion: "any" })).version);`;

  beforeEach(async function () {
    const lacks = GuideShell.lacks();
    if (lacks !== undefined) skipLoudly(this, lacks);
    machine = await Containers.open();
  });
  afterEach(() => machine?.close());

  const serveLog = (variables: string): Promise<string> =>
    type(`{ ${variables} quorumlog serve log --self-id n0 --peers n0-127.0.0.1:40911 2> n0.log & }`);

  it("find the events in a log that runs the program, which a variable can select", async () => {
    await serveLog("QUORUMLOG_PROGRAM=events");
    expect(await run(append)).to.equal("1\n");
    const tail = `await using store = new EventClient();
      for await (const { stream } of store.tail({ follow: false })) console.log(stream);`;
    expect(await run(tail)).to.equal("s\n");
  });

  it("find them in the log of `dev --program events`, which starts no second store", async () => {
    await type("{ quorumlog dev --program events --json > dev.log 2>&1 & }");
    await machine.until("grep -q QUORUMLOG_HOSTS dev.log");
    expect(await type("cat dev.log"))
      .to.contain(":40931")
      .and.not.contain(":40921");
    expect(await run(append)).to.equal("1\n");
  });

  it("write no event to a plain log, report why, and wait for the service", async () => {
    await serveLog("");
    await machine.until("curl -sf http://127.0.0.1:41911/readyz");
    const failure = await run(`await using store = new EventClient({ timeoutMs: 3_000 });
      console.log(await store.version("s").catch((error) => error.message));`);
    expect(failure).to.match(/waiting for an event store.*runs no program.*quorumlog dev events/);
    await type("{ sleep 2 && quorumlog serve all --data d --services events --http-port 0 2> all.log & }");
    expect(await run(append)).to.equal("1\n");
    expect(await type("quorumlog log tail")).to.equal("");
  });

  it("find the ledgers under BookKeeper's root, even beside those of the commands", async () => {
    await type("{ quorumlog serve all --data d --services streams 2> all.log & }");
    await machine.until("curl -sf http://127.0.0.1:41911/readyz");
    const keys = "zkServers=127.0.0.1:2181 bookiePort=3190 advertisedAddress=127.0.0.1";
    await type(`printf '%s\\n' ${keys} journalDirectory=j ledgerDirectories=l > bookie.conf`);
    await type(
      "quorumlog ledger format --root /ledgers && { quorumlog serve bookie -c bookie.conf 2> b.log & }",
    );
    await machine.until("quorumlog status --metadata 127.0.0.1:2181 --root /ledgers | grep -q 3190");
    const text = await run(`await using writer = new LedgerClient({ ledgersRoot: "/ledgers" });
      const ledger = await writer.create({ ensembleSize: 1, ackQuorumSize: 1 });
      await ledger.append("kept");
      await using reader = new LedgerClient();
      for await (const { data } of (await reader.open(ledger.ledgerId)).read()) process.stdout.write(data);`);
    expect(text).to.equal("kept");
  });
});
