import { concatBytes, getU32, getU64 } from "../../../../../core/base/bytes.ts";
import { crc32c } from "../../../../../core/base/crc32c.ts";
import { type LogEnd, recordHeaderBytes } from "../../../../../core/base/entry.ts";
import { changeOf } from "../../../../../core/commitlog/group-entry.ts";
import { readSnapshot } from "../../../../../core/commitlog/log-snapshot.ts";
import type { SessionRecord } from "../../../../../core/commitlog/session-table.ts";
import type { AppendEvent, DamageEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import { rangeInName } from "../../../../../core/storage/format/backfill.ts";
import { decodeIdentity } from "../../../../../core/storage/format/identity.ts";
import { stateHeaderBytes, takeChunks } from "../../../../../core/storage/state-file.ts";
import type { Checker, Report } from "../../../../engine/checker.ts";
import { brokenPrecondition, listOrNone, type Mismatch } from "../../../../engine/precondition.ts";
import { duplicateProcessFaults } from "../../../../faults/fault-controls.ts";
import type { SimFile } from "../../../../world/sim-file.ts";
import { parseSnapshotFault, snapshotFault } from "../../snapshot-corruption.ts";
import type { ClusterModel, GroupModel, Member } from "../model/cluster-model.ts";
import { type DurableLog, numberInName, stateEnd, unlessCorrupt } from "./durable-log.ts";
import { allow, type Change, inheritedNames, rule, watchFiles } from "./file-rules.ts";
import { type LogOwner, logFileRules } from "./log-file-rules.ts";

/** What the members of a group have done together. */
interface GroupFacts {
  /** The index before the committed first entry. */
  startIndex: number;
  /** The term of each entry that a member has committed; -1 if only an unobserved process had the entry. */
  readonly committedTerms: number[];
  /** The checksums of the snapshots that members have taken. Undefined once an unobserved process may take some. */
  snapshots: Set<number> | undefined;
  /** By node, except for those that have had a second directory. */
  readonly firstDirectories: Map<string, DurableLog>;
}

/** Applies the file rules to the directory of every Raft node, and compares what a node reports with its files. */
export class GroupFiles implements Checker {
  readonly name = "valid-snapshot";
  readonly kinds: readonly TraceKind[] = [
    "start",
    "append",
    "sync",
    "commit",
    "restored",
    "recovered",
    "damage",
    "fault",
  ];
  private readonly model: ClusterModel;
  private readonly groups = new Map<GroupModel, GroupFacts>();
  private readonly members = new Map<Member, MemberFiles>();

  constructor(report: Report, model: ClusterModel, logs: ReadonlyMap<Member, DurableLog>) {
    this.model = model;
    for (const [member, log] of logs) {
      const facts = this.groups.getOrInsertComputed(member.group, () => ({
        startIndex: -1,
        committedTerms: [],
        snapshots: new Set(),
        firstDirectories: new Map(),
      }));
      facts.firstDirectories.set(member.node, log);
      this.members.set(member, new MemberFiles(report, member, log, facts));
    }
  }

  onEvent(event: TraceEvent): void {
    if (event.kind !== "fault") return this.members.get(this.model.of(event))?.onEvent(event);
    if (event.fault === duplicateProcessFaults.begins)
      for (const facts of this.groups.values()) facts.snapshots = undefined;
    if (event.fault === "wipe" || event.fault === duplicateProcessFaults.begins)
      for (const facts of this.groups.values()) facts.firstDirectories.delete(event.node);
    if (event.fault === "restart")
      for (const [{ node }, files] of this.members) if (node === event.node) files.restarting();
    if (event.fault !== snapshotFault) return;
    const { group, index } = parseSnapshotFault(event.detail);
    for (const [member, files] of this.members)
      if (member.node === event.node && member.group.group === group) files.lostSnapshot = index;
  }
}

class MemberFiles implements LogOwner {
  /** The latest snapshot that a fault may have deleted without the node's knowledge. */
  lostSnapshot = -1;
  private checkInherited: (() => Mismatch | undefined) | undefined;
  private readonly report: Report;
  private readonly member: Member;
  private readonly log: DurableLog;
  private readonly group: GroupFacts;
  private hasFoundCorruption = false;
  /** Whether the log had the last entry of the latest snapshot that was fetched. */
  private hasFetchedEntry = false;
  /** The term of each record that a repair has written and not reported yet. */
  private readonly repaired = new Map<number, number>();

  constructor(report: Report, member: Member, log: DurableLog, group: GroupFacts) {
    this.report = report;
    this.member = member;
    this.log = log;
    this.group = group;
    watchFiles(report, log.disk, log.path, [
      ...logFileRules(log, this),
      rule("remove", /^snapshot-/, "removes-only-obsolete", (_, name) =>
        this.checkSnapshot(numberInName(name) + 1, group.startIndex),
      ),
      rule("remove", /^backfill-[\d-]+$/, "removes-only-obsolete", (_, name) => this.checkObsolete(name)),
      allow("remove", /^lost-/),
      rule("rename", /^(snapshot|checkpoint)\.new$/, "valid-snapshot", ({ file }, name) =>
        this.checkTaken(file, name),
      ),
      rule("rename", /^snapshot\.part$/, "valid-snapshot", ({ file }) => this.checkFetched(file)),
      rule("rename", /^identity\.tmp$/, "valid-bootstrap", ({ file }) => this.checkStage(file)),
    ]);
  }

  onEvent(event: TraceEvent): void {
    switch (event.kind) {
      case "sync":
        return this.checkSynced(event.index);
      case "append":
        return this.onAppend(event);
      case "commit":
        return this.onCommit(event.index);
      case "start":
        this.group.startIndex = Math.max(this.group.startIndex, event.first - 1);
        return;
      case "restored":
        if (event.replaced && this.hasFetchedEntry)
          this.expect("valid-snapshot", "replaces its log", {
            expected: `a log without the snapshot's last entry ${event.index}`,
            actual: "it has that entry",
          });
        return this.expect(
          "valid-snapshot",
          `installs the snapshot ${event.index}`,
          this.checkSnapshot(event.index, event.index),
        );
      case "recovered":
        this.hasFoundCorruption = event.standing === "damaged";
        this.repaired.clear();
        this.expect("honest-sync", "starts", this.checkInherited?.());
        return this.checkSynced(event.lastIndex);
      case "damage":
        return this.onCorruption(event);
      default:
        return;
    }
  }

  restarting(): void {
    this.checkInherited = inheritedNames(this.log.disk, this.log.path);
  }

  mayBeCorrupt(): boolean {
    return this.hasFoundCorruption;
  }

  checkStart(index: number, isReplacement: boolean): Mismatch | undefined {
    return this.checkSnapshot(index, isReplacement ? Number.POSITIVE_INFINITY : this.group.startIndex);
  }

  checkCommitted({ index, term }: LogEnd): Mismatch | undefined {
    const { committedTerms } = this.group;
    const committedTerm = committedTerms[index];
    if (committedTerm === term || committedTerm === -1) return undefined;
    return {
      expected: `entry ${index} of term ${term} to be committed, as the record states`,
      actual:
        committedTerm === undefined
          ? `the highest commit index of any node is ${committedTerms.length - 1}`
          : `the committed entry has term ${committedTerm}`,
    };
  }

  writing(
    _change: Change<"write">,
    records: readonly Uint8Array[],
    _offset: number,
    isRepair: boolean,
  ): void {
    if (!isRepair) return;
    const bytes = concatBytes(records);
    for (
      let at = 0;
      at + recordHeaderBytes <= bytes.length && getU32(bytes, at + 4) > 0;
      at += getU32(bytes, at + 4)
    )
      this.repaired.set(getU64(bytes, at + 8), getU64(bytes, at + 16));
  }

  private onCommit(index: number): void {
    const { committedTerms } = this.group;
    while (committedTerms.length <= index) committedTerms.push(this.member.termAt(committedTerms.length));
  }

  private onCorruption({ change, from, to }: DamageEvent): void {
    this.hasFoundCorruption = true;
    for (const [index, term] of this.repaired) {
      if (index < from || index > to) continue;
      this.repaired.delete(index);
      const original = this.member.termAt(index);
      if (change === "mended" && original > 0 && term !== original)
        this.expect("valid-segment-write", `repairs record ${index}`, {
          expected: `the original, of term ${original}`,
          actual: `the copy has term ${term}`,
        });
    }
  }

  private onAppend({ entries }: AppendEvent): void {
    if (this.member.role !== "leader") return;
    for (const entry of entries) {
      const change = changeOf(entry);
      if (change?.kind !== "start") continue;
      const { index } = change.before;
      this.expect(
        "valid-log-start",
        `proposes the first index ${index + 1}`,
        this.checkSnapshot(index, index),
      );
    }
  }

  private checkSynced(index: number): void {
    const unsynced = this.log.unsyncedUpTo(index);
    if (unsynced === undefined) return;
    this.expect("honest-sync", "reports a sync", {
      expected: `synced records up to ${index}`,
      actual: `a power loss can undo the write of record ${unsynced.firstIndex}`,
    });
  }

  private checkSnapshot(first: number, last: number): Mismatch | undefined {
    const { snapshots, disk } = this.log;
    const mayBeLost = disk.filesDeletedExternally || first <= Math.min(last, this.lostSnapshot);
    if (mayBeLost || snapshots.some((index) => first <= index && index <= last)) return undefined;
    const limit = Number.isFinite(last) ? `, and before the committed first index ${last + 1}` : "";
    return {
      expected: `a synced snapshot at index ${first}${first === last ? "" : ` or later${limit}`}`,
      actual: `its synced snapshots are: ${listOrNone(snapshots)}`,
    };
  }

  private checkObsolete(backfillName: string): Mismatch | undefined {
    const { startIndex } = this.group;
    if ((rangeInName("backfill", backfillName)?.after.index ?? -1) <= startIndex) return undefined;
    return { expected: "a file without retained entries", actual: `the first index is ${startIndex + 1}` };
  }

  private checkTaken(file: SimFile, name: string): Mismatch | undefined {
    const bytes = file.read(0, file.length);
    if (name === "snapshot.new") this.group.snapshots?.add(crc32c(bytes));
    const { index } = stateEnd(file);
    const ahead = sessionsIn(bytes).find(({ lastIndex }) => lastIndex > index);
    if (ahead !== undefined)
      return {
        expected: `the state as of index ${index}`,
        actual: `session ${ahead.id} includes entry ${ahead.lastIndex}`,
      };
    const { syncedIndex } = this.member;
    if (index <= syncedIndex || this.log.snapshots.some((later) => later >= index)) return undefined;
    return {
      expected: `a log that is synced up to the state's index ${index}`,
      actual: `it is synced up to ${syncedIndex}`,
    };
  }

  private checkFetched(file: SimFile): Mismatch | undefined {
    const { index, term } = stateEnd(file);
    this.hasFetchedEntry = this.member.holds(index, term);
    if (this.group.snapshots?.has(crc32c(file.read(0, file.length))) !== false) return undefined;
    return {
      expected: "an exact copy of a peer's snapshot",
      actual: `no node has written these ${file.length} bytes`,
    };
  }

  private checkStage(file: SimFile): Mismatch | undefined {
    const identity = unlessCorrupt(() => decodeIdentity(file.read(0, file.length)));
    if (identity === undefined) return { expected: "a valid identity", actual: "it cannot be decoded" };
    const { stage, voters } = identity;
    const lacking = voters.filter(
      (voter) => this.group.firstDirectories.get(voter)?.identity?.stage === "empty",
    );
    if (stage !== "active" || lacking.length === 0) return undefined;
    return {
      expected: "the cluster id on the disk of every voter before it becomes active",
      actual: `it is not synced on ${lacking.join(", ")}`,
    };
  }

  private expect(checker: string, action: string, mismatch: Mismatch | undefined): void {
    if (mismatch !== undefined)
      this.report.fail(
        brokenPrecondition(checker, `${this.member.node} ${action} in ${this.log.path}`, mismatch),
      );
  }
}

function sessionsIn(stateFile: Uint8Array): readonly SessionRecord[] {
  const chunks: Uint8Array[] = [];
  takeChunks(stateFile.subarray(stateHeaderBytes), chunks);
  return unlessCorrupt(() => readSnapshot(chunks))?.sessions ?? [];
}
