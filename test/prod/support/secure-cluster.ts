import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { pino } from "pino";
import { readAccess } from "#prod/clients/common/cluster-access";
import type { ClusterOptions } from "#prod/clients/common/cluster-options";
import type { ZookeeperMetadata } from "#prod/clients/metadata/zookeeper-metadata";
import { makeCredentials } from "#prod/platform/tls/credentials";
import { type LoginFiles, makeLoginFiles } from "#prod/platform/tls/login-files";
import { loadBookieSettings } from "#prod/servers/bookie/bookie-config";
import { BookieServer } from "#prod/servers/bookie/bookie-server";
import { withMetadata } from "#prod/servers/bookie/cluster-tools";
import { MetadataNode } from "#prod/servers/metadata/metadata-node";
import { loadZookeeperConfig } from "#prod/servers/metadata/zookeeper-config";
import { ensureFormatted } from "#prod/servers/write-proxy/provision";
import { freePort } from "../../support/free-ports.ts";

/** A metadata server with a plaintext and a TLS port, and bookies, all in this process. */
export class SecureCluster {
  readonly root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-secure-"));
  readonly login: LoginFiles;
  /** What the servers have logged. */
  readonly log: string[] = [];
  plain = "";
  secure = "";
  private readonly logger = pino({ level: "info" }, { write: (line) => void this.log.push(line) });
  private readonly running = new Map<string, { stop(): Promise<void> }>();
  private readonly ports = new Map<string, number>();

  /** @param hosts the names in the servers' certificates, besides 127.0.0.1. */
  constructor(hosts: readonly string[] = ["::1"]) {
    const peers = ["zk1", "bookie"].map((node) => ({ node, address: "127.0.0.1:1" }));
    const clients = (["read", "append", "admin"] as const).map((role) => ({ name: role, role }));
    makeCredentials({ directory: this.root, peers, clients, hosts, days: 1, renew: false });
    this.login = makeLoginFiles(this.root, "cluster");
  }

  /** @param holder `zk1`, `bookie`, or `client-` and a role. */
  tls(holder: string): { ca: string; cert: string; key: string } {
    return {
      ca: `${this.root}/ca.pem`,
      cert: `${this.root}/${holder}.pem`,
      key: `${this.root}/${holder}-key.pem`,
    };
  }

  tlsLines(holder: string): readonly string[] {
    const { ca, cert, key } = this.tls(holder);
    return [`tlsCa=${ca}`, `tlsCert=${cert}`, `tlsKey=${key}`];
  }

  write(name: string, lines: readonly string[]): string {
    const file = path.join(this.root, name);
    fs.writeFileSync(file, lines.join("\n"));
    return file;
  }

  private async port(name: string): Promise<number> {
    if (!this.ports.has(name)) this.ports.set(name, await freePort());
    return this.ports.get(name);
  }

  /** Starts the metadata server, or restarts it with other lines. */
  async metadata(...more: readonly string[]): Promise<void> {
    await this.stopServer("metadata");
    const [plain, secure] = [await this.port("plain"), await this.port("secure")];
    [this.plain, this.secure] = [`127.0.0.1:${plain}`, `127.0.0.1:${secure}`];
    const file = this.write("zoo.cfg", [
      ...[`dataDir=${this.root}/zk`, `clientPort=${plain}`, `secureClientPort=${secure}`, "tickTime=200"],
      ...["secureClientPortAddress=127.0.0.1", `java.security.auth.login.config=${this.login.server}`],
      ...this.tlsLines("zk1"),
      ...more,
    ]);
    const node = new MetadataNode(loadZookeeperConfig(file, {}), this.logger);
    await node.start();
    this.running.set("metadata", node);
  }

  session<T>(
    zkServers: string,
    options: ClusterOptions,
    work: (metadata: ZookeeperMetadata) => Promise<T>,
  ): Promise<T> {
    return withMetadata({ zkServers, zkTimeoutMs: 4_000 }, work, readAccess(options));
  }

  async format(): Promise<void> {
    await this.session(this.plain, {}, (metadata) => ensureFormatted(metadata, "/ledgers"));
  }

  /** Starts a bookie, or restarts it with other lines. @returns its address. */
  async bookie(name: string, ...more: readonly string[]): Promise<string> {
    await this.stopServer(name);
    const port = await this.port(name);
    const file = this.write(`${name}.conf`, [
      ...[`zkServers=${this.plain}`, "advertisedAddress=127.0.0.1", `bookiePort=${port}`],
      ...[`journalDirectory=${this.root}/${name}/journal`, `ledgerDirectories=${this.root}/${name}/ledgers`],
      ...more,
    ]);
    const server = new BookieServer(loadBookieSettings(file), this.logger);
    this.running.set(name, server);
    await server.start();
    return `127.0.0.1:${port}`;
  }

  async stopServer(name: string): Promise<void> {
    await this.running.get(name)?.stop();
    this.running.delete(name);
  }

  async stop(): Promise<void> {
    for (const name of [...this.running.keys()].filter((one) => one !== "metadata"))
      await this.stopServer(name);
    await this.stopServer("metadata");
    fs.rmSync(this.root, { recursive: true, force: true });
  }
}
