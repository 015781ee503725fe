import type { Micros } from "../../../../../core/base/units.ts";
import type { RestoredEvent, TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import type { Report } from "../../../../engine/checker.ts";
import { brokenPrecondition } from "../../../../engine/precondition.ts";
import { parseSnapshotFault, snapshotFault } from "../../snapshot-corruption.ts";
import { ClusterChecker } from "../base.ts";
import type { ClusterModel, GroupModel, Member } from "../model/cluster-model.ts";
import { type DurableLog, numberInName } from "./durable-log.ts";

interface GroupFacts {
  /** The index before the committed first entry. */
  startIndex: number;
  /** The last corruption of snapshots, and the latest one that it affected. */
  lastCorruption: { readonly at: Micros; readonly index: number } | undefined;
  /** Below this start index, an earlier corruption or a replaced log may have left any member without a base. */
  soundFrom: number;
}

/**
 * A follower that catches up from a snapshot needs no backfill, even if the leader's snapshots are
 * corrupt. Other faults can keep the leader from a peer's copy, so this applies only to followers that were
 * down from that corruption until all faults ended.
 */
export class RetainedEntries extends ClusterChecker {
  readonly name = "retained-entries";
  readonly kinds: readonly TraceKind[] = ["fault", "recovered", "start", "restored"];
  private readonly logs: ReadonlyMap<Member, DurableLog>;
  private readonly groups = new Map<GroupModel, GroupFacts>();
  /** The members that have not opened their log since a crash. */
  private readonly downSince = new Map<Member, Micros>();
  /** The followers that must receive every retained entry, each with a member that has the snapshot for that. */
  private readonly sources = new Map<Member, Member>();

  constructor(report: Report, model: ClusterModel, logs: ReadonlyMap<Member, DurableLog>) {
    super(report, model);
    this.logs = logs;
  }

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind === "fault") {
      if (event.fault === "crash") this.onCrash(event.node, at);
      else if (event.fault === snapshotFault) this.onCorruption(event.detail, at);
      else if (event.fault === "healed") this.onFaultsEnded();
    } else if (event.kind === "recovered") {
      const member = this.model.of(event);
      this.downSince.delete(member);
      if (event.standing === "damaged") this.sources.delete(member);
    } else if (event.kind === "start") {
      const facts = this.factsOf(this.model.of(event));
      facts.startIndex = Math.max(facts.startIndex, event.first - 1);
    } else if (event.kind === "restored" && event.replaced) this.onReplaced(event);
  }

  private factsOf({ group }: Member): GroupFacts {
    return this.groups.getOrInsertComputed(group, () => ({
      startIndex: -1,
      lastCorruption: undefined,
      soundFrom: 0,
    }));
  }

  private onCrash(node: string, at: Micros): void {
    for (const member of this.logs.keys())
      if (member.node === node && !this.downSince.has(member)) this.downSince.set(member, at);
  }

  private onCorruption(detail: string, at: Micros): void {
    const { group: name, index } = parseSnapshotFault(detail);
    for (const [{ group }, facts] of this.groups) {
      if (group !== name) continue;
      facts.soundFrom = Math.max(facts.soundFrom, (facts.lastCorruption?.index ?? -1) + 1);
      facts.lastCorruption = { at, index };
    }
  }

  private onFaultsEnded(): void {
    for (const [follower, downSince] of this.downSince) {
      const { startIndex, lastCorruption, soundFrom } = this.factsOf(follower);
      if (lastCorruption === undefined || lastCorruption.at < downSince || startIndex < soundFrom) continue;
      for (const [member, log] of this.logs) {
        const isAvailable = member.state === "member" && !member.wiped && !this.downSince.has(member);
        if (member.group === follower.group && isAvailable && hasIntactSnapshot(log, startIndex))
          this.sources.set(follower, member);
      }
    }
  }

  private onReplaced(event: RestoredEvent): void {
    const follower = this.model.of(event);
    const facts = this.factsOf(follower);
    facts.soundFrom = Math.max(facts.soundFrom, event.index);
    const source = this.sources.get(follower);
    if (source === undefined || event.index <= facts.startIndex) return;
    this.report.fail(
      brokenPrecondition(this.name, `${follower.node} replaces its log with the snapshot ${event.index}`, {
        expected: `a snapshot before the first index ${facts.startIndex + 1}, such as that of ${source.node}`,
        actual: `it must fetch the entries from ${facts.startIndex + 1} to ${event.index}`,
      }),
    );
  }
}

function hasIntactSnapshot({ directory }: DurableLog, index: number): boolean {
  return [...directory.durable].some(
    ([name, file]) =>
      name.startsWith("snapshot-") && numberInName(name) === index && file.corruptPositions().length === 0,
  );
}
