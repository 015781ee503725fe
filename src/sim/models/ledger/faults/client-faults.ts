import type { Micros } from "../../../../core/base/units.ts";
import type { Metadata } from "../../../../core/io/metadata.ts";
import type { BookieId, LedgerMetadata } from "../../../../core/ledger/metadata/ledger-metadata.ts";
import type { ServiceWorld } from "../../../engine/service.ts";

const ownKinds: readonly string[] = ["bookie", "writer", "reader"];

/** What has happened to a machine's disk since its process started. */
export interface DiskHistory {
  hadError: boolean;
  wasFull: boolean;
  isFull: boolean;
  /** All of its ledger directories are on volumes that it may fill. */
  isSmall: boolean;
}

/**
 * Tracks since when bookies and clients have been calm: free of the world's faults, of those of this service,
 * and of trouble with the metadata. Checks of progress during faults are based on it.
 */
export class ClientFaults {
  private readonly world: ServiceWorld;
  private readonly lastFaultAt = new Map<string, Micros>();
  private readonly disks = new Map<string, DiskHistory>();
  private readonly nodes = new Map<BookieId, string>();
  private readonly disconnected = new Set<string>();
  /** The metadata servers, if the run has real ones. */
  private readonly servers: readonly string[];

  constructor(world: ServiceWorld) {
    this.world = world;
    const others = Object.entries(world.machines).filter(([kind]) => !ownKinds.includes(kind));
    this.servers = others.flatMap(([, machines]) => machines.map(({ node }) => node));
    world.world.trace.add({
      kinds: ["fault"],
      onEvent: (event) => {
        if (event.kind === "fault") this.onFault(event.node, event.fault);
      },
    });
  }

  private onFault(node: string, fault: string): void {
    const disk = this.diskOf(node);
    if (fault === "io-failed") disk.hadError = true;
    else if (fault === "full-disk") Object.assign(disk, { wasFull: true, isFull: true });
    else if (fault === "free-disk") disk.isFull = false;
    else if (fault === "crash")
      Object.assign(disk, { hadError: false, wasFull: disk.isFull || disk.isSmall });
    else if (fault !== "metadata-cut" && fault !== "corrupt-response") return;
    this.noteFault(node);
  }

  diskOf(node: string): DiskHistory {
    return this.disks.getOrInsertComputed(node, () => ({
      hadError: false,
      wasFull: false,
      isFull: false,
      isSmall: false,
    }));
  }

  /** Call at each start of a process. */
  follow(node: string, metadata: Metadata, bookie?: BookieId): void {
    if (bookie !== undefined) this.nodes.set(bookie, node);
    this.disconnected.delete(node);
    this.noteFault(node);
    metadata.onSession((state) => {
      if (state === "connected") this.disconnected.delete(node);
      else this.disconnected.add(node);
      this.noteFault(node);
    });
  }

  noteFault(node: string): void {
    this.lastFaultAt.set(node, this.world.now());
  }

  /** Since when these processes, the metadata servers and the links between them have been calm. */
  calmSince(processes: readonly string[]): Micros {
    if (processes.some((node) => this.disconnected.has(node) || this.diskOf(node).isFull))
      return Number.POSITIVE_INFINITY;
    const own = processes.map((node) => this.lastFaultAt.get(node) ?? 0);
    return Math.max(...own, this.world.undisturbedSince([...processes, ...this.servers]));
  }

  /** Since when a client and `count` of these bookies have been calm. */
  someCalmSince(client: string, bookies: readonly BookieId[], count: number): Micros {
    const times = bookies.map((bookie) => this.calmSince([client, this.nodes.get(bookie) ?? bookie]));
    return times.sort((a, b) => (a < b ? -1 : 1))[count - 1] ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Since when a client has been calm together with enough bookies of each write set to write, read and
   * recover the ledger.
   * @param isAll requires all of its bookies.
   */
  quorumCalmSince(client: string, metadata: LedgerMetadata, isAll = false): Micros {
    const { writeQuorumSize: write, ackQuorumSize: ack, fragments } = metadata;
    const count = isAll ? write : Math.max(ack, write - ack + 1);
    let since = 0;
    for (const { bookies } of fragments)
      for (const first of bookies.keys()) {
        const writeSet = [...bookies, ...bookies].slice(first, first + write);
        since = Math.max(since, this.someCalmSince(client, writeSet, count));
      }
    return since;
  }
}
