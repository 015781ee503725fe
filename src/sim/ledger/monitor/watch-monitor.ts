import type { Done } from "../../../core/base/task.ts";
import { type Micros, second } from "../../../core/base/units.ts";
import { isMetadataFault, type Watch } from "../../../core/io/metadata.ts";
import type { SimLedgerClient } from "../workload/ledger-client.ts";
import type { ClientRequestObserver, SentRequest } from "./client-requests.ts";

/** A reader without a watch reads the metadata this often. */
const refreshInterval: Micros = second;

interface Calls {
  callsInFlight: number;
  /** By the client's clock. */
  lastCallEndedAt: Micros;
}

interface Interest extends Calls {
  readonly watches: Set<Watch>;
  /** The latest read that a server answered found no ledger, so it is repeated after a sync. */
  isMissing: boolean;
}

/** Checks that a reader which waits at a bookie will learn of a change in its ledger's metadata. */
export class WatchMonitor implements ClientRequestObserver {
  private readonly client: SimLedgerClient;
  private readonly interests = new Map<bigint, Interest>();
  /** A client's ledgers share their syncs. */
  private readonly syncs: Calls = { callsInFlight: 0, lastCallEndedAt: 0 };

  constructor(client: SimLedgerClient) {
    this.client = client;
    const { metadata } = client;
    const [get, sync] = [metadata.get.bind(metadata), metadata.sync.bind(metadata)];
    metadata.sync = (path, done) => sync(path, this.tracked(this.syncs, done));
    metadata.get = (path, done, watch) => {
      const interest = this.interestIn(path);
      const answered: typeof done = (error, znode) => {
        // The read that found no ledger still waits for its sync when a concurrent one loses the connection.
        if (!isMetadataFault(error, "connection-lost"))
          interest.isMissing = isMetadataFault(error, "no-node");
        if (error === undefined && watch !== undefined) interest.watches.add(watch);
        done(error, znode);
      };
      const fired: typeof watch = (event) => {
        if (watch !== undefined) interest.watches.delete(watch);
        watch?.(event);
      };
      get(path, this.tracked(interest, answered), watch && fired);
    };
  }

  private interestIn(path: string): Interest {
    const ledgerId = this.client.workload.cluster.ledgerAt(path);
    const interest = this.interests.get(ledgerId) ?? {
      watches: new Set(),
      isMissing: false,
      callsInFlight: 0,
      lastCallEndedAt: 0,
    };
    this.interests.set(ledgerId, interest);
    return interest;
  }

  private tracked<T>(calls: Calls, done: Done<T>): Done<T> {
    calls.callsInFlight += 1;
    return (error, value) => {
      calls.callsInFlight -= 1;
      calls.lastCallEndedAt = this.client.ports.clock.monotonic();
      done(error, value);
    };
  }

  sending({ bookie, request }: SentRequest): void {
    if (request.type !== "read" || request.flag !== "ENTRY_PIGGYBACK") return;
    const interest = this.interests.get(request.ledgerId);
    if (interest === undefined || interest.watches.size > 0) return;
    const now = this.client.ports.clock.monotonic();
    const isRecent = ({ callsInFlight, lastCallEndedAt }: Calls): boolean =>
      callsInFlight > 0 || now <= lastCallEndedAt + refreshInterval;
    if (!isRecent(interest) && !(interest.isMissing && isRecent(this.syncs)))
      this.client.fail(
        "reader-is-woken",
        request,
        `a reader polls bookie ${bookie}: expected a watch on the metadata or a read of it in the last second, but there is neither`,
      );
  }
}
