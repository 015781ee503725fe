import { viewOf } from "../../../../core/base/bytes.ts";
import { type Micros, second } from "../../../../core/base/units.ts";
import { ledgerName } from "../../../../core/ledger/events.ts";
import {
  type BookieId,
  type LedgerMetadata,
  lastFragment,
} from "../../../../core/ledger/metadata/ledger-metadata.ts";
import { ledgerIdOf } from "../../../../core/ledger/metadata/ledger-path.ts";
import { decodeLedgerMetadata } from "../../../../core/ledger/metadata/metadata-codec.ts";
import type { BookieRequest } from "../../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../../core/ledger/protocol/response.ts";
import { waitingForWriter } from "../../../../core/ledger/repair/open-ledgers.ts";
import { brokenPrecondition } from "../../../engine/precondition.ts";
import type { ServiceWorld } from "../../../engine/service.ts";
import type { FileChange } from "../../../world/file-change.ts";
import { type BookieObserver, type BookieProcess, repair } from "../bookies.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";
import { never } from "../model/bookie-state.ts";
import type { EntryRef, LedgerRegistry } from "../model/ledger-registry.ts";
import { observeSets } from "../rules/metadata-rules.ts";

/** An auditor may be paused between its decision and its write. */
const decisionAgeMax: Micros = 10 * second;

/** An auditor may miss a change of a registration for this long. */
const unobservedMax: Micros = 3 * repair.interval;

/** A period in which a bookie was not registered. */
interface Absence {
  readonly bookie: BookieId;
  readonly from: Micros;
  until: Micros | undefined;
  /** The most bookies that were writable at one time during it. */
  writableMax: number;
}

/** The entries that a bookie lost with its disk. */
interface Loss {
  /** The ledgers that were not closed, and have had it in their last ensemble ever since. */
  readonly unclosed: Set<bigint>;
  /** Those that the metadata has placed on it ever since. */
  entries: readonly EntryRef[];
  /** The ledgers that it had fenced, and whose current ensemble contained it. */
  readonly fenced: ReadonlySet<bigint>;
  /** The closed ledgers that named it. */
  readonly closed: readonly bigint[];
  /** When its registration first changed afterwards. No other bookie can know of the loss before that. */
  visibleAt: Micros | undefined;
}

/**
 * Checks that statuses do not claim copies that do not exist, and that repair fences no writer needlessly.
 *
 * - `ready-has-its-copies`: a ready bookie stores every entry that it lost and that the metadata still places
 *   on it.
 * - `replication-status`: no bookie reports 0 under-replicated ledgers while such an entry is missing on
 *   any bookie, or while a ledger that is older than the last change of the registrations lacks any copy.
 * - `no-needless-fence`: repair fences a ledger, or starts the grace period before that, only if a bookie of
 *   its ensemble was lost while a spare one was registered.
 * - `no-needless-copy`: repair replaces a bookie only if it was absent for a long time.
 * - `fence-stays`: a bookie that has lost its disk fences its closed ledgers again before it serves, and rejects
 *   every writer that it had fenced.
 * - `lost-entry-is-not-denied`: it does not report that an entry which it has lost does not exist.
 */
export class RepairMonitor implements BookieObserver {
  private readonly world: ServiceWorld;
  private readonly cluster: LedgerCluster;
  private readonly register: LedgerRegistry;
  private readonly losses = new Map<BookieId, Loss>();
  private absences: Absence[] = [];
  /** The last absence of each bookie, including earlier ones that an auditor may take for part of it. */
  private readonly outages = new Map<BookieId, { readonly first: Micros; readonly last: Absence }>();
  /** The changes of registrations after which no bookie has reported 0 under-replicated ledgers yet. */
  private unaudited: Micros[] = [];
  private readonly watched = new Set<BookieId>();
  private readonly wereLost = new Set<BookieId>();

  constructor(world: ServiceWorld, cluster: LedgerCluster, register: LedgerRegistry) {
    this.world = world;
    this.cluster = cluster;
    this.register = register;
    const available = `${cluster.root}/available/`;
    cluster.ensemble.observe((path) => {
      const bookie = path.slice(path.lastIndexOf("/") + 1);
      if (path.startsWith(available) && bookie !== "readonly") this.registrationChanged(bookie);
      else if (path.startsWith(`${cluster.root}/`)) this.forgetMovedEntries(path);
    });
    cluster.onLostDisk = (bookie) => {
      // It may lose its next disk before it has its entries back.
      const earlier =
        this.losses.get(bookie)?.entries.filter((entry) => this.isNeededOn(bookie, entry)) ?? [];
      this.losses.set(bookie, {
        entries: [...earlier, ...register.heldBy(bookie)],
        fenced: new Set(register.ids.filter((id) => this.isFencedOn(bookie, id))),
        closed: register.ids.filter((id) => this.isClosedOn(bookie, id)),
        unclosed: new Set(
          register.ids.filter((id) => this.isInLastEnsemble(bookie, id) && !this.isClosedOn(bookie, id)),
        ),
        visibleAt: undefined,
      });
    };
  }

  private get now(): Micros {
    return this.world.world.scheduler.now;
  }

  /**
   * A bookie that is partitioned from the metadata notices it within its session timeout, by a clock that may
   * drift.
   */
  private get noticedWithin(): Micros {
    return 1.25 * this.cluster.grantedSessionTimeout;
  }

  /** A bookie that was replaced owes no copy. If it rejoins the ensemble, it is sent the entry like any other. */
  private forgetMovedEntries(path: string): void {
    const ledgerId = ledgerIdOf("hierarchical", path.slice(this.cluster.root.length + 1));
    if (ledgerId === undefined) return;
    for (const [bookie, loss] of this.losses) {
      loss.entries = loss.entries.filter(
        (entry) => entry.ledgerId !== ledgerId || this.register.isPlacedOn(bookie, entry),
      );
      if (!this.isInLastEnsemble(bookie, ledgerId)) loss.unclosed.delete(ledgerId);
    }
  }

  private registrationChanged(bookie: BookieId): void {
    const { ensemble, root } = this.cluster;
    const { now } = this;
    this.unaudited.push(now);
    const loss = this.losses.get(bookie);
    if (loss !== undefined) loss.visibleAt ??= now;
    const writable = [...ensemble.tree.childrenOf(`${root}/available`)].filter((name) => name !== "readonly");
    const isRegistered =
      writable.includes(bookie) || ensemble.view(`${root}/available/readonly/${bookie}`) !== undefined;
    this.absences = this.absences.filter(({ until = now }) => now - until <= decisionAgeMax);
    const current = this.absences.find((absence) => absence.bookie === bookie && absence.until === undefined);
    if (this.mayHaveBeenLost(bookie)) this.wereLost.add(bookie);
    if (current !== undefined && isRegistered) current.until = now;
    if (current === undefined && !isRegistered) {
      const absence = { bookie, from: now, until: undefined, writableMax: 0 };
      const outage = this.outages.get(bookie);
      const continues = outage !== undefined && now - (outage.last.until ?? now) <= unobservedMax;
      this.outages.set(bookie, { first: continues ? outage.first : now, last: absence });
      this.absences.push(absence);
    }
    for (const absence of this.absences)
      if (absence.until === undefined) absence.writableMax = Math.max(absence.writableMax, writable.length);
  }

  private mayHaveBeenLost(bookie: BookieId): boolean {
    const outage = this.outages.get(bookie);
    const span = outage === undefined ? 0 : (outage.last.until ?? this.now) - outage.first;
    return this.wereLost.has(bookie) || span >= repair.lostAfter - unobservedMax;
  }

  private isClosedOn(bookie: BookieId, ledgerId: bigint): boolean {
    const metadata = this.register.of(ledgerId);
    return metadata?.state === "CLOSED" && metadata.fragments.some(({ bookies }) => bookies.includes(bookie));
  }

  private isInLastEnsemble(bookie: BookieId, ledgerId: bigint): boolean {
    return this.register.of(ledgerId)?.fragments.at(-1)?.bookies.includes(bookie) === true;
  }

  private isNeededOn(bookie: BookieId, entry: EntryRef): boolean {
    const metadata = this.register.of(entry.ledgerId);
    const isInLedger = metadata?.state !== "CLOSED" || entry.entryId <= metadata.lastEntryId;
    return isInLedger && this.register.isPlacedOn(bookie, entry);
  }

  private isFencedOn(bookie: BookieId, ledgerId: bigint): boolean {
    const { fencedAt = never } = this.cluster.watch(bookie).model.ledgers.get(ledgerId)?.durable ?? {};
    const metadata = this.register.of(ledgerId);
    return fencedAt < never && metadata !== undefined && lastFragment(metadata).bookies.includes(bookie);
  }

  sending(
    { id, monitor }: BookieProcess,
    _frame: Uint8Array,
    request: BookieRequest,
    { status }: BookieResponse,
  ): undefined {
    const loss = this.losses.get(id);
    if (loss === undefined || (request.type !== "read" && request.type !== "add")) return;
    const { ledgerId, entryId } = request;
    if (!this.register.isPlacedOn(id, request)) return;
    if (request.type === "add" && request.flag === undefined && status === "EOK" && loss.fenced.has(ledgerId))
      monitor.fail("fence-stays", `accepts the writer of ledger ${ledgerId}, which it had fenced`, ledgerId);
    const isDenial = request.type === "read" && (status === "ENOENTRY" || status === "ENOLEDGER");
    const isRequested = (entry: EntryRef): boolean =>
      entry.ledgerId === ledgerId && entry.entryId === entryId;
    if (isDenial && this.isNeededOn(id, request) && loss.entries.some(isRequested))
      monitor.fail("lost-entry-is-not-denied", `denies entry ${entryId} of ledger ${ledgerId}`, ledgerId);
  }

  /** Notices when a serving bookie starts to recover a ledger, or replaces one of its bookies. */
  booted(bookie: BookieProcess): void {
    const { metadata, id, machine } = bookie;
    if (!this.watched.has(id))
      this.world.diskOf(machine).observers.push((change) => this.checkLimbo(id, change));
    this.watched.add(id);
    const writing = (path: string, data: Uint8Array, version: number): void => {
      const ledgerId = ledgerIdOf("hierarchical", path.slice(this.cluster.root.length + 1));
      if (ledgerId !== undefined && bookie.node.bookie !== undefined) {
        const written = decodeLedgerMetadata(data);
        const isMarking = written.state === "IN_RECOVERY" && this.register.of(ledgerId)?.state === "OPEN";
        if (isMarking && !bookie.monitor.fencedByRejoin.has(ledgerId))
          this.fences(bookie.id, ledgerId, written);
        else if (this.cluster.ensemble.view(path)?.znode.version === version)
          this.replaces(bookie.id, ledgerId, written);
      }
    };
    observeSets(metadata, writing);
  }

  serving({ id, node, monitor }: BookieProcess): void {
    const loss = this.losses.get(id);
    if (loss === undefined || !monitor.isLost) return;
    // Without its metadata the master key is unknown, so the journal cannot have the fence.
    const isFencedByLimbo = (ledgerId: bigint): boolean =>
      ledgerId === monitor.protectedLedger && node.limbo.all.get(ledgerId) === "fence";
    const closed = loss.closed.filter((ledgerId) => this.isClosedOn(id, ledgerId));
    for (const ledgerId of [...closed, ...loss.unclosed])
      if (node.entries?.ledgers.get(ledgerId)?.fenced !== true && !isFencedByLimbo(ledgerId))
        this.fail(
          "fence-stays",
          ledgerId,
          `${id} serves from a new disk without a fence on ledger ${ledgerId}`,
        );
  }

  /** The file `returning` lists every ledger of which the bookie still lacks an entry that it has lost. */
  private checkLimbo(bookie: BookieId, { kind, path, file }: FileChange): void {
    const isSaved = kind === "rename" && path === "ledgers/returning.new" && file.length > 0;
    if (!isSaved && (kind !== "remove" || path !== "ledgers/returning")) return;
    const view = viewOf(file.read(0, file.length));
    const listed = Array.from({ length: isSaved ? view.getUint32(8) : 0 }, (_, n) =>
      view.getBigInt64(12 + 9 * n),
    );
    const missing = this.missingOn(bookie, listed);
    if (missing === undefined) return;
    const { ledgerId, entryId } = missing;
    const action = `${this.cluster.machineOf(bookie)} saves its limbo without ledger ${ledgerId}`;
    const mismatch = { expected: `a new copy of the lost entry ${entryId}`, actual: "it has none" };
    this.world.fail(brokenPrecondition("lost-entry-is-not-denied", action, mismatch, [ledgerName(ledgerId)]));
  }

  private missingOn(
    bookie: BookieId,
    ignored: readonly bigint[] = [],
  ): (EntryRef & { readonly text: string }) | undefined {
    const watch = this.cluster.watch(bookie);
    const missing = this.losses
      .get(bookie)
      ?.entries.find(
        (entry) =>
          !ignored.includes(entry.ledgerId) &&
          !watch.holds(entry.ledgerId, entry.entryId) &&
          this.isNeededOn(bookie, entry),
      );
    return (
      missing && {
        ...missing,
        text: `${bookie} lacks entry ${missing.entryId} of ledger ${missing.ledgerId}`,
      }
    );
  }

  status({ id: bookie, node }: BookieProcess): void {
    const { underReplicatedLedgers } = node;
    const isReady = node.notReady.length === 0;
    const own = isReady || underReplicatedLedgers === 0 ? this.missingOn(bookie) : undefined;
    if (own !== undefined && isReady)
      this.fail("ready-has-its-copies", own.ledgerId, `${own.text}, but reports that it is ready`);
    if (underReplicatedLedgers !== 0) return;
    this.checkAudited(bookie);
    this.checkAllRegistered(bookie);
    for (const [other, { visibleAt = this.now }] of this.losses) {
      const missing =
        other === bookie || this.now - visibleAt > this.noticedWithin ? this.missingOn(other) : undefined;
      if (missing !== undefined)
        this.fail(
          "replication-status",
          missing.ledgerId,
          `${missing.text}, but ${bookie} reports that no ledger is under-replicated`,
        );
    }
  }

  /** Each change of the registrations invalidates the count until all ledgers have been audited. */
  private checkAudited(reporter: BookieId): void {
    const { now, register, cluster } = this;
    const isNoticed = (at: Micros): boolean => now - at > this.noticedWithin;
    const changedAt = this.unaudited.findLast(isNoticed);
    if (changedAt === undefined || cluster.hadWrongMetadata) return;
    this.unaudited = this.unaudited.filter((at) => !isNoticed(at));
    const missing = register.missingCopy(
      register.ids.filter((ledgerId) => register.changedAt(ledgerId) < changedAt),
      (bookie, ledgerId, entryId) => {
        const loss = this.losses.get(bookie);
        const isLossUnknown = loss !== undefined && !isNoticed(loss.visibleAt ?? now);
        return isLossUnknown || cluster.watch(bookie).holds(ledgerId, entryId);
      },
    );
    if (missing === undefined) return;
    const text = `${missing.text}, but ${reporter} reports that no ledger is under-replicated`;
    this.fail("replication-status", missing.ledgerId, text);
  }

  /** The copies on an unregistered bookie do not count. */
  private checkAllRegistered(reporter: BookieId): void {
    const { now, register } = this;
    for (const { bookie, from, until } of this.absences) {
      if (until !== undefined || now - from <= this.noticedWithin || this.cluster.hadWrongMetadata) continue;
      const isOn = (id: bigint): boolean =>
        register.of(id)?.fragments.some(({ bookies }) => bookies.includes(bookie)) === true;
      const ledgerId = register.ids.find((id) => register.changedAt(id) < from && isOn(id));
      if (ledgerId === undefined) continue;
      const text = `${bookie} of ledger ${ledgerId} is not registered, but ${reporter} reports that no ledger is under-replicated`;
      this.fail("replication-status", ledgerId, text);
    }
  }

  private replaces(auditor: BookieId, ledgerId: bigint, { state, fragments }: LedgerMetadata): void {
    const before = this.register.of(ledgerId);
    if (before?.state !== state || this.cluster.hadWrongMetadata) return;
    for (const [at, { bookies }] of before.fragments.entries())
      for (const bookie of bookies)
        if (fragments[at]?.bookies.includes(bookie) === false && !this.mayHaveBeenLost(bookie))
          this.fail(
            "no-needless-copy",
            ledgerId,
            `${auditor} replaces ${bookie} in ledger ${ledgerId}, although it was never lost`,
          );
  }

  /**
   * Without a spare bookie, a ledger is examined only by the regular audits. An auditor seldom completes two
   * of them in one outage, so a needless grace period is much more frequent than the fence at its end.
   */
  repairReported({ id: auditor }: BookieProcess, problems: ReadonlyMap<bigint, string>): void {
    const { now, register } = this;
    if (this.cluster.hadWrongMetadata) return;
    for (const [ledgerId, problem] of problems) {
      const metadata = register.of(ledgerId);
      if (metadata === undefined || !problem.endsWith(waitingForWriter)) continue;
      // The oldest absence that the report can refer to. If it has ended, the bookie itself completes an ensemble.
      const absence = this.absences.find(
        ({ bookie, until = now }) => problem.includes(bookie) && now - until <= decisionAgeMax,
      );
      if (absence === undefined || absence.until !== undefined) continue;
      // The report may be older than a change of the ledger.
      if (absence.writableMax >= metadata.ensembleSize || register.changedAt(ledgerId) >= absence.from)
        continue;
      const text = `${auditor} starts the grace period before it fences ledger ${ledgerId}, although there was no spare bookie since ${absence.bookie} left`;
      this.fail("no-needless-fence", ledgerId, text);
    }
  }

  private fences(auditor: BookieId, ledgerId: bigint, metadata: LedgerMetadata): void {
    const { bookies } = lastFragment(metadata);
    const { now } = this;
    const isJustified = this.absences.some(
      ({ bookie, from, until = now, writableMax }) =>
        bookies.includes(bookie) &&
        now - until <= decisionAgeMax &&
        until - from >= 0.9 * (repair.lostAfter + repair.openLedgerGrace) &&
        writableMax >= metadata.ensembleSize,
    );
    if (isJustified) return;
    const text = `${auditor} fences ledger ${ledgerId}, although none of ${bookies.join(", ")} was lost while there was a spare bookie`;
    this.fail("no-needless-fence", ledgerId, text);
  }

  private fail(checker: string, ledgerId: bigint, message: string): void {
    const explanation = "Operators rely on this to replace the next disk, and writers to keep writing.";
    this.world.fail({ checker, kind: "safety", message, explanation, about: [ledgerName(ledgerId)] });
  }
}
