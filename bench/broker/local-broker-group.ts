import type { ChildProcess } from "node:child_process";
import * as path from "node:path";
import { requests } from "#core/broker/protocol/codes";
import { RemotingClient } from "#prod/broker/remoting-client";
import { writeConfig } from "../support/config-file.ts";
import { freePortRange, freePorts } from "../support/free-ports.ts";
import { Children, retry, stopOwned } from "../support/processes.ts";
import { compiledProgram } from "../support/project.ts";

const thisBuild = compiledProgram("mq");
const members = 3;
/** Each broker preallocates its first segments, which takes a while on a slow disk. */
const startMsMax = 60_000;

type ConfigKeys = Parameters<typeof writeConfig>[1];

/** Broker addresses by broker id, as registered with a name server. The leader has id 0. */
export async function registeredBrokers(
  client: RemotingClient,
  nameServer: string,
): Promise<ReadonlyMap<number, string>> {
  const { body } = await client.send(nameServer, requests.getClusterInfo);
  const found = new TextDecoder().decode(body).matchAll(/(\d+)"?:"([^"]+)"/g);
  return new Map([...found].map(([, id, address = ""]) => [Number(id), address]));
}

/** A name server and a group of three brokers, as local processes. */
export class LocalBrokerGroup {
  readonly nameService: string;
  private readonly directory: string;
  private readonly ports: readonly number[];
  private readonly moreKeys: ConfigKeys;
  private readonly children = new Children();
  private readonly brokers = new Map<string, ChildProcess>();
  private readonly client = new RemotingClient();

  private constructor(
    directory: string,
    [names = 0, ...ports]: readonly number[],
    moreKeys: ConfigKeys,
    program: string,
  ) {
    this.moreKeys = moreKeys;
    this.directory = directory;
    this.nameService = `127.0.0.1:${names}`;
    this.ports = ports;
    this.children.start(process.execPath, [thisBuild, "mqnamesrv", "-p", `${names}`], "ignore");
    for (let n = 0; n < members; n++) this.startBroker(n, program);
  }

  /**
   * @param directory where the brokers store their data.
   * @param moreKeys are added to each broker's configuration.
   * @param program the `mq.js` of the build that the brokers run.
   */
  static async start(
    directory: string,
    moreKeys: ConfigKeys = {},
    program: string = thisBuild,
  ): Promise<LocalBrokerGroup> {
    const ports = await freePorts(1 + members);
    // Clients with the VIP channel connect to listenPort - 2, so nothing else may listen there.
    for (let n = 0; n < members; n++) ports.push((await freePortRange(3)) + 2);
    const group = new LocalBrokerGroup(directory, ports, moreKeys, program);
    await retry("waiting for the brokers to elect a leader", () => group.leader(), startMsMax);
    return group;
  }

  private address(n: number): string {
    return `127.0.0.1:${this.ports[n + members]}`;
  }

  get addresses(): readonly string[] {
    return [...this.brokers.keys()];
  }

  private startBroker(n: number, program: string): void {
    const file = path.join(this.directory, `n${n}.conf`);
    const keys = {
      listenPort: this.ports[n + members] ?? 0,
      namesrvAddr: this.nameService,
      storePathRootDir: path.join(this.directory, `n${n}`),
      dLegerPeers: this.ports
        .slice(0, members)
        .map((port, peer) => `n${peer}-127.0.0.1:${port}`)
        .join(";"),
      dLegerSelfId: `n${n}`,
    };
    writeConfig(file, { ...keys, ...this.moreKeys });
    const child = this.children.start(process.execPath, [program, "mqbroker", "-c", file], "ignore");
    this.brokers.set(this.address(n), child);
  }

  /** Starts the gRPC proxy. @returns its address. */
  async startProxy(): Promise<string> {
    const [port] = await freePorts(1);
    this.children.start(
      process.execPath,
      [thisBuild, "mqproxy", "-n", this.nameService, "-p", `${port}`],
      "ignore",
    );
    return `127.0.0.1:${port}`;
  }

  /** @throws Error if no leader is registered with the name server. */
  async leader(): Promise<string> {
    const leader = (await registeredBrokers(this.client, this.nameService)).get(0);
    if (leader === undefined) throw new Error("no broker is the leader");
    return leader;
  }

  /** The leader's address, and the process ids with the leader's first. */
  async roles(): Promise<{ readonly leader: string; readonly pids: readonly number[] }> {
    const leader = await this.leader();
    const ordered = [...this.brokers].sort(([a], [b]) => Number(b === leader) - Number(a === leader));
    return { leader, pids: ordered.map(([, { pid = 0 }]) => pid) };
  }

  async createTopic(topic: string): Promise<void> {
    await this.client.send(await this.leader(), requests.createTopic, { topic });
  }

  async kill(broker: string): Promise<void> {
    const child = this.brokers.get(broker);
    if (child !== undefined) await stopOwned(child);
  }

  /** Restarts a killed broker, and waits until all brokers are registered with the name server. */
  async restart(broker: string, program: string = thisBuild): Promise<void> {
    this.startBroker(this.addresses.indexOf(broker), program);
    const allRegistered = async (): Promise<void> => {
      if ((await registeredBrokers(this.client, this.nameService)).size < members)
        throw new Error("a broker is missing");
    };
    await retry("waiting for all brokers to register", allRegistered, startMsMax);
  }

  async stop(): Promise<void> {
    await this.client.close();
    await this.children.stop();
  }
}
