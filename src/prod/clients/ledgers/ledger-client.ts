import type { Done } from "../../../core/base/task.ts";
import { isAbsent } from "../../../core/io/current-metadata.ts";
import type { LedgerPorts } from "../../../core/ledger/client/bookies.ts";
import type { LedgerReader } from "../../../core/ledger/client/ledger-reader.ts";
import type { LedgerWriter } from "../../../core/ledger/client/ledger-writer.ts";
import { Ledgers } from "../../../core/ledger/client/ledgers.ts";
import { LedgerFault } from "../../../core/ledger/fault.ts";
import { SystemClock } from "../../platform/ports/clock.ts";
import { HostRandom } from "../../platform/ports/random.ts";
import { defaultLedgersRoot } from "../../platform/process/defaults.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import { Turns } from "../../platform/process/turn.ts";
import { checkedLimits } from "../common/call-options.ts";
import { type CallLimits, Calls, type RunningCall } from "../common/calls.ts";
import {
  checkedObject,
  checkedText,
  checkedTimeoutMs,
  checkedZkServers,
  checkKeys,
} from "../common/client-input.ts";
import type { CallOptions } from "../common/client-options.ts";
import { readAccess } from "../common/cluster-access.ts";
import { warnOnce } from "../common/command-access.ts";
import { waitForMetadata } from "../metadata/wait-for-metadata.ts";
import { ZookeeperMetadata } from "../metadata/zookeeper-metadata.ts";
import { bookieNetwork } from "./bookie-network.ts";
import { type ClientContext, faultFor } from "./client-context.ts";
import { argument, checkedCreate, checkedLedgerId, checkedOpen } from "./ledger-input.ts";
import {
  type CreateLedgerOptions,
  clientOptionNames,
  createOptionNames,
  type LedgerClientOptions,
  type OpenLedgerOptions,
  openOptionNames,
} from "./ledger-options.ts";
import { ReadHandle } from "./read-handle.ts";
import { WriteHandle } from "./write-handle.ts";

/** How long the first call waits for a metadata server. */
const connectMsMax = 10_000;
/** The default of Apache BookKeeper, and of a bookie's `zkLedgersRootPath`. */
const bookKeeperRoot = "/ledgers";

/**
 * The client API for ledgers on a cluster of bookies, ours or Apache BookKeeper's. A client caches its
 * connections and its session, so create one and share it.
 */
export class LedgerClient {
  private readonly servers: string;
  private readonly turns = new Turns();
  private readonly metadata: ZookeeperMetadata;
  private readonly ports: LedgerPorts;
  /** Replaced at most once, by `findRoot`, before any call uses it. */
  private ledgers: Ledgers;
  private readonly hasRoot: boolean;
  private readonly context: ClientContext;
  /** Three hosts have three bookies, and must tolerate the loss of one. */
  private readonly hasNoSpare: boolean;
  private isClosed = false;
  private connecting: Promise<void> | undefined;

  /** @throws LedgerFault bad-arguments. */
  constructor(options: LedgerClientOptions = {}) {
    const { zkServers, ledgersRoot, zkTimeoutMs, timeoutMs } = argument(() => checkedClient(options));
    const access = argument(() => readAccess(options));
    this.servers = zkServers;
    this.hasNoSpare = options.hosts !== undefined;
    const clock = new SystemClock(this.turns);
    const session = { servers: zkServers, sessionTimeoutMs: zkTimeoutMs, access, identityPath: ledgersRoot };
    this.metadata = new ZookeeperMetadata({ ...session, followsMembers: true }, clock, this.turns);
    const network = bookieNetwork(this.turns, access);
    this.ports = { clock, network, random: new HostRandom(), metadata: this.metadata, distrusted: warnOnce };
    this.hasRoot = ledgersRoot !== undefined;
    this.ledgers = new Ledgers(this.ports, { root: ledgersRoot ?? bookKeeperRoot });
    this.context = {
      turns: this.turns,
      calls: new Calls(
        clock,
        this.turns,
        ({ code, message, cause, isUncertain }) =>
          new LedgerFault(code, message, cause, isUncertain ? "unknown" : undefined),
      ),
      limits: this.ledgers.limits,
      isClosed: () => this.isClosed,
      awaitedMetadata: () => this.metadata.awaited,
      callLimits: (given, names) => argument(() => checkedLimits(given, timeoutMs, names)),
    };
    this.metadata.retryWindow = () => this.context.calls.retryWindow();
  }

  /**
   * Creates a ledger, with this client as its only writer. @throws LedgerFault not-enough-bookies,
   * ledger-exists, ...
   */
  async create(options: CreateLedgerOptions = {}): Promise<WriteHandle> {
    const limits = this.context.callLimits(options, createOptionNames);
    const allowsAbsentBookies = this.hasNoSpare && options.ensembleSize === undefined;
    const checked = { ...checkedCreate(options), allowsAbsentBookies };
    const writer = await this.call<LedgerWriter>(limits, (done, call) => {
      call.abandon = () => "an empty ledger may have been created";
      this.ledgers.create(checked, (error, created) => {
        // The caller will never get this writer, so do not leave its ledger open.
        if (call.isOver && error === undefined) created.close(() => undefined);
        done(error, created);
      });
    });
    return new WriteHandle(writer, this.context);
  }

  /**
   * Opens a ledger for reading. A ledger that is still open is first recovered and closed, unless `recover`
   * is false.
   */
  async open(ledgerId: bigint | number, options: OpenLedgerOptions = {}): Promise<ReadHandle> {
    const id = checkedLedgerId(ledgerId);
    const limits = this.context.callLimits(options, openOptionNames);
    const checked = checkedOpen(options);
    const reader = await this.call<LedgerReader>(limits, (done, call) => {
      call.waitingFor = () =>
        this.metadata.awaited ?? `the metadata servers at ${this.servers} or the bookies of ledger ${id}`;
      if (checked.recover)
        call.abandon = () => `ledger ${id} may have been fenced, and opening it again is safe`;
      this.ledgers.open(id, checked, done);
    });
    return new ReadHandle(reader, this.context);
  }

  /** @returns whether the ledger existed. Its bookies reclaim the disk space later. */
  async delete(ledgerId: bigint | number, options?: CallOptions): Promise<boolean> {
    const id = checkedLedgerId(ledgerId);
    return await this.call<boolean>(this.context.callLimits(options), (done, call) => {
      call.abandon = () => `ledger ${id} may have been deleted`;
      this.ledgers.remove(id, done);
    });
  }

  /**
   * Cancels all calls and closes all connections. Open ledgers stay open: the next client to open one
   * recovers and closes it, keeping every acknowledged entry.
   */
  async close(): Promise<void> {
    if (this.isClosed) return;
    this.isClosed = true;
    this.turns.enter();
    this.ledgers.close();
    await new Promise<void>((resolve) => this.metadata.close(() => resolve()));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  private call<T>(limits: CallLimits, start: (done: Done<T>, call: RunningCall) => void): Promise<T> {
    return this.context.calls.runAfter<void, T>(
      { ...limits, waitingFor: () => this.metadata.awaited ?? `the metadata servers at ${this.servers}` },
      () => (this.isClosed ? Promise.resolve() : this.connected()),
      (_, done, call) => start((error, value) => done(error && faultFor(this.context, error), value), call),
    );
  }

  private connected(): Promise<void> {
    this.connecting ??= waitForMetadata(this.metadata, this.servers, connectMsMax)
      .then(() => (this.hasRoot ? undefined : this.findRoot()))
      .catch((error: Error) => {
        this.connecting = undefined;
        if (error instanceof LedgerFault) throw error;
        throw faultFor(this.context, new LedgerFault("metadata-unavailable", error.message, error));
      });
    return this.connecting;
  }

  /** Bookies that are started by hand have BookKeeper's root, and those of `serve all` and `dev` have that of the commands. */
  private async findRoot(): Promise<void> {
    const roots = [bookKeeperRoot, defaultLedgersRoot];
    for (const root of roots) {
      this.turns.enter();
      if (await promisedTask(isAbsent(this.metadata, `${root}/available`))) continue;
      if (this.isClosed) return;
      this.turns.enter();
      this.ledgers.close();
      this.ledgers = new Ledgers(this.ports, { root });
      return this.metadata.identifyBy(root);
    }
    throw new LedgerFault("bad-metadata", `there is no BookKeeper cluster at ${roots.join(" or ")}`);
  }
}

interface ClientSettings extends Pick<CallLimits, "timeoutMs"> {
  readonly zkServers: string;
  /** Undefined if it depends on the cluster. */
  readonly ledgersRoot: string | undefined;
  readonly zkTimeoutMs: number;
}

function checkedClient(options: LedgerClientOptions): ClientSettings {
  checkKeys(checkedObject("options", options), clientOptionNames);
  const zkServers = checkedZkServers(options);
  const defaultRoot = options.zkServers === undefined ? defaultLedgersRoot : bookKeeperRoot;
  const ledgersRoot = checkedText("ledgersRoot", options.ledgersRoot ?? defaultRoot);
  if (!/^(\/[^/\s]+)+$/.test(ledgersRoot))
    throw new LedgerFault("bad-arguments", `ledgersRoot is ${JSON.stringify(ledgersRoot)}; allowed: a path`);
  const timeoutMs = options.timeoutMs === undefined ? undefined : checkedTimeoutMs(options.timeoutMs);
  return {
    zkServers,
    ledgersRoot:
      (options.ledgersRoot ?? options.zkServers ?? options.hosts) === undefined ? undefined : ledgersRoot,
    timeoutMs,
    zkTimeoutMs: checkedTimeoutMs(options.zkTimeoutMs ?? 10_000, "zkTimeoutMs"),
  };
}
