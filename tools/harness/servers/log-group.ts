import { checkedPeers } from "#prod/platform/process/peer-list";
import { makeCredentials } from "#prod/platform/tls/credentials";
import { freePort, freePorts } from "../free-ports.ts";
import { retry } from "../processes.ts";
import type { Processes } from "./processes.ts";
import { logNode, peerList } from "./roles.ts";
import { localAddress, type Server } from "./server.ts";

export interface LogGroupOptions {
  readonly size?: number;
  /** Flags of `quorumlog start`, the same for every node. */
  readonly flags?: readonly string[];
  /** Use TLS for nodes and clients, with generated certificates. */
  readonly secured?: boolean;
}

type TlsFiles = Readonly<Record<"ca" | "cert" | "key", string>>;

export interface LogGroup {
  readonly nodes: Server[];
  readonly peers: string;
  readonly clientTls: TlsFiles | undefined;
  node(id: string): Server;
  /** Starts another node, which knows only its own address and waits to be added. It is not among `nodes`. */
  join(id: string, flags?: readonly string[]): Promise<Server>;
  leader(): Promise<Server>;
  stop(): Promise<void>;
}

/** Its nodes are not started yet. */
export async function logGroup(
  processes: Processes,
  { size = 3, flags = [], secured = false }: LogGroupOptions = {},
): Promise<LogGroup> {
  const ports = await freePorts(size);
  const peers = peerList(ports);
  const tlsFiles = secured ? createCertificates(peers, processes.path("certs")) : undefined;
  const nodes: Server[] = [];
  for (const [n, port] of ports.entries()) {
    const tls = Object.entries(tlsFiles?.(`n${n}`) ?? {}).flatMap(([name, file]) => [`--tls-${name}`, file]);
    nodes.push(await logNode(processes, { id: `n${n}`, port, peers }, [...tls, ...flags]));
  }
  return {
    nodes,
    peers,
    clientTls: tlsFiles?.("client-bench"),
    node(id) {
      const found = nodes.find((node) => node.id === id);
      if (found === undefined) throw new Error(`no node ${id}`);
      return found;
    },
    async join(id, ownFlags = []) {
      const port = await freePort();
      const member = { id, port, peers: `${id}-${localAddress(port)}` };
      return (await logNode(processes, member, [...flags, "--join", ...ownFlags])).start();
    },
    leader: () =>
      retry("a leader", async () => {
        for (const node of nodes) if (await isLeader(node)) return node;
        throw new Error("no node reports that it is the leader");
      }),
    stop: () => processes.stop(),
  };
}

/** It does not wait for the nodes. */
export async function startLogGroup(processes: Processes, options?: LogGroupOptions): Promise<LogGroup> {
  const group = await logGroup(processes, options);
  for (const node of group.nodes) node.spawn();
  return group;
}

export async function isLeader(node: Server): Promise<boolean> {
  node.checkNotEnded();
  const metrics = await node.metrics().catch(() => undefined);
  return metrics?.has('quorumlog_role{group="default",role="leader"}') === true;
}

function createCertificates(peers: string, directory: string): (name: string) => TlsFiles {
  const clients = [{ name: "bench", role: "admin" }] as const;
  makeCredentials({ directory, peers: checkedPeers(peers), clients, hosts: [], days: 1, renew: false });
  const file = (name: string): string => `${directory}/${name}.pem`;
  return (name) => ({ ca: file("ca"), cert: file(name), key: file(`${name}-key`) });
}
