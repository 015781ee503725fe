import { UsageError } from "#prod/platform/process/usage-error";
import { command, inSession, printReport } from "./compare/command.ts";
import { ensemblesOf, zookeeperUsage } from "./metadata/ensembles.ts";
import { operationNames } from "./metadata/operations.ts";

const usage = `Measures local metadata servers, alternating with Apache ZooKeeper if Java is installed. Both sync each write before
they respond. A multi checks one znode and sets two.

  --servers N,N      1, 3 or both (1,3)
  --operations OP,OP any of ${operationNames.join(", ")}
  --in-flight N,N    requests in flight, on one connection to the leader (1,100)
  --bytes N          znode data size (256)
${zookeeperUsage}`;

/** Beyond this, requests only queue up in front of the servers. */
const inFlightMax = 1_000;
/** Three values of this size must fit in the frame of a multi request. */
const bytesMax = 262_144;

/** `npm run bench -- metadata`. @returns the exit code. */
export function benchmark(args: readonly string[]): Promise<number> {
  return command({ name: "metadata", usage, args }, async (options) => {
    const sizes = options.integers("servers", [1, 3], 3);
    if (sizes.includes(2)) throw new UsageError("--servers has 2; expected 1 or 3");
    const operations = options.names("operations", operationNames);
    const counts = options.integers("in-flight", [1, 100], inFlightMax);
    const bytes = options.integer("bytes", 256, bytesMax);
    const report = await inSession(options, async (session) => {
      // Each operation gets new servers. Otherwise the faster system would continue with a larger tree.
      for (const servers of sizes)
        for (const name of operations) {
          const operation = `${name} on ${servers}`;
          const loads = counts.map((inFlight) => ({ operation, bytes, inFlight }));
          await session.compare(ensemblesOf(options, servers, name), loads);
        }
    });
    return printReport(options, report);
  });
}
