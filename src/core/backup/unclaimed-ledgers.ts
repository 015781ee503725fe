import { forEachInPool, type Task, withoutWaiting } from "../base/task.ts";
import { isAbsent } from "../io/current-metadata.ts";
import { isMetadataFault } from "../io/metadata.ts";
import { decodeLedgerMetadata } from "../ledger/metadata/metadata-codec.ts";
import { entryHeadBytes } from "../ledger/protocol/entry.ts";
import { isUndecodable, StreamFault } from "../stream/fault.ts";
import { decodeRecords } from "../stream/record.ts";
import { StreamStore } from "../stream/stream-store.ts";
import { type BackupDirectory, readFile } from "./backup-reader.ts";
import { type BackupCluster, itemsInFlightMax, type LedgerItem } from "./cluster.ts";
import { BackupFault } from "./fault.ts";
import { isWithin, type NamespaceSearch } from "./namespace-search.ts";

/** DistributedLog's ledgers always have a CRC32 digest, of this size. */
const digestBytes = 8;
const hiddenListedMax = 10;

/**
 * The ledgers that hold the records of a stream, but belong to none that the backup has read. Apache's writers do not
 * record the stream of a ledger, so such a ledger is the only evidence of a namespace that the backup cannot find.
 */
export class UnclaimedLedgers {
  private readonly cluster: BackupCluster;
  private readonly directory: BackupDirectory;
  private readonly ids = new Set<bigint>();

  constructor(cluster: BackupCluster, directory: BackupDirectory) {
    this.cluster = cluster;
    this.directory = directory;
  }

  /** @param id a ledger of one of our stream writers that has entries, and that no segment refers to. */
  add(id: bigint): void {
    this.ids.add(id);
  }

  /** @param item a copied ledger that no segment refers to. */
  *examine({ id, metadata, files: [file] }: LedgerItem): Task<void> {
    if (file === undefined || decodeLedgerMetadata(Uint8Array.from(metadata)).digestType !== "CRC32") return;
    const visit = withoutWaiting(([entry]: readonly Uint8Array[]) => {
      if (entry !== undefined && holdsRecords(entry)) this.ids.add(BigInt(id));
    });
    yield* readFile(this.directory, file, visit, "first block");
  }

  /**
   * A writer creates a segment before it adds an entry, and deletes the ledger before the segment. So if a ledger had an
   * entry before the namespaces are read again, and still exists afterwards, only an unknown namespace can have it.
   * @throws BackupFault not-whole.
   */
  *refuse(search: () => Task<NamespaceSearch>, excluded: readonly string[]): Task<void> {
    if (this.ids.size === 0) return;
    const { found, hidden } = yield* search();
    let isExcludedUnreadable = false;
    for (const path of new Set([...found.map((one) => one.path), ...excluded]))
      if (!(yield* this.claim(path)) && excluded.includes(path)) isExcludedUnreadable = true;
    const unnamed = hidden.filter(
      (one) => !excluded.some((path) => isWithin(path, one) || isWithin(one, path)),
    );
    // Nothing shows which ledgers belong to the excluded namespace.
    if (isExcludedUnreadable && unnamed.length === 0) return;
    const { store } = this.cluster.context;
    for (const id of this.ids) {
      if (yield* isAbsent(store.port, store.pathOf(id))) continue;
      const names = unnamed.slice(0, hiddenListedMax).map((path) => JSON.stringify(path));
      const acls = names.length === 0 ? "" : ` ACLs hide ${names.join(", ")}.`;
      throw new BackupFault(
        "not-whole",
        `ledger ${id} holds the records of a stream whose namespace is on other metadata servers, cannot be read, or was deleted.${acls} Back up with a --login that may read it, or specify --exclude-namespace with its path and with each hidden one. If its stream was deleted, delete the ledger`,
      );
    }
  }

  /** Forgets the ledgers of a namespace. @returns false if it cannot be read completely, or does not exist. */
  private *claim(namespace: string): Task<boolean> {
    const { ids } = this;
    const streams = new StreamStore(this.cluster.streamMetadata, namespace);
    let isReadable = true;
    function* attempt(task: Task<void>): Task<void> {
      try {
        yield* task;
      } catch (error) {
        if (isMetadataFault(error, "not-authorised") || isUndecodable(error)) isReadable = false;
        else if (!isMetadataFault(error, "no-node")) throw error;
      }
    }
    function* claimStream(name: string): Task<void> {
      for (const { ledgerId } of (yield* streams.read(name)).all) ids.delete(ledgerId);
    }
    try {
      const names = yield* streams.listNested(attempt);
      yield* forEachInPool(names, itemsInFlightMax, (name) => attempt(claimStream(name)));
    } catch (error) {
      const isMissing = error instanceof StreamFault && error.code === "no-such-stream";
      if (isMissing || isMetadataFault(error, "not-authorised")) return false;
      throw error;
    }
    return isReadable;
  }
}

function holdsRecords(entry: Uint8Array): boolean {
  try {
    return decodeRecords(entry.subarray(entryHeadBytes + digestBytes)).length > 0;
  } catch (error) {
    if (isUndecodable(error)) return false;
    throw error;
  }
}
