import { AsyncLocalStorage } from "node:async_hooks";
import { randomUUID } from "node:crypto";
import { hostname } from "node:os";
import { LogError } from "../../../core/base/errors.ts";
import type { Done } from "../../../core/base/task.ts";
import { millisecond } from "../../../core/base/units.ts";
import { closedFault, LockFault } from "../../../core/lock/fault.ts";
import { lockPath } from "../../../core/lock/lock-znodes.ts";
import { Locks } from "../../../core/lock/locks.ts";
import { SystemClock } from "../../platform/ports/clock.ts";
import { HostRandom } from "../../platform/ports/random.ts";
import { Turns } from "../../platform/process/turn.ts";
import { checkedLimits } from "../common/call-options.ts";
import { Calls, type RunningCall } from "../common/calls.ts";
import {
  checkedObject,
  checkedText,
  checkedTimeoutMs,
  checkedZkServers,
  checkKeys,
} from "../common/client-input.ts";
import type { CallOptions } from "../common/client-options.ts";
import { readAccess } from "../common/cluster-access.ts";
import { clusterOptionNames } from "../common/cluster-options.ts";
import { warnOnce } from "../common/command-access.ts";
import { checkingLease } from "../common/leased-signal.ts";
import { waitForMetadata } from "../metadata/wait-for-metadata.ts";
import { ZookeeperMetadata } from "../metadata/zookeeper-metadata.ts";
import type { Lock, LockClientOptions } from "./lock-options.ts";

/** How long the first call waits for a metadata server, and the default timeout of `tryAcquire`. */
const connectMsMax = 10_000;

/**
 * The client API for distributed locks and leader election, on our metadata servers or Apache ZooKeeper. All locks of
 * a client share its session, so create one and share it.
 */
export class LockClient {
  private readonly servers: string;
  private readonly timeoutMs: number | undefined;
  private readonly turns = new Turns();
  private readonly metadata: ZookeeperMetadata;
  private readonly locks: Locks;
  private readonly calls: Calls;
  private connecting: Promise<void> | undefined;
  private closing: Promise<void> | undefined;

  /** @throws LockFault bad-arguments. */
  constructor(options: LockClientOptions = {}) {
    const { timeoutMs, ...session } = argument(() => {
      checkKeys(checkedObject("options", options), [
        "hosts",
        "zkServers",
        "zkTimeoutMs",
        "timeoutMs",
        ...clusterOptionNames,
      ]);
      return {
        servers: checkedZkServers(options),
        sessionTimeoutMs: Math.ceil(checkedTimeoutMs(options.zkTimeoutMs ?? 10_000, "zkTimeoutMs")),
        access: readAccess(options),
        timeoutMs: options.timeoutMs === undefined ? undefined : checkedTimeoutMs(options.timeoutMs),
      };
    });
    const clock = new SystemClock(this.turns);
    this.servers = session.servers;
    this.timeoutMs = timeoutMs;
    this.metadata = new ZookeeperMetadata({ ...session, distrusted: warnOnce }, clock, this.turns);
    this.locks = new Locks(
      { clock, random: new HostRandom(), metadata: this.metadata },
      { id: randomUUID(), owner: `${hostname()} pid ${process.pid}` },
    );
    this.calls = new Calls(
      clock,
      this.turns,
      ({ code, message, cause }) => new LockFault(code, message, cause),
    );
  }

  /**
   * Waits until the lock is free, and acquires it. Callers get it in the order of their arrival. It is not reentrant.
   * The options limit only the wait, and after an error the caller does not hold the lock.
   * @param name `billing` is the znode `/locks/billing`. A name that starts with `/` is the path itself.
   * @throws LockFault timeout, cancelled, closed, unavailable, not-authorised, bad-arguments.
   */
  async acquire(name: string, options?: CallOptions): Promise<Lock> {
    return (await this.request(name, options, true)) as Lock;
  }

  /**
   * Acquires the lock only if no other caller holds or awaits it. It waits for the servers, by default for 10 s.
   * @returns undefined if the lock is not free.
   * @throws LockFault as `acquire` does.
   */
  async tryAcquire(name: string, options?: CallOptions): Promise<Lock | undefined> {
    return await this.request(name, options, false);
  }

  private request(name: string, options: CallOptions | undefined, waits: boolean): Promise<Lock | undefined> {
    const path = lockPath(argument(() => checkedText("the lock's name", name)));
    const limits = argument(() =>
      checkedLimits(options, this.timeoutMs ?? (waits ? undefined : connectMsMax)),
    );
    return this.calls.runAfter<void, Lock | undefined>(
      { ...limits, waitingFor: () => this.metadata.awaited },
      () => this.connected(),
      (_, done, call) => this.contend(path, waits, done, call),
    );
  }

  private contend(path: string, waits: boolean, done: Done<Lock | undefined>, call: RunningCall): void {
    // The listeners of the signal run in the caller's context, and not in that of the connection.
    const inCallersContext = AsyncLocalStorage.snapshot();
    const controller = new AbortController();
    let removed: (fault: LockFault | undefined) => void;
    const removal = new Promise<LockFault | undefined>((resolve) => {
      removed = resolve;
    });
    const release = (options?: CallOptions): Promise<void> => {
      this.turns.enter();
      contender.end(new LockFault("released", `lock ${path} was released`));
      return this.awaitRemoval(removal, options);
    };
    const contender = this.locks.acquire(
      path,
      {
        acquired: (token) =>
          done(undefined, {
            token,
            signal: checkingLease(controller.signal, () => this.checkLease()),
            release,
            [Symbol.asyncDispose]: () => release(),
          }),
        ended: (reason) => {
          inCallersContext(() => controller.abort(reason));
          // Until the znode of a failed attempt is gone, the lock would look busy to the caller's next one.
          if (reason.code === "timeout") void removal.then(() => done(undefined, undefined));
          // An interrupted call has its own error.
          else if (reason.code !== "cancelled") done(reason, undefined);
        },
        removed: (fault) => removed(fault),
      },
      waits,
    );
    call.waitingFor = () =>
      this.metadata.awaited ??
      `lock ${path}${contender.ahead ? `, at position ${contender.ahead} of its queue` : ""}`;
    call.abandon = () => void contender.end(new LockFault("cancelled", "the caller has stopped waiting"));
  }

  private checkLease(): void {
    this.turns.enter();
    this.locks.checkLease();
  }

  private async awaitRemoval(removal: Promise<LockFault | undefined>, options?: CallOptions): Promise<void> {
    const limits = argument(() => checkedLimits(options, this.metadata.sessionTimeout / millisecond));
    await this.calls.run<void>({ ...limits, waitingFor: () => this.metadata.awaited }, (done, call) => {
      // A release in a `finally` block must not replace the block's own error with the news of an outage.
      if (options?.timeoutMs === undefined)
        call.abandon = () => void (limits.signal?.aborted === true || done(undefined, undefined));
      void removal.then((fault) => done(fault, undefined));
    });
  }

  private async connected(): Promise<void> {
    if (this.closing !== undefined) throw closedFault();
    this.connecting ??= waitForMetadata(this.metadata, this.servers, connectMsMax).catch(
      (error: LogError) => {
        this.connecting = undefined;
        if (this.closing !== undefined) throw closedFault();
        throw new LockFault(
          error.code === "not-authorised" ? error.code : "unavailable",
          error.message,
          error,
        );
      },
    );
    await this.connecting;
  }

  /** Cancels all calls, releases all locks and closes the connection. */
  close(): Promise<void> {
    this.turns.enter();
    this.closing ??= new Promise((resolve) => this.locks.close(() => resolve()));
    return this.closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** Runs an argument check, and converts its error to a LockFault. */
function argument<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    if (error instanceof LogError) throw new LockFault("bad-arguments", error.message, error);
    throw error;
  }
}
