import { type Task, wait } from "../../../core/base/task.ts";
import { isMetadataFault } from "../../../core/io/metadata.ts";
import { Bookies, type LedgerPorts } from "../../../core/ledger/client/bookies.ts";
import type { ClientContext } from "../../../core/ledger/client/context.ts";
import { EntryStream } from "../../../core/ledger/client/entry-stream.ts";
import type { LedgerReader } from "../../../core/ledger/client/ledger-reader.ts";
import { Ledgers } from "../../../core/ledger/client/ledgers.ts";
import { LedgerFault } from "../../../core/ledger/fault.ts";
import { readLayout } from "../../../core/ledger/metadata/cluster.ts";
import type { LedgerMetadata } from "../../../core/ledger/metadata/ledger-metadata.ts";
import { LedgerStore } from "../../../core/ledger/metadata/ledger-store.ts";
import { type Digest, digestOf } from "../../../core/ledger/protocol/digest.ts";
import { decodeEntry, type Entry, entryHeadBytes } from "../../../core/ledger/protocol/entry.ts";
import { lastEntry } from "../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../core/ledger/protocol/response.ts";
import { findForRepair } from "../../../core/ledger/repair/unreadable.ts";
import type { ClusterAccess } from "../../clients/common/cluster-access.ts";
import { commandAccess, warnOnce } from "../../clients/common/command-access.ts";
import { bookieNetwork } from "../../clients/ledgers/bookie-network.ts";
import { waitForMetadata } from "../../clients/metadata/wait-for-metadata.ts";
import { ZookeeperMetadata } from "../../clients/metadata/zookeeper-metadata.ts";
import { SystemClock } from "../../platform/ports/clock.ts";
import { HostRandom } from "../../platform/ports/random.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import { Turns } from "../../platform/process/turn.ts";
import type { BookieSettings } from "../../servers/bookie/bookie-config.ts";

type Span = Pick<ReadRange, "from" | "to">;

const connectMsMax = 10_000;

export interface ReadRange {
  readonly from: number;
  readonly to: number;
  /** Fences and closes the ledger first. */
  readonly recover: boolean;
  /** Reads only from this bookie. */
  readonly bookie: string | undefined;
}

/** Administrative access to all ledgers of a cluster, regardless of their passwords. */
export class LedgerTools {
  readonly ledgers: Ledgers;
  readonly store: LedgerStore;
  readonly context: ClientContext;
  private readonly bookies: Bookies;
  readonly turns: Turns;

  private constructor(ports: LedgerPorts, store: LedgerStore, turns: Turns) {
    this.ledgers = new Ledgers(ports, { root: store.root });
    this.bookies = new Bookies(ports, store.root, this.ledgers.limits);
    this.store = store;
    this.context = {
      clock: ports.clock,
      bookies: this.bookies,
      store,
      limits: this.ledgers.limits,
      writers: new Set(),
    };
    this.turns = turns;
  }

  /** Runs `work` with the cluster of a bookie's configuration. @throws LogError unavailable, MetadataFault. */
  static async use<T>(
    settings: Pick<BookieSettings, "zkServers" | "zkTimeoutMs" | "ledgersRoot">,
    work: (tools: LedgerTools, metadata: ZookeeperMetadata) => Promise<T>,
    access: ClusterAccess = commandAccess(),
  ): Promise<T> {
    const { zkServers, zkTimeoutMs, ledgersRoot } = settings;
    const turns = new Turns();
    const clock = new SystemClock(turns);
    const metadata = new ZookeeperMetadata(
      { servers: zkServers, sessionTimeoutMs: zkTimeoutMs, access, identityPath: ledgersRoot },
      clock,
      turns,
    );
    const ports = {
      clock,
      metadata,
      random: new HostRandom(),
      network: bookieNetwork(turns, access),
      distrusted: warnOnce,
    };
    let tools: LedgerTools | undefined;
    try {
      await waitForMetadata(metadata, zkServers, connectMsMax);
      const layout = await promisedTask(readLayout(metadata, ledgersRoot)).catch((error: unknown) => {
        if (!isMetadataFault(error, "no-node")) throw error;
        const remedy = "check the root, or create a new cluster with `dlog bkshell initnewcluster`";
        throw new LedgerFault("bad-metadata", `there is no BookKeeper cluster at ${ledgersRoot}; ${remedy}`);
      });
      tools = new LedgerTools(ports, new LedgerStore(metadata, ledgersRoot, layout), turns);
      return await work(tools, metadata);
    } finally {
      turns.enter();
      tools?.ledgers.close();
      tools?.bookies.close();
      await new Promise<void>((resolve) => metadata.close(() => resolve()));
    }
  }

  run<T>(task: Task<T>): Promise<T> {
    this.turns.enter();
    return promisedTask(task);
  }

  /** @returns undefined when there is no such ledger. @throws LedgerFault bad-metadata, which names the ledger. */
  *metadataOf(id: bigint): Task<LedgerMetadata | undefined> {
    return (yield* findForRepair(this.store, id))?.metadata;
  }

  /** The version of the ledger's znode, readable or not; undefined when there is none. */
  *versionOf(id: bigint): Task<number | undefined> {
    return (yield* this.store.currentStat(id))?.version;
  }

  /** Creates a ledger's metadata, or replaces the given version of it. */
  *restore(id: bigint, metadata: LedgerMetadata, version: number | undefined): Task<void> {
    if (version === undefined) yield* this.store.create(id, metadata);
    else yield* this.store.write(id, metadata, version);
  }

  /** Entries in order. An open ledger ends at the last one that is known to be acknowledged. */
  async *read(ledgerId: bigint, { from, to, recover, bookie }: ReadRange): AsyncGenerator<Entry> {
    const metadata = await this.run(this.metadataOf(ledgerId));
    if (metadata === undefined && bookie !== undefined)
      return yield* this.readOrphan(bookie, ledgerId, { from, to });
    if (metadata === undefined) throw new LedgerFault("no-such-ledger", `there is no ledger ${ledgerId}`);
    const password = metadata.password ?? new Uint8Array(0);
    const reader = await this.run(
      wait<LedgerReader>((done) => this.ledgers.open(ledgerId, { password, recover }, done)),
    );
    const last = Math.min(to, reader.lastAddConfirmed);
    if (bookie !== undefined) {
      const digest = digestOf(metadata.digestType ?? "CRC32", password);
      return yield* this.readAt(bookie, ledgerId, { from, to: last }, digest);
    }
    const entries = new EntryStream(reader, this.ledgers.limits, { from, to: last, follow: false });
    for (;;) {
      const entry = await this.run(wait<Entry | undefined>((done) => entries.next(done)));
      if (entry === undefined) return;
      yield entry;
    }
  }

  private async *readAt(
    bookie: string,
    ledgerId: bigint,
    { from, to }: Span,
    digest: Digest,
  ): AsyncGenerator<Entry> {
    for (let entryId = from; entryId <= to; entryId++) {
      // If the write quorum is smaller than the ensemble, no bookie has all entries.
      const body = await this.bodyAt(bookie, ledgerId, entryId);
      if (body !== undefined) yield decodeEntry(digest, body, { ledgerId, entryId });
    }
  }

  /** Without metadata the digest type is unknown. One that cannot be recognised is left at the start of each payload. */
  private async *readOrphan(bookie: string, ledgerId: bigint, { from, to }: Span): AsyncGenerator<Entry> {
    const last = await this.bodyAt(bookie, ledgerId, lastEntry);
    if (last === undefined)
      throw new LedgerFault(
        "no-such-ledger",
        `there is no ledger ${ledgerId}, and ${bookie} has no entry of it`,
      );
    const password = new Uint8Array(0);
    const digests = (["CRC32C", "CRC32", "HMAC"] as const).map((type) => digestOf(type, password));
    const digest = digests.find((one) => one.verify(last, entryHeadBytes)) ?? digestOf("DUMMY", password);
    const { entryId } = decodeEntry(digest, last, { ledgerId, entryId: lastEntry });
    yield* this.readAt(bookie, ledgerId, { from, to: Math.min(to, entryId) }, digest);
  }

  private async bodyAt(bookie: string, ledgerId: bigint, entryId: number): Promise<Uint8Array | undefined> {
    const response = await this.run(this.requestEntry(bookie, ledgerId, entryId));
    if (response?.type === "read" && response.status === "EOK") return response.body;
    if (response?.status === "ENOENTRY" || response?.status === "ENOLEDGER") return undefined;
    throw new LedgerFault("bookies-unavailable", `${bookie}: ${response?.status ?? "no response"}`);
  }

  private *requestEntry(bookie: string, ledgerId: bigint, entryId: number): Task<BookieResponse | undefined> {
    const request = { type: "read" as const, ledgerId, entryId };
    const { readTimeout } = this.ledgers.limits;
    return yield* wait<BookieResponse | undefined>((done) =>
      this.bookies.sendRequest(bookie, request, readTimeout, (response) => done(undefined, response)),
    );
  }
}
