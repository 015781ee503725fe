import { retry } from "#harness/processes";
import type { LogGroup } from "#harness/servers/log-group";

const healMsMax = 120_000;
/** Entries that a follower may be behind and still count as caught up, under load. */
const lagMax = 4_096;

/** Waits until every node knows the leader and is not far behind it. */
export function waitForConvergence(cluster: LogGroup): Promise<void> {
  return retry("the nodes did not converge", () => checkConverged(cluster), healMsMax);
}

async function checkConverged(cluster: LogGroup): Promise<void> {
  const all = await Promise.all(cluster.nodes.map((node) => node.metrics(5_000)));
  const last = Math.max(...all.map((metrics) => metrics.get("quorumlog_last_index") ?? -1));
  const terms = new Set(all.map((metrics) => metrics.get("quorumlog_term")));
  const converged = all.every((metrics) => {
    const behind = last - (metrics.get("quorumlog_last_index") ?? -1);
    return metrics.get("quorumlog_has_leader") === 1 && behind <= lagMax;
  });
  if (!converged || terms.size > 1) throw new Error("not yet");
}
