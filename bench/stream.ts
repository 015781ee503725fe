import { command, inSession, printReport } from "./compare/command.ts";
import { nats, natsUsage } from "./peers/nats.ts";
import { apacheStreams, quorumlogStreams, quorumlogTail, tailLoad } from "./stream/systems.ts";

const systemNames = ["quorumlog", "distributedlog", "jetstream"] as const;
const usage = `Writes 1 KiB records to streams on three local bookies, alternating with Apache DistributedLog and NATS JetStream if
they are installed. Then it measures the time from a write to its reader on an otherwise idle stream.

  --streams N,N      streams written concurrently (1,100)
  --in-flight N      records in flight over all streams (500)
  --only NAME,NAME   any of ${systemNames.join(", ")}
${natsUsage}`;

/** `npm run bench -- stream`. @returns the exit code. */
export function benchmark(args: readonly string[]): Promise<number> {
  return command({ name: "stream", usage, args }, async (options) => {
    const counts = options.integers("streams", [1, 100]);
    const inFlight = options.integer("in-flight", 500);
    const names = options.flag("alone") ? (["quorumlog"] as const) : options.names("only", systemNames);
    const report = await inSession(options, async (session) => {
      for (const streams of counts) {
        const systems = {
          quorumlog: quorumlogStreams(streams),
          distributedlog: apacheStreams(streams),
          jetstream: nats({ program: options.text("nats-server"), always: false, streams }),
        };
        await session.compare(
          names.map((name) => systems[name]),
          [{ operation: `write to ${streams}`, bytes: 1_024, inFlight }],
        );
      }
      if (names.includes("quorumlog")) await session.compare([quorumlogTail], [tailLoad]);
    });
    return printReport(options, report);
  });
}
