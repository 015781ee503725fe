import { expect } from "chai";
import { shortLivedJvm } from "#harness/java";
import { retry } from "#harness/processes";
import { type BrokerGroup, startBrokerGroup } from "#harness/servers/broker-group";
import type { Process } from "#harness/servers/process";
import { Processes } from "#harness/servers/processes";
import { requireJava } from "../support/java.ts";

const waitMsMax = 180_000;

describe("interop: RocketMQ's Java producer and consumer with default settings @slow", function () {
  this.timeout(600_000);
  const classPath = requireJava("test/interop/rocketmq");
  let processes: Processes;
  let group: BrokerGroup;
  let clients: Process;

  const events = (kind: string) =>
    [...clients.logFrom(0).matchAll(new RegExp(`^(\\d+) ${kind} (\\d+).*\n`, "gm"))].map(
      ([line, at, number]) => ({ line, at: Number(at), number }),
    );
  const eventually = (check: () => unknown) => retry("the clients", async () => check(), waitMsMax);

  /** Waits for further acknowledgements, and until the consumer has received everything up to them. */
  async function caughtUp(): Promise<void> {
    const count = events("SEND_OK").length;
    await eventually(() => expect(events("SEND_OK").length).to.be.above(count + 20));
    const sent = events("SEND_OK");
    await eventually(() => {
      const received = new Set(events("RECEIVED").map(({ number }) => number));
      expect(
        sent.filter(({ number }) => !received.has(number)),
        "lost messages",
      ).to.have.length(0);
    });
  }

  /** Prints how long the clients waited. @returns the sends that failed. */
  async function observe(fault: () => Promise<void>): Promise<string[]> {
    const [sent, received, failed] = ["SEND_OK", "RECEIVED", "FAILED"].map((kind) => events(kind).length);
    await fault();
    await caughtUp();
    const gapMs = (kind: string, from: number): number =>
      events(kind)
        .slice(from - 1)
        .reduce((longest, { at }, n, all) => Math.max(longest, at - (all[n - 1]?.at ?? at)), 0);
    const failures = events("FAILED").slice(failed);
    process.stdout.write(
      `      ${events("SEND_OK").length - sent} sends succeeded and ${failures.length} failed; the longest gap was ` +
        `${gapMs("SEND_OK", sent)} ms for the producer and ${gapMs("RECEIVED", received)} ms for the consumer\n`,
    );
    return failures.map(({ line }) => line);
  }

  before(async () => {
    processes = Processes.temporary("java-restart");
    group = await startBrokerGroup(processes, ["drainSeconds=35"]);
    processes.environment.NAMESRV_ADDR = group.nameServer;
    await group.createTopic("steady");
    const java = ["java", ...shortLivedJvm, `-Duser.home=${processes.directory}`, "-cp", classPath()];
    clients = processes.spawn("clients", [...java, "SteadyClients", group.nameServer, "steady"]);
    await caughtUp();
  });
  after(() => processes?.dispose());

  it("fail no send and lose nothing in a rolling restart with drainSeconds=35", async () => {
    const failures = await observe(async () => {
      for (const waiting = new Set(group.brokers); waiting.size > 0;) {
        // The worst order: the leader, unless it has been restarted already.
        const leader = await retry("a leader", group.leader);
        const [broker] = waiting.has(leader) ? [leader] : waiting;
        waiting.delete(broker);
        await processes.run("quorumlog", "status", "--safe-to-stop", broker.id, "--watch");
        expect(await broker.stop()).to.equal(0);
        await group.restart(broker);
      }
    });
    expect(failures).to.deep.equal([]);
  });

  it("lose nothing while a killed leader stays down, and continue after their route refresh", async () => {
    await observe(async () => (await group.leader()).kill());
  });
});
