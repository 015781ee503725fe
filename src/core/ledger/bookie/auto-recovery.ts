import { LogError } from "../../base/errors.ts";
import { runTask, type Task, wait } from "../../base/task.ts";
import type { Disk } from "../../io/disk.ts";
import { rethrowBug } from "../../io/faults.ts";
import type { TaskPorts } from "../../io/periodic-task.ts";
import { Bookies, type LedgerPorts } from "../client/bookies.ts";
import type { ClientContext, LedgerKeys } from "../client/context.ts";
import { defaultLedgerClientLimits, type LedgerClientLimits } from "../client/limits.ts";
import { readLayout } from "../metadata/cluster.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { LedgerStore } from "../metadata/ledger-store.ts";
import { resign } from "../repair/auditor.ts";
import { findLosses } from "../repair/rejoin.ts";
import { type RepairOptions, Replication, type ReplicationEvents } from "../repair/replication.ts";
import type { Limbo, Loss } from "./identity/limbo.ts";
import type { MetadataGuard } from "./identity/metadata-guard.ts";
import { fenceAll } from "./identity/restore-survey.ts";
import type { EntryStore } from "./store/entry-store.ts";
import { hasLostKey } from "./store/ledger-state.ts";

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

export interface AutoRecoveryEvents extends Partial<ReplicationEvents> {
  /** The bookie has started from a new or salvaged disk, and may lack entries of this many ledgers. */
  rejoined?(ledgers: number): void;
}

/** The parts of this bookie that its own repair works on. */
export interface OwnStorage {
  readonly disk: Disk;
  readonly store: EntryStore;
  readonly limbo: Limbo;
  readonly guard: Pick<MetadataGuard, "confirm">;
}

/** Auto-recovery: restores the copies that this bookie or another has lost, missed or corrupted. */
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
    ports: LedgerPorts & TaskPorts,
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
      tasks: ports.tasks,
    };
    return new AutoRecovery(context, options, events);
  }

  /** Only bookies of the cluster in this bookie's cookie count, whichever metadata it reaches later. */
  expectCluster(instanceId: string): void {
    this.context.bookies.identities.expectCluster(instanceId);
  }

  /**
   * Finds the ledgers of which this bookie may have lost data. On return, the fences that it set are durable.
   * @throws MetadataFault
   */
  *findLosses(store: EntryStore): Task<Map<bigint, Loss>> {
    const losses = yield* findLosses(this.context, this.options.id, (keys) => {
      if (this.isStopped) throw new LogError("stopping", "the bookie is stopping");
      fence(store, keys);
    });
    // A ledger that a salvage has kept can be fenced even if its metadata lacks the password.
    const kept = [...store.ledgers.keys()].filter((ledgerId) => losses.get(ledgerId) === "fence");
    yield* fenceAll(store, kept);
    yield* store.journal.allDurable();
    this.events.rejoined?.(losses.size);
    return losses;
  }

  /** Call once the bookie is registered. */
  begin({ disk, store, limbo, guard }: OwnStorage): void {
    const { repair, id, ledgerDirectory } = this.options;
    const { events } = this;
    if (this.isStopped || this.replication !== undefined) return;
    this.replication = new Replication(
      this.context,
      {
        ...{ id, disk, ledgerDirectory, repair, limbo, corrupt: store.corrupt },
        *fence(keys) {
          if (store.ledgers.get(keys.ledgerId)?.fenced !== true) fence(store, keys);
          yield* store.journal.allDurable();
        },
        confirmMetadata: () => wait<boolean>((done) => guard.confirm(done)),
      },
      {
        lost: (bookie) => events.lost?.(bookie),
        repaired: (entries, underReplicated) => events.repaired?.(entries, underReplicated),
        refilling: (lacking) => events.refilling?.(lacking),
        corruptionRepaired: (entries, remaining) => events.corruptionRepaired?.(entries, remaining),
      },
    );
  }

  /** Stops repairing until the next `begin`. */
  pause(): void {
    if (this.replication === undefined) return;
    this.replication.stop();
    this.replication = undefined;
    // If this fails, the connection is lost, and the role ends with the session.
    runTask(resign(this.ledgers, this.options.id), rethrowBug);
  }

  /** Under-replicated ledgers in the cluster; undefined while that is unknown. */
  get underReplicatedCount(): number | undefined {
    return this.replication?.underReplicatedLedgers;
  }

  get unreadableCount(): number | undefined {
    return this.replication?.unreadableLedgers;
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

function fence(store: EntryStore, { ledgerId, masterKey }: LedgerKeys): void {
  const ledger = store.ledgers.get(ledgerId);
  store.fence(ledger === undefined || hasLostKey(ledger) ? store.create(ledgerId, masterKey) : ledger);
}
