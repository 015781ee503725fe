import { type Micros, second } from "../../../../core/base/units.ts";
import type { BookieId } from "../../../../core/ledger/metadata/ledger-metadata.ts";
import type { ServiceWorld } from "../../../engine/service.ts";
import type { ServiceFault } from "../../../engine/service-fault.ts";
import { SimEnsemble } from "../../metadata/ensemble.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";

const accidents = ["empty", "other-cluster", "backup", "backup"] as const;
/** Longer than a round of garbage collection in most cases. */
const spanMin: Micros = 3 * second;
const spanMax: Micros = 14 * second;

/**
 * Connects the bookies to the wrong metadata for a while: an empty server, another cluster that has the same
 * root, or a backup of their own cluster whose zxid has passed the live one's. Clients stay with the correct
 * metadata, so it remains authoritative.
 *
 * - `no-ledger-on-wrong-metadata`: no bookie registers there as writable.
 * - `BookieMonitor` checks that none deletes a ledger.
 */
export class MetadataAccidents {
  private readonly fault: ServiceFault;
  private readonly service: ServiceWorld;
  private readonly cluster: LedgerCluster;
  private backups: SimEnsemble[] = [];

  constructor(service: ServiceWorld, cluster: LedgerCluster) {
    this.service = service;
    this.cluster = cluster;
    this.fault = cluster.fault("wrongMetadata");
    this.scheduleAccident();
  }

  private after(span: Micros, run: () => void): void {
    const { scheduler } = this.service.world;
    scheduler.call(scheduler.now + span, () => {
      if (this.fault.isActive) run();
    });
  }

  private scheduleAccident(): void {
    this.after(this.fault.pause, () => {
      const { decide, draw } = this.fault.next();
      const { singleTree: ensemble, bookieIds } = this.cluster;
      // A bookie that has never served would join whichever cluster it finds.
      const haveServed = bookieIds.every((bookie) => this.cookieVersion(ensemble, bookie) > 1);
      const accident = decide(() => (haveServed ? accidents[draw("what", accidents.length)] : undefined));
      const wrong = accident === undefined || !haveServed ? undefined : this.wrongMetadata(accident);
      this.backups.push(ensemble.copy());
      if (wrong === undefined) return this.scheduleAccident();
      this.fault.struck("metadata", accident);
      this.watch(wrong);
      this.cluster.connectBookiesTo(wrong);
      this.after(spanMin + draw("span", spanMax - spanMin), () => {
        this.cluster.connectBookiesTo(ensemble);
        this.scheduleAccident();
      });
    });
  }

  private wrongMetadata(accident: string): SimEnsemble | undefined {
    const { singleTree: ensemble, root, bookieIds } = this.cluster;
    if (accident === "empty") return new SimEnsemble(ensemble.world, ensemble.faults);
    if (accident === "other-cluster") {
      // The same bookie ids and cookies, as in a staging cluster that was cloned, but no ledgers.
      const other = ensemble.copy((path) => !/\/L\d+$/.test(path));
      other.write(0n, {
        op: "setData",
        path: `${root}/INSTANCEID`,
        data: new Uint8Array([120]),
        version: -1,
      });
      return other;
    }
    // A bookie can only detect a backup that lacks one of its own writes. It saves each write before it sends
    // the next.
    const isOlder = (backup: SimEnsemble): boolean =>
      bookieIds.every((id) => this.cookieVersion(backup, id) + 2 <= this.cookieVersion(ensemble, id));
    const backup = this.backups.findLast(isOlder);
    this.backups = this.backups.filter((other) => other !== backup);
    backup?.passZxidOf(ensemble);
    return backup;
  }

  private cookieVersion(ensemble: SimEnsemble, bookie: BookieId): number {
    return ensemble.view(`${this.cluster.root}/cookies/${bookie}`)?.znode.version ?? -1;
  }

  private watch(wrong: SimEnsemble): void {
    const { root, bookieIds } = this.cluster;
    wrong.observe((path) => {
      const bookie = bookieIds.find((id) => path === `${root}/available/${id}`);
      if (bookie === undefined || wrong.view(path) === undefined) return;
      this.service.fail({
        checker: "no-ledger-on-wrong-metadata",
        kind: "safety",
        message: `${bookie} registered as writable in metadata that does not know its ledgers`,
        explanation: "That metadata would issue the ids of those ledgers again.",
        about: [`bookie ${bookie}`],
      });
    });
  }
}
