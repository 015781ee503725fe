import { type Micros, second } from "../../../../core/base/units.ts";
import { isMetadataFault, type Watch } from "../../../../core/io/metadata.ts";
import { observe } from "../../../engine/hook.ts";
import type { SimLedgerClient } from "../workload/ledger-client.ts";
import { CallTracker } from "./call-tracker.ts";
import type { ClientRequestObserver, SentRequest } from "./client-requests.ts";

/** A reader without a watch reads the metadata this often. */
const refreshInterval: Micros = second;

interface Interest {
  readonly reads: CallTracker;
  readonly watches: Set<Watch>;
  /** The latest read that a server answered found no ledger, so it is repeated after a sync. */
  isMissing: boolean;
}

/** Checks that a reader which waits at a bookie will learn of a change in its ledger's metadata. */
export class WatchMonitor implements ClientRequestObserver {
  private readonly client: SimLedgerClient;
  private readonly interests = new Map<bigint, Interest>();
  /** A client's ledgers share their syncs. */
  private readonly syncs: CallTracker;

  constructor(client: SimLedgerClient) {
    this.client = client;
    this.syncs = new CallTracker(client.ports.clock);
    const { metadata } = client;
    observe(metadata, "sync", (call, _path, done) => this.syncs.track(call, done));
    observe(metadata, "get", (call, path, done, watch) => {
      const interest = this.interestIn(path);
      interest.reads.track(call, done);
      call.before(done, (error) => {
        // The read that found no ledger still waits for its sync when a concurrent one loses the connection.
        if (!isMetadataFault(error, "connection-lost"))
          interest.isMissing = isMetadataFault(error, "no-node");
        if (error === undefined && watch !== undefined) interest.watches.add(watch);
      });
      if (watch !== undefined) call.before(watch, () => interest.watches.delete(watch));
    });
  }

  private interestIn(path: string): Interest {
    const ledgerId = this.client.workload.cluster.ledgerAt(path);
    return this.interests.getOrInsertComputed(ledgerId, () => ({
      watches: new Set(),
      isMissing: false,
      reads: new CallTracker(this.client.ports.clock),
    }));
  }

  sending({ bookie, request }: SentRequest): void {
    if (request.type !== "read" || request.flag !== "ENTRY_PIGGYBACK") return;
    const interest = this.interests.get(request.ledgerId);
    if (interest === undefined || interest.watches.size > 0) return;
    const since = this.client.ports.clock.monotonic() - refreshInterval;
    if (!interest.reads.isActiveSince(since) && !(interest.isMissing && this.syncs.isActiveSince(since)))
      this.client.fail(
        "reader-is-woken",
        request,
        `a reader polls bookie ${bookie}: expected a watch on the metadata or a read of it in the last second, but there is neither`,
      );
  }
}
