import { BackupFault } from "../../../core/backup/fault.ts";
import { LogError } from "../../../core/base/errors.ts";
import { notListed, type SourceProof } from "../../../core/node/source-proof.ts";
import { membersOf } from "../../../core/raft/members.ts";
import type { BaseSnapshot } from "../copy-log/copy-log.ts";
import { recoverableLogOf } from "../copy-log/new-group.ts";
import { type ReadableLog, readEntries } from "../copy-log/open-to-read.ts";

export interface SourcePolicy {
  /** Accept a node that cannot prove that it is current. */
  readonly allowStale?: boolean | undefined;
  /** Accept a node that is not a member of its group, and therefore cannot be current. */
  readonly allowRemoved?: boolean | undefined;
}

/** @throws LogError wrong-directory if no group could be restored from the log. */
export function refuseUnusableLog(data: string, log: ReadableLog): void {
  if (log.identity.cluster === "")
    throw new LogError(
      "wrong-directory",
      `${data} is not part of a Raft group. Back up another node or, for bookies, use --namespace or --metadata`,
    );
  const { flaw } = recoverableLogOf(log);
  if (flaw !== undefined) throw new LogError("wrong-directory", `${data}: ${flaw}. Back up another node`);
}

/**
 * Decides whether a node may be backed up.
 * @param answer what the node said before its log was opened.
 * @returns why the log may lack acknowledged entries; undefined if it has all of them.
 * @throws BackupFault not-a-member, not-current.
 */
export async function judgeSource(
  log: ReadableLog,
  base: BaseSnapshot | undefined,
  answer: SourceProof | undefined,
  { allowStale, allowRemoved }: SourcePolicy,
): Promise<string | undefined> {
  const { node, group } = log.identity;
  const unproven = whyNotCurrent(log, answer);
  if (unproven === undefined) return undefined;
  const isRemoved = answer?.kind === "removed" || !(await isListed(log, base));
  const why = answer?.kind === "removed" ? answer.why : notListed;
  const doubt = isRemoved
    ? `${node} was removed from group ${group}, or has not joined it: ${why}`
    : unproven;
  if (isRemoved && !allowRemoved)
    throw new BackupFault("not-a-member", `${doubt}. Back up a member, or specify --allow-removed`);
  if (!allowStale && !isRemoved)
    throw new BackupFault("not-current", `${doubt}. Back up another node, or specify --allow-stale`);
  return doubt;
}

/**
 * @param answer what the node said before its log was opened.
 * @returns undefined if the log has every entry that was acknowledged before the question.
 */
export function whyNotCurrent(log: ReadableLog, answer: SourceProof | undefined): string | undefined {
  if (answer?.kind === "current" && answer.index <= log.recovered.end.index) return undefined;
  const said = answer?.kind === "current" ? undefined : answer;
  const silence = log.isRunning ? "it does not respond, or runs an earlier version" : "it is not running";
  return `${log.identity.node} could not prove that it is current: ${said?.why ?? silence}`;
}

/** Whether the log's last configuration includes its own node. */
async function isListed(log: ReadableLog, base: BaseSnapshot | undefined): Promise<boolean> {
  let members = base?.state.members?.members;
  const from = (base?.snapshot.end ?? log.recovered.start).index + 1;
  for await (const entries of readEntries(log, from, log.recovered.end.index))
    for (const entry of entries) members = membersOf(entry) ?? members;
  return members?.some(({ node }) => node === log.identity.node) ?? true;
}
