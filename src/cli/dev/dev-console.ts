import type { Seed } from "../../operate/inspect/collect/collector.ts";
import { plainAccess } from "../../prod/clients/common/cluster-access.ts";
import { defaultConsolePort } from "../../prod/platform/process/defaults.ts";
import { local } from "../../prod/servers/one-machine/ports.ts";
import type { DevPorts, StackName } from "./ports.ts";

/**
 * Starts the web console in this process, with which it exits.
 * @param hasUsualPorts whether to try the usual port first. Another `quorumlog dev` may have it.
 * @returns its URL.
 */
export async function startConsole(
  ports: DevPorts,
  stacks: readonly StackName[],
  hasUsualPorts: boolean,
): Promise<string> {
  const { ConsoleServer } = await import("../../operate/console/console-server.ts");
  const seed = (protocol: Seed["protocol"], port: number): Seed => ({
    address: local(port),
    protocol,
    isOptional: false,
  });
  const seeds = {
    log: ports.log.map(([port]) => seed("grpc", port)),
    streams: ports.streams.metadata.map(([port]) => seed("metadata", port)),
    brokers: [seed("name-server", ports.brokers.nameServer)],
  };
  const credentials = { access: plainAccess, keys: undefined };
  const sources = {
    seeds: stacks.flatMap((stack) => seeds[stack]),
    paths: [],
    credentials,
    timeoutMs: 1_000,
  };
  const server = new ConsoleServer({ sources });
  const anyPort = (): Promise<string> => server.listen("127.0.0.1", 0);
  return await (hasUsualPorts ? server.listen("127.0.0.1", defaultConsolePort).catch(anyPort) : anyPort());
}
