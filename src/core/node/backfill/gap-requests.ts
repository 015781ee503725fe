import type { NodeId } from "../../base/brand.ts";
import type { EntryContent } from "../../base/entry.ts";
import { LogError } from "../../base/errors.ts";
import { type Task, wait } from "../../base/task.ts";
import { type Micros, millisecond, second } from "../../base/units.ts";
import { changeContent } from "../../commitlog/group-entry.ts";
import type { Clock } from "../../io/clock.ts";
import { pause } from "../../io/pause.ts";
import { describeEntries, firstAndLast, indexRange, subtract } from "../../storage/entry-range.ts";
import type { Completeness } from "./completeness.ts";
import { endangeredBy, type Holdings, heldByNone } from "./holdings.ts";

/** The operator's requests that depend on which entries each member has. Only a leader handles them. */
export interface GapRequestOptions {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly completeness: Completeness;
  /** The other members. */
  others(): readonly NodeId[];
  /** Whether a member has responded to this leader within an election timeout. */
  isLive(node: NodeId): boolean;
  /** Whether a member's version is known to report its holdings. */
  /** Appends a configuration entry. Calls `done` once it is applied. */
  propose(content: EntryContent, done: (error: Error | undefined) => void): void;
}

const surveyTimeout: Micros = 1 * second;
const surveyPollInterval: Micros = 20 * millisecond;
const surveyRequestsMax = 4;

/** Each member's report since this call; undefined for one that has sent none. */
function* survey(options: GapRequestOptions): Task<ReadonlyMap<NodeId, Holdings | undefined>> {
  const { self, clock, completeness, others, isLive } = options;
  const since = clock.monotonic();
  const awaited = (): NodeId[] =>
    others().filter((node) => isLive(node) && !completeness.holdingsOf(node, since));
  for (let askAt = since; clock.monotonic() < since + surveyTimeout;) {
    if (clock.monotonic() >= askAt) {
      completeness.ask();
      askAt += surveyTimeout / surveyRequestsMax;
    }
    yield* pause(clock, surveyPollInterval);
    if (awaited().length === 0) break;
  }
  return new Map([
    [self, completeness.holdings],
    ...others().map((node) => [node, completeness.holdingsOf(node, since)] as const),
  ]);
}

/** @throws LogError no-quorum if the voters that stay would hold too few copies of a retained entry. */
export function* checkRemoval(
  options: GapRequestOptions,
  node: NodeId,
  voters: readonly NodeId[],
): Task<void> {
  const { completeness, isLive } = options;
  if (!completeness.mayHaveGaps) return;
  const reports = yield* survey(options);
  const staying = voters.filter((voter) => voter !== node);
  const silent = staying.find((voter) => !reports.get(voter) && isLive(voter));
  if (silent !== undefined)
    throw new LogError("unavailable", `${silent} has not reported which entries it has`);
  const lacking = endangeredBy({
    startIndex: completeness.start.index,
    leaving: reports.get(node),
    staying: new Map(staying.map((voter) => [voter, reports.get(voter)])),
    lost: completeness.lost,
  });
  if (lacking === undefined) return;
  const text = `without ${node}, no majority of the voters would have every retained entry, because ${lacking.join(" and ")} cannot provide some. Wait until quorumlog status reports no incomplete member. If ${node} is lost and had the only copy, see quorumlog log accept-loss --help`;
  throw new LogError("no-quorum", text, { retry: "never" });
}

export interface LossAcceptance {
  /** The last of the lost entries. */
  readonly last: number;
  /** Proceed although a member has not reported, or earlier entries still exist. */
  readonly force: boolean;
}

/**
 * Moves the group's start past entries that no member has.
 * @returns the log's first index.
 */
export function* acceptLoss(options: GapRequestOptions, { last, force }: LossAcceptance): Task<number> {
  const { completeness, propose } = options;
  const refusal = (text: string): LogError => new LogError("bad-configuration", text, { retry: "never" });
  const reports = yield* survey(options);
  const first = completeness.start.index + 1;
  if (last < first) return first;
  const known = [...reports.values()].filter((holdings) => holdings !== undefined);
  const lost = heldByNone(completeness.holdings.gaps, known);
  const before = known.flatMap(({ gaps }) => gaps).find(({ after }) => after.index === last)?.after;
  if (before === undefined || !lost.some(({ after }) => after.index === last))
    throw refusal(
      lost.length === 0
        ? "no entry is lost: each is on some member"
        : `${last} is not the last of some lost entries: no member has ${describeEntries(lost.map(firstAndLast))}`,
    );
  const silent = [...reports.keys()].filter((node) => reports.get(node) === undefined);
  if (silent.length > 0 && !force)
    throw refusal(
      `${silent.join(" and ")} may still have the entries, but sent no report. Start or upgrade each member, or use --force`,
    );
  const existing = subtract([indexRange(first, last)], lost).map(firstAndLast);
  if (existing.length > 0 && !force)
    throw refusal(
      `the log would begin at ${last + 1}, which also deletes ${describeEntries(existing)}. Save what you need, and use --force`,
    );
  yield* wait<void>((done) =>
    propose(changeContent({ kind: "start", before }), (error) => done(error, undefined)),
  );
  return completeness.start.index + 1;
}
