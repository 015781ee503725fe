import { LogError } from "../../core/base/errors.ts";
import type { Micros } from "../../core/base/units.ts";
import { kibibyte, millisecond, second } from "../../core/base/units.ts";
import type { Metadata } from "../../core/io/metadata.ts";
import { MetadataFault } from "../../core/io/metadata.ts";
import type { WireNetwork } from "../../core/io/wire.ts";
import { BookieNode } from "../../core/ledger/bookie/bookie-node.ts";
import { defaultBookieLimits } from "../../core/ledger/bookie/limits.ts";
import type { BookieId, LedgerMetadata } from "../../core/ledger/metadata/ledger-metadata.ts";
import { ledgerIdOf } from "../../core/ledger/metadata/ledger-path.ts";
import { decodeLedgerMetadata } from "../../core/ledger/metadata/metadata-codec.ts";
import type { StoreLimits } from "../../core/storage/options.ts";
import type { MachineAddress, MachinePorts, SimNode } from "../scenario.ts";
import type { Role } from "../service.ts";
import { hangAfterFence } from "./hanging-bookie.ts";
import type { LedgerCluster } from "./ledger-cluster.ts";
import { limits as clientLimits } from "./ledger-cluster.ts";

const port = 3181;

/**
 * Small limits, so that what takes hours in production happens within a run: files roll, memory fills up, and
 * ledgers are garbage-collected.
 */
const limits = { ...defaultBookieLimits, memtableBytesMax: 16 * kibibyte, entryBytesMax: 16 * kibibyte };
export const journal: StoreLimits = {
  segmentBytes: 256 * kibibyte,
  reserveBytes: 32 * kibibyte,
  batchBytesMax: 64 * kibibyte,
  readBytesMax: 64 * kibibyte,
  indexIntervalBytes: 8 * kibibyte,
  aheadBytes: 32 * kibibyte,
};

/** Half of the pauses and partitions end before a bookie counts as lost. */
export const repair: {
  readonly interval: Micros;
  readonly lostAfter: Micros;
  readonly openLedgerGrace: Micros;
} = {
  interval: 1 * second,
  lostAfter: 6 * second,
  openLedgerGrace: 2 * second,
};

const statusInterval: Micros = 100 * millisecond;

/** Observes a bookie's status, as an operator would, and what its auditor does to open ledgers. */
export interface RepairObserver {
  /** The bookie is about to serve for the first time since it lost its disk. */
  rejoined(bookie: BookieId): void;
  status(bookie: BookieId, isReady: boolean, underReplicatedLedgers: number | undefined): void;
  /** A serving bookie starts to recover the ledger at `path`. */
  fences(bookie: BookieId, path: string, metadata: LedgerMetadata): void;
}

export interface BookieRoleOptions {
  /** One start in this many is read-only; 0 for none. */
  readonly readOnlyOneIn?: number;
  readonly observer?: RepairObserver;
}

/**
 * Short timeouts, so that the remaining copies finish soon after the faults end, even if connections are dead
 * by then.
 */
const shortTimeouts = { ...clientLimits, readTimeout: 2 * second, addTimeout: 2 * second };

/** A bookie that cannot reach its metadata exits, and its supervisor restarts it. */
class BookieMachine implements SimNode {
  private readonly cluster: LedgerCluster;
  private readonly host: string;
  private readonly ports: MachinePorts;
  private readonly metadata: Metadata;
  private node: BookieNode;
  private readonly readOnly: boolean;
  private readonly observer: RepairObserver | undefined;
  private isStopping = false;

  constructor(
    cluster: LedgerCluster,
    { address, node }: MachineAddress,
    ports: MachinePorts,
    { readOnlyOneIn = 0, observer }: BookieRoleOptions,
  ) {
    this.readOnly = readOnlyOneIn > 0 && ports.random.draw("bookie.readOnly", 0) % readOnlyOneIn === 0;
    this.cluster = cluster;
    this.host = address.replace(/:\d+$/, "");
    this.ports = ports;
    this.metadata = cluster.metadata(ports);
    cluster.assignNode(`${this.host}:${port}`, node);
    this.observer = observer;
    this.node = this.create();
    if (observer !== undefined) this.observe(observer, `${this.host}:${port}`);
  }

  private observe(observer: RepairObserver, id: BookieId): void {
    const { metadata } = this;
    const { clock } = this.ports;
    const set = metadata.set.bind(metadata);
    metadata.set = (path, data, version, done) => {
      const isLedger = ledgerIdOf("hierarchical", path.slice(this.cluster.root.length + 1)) !== undefined;
      const written = isLedger && this.node.bookie !== undefined ? decodeLedgerMetadata(data) : undefined;
      if (written?.state === "IN_RECOVERY") observer.fences(id, path, written);
      set(path, data, version, done);
    };
    const poll = (): void => {
      if (this.isStopping) return;
      observer.status(id, this.node.notReady.length === 0, this.node.underReplicatedLedgers);
      clock.at(clock.monotonic() + statusInterval, poll);
    };
    poll();
  }

  private create(): BookieNode {
    const { host, metadata, ports } = this;
    const { clock, disk, random, events } = ports;
    const id = `${host}:${port}`;
    const wire: WireNetwork = {
      listen: (options, accept, done) => {
        if (this.cluster.watch(id).isLost) this.observer?.rejoined(id);
        this.cluster.watch(id).started(this.node);
        const { bookie } = this.node;
        if (bookie !== undefined)
          hangAfterFence(
            bookie,
            clock,
            () => this.cluster.pickHangDuration(id),
            () => this.cluster.areFaultsOver,
          );
        return ports.wire.listen(options, accept, done);
      },
      connect: (...to) => ports.wire.connect(...to),
    };
    return new BookieNode(
      {
        id,
        root: this.cluster.root,
        listen: `${host}:${port}`,
        journalDirectory: "journal",
        ledgerDirectory: "ledgers",
        journalName: "/journal",
        ledgerName: "/ledgers",
        service: { endpoints: [{ id: "bookie", host, port, protocol: "bookie-rpc" }], properties: [] },
        readOnly: this.readOnly,
        connectionsMax: 100,
        journal,
        limits,
        collectInterval: 5 * second,
        checkpointInterval: 1 * second,
        clientLimits: shortTimeouts,
        repair,
      },
      { clock, disk, wire, random, metadata, events, capacity: () => ({ total: 1, free: 1 }) },
      {
        failed: (error) => {
          throw error;
        },
        readOnly: () => undefined,
      },
    );
  }

  start(done: (error?: Error) => void): void {
    const { clock } = this.ports;
    this.cluster.whenFormatted(clock, () =>
      this.node.start((error) => {
        // Ignore the result of a start that was interrupted by a stop.
        if (this.isStopping) return;
        const isRefused = error instanceof LogError && error.code === "wrong-cluster";
        if (!(error instanceof MetadataFault) && !(isRefused && this.cluster.hadWrongMetadata))
          return done(error);
        this.node.stop(() => {
          this.node = this.create();
          clock.at(clock.monotonic() + 100 * millisecond, () => this.start(done));
        });
      }),
    );
  }

  stop(done: () => void): void {
    this.isStopping = true;
    this.node.stop(() => this.metadata.close(() => done()));
  }
}

/** Complete bookies, as they run in production. */
export function bookies(cluster: LedgerCluster, options: BookieRoleOptions = {}): Role {
  return { createNode: (spec, ports) => new BookieMachine(cluster, spec, ports, options) };
}
