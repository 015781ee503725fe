import { ActiveFaults } from "../../../engine/active-faults.ts";
import type { Checker, Report, Topology } from "../../../engine/checker.ts";
import { appendOnceFlaw } from "./client/append-once.ts";
import { BoundedBacklog } from "./client/bounded-backlog.ts";
import { AgainstFinalLog } from "./client/final-log.ts";
import { linearizableFlaw } from "./client/linearizable-log.ts";
import { NeedlessRefusal } from "./client/needless-refusal.ts";
import { SessionOrder } from "./client/session-order.ts";
import { tailFlaw } from "./client/tail-integrity.ts";
import { ValidRejections } from "./client/valid-rejections.ts";
import { CorruptNodeDoesNotAck } from "./disk/corrupt-node-does-not-ack.ts";
import { CorruptedRecords } from "./disk/corrupted-records.ts";
import { FailedIsSilent } from "./disk/failed-is-silent.ts";
import { HonestSync, type SyncedRecords } from "./disk/honest-sync.ts";
import { LastResort } from "./disk/last-resort.ts";
import { NamedFiles } from "./disk/named-files.ts";
import { NoFalseCorruption } from "./disk/no-false-corruption.ts";
import { Reserve } from "./disk/reserve.ts";
import { ValidLogStart } from "./disk/valid-log-start.ts";
import { WipedIsSilent } from "./disk/wiped-is-silent.ts";
import { Convergence } from "./liveness/convergence.ts";
import { FailsOnlyWithCause } from "./liveness/fails-only-with-cause.ts";
import { HandsOver } from "./liveness/hands-over.ts";
import { KeepsLeading } from "./liveness/keeps-leading.ts";
import { Liveness } from "./liveness/liveness.ts";
import { MajorityMakesProgress } from "./liveness/majority-makes-progress.ts";
import { NoNeedlessElection } from "./liveness/no-needless-election.ts";
import { TailsCatchUp } from "./liveness/tails-catch-up.ts";
import { ClusterModel } from "./model/cluster-model.ts";
import { WriteModes } from "./model/write-modes.ts";
import { AppliedLog } from "./raft/applied-log.ts";
import { CommitsOnlyAcked } from "./raft/commits-only-acked.ts";
import { CommittedDurable } from "./raft/committed-durable.ts";
import { CommittedImmutable } from "./raft/committed-immutable.ts";
import { DeposedStepsDown } from "./raft/deposed-leader.ts";
import { DuplicateNodeId } from "./raft/duplicate-node-id.ts";
import { ElectionSafety } from "./raft/election-safety.ts";
import { LeaderAppendOnly } from "./raft/leader-append-only.ts";
import { LeaderCompleteness } from "./raft/leader-completeness.ts";
import { LogMatching } from "./raft/log-matching.ts";
import { LogStarts } from "./raft/log-starts.ts";
import { Monotonic } from "./raft/monotonic.ts";
import { ReadOnlyNodes } from "./raft/read-only.ts";
import { StateMachineSafety } from "./raft/state-machine-safety.ts";
import { ValidTransfer } from "./raft/transfers.ts";
import { TrueMatch } from "./raft/true-match.ts";
import { UsesLatestMembership } from "./raft/uses-latest-membership.ts";
import { ValidCampaign } from "./raft/valid-campaign.ts";
import { ValidMembershipChange } from "./raft/valid-membership-change.ts";
import { VoteDurability } from "./raft/vote-durability.ts";

/**
 * All checkers of one run, in the order in which they must receive each event: models first, then property
 * checkers.
 */
export interface Checkers {
  readonly all: readonly Checker[];
  readonly model: ClusterModel;
  readonly applied: AppliedLog;
  /** The runner notifies this checker when the faults end. */
  readonly liveness: Liveness;
  /** The runner queries this checker after the final read. */
  readonly tails: TailsCatchUp;
  /** The runner queries this checker while only a majority is healed. */
  readonly majority: MajorityMakesProgress;
}

/** @param disks the actual disk contents. Without it, the checks that need them are skipped. */
export function allCheckers(report: Report, topology: Topology, disks?: SyncedRecords): Checkers {
  const model = new ClusterModel(topology);
  const applied = new AppliedLog(topology);
  const corrupt = new CorruptedRecords();
  const starts = new LogStarts();
  const watched = { intakes: new WriteModes(model), troubles: new ActiveFaults() };
  const liveness = new Liveness(report, model, topology);
  const tails = new TailsCatchUp(report);
  const majority = new MajorityMakesProgress(report);
  const all: readonly Checker[] = [
    model,
    applied,
    corrupt,
    starts,
    watched.intakes,
    watched.troubles,
    new ElectionSafety(report, model),
    new ValidCampaign(report, model),
    new ValidTransfer(report, model),
    new DeposedStepsDown(report, model),
    new KeepsLeading(report, model, watched.troubles),
    new NoNeedlessElection(report, model, watched.troubles),
    new LeaderAppendOnly(report, model),
    new BoundedBacklog(report, model, topology),
    new LogMatching(report, model),
    new LeaderCompleteness(report, model),
    new StateMachineSafety(report, applied),
    new SessionOrder(report, model),
    new CommittedImmutable(report, model, topology),
    new CommittedDurable(report, model),
    ...(disks === undefined ? [] : [new HonestSync(report, model, disks)]),
    new NamedFiles(report),
    new TrueMatch(report, model),
    new CommitsOnlyAcked(report, model),
    new VoteDurability(report, model),
    new Monotonic(report, model),
    new ReadOnlyNodes(report, model, watched),
    new NeedlessRefusal(report, model, watched),
    new Reserve(report, model, disks),
    new HandsOver(report, model, watched),
    new LastResort(report, model, watched),
    new NoFalseCorruption(report, corrupt),
    new CorruptNodeDoesNotAck(report, model),
    new FailedIsSilent(report, topology),
    new FailsOnlyWithCause(report),
    new WipedIsSilent(report, model),
    new ValidMembershipChange(report, model, watched.troubles),
    new UsesLatestMembership(report, model),
    new DuplicateNodeId(report, model),
    new AgainstFinalLog("append-once", appendOnceFlaw, report, applied),
    new AgainstFinalLog("linearizable-log", linearizableFlaw, report, applied),
    new AgainstFinalLog(
      "tail-integrity",
      (history, log) => tailFlaw(history, log, (at) => starts.firstAt(history.group, at)),
      report,
      applied,
    ),
    new ValidRejections(report),
    new ValidLogStart(report, starts),
    new Convergence(report, model),
    liveness,
    tails,
    majority,
  ];
  return { all, model, applied, liveness, tails, majority };
}
