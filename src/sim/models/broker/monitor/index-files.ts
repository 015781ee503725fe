import type { Span } from "../../../../core/broker/index/run.ts";
import { spanOfName } from "../../../../core/broker/index/run-format.ts";
import type { Report } from "../../../engine/checker.ts";
import { brokenPrecondition, listOrNone, type Mismatch } from "../../../engine/precondition.ts";
import type { DiskWorld } from "../../../world/disk.ts";
import { stateEnd } from "../../log/checker/files/durable-log.ts";
import { directoryAt, durableNames, rule, watchFiles } from "../../log/checker/files/file-rules.ts";
import { aboutGroup, groupName } from "../describe.ts";

export interface IndexFacts {
  /** The commit log offset of the group's first entry. */
  readonly base: number;
  /** The highest offset before which messages may have expired. */
  expired(): number;
  /** The highest offset whose index file the operator has deleted. */
  deletedUpTo(): number;
  /** Whether a fault has given this index a reason to be incomplete. */
  isExcused(): boolean;
}

/** Synced index files cover the range of a file that is removed, and the last entry of a snapshot or a checkpoint. */
export function watchIndexFiles(report: Report, disk: DiskWorld, facts: IndexFacts): void {
  const directory = `${groupName}/index`;
  const checkCovered = ({ from, to }: Span, except?: string): Mismatch | undefined => {
    if (facts.isExcused()) return undefined;
    const spans = durableNames(directoryAt(disk, directory)).flatMap((name) =>
      name === except ? [] : (spanOfName(name) ?? []),
    );
    let next = Math.max(from, facts.expired());
    for (const span of spans.sort((a, b) => a.from - b.from))
      if (span.from <= next) next = Math.max(next, span.to + 1);
    if (next > to) return undefined;
    return {
      expected: `a synced index file for offset ${next}`,
      actual: `those cover ${listOrNone(spans.map((span) => `${span.from} to ${span.to}`))}`,
    };
  };
  const removal = rule("remove", /./, "removes-only-obsolete", (_, name) => {
    const span = spanOfName(name);
    return span && checkCovered(span, name);
  });
  watchFiles(report, disk, directory, [removal], [aboutGroup]);
  disk.observers.push(({ kind, path, file }) => {
    if (kind !== "rename" || !/\/(snapshot|checkpoint)\.new$/.test(path)) return;
    const offset = facts.base + stateEnd(file).index;
    // A broker that has lost its checkpoint too replays entries whose index is still being rebuilt.
    if (offset <= facts.deletedUpTo()) return;
    const mismatch = checkCovered({ from: offset, to: offset });
    if (mismatch !== undefined)
      report.fail(
        brokenPrecondition("broker-index", `${disk.host.id} renames ${path}`, mismatch, [aboutGroup]),
      );
  });
}
