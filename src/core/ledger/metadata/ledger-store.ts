import { sameBytes } from "../../base/bytes.ts";
import { type Call, forEachConcurrently, type Task, wait } from "../../base/task.ts";
import { currentStat, readCurrent } from "../../io/current-metadata.ts";
import {
  anyVersion,
  isMetadataFault,
  type Metadata,
  type MetadataFault,
  type MetadataOperation,
  type Watch,
  type Znode,
  type ZnodeStat,
} from "../../io/metadata.ts";
import { retried, withRetries } from "../../io/metadata-retries.ts";
import { LedgerFault } from "../fault.ts";
import { isReserved, recordUse, reserveId } from "./chosen-ids.ts";
import { isIssued, newLedgerId, withAncestors } from "./ledger-ids.ts";
import type { LedgerMetadata } from "./ledger-metadata.ts";
import { type LedgerLayout, ledgerIdOf, ledgerPath } from "./ledger-path.ts";
import { decodeLedgerMetadata, encodeLedgerMetadata } from "./metadata-codec.ts";

/** A ledger's metadata and its znode version, which the next update must supply. */
export interface VersionedMetadata {
  readonly metadata: LedgerMetadata;
  readonly version: number;
  /** The zxids that created the ledger and that last changed it. Set only if the metadata was read. */
  readonly createdIn?: bigint | undefined;
  readonly modifiedIn?: bigint | undefined;
}

/** Whether a write has had no effect because a znode that one of its conditions needs is gone. */
export function isUnmetCondition(fault: unknown): boolean {
  return isMetadataFault(fault, "no-node") && fault.operation > 0;
}

export function usedIdFault(id: bigint): LedgerFault {
  const text = `ledger id ${id} has been used or assigned before, and cannot be chosen even if no such ledger exists now`;
  return new LedgerFault("ledger-exists", text);
}

/** Stores a cluster's ledger metadata through the metadata port. Every update is a compare-and-set. */
export class LedgerStore {
  readonly port: Metadata;
  /** The root znode of all ledgers. */
  readonly root: string;
  readonly layout: LedgerLayout;

  constructor(port: Metadata, root: string, layout: LedgerLayout) {
    this.port = port;
    this.root = root;
    this.layout = layout;
  }

  pathOf(id: bigint): string {
    return `${this.root}/${ledgerPath(this.layout, id)}`;
  }

  /** Skips an id whose response was lost, and those that clients have chosen. */
  newId(): Task<bigint> {
    const { port, root } = this;
    return withRetries(port, () => newLedgerId(port, root, (id) => isReserved(port, root, id)));
  }

  /**
   * Prepares `create` for an id that does not come from `newId`.
   * @returns a condition for it. @throws LedgerFault ledger-exists if the counter has issued the id.
   */
  *chooseId(id: bigint): Task<MetadataOperation> {
    const { port, root } = this;
    const use = yield* withRetries(port, () => reserveId(port, root, id));
    if (yield* this.readCurrent(() => isIssued(port, root, id))) throw usedIdFault(id);
    return use;
  }

  /**
   * @param conditions operations that must succeed in the same transaction.
   * @throws MetadataFault node-exists if another client has taken the id.
   */
  create(
    id: bigint,
    metadata: LedgerMetadata,
    conditions: readonly MetadataOperation[] = [],
  ): Task<VersionedMetadata> {
    return withRetries(this.port, (isRetry) => this.createOnce(id, metadata, conditions, isRetry));
  }

  private *createOnce(
    id: bigint,
    metadata: LedgerMetadata,
    conditions: readonly MetadataOperation[],
    isRetry: boolean,
  ): Task<VersionedMetadata> {
    const data = encodeLedgerMetadata(metadata);
    try {
      yield* withAncestors(this.port, this.root, ledgerPath(this.layout, id), () =>
        commit(this.port, { type: "create", path: this.pathOf(id), data, kind: "persistent" }, conditions),
      );
      return { metadata, version: 0 };
    } catch (fault) {
      if (!isMetadataFault(fault, "node-exists") || !isRetry) throw fault;
      // An earlier attempt may have succeeded. The creation token distinguishes our bytes from any other
      // client's.
      const found = yield* wait<Znode>((done) => this.port.get(this.pathOf(id), done));
      if (found.stat.version === 0 && sameBytes(found.data, data)) return { metadata, version: 0 };
      throw fault;
    }
  }

  /** @throws MetadataFault no-node when there is no such ledger. */
  *read(id: bigint, watch?: Watch): Task<VersionedMetadata> {
    const path = this.pathOf(id);
    const get = (): Task<Znode> => this.retried<Znode>((done) => this.port.get(path, done, watch));
    let found: Znode;
    try {
      found = yield* get();
    } catch (fault) {
      if (!isMetadataFault(fault, "no-node")) throw fault;
      // The server may be a follower that has not applied the creation yet.
      found = yield* this.readCurrent(get);
    }
    const { version, createdIn, modifiedIn } = found.stat;
    return { metadata: decodeLedgerMetadata(found.data), version, createdIn, modifiedIn };
  }

  /** Runs reads that see every change that was committed before this call. */
  readCurrent<T>(read: () => Task<T>): Task<T> {
    return readCurrent(this.port, read);
  }

  /** @returns undefined if the ledger does not exist. */
  *find(id: bigint): Task<VersionedMetadata | undefined> {
    try {
      return yield* this.read(id);
    } catch (fault) {
      if (isMetadataFault(fault, "no-node")) return undefined;
      throw fault;
    }
  }

  /** Undefined when there is no such ledger. */
  currentStat(id: bigint): Task<ZnodeStat | undefined> {
    return currentStat(this.port, this.pathOf(id));
  }

  /** For many ledgers after one `readCurrent`. Without that, undefined does not prove absence. */
  stat(id: bigint): Task<ZnodeStat | undefined> {
    return wait<ZnodeStat | undefined>((done) => this.port.exists(this.pathOf(id), done));
  }

  private retried<T>(call: Call<T>): Task<T> {
    return retried(this.port, call);
  }

  /**
   * @param conditions checks that must pass in the same transaction.
   * @throws MetadataFault bad-version if another client has changed the ledger since `version`.
   */
  *write(
    id: bigint,
    metadata: LedgerMetadata,
    version: number,
    conditions: readonly MetadataOperation[] = [],
  ): Task<VersionedMetadata> {
    const changed = { ...metadata, creationToken: 0n };
    const data = encodeLedgerMetadata(changed);
    const path = this.pathOf(id);
    const { port } = this;
    return yield* withRetries(port, function* (isRetry) {
      try {
        if (conditions.length > 0) {
          yield* commit(port, { type: "set", path, data, version }, conditions);
          return { metadata: changed, version: version + 1 };
        }
        const stat = yield* wait<ZnodeStat>((done) => port.set(path, data, version, done));
        return { metadata: changed, version: stat.version };
      } catch (fault) {
        if (!isMetadataFault(fault, "bad-version") || !isRetry) throw fault;
        // An earlier attempt may have succeeded.
        const found = yield* wait<Znode>((done) => port.get(path, done));
        if (found.stat.version !== version + 1 || !sameBytes(found.data, data)) throw fault;
        return { metadata: changed, version: version + 1 };
      }
    });
  }

  /**
   * Precedes `remove`, and keeps the id from being used again. A restore, an earlier version or Apache's client may
   * have created the ledger without a record of its id.
   * @returns whether the ledger is known to exist.
   */
  *prepareRemoval(id: bigint): Task<boolean> {
    const { port, root } = this;
    let exists = false;
    let isCounted = false;
    const reads = [
      function* (store: LedgerStore): Task<void> {
        // Only absence needs current metadata, which costs a write of the metadata servers.
        exists = ((yield* store.stat(id)) ?? (yield* store.currentStat(id))) !== undefined;
      },
      function* (): Task<void> {
        isCounted = yield* isIssued(port, root, id);
      },
    ];
    try {
      yield* withRetries(port, () => forEachConcurrently(reads, reads.length, (read) => read(this)));
      if (exists && !isCounted) yield* withRetries(port, () => recordUse(port, root, id));
    } catch (fault) {
      // Deleting needs no permission to read.
      if (!isMetadataFault(fault, "not-authorised")) throw fault;
    }
    return exists;
  }

  /**
   * Deletes the ledger regardless of its version. Bookies garbage-collect its entries later.
   * @returns whether it existed.
   */
  *remove(id: bigint): Task<boolean> {
    try {
      yield* this.retried<void>((done) => this.port.remove(this.pathOf(id), -1, done));
      return true;
    } catch (fault) {
      if (isMetadataFault(fault, "no-node")) return false;
      throw fault;
    }
  }

  /**
   * Lists all ledger ids in ascending order, one parent znode at a time.
   * @param each receives a batch of ids. The next batch is read when its task finishes.
   * @throws MetadataFault not-authorised, after all other batches, if a parent znode is protected.
   */
  *list(each: (ids: readonly bigint[]) => Task<void>): Task<void> {
    const denials: MetadataFault[] = [];
    yield* this.listBelow("", each, denials);
    if (denials.length > 0) throw denials[0];
  }

  private *listBelow(
    below: string,
    each: (ids: readonly bigint[]) => Task<void>,
    denials: MetadataFault[],
  ): Task<void> {
    let names: readonly string[];
    try {
      names = yield* this.retried<readonly string[]>((done) => this.port.children(this.root + below, done));
    } catch (fault) {
      // The znode was deleted concurrently.
      if (below !== "" && isMetadataFault(fault, "no-node")) return;
      if (!isMetadataFault(fault, "not-authorised")) throw fault;
      denials.push(fault);
      return;
    }
    const ids = names.flatMap((name) => ledgerIdOf(this.layout, `${below}/${name}`.slice(1)) ?? []);
    if (ids.length > 0) yield* each(ids);
    const inner = names.filter((name) => /^\d{2,4}$/.test(name));
    // The hierarchical layout keeps short ids under two-digit names, and long ids under three-digit names.
    inner.sort((a, b) => a.length - b.length || (a < b ? -1 : 1));
    for (const name of inner) yield* this.listBelow(`${below}/${name}`, each, denials);
  }
}

function* commit(
  port: Metadata,
  change: MetadataOperation,
  conditions: readonly MetadataOperation[],
): Task<void> {
  try {
    yield* wait((done) => port.multi([change, ...conditions], done));
  } catch (fault) {
    const denied = isMetadataFault(fault, "not-authorised") ? conditions[fault.operation - 1] : undefined;
    if (denied?.type !== "check" || denied.version !== anyVersion) throw fault;
    // Only a znode that exists can deny access, and this client cannot check more.
    const others = conditions.filter((condition) => condition !== denied);
    yield* commit(port, change, others);
  }
}
