import { getU32, sameBytes, viewOf } from "../../../../core/base/bytes.ts";
import { crc32c } from "../../../../core/base/crc32c.ts";
import { type Checkpoint, decodeCheckpoint } from "../../../../core/ledger/bookie/store/checkpoint.ts";
import { entryLogName, footerBytes } from "../../../../core/ledger/bookie/store/entry-log.ts";
import type { Report } from "../../../engine/checker.ts";
import type { Mismatch } from "../../../engine/precondition.ts";
import type { DiskWorld } from "../../../world/disk.ts";
import type { SimDirectory } from "../../../world/sim-directory.ts";
import { SimFile } from "../../../world/sim-file.ts";
import { DurableLog, numberInName, unlessCorrupt } from "../../log/checker/files/durable-log.ts";
import {
  allow,
  type Change,
  directoryAt,
  type FileRule,
  rule,
  watchFiles,
} from "../../log/checker/files/file-rules.ts";
import { logFileRules } from "../../log/checker/files/log-file-rules.ts";
import { endsWithFooter, regionsOf } from "../faults/entry-log-layout.ts";
import type { BookieMonitor } from "../monitor/bookie-monitor.ts";
import { entryFact, type Fact, fenceFact, JournalRecords } from "./journal-records.ts";

const obsolete = "removes-only-obsolete";

/** The preconditions for changing a bookie's files. See docs/internals/safety.md. */
export class BookieFiles {
  readonly journal: JournalRecords;
  private readonly disk: DiskWorld;
  private readonly monitor: BookieMonitor;
  private readonly directories: readonly string[];
  private readonly checkpoints = new WeakMap<SimFile, Checkpoint>();
  /** The entries that each entry log had intact when a checkpoint first listed it, by name. */
  private readonly contents = new WeakMap<
    SimFile,
    ReadonlyMap<string, Fact & { readonly entryId: number }>
  >();

  constructor(report: Report, disk: DiskWorld, monitor: BookieMonitor, extraDirectories: readonly string[]) {
    const log = new DurableLog(disk, "journal");
    const about = [`bookie ${monitor.id}`];
    this.disk = disk;
    this.monitor = monitor;
    this.directories = ["ledgers", ...extraDirectories];
    this.journal = new JournalRecords(log);
    watchFiles(report, disk, "journal", this.journalRules(log), about);
    for (const directory of this.directories) watchFiles(report, disk, directory, this.ledgerRules(), about);
  }

  private journalRules(log: DurableLog): readonly FileRule[] {
    const rules = logFileRules(log, {
      checkStart: (index) => this.checkMark(index),
      mayBeCorrupt: () => false,
      writing: (_, records) => this.journal.written(records),
    });
    return [
      ...rules.map(
        (usual): FileRule => ({
          ...usual,
          check: (change, name) => (this.isSalvaging ? undefined : usual.check(change, name)),
        }),
      ),
      rule("remove", /^(meta|identity)$/, obsolete, () => this.checkSalvaged()),
      rule("rename", /^(meta|identity)$/, obsolete, () => this.checkSalvaged()),
    ];
  }

  private ledgerRules(): readonly FileRule[] {
    return [
      rule("rename", /^checkpoint\.new$/, "valid-checkpoint", ({ file }) => this.checkCheckpoint(file)),
      rule("write", /^entries-/, "valid-checkpoint", (change) => checkEntryLogWrite(change)),
      rule("remove", /^entries-/, obsolete, (_, name) => this.checkUnlisted(numberInName(name))),
      rule("rename", /^entries-/, obsolete, (_, name) => this.checkUnlisted(numberInName(name))),
      rule("rename", /^checkpoint$/, obsolete, () => this.checkMarker("salvaging")),
      rule("remove", /^(journal-id|salvaging)$/, obsolete, () => this.checkMarker("returning")),
      rule("rename", /^VERSION\.new$/, "valid-cookie", () =>
        this.main.entries.has("VERSION") ? undefined : this.checkMarker("returning"),
      ),
      rule("write", /^watermark$/, "valid-cookie", (change) => checkWatermark(change)),
      // `RepairMonitor` checks the end of limbo.
      allow("remove", /^(checkpoint-reserve|refilled|returning)$/),
    ];
  }

  private get main(): SimDirectory {
    return directoryAt(this.disk, "ledgers");
  }

  private get isSalvaging(): boolean {
    return this.main.durable.has("salvaging");
  }

  private decode(file: unknown): Checkpoint | undefined {
    if (!(file instanceof SimFile) || file.corruptPositions().length > 0) return undefined;
    const checkpoint =
      this.checkpoints.get(file) ?? unlessCorrupt(() => decodeCheckpoint(file.read(0, file.length)));
    if (checkpoint !== undefined) this.checkpoints.set(file, checkpoint);
    return checkpoint;
  }

  private get synced(): Checkpoint | undefined {
    return this.decode(this.main.durable.get("checkpoint"));
  }

  private get latest(): Checkpoint | undefined {
    return this.decode(this.main.entries.get("checkpoint"));
  }

  private checkMarker(name: string): Mismatch | undefined {
    return this.main.durable.has(name)
      ? undefined
      : { expected: `the synced file ledgers/${name}`, actual: "there is none" };
  }

  private checkSalvaged(): Mismatch | undefined {
    const { mark } = this.synced ?? {};
    if (mark === -1) return this.checkMarker("salvaging");
    return {
      expected: "a synced checkpoint that needs no journal",
      actual: `its mark is ${mark ?? "unknown"}`,
    };
  }

  checkMark(index: number): Mismatch | undefined {
    const { mark = -1 } = this.synced ?? {};
    if (index <= mark) return undefined;
    return {
      expected: `a synced checkpoint that covers the journal up to record ${index}`,
      actual: `it covers ${mark}`,
    };
  }

  private checkUnlisted(number: number): Mismatch | undefined {
    const expected = "a synced checkpoint that no longer lists it";
    if (this.latest?.entryLogs.includes(number) === true) return { expected, actual: "the latest one does" };
    if (this.synced?.entryLogs.includes(number) !== true) return undefined;
    return { expected, actual: "a power loss can bring back the previous one, which does" };
  }

  private entryLog(number: number): SimFile | undefined {
    const name = entryLogName(number);
    return this.directories
      .map((path) => directoryAt(this.disk, path).durable.get(name))
      .find((file) => file?.isDurable);
  }

  /** A checkpoint lists synced files, and keeps what the previous one and the journal up to its mark hold. */
  private checkCheckpoint(file: SimFile): Mismatch | undefined {
    const next = this.decode(file);
    if (next === undefined) return { expected: "a valid checkpoint", actual: "it cannot be decoded" };
    const logs: SimFile[] = [];
    for (const number of next.entryLogs) {
      const log = this.entryLog(number);
      if (log === undefined)
        return {
          expected: `the synced entry log ${entryLogName(number)}`,
          actual: "a power loss can undo it",
        };
      const mismatch = this.contents.has(log) ? undefined : this.checkNewLog(log);
      if (mismatch !== undefined) return mismatch;
      logs.push(log);
    }
    if (this.isSalvaging) return void this.journal.salvaged();
    const fences = new Set(fencesIn(next).map(({ name }) => name));
    const isKept = ({ name }: Fact): boolean =>
      fences.has(name) || logs.findLast((log) => this.contents.get(log)?.has(name) ?? true) !== undefined;
    const lost = [...this.journal.cover(next.mark), ...this.inherited(next)].find(
      (fact) => !isKept(fact) && this.monitor.needs(fact.ledgerId),
    );
    if (lost !== undefined)
      return { expected: `${lost.name} in the checkpoint or its entry logs`, actual: "it is in neither" };
    return this.journal.checkSynced(`record ${next.mark}`, next.mark);
  }

  /** The previous checkpoint's fences, and the intact entries of the logs that the next one drops. */
  private inherited(next: Checkpoint): readonly Fact[] {
    const { latest } = this;
    if (latest === undefined) return [];
    const dropped = latest.entryLogs
      .filter((number) => !next.entryLogs.includes(number))
      .flatMap((number) => this.entryLog(number) ?? []);
    const entries = dropped.flatMap((log) => [...(this.contents.get(log)?.values() ?? [])]);
    const { ledgers } = this.monitor.model;
    return [
      ...fencesIn(latest),
      ...entries.filter(({ ledgerId, entryId }) => ledgers.get(ledgerId)?.reported.has(entryId) !== true),
    ];
  }

  /** A record with a valid checksum holds bytes that a client has sent. */
  private checkNewLog(file: SimFile): Mismatch | undefined {
    const regions = regionsOf(file);
    const entries = new Map<string, Fact & { readonly entryId: number }>();
    if (regions.length > 0) this.contents.set(file, entries);
    for (const {
      part,
      from,
      to,
      ledgerId,
      entryIds: [entryId = -1],
    } of regions) {
      if (part !== "record") continue;
      const record = file.read(from, to - from);
      const body = record.subarray(8);
      const fact = { ...entryFact({ ledgerId, entryId }), entryId };
      const versions = this.monitor.model.ledgers.get(ledgerId)?.entries.get(entryId);
      if (versions?.some((version) => sameBytes(version.body, body)) !== false) entries.set(fact.name, fact);
      else if (crc32c(body) === getU32(record, 4))
        return {
          expected: `an invalid checksum for ${fact.name}, whose bytes no client has sent`,
          actual: "a new entry log has a valid one",
        };
    }
    return undefined;
  }

  /** The version of the cookie's znode that the synced watermark records. */
  get cookieVersion(): number | undefined {
    const file = this.main.durable.get("watermark");
    return file && getU32(file.readDurable(24, 4), 0);
  }
}

function fencesIn({ ledgers }: Checkpoint): readonly Fact[] {
  return ledgers.filter(({ fenced }) => fenced).map(({ id }) => fenceFact(id));
}

/** An entry log only grows. Its footer comes last, because a salvage lists every log that has one. */
function checkEntryLogWrite({ file, offset, length, parts }: Change<"write">): Mismatch | undefined {
  if (offset < file.end) return { expected: "a write at its end", actual: `it has ${file.end} bytes` };
  const last = parts.at(-1);
  if (last === undefined || !endsWithFooter(last)) return undefined;
  const footerAt = offset + length - footerBytes;
  if (offset === footerAt && file.isSynced(0, footerAt)) return undefined;
  return { expected: "a synced entry log before its footer", actual: "a power loss can tear its records" };
}

/** Only an operator's decision lowers the zxid, and that replaces the file. */
function checkWatermark({ file, parts: [head] }: Change<"write">): Mismatch | undefined {
  if (head === undefined || file.corruptPositions().length > 0) return undefined;
  const [before, after] = [viewOf(file.read(0, 16)).getBigInt64(8), viewOf(head).getBigInt64(8)];
  return after < before ? { expected: `zxid ${before} or later`, actual: `it writes ${after}` } : undefined;
}
