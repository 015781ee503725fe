/** The one address of a cluster that `quorumlog serve all` runs: its hosts, from which every port follows. */
import { LogError } from "../../../core/base/errors.ts";
import { isHost, joinAddress } from "./address.ts";
import { defaultConsolePort, defaultNamespacePath } from "./defaults.ts";

export interface Host {
  readonly name: string;
  /** The first of `portCount` consecutive ports, which replace the usual ones. */
  readonly basePort: number | undefined;
}

export type PortName =
  | "log"
  | "events"
  | "jobs"
  | "http"
  | "console"
  | "metadata"
  | "metadata-peers"
  | "bookie"
  | "write-proxy"
  | "name-server"
  | "broker"
  | "broker-peers"
  | "broker-proxy";

/**
 * The usual port, the offset from a base port, and the distance between the usual ports of several servers on one
 * machine. Data directories refer to these ports, so they never change.
 */
const ports: { readonly [name in PortName]: readonly [usual: number, offset: number, distance: number] } = {
  log: [40_911, 0, 1],
  http: [41_911, 3, 1],
  /** Only `serve all` has it there, which needs a single HTTP port. */
  console: [defaultConsolePort, 4, 1],
  metadata: [2_181, 6, 1],
  bookie: [3_181, 7, 1],
  "write-proxy": [4_181, 10, 1],
  /** `dev` has a standalone metadata server, and the HTTP port of its write proxy at this offset. */
  "metadata-peers": [2_888, 11, 1],
  "name-server": [9_876, 12, 1],
  broker: [30_911, 13, 10],
  "broker-peers": [30_912, 16, 10],
  "broker-proxy": [8_081, 19, 1],
  events: [40_921, 20, 1],
  jobs: [40_931, 23, 1],
};

export const portCount = 26;
export const basePortMin = 1_024;
export const basePortMax: number = 65_536 - portCount;
export const thisMachineOnly: Host = { name: "127.0.0.1", basePort: undefined };
export const hostsVariable = "QUORUMLOG_HOSTS";
export const hostsAllowed: string = `distinct host names or addresses, separated by commas, each with :BASE_PORT (${basePortMin} to ${basePortMax}) if it does not use the usual ports`;

/** @param n which of the machine's servers of that kind. */
export function portOf({ basePort }: Pick<Host, "basePort">, name: PortName, n = 0): number {
  const [usual, offset, distance] = ports[name];
  return basePort === undefined ? usual + n * distance : basePort + offset + n;
}

export function addressesOf(hosts: readonly Host[], name: PortName): string[] {
  return hosts.map((host) => joinAddress(host.name, portOf(host, name)));
}

export function hostsText(hosts: readonly Host[]): string {
  return hosts.map(({ name, basePort }) => (basePort ? joinAddress(name, basePort) : name)).join(",");
}

/** @returns undefined if the text is not a valid list. */
export function parseHosts(text: string): readonly Host[] | undefined {
  const parts = text.split(/[,;]/).flatMap((part) => part.trim() || []);
  const hosts = parts.flatMap((part) => hostOf(part) ?? []);
  const distinct = new Set(hosts.map((host) => hostsText([host]).toLowerCase()));
  return parts.length > 0 && distinct.size === parts.length ? hosts : undefined;
}

function hostOf(text: string): Host | undefined {
  if (isHost(text)) return { name: text, basePort: undefined };
  const [, bracketed, plain, port] = /^(?:\[([^\]]+)\]|([^:]+))(?::(\d{1,5}))?$/.exec(text) ?? [];
  const [name, basePort] = [bracketed ?? plain ?? "", port === undefined ? undefined : Number(port)];
  const isPort = basePort === undefined || (basePort >= basePortMin && basePort <= basePortMax);
  return isHost(name) && isPort ? { name, basePort } : undefined;
}

/** The option `peers` for a log. The Raft groups `events` and `jobs` have ports of their own. */
export function peersAt(hosts: readonly Host[], group: string): string {
  const port = group === "events" || group === "jobs" ? group : "log";
  // Without brackets, `db-1:40911` would mean the node `db` on the host `1`.
  return hosts
    .map((host) => `${/[-:]/.test(host.name) ? `[${host.name}]` : host.name}:${portOf(host, port)}`)
    .join(",");
}

export const metadataOn = (hosts: readonly Host[]): string => addressesOf(hosts, "metadata").join(",");
export const nameServersOn = (hosts: readonly Host[]): string => addressesOf(hosts, "name-server").join(";");
export const namespaceOn = (hosts: readonly Host[]): string =>
  `distributedlog://${addressesOf(hosts, "metadata").join(";")}${defaultNamespacePath}`;

/**
 * Reads the option `hosts` of a client.
 * @param instead the client's own option for an address, which excludes it.
 * @throws LogError bad-configuration.
 */
export function checkedHosts<Options extends { readonly hosts?: unknown }>(
  options: Options,
  instead: keyof Options & string,
): readonly Host[] | undefined {
  const { hosts: given } = options;
  if (given === undefined) return undefined;
  if (options[instead] !== undefined)
    throw new LogError("bad-configuration", `pass either hosts or ${instead}, not both`);
  const isText = [given].flat().every((one) => typeof one === "string");
  const hosts = isText ? parseHosts(String(given)) : undefined;
  if (hosts !== undefined) return hosts;
  const shown = isText ? JSON.stringify(String(given).slice(0, 200)) : "not text";
  throw new LogError("bad-configuration", `hosts is ${shown}; allowed: ${hostsAllowed}`);
}
