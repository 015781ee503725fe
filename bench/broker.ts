import { apacheBrokers, plainLog, quorumlogBrokers } from "./broker/systems.ts";
import { command, inSession, printReport } from "./compare/command.ts";

const usage = `Sends single messages to three local brokers, and compares that with appends to the plain log and with Apache
RocketMQ in DLedger mode. quorumlog acknowledges after a majority has synced; Apache RocketMQ before syncing.

  --in-flight N,N    messages in flight (256)
  --bytes N          size of a message's body (1024)`;

/** `npm run bench -- broker`. @returns the exit code. */
export function benchmark(args: readonly string[]): Promise<number> {
  return command({ name: "broker", usage, args }, async (options) => {
    const bytes = options.integer("bytes", 1_024);
    const loads = options.integers("in-flight", [256]).map((inFlight) => ({ bytes, inFlight }));
    const ours = [quorumlogBrokers, plainLog];
    const systems = options.flag("alone") ? ours : [...ours, apacheBrokers];
    return printReport(options, await inSession(options, (session) => session.compare(systems, loads)));
  });
}
