import type { Task } from "../../../core/base/task.ts";
import type { Micros } from "../../../core/base/units.ts";
import type { Metadata } from "../../../core/io/metadata.ts";
import { encodeCookie } from "../../../core/ledger/metadata/cookie.ts";
import { createBelow } from "../../../core/ledger/metadata/ledger-ids.ts";
import type { BookieId, LedgerMetadata } from "../../../core/ledger/metadata/ledger-metadata.ts";
import type { StreamConfig } from "../../../core/stream/stream-ports.ts";
import { type LedgerCluster, sessionTimeout } from "../ledger/ledger-cluster.ts";

/** It has a cookie and is being decommissioned, but never runs. */
const retiredBookie: BookieId = "retired.example:3181";
/** A client may read from a metadata server that lags by this much. */
const lagMax: Micros = 2 * sessionTimeout;
const never = Number.POSITIVE_INFINITY;

export function* addRetiredBookie(metadata: Metadata, root: string): Task<void> {
  const cookie = encodeCookie({ bookieHost: retiredBookie, journalDir: "/j", ledgerDirs: "1\t/l" });
  yield* createBelow(metadata, root, `cookies/${retiredBookie}`, cookie, "persistent");
  yield* createBelow(
    metadata,
    root,
    `underreplication/decommissioning/${retiredBookie}`,
    new Uint8Array(0),
    "persistent",
  );
}

/** Follows which bookies are registered, and checks the ensembles of new segments. */
export class EnsembleMonitor {
  private readonly cluster: LedgerCluster;
  private readonly config: StreamConfig;
  /** Since when each bookie has not been writable; `never` while it is. */
  private readonly absentSince = new Map<BookieId, Micros>();
  private changedAt: Micros = 0;

  constructor(cluster: LedgerCluster, config: StreamConfig) {
    this.cluster = cluster;
    this.config = config;
    const parent = `${cluster.root}/available/`;
    cluster.ensemble.observe((path) => {
      if (!path.startsWith(parent) || path.includes("readonly")) return;
      this.changedAt = cluster.world.now();
      const since = cluster.ensemble.view(path) === undefined ? this.changedAt : never;
      this.absentSince.set(path.slice(parent.length), since);
    });
  }

  /**
   * Since when no fault has affected a proxy, the metadata servers or the bookies that it needs. It does not
   * need an absent bookie if the others form an ack quorum.
   */
  calmSince(proxy: string): Micros {
    const { world } = this.cluster;
    const { writeQuorumSize, ackQuorumSize } = this.config;
    const { bookie: bookies = [], metadata = [] } = world.machines;
    const present = bookies.filter(
      ({ address }) => this.absentSince.get(address.replace(/:\d+$/, ":3181")) === never,
    );
    if (this.absentSince.size < bookies.length) return never;
    if (bookies.length - present.length > writeQuorumSize - ackQuorumSize) return never;
    const servers = [...present, ...metadata].map(({ node }) => node);
    return Math.max(this.changedAt, world.undisturbedSince([proxy, ...servers]));
  }

  /** @param startedAt when the call that created the ledger began. */
  checkCreated(ledgerId: bigint, metadata: LedgerMetadata, startedAt: Micros): void {
    const { world } = this.cluster;
    const { ensembleSize, writeQuorumSize, ackQuorumSize } = this.config;
    const bookies = metadata.fragments[0]?.bookies ?? [];
    const fail = (what: string): void =>
      world.fail({
        checker: "segment-keeps-its-quorums",
        kind: "safety",
        message: `ledger ${ledgerId} is created on ${bookies.join(", ")} ${what}`,
        explanation: "The ledger's metadata and the registrations of the bookies show this.",
        about: [`ledger ${ledgerId}`],
      });
    const sizes = [bookies.length, metadata.writeQuorumSize, metadata.ackQuorumSize].join("/");
    if (sizes !== [ensembleSize, writeQuorumSize, ackQuorumSize].join("/")) fail(`with the sizes ${sizes}`);
    if (bookies.includes(retiredBookie)) fail("although one of them is being decommissioned");
    const isPresent = (id: BookieId): boolean => (this.absentSince.get(id) ?? never) > startedAt - lagMax;
    for (const first of bookies.keys())
      if (
        [...bookies, ...bookies].slice(first, first + writeQuorumSize).filter(isPresent).length <
        ackQuorumSize
      )
        fail("although too few of them are registered for an ack quorum");
  }
}
