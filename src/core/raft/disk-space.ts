import { majority } from "../base/quorum.ts";
import { isActive, type RaftState } from "./state.ts";
import { isVoter } from "./voters.ts";

/**
 * Leader only: whether a majority of voters has disk space for new entries. If any disk is full, unresponsive
 * voters do not count, because appends would then wait for space too.
 */
export function majorityHasSpace(s: RaftState): boolean {
  let full = s.intake === "full" ? 1 : 0;
  let unresponsive = 0;
  for (const progress of s.progress.values()) {
    if (!isVoter(s, progress.peer)) continue;
    if (progress.intake === "full") full += 1;
    else if (!isActive(s, progress)) unresponsive += 1;
  }
  return full === 0 || s.voters.length - full - unresponsive >= majority(s.voters.length);
}
