import { appendOnceFlaw } from "./append-once.ts";
import { AppliedLog } from "./applied-log.ts";
import { BoundedBacklog } from "./bounded-backlog.ts";
import { LawfulCampaign } from "./campaigns.ts";
import type { Checker, Report, Topology } from "./checker.ts";
import { ClusterModel } from "./cluster-model.ts";
import { CommitsWhatWasTold } from "./commits-what-was-told.ts";
import { CommittedDurable } from "./committed-durable.ts";
import { CommittedImmutable } from "./committed-immutable.ts";
import { Convergence } from "./convergence.ts";
import { DamagedVouchesNot } from "./damaged-vouches-not.ts";
import { DeposedStepsDown } from "./deposed-leader.ts";
import { ElectionSafety } from "./election-safety.ts";
import { FailedIsSilent } from "./failed-is-silent.ts";
import { AgainstFinalLog } from "./final-log.ts";
import { GivesUpWithCause } from "./gives-up-with-cause.ts";
import { HandsOver } from "./hands-over.ts";
import { HarmedRecords } from "./harmed-records.ts";
import type { SyncedRecords } from "./honest-sync.ts";
import { HonestSync } from "./honest-sync.ts";
import { Intakes } from "./intakes.ts";
import { KeepsLeading } from "./keeps-leading.ts";
import { LastResort } from "./last-resort.ts";
import { LawfulMembers } from "./lawful-members.ts";
import { LeaderAppendOnly } from "./leader-append-only.ts";
import { LeaderCompleteness } from "./leader-completeness.ts";
import { linearizableFlaw } from "./linearizable-log.ts";
import { Liveness } from "./liveness.ts";
import { LogMatching } from "./log-matching.ts";
import { LogStarts } from "./log-starts.ts";
import { MajorityGoesOn } from "./majority-goes-on.ts";
import { Monotonic } from "./monotonic.ts";
import { NamedFiles } from "./named-files.ts";
import { NeedlessRefusal } from "./needless-refusal.ts";
import { NeitherOfTwo } from "./neither-of-two.ts";
import { ObeysItsMembers } from "./obeys-its-members.ts";
import { ReadOnlyNodes } from "./read-only.ts";
import { Reserve } from "./reserve.ts";
import { SessionOrder } from "./session-order.ts";
import { SoundRefusal } from "./sound-refusal.ts";
import { SoundStanding } from "./sound-standing.ts";
import { SoundStart } from "./sound-start.ts";
import { StateMachineSafety } from "./state-machine-safety.ts";
import { tailFlaw } from "./tail-integrity.ts";
import { TailsGoOn } from "./tails-go-on.ts";
import { LawfulTransfer } from "./transfers.ts";
import { Troubles } from "./troubles.ts";
import { TrueMatch } from "./true-match.ts";
import { UndisturbedLeader } from "./undisturbed-leader.ts";
import { VoteDurability } from "./vote-durability.ts";
import { WipedIsSilent } from "./wiped-is-silent.ts";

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
  readonly tails: TailsGoOn;
  /** The runner queries this checker while only a majority is healed. */
  readonly majority: MajorityGoesOn;
}

/** @param disks the actual disk contents. Without it, the checks that need them are skipped. */
export function allCheckers(report: Report, topology: Topology, disks?: SyncedRecords): Checkers {
  const model = new ClusterModel(topology);
  const applied = new AppliedLog(topology);
  const harmed = new HarmedRecords();
  const starts = new LogStarts();
  const watched = { intakes: new Intakes(model), troubles: new Troubles() };
  const liveness = new Liveness(report, model, topology);
  const tails = new TailsGoOn(report);
  const majority = new MajorityGoesOn(report);
  const all: readonly Checker[] = [
    model,
    applied,
    harmed,
    starts,
    watched.intakes,
    watched.troubles,
    new ElectionSafety(report, model),
    new LawfulCampaign(report, model),
    new LawfulTransfer(report, model),
    new DeposedStepsDown(report, model),
    new KeepsLeading(report, model, watched.troubles),
    new UndisturbedLeader(report, model, watched.troubles),
    new LeaderAppendOnly(report, model),
    new BoundedBacklog(report, model),
    new LogMatching(report, model),
    new LeaderCompleteness(report, model),
    new StateMachineSafety(report, applied),
    new SessionOrder(report, model),
    new CommittedImmutable(report, model, topology),
    new CommittedDurable(report, model),
    ...(disks === undefined ? [] : [new HonestSync(report, model, disks)]),
    new NamedFiles(report),
    new TrueMatch(report, model),
    new CommitsWhatWasTold(report, model),
    new VoteDurability(report, model),
    new Monotonic(report, model),
    new ReadOnlyNodes(report, model, watched),
    new NeedlessRefusal(report, model, watched),
    new Reserve(report, model, disks),
    new HandsOver(report, model, watched),
    new LastResort(report, model, watched),
    new SoundStanding(report, harmed),
    new DamagedVouchesNot(report, model),
    new FailedIsSilent(report, topology),
    new GivesUpWithCause(report),
    new WipedIsSilent(report, model),
    new LawfulMembers(report, model),
    new ObeysItsMembers(report, model),
    new NeitherOfTwo(report, model),
    new AgainstFinalLog("append-once", appendOnceFlaw, report, applied),
    new AgainstFinalLog("linearizable-log", linearizableFlaw, report, applied),
    new AgainstFinalLog(
      "tail-integrity",
      (history, log) => tailFlaw(history, log, (at) => starts.firstAt(history.group, at)),
      report,
      applied,
    ),
    new SoundRefusal(report),
    new SoundStart(report, starts),
    new Convergence(report, model),
    liveness,
    tails,
    majority,
  ];
  return { all, model, applied, liveness, tails, majority };
}
