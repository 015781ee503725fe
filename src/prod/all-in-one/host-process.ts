import * as fs from "node:fs";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Logger } from "pino";
import { LogError } from "../../core/base/errors.ts";
import { isMetadataFault } from "../../core/io/metadata.ts";
import { ledgerFiles } from "../../core/ledger/bookie/identity/directories.ts";
import type { GroupStatus } from "../../core/node/status.ts";
import { readAccess } from "../clients/common/cluster-access.ts";
import { isLoopback } from "../platform/process/address.ts";
import { type Host, hostsText, metadataOn, portOf } from "../platform/process/hosts.ts";
import type { Role } from "../platform/process/roles.ts";
import { version } from "../platform/process/version.ts";
import { type Authorise, authoriseByRole } from "../platform/tls/tls-identity.ts";
import { checkOwnHost } from "../platform/wire/own-host.ts";
import { HttpServer, type Pages } from "../runtime/lifecycle/http.ts";
import { StartupWait } from "../runtime/lifecycle/startup-wait.ts";
import { ProcessMetrics } from "../runtime/metrics/process-metrics.ts";
import { type Embedded, embed } from "../servers/one-machine/embedded-server.ts";
import type { LocalServer } from "../servers/one-machine/local-server.ts";
import { provision } from "../servers/one-machine/stacks.ts";
import type { HostConfig } from "./host-config.ts";
import { claimDirectory, directoryError, refuseDevDirectory } from "./host-directory.ts";
import { mergedMetrics } from "./host-metrics.ts";
import {
  credentialsOf,
  missingMembers,
  nodeIdOf,
  type OwnConfig,
  planOf,
  prepareDirectory,
  standInBookies,
} from "./host-plan.ts";
import { checkHostRecord, hasHostRecord, readHostRecord, writeHostRecord } from "./host-record.ts";
import { ownPosition } from "./own-position.ts";
import { protectOwnZnodes } from "./own-znodes.ts";

interface Member extends Embedded {
  readonly plan: LocalServer;
  /** Settles once the server serves. Undefined until its start has begun. */
  started?: Promise<void>;
}

const failureCheckMs = 500;
const membersCheckMs = 200;
/** Each server stops before those that it needs. The chains are independent. */
const stopOrder: readonly (readonly Role[])[] = [
  ["log"],
  ["write-proxy", "bookie", "metadata"],
  ["broker-proxy", "broker", "name-server"],
];

/** A host changes the members of its groups with its own certificate, which lets it write their logs as a peer anyway. */
const authoriseHosts: Authorise = (identity, action) =>
  identity?.roles.includes("node") === true || authoriseByRole(identity, action);

function statusOf({ node }: Embedded): GroupStatus | undefined {
  const [group] = node?.groups.values() ?? [];
  return group?.status();
}

/** All servers of one host in this process, with one log and one HTTP port. */
export class HostProcess {
  private readonly config: HostConfig;
  private readonly logger: Logger;
  private readonly onFailure: (error: unknown) => void;
  /** By name. A stand-in bookie leaves once its entries have moved. */
  private readonly members = new Map<string, Member>();
  private readonly metrics = new Map<string, ProcessMetrics>();
  /** What the process is waiting for. It is not ready while there is any. */
  private readonly waits = new Set<StartupWait>();
  private state: "starting" | "serving" | "stopping" = "starting";
  private readonly closers: (() => unknown)[] = [];
  private position: number | undefined;

  /** @param onFailure is called when a server can no longer work. The process must then exit. */
  constructor(config: HostConfig, logger: Logger, onFailure: (error: unknown) => void) {
    this.config = config;
    this.logger = logger;
    this.onFailure = onFailure;
  }

  /** This machine's position among the hosts, once `start` has found it. */
  get self(): number | undefined {
    return this.position;
  }

  /**
   * Waits for the other hosts for as long as it takes. Services that need none serve meanwhile.
   * @throws LogError. Some servers may be running then, so the process must exit.
   */
  async start(): Promise<void> {
    const { directory, hosts } = this.config;
    refuseDevDirectory(directory);
    this.closers.push(await claimDirectory(directory));
    const self = this.config.self ?? (await this.until("finding this machine", () => ownPosition(hosts)));
    this.position = self;
    const config = { ...this.config, self };
    await this.create(config).catch((error: unknown) => Promise.reject(directoryError(directory, error)));
    await this.serveHttp(config);
    const timer = setInterval(() => this.checkFailures(), failureCheckMs);
    this.closers.push(() => clearInterval(timer));
    for (const member of this.members.values())
      if (member.node !== undefined) this.inBackground(this.completeGroup(config, member));
    await Promise.all([
      this.startRoles("log"),
      this.startRoles("metadata").then(() => this.startStreams(config)),
      this.startRoles("name-server", "broker", "broker-proxy"),
    ]);
    this.state = "serving";
  }

  /** Checks the whole configuration before anything is recorded or started. */
  private async create(config: OwnConfig): Promise<void> {
    const { directory, hosts, self, services, environment, tlsDirectory } = config;
    const record = { hosts, self, services, isRestoring: false };
    if (hasHostRecord(directory)) checkHostRecord(directory, readHostRecord(directory), record);
    const plans = planOf(config);
    const files = prepareDirectory(config);
    const authorise = tlsDirectory === undefined ? undefined : authoriseHosts;
    for (const plan of plans) {
      const logger = this.logger.child({ server: plan.name });
      const embedded = await embed(plan, {
        directory: files,
        logger,
        environment,
        authorise,
        sharesMetrics: true,
      });
      for (const warning of embedded.warnings ?? []) logger.warn(warning);
      this.members.set(plan.name, { ...embedded, plan });
      this.metrics.set(plan.name, await embedded.monitor.sharedMetrics());
    }
    writeHostRecord(directory, record);
  }

  private async serveHttp(config: OwnConfig): Promise<void> {
    const own = config.hosts[config.self] as Host;
    const { httpHost: host = own.name, httpPort: port = portOf(own, "http") } = config;
    if (port === 0) return;
    await this.until(`resolving ${host}`, () => checkOwnHost(host));
    const { tls } = readAccess(credentialsOf(config, nodeIdOf("log", config.self)));
    const metrics = new ProcessMetrics({ version, tls });
    metrics.start();
    const pages: Pages = {
      notReady: () => this.notReady(),
      metrics: (audience) => mergedMetrics(metrics, this.metrics, audience),
      isStarved: () => [...this.members.values()].some(({ monitor }) => monitor.isStarved()),
    };
    const http = new HttpServer(pages, isLoopback(host) ? undefined : tls);
    await http.listen({ host, port });
    this.closers.push(
      () => http.close(),
      () => metrics.close(),
    );
  }

  notReady(): readonly string[] {
    if (this.state === "stopping") return ["the process is stopping"];
    const reasons = [...this.waits].flatMap(({ reason }) => reason ?? []);
    for (const [name, { monitor, started }] of this.members)
      if (started !== undefined) reasons.push(...monitor.notReady().map((reason) => `${name}: ${reason}`));
    return reasons.length === 0 && this.state === "starting" ? ["the process is starting"] : reasons;
  }

  private withRole(role: Role): Member[] {
    return [...this.members.values()].filter(({ plan }) => plan.role === role);
  }

  private startMember(member: Member): Promise<void> {
    member.started = member.server.start();
    return member.started;
  }

  /** One role after another. */
  private async startRoles(...roles: readonly Role[]): Promise<void> {
    for (const role of roles)
      await Promise.all(this.withRole(role).map((member) => this.startMember(member)));
  }

  private async startStreams(config: OwnConfig): Promise<void> {
    const [own] = this.withRole("bookie");
    if (own === undefined) return;
    // A bookie that has joined proves that the cluster was formatted. If its metadata is lost, we must not hide that.
    if (!fs.existsSync(path.join(config.directory, own.plan.name, "ledgers", ledgerFiles.cookie))) {
      const access = readAccess(credentialsOf(config, nodeIdOf("bookie", config.self)));
      await this.until("creating the namespace of the streams", () =>
        provision(metadataOn(config.hosts), access).catch((error: unknown) => {
          const isRace = isMetadataFault(error, "node-exists") || isMetadataFault(error, "bad-version");
          throw isRace ? new LogError("unavailable", "another host is creating the namespace") : error;
        }),
      );
    }
    const changed = await this.until("protecting the cluster's znodes", () => protectOwnZnodes(config));
    if (changed > 0) this.logger.info(`protected ${changed} znodes that were created without TLS`);
    const retiring = config.hosts.length === 1 ? [] : await this.enrolledStandIns(config);
    await this.startRoles("bookie", "write-proxy");
    if (retiring.length > 0) this.inBackground(this.retire(config, retiring));
  }

  /** A bookie that was decommissioned refuses to start. */
  private async enrolledStandIns(config: OwnConfig): Promise<readonly Member[]> {
    const enrolled: Member[] = [];
    for (const member of standInBookies.flatMap((name) => this.members.get(name) ?? [])) {
      const { name } = member.plan;
      const { isEnrolled } = await import("./growth.ts");
      if (await this.until(`looking up ${name}`, () => isEnrolled(config, name))) enrolled.push(member);
      else {
        this.logger.warn(`${name} is no longer in the cluster: delete ${path.join(config.directory, name)}`);
        this.forget(name);
      }
    }
    return enrolled;
  }

  private async retire(config: OwnConfig, bookies: readonly Member[]): Promise<void> {
    const { retireBookie } = await import("./growth.ts");
    for (const { plan, server } of bookies) {
      await this.until(`moving the ledgers of ${plan.name} to the other hosts`, async () => {
        await retireBookie(config, plan.name);
        this.forget(plan.name);
        await server.stop();
        await fs.promises.rm(path.join(config.directory, plan.name), { recursive: true, force: true });
      });
      this.logger.info(`${plan.name} is decommissioned: the other hosts have its entries`);
    }
  }

  private forget(name: string): void {
    this.members.delete(name);
    this.metrics.delete(name);
  }

  /** Records this host's address in a group, and adds the other hosts to one that was created alone. */
  private async completeGroup(config: OwnConfig, member: Member): Promise<void> {
    for (; this.state !== "stopping"; await pause(membersCheckMs)) {
      const status = statusOf(member);
      if (status?.standing !== "member" || status.opening !== undefined || status.members.length === 0)
        continue;
      const changes = missingMembers(config, member.plan, status);
      if (changes.length === 0 && status.leader !== "") return;
      if (changes.length === 0) continue;
      const { addMembers } = await import("./growth.ts");
      await this.until(`changing the members of ${member.plan.name}`, () =>
        addMembers(config, member.plan, status),
      );
      return this.logger.info(
        { server: member.plan.name },
        `recorded ${changes.map((one) => one.join("=")).join(", ")}`,
      );
    }
  }

  private inBackground(work: Promise<void>): void {
    work.catch((error: unknown) => this.state === "stopping" || this.onFailure(error));
  }

  private async until<T>(reason: string, attempt: () => Promise<T>): Promise<T> {
    const wait = new StartupWait(this.logger);
    if (this.state === "stopping") wait.cancel();
    this.waits.add(wait);
    try {
      return await wait.until(reason, attempt);
    } finally {
      this.waits.delete(wait);
    }
  }

  private checkFailures(): void {
    if (this.state === "stopping") return;
    for (const [name, member] of this.members) {
      const status = statusOf(member);
      const failure = status?.standing === "failed" ? status.reason : member.server.failure;
      if (failure !== undefined) this.onFailure(new LogError("disk-error", `${name} has failed: ${failure}`));
    }
  }

  describe(): string {
    const { services, hosts, directory } = this.config;
    return `serving ${services.join(", ")} on ${hostsText(hosts.slice(this.self).slice(0, 1))}, with the data in ${directory}`;
  }

  async stop(): Promise<void> {
    this.state = "stopping";
    for (const wait of this.waits) wait.cancel();
    await Promise.all(
      stopOrder.map(async (roles) => {
        for (const role of roles) await Promise.all(this.withRole(role).map(({ server }) => server.stop()));
      }),
    );
    for (const close of this.closers.toReversed()) await close();
  }
}
