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
import type { ServerConfig } from "../config/config.ts";
import { checkServerOptions } from "../config/option-names.ts";
import { LogService } from "../grpc/log-service.ts";
import { Metrics } from "../metrics/metrics.ts";
import { SystemClock } from "../ports/clock.ts";
import { FileDisk } from "../ports/disk.ts";
import { HostRandom } from "../ports/random.ts";
import type { TlsMaterial } from "../tls/tls-files.ts";
import type { Authorise } from "../tls/tls-identity.ts";
import { authoriseByRole } from "../tls/tls-identity.ts";
import { logContained } from "../wire/contained-log.ts";
import { clientsMax } from "../wire/port-guard.ts";
import { DescriptorReserve } from "./descriptor-reserve.ts";
import { HttpServer } from "./http.ts";
import type { LogFile } from "./log-file.ts";
import { fanOut, makeLogger, TraceLog } from "./logging.ts";
import { TcpNetwork } from "./network.ts";
import { openingText, tellOpening } from "./opening.ts";
import { nodesOf, PeerReach } from "./peer-reach.ts";
import { ProgramCalls, withProgram } from "./program-calls.ts";
import { onRotateSignal } from "./rotate-signals.ts";
import { serverNetwork } from "./server-network.ts";
import type { ServerNews } from "./server-news.ts";
import { startFault } from "./start-fault.ts";
import { endBy, leaveBy, onStopSignal, threadsIdle } from "./stop-signals.ts";

const noDescriptors = "the process has no file descriptor left (ulimit -n)";

export interface QuorumServerOptions<P extends Application = Application> {
  /** Makes the program that lives on the log of this node's group: see docs/PROGRAMS.md. */
  readonly application?: () => P;
  /** Hears the trace beside log and metrics. */
  readonly listener?: Trace;
  /** Told when a start takes long that has its directory for itself, before the log says so. */
  readonly slow?: () => void;
  /** What clients may do, where the port speaks TLS; by default what their certificates' roles say. */
  readonly authorise?: Authorise;
}

/** One node of this process, with everything around it. */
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
  private begun = false;
  private stopping = false;

  constructor(asked: ServerConfig, logger: Logger, options: QuorumServerOptions<P> = {}) {
    checkServerOptions(options);
    if (options.authorise !== undefined && asked.tls === undefined)
      logger.warn("the option authorise has no effect without TLS: set tlsCert, tlsKey and tlsCa");
    const { listener, authorise = authoriseByRole } = options;
    this.slow = options.slow;
    const application = options.application?.();
    const { limits } = asked.node;
    const connectionsMax = Math.min(limits.connectionsMax, clientsMax());
    const node = { ...withProgram(asked.node, application), limits: { ...limits, connectionsMax } };
    const config = { ...asked, node };
    this.config = config;
    this.logger = logger;
    const turns = new Turns();
    const gauges = (): GroupStatus[] => [...this.node.groups.values()].map((group) => group.status());
    const peers = (): readonly PeerAddress[] => nodesOf(this.node);
    const { self } = config.node;
    const reach = new PeerReach(() => peers().filter((peer) => peer.node !== self), logger);
    this.metrics = new Metrics({
      version,
      groups: gauges,
      connections: () => this.node.clientConnections,
      peers: () => reach.peers(),
      directory: config.dataDirectory,
      tls: config.tls?.material,
    });
    this.disk = new FileDisk(config.dataDirectory, turns, this.metrics.disk, (file) =>
      logger.warn({ file }, "no file descriptor is left, and the log waits for one: see ulimit -n"),
    );
    this.reserve = new DescriptorReserve((starved) => {
      if (starved) logger.warn(`${noDescriptors}; new connections are turned away`);
      else logger.info("there are file descriptors again");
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
    const { turnedAway } = this.metrics;
    const told = serverNetwork({ config, peers, authorise, logger, turnedAway, trace });
    const clock = new SystemClock(turns);
    const tcp = reach.watch(new TcpNetwork({ ...told, turns, logService: service, isStarved }));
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

  /** Health and metrics are encrypted where others than this machine ask for them. */
  private get httpTls(): TlsMaterial | undefined {
    return isLoopback(this.config.httpHost) ? undefined : this.config.tls?.material;
  }

  /**
   * Once: who wants the node back makes another server.
   * @throws LogError: the directory or a port is in use, the directory is another's, the disk fails.
   */
  async start(): Promise<void> {
    const { config } = this;
    if (this.begun || this.stopping) {
      const { self } = config.node;
      const state = `node ${self} was ${this.stopping ? "stopped" : "started"} already`;
      throw new Error(`${state}, and a QuorumServer starts once: make a new one to start the node again`);
    }
    this.begun = true;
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
      await tellOpening(this.node, this.logger, started, { slow: this.slow });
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
   * Has the group carry out a command, whichever node leads. What is sent again after an election still happens once.
   * @returns the program's outcome, once the command is committed and applied.
   * @throws what the program's `decode` throws, such as a Refusal; LogError: `outcome-unknown` when the command may have been
   *   carried out, or may be yet.
   */
  propose(command: CommandOf<P>, options?: CallOptions): Promise<OutcomeOf<P>> {
    return this.calls.propose(command, options);
  }

  /**
   * Asks the state on this node, which has by then all that was committed before the call.
   * @param ask looks at the state and changes nothing; it gives its answer at once, not a promise.
   * @param options `linearizable: false` asks the state as it is here, at no cost: it may be a little old.
   */
  query<T>(ask: (program: P) => T, options?: ReadOptions): Promise<T> {
    return this.calls.query(ask, options);
  }

  private get calls(): ProgramCalls<P> {
    if (this.program !== undefined) return this.program;
    throw new LogError("bad-configuration", "no program lives here: give QuorumServer an `application`");
  }

  /** Hands leadership over, closes the log and the ports. */
  async stop(): Promise<void> {
    this.stopping = true;
    await this.program?.close();
    this.disk.waitNoMore();
    await new Promise<void>((resolve) => this.node.stop(resolve));
    this.close();
    this.logger.info("stopped");
  }

  /** Leaves a start where it is: the process is about to end, and nobody was promised anything yet. */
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
      if (opening !== undefined) reasons.push(`group ${group.group} is starting: ${openingText(opening)}`);
      else if (removed || outdated) reasons.push(reason);
      else if (joins && cluster === "")
        reasons.push("the node waits until a group adds it: quorumlog log add ID=HOST:PORT");
      else if (standing !== "member") reasons.push(`group ${group.group} is ${standing}: ${reason}${waits}`);
      else if (leader === "") reasons.push(`group ${group.group} has no leader${waits}`);
    }
    // A node that takes part all the same is ready, whatever a third one thinks of it.
    if (reasons.length > 0) reasons.push(...this.refusals.reasons());
    return reasons;
  }
}

/** A refusal that lasts comes again within this time. */
const refusalMsMax = 10_000;

/** The peers that turn this node away, or that it turns away, and why: a directory of another cluster, say. */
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
 * How much the old part of the heap may grow between two full collections. The engine's own measure is what is left
 * after one, some 20 MiB at a node, and under load entries that wait to be committed fill as much several times a second:
 * a third of all processor time went into full collections. docs/PERFORMANCE.md has the figures.
 */
const heapGrowthPercent = 400;

/**
 * Runs one node until SIGTERM, SIGINT or the end of the process that started it; the second signal ends it at once.
 * @param tell what the process that started this one wants to know.
 * @param logFile where the log goes instead of standard error, once the directory is this node's.
 * @returns the exit code.
 * @throws LogError when the node cannot start.
 */
export async function runServer(
  config: ServerConfig,
  tell: (news: ServerNews) => void,
  logFile?: LogFile,
): Promise<number> {
  v8.setFlagsFromString(`--heap-growing-percent=${heapGrowthPercent}`);
  // The system waits five seconds for a name server that is silent, each time, before it asks the next one.
  process.env["RES_OPTIONS"] ??= "timeout:1 attempts:2";
  const logger = makeLogger(config.logLevel, logFile ?? 2);
  // A server tells it in its log.
  process.removeAllListeners("uncaughtException");
  process.on("uncaughtException", (error) => {
    logger.fatal({ err: error }, `stopped by a fault of its own: ${error.message}`);
    process.exit(exitCodes.internal);
  });
  onRotateSignal((signal) => {
    logFile?.reopen();
    const done = logFile === undefined ? "the log goes on to standard error" : "opened the log file anew";
    logger.info(`${signal}: ${done}`);
  });
  const asked = askedToStop();
  const listener: Trace = {
    detailed: false,
    emit: (event) => {
      if (event.kind === "role") tell({ type: "role", role: event.role, leader: event.leader });
      // Its log may be gone with its other files, and whoever started it looks elsewhere.
      if (event.kind === "standing" && event.standing === "failed" && logFile !== undefined)
        process.stderr.write(`${event.node} has failed: ${event.reason}\n`);
    },
  };
  const server = new QuorumServer(config, logger, { listener, slow: () => logFile?.tryOpen() });
  const early = await Promise.race([server.start(), asked]);
  if (early !== undefined) {
    // The whole log is read at a start, which may take long. Nobody was promised anything yet, and the next one begins anew.
    logger.info(`${early}: leaving before it has started`);
    leaveBy(config.stopTimeoutMs, logger);
    await server.abandon();
    process.exit(exitCodes.ok);
  }
  logFile?.open();
  tell({ type: "started" });
  const reason = await asked;
  logger.info(`${reason}: handing leadership over and stopping`);
  const late = leaveBy(config.stopTimeoutMs, logger);
  await server.stop();
  late.unref();
  return exitCodes.ok;
}

/** The first reason to stop; a second signal ends the process. */
function askedToStop(): Promise<string> {
  return new Promise((resolve) => {
    onStopSignal((signal, again) => {
      if (again) endBy(signal);
      resolve(signal);
    });
    // Nodes of `quorumlog start` do not outlive it, whatever became of it.
    process.once("disconnect", () => resolve("the process that started it is gone"));
  });
}
