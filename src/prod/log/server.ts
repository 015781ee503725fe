import * as v8 from "node:v8";
import type { Logger } from "pino";
import { LogError } from "../../core/base/errors.ts";
import type { Application } from "../../core/commitlog/application.ts";
import type { Trace, TraceEvent } from "../../core/io/trace.ts";
import type { PeerAddress } from "../../core/node/config.ts";
import { Node } from "../../core/node/node.ts";
import type { GroupStatus } from "../../core/node/status.ts";
import type { CommandOf, OutcomeOf } from "../../core/program/codec.ts";
import { isLoopback, originOf } from "../base/address.ts";
import { exitCodes } from "../base/exit-codes.ts";
import { Turns } from "../base/turn.ts";
import { version } from "../base/version.ts";
import type { CallOptions, ReadOptions } from "../client/client-options.ts";
import { checkServerOptions } from "../config/option-names.ts";
import { LogService } from "../grpc/log-service.ts";
import { Metrics } from "../metrics/metrics.ts";
import { SystemClock } from "../ports/clock.ts";
import { FileDisk } from "../ports/disk.ts";
import { HostRandom } from "../ports/random.ts";
import { DescriptorReserve } from "../service/descriptor-reserve.ts";
import { HttpServer } from "../service/http.ts";
import type { LogFile } from "../service/log-file.ts";
import { fanOut, makeLogger, TraceLog } from "../service/logging.ts";
import { TcpNetwork } from "../service/network.ts";
import { nodesOf, PeerReachability } from "../service/peer-reachability.ts";
import { onRotateSignal } from "../service/rotate-signals.ts";
import type { ServerMessage } from "../service/server-message.ts";
import { serverNetwork } from "../service/server-network.ts";
import { startFault } from "../service/start-fault.ts";
import { progressText, withStartupProgress } from "../service/startup-progress.ts";
import { exitBySignal, forceExitAfter, onStopSignal, threadsIdle } from "../service/stop-signals.ts";
import type { TlsMaterial } from "../tls/tls-files.ts";
import type { Authorise } from "../tls/tls-identity.ts";
import { authoriseByRole } from "../tls/tls-identity.ts";
import { logContained } from "../wire/contained-log.ts";
import { clientsMax } from "../wire/port-guard.ts";
import type { ServerConfig } from "./config.ts";
import { ProgramCalls, withProgram } from "./program-calls.ts";

const noDescriptors = "the process has no file descriptor left (ulimit -n)";

export interface QuorumServerOptions<P extends Application = Application> {
  /** Creates the program that runs on this node's log. See docs/PROGRAMS.md. */
  readonly application?: () => P;
  /** Receives trace events, in addition to the log and the metrics. */
  readonly listener?: Trace;
  /** Called before each progress line of a slow startup, once the node has locked its directory. */
  readonly slow?: () => void;
  /** Authorises clients when TLS is enabled. By default the roles in their certificates decide. */
  readonly authorise?: Authorise;
}

/** A node in this process, with its disk, network, metrics and HTTP endpoints. */
export class QuorumServer<P extends Application = Application> {
  readonly config: ServerConfig;
  readonly node: Node;
  readonly metrics: Metrics;
  readonly logger: Logger;
  private readonly disk: FileDisk;
  private readonly program: ProgramCalls<P> | undefined;
  private readonly http: HttpServer;
  private readonly reserve: DescriptorReserve;
  private readonly refusals = new PeerRefusals();
  private readonly slow: (() => void) | undefined;
  private hasStarted = false;
  private stopping = false;

  constructor(requested: ServerConfig, logger: Logger, options: QuorumServerOptions<P> = {}) {
    checkServerOptions(options);
    if (options.authorise !== undefined && requested.tls === undefined)
      logger.warn("the option authorise has no effect without TLS: set tlsCert, tlsKey and tlsCa");
    const { listener, authorise = authoriseByRole } = options;
    this.slow = options.slow;
    const application = options.application?.();
    const { limits } = requested.node;
    const connectionsMax = Math.min(limits.connectionsMax, clientsMax());
    const node = { ...withProgram(requested.node, application), limits: { ...limits, connectionsMax } };
    const config = { ...requested, node };
    this.config = config;
    this.logger = logger;
    const turns = new Turns();
    const gauges = (): GroupStatus[] => [...this.node.groups.values()].map((group) => group.status());
    const peers = (): readonly PeerAddress[] => nodesOf(this.node);
    const { self } = config.node;
    const reachability = new PeerReachability(() => peers().filter((peer) => peer.node !== self), logger);
    this.metrics = new Metrics({
      version,
      groups: gauges,
      connections: () => this.node.clientConnections,
      peers: () => reachability.peers(),
      directory: config.dataDirectory,
      tls: config.tls?.material,
    });
    this.disk = new FileDisk(config.dataDirectory, turns, this.metrics.disk, (file) =>
      logger.warn({ file }, "no file descriptor is left, and the log is waiting for one: see ulimit -n"),
    );
    this.reserve = new DescriptorReserve((starved) => {
      if (starved) logger.warn(`${noDescriptors}; rejecting new connections`);
      else logger.info("file descriptors are available again");
    });
    const isStarved = (): boolean => this.reserve.isStarved;
    const service = new LogService(
      () => this.node,
      turns,
      () => this.notReady().length === 0,
    );
    service.contained = logContained(logger);
    const trace = fanOut([
      this.metrics,
      new TraceLog(this.logger),
      this.refusals,
      ...(listener === undefined ? [] : [listener]),
    ]);
    const { turnedAway: rejectedConnections } = this.metrics;
    const networkOptions = serverNetwork({ config, peers, authorise, logger, rejectedConnections, trace });
    const clock = new SystemClock(turns);
    const tcp = reachability.watch(
      new TcpNetwork({ ...networkOptions, turns, logService: service, isStarved }),
    );
    this.program = application && new ProgramCalls({ application, config: config.node, clock, turns, tcp });
    this.node = new Node(config.node, {
      clock,
      disk: this.disk,
      network: this.program?.network ?? tcp,
      random: new HostRandom(),
      trace,
      contained: service.contained,
    });
    this.http = new HttpServer(
      {
        notReady: () => this.notReady(),
        metrics: () => this.metrics.registry.metrics(),
        isStarved,
      },
      this.httpTls,
    );
  }

  /** Health and metrics use TLS unless they are served on loopback. */
  private get httpTls(): TlsMaterial | undefined {
    return isLoopback(this.config.httpHost) ? undefined : this.config.tls?.material;
  }

  /**
   * Can be called only once. To restart a node, create a new server.
   * @throws LogError if the directory or a port is in use, the directory belongs to another node, or the disk
   * fails.
   */
  async start(): Promise<void> {
    const { config } = this;
    if (this.hasStarted || this.stopping) {
      const { self } = config.node;
      const state = `node ${self} was already ${this.stopping ? "stopped" : "started"}`;
      throw new Error(`${state}, and a QuorumServer starts only once: create a new one to restart the node`);
    }
    this.hasStarted = true;
    for (const warning of config.warnings) this.logger.warn(warning);
    const origin = config.settings.find(({ key }) => key === "storePathRootDir")?.origin ?? "default";
    const place = { value: config.dataDirectory, origin };
    const settled = (call: (done: (error: Error | undefined) => void) => void): Promise<void> =>
      new Promise((resolve, reject) => {
        call((error) => (error === undefined ? resolve() : reject(startFault(place, error))));
      });
    try {
      await settled((done) => this.disk.makeDirectory("", done));
      this.reserve.start();
      await this.http.listen({ host: config.httpHost, port: config.httpPort });
      const started = (): Promise<void> => settled((done) => this.node.start(done));
      await withStartupProgress(this.node, this.logger, started, { slow: this.slow });
    } catch (error) {
      this.close();
      throw error;
    }
    const http = originOf(this.httpTls === undefined ? "http" : "https", config.httpHost, config.httpPort);
    const tls = config.tls !== undefined;
    this.logger.info(
      { listen: config.node.listen, tls, http, data: config.dataDirectory, version },
      "started",
    );
  }

  /**
   * Proposes a command to the group, through whichever node is leader. A command that is retried after an
   * election is still applied only once.
   * @returns the program's outcome, once the command is committed and applied.
   * @throws what the program's `decode` throws, such as a Refusal; LogError `outcome-unknown` if the command
   * may have been applied, or may still be.
   */
  propose(command: CommandOf<P>, options?: CallOptions): Promise<OutcomeOf<P>> {
    return this.calls.propose(command, options);
  }

  /**
   * Queries this node's state, once it has applied everything that was committed before the call.
   * @param read must not modify the state, and must return its result synchronously.
   * @param options `linearizable: false` reads the local state immediately, which may be slightly stale.
   */
  query<T>(read: (program: P) => T, options?: ReadOptions): Promise<T> {
    return this.calls.query(read, options);
  }

  private get calls(): ProgramCalls<P> {
    if (this.program !== undefined) return this.program;
    throw new LogError(
      "bad-configuration",
      "this server has no program: pass an `application` to QuorumServer",
    );
  }

  /** Transfers leadership, and closes the log and the ports. */
  async stop(): Promise<void> {
    this.stopping = true;
    await this.program?.close();
    this.disk.stopWaitingForDescriptors();
    await new Promise<void>((resolve) => this.node.stop(resolve));
    this.close();
    this.logger.info("stopped");
  }

  /**
   * Abandons a startup because the process is about to exit. This is safe: nothing has been acknowledged yet.
   */
  async abandon(): Promise<void> {
    this.disk.abandon();
    await threadsIdle();
  }

  private close(): void {
    this.http.close();
    this.reserve.stop();
    this.metrics.close();
  }

  private notReady(): readonly string[] {
    if (this.stopping) return ["the node is stopping"];
    const reasons: string[] = [];
    if (this.reserve.isStarved || this.disk.isStarved) reasons.push(noDescriptors);
    const joins = this.config.node.groups.some(({ join }) => join === true);
    for (const group of this.node.groups.values()) {
      const { standing, reason, leader, waitingFor, removed, outdated, cluster, opening } = group.status();
      const waits = waitingFor.length === 0 ? "" : `; not heard from ${waitingFor.join(", ")}`;
      if (opening !== undefined) reasons.push(`group ${group.group} is starting: ${progressText(opening)}`);
      else if (removed || outdated) reasons.push(reason);
      else if (joins && cluster === "")
        reasons.push("the node is waiting to be added to a group: quorumlog log add ID=HOST:PORT");
      else if (standing !== "member") reasons.push(`group ${group.group} is ${standing}: ${reason}${waits}`);
      else if (leader === "") reasons.push(`group ${group.group} has no leader${waits}`);
    }
    // Peer refusals only explain why a node is not ready. They do not make a participating node unready.
    if (reasons.length > 0) reasons.push(...this.refusals.reasons());
    return reasons;
  }
}

/** A persistent refusal recurs within this time. */
const refusalMsMax = 10_000;

/**
 * Recent refusals between this node and its peers, with their reasons, such as a directory of another
 * cluster.
 */
class PeerRefusals implements Trace {
  readonly detailed = false;
  private readonly byPeer = new Map<string, { readonly reason: string; readonly at: number }>();

  emit(event: TraceEvent): void {
    if (event.kind !== "peer" || event.change === "surplus") return;
    const peer = `${event.group} ${event.peer}`;
    const reason = `peer ${event.peer} refused: ${event.reason}`;
    if (event.change === "refused") this.byPeer.set(peer, { reason, at: performance.now() });
    else this.byPeer.delete(peer);
  }

  reasons(): readonly string[] {
    const since = performance.now() - refusalMsMax;
    return [...this.byPeer.values()].filter(({ at }) => at >= since).map(({ reason }) => reason);
  }
}

/**
 * How much the old generation may grow between two full collections. V8 bases its limit on the live heap,
 * about 20 MiB for a node. Under load, uncommitted entries fill that several times per second, and full
 * collections took a third of all CPU time. See docs/PERFORMANCE.md.
 */
const heapGrowthPercent = 400;

/**
 * Runs one node until SIGTERM, SIGINT or the exit of its parent process. A second signal exits immediately.
 * @param notifyParent sends a message to the parent process.
 * @param logFile replaces standard error as the log, once the node has locked its directory.
 * @returns the exit code.
 * @throws LogError if the node cannot start.
 */
export async function runServer(
  config: ServerConfig,
  notifyParent: (news: ServerMessage) => void,
  logFile?: LogFile,
): Promise<number> {
  v8.setFlagsFromString(`--heap-growing-percent=${heapGrowthPercent}`);
  // By default the resolver waits five seconds for an unresponsive DNS server, on every lookup, before trying
  // the next.
  process.env["RES_OPTIONS"] ??= "timeout:1 attempts:2";
  const logger = makeLogger(config.logLevel, logFile ?? 2);
  // A server reports uncaught exceptions in its log.
  process.removeAllListeners("uncaughtException");
  process.on("uncaughtException", (error) => {
    logger.fatal({ err: error }, `stopped by an internal error: ${error.message}`);
    process.exit(exitCodes.internal);
  });
  onRotateSignal((signal) => {
    logFile?.reopen();
    const done = logFile === undefined ? "still logging to standard error" : "reopened the log file";
    logger.info(`${signal}: ${done}`);
  });
  const requested = stopRequested();
  const listener: Trace = {
    detailed: false,
    emit: (event) => {
      if (event.kind === "role") notifyParent({ type: "role", role: event.role, leader: event.leader });
      // The log file may have been lost with the node's other files, and the parent process watches standard
      // error.
      if (event.kind === "standing" && event.standing === "failed" && logFile !== undefined)
        process.stderr.write(`${event.node} has failed: ${event.reason}\n`);
    },
  };
  const server = new QuorumServer(config, logger, { listener, slow: () => logFile?.tryOpen() });
  const early = await Promise.race([server.start(), requested]);
  if (early !== undefined) {
    // Startup may take long, because it reads the log. Nothing has been acknowledged yet, and the next
    // startup begins again.
    logger.info(`${early}: exiting before startup has finished`);
    forceExitAfter(config.stopTimeoutMs, logger);
    await server.abandon();
    process.exit(exitCodes.ok);
  }
  logFile?.open();
  notifyParent({ type: "started" });
  const reason = await requested;
  logger.info(`${reason}: transferring leadership and stopping`);
  const deadline = forceExitAfter(config.stopTimeoutMs, logger);
  await server.stop();
  deadline.unref();
  return exitCodes.ok;
}

/** Resolves with the first reason to stop. A second signal kills the process. */
function stopRequested(): Promise<string> {
  return new Promise((resolve) => {
    onStopSignal((signal, again) => {
      if (again) exitBySignal(signal);
      resolve(signal);
    });
    // The nodes of `quorumlog start` must not outlive it, however it exits.
    process.once("disconnect", () => resolve("the parent process has exited"));
  });
}
