import { type GroupConfig, isObserver } from "../../../core/node/config.ts";
import type { GroupStatus } from "../../../core/node/status.ts";
import { type RaftReport, reportedSpansMax } from "./report.ts";

/** @param clientAddresses returns the known client ports of a member. */
export function raftReport(
  status: GroupStatus,
  config: GroupConfig,
  clientAddresses: (node: string) => readonly string[] = () => [],
): RaftReport {
  const { id: node, group, cluster, role, standing, intake, term, leader, commitIndex, voters } = status;
  // A node knows only its configuration while it reads its log.
  const members =
    status.members.length > 0
      ? status.members.map(({ node, address, directory }) => ({ node, address, isVoter: directory !== "" }))
      : config.peers.map(({ node, address }) => ({ node, address, isVoter: true }));
  return {
    ...{ node, group, cluster, role, standing, intake, term, leader, commitIndex, voters },
    format: status.format,
    storedIndex: Math.min(status.appliedIndex, status.durableIndex),
    missing: status.missing.slice(-reportedSpansMax),
    lost: status.lost.slice(-reportedSpansMax),
    lacksBase: status.lacksBase,
    members: members.map((member) => ({
      ...member,
      isObserver: !member.isVoter && isObserver(member.node, config),
      clientAddresses: clientAddresses(member.node),
    })),
  };
}
