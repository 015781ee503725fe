import { ownVersion } from "#harness/project";
import { UsageError } from "#prod/platform/process/usage-error";
import type { Options } from "../compare/command.ts";
import { drive } from "../compare/drive.ts";
import type { System } from "../compare/system.ts";
import { type BenchOperation, LoadClient } from "./operations.ts";
import { apacheRelease, apacheVersion, type MetadataSystem, quorumlog, startSystem } from "./systems.ts";

export const zookeeperUsage: string = `  --zookeeper X.Y.Z  the release of Apache ZooKeeper (${apacheVersion})`;

/** Our metadata servers and Apache ZooKeeper, each with a client that repeats one operation. */
export function ensemblesOf(options: Options, servers: number, operation: BenchOperation): System[] {
  const release = options.text("zookeeper") ?? apacheVersion;
  if (!/^\d+\.\d+\.\d+$/.test(release))
    throw new UsageError(`--zookeeper is ${release}; expected a release such as ${apacheVersion}`);
  // The heap size is the one that ZooKeeper's start script sets.
  const apache = ensemble(apacheRelease(release, ["-Xmx1000m"]), servers, operation);
  const ours = ensemble(quorumlog, servers, operation);
  return options.flag("alone") ? [ours] : [ours, { ...apache, name: "ZooKeeper", warmUp: "jvm" }];
}

function ensemble(system: MetadataSystem, servers: number, operation: BenchOperation): System {
  const start: System["start"] = async (directory) => {
    const { port, pids, version, stop } = await startSystem(system, directory, servers);
    let client: LoadClient | undefined;
    return {
      // Our server reports the release of ZooKeeper that it is compatible with.
      version: system === quorumlog ? ownVersion : version,
      drive: async (load, seconds) => {
        const open = client ?? (await LoadClient.open(port, new Uint8Array(load.bytes)));
        // If the turn fails, for example after an election on a busy machine, the next load connects again.
        client = undefined;
        const turn = await drive({ pids, send: (payload) => open.run(operation, payload) }, load, seconds);
        client = open;
        return turn;
      },
      stop,
    };
  };
  return { name: system.name, note: "after a majority has synced it", missing: system.missing, start };
}
