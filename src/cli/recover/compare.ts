import { LogError } from "../../core/base/errors.ts";
import { isMoreUpToDate, type RecoverableLog } from "../../prod/maintenance/copy-log/new-group.ts";
import { table } from "../log/log-output.ts";

/** A directory that was inspected. */
export interface Candidate {
  readonly directory: string;
  readonly remains: RecoverableLog;
}

const head = ["directory", "node", "first", "last", "term", ""];

function longestOf(found: readonly Candidate[]): Candidate | undefined {
  return found.reduce<Candidate | undefined>(
    (best, one) => (best === undefined || isMoreUpToDate(one.remains, best.remains) ? one : best),
    undefined,
  );
}

/** Each directory's recoverable entries, with the longest log marked. */
export function candidatesTable(found: readonly Candidate[]): string {
  const longest = longestOf(found);
  const rows = found.map((one) => {
    const { node, first, last, term, flaw } = one.remains;
    const notes = [...(one === longest ? ["the longest log"] : []), ...(flaw === undefined ? [] : [flaw])];
    return [one.directory, node, String(first), String(last), String(term), notes.join("; ")];
  });
  return `${table(head, rows)}\n`;
}

/**
 * The directory with a more up-to-date log than `own`, if any.
 * @throws LogError wrong-cluster if they belong to different groups, whose logs are not comparable.
 */
export function longerThan(own: Candidate, others: readonly Candidate[]): Candidate | undefined {
  const { cluster, group } = own.remains;
  const foreign = others.find(({ remains }) => remains.cluster !== cluster || remains.group !== group);
  if (foreign !== undefined) {
    const text = `${foreign.directory} belongs to a different group than ${own.directory}: their logs cannot be compared`;
    throw new LogError("wrong-cluster", text);
  }
  const longest = longestOf([own, ...others]);
  return longest === own ? undefined : longest;
}
