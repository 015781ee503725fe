import { LogError } from "../../base/errors.ts";
import type { Task } from "../../base/task.ts";
import { runTask, wait } from "../../base/task.ts";
import type { Micros } from "../../base/units.ts";
import { second } from "../../base/units.ts";
import type { Disk } from "../../io/disk.ts";
import type { LedgerPorts } from "../client/bookies.ts";
import { Bookies } from "../client/bookies.ts";
import type { ClientContext, LedgerKeys } from "../client/context.ts";
import type { LedgerClientLimits } from "../client/limits.ts";
import { defaultLedgerClientLimits } from "../client/limits.ts";
import { readLayout } from "../metadata/cluster.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { LedgerStore } from "../metadata/ledger-store.ts";
import { resign } from "../repair/auditor.ts";
import { prepareRejoin } from "../repair/rejoin.ts";
import type { RepairOptions } from "../repair/replication.ts";
import { Replication } from "../repair/replication.ts";
import type { EntryStore } from "./entry-store.ts";

const retryDelay: Micros = second;

export interface AutoRecoveryOptions {
  readonly id: BookieId;
  /** The root znode of the cluster's metadata, such as `/messaging/bookkeeper/ledgers`. */
  readonly root: string;
  readonly ledgerDirectory: string;
  /** Limits for this bookie as a client of other bookies. */
  readonly clientLimits?: Partial<LedgerClientLimits> | undefined;
  /** If omitted, this bookie does not re-replicate the ledgers of other bookies. */
  readonly repair?: RepairOptions | undefined;
}

export interface AutoRecoveryEvents {
  /** The bookie has lost its disk and cannot serve yet. */
  rejoinBlocked?(reason: string): void;
  /** The bookie is serving again, and will receive copies of this many ledgers. */
  rejoined?(ledgers: number): void;
  /** It has received all of those copies. */
  refilled?(): void;
  /** Another bookie is lost, and ledgers still refer to it. */
  lost?(bookie: BookieId): void;
  repaired?(entries: number, underReplicated: ReadonlyMap<bigint, string>): void;
}

/** Auto-recovery: restores replication after a bookie, this one or another, has lost its disk. */
export class AutoRecovery {
  readonly ledgers: LedgerStore;
  private readonly context: ClientContext;
  private readonly options: AutoRecoveryOptions;
  private readonly events: AutoRecoveryEvents;
  private replication: Replication | undefined;
  private isStopped = false;

  private constructor(context: ClientContext, options: AutoRecoveryOptions, events: AutoRecoveryEvents) {
    this.context = context;
    this.ledgers = context.store;
    this.options = options;
    this.events = events;
  }

  static *open(
    ports: LedgerPorts,
    options: AutoRecoveryOptions,
    events: AutoRecoveryEvents,
  ): Task<AutoRecovery> {
    const { metadata, clock } = ports;
    const limits = { ...defaultLedgerClientLimits, ...options.clientLimits };
    const bookies = new Bookies(ports, options.root, limits);
    const store = new LedgerStore(metadata, options.root, yield* readLayout(metadata, options.root));
    const context: ClientContext = {
      clock,
      bookies,
      store,
      limits,
      writers: new Set(),
      events: ports.events,
    };
    return new AutoRecovery(context, options, events);
  }

  /**
   * Retries until nothing depends on the data that this bookie lost. On return, the fences that it set are
   * durable.
   */
  *prepareRejoin(store: EntryStore): Task<void> {
    const fence = ({ ledgerId, masterKey }: LedgerKeys): void =>
      void store.fence(store.ledgers.get(ledgerId) ?? store.create(ledgerId, masterKey));
    const { clock } = this.context;
    for (;;) {
      try {
        const count = yield* prepareRejoin(this.context, this.options.id, fence);
        const { journal } = store;
        yield* wait<void>((done) => journal.whenDurable(journal.lastIndex, () => done(undefined, undefined)));
        this.events.rejoined?.(count);
        return;
      } catch (error) {
        this.events.rejoinBlocked?.((error as Error).message);
      }
      yield* wait<void>(
        (done) => void clock.at(clock.monotonic() + retryDelay, () => done(undefined, undefined)),
      );
      if (this.isStopped) throw new LogError("stopping", "the bookie is stopping");
    }
  }

  /** Call once the bookie is registered. */
  begin(disk: Disk): void {
    const { repair, id, ledgerDirectory } = this.options;
    if (this.isStopped || this.replication !== undefined) return;
    this.replication = new Replication(
      this.context,
      { id, disk, ledgerDirectory, repair },
      {
        lost: (bookie) => this.events.lost?.(bookie),
        repaired: (entries, underReplicated) => this.events.repaired?.(entries, underReplicated),
        refilled: () => this.events.refilled?.(),
      },
    );
  }

  /** Stops repairing until the next `begin`. */
  pause(): void {
    if (this.replication === undefined) return;
    this.replication.stop();
    this.replication = undefined;
    // If this fails, the connection is lost, and the role ends with the session.
    runTask(resign(this.ledgers, this.options.id), () => undefined);
  }

  /** Under-replicated ledgers in the cluster; undefined while that is unknown. */
  get underReplicatedCount(): number | undefined {
    return this.replication?.underReplicatedLedgers;
  }

  get notReady(): readonly string[] {
    return this.replication?.notReady ?? ["the bookie is not registered yet"];
  }

  stop(): void {
    this.isStopped = true;
    this.replication?.stop();
    this.context.bookies.close();
  }
}
