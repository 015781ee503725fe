import type { ChildProcess } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { fileURLToPath } from "node:url";
import { requests } from "#core/broker/codes";
import { RemotingClient } from "#prod/broker/remoting-client";
import { Children, freePorts, retry, stopOwned } from "../support/processes.ts";

const program = fileURLToPath(new URL("../../cli/mq.js", import.meta.url));
const members = 3;
/** Each broker preallocates its first segments, which takes a while on a slow disk. */
const startMsMax = 60_000;

/** A name server and a group of three brokers, as local processes. */
export class LocalBrokerGroup {
  readonly nameService: string;
  private readonly directory: string;
  private readonly ports: readonly number[];
  private readonly children = new Children();
  private readonly brokers = new Map<string, ChildProcess>();
  private readonly client = new RemotingClient();

  private constructor(directory: string, [names = 0, ...ports]: readonly number[]) {
    this.directory = directory;
    this.nameService = `127.0.0.1:${names}`;
    this.ports = ports;
    this.children.start(process.execPath, [program, "mqnamesrv", "-p", `${names}`], "ignore");
    for (let n = 0; n < members; n++) this.startBroker(n);
  }

  /** @param directory where the brokers store their data. */
  static async start(directory: string): Promise<LocalBrokerGroup> {
    const group = new LocalBrokerGroup(directory, await freePorts(1 + 2 * members));
    await retry("waiting for the brokers to elect a leader", () => group.leader(), startMsMax);
    return group;
  }

  private address(n: number): string {
    return `127.0.0.1:${this.ports[n + members]}`;
  }

  private startBroker(n: number): void {
    const file = path.join(this.directory, `n${n}.conf`);
    const keys = {
      listenPort: this.ports[n + members],
      namesrvAddr: this.nameService,
      storePathRootDir: path.join(this.directory, `n${n}`),
      dLegerPeers: this.ports
        .slice(0, members)
        .map((port, peer) => `n${peer}-127.0.0.1:${port}`)
        .join(";"),
      dLegerSelfId: `n${n}`,
    };
    const lines = Object.entries(keys).map(([key, value]) => `${key}=${value}\n`);
    fs.writeFileSync(file, lines.join(""));
    const child = this.children.start(process.execPath, [program, "mqbroker", "-c", file], "ignore");
    this.brokers.set(this.address(n), child);
  }

  /** Starts the gRPC proxy. @returns its address. */
  async startProxy(): Promise<string> {
    const [port] = await freePorts(1);
    this.children.start(
      process.execPath,
      [program, "mqproxy", "-n", this.nameService, "-p", `${port}`],
      "ignore",
    );
    return `127.0.0.1:${port}`;
  }

  /** Broker addresses by broker id, as registered with the name server. */
  private async registeredBrokers(): Promise<ReadonlyMap<number, string>> {
    const { body } = await this.client.send(this.nameService, requests.getClusterInfo);
    const found = new TextDecoder().decode(body).matchAll(/(\d+):"([^"]+)"/g);
    return new Map([...found].map(([, id, address = ""]) => [Number(id), address]));
  }

  /** @throws Error if no leader is registered with the name server. */
  async leader(): Promise<string> {
    const leader = (await this.registeredBrokers()).get(0);
    if (leader === undefined) throw new Error("no broker is the leader");
    return leader;
  }

  async createTopic(topic: string): Promise<void> {
    await this.client.send(await this.leader(), requests.createTopic, { topic });
  }

  async kill(broker: string): Promise<void> {
    const child = this.brokers.get(broker);
    if (child !== undefined) await stopOwned(child);
  }

  /** Restarts a killed broker, and waits until all brokers are registered with the name server. */
  async restart(broker: string): Promise<void> {
    this.startBroker([...this.brokers.keys()].indexOf(broker));
    const allRegistered = async (): Promise<void> => {
      if ((await this.registeredBrokers()).size < members) throw new Error("a broker is missing");
    };
    await retry("waiting for all brokers to register", allRegistered, startMsMax);
  }

  async stop(): Promise<void> {
    await this.client.close();
    await this.children.stop();
  }
}
