import { LogError } from "../../../base/errors.ts";
import { type Done, runTask, type Task, wait } from "../../../base/task.ts";
import { type Micros, millisecond, second } from "../../../base/units.ts";
import { type Disk, DiskFault, isFull } from "../../../io/disk.ts";
import { type Fault, rethrowBug } from "../../../io/faults.ts";
import { isMetadataFault, type Metadata, type Znode, type ZnodeStat } from "../../../io/metadata.ts";
import { PeriodicTask, type TaskPorts } from "../../../io/periodic-task.ts";
import { recordUse } from "../../metadata/chosen-ids.ts";
import { counterIdMax, type IdBounds } from "../../metadata/ledger-ids.ts";
import type { LedgerStore } from "../../metadata/ledger-store.ts";
import { RestoreRecords } from "../../metadata/restore.ts";
import type { EntryStore } from "../store/entry-store.ts";
import { saveCookieZxid } from "./identity.ts";
import { type EnrolledBookie, findUnfenced, isConfirmedByOthers, mayHaveLostCookies } from "./lost-fences.ts";
import { type Expectation, readEvidence, type Verdict, verifyMetadata } from "./metadata-verdict.ts";
import { fenceAll, reportOf, type Survey, survey } from "./restore-survey.ts";
import { type FenceState, noneKept, type Watermark, WatermarkFile } from "./watermark.ts";

/** Interval between writes of the cookie while no new ledger arrives. */
const idleInterval: Micros = 10 * second;
/** Minimum interval between writes. */
const busyInterval: Micros = 100 * millisecond;
/** Interval between checks while the metadata is not verified. */
const retryInterval: Micros = second;
/** Interval between comparisons of all ledgers with restored metadata. */
const surveyInterval: Micros = 5 * second;

/** What the bookie has published for the operator's decision, and when it last surveyed its ledgers. */
interface Report {
  readonly token: string;
  readonly connection: number;
  readonly at: Micros;
}

export interface GuardOptions extends TaskPorts, Pick<Expectation, "id" | "root" | "instanceId" | "born"> {
  readonly metadata: Metadata;
  readonly disk: Disk;
  readonly directory: string;
  readonly ledgers: LedgerStore;
  readonly store: EntryStore;
  /** The content for the cookie's znode, which changes with the bookie's directories. */
  readonly cookie: Uint8Array;
  /** Called after each check. */
  checked(): void;
  /** The bookie may have lost fences, and has set this many again. */
  fencesRestored(ledgers: number): void;
  /** The watermark cannot be written. */
  failed(error: Error): void;
}

/**
 * Establishes that the metadata is the one that describes this bookie's ledgers: on each connection, and whenever the garbage
 * collector asks.
 *
 * While it is, the bookie rewrites its cookie regularly and soon after each new ledger, and saves the zxid as its watermark.
 * Metadata that contains that write also contains the creation of those ledgers, so a ledger that it lacks was deleted.
 * Metadata that lacks the write was restored. The bookie then stops writing the cookie, so the evidence outlives restarts. It
 * lasts until an operator accepts the restore or the current metadata comes back.
 */
export class MetadataGuard {
  private readonly options: GuardOptions;
  private readonly file: WatermarkFile;
  private readonly records: RestoreRecords;
  private readonly unsubscribe: () => void;
  private readonly createdAt: Micros;
  private born: bigint;
  private last: Verdict = { state: "foreign", reason: "the metadata has not been checked yet" };
  /** Incremented on every connect and disconnect. */
  private connections = 0;
  /** The connection on which `last` was established. */
  private checkedOn = -1;
  /** From the first survey of restored metadata until a check has another verdict. */
  private restore: { survey: Survey; report: Report | undefined } | undefined;
  private highestLedgerId = -1n;
  private highestChosenId = -1n;
  private fences: FenceState = "unchecked";
  /** The journal record that created the newest ledger. */
  private newestLedgerIndex = -1;
  private confirmations: Done<boolean>[] = [];
  /** The confirmations that the current round answers. */
  private answered: readonly Done<boolean>[] = [];
  private readonly task: PeriodicTask;
  private startedAt: Micros = Number.NEGATIVE_INFINITY;
  private isStarted = false;

  constructor(options: GuardOptions) {
    this.options = options;
    this.createdAt = options.clock.wall();
    this.born = options.born;
    this.file = new WatermarkFile(options.disk, options.directory);
    this.records = new RestoreRecords(options.metadata, options.root);
    this.task = new PeriodicTask(options, {
      name: "metadata-check",
      round: () => this.round(),
      next: ({ fault }) => this.finishRound(fault),
    });
    this.unsubscribe = options.metadata.onSession((state) => {
      this.connections += 1;
      if (state === "connected") this.schedule(0);
    });
  }

  /** The result of the last check, which may have been on an earlier connection. */
  get verdict(): Verdict {
    return this.last;
  }

  get isCurrent(): boolean {
    return this.checkedOn === this.connections;
  }

  get isVerified(): boolean {
    return this.isCurrent && this.last.state === "verified";
  }

  /** Changes whenever the connection to the metadata does. */
  get connection(): number {
    return this.connections;
  }

  /** How the ledgers compare with restored metadata, once that is known. */
  get survey(): Survey | undefined {
    return this.restore?.survey;
  }

  /** The highest ids that the bookie has ever stored, unless `mayHaveLostFences`. */
  get highestStoredIds(): IdBounds {
    return { counted: this.highestLedgerId, chosen: this.highestChosenId };
  }

  /** Whether the bookie may have fenced a ledger of which it has no record. */
  get mayHaveLostFences(): boolean {
    return this.fences !== "intact";
  }

  /** Whether every stored ledger is known to have its fence. */
  get areFencesChecked(): boolean {
    return this.fences !== "unchecked" && this.fences !== "lost";
  }

  get enrolled(): EnrolledBookie {
    const { last, born } = this;
    return { id: this.options.id, cookieZxid: last.state === "foreign" ? born : last.cookie.stat.createdIn };
  }

  get kept(): ReadonlySet<bigint> {
    return this.file.kept.ids;
  }

  /** The first check. @throws LogError wrong-cluster if the metadata is foreign; damaged if the journal is an old copy. */
  *start(): Task<void> {
    yield* this.file.open();
    const { lastIndex } = this.options.store.journal;
    const { journalIndex = -1 } = this.file.mark ?? {};
    if (lastIndex < journalIndex) {
      const text = `the journal is an old copy: it ends at record ${lastIndex}, but record ${journalIndex} was synced`;
      throw new LogError("damaged", text, { retry: "never" });
    }
    this.highestLedgerId = this.file.mark?.highestLedgerId ?? -1n;
    this.highestChosenId = this.file.mark?.highestChosenId ?? -1n;
    this.fences = this.file.mark?.fences ?? (lastIndex >= 0 ? "lost" : "unchecked");
    for (const id of this.options.store.ledgers.keys()) this.noteId(id);
    yield* this.verify();
    yield* this.checkFences();
    if (this.last.state === "foreign") throw new LogError("wrong-cluster", this.last.reason);
    this.isStarted = true;
    this.schedule(0);
  }

  /**
   * Finds out whether the bookie may have lost fences, and restores those of the ledgers that it stores. It runs for a new
   * disk, and after a salvage, an upgrade or `restorecookie`.
   */
  private *checkFences(): Task<void> {
    const { fences } = this;
    if (fences === "intact" || fences === "refenced" || this.last.state !== "verified") return;
    const { store, ledgers } = this.options;
    // In this order: a bookie that has detected a restore reports it before it confirms the metadata again.
    const isConfirmed = fences === "lost" || (yield* isConfirmedByOthers(ledgers, this.enrolled));
    const wasLost = fences === "lost" || (yield* mayHaveLostCookies(ledgers));
    const unfenced = wasLost ? yield* findUnfenced(store, ledgers, this.enrolled) : [];
    this.checkRunning();
    if (!this.isCurrent) {
      // The new connection may have led to other metadata.
      yield* this.verify();
      return yield* this.checkFences();
    }
    yield* fenceAll(store, unfenced);
    this.fences = wasLost ? "refenced" : isConfirmed ? "intact" : "unconfirmed";
    if (wasLost) this.options.fencesRestored(unfenced.length);
  }

  /** Call when the bookie starts to store a new ledger. */
  ledgerAdded(id: bigint): void {
    this.noteId(id);
    this.newestLedgerIndex = this.options.store.journal.lastIndex;
    if (this.isVerified) this.schedule(this.startedAt + busyInterval - this.options.clock.monotonic());
  }

  private noteId(id: bigint): void {
    if (id > this.highestLedgerId && id <= counterIdMax) this.highestLedgerId = id;
    if (id > this.highestChosenId && id > counterIdMax) this.highestChosenId = id;
  }

  /** @param done receives whether a check that began after this call verified the metadata and moved the watermark. */
  confirm(done: Done<boolean>): void {
    this.confirmations.push(done);
    this.schedule(0);
  }

  private schedule(after: Micros): void {
    if (this.isStarted) this.task.runWithin(after);
  }

  private *round(): Task<void> {
    this.answered = this.confirmations.splice(0);
    this.startedAt = this.options.clock.monotonic();
    yield* this.task.attempt(this.step(this.answered.length > 0));
    if (this.task.isStopped) yield* this.file.close();
  }

  /** @returns the pause before the next round. */
  private finishRound(fault: Fault | undefined): Micros | undefined {
    if (fault instanceof DiskFault && !isFull(fault)) return void this.options.failed(fault);
    // After any other fault the state of the cookie is unknown.
    if (fault !== undefined && !isFull(fault)) this.checkedOn = -1;
    const isConfirmed = fault === undefined && this.isVerified;
    const isBehind = (this.file.mark?.journalIndex ?? -1) < this.newestLedgerIndex;
    for (const done of this.answered) done(undefined, isConfirmed);
    return isConfirmed && !isBehind ? idleInterval : retryInterval;
  }

  private *step(isFullCheck: boolean): Task<void> {
    if (isFullCheck || !this.isVerified) yield* this.verify();
    if (this.last.state === "restored") yield* this.awaitDecision(this.last.cookie);
    yield* this.checkFences();
    if (this.last.state !== "verified") return;
    yield* this.advance(this.last.cookie);
    if (isFullCheck) yield* this.releaseKept();
  }

  private *verify(): Task<void> {
    const { metadata, id, root, instanceId, ledgers } = this.options;
    for (;;) {
      const { connections } = this;
      const evidence = yield* readEvidence(metadata, root, id);
      this.checkRunning();
      if (connections !== this.connections) continue;
      const { born, file } = this;
      this.last = verifyMetadata(
        { id, root, instanceId, born, layout: ledgers.layout, mark: file.mark },
        evidence,
      );
      this.checkedOn = connections;
      break;
    }
    // `restorecookie` admits a disk that lacks the fences of its successor.
    if (this.last.state === "restored" && this.last.cookie.stat.createdIn !== this.born)
      this.fences = this.fences === "lost" || this.fences === "refenced" ? "lost" : "unchecked";
    const wasReported = this.last.state !== "restored" && this.restore !== undefined;
    this.options.checked();
    if (!wasReported) return;
    if (this.last.state === "verified") yield* this.records.withdraw(id);
    this.restore = undefined;
  }

  private *advance(cookie: Znode): Task<void> {
    const { metadata, root, id } = this.options;
    const { highestLedgerId, file } = this;
    if (file.mark?.version !== cookie.stat.version)
      yield* file.save(this.markOf(cookie.stat, file.mark?.highestLedgerId ?? highestLedgerId));
    this.checkRunning();
    let stat: ZnodeStat;
    try {
      const data = this.options.cookie;
      stat = yield* wait<ZnodeStat>((done) =>
        metadata.set(`${root}/cookies/${id}`, data, cookie.stat.version, done),
      );
    } catch (fault) {
      if (isMetadataFault(fault, "no-node") || isMetadataFault(fault, "bad-version")) yield* this.verify();
      throw fault;
    }
    this.checkRunning();
    if (stat.createdIn !== this.born) throw new LogError("wrong-cluster", "the cookie was replaced");
    this.last = { state: "verified", reason: "", cookie: { data: cookie.data, stat } };
    yield* file.save(this.markOf(stat, highestLedgerId));
  }

  private markOf(cookie: ZnodeStat, highestLedgerId: bigint): Watermark {
    const { modifiedIn: zxid, version, modifiedAt: writtenAt } = cookie;
    const { layout } = this.options.ledgers;
    const journalIndex = this.options.store.journal.durable;
    const { highestChosenId, fences } = this;
    return { zxid, version, writtenAt, highestLedgerId, highestChosenId, fences, layout, journalIndex };
  }

  /** Reports to the operator, and applies the decision once there is one. */
  private *awaitDecision({ stat }: Znode): Task<void> {
    const { id, store, disk, directory, clock } = this.options;
    const { mark } = this.file;
    const connection = this.checkedOn;
    const decision = yield* this.records.decisionFor(id);
    const reported = this.restore?.report;
    const isReported = reported?.connection === connection;
    if (isReported && decision?.token !== reported.token && clock.monotonic() < reported.at + surveyInterval)
      return;
    if (!isReported) yield* this.records.announce(id);
    // All znodes of a copy are new, so their timestamps prove nothing.
    const found = yield* survey(this.options, stat.createdIn === this.born ? mark : undefined, () => {
      this.checkRunning();
      if (connection !== this.connections)
        throw new LogError("unavailable", "the metadata connection changed");
    });
    this.restore = { survey: found, report: reported };
    // A decision does not cover reused ids that the operator has not seen.
    // Without a watermark it covers only this process, or a decision in a backup would apply again.
    const since = mark?.writtenAt ?? this.createdAt;
    const token = [stat.createdIn, stat.modifiedIn, mark?.zxid, since, found.reused.size].join("-");
    if (decision?.token !== token) {
      const isSame = isReported && reported.token === token;
      if (!isSame) yield* this.records.publish(id, reportOf(found, token, this.highestLedgerId));
      this.restore.report = { token, connection, at: clock.monotonic() };
      return;
    }
    // The restore has dropped the records of their ids, so a new ledger could inherit their entries.
    for (const orphan of found.orphans) {
      yield* recordUse(this.options.metadata, this.options.root, orphan);
      this.checkRunning();
    }
    // Fence them: their writers may still be running, and any entries that they add would be unreachable.
    yield* fenceAll(store, [...found.orphans, ...found.reused]);
    this.checkRunning();
    const kept = decision.orphans === "keep" ? { token, ids: found.orphans } : noneKept;
    yield* this.file.replace(this.markOf(stat, this.highestLedgerId), kept);
    yield* saveCookieZxid(disk, directory, stat.createdIn);
    this.born = stat.createdIn;
    yield* this.verify();
  }

  private *releaseKept(): Task<void> {
    const { mark, kept } = this.file;
    if (mark === undefined || kept.ids.size === 0) return;
    const decision = yield* this.records.decisionFor(this.options.id);
    this.checkRunning();
    if (decision?.token === kept.token && decision.orphans === "delete")
      yield* this.file.replace(mark, noneKept);
  }

  private checkRunning(): void {
    if (this.task.isStopped) throw new LogError("stopping", "the bookie is stopping");
  }

  stop(): void {
    this.task.stop();
    this.unsubscribe();
    if (this.isStarted && !this.task.isRunning) runTask(this.file.close(), rethrowBug);
  }
}
