import type { Situation } from "../../engine/situations.ts";
import type { Member } from "./checker/model/cluster-model.ts";
import type { VoterList } from "./checker/model/voter-lists.ts";

/**
 * The rare situations found in a group's committed memberships. The first list is the initial configuration.
 */
export function* memberSituations(lists: readonly VoterList[]): Generator<Situation> {
  /** Every directory that has ever had a vote, and the last one of each node. */
  const had = new Set<string>();
  const lastOf = new Map<Member, string>();
  let before: VoterList | undefined;
  for (const list of lists) {
    for (const { member, directory } of list.votes) {
      const last = lastOf.get(member);
      if (before !== undefined && last !== undefined && last !== directory) {
        yield had.has(directory) ? "old-disk-back" : "vote-replaced";
        if (before.term !== list.term) yield "changed-by-two-leaders";
      }
      lastOf.set(member, directory);
      had.add(directory);
    }
    for (const member of list.members) if (before?.members.includes(member) === false) yield "member-added";
    if (before?.members.some((member) => !list.members.includes(member)) === true) yield "member-removed";
    before = list;
  }
}
