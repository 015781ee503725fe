import { otherBuild } from "#harness/other-build";
import { UsageError } from "#prod/platform/process/usage-error";
import { coldSystemOf, systemNames, systemOf } from "./append/systems.ts";
import { command, inSession, type Options, printReport } from "./compare/command.ts";
import type { System } from "./compare/system.ts";
import { natsUsage } from "./peers/nats.ts";
import { quorumlogOf, quorumlogWithRetention, quorumlogWithTls } from "./peers/quorumlog.ts";

const usage = `Measures appends to three local nodes, alternating with NATS JetStream (synced and as shipped), plain Node.js sockets
and files (the floor for one append of 1 KiB), etcd and DLedger if they are installed.

  --bytes N,N        entry sizes (128,1024,16384)
  --in-flight N,N    appends in flight (1,16,256,1024)
  --only NAME,NAME   any of ${systemNames.join(", ")}
  --cold             start new servers and a new client for every turn, and skip the warm-up
  --tls              also measure quorumlog with TLS for nodes and clients
  --build COMMIT|DIR also measure another build: a commit, or a folder with a build
  --retention BYTES  also measure quorumlog with this retentionBytes
${natsUsage}
  --dledger DIR      DLedger's programs (bench/peers/dledger)`;

/** `npm run bench -- append`. @returns the exit code. */
export function benchmark(args: readonly string[]): Promise<number> {
  return command({ name: "append", usage, args }, async (options) => {
    const sizes = options.integers("bytes", [128, 1_024, 16_384]);
    const counts = options.integers("in-flight", [1, 16, 256, 1_024]);
    const names = options.flag("alone") ? (["quorumlog"] as const) : options.names("only", systemNames);
    const paths = { natsServer: options.text("nats-server"), dledgerSources: options.text("dledger") };
    const systems = names.map((name) => (options.flag("cold") ? coldSystemOf : systemOf)({ name, ...paths }));
    const report = await inSession(options, async (session) => {
      systems.splice(names.indexOf("quorumlog") + 1, 0, ...(await variantsOf(options, session.directory)));
      for (const bytes of sizes) {
        const loads = counts.map((inFlight) => ({ bytes, inFlight }));
        session.checkSynced(await session.compare(systems, loads));
      }
    });
    return printReport(options, report);
  });
}

/** The additional quorumlog variants that the options request. */
async function variantsOf(options: Options, directory: string): Promise<System[]> {
  const [tls, build, retention] = [options.flag("tls"), options.text("build"), options.text("retention")];
  if (options.flag("cold") && (tls || build !== undefined || retention !== undefined))
    throw new UsageError("--cold cannot be combined with --tls, --build or --retention");
  return [
    ...(tls ? [quorumlogWithTls] : []),
    ...(build === undefined ? [] : [quorumlogOf(await otherBuild(build, directory), build)]),
    ...(retention === undefined ? [] : [quorumlogWithRetention(retention)]),
  ];
}
