import type { Seed } from "../../operate/inspect/collect/collector.ts";
import { plainAccess } from "../../prod/clients/common/cluster-access.ts";
import { defaultConsolePort } from "../../prod/platform/process/defaults.ts";
import { thisMachineOnly } from "../../prod/platform/process/hosts.ts";
import { local } from "../../prod/servers/one-machine/ports.ts";
import { logServices, type ServiceName } from "../../prod/servers/one-machine/services.ts";
import { seedsOn } from "../status/host-seeds.ts";
import type { DevPorts } from "./ports.ts";

/**
 * Starts the web console in this process, with which it exits.
 * @param basePort without one, it tries the usual port first. Another `quorumlog dev` may have it.
 * @returns its URL.
 */
export async function startConsole(
  ports: DevPorts,
  services: readonly ServiceName[],
  basePort: number | undefined,
): Promise<string> {
  const { ConsoleServer } = await import("../../operate/console/console-server.ts");
  // Any node of a log may be killed before the console is first opened.
  const otherNodes = logServices
    .filter((one) => services.includes(one))
    .flatMap((one) => ports[one].slice(1));
  const seeds = [
    ...seedsOn([{ ...thisMachineOnly, basePort }], services),
    ...otherNodes.map(([port]): Seed => ({ address: local(port), protocol: "grpc", isOptional: false })),
  ];
  const credentials = { access: plainAccess, keys: undefined };
  const sources = {
    seeds,
    paths: [],
    credentials,
    timeoutMs: 1_000,
  };
  const server = new ConsoleServer({ sources });
  const anyPort = (): Promise<string> => server.listen("127.0.0.1", 0);
  return await (basePort === undefined
    ? server.listen("127.0.0.1", defaultConsolePort).catch(anyPort)
    : anyPort());
}
