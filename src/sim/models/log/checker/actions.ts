import type { Report } from "../../../engine/checker.ts";
import { brokenPrecondition } from "../../../engine/precondition.ts";
import type { World } from "../../../world/world.ts";
import type { Cluster } from "../cluster.ts";
import { DurableLog } from "./files/durable-log.ts";
import { GroupFiles } from "./files/group-files.ts";
import { RetainedEntries } from "./files/retained-entries.ts";
import type { ClusterModel, Member } from "./model/cluster-model.ts";
import { KeepsReplicating } from "./wire/keeps-replicating.ts";
import { type Fail, PeerWire } from "./wire/peer-wire.ts";
import { SnapshotIsOffered } from "./wire/snapshot-is-offered.ts";
import { SnapshotIsSent } from "./wire/snapshot-is-sent.ts";
import { SyncedBeforeSend } from "./wire/synced-before-send.ts";
import { ValidReadIndex } from "./wire/valid-read-index.ts";
import { ValidReplication } from "./wire/valid-replication.ts";
import { ValidVote } from "./wire/valid-vote.ts";

/**
 * Checks the precondition of each message that a Raft node sends, and of each change of its files.
 * @param model must receive each event first.
 */
export function checkActions(
  report: Report,
  model: ClusterModel,
  world: World,
  cluster: Pick<Cluster, "diskOf">,
): void {
  const logs = new Map<Member, DurableLog>();
  for (const { group, members } of model.groups)
    for (const member of members) logs.set(member, new DurableLog(cluster.diskOf(member.node), group));
  const firstReadRequests = new Map([...logs.keys()].map((member) => [member, new Set<number>()]));
  const wire = new PeerWire(model, (member) => {
    const log = logs.get(member) as DurableLog;
    const failAs =
      (checker: string): Fail =>
      (action, expected, actual) =>
        report.fail(
          brokenPrecondition(checker, `${member.node} ${action} in ${log.path}`, { expected, actual }),
        );
    return [
      new SyncedBeforeSend(member, log, failAs("synced-before-send")),
      new ValidVote(member, () => world.scheduler.now, failAs("valid-vote")),
      new ValidReplication(member, failAs("valid-replication")),
      new KeepsReplicating(member, log, () => world.scheduler.now, failAs("keeps-replicating")),
      new ValidReadIndex(member, firstReadRequests.get(member) as Set<number>, failAs("valid-read-index")),
      new SnapshotIsOffered(log, failAs("snapshot-is-offered")),
      new SnapshotIsSent(log, failAs("snapshot-is-sent")),
    ];
  });
  world.network.peerObserver = wire;
  world.trace.add(wire);
  world.trace.add(new GroupFiles(report, model, logs));
  world.trace.add(new RetainedEntries(report, model, logs));
}
