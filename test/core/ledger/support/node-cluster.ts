import { type Done, wait } from "#core/base/task";
import { second } from "#core/base/units";
import type { Clock } from "#core/io/clock";
import { TaskHealth } from "#core/io/task-health";
import { type BookieConfig, BookieNode } from "#core/ledger/bookie/bookie-node";
import { defaultBookieLimits } from "#core/ledger/bookie/limits";
import { Bookies } from "#core/ledger/client/bookies";
import type { ClientContext } from "#core/ledger/client/context";
import type { LedgerWriter } from "#core/ledger/client/ledger-writer";
import { type CreateLedger, Ledgers } from "#core/ledger/client/ledgers";
import { formatCluster } from "#core/ledger/metadata/cluster";
import type { LedgerMetadata } from "#core/ledger/metadata/ledger-metadata";
import { LedgerStore } from "#core/ledger/metadata/ledger-store";
import { journal } from "#sim/models/ledger/bookies";
import { measureVolume } from "#sim/models/ledger/measure-volume";
import { SimEnsemble } from "#sim/models/metadata/ensemble";
import { SimMetadata } from "#sim/models/metadata/sim-metadata";
import { DiskWorld, SimDisk } from "#sim/world/disk";
import type { SimProcess } from "#sim/world/process";
import { LedgerWorld } from "./ledger-world.ts";

export const root = "/ledgers";
export const password = new Uint8Array(0);
export const repair = { interval: second, lostAfter: 20 * second, openLedgerGrace: 10 * second };

/** A complete bookie on a simulated machine. */
export class BookieHost {
  readonly id: string;
  readonly machine: SimProcess;
  /** The events that it has reported. */
  readonly events: string[] = [];
  readonly tasks = new TaskHealth();
  node!: BookieNode;
  metadata!: SimMetadata;
  disk!: DiskWorld;
  isServing = false;
  private readonly cluster: NodeCluster;
  config: Partial<BookieConfig>;

  constructor(cluster: NodeCluster, number: number, config: Partial<BookieConfig>) {
    this.cluster = cluster;
    this.config = config;
    this.id = `10.0.1.${number}:3181`;
    this.machine = cluster.world.process(`b${number}`);
    cluster.world.network.assignAddress(this.id, this.machine);
    this.replaceDisk();
    this.start();
  }

  replaceDisk(): void {
    const { world } = this.cluster;
    this.disk = new DiskWorld(world.scheduler, this.machine, world);
  }

  start(refused?: (error: Error) => void): void {
    const { id, machine, events } = this;
    const { world, ensemble } = this.cluster;
    world.begin(machine);
    const clock = world.clock(machine);
    this.metadata = new SimMetadata(ensemble, machine, clock, 2 * second);
    const config: BookieConfig = {
      ...{ id, root, listen: id, journal, repair, limits: defaultBookieLimits },
      ...{ journalDirectory: "journal", ledgerDirectory: "ledgers", journalName: "/j", ledgerName: "/l" },
      ...{ service: { endpoints: [], properties: [] }, readOnly: false, connectionsMax: 100 },
      ...{ collectInterval: 900 * second, checkpointInterval: second },
      ...this.config,
    };
    const ports = {
      ...{ clock, disk: new SimDisk(this.disk), metadata: this.metadata },
      ...{ wire: world.wirePort(machine), random: world.randomPort(machine) },
      tasks: this.tasks,
      measure: measureVolume(this.disk),
      capacity: () => ({ total: 1, free: 1 }),
    };
    const thrown = (error: Error | undefined): void => {
      if (error !== undefined) throw error;
    };
    this.node = new BookieNode(config, ports, {
      failed: thrown,
      readOnly: () => undefined,
      journalTruncated: (bytes) => events.push(`truncated ${bytes}`),
      lost: (bookie) => events.push(`lost ${bookie}`),
    });
    this.node.start((error) => {
      if (error !== undefined) return (refused ?? thrown)(error);
      this.isServing = true;
    });
  }

  kill(how: "kill" | "power" = "kill"): void {
    this.isServing = false;
    this.machine.life += 1;
    this.machine.up = false;
    this.cluster.world.network.onProcessExit(this.machine, "kill");
    this.disk.onProcessExit(how);
  }

  /** The disk of a stopped bookie, for a tool. */
  offline(): SimDisk {
    this.cluster.world.begin(this.machine);
    return new SimDisk(this.disk);
  }

  restartWithNewDisk(): void {
    this.kill();
    this.replaceDisk();
    this.start();
  }

  get isReady(): boolean {
    return this.isServing && this.node.notReady.length === 0;
  }

  entryIds(ledgerId: bigint): readonly number[] {
    return this.cluster.call((done) => this.node.entries?.entryIds(ledgerId, done));
  }
}

/**
 * Complete bookies, a metadata ensemble and one client, without faults other than those that a test injects.
 */
export class NodeCluster extends LedgerWorld {
  readonly ensemble = new SimEnsemble(this.world);
  readonly bookies: BookieHost[] = [];
  /** Why the client has refused servers. */
  readonly distrusted: string[] = [];
  readonly clock: Clock;
  readonly session: SimMetadata;
  readonly store: LedgerStore;
  readonly client: Ledgers;
  /** For administrative tasks. */
  readonly context: ClientContext;

  constructor(bookies: number, config: Partial<BookieConfig> = {}) {
    super();
    const { world } = this;
    const machine = this.machine("client");
    const clock = world.clock(machine);
    const metadata = new SimMetadata(this.ensemble, machine, clock);
    this.clock = clock;
    this.session = metadata;
    this.store = new LedgerStore(metadata, root, "hierarchical");
    const ports = { clock, metadata, random: world.randomPort(machine), network: world.wirePort(machine) };
    this.client = new Ledgers({ ...ports, distrusted: (why) => this.distrusted.push(why) }, { root });
    const { limits } = this.client;
    this.context = {
      clock,
      limits,
      store: this.store,
      bookies: new Bookies(ports, root, limits),
      writers: new Set(),
    };
    this.run(formatCluster(metadata, root, { layout: "hierarchical", instanceId: "i-1" }));
    for (let n = 0; n < bookies; n++) this.addBookie(config);
    this.until(() => this.isAllWell, "a healthy cluster");
  }

  addBookie(config: Partial<BookieConfig> = {}): BookieHost {
    const bookie = new BookieHost(this, this.bookies.length + 1, config);
    this.bookies.push(bookie);
    return bookie;
  }

  /** What an operator waits for before replacing the next disk. */
  get isAllWell(): boolean {
    return this.bookies.every((one) => one.isReady && one.node.underReplicatedLedgers === 0);
  }

  call<T>(make: (done: Done<T>) => void): T {
    return this.run(wait<T>(make));
  }

  create(options: Partial<CreateLedger> = {}): LedgerWriter {
    return this.call((done) => this.startCreate(options, done));
  }

  startCreate(options: Partial<CreateLedger>, done: Done<LedgerWriter>): void {
    const all: CreateLedger = {
      ...{ ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 2, digestType: "CRC32C", password },
      ...{ customMetadata: new Map(), ownEntryIds: false, deferredSync: false },
      ...options,
    };
    this.client.create(all, done);
  }

  append(writer: LedgerWriter, payload: Uint8Array = new Uint8Array(10)): number {
    return this.call((done) => writer.append(payload, done));
  }

  /** A closed ledger with this many small entries. */
  written(entries: number, options: Partial<CreateLedger> = {}): bigint {
    const writer = this.create(options);
    for (let n = 0; n < entries; n++) writer.append(new Uint8Array(10), () => undefined);
    this.call((done) => writer.close(done));
    return writer.ledgerId;
  }

  stored(ledgerId: bigint): LedgerMetadata {
    return this.run(this.store.read(ledgerId)).metadata;
  }
}
