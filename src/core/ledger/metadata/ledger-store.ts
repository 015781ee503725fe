import { sameBytes } from "../../base/bytes.ts";
import type { Task } from "../../base/task.ts";
import { wait } from "../../base/task.ts";
import type { Metadata, Watch, Znode, ZnodeStat } from "../../io/metadata.ts";
import { isMetadataFault } from "../../io/metadata.ts";
import { createBelow, ensureNode, newLedgerId } from "./ledger-ids.ts";
import type { LedgerMetadata } from "./ledger-metadata.ts";
import type { LedgerLayout } from "./ledger-path.ts";
import { ledgerIdOf, ledgerPath } from "./ledger-path.ts";
import { decodeLedgerMetadata, encodeLedgerMetadata } from "./metadata-codec.ts";

/** A ledger's metadata and the version of its znode, which the next change must name. */
export interface VersionedMetadata {
  readonly metadata: LedgerMetadata;
  readonly version: number;
  /** The transaction that made the ledger, where it was read. */
  readonly createdIn?: bigint | undefined;
}

/** How often a call is made whose answers were lost. Each waits for a connection as long as a session may last. */
const attemptsMax = 5;

/** The ledgers of a cluster, as the metadata port keeps them. Every change names the version that it changes. */
export class LedgerStore {
  readonly port: Metadata;
  /** The path above all ledgers. */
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

  *newId(): Task<bigint> {
    return yield* newLedgerId(this.port, this.root);
  }

  /** @throws MetadataFault node-exists when somebody else has the id. */
  *create(id: bigint, metadata: LedgerMetadata): Task<VersionedMetadata> {
    const data = encodeLedgerMetadata(metadata);
    for (let attempt = 1; ; attempt++) {
      try {
        yield* createBelow(this.port, this.root, ledgerPath(this.layout, id), data, "persistent");
        return { metadata, version: 0 };
      } catch (fault) {
        if (isMetadataFault(fault, "connection-lost") && attempt < attemptsMax) continue;
        if (!isMetadataFault(fault, "node-exists") || attempt === 1) throw fault;
        // An attempt before this one may have made it. The creation token makes our bytes unlike anybody else's.
        const found = yield* wait<Znode>((done) => this.port.get(this.pathOf(id), done));
        if (found.stat.version === 0 && sameBytes(found.data, data)) return { metadata, version: 0 };
        throw fault;
      }
    }
  }

  /** @throws MetadataFault no-node when there is no such ledger. */
  *read(id: bigint, watch?: Watch): Task<VersionedMetadata> {
    const { data, stat } = yield* this.retried<Znode>((done) => this.port.get(this.pathOf(id), done, watch));
    return { metadata: decodeLedgerMetadata(data), version: stat.version, createdIn: stat.createdIn };
  }

  /** @returns undefined when there is no such ledger, or no more. */
  *find(id: bigint): Task<VersionedMetadata | undefined> {
    try {
      return yield* this.read(id);
    } catch (fault) {
      if (isMetadataFault(fault, "no-node")) return undefined;
      throw fault;
    }
  }

  /** Undefined when there is no such ledger. */
  stat(id: bigint): Task<ZnodeStat | undefined> {
    return wait<ZnodeStat | undefined>((done) => this.port.exists(this.pathOf(id), done));
  }

  private *retried<T>(call: (done: (error: Error | undefined, value: T) => void) => void): Task<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        return yield* wait<T>(call);
      } catch (fault) {
        if (!isMetadataFault(fault, "connection-lost") || attempt === attemptsMax) throw fault;
      }
    }
  }

  /** @throws MetadataFault bad-version when somebody changed the ledger since. */
  *write(id: bigint, metadata: LedgerMetadata, version: number): Task<VersionedMetadata> {
    const changed = { ...metadata, creationToken: 0n };
    const data = encodeLedgerMetadata(changed);
    const path = this.pathOf(id);
    for (let attempt = 1; ; attempt++) {
      try {
        const stat = yield* wait<ZnodeStat>((done) => this.port.set(path, data, version, done));
        return { metadata: changed, version: stat.version };
      } catch (fault) {
        if (isMetadataFault(fault, "connection-lost") && attempt < attemptsMax) continue;
        if (!isMetadataFault(fault, "bad-version") || attempt === 1) throw fault;
        // An attempt before this one may have taken effect.
        const found = yield* this.retried<Znode>((done) => this.port.get(path, done));
        if (found.stat.version !== version + 1 || !sameBytes(found.data, data)) throw fault;
        return { metadata: changed, version: version + 1 };
      }
    }
  }

  /**
   * Deletes the ledger, whatever its version. Bookies notice and free its room.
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
   * Ids of all ledgers, those of one znode at a time, in ascending order.
   * @param each is given some ids; the next ones are read when its task ends.
   */
  *list(each: (ids: readonly bigint[]) => Task<void>): Task<void> {
    yield* this.listBelow("", each);
  }

  private *listBelow(below: string, each: (ids: readonly bigint[]) => Task<void>): Task<void> {
    let names: readonly string[];
    try {
      names = yield* this.retried<readonly string[]>((done) => this.port.children(this.root + below, done));
    } catch (fault) {
      // Deleted meanwhile.
      if (below !== "" && isMetadataFault(fault, "no-node")) return;
      throw fault;
    }
    const ids = names.flatMap((name) => ledgerIdOf(this.layout, `${below}/${name}`.slice(1)) ?? []);
    if (ids.length > 0) yield* each(ids);
    const inner = names.filter((name) => /^\d{2,4}$/.test(name));
    // The hierarchical layout has short ids below names of two digits, and long ones below three.
    inner.sort((a, b) => a.length - b.length || (a < b ? -1 : 1));
    for (const name of inner) yield* this.listBelow(`${below}/${name}`, each);
  }

  /** Makes what lies above the ledgers' own znodes, for a cluster that was formatted without it. */
  *ensure(below: string): Task<void> {
    yield* ensureNode(this.port, this.root, below);
  }
}
