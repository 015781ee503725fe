import type { Micros } from "../../../../core/base/units.ts";
import { anyVersion } from "../../../../core/io/metadata.ts";
import type { BookieId } from "../../../../core/ledger/metadata/ledger-metadata.ts";
import type { BookieRequest } from "../../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import type { ServiceFault } from "../../../engine/service-fault.ts";
import { dataOf } from "../../metadata/outcomes.ts";
import type { BookieObserver, BookieProcess } from "../bookies.ts";
import type { EntryRef } from "../model/ledger-registry.ts";
import type { Workload } from "../workload/ledger-client.ts";

/**
 * Checks each update of the metadata that moves a settled entry to another bookie. It also deletes some
 * under-replication locks during a copy, as the end of a session does.
 *
 * - `replacement-is-locked`: Apache's under-replication lock of the ledger exists.
 * - `copy-is-read-back`: the new bookie has served the entry since that lock was taken.
 */
export class ReplacementMonitor implements BookieObserver {
  private readonly fault: ServiceFault;
  private readonly workload: Workload;
  /** By `bookie ledgerId entryId`. */
  private readonly servedAt = new Map<string, Micros>();
  /** By the path of each lock that exists. */
  private readonly lockedAt = new Map<string, Micros>();
  private readonly considered = new Set<bigint>();

  constructor(workload: Workload) {
    const { cluster, registry } = workload;
    this.workload = workload;
    this.fault = cluster.fault("lostLock");
    cluster.ensemble.observe((path) => {
      if (!path.startsWith(`${cluster.root}/underreplication/locks/`)) return;
      if (cluster.ensemble.view(path) === undefined) this.lockedAt.delete(path);
      else this.lockedAt.set(path, cluster.world.now());
    });
    registry.onMoved = (bookie, entry) => {
      const lockedAt = this.lockedAt.get(this.lockPath(entry.ledgerId));
      if (lockedAt !== undefined) this.checkServedSince(lockedAt, bookie, entry);
      else registry.fail("replacement-is-locked", entry.ledgerId, `moves to ${bookie} without its lock`);
    };
  }

  private lockPath(ledgerId: bigint): string {
    return `${this.workload.cluster.root}/underreplication/locks/urL${`${ledgerId}`.padStart(10, "0")}`;
  }

  checkServedSince(since: Micros, bookie: BookieId, { ledgerId, entryId }: EntryRef): void {
    if ((this.servedAt.get(`${bookie} ${ledgerId} ${entryId}`) ?? -1) >= since) return;
    const what = `relies on a copy of entry ${entryId} on ${bookie} that has not been read back`;
    this.workload.registry.fail("copy-is-read-back", ledgerId, what);
  }

  sending(
    { id }: BookieProcess,
    _frame: Uint8Array,
    request: BookieRequest,
    { status }: BookieResponse,
  ): undefined {
    if (request.type === "read" && status === "EOK")
      this.servedAt.set(`${id} ${request.ledgerId} ${request.entryId}`, this.workload.cluster.world.now());
    if (request.type === "add" && request.flag === "RECOVERY_ADD") this.maybeLoseLock(request.ledgerId);
  }

  private maybeLoseLock(ledgerId: bigint): void {
    const { singleTree, root } = this.workload.cluster;
    const lock = singleTree.view(this.lockPath(ledgerId));
    if (lock === undefined || this.considered.has(ledgerId)) return;
    this.considered.add(ledgerId);
    if (!this.fault.occurs()) return;
    this.fault.struck("metadata", `ledger ${ledgerId}`);
    const [, owner] = new TextDecoder().decode(dataOf(lock)).split('"');
    for (const path of [`${root}/underreplication/lock-owners/${owner}`, this.lockPath(ledgerId)])
      singleTree.write(0n, { op: "delete", path, version: anyVersion });
  }

  waitingFor(): string | undefined {
    const [path] = this.lockedAt.keys();
    return path && `${path} has not been released`;
  }
}
