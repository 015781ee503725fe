import { expect } from "chai";
import { shortLivedJvm } from "#harness/java";
import { Processes } from "#harness/servers/processes";
import { Hardware } from "#soak/overload/hardware";
import { startStack } from "#soak/overload/stacks";
import { openWriter } from "#soak/overload/writers";
import { requireJava } from "../support/java.ts";

describe("interop: RocketMQ's Java producer at three times the capacity of its brokers @slow", () => {
  const classPath = requireJava("test/interop/rocketmq");
  let processes: Processes;
  after(() => processes?.dispose());

  it("gets SYSTEM_BUSY for the excess, and loses nothing", async () => {
    processes = Processes.temporary("java-burst");
    const hardware = new Hardware(processes, "link");
    const { target } = await startStack(processes, hardware, "topic");
    const reader = await openWriter(target, "burst", {});
    processes.onStop(() => reader.close());
    hardware.limit(true);
    const java = ["java", ...shortLivedJvm, `-Duser.home=${processes.directory}`, "-cp", classPath()];
    const producer = processes.spawn("producer", [
      ...java,
      "BurstProducer",
      target.address,
      "burst",
      "900",
      "9000",
    ]);
    await producer.waitForExit();
    hardware.limit(false);
    const output = producer.logFrom(0);
    expect(output).to.contain("DONE");

    const stored = new Set();
    for await (const id of reader.read()) stored.add(id);
    const [acknowledged, busy, failed] = ["SEND_OK", "BUSY", "FAILED"].map((result) =>
      [...output.matchAll(new RegExp(`^${result} (\\d+)$`, "gm"))].map(([, number]) => Number(number)),
    );
    process.stdout.write(
      `      ${acknowledged.length} acknowledged, ${busy.length} busy, ${failed.length} other failures\n`,
    );
    expect(acknowledged.length).to.be.above(1);
    expect(busy).not.to.have.length(0);
    expect(
      acknowledged.filter((id) => !stored.has(id)),
      "lost",
    ).to.deep.equal([]);
    expect(
      busy.filter((id) => stored.has(id)),
      "refused but stored",
    ).to.deep.equal([]);
  });
});
