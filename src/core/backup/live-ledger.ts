import { forEachConcurrently, type Task } from "../base/task.ts";
import type { Znode } from "../io/metadata.ts";
import { retried } from "../io/metadata-retries.ts";
import { type ClientContext, isClosed, type LedgerKeys, ledgerFaultOf } from "../ledger/client/context.ts";
import { bookiesFor } from "../ledger/client/entry-read.ts";
import { denialsToProveAbsence } from "../ledger/client/schedule.ts";
import { bookieDenial, denialOf } from "../ledger/denial.ts";
import { LedgerFault } from "../ledger/fault.ts";
import { type LedgerMetadata, lastFragment } from "../ledger/metadata/ledger-metadata.ts";
import { decodeLedgerMetadata } from "../ledger/metadata/metadata-codec.ts";
import { callPatiently, intactBody } from "../ledger/repair/copies.ts";
import { settledEntries } from "../ledger/repair/ledger-repair.ts";
import { type BackupCluster, requireKeys, untilAvailable } from "./cluster.ts";

interface LedgerZnode {
  readonly metadata: LedgerMetadata;
  readonly version: number;
  readonly creation: string;
}

/**
 * Reads a ledger without fencing it, while others write, recover, repair or delete it. Every method may throw
 * LedgerFault no-such-ledger.
 *
 * The last add confirmed lags behind the acknowledgements, so it cannot bound a backup. Instead, as in a recovery,
 * an entry that too many bookies lack for an ack quorum has not been acknowledged, and neither has any later one.
 * Without a fence the writer may still add it, but that is after the backup began.
 */
export class LiveLedger {
  readonly id: bigint;
  znode: LedgerZnode;
  private readonly cluster: BackupCluster;
  private readonly keys: LedgerKeys;

  private constructor(cluster: BackupCluster, id: bigint, znode: LedgerZnode) {
    this.cluster = cluster;
    this.id = id;
    this.znode = znode;
    this.keys = requireKeys(id, znode.metadata);
  }

  static *open(cluster: BackupCluster, id: bigint): Task<LiveLedger> {
    return new LiveLedger(cluster, id, yield* readZnode(cluster.context, id));
  }

  /** An id from `from` on that is above every acknowledged entry. The steps double, to overtake any writer. */
  *findBound(from: number): Task<number> {
    for (let step = 1; ; step *= 2) {
      const { metadata } = this.znode;
      if (isClosed(metadata)) return metadata.lastEntryId + 1;
      const entryId = Math.max(from, lastFragment(metadata).firstEntryId) + step - 1;
      if ((yield* this.read(entryId, 1)).length === 0) return entryId;
    }
  }

  /** @returns fewer than `count` entries only if the next one had not been acknowledged when the ledger was opened. */
  read(from: number, count: number): Task<readonly Uint8Array[]> {
    return untilAvailable(this.cluster, () => this.readCurrent(from, count));
  }

  private *readCurrent(from: number, count: number): Task<readonly Uint8Array[]> {
    for (;;) {
      const results: (Uint8Array | LedgerFault | undefined)[] = Array.from({ length: count });
      const ledger = this;
      yield* forEachConcurrently([...results.keys()], count, function* (at) {
        results[at] = yield* ledger.readEntry(from + at);
      });
      const end = results.findIndex((result) => !(result instanceof Uint8Array));
      if (end < 0) return results as Uint8Array[];
      // Bookies also lack the entries of a ledger that has been deleted, or moved to other bookies.
      if (yield* this.refresh()) continue;
      if (results[end] !== undefined) throw results[end];
      return results.slice(0, end) as Uint8Array[];
    }
  }

  /** @returns undefined if the entry is beyond the end. */
  private *readEntry(entryId: number): Task<Uint8Array | LedgerFault | undefined> {
    const { context } = this.cluster;
    const { metadata } = this.znode;
    const mustExist = entryId <= settledEntries(metadata);
    if (isClosed(metadata) && !mustExist) return undefined;
    const refusals: string[] = [];
    let denials = 0;
    for (const bookie of bookiesFor(context.bookies, metadata, entryId)) {
      const response = yield* callPatiently(context, bookie, { type: "read", ledgerId: this.id, entryId });
      const body = intactBody(this.keys, entryId, response);
      // The body outlives its frame.
      if (body !== undefined) return new Uint8Array(body);
      const status = response?.status ?? "no response";
      if (status === "EUA") return bookieDenial(bookie, `read ledger ${this.id}`, "read");
      if (status === "ENOENTRY" || status === "ENOLEDGER") denials += 1;
      if (!mustExist && denials >= denialsToProveAbsence(metadata)) return undefined;
      refusals.push(`${bookie}: ${status === "EOK" ? "corrupt" : status}`);
    }
    const what = `entry ${entryId} of ledger ${this.id} (${refusals.join("; ")})`;
    return new LedgerFault(
      "bookies-unavailable",
      `cannot read ${what}. Start its bookies or, if the ledger is permanently lost, delete it`,
    );
  }

  /** @returns whether the metadata has changed. */
  *refresh(): Task<boolean> {
    const { creation, version } = this.znode;
    this.znode = yield* readZnode(this.cluster.context, this.id);
    if (this.znode.creation !== creation)
      throw new LedgerFault("no-such-ledger", `ledger ${this.id} was deleted and created again`);
    return this.znode.version !== version;
  }
}

function* readZnode({ store }: ClientContext, id: bigint): Task<LedgerZnode> {
  const { port } = store;
  const path = store.pathOf(id);
  try {
    const { data, stat } = yield* store.readCurrent(() =>
      retried<Znode>(port, (done) => port.get(path, done)),
    );
    return {
      metadata: decodeLedgerMetadata(data),
      version: stat.version,
      creation: `${stat.createdIn}@${stat.createdAt}`,
    };
  } catch (error) {
    throw denialOf(error) ?? ledgerFaultOf(id, error);
  }
}
