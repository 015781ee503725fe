import fs from "node:fs";
import { expect } from "chai";
import { Processes } from "#harness/servers/processes";
import { startAll } from "#harness/servers/server";
import { promised } from "#prod/platform/process/promised";
import { withMetadata } from "#prod/servers/bookie/cluster-tools";
import { testCluster } from "./support/cluster.ts";
import { commandsOf } from "./support/documents.ts";
import { quorumlog } from "./support/run.ts";
import { singleServers } from "./support/servers.ts";

describe("e2e: the restore of a whole cluster, as in docs/operate/backup.md", () => {
  let processes: Processes;
  let log: Awaited<ReturnType<typeof testCluster>>;
  after(() => Promise.all([processes.dispose(), log.dispose()]));

  it("brings back every service and the application's znodes", async () => {
    processes = Processes.temporary("whole-cluster");
    log = await testCluster(1);
    const { metadata, bookie, proxy, nameServer, broker, format, zkServers, namespace } =
      await singleServers(processes);
    const [node] = log.nodes;
    const all = [metadata, nameServer, broker, node, bookie, proxy];
    const cwd = processes.directory;
    const attempt = (...args: string[]) => quorumlog(args, { cwd, input: "y\n", timeoutMs: 150_000 });
    const run = async (...args: string[]) => {
      const { code, stdout, stderr } = await attempt(
        ...args,
        ...(args.includes("--timeout") ? [] : ["--timeout", "60s"]),
      );
      expect(code, `${args.join(" ")}: ${stderr}`).to.equal(0);
      return String(stdout);
    };
    const session = (work) => withMetadata({ zkServers, zkTimeoutMs: 10_000 }, work);
    const streams = ["--namespace", namespace];
    const topics = ["--name-server", nameServer.address];

    await startAll(all.slice(0, 4));
    await format();
    await startAll(all.slice(4));
    await session((client) =>
      promised((done) => client.create("/app", Buffer.from("mine"), "persistent", done)),
    );
    await run("stream", "create", "orders/eu", ...streams);
    await run("stream", "append", "orders/eu", "a record", ...streams);
    await run("topic", "create", "events", ...topics);
    await run("log", "append", "an entry", "--peers", log.peers);
    for (const [name, { data }] of Object.entries({ metadata, broker, log: node }))
      await run("backup", "--data", data, "--to", `backups/${name}`, "--require-current");
    await run("stream", "append", "orders/eu", "a later record", ...streams);
    await run("backup", ...streams, "--to", "backups/streams", "--metrics-file", "streams.prom");
    expect(fs.readFileSync(`${cwd}/streams.prom`, "utf8")).to.match(
      /^quorumlog_backup_timestamp_seconds\{.*\} [1-9]/m,
    );

    const actual = {
      "data/zk1": metadata.data,
      "data/broker0": broker.data,
      "data/log0": node.data,
      "127.0.0.1:2181": zkServers,
    };
    const procedure = commandsOf("docs/operate/backup.md")
      .filter(({ inProse }) => !inProse)
      .slice(-5)
      .map(({ text }) =>
        text
          .split(" ")
          .slice(1)
          .map((word) => actual[word] ?? word),
      );
    const [reset, restore] = procedure.slice(3);
    expect((await attempt(...reset)).stderr).to.contain("have no record of a restore");

    for (const server of all) await server.kill();
    for (const { data } of [metadata, broker, node, bookie])
      for (const name of fs.readdirSync(data))
        if (name !== "myid") fs.rmSync(`${data}/${name}`, { recursive: true });
    for (const command of procedure.slice(0, 3)) await run(...command);
    await startAll(all.slice(0, 4));
    expect((await attempt(...restore)).stderr).to.contain("--reset");
    await run(...reset);
    await bookie.start();
    await run(...restore);
    await proxy.start();

    await run("stream", "append", "orders/eu", "a new record", ...streams);
    expect(await run("stream", "tail", "orders/eu", ...streams)).to.match(
      /a record[\s\S]*a later record[\s\S]*a new record/,
    );
    expect(await run("topic", "list", ...topics)).to.contain("events");
    expect(await run("log", "tail", "--peers", log.peers)).to.contain("an entry");
    const { data } = await session((client) => promised((done) => client.get("/app", done)));
    expect(Buffer.from(data).toString()).to.equal("mine");
  });
});
