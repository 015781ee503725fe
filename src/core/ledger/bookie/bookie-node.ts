import type { Done, Task } from "../../base/task.ts";
import { runTask, wait } from "../../base/task.ts";
import type { Micros } from "../../base/units.ts";
import { millisecond, second } from "../../base/units.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { Disk, DiskLock } from "../../io/disk.ts";
import type { Metadata } from "../../io/metadata.ts";
import type { Address, Listener } from "../../io/network.ts";
import type { Random } from "../../io/random.ts";
import type { WireNetwork } from "../../io/wire.ts";
import type { StoreLimits } from "../../storage/options.ts";
import type { BookieService } from "../metadata/registration.ts";
import { bookieProtocol } from "../protocol/frames.ts";
import type { Status } from "../protocol/status.ts";
import { Bookie } from "./bookie.ts";
import { BookieConnection } from "./bookie-connection.ts";
import { Collector } from "./collector.ts";
import { EntryStore } from "./entry-store.ts";
import { checkIdentity, finishReturn } from "./identity.ts";
import type { BookieLimits } from "./limits.ts";
import type { MutualAidEvents, MutualAidOptions } from "./mutual-aid.ts";
import { MutualAid } from "./mutual-aid.ts";
import { Registrar } from "./registrar.ts";
import { readWholeFile } from "./small-file.ts";

export interface BookieConfig extends MutualAidOptions {
  readonly listen: Address;
  /** Relative to the bookie's disk. */
  readonly journalDirectory: string;
  readonly ledgerDirectory: string;
  /** What the cookie calls them. */
  readonly journalName: string;
  readonly ledgerName: string;
  readonly service: BookieService;
  /** An operator wants it so. */
  readonly readOnly: boolean;
  readonly connectionsMax: number;
  readonly journal: StoreLimits;
  readonly limits: BookieLimits;
  /** Between two looks for deleted ledgers. */
  readonly collectInterval: Micros;
  /** Between two looks whether there is enough in memory for an entry log. */
  readonly checkpointInterval: Micros;
}

export interface BookiePorts {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly wire: WireNetwork;
  readonly random: Random;
  readonly metadata: Metadata;
  /** Of the disk with the ledgers, in bytes. */
  capacity(): { readonly total: number; readonly free: number };
}

export interface BookieEvents extends MutualAidEvents {
  /** The disk failed: the bookie acknowledges nothing any more. */
  failed(error: Error): void;
  /** It takes entries again, or only those of recoveries. */
  readOnly(readOnly: boolean, reason: string): void;
  refused?(operation: string, status: Status): void;
  collected?(ledgers: number): void;
}

const idleMarkDelay: Micros = 500 * millisecond;
const roomInterval: Micros = second;

/** A whole bookie: what it stores, whom it serves, and how others know of it. The same in both worlds. */
export class BookieNode {
  private readonly config: BookieConfig;
  private readonly ports: BookiePorts;
  private readonly events: BookieEvents;
  private readonly registrar: Registrar;
  private readonly connections = new Set<BookieConnection>();
  private readonly timers = new Map<string, Timer>();
  private lock: DiskLock | undefined;
  private store: EntryStore | undefined;
  private served: Bookie | undefined;
  private listener: Listener | undefined;
  private collector: Collector | undefined;
  private aid: MutualAid | undefined;
  private stopped = false;
  private full = false;

  constructor(config: BookieConfig, ports: BookiePorts, events: BookieEvents) {
    this.config = config;
    this.ports = ports;
    this.events = events;
    const { id, root, service } = config;
    this.registrar = new Registrar(ports.metadata, ports.clock, { id, root, service });
  }

  /** Undefined until the bookie serves. */
  get bookie(): Bookie | undefined {
    return this.served;
  }

  get entries(): EntryStore | undefined {
    return this.store;
  }

  /** Under-replicated ledgers in the cluster; undefined while that is unknown. */
  get lackingLedgers(): number | undefined {
    return this.aid?.lackingCount;
  }

  /** Why the bookie must not be counted on; empty when it is registered, has all of its entries and has disk space. */
  get notReady(): readonly string[] {
    const reasons = this.aid?.notReady ?? ["the bookie is starting"];
    return this.full ? [...reasons, "the disk is full, so the bookie is read-only"] : reasons;
  }

  get connectionCount(): number {
    return this.connections.size;
  }

  /** Recovers what is stored, then serves, then registers. */
  start(done: (error: Error | undefined) => void): void {
    runTask(this.open(), (error) => done(error));
  }

  private *open(): Task<void> {
    const { config, ports, events } = this;
    const { disk, metadata, clock } = ports;
    const { id, root, limits, journalDirectory, ledgerDirectory } = config;
    yield* wait<void>((done) => disk.makeDirectory(ledgerDirectory, done));
    this.lock = yield* wait<DiskLock>((done) => disk.lock(ledgerDirectory, done));
    const journal = yield* readWholeFile(disk, `${journalDirectory}/identity`);
    const names = { journalDirectory: config.journalName, ledgerDirectory: config.ledgerName };
    const own = { id, root, ...names };
    const isReturning = yield* checkIdentity(ports, ledgerDirectory, own, journal !== undefined);
    const aid = yield* MutualAid.open({ ...ports, network: ports.wire }, config, events);
    this.aid = aid;
    const storeEvents = {
      failed: (error: Error): void => events.failed(error),
      spaceChanged: (): void => this.lookForRoom(),
    };
    const store = yield* wait<EntryStore>((done) => EntryStore.open(ports, config, storeEvents, done));
    this.store = store;
    if (isReturning) {
      yield* aid.prepareReturn(store);
      yield* finishReturn(ports, ledgerDirectory, own);
    }
    const bookie = new Bookie({
      clock,
      store,
      limits,
      capacity: () => ports.capacity(),
      refused: (operation, status) => events.refused?.(operation, status),
    });
    this.served = bookie;
    bookie.readOnly = config.readOnly;
    yield* wait<Address>((done) => this.listen(bookie, done));
    yield* wait<void>((done) => this.registrar.begin(bookie.readOnly, done));
    this.collector = new Collector({
      metadata,
      clock,
      ledgers: aid.ledgers,
      interval: config.collectInterval,
      held: () => [...store.ledgers.keys()],
      forget: (ledgerId) => bookie.forget(ledgerId),
      done: (ledgers) => {
        store.checkpoint();
        events.collected?.(ledgers);
      },
    });
    aid.begin(disk);
    this.repeat("checkpoint", config.checkpointInterval, () => store.checkpointIfDue());
    this.repeat("mark", idleMarkDelay, () => void store.journal.markIdle());
    this.repeat("room", roomInterval, () => {
      if (this.full) store.journal.lookForRoom();
      this.lookForRoom();
    });
  }

  private listen(bookie: Bookie, done: Done<Address>): void {
    const { listen, connectionsMax, limits } = this.config;
    const options = { address: listen, protocol: bookieProtocol, connectionsMax };
    this.listener = this.ports.wire.listen(
      options,
      (wire) => {
        const connection = new BookieConnection(wire, bookie, limits, () =>
          this.connections.delete(connection),
        );
        this.connections.add(connection);
        return connection;
      },
      done,
    );
  }

  private repeat(name: string, interval: Micros, run: () => void): void {
    const { clock } = this.ports;
    const next = (): void => {
      const timer = clock.at(clock.monotonic() + interval, () => {
        run();
        if (!this.stopped) next();
      });
      this.timers.set(name, timer);
    };
    next();
  }

  /** A full disk makes the bookie read-only until there is room again: writers go elsewhere, readers stay. */
  private lookForRoom(): void {
    const { store, served } = this;
    if (store === undefined || served === undefined || this.stopped) return;
    const { entryBytesMax } = this.config.limits;
    const full = store.isFull || store.journal.room < 2 * entryBytesMax;
    if (full === this.full) return;
    this.full = full;
    this.setReadOnly(full, full ? "the disk is full" : "there is room on the disk again");
  }

  private setReadOnly(readOnly: boolean, reason: string): void {
    const { served } = this;
    const wanted = readOnly || this.config.readOnly;
    if (served === undefined || served.readOnly === wanted) return;
    served.readOnly = wanted;
    this.registrar.setReadOnly(wanted);
    this.events.readOnly(wanted, reason);
  }

  /** The metadata port stays open: it is the caller's, and the registration ends with it. */
  stop(done: () => void): void {
    this.stopped = true;
    this.registrar.stop();
    this.collector?.stop();
    this.aid?.stop();
    for (const timer of this.timers.values()) timer.cancel();
    this.served?.stop();
    this.listener?.close();
    const release = (): void => {
      if (this.lock === undefined) this.ports.clock.soon(done);
      else this.lock.release(() => done());
    };
    if (this.store === undefined) release();
    else this.store.close(release);
  }
}
