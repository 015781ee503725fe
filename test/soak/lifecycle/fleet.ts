import * as fs from "node:fs";
import * as path from "node:path";
import { freePort } from "#harness/free-ports";
import type { Processes } from "#harness/servers/processes";
import { ledgersRoot } from "#harness/servers/roles";
import { localAddress, type Server } from "#harness/servers/server";
import type { Role } from "#prod/platform/process/roles";

export const raftGroups = { log: "default", metadata: "metadata", broker: "group1" } as const;
export type RaftRole = keyof typeof raftGroups;
export const raftRoles = Object.keys(raftGroups) as readonly RaftRole[];

/** Where a server runs. Other ports and another directory stand for another machine. */
interface Location {
  port: number;
  peerPort: number;
  httpPort: number;
  data: string;
}

export interface Member extends Location {
  readonly role: Role;
  readonly number: number;
  /** Also the name of its certificate. */
  readonly id: string;
  /** Further keys of its file. */
  readonly settings: Record<string, unknown>;
  server?: Server;
}

export const idOf = (role: Role, number: number): string => `${role === "metadata" ? "zk" : "n"}${number}`;

/** Servers of every kind with TLS, and their configuration. A server's file is written when it starts. */
export class Fleet {
  readonly processes: Processes;
  members: Member[] = [];

  constructor(processes: Processes) {
    this.processes = processes;
  }

  of(role: Role): readonly Member[] {
    return this.members.filter((member) => member.role === role);
  }

  addresses(role: Role): readonly string[] {
    return this.of(role).map(({ port }) => localAddress(port));
  }

  peers(role: RaftRole): string {
    return this.of(role)
      .map(({ id, peerPort }) => `${id}-${localAddress(peerPort)}`)
      .join(";");
  }

  get zkServers(): string {
    return this.addresses("metadata").join(",");
  }

  get namespace(): string {
    return `distributedlog://${this.zkServers}/streams`;
  }

  /** Of a ledger: the ensemble size, which is also the write quorum, and the ack quorum. */
  quorums: readonly [number, number] = [1, 1];

  tlsFiles(name: string): { readonly ca: string; readonly cert: string; readonly key: string } {
    const file = (base: string): string => this.processes.path("certs", `${base}.pem`);
    return { ca: file("ca"), cert: file(name), key: file(`${name}-key`) };
  }

  async allocate(role: Role): Promise<Location> {
    const [port, httpPort] = [await freePort(), await freePort()];
    const peerPort = role === "log" ? port : await freePort();
    return { port, httpPort, peerPort, data: this.processes.path(`${role}-${port}`) };
  }

  /** Adds a server to the files that are written from now on. */
  async plan(role: Role): Promise<Member> {
    const number = (this.of(role).at(-1)?.number ?? 0) + 1;
    const member = { role, number, id: idOf(role, number), settings: {}, ...(await this.allocate(role)) };
    this.createDirectory(member);
    this.members.push(member);
    return member;
  }

  createDirectory({ role, number, data }: Member): void {
    fs.mkdirSync(data);
    if (role === "metadata") fs.writeFileSync(path.join(data, "myid"), `${number}\n`);
  }

  async startAll(...roles: readonly Role[]): Promise<void> {
    await Promise.all(roles.flatMap((role) => this.of(role)).map((member) => this.start(member)));
  }

  /** Resolves once the server is ready. */
  async start(member: Member): Promise<void> {
    const { role, data, port, httpPort } = member;
    const flags =
      role === "write-proxy"
        ? ["--namespace", this.namespace, "--port", `${port}`, "--http-port", `${httpPort}`]
        : [];
    const command = ["quorumlog", "serve", role, "--config", this.writeConfig(member), ...flags] as const;
    member.server = this.processes.add({ role, data, port, httpPort, command });
    member.server.spawn();
    await member.server.ready();
  }

  /** @returns the path of the file. */
  private writeConfig(member: Member): string {
    const { ca, cert, key } = this.tlsFiles(member.id);
    const settings = {
      ...this.settingsOf(member),
      ...member.settings,
      tlsCa: ca,
      tlsCert: cert,
      tlsKey: key,
    };
    return this.processes.writeConfig(
      path.basename(member.data),
      Object.entries(settings).map((pair) => pair.join("=")),
    );
  }

  private settingsOf({ role, id, port, httpPort, data }: Member): object {
    const namesrvAddr = this.addresses("name-server").join(";");
    switch (role) {
      case "log":
        return { dLegerPeers: this.peers(role), dLegerSelfId: id, storePathRootDir: data, httpPort };
      case "metadata": {
        const lines = this.of(role).map(({ number, peerPort }) => [
          `server.${number}`,
          localAddress(peerPort),
        ]);
        const own = { dataDir: data, secureClientPort: port, secureClientPortAddress: "127.0.0.1", httpPort };
        return { ...own, ...(lines.length > 1 && Object.fromEntries(lines)) };
      }
      case "bookie":
        return {
          zkServers: this.zkServers,
          zkLedgersRootPath: ledgersRoot,
          advertisedAddress: "127.0.0.1",
          bookiePort: port,
          codahaleStatsHttpPort: httpPort,
          journalDirectory: `${data}/journal`,
          ledgerDirectories: `${data}/ledgers`,
        };
      case "write-proxy": {
        const [size, acks] = this.quorums;
        return { clusterTls: "all", bkcEnsembleSize: size, bkcWriteQuorumSize: size, bkcAckQuorumSize: acks };
      }
      case "broker":
        return {
          brokerName: raftGroups.broker,
          dLegerPeers: this.peers(role),
          dLegerSelfId: id,
          storePathRootDir: data,
          listenPort: port,
          vipChannelEnabled: false,
          namesrvAddr,
          httpPort,
        };
      case "name-server":
        return { listenPort: port, httpPort };
      case "broker-proxy":
        return { listenPort: port, namesrvAddr, httpPort };
    }
  }

  /** Runs a command with the present addresses. */
  run(...args: readonly string[]): Promise<string> {
    const { ca, cert, key } = this.tlsFiles("client-admin");
    Object.assign(this.processes.environment, {
      QUORUMLOG_PEERS: this.peers("log"),
      QUORUMLOG_METADATA: this.zkServers,
      QUORUMLOG_LEDGERS_ROOT: ledgersRoot,
      QUORUMLOG_NAMESPACE: this.namespace,
      NAMESRV_ADDR: this.addresses("name-server").join(";"),
      QUORUMLOG_CLIENT_CA: ca,
      QUORUMLOG_CLIENT_CERT: cert,
      QUORUMLOG_CLIENT_KEY: key,
      QUORUMLOG_CLUSTER_TLS: "all",
    });
    return this.processes.run("quorumlog", ...args);
  }

  /** The flags for a group's peer ports, which need a node's certificate. */
  groupFlags(role: RaftRole): readonly string[] {
    const { cert, key } = this.tlsFiles(role === "log" ? "client-admin" : idOf(role, 1));
    return ["--group", raftGroups[role], "--peers", this.peers(role), "--tls-cert", cert, "--tls-key", key];
  }
}
