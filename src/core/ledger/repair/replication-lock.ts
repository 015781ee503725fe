import { sameBytes } from "../../base/bytes.ts";
import { type Task, wait } from "../../base/task.ts";
import { type Micros, second } from "../../base/units.ts";
import { asFault, isShutdown } from "../../io/faults.ts";
import {
  anyVersion,
  isMetadataFault,
  type MetadataOperation,
  type MetadataResult,
  type Znode,
} from "../../io/metadata.ts";
import { PeriodicTask } from "../../io/periodic-task.ts";
import type { ClientContext } from "../client/context.ts";
import { LedgerFault } from "../fault.ts";
import { createBelow, ensureNode } from "../metadata/ledger-ids.ts";
import { unlessMissing } from "../metadata/unless-missing.ts";

const locksDirectory = "underreplication/locks";
const ownerPrefix = "underreplication/lock-owners/quorumlog-";
const retryDelay: Micros = second;

/**
 * Apache's under-replication lock of one ledger. An Apache bookie deletes a closed ledger whose metadata does not
 * name it, unless this lock exists. That is the state of every replacement while it receives its copies.
 *
 * The lock is ephemeral, so it can pass to another process unnoticed. A transaction cannot check who owns a znode,
 * so each owner also creates an ephemeral znode with a unique name, and checks that.
 */
export class ReplicationLock {
  private readonly context: ClientContext;
  private readonly path: string;
  private ownerPath: string | undefined;
  private isAcquired = false;

  constructor(context: ClientContext, ledgerId: bigint) {
    this.context = context;
    this.path = `${context.store.root}/${locksDirectory}/urL${String(ledgerId).padStart(10, "0")}`;
  }

  /**
   * Call `release` afterwards, even if this fails.
   * @returns checks for a transaction, which fail with `no-node` unless the lock has been held ever since.
   * @throws LedgerFault if another process holds the lock; MetadataFault.
   */
  *acquire(): Task<readonly MetadataOperation[]> {
    const { port, root } = this.context.store;
    this.ownerPath ??= yield* createBelow(port, root, ownerPrefix, new Uint8Array(0), "ephemeral-sequential");
    const { ownerPath } = this;
    try {
      if (!this.isAcquired) yield* this.create(ownerPath);
    } catch (fault) {
      if (!isMetadataFault(fault, "no-node")) throw fault;
      yield* ensureNode(port, root, locksDirectory);
      yield* this.create(ownerPath);
    }
    return [ownerPath, this.path].map((path) => ({ type: "check", path, version: anyVersion }));
  }

  private *create(ownerPath: string): Task<void> {
    try {
      yield* this.multi([
        { type: "check", path: ownerPath, version: anyVersion },
        { type: "create", path: this.path, data: lockData(ownerPath), kind: "ephemeral" },
      ]);
      this.isAcquired = true;
    } catch (fault) {
      if (!isMetadataFault(fault, "node-exists")) throw fault;
      throw new LedgerFault(
        "metadata-unavailable",
        `another process is re-replicating it, and holds ${this.path}`,
      );
    }
  }

  /** Retries in the background after a fault: the session may survive, and the lock would block every repair. */
  *release(): Task<void> {
    const { ownerPath } = this;
    if (ownerPath === undefined) return;
    try {
      if (!this.isAcquired) yield* this.removeIfOwned(ownerPath);
      else
        yield* this.multi(
          [ownerPath, this.path].map((path) => ({ type: "remove", path, version: anyVersion })),
        );
    } catch (error) {
      if (isShutdown(asFault(error))) return;
      new PeriodicTask(this.context, {
        name: "lock-release",
        round: () => this.removeIfOwned(ownerPath),
        next: ({ fault }) => (fault === undefined || isShutdown(fault) ? undefined : retryDelay),
      }).run();
    }
  }

  /** Removes the owner first, so that a creation of the lock that is still in flight fails. */
  private *removeIfOwned(ownerPath: string): Task<void> {
    const { port } = this.context.store;
    yield* unlessMissing<void>((done) => port.remove(ownerPath, anyVersion, done));
    const lock = yield* unlessMissing<Znode>((done) => port.get(this.path, done));
    if (lock !== undefined && sameBytes(lock.data, lockData(ownerPath)))
      yield* unlessMissing<void>((done) => port.remove(this.path, anyVersion, done));
  }

  private multi(operations: readonly MetadataOperation[]): Task<readonly MetadataResult[]> {
    return wait((done) => this.context.store.port.multi(operations, done));
  }
}

/** Apache's `LockDataFormat`, in the text format of protocol buffers. */
function lockData(ownerPath: string): Uint8Array {
  return new TextEncoder().encode(`bookieId: "${ownerPath.slice(ownerPath.lastIndexOf("/") + 1)}"\n`);
}
