/** `dump` asks a running node which commands its program has refused, through the lock of its directory. */

import type { Group } from "../../../core/node/group.ts";
import { askHolder } from "../../platform/ports/socket-lock.ts";
import type { LogLocation } from "../data-directory/find-log.ts";

const questionPattern = /^refusals (\d{1,15}) (.+)$/;
/** An answer must fit a line of the lock's socket, and must not keep the node busy. */
const refusedMax = 200;
const spanMax = 65_536;

export interface RefusalsPage {
  /** The group's first retained index. */
  readonly firstIndex: number;
  /** The node does not know which commands before this index were refused. */
  readonly knownFrom: number;
  /** The refused commands from the requested index up to `last`, which is lower if the node has not applied it yet. */
  readonly refused: readonly number[];
  readonly last: number;
}

/** @returns undefined if no node answers, as one of an earlier release or with a failed program. */
export async function askRefusals(
  { root, name }: LogLocation,
  from: number,
  timeoutMs: number,
): Promise<RefusalsPage | undefined> {
  const answer = await askHolder(root, `refusals ${from} ${name}`, timeoutMs);
  return answer ? (JSON.parse(answer) as RefusalsPage) : undefined;
}

/** @returns undefined if this is another question, or the node cannot answer it. */
export function answerRefusals(question: string, groups: Iterable<Group>): string | undefined {
  const [, from, name] = questionPattern.exec(question) ?? [];
  const group = [...groups].find(({ groupConfig }) => groupConfig.directory === name);
  const log = group?.applied;
  if (log === undefined || log.hasProgramFailed) return undefined;
  const firstIndex = log.start.index + 1;
  const refusals = group?.groupConfig.application?.isRefusalOutcome && log.refusals;
  const page = (fields: Omit<RefusalsPage, "firstIndex">): string =>
    JSON.stringify({ firstIndex, ...fields });
  if (refusals === undefined) return page({ knownFrom: 0, refused: [], last: Number.MAX_SAFE_INTEGER });
  const refused: number[] = [];
  let next = Number(from);
  for (
    const end = Math.min(log.appliedIndex, next + spanMax);
    next <= end && refused.length < refusedMax;
    next++
  )
    if (refusals.has(next)) refused.push(next);
  return page({ knownFrom: refusals.knownFrom, refused, last: next - 1 });
}
