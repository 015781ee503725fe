import type { Trace, TraceEvent } from "../../../core/io/trace.ts";
import type { GroupStatus } from "../../../core/node/status.ts";
import type { NotReadyReason } from "../status/report.ts";
import { progressText } from "./startup-progress.ts";

/**
 * Why a node cannot take part in its group; empty if it can.
 * @param unreachable the peers to which it has no connection.
 * @param joins whether it was started to join an existing group.
 */
export function groupNotReady(
  status: GroupStatus,
  unreachable: readonly string[],
  joins: boolean,
): NotReadyReason[] {
  const { group, standing, reason, leader, waitingFor, removed, outdated, cluster, opening, voters } = status;
  if (opening !== undefined) return [`group ${group} is starting: ${progressText(opening)}`];
  if (removed || outdated) return [reason];
  if (joins && cluster === "")
    return ["the node is waiting to be added to a group: quorumlog log add ID=HOST:PORT"];
  const reasons: NotReadyReason[] = [];
  const waits = waitingFor.length === 0 ? "" : `; not heard from ${waitingFor.join(", ")}`;
  if (standing !== "member") reasons.push(`group ${group} is ${standing}: ${reason}${waits}`);
  else if (leader === "") reasons.push({ code: "no-leader", text: `group ${group} has no leader${waits}` });
  const lost = voters.filter((voter) => unreachable.includes(voter));
  if (leader === "" && standing !== "failed" && lost.length > 0 && 2 * lost.length >= voters.length)
    reasons.push({
      code: "no-quorum",
      text: `group ${group} has no quorum: cannot reach ${lost.join(", ")}`,
    });
  if (status.intake === "full") reasons.push("the disk is full, so the node rejects appends");
  return reasons;
}

/** A persistent refusal recurs within this time. */
const refusalMsMax = 10_000;

/**
 * Recent refusals between this node and its peers, with their reasons, such as a directory of another
 * cluster.
 */
export class PeerRefusals implements Trace {
  readonly detailed = false;
  private readonly byPeer = new Map<string, { readonly reason: string; readonly at: number }>();

  emit(event: TraceEvent): void {
    if (event.kind !== "peer" || event.change === "surplus") return;
    const peer = `${event.group} ${event.peer}`;
    const reason = `peer ${event.peer} refused: ${event.reason}`;
    if (event.change === "refused") this.byPeer.set(peer, { reason, at: performance.now() });
    else this.byPeer.delete(peer);
  }

  reasons(): readonly string[] {
    const since = performance.now() - refusalMsMax;
    return [...this.byPeer.values()].filter(({ at }) => at >= since).map(({ reason }) => reason);
  }
}
