import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Logger } from "pino";
import { LogError } from "../../core/base/errors.ts";
import { kibibyte, mebibyte } from "../../core/base/units.ts";
import type { Application } from "../../core/commitlog/application.ts";
import { defaultStoreLimits } from "../../core/storage/options.ts";
import { defaultGroup, defaultLedgersRoot } from "../platform/process/defaults.ts";
import type { Role } from "../platform/process/roles.ts";
import { groupNotReady } from "../runtime/lifecycle/raft-readiness.ts";
import { makeLogger } from "../runtime/logging/logging.ts";
import type { QuorumServer } from "../servers/log/server.ts";
import type { LocalServer } from "../servers/one-machine/local-server.ts";
import { local } from "../servers/one-machine/ports.ts";
import { type LogServiceName, logServices } from "../servers/one-machine/services.ts";
import {
  type BrokerPorts,
  type LogPorts,
  metadataAt,
  namespaceAt,
  peerList,
  type StreamPorts,
  startBrokers,
  startLog,
  startMetadata,
  startStreams,
} from "../servers/one-machine/stacks.ts";
import { type ClusterPlan, checkedChoice } from "./cluster-input.ts";
import { type PortBlock, reservePorts } from "./port-block.ts";
import { ServerSlot } from "./server-slot.ts";
import type { TestCluster, TestService } from "./start-cluster.ts";

const raftRoles = {
  log: "log",
  events: "log",
  jobs: "log",
  metadata: "metadata",
  brokers: "broker",
} as const;
/** It has no rival, and would otherwise wait for half a second at each start. */
const soleVoterTiming = { heartBeatTimeIntervalMs: 25, electionTimeoutMsMin: 50, electionTimeoutMsMax: 50 };
/** All clients of a test have the same address. */
const noLimitPerAddress = { maxClientCnxns: 0 };
/** A larger entry gets a segment of its own, so the servers accept the same entries as in production. */
const storeLimits = { ...defaultStoreLimits, segmentBytes: mebibyte, reserveBytes: 256 * kibibyte };
const waitMsMax = 30_000;
const pollMs = 10;

export class EmbeddedCluster<P extends Application> implements TestCluster<P> {
  readonly directory: string = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-test-"));
  private readonly plan: ClusterPlan;
  private readonly block: PortBlock;
  private readonly ports: { streams: StreamPorts; brokers: Required<BrokerPorts> };
  /** The chosen ones of `log`, `events` and `jobs`. If there is only one, it is also "the log". */
  private readonly logs: ReadonlyMap<LogServiceName, LogPorts>;
  private readonly logger: Logger;
  /** In the order of their first start, so each comes after those that it depends on. */
  private readonly slots: ServerSlot[] = [];
  /** Once it is set, no server starts. */
  private closed: Promise<void> | undefined;

  static async start<P extends Application>(plan: ClusterPlan): Promise<EmbeddedCluster<P>> {
    const block = await reservePorts();
    let cluster: EmbeddedCluster<P> | undefined;
    try {
      cluster = new EmbeddedCluster<P>(plan, block);
      await cluster.startServices();
      return cluster;
    } catch (error) {
      await (cluster?.close() ?? block.release());
      throw error;
    }
  }

  private constructor(plan: ClusterPlan, block: PortBlock) {
    this.plan = plan;
    this.block = block;
    // Test runners capture this stream, but not its file descriptor.
    this.logger = makeLogger(plan.logLevel, { write: (line) => void process.stderr.write(line) });
    const { take } = block;
    const perNode = <T>(ports: () => T): T[] => Array.from({ length: plan.nodes }, ports);
    const logs = logServices.filter((service) => plan.services.has(service));
    this.logs = new Map(logs.map((service) => [service, perNode(() => [take(), 0] as const)]));
    this.ports = {
      streams: {
        metadata: plan.nodes === 1 ? [[take()]] : perNode(() => [take(), take()]),
        // Ledgers are written to three bookies by default.
        bookies: [take(), take(), take()],
        proxies: perNode(() => [take(), 0]),
      },
      brokers: { nameServer: take(), members: perNode(() => [take(), take()]), proxy: take() },
    };
  }

  private async startServices(): Promise<void> {
    const { directory, ports } = this;
    const { services } = this.plan;
    const start = this.startServers.bind(this);
    const { proxy: _, ...withoutProxy } = ports.brokers;
    const stacks = [
      ...[...this.logs].map(([service, nodes]) => this.startLog(service, nodes)),
      services.has("streams")
        ? startStreams(start, directory, ports.streams)
        : services.has("metadata") && startMetadata(start, directory, ports.streams.metadata),
      services.has("brokers") &&
        startBrokers(start, directory, services.has("broker-proxy") ? ports.brokers : withoutProxy),
    ];
    // After a failure, the other stacks finish first, because they have clients of their own.
    for (const result of await Promise.allSettled(stacks))
      if (result.status === "rejected") throw result.reason;
  }

  /** Every log has the default group, so that a client needs only `peers`. */
  private startLog(service: LogServiceName, nodes: LogPorts): Promise<void> {
    const isPlain = service === "log";
    const more = { dLegerGroup: defaultGroup, ...(!isPlain && { program: service }) };
    const start = (servers: readonly LocalServer[]): Promise<void> =>
      this.startServers(
        servers.map((server) => ({ ...server, settings: { ...server.settings, ...more } })),
        isPlain ? this.plan.application : undefined,
      );
    return startLog(start, this.directory, nodes, this.logs.size === 1 ? "log" : service);
  }

  /** Also waits until each member of a new group votes, so that the test can stop any of them. */
  private async startServers(
    servers: readonly LocalServer[],
    application?: () => Application,
  ): Promise<void> {
    const { nodes, logLevel, nodeLogLevel } = this.plan;
    const slots = servers.map((server) => {
      const level = server.role === "log" ? nodeLogLevel : logLevel;
      const logger = this.logger.child({ server: server.name }, { level });
      const isSoleVoter = nodes === 1 && Object.values<Role>(raftRoles).includes(server.role);
      const settings = {
        ...server.settings,
        ...(isSoleVoter && soleVoterTiming),
        ...(server.role === "metadata" && noLimitPerAddress),
      };
      return new ServerSlot(
        { ...server, settings },
        { directory: this.directory, application, logger, storeLimits },
      );
    });
    this.slots.push(...slots);
    await Promise.all(slots.map((slot) => slot.start()));
    await this.until(
      "the servers are not ready",
      slots,
      () => slots.flatMap(problemsOf).length === 0 || undefined,
    );
  }

  get peers(): string {
    if (this.logs.size <= 1) return this.peersOf("log");
    const calls = [...this.logs.keys()].map((service) => `peersOf("${service}")`).join(" or ");
    throw new LogError("bad-configuration", `this cluster has several logs: use ${calls} instead of peers`);
  }

  peersOf(service: LogServiceName): string {
    return peerList(this.portsOf(checkedChoice("the service", service, logServices)).map(([port]) => port));
  }

  private portsOf(service: LogServiceName): LogPorts {
    const [first, second] = this.logs.values();
    if (service === "log" && first !== undefined && second === undefined) return first;
    this.require(service);
    return this.logs.get(service) as LogPorts;
  }

  private nodesOf(service: LogServiceName): readonly ServerSlot[] {
    const ports = this.portsOf(service);
    return this.slots.filter(({ plan }) => ports.some(([port]) => port === plan.port));
  }

  get metadata(): string {
    return this.addressOf("metadata", metadataAt(this.ports.streams.metadata));
  }

  get ledgersRoot(): string {
    return this.addressOf("streams", defaultLedgersRoot);
  }

  get namespace(): string {
    return this.addressOf("streams", namespaceAt(this.ports.streams.metadata));
  }

  get nameServers(): string {
    return this.addressOf("brokers", local(this.ports.brokers.nameServer));
  }

  get brokerProxy(): string {
    return this.addressOf("broker-proxy", local(this.ports.brokers.proxy));
  }

  get servers(): readonly string[] {
    return this.slots.map(({ plan }) => plan.name).sort();
  }

  /** A client without an address would connect to the default port, where a developer's real data may be. */
  private addressOf(service: TestService, address: string): string {
    this.require(service);
    return address;
  }

  private require(service: TestService): void {
    if (!this.plan.services.has(service))
      throw new LogError(
        "bad-configuration",
        `this cluster does not run ${service}: add "${service}" to services`,
      );
  }

  async leader(service: keyof typeof raftRoles): Promise<string> {
    checkedChoice("the service", service, [...logServices, "metadata", "brokers"]);
    const isLog = service !== "metadata" && service !== "brokers";
    if (!isLog) this.require(service);
    const members = isLog ? this.nodesOf(service) : this.withRole(raftRoles[service]);
    return await this.until(`${service} has no leader`, members, () => {
      const leader = members.find(({ status }) => status?.role === "leader");
      const term = leader?.status?.term;
      const following = members.filter(({ status }) => status?.term === term && status?.leader !== "");
      return 2 * following.length > members.length ? leader?.plan.name : undefined;
    });
  }

  logNode(server?: string): QuorumServer<P> {
    const nodes = server === undefined ? this.nodesOf("log") : [this.slotOf(server, this.withRole("log"))];
    const found = nodes.find(({ running }) => running);
    if (found !== undefined) return found.running as QuorumServer<P>;
    throw new LogError(
      "unavailable",
      server === undefined ? "no log node is running" : `${server} is not running`,
    );
  }

  async stop(server: string): Promise<void> {
    await this.slotOf(server).stop();
  }

  async crash(server: string): Promise<void> {
    await this.slotOf(server).crash();
  }

  async start(server: string): Promise<void> {
    this.checkOpen();
    await this.slotOf(server).start();
  }

  close(): Promise<void> {
    this.closed ??= this.release();
    return this.closed;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** The data is deleted, so a graceful stop would only take time. */
  private async release(): Promise<void> {
    try {
      await Promise.all(this.slots.toReversed().map((slot) => slot.crash()));
    } finally {
      await this.block.release();
      await fs.promises.rm(this.directory, { recursive: true, force: true, maxRetries: 5 });
    }
  }

  private checkOpen(): void {
    if (this.closed !== undefined) throw new LogError("stopping", "the cluster is closed");
  }

  private withRole(role: Role): readonly ServerSlot[] {
    return this.slots.filter(({ plan }) => plan.role === role);
  }

  private slotOf(name: string, slots: readonly ServerSlot[] = this.slots): ServerSlot {
    const names = slots.map(({ plan }) => plan.name);
    return slots[names.indexOf(checkedChoice("the server", name, names))] as ServerSlot;
  }

  /** Polls until there is a result. @throws LogError unavailable, with the state of the servers. */
  private async until<T>(
    failure: string,
    slots: readonly ServerSlot[],
    find: () => T | undefined,
  ): Promise<T> {
    for (const deadline = performance.now() + waitMsMax; performance.now() < deadline; await pause(pollMs)) {
      this.checkOpen();
      const found = find();
      if (found !== undefined) return found;
    }
    const problems = slots.flatMap(problemsOf).join("; ");
    throw new LogError("unavailable", `${failure} after ${waitMsMax} ms: ${problems}`);
  }
}

function problemsOf({ plan, running, status }: ServerSlot): readonly string[] {
  if (running === undefined) return [`${plan.name} is not running`];
  const reasons = status === undefined ? [] : groupNotReady(status, [], false);
  return reasons.map((reason) => `${plan.name}: ${typeof reason === "string" ? reason : reason.text}`);
}
