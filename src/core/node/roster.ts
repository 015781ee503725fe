import type { NodeId } from "../base/brand.ts";
import type { Roster, RosterMember } from "../commitlog/roster.ts";
import type { MembersAt } from "../raft/members.ts";
import type { RaftView } from "../raft/view.ts";
import type { PeerAddress } from "./config.ts";
import { withAddresses } from "./peers/address-book.ts";

/** @param lagMax how many committed entries a synced member may lack. */
export function rosterOf(
  applied: MembersAt | undefined,
  configured: readonly PeerAddress[],
  view: RaftView,
  lagMax: number,
): Roster {
  const progressOf = (node: NodeId): Pick<RosterMember, "isConnected" | "isSynced"> => {
    const progress = view.progress(node);
    const isConnected = progress?.active === true;
    const ackedIndex = progress?.lastAckedIndex ?? -1;
    return { isConnected, isSynced: isConnected && ackedIndex >= Math.max(0, view.commitIndex - lagMax) };
  };
  const listed =
    applied === undefined
      ? configured.map(({ node, address }) => ({ node, address, isVoter: true }))
      : withAddresses(applied.members, configured).map(({ node, address, directory }) => {
          return { node, address, isVoter: directory !== "" };
        });
  return { index: applied?.index ?? -1, members: listed.map((one) => ({ ...one, ...progressOf(one.node) })) };
}
