import type { NodeId } from "../../../core/base/brand.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { Report } from "../../engine/checker.ts";
import type { WorkloadPort } from "../../engine/scenario.ts";
import type { FaultControls } from "../../faults/fault-controls.ts";
import { drawsOf, nodeNamed } from "../../faults/helpers.ts";
import type { ClusterModel, Member } from "./checker/model/cluster-model.ts";
import { minorityFaults } from "./faults/minority-faults.ts";

const name = "minority-fault";
const pollEvery: Micros = 250 * millisecond;
/** A client times out on the faulty node, and the others elect a leader. */
const callsWithin: Micros = 7 * second;
/** After the fault, the node reconnects and fetches what it has missed. */
const catchUpWithin: Micros = 6 * second;
/** Every other fault lasts long enough for a call that waits for its end to be overdue. */
const spans: readonly Micros[] = [2 * second, callsWithin + second];
/** After a node has caught up with the leader, its other links may still be waiting to reconnect. */
const restBetween: Micros = 1_500 * millisecond;

/**
 * Fails one node at a time, and the next only after it has recovered. A connected, healthy majority therefore
 * always exists, and these properties hold during the faults:
 *
 * - `progress-during-faults`: every call of a client completes within `callsWithin`.
 * - `catches-up`: the node catches up soon after its fault, without help from a later election.
 */
export class FaultyMinority {
  private readonly world: FaultControls;
  private readonly members: readonly Member[];
  private readonly workload: WorkloadPort;
  private readonly report: Report;

  constructor(world: FaultControls, model: ClusterModel, workload: WorkloadPort, report: Report) {
    this.world = world;
    this.members = model.groups.flatMap(({ members }) => members);
    this.workload = workload;
    this.report = report;
  }

  start(): void {
    this.after(restBetween, () => this.next(0));
    this.checkCalls();
  }

  private after(delay: Micros, act: () => void): void {
    const { world } = this;
    if (world.now() + delay < world.duration) world.after(delay, act);
  }

  private checkCalls(): void {
    const overdue = this.workload.overdue?.(0, callsWithin);
    if (overdue === undefined) return this.after(pollEvery, () => this.checkCalls());
    this.report.fail({
      checker: "progress-during-faults",
      kind: "liveness",
      message: `a call got no response within ${callsWithin / second} s although a majority was healthy`,
      explanation: `${overdue}.`,
    });
  }

  private next(n: number): void {
    const { world } = this;
    const leader = world.leader();
    if (leader === undefined) return this.after(pollEvery, () => this.next(n));
    const draw = drawsOf(world, name, n);
    const decided = world.decide({ kind: name, key: `${name}#${n}` }, () => {
      const kinds = Object.keys(minorityFaults);
      return kinds[draw("kind", 0, kinds.length - 1)];
    });
    const kind = minorityFaults[decided ?? ""];
    const followers = world.nodes.filter((one) => one !== leader);
    const hitsLeader = kind?.only === undefined ? draw("leader", 0, 1) === 0 : kind.only === "leader";
    const node = hitsLeader ? leader : nodeNamed(world, followers[draw("node", 0, followers.length - 1)]);
    if (kind === undefined || node === undefined) return this.after(restBetween, () => this.next(n + 1));
    this.workload.avoid?.(world.nodes.filter((one) => (one === node) !== (kind.keepsServing === true)));
    const span = kind.span ?? spans[draw("span", 0, spans.length - 1)] ?? second;
    // Calls that address the node explicitly complete first.
    this.after(pollEvery, () => {
      kind.start({ world, node, leader, span, draw });
      this.after(span, () => this.awaitCatchUp(node, n));
    });
  }

  private awaitCatchUp(node: NodeId, n: number): void {
    const since = this.world.now();
    const committed = Math.max(...this.members.map(({ commitIndex }) => commitIndex));
    const poll = (): void => {
      const member = this.members.find((one) => one.node === node);
      if (member?.state === "member" && this.world.hasStarted(node) && member.appliedIndex >= committed)
        return this.after(restBetween, () => {
          this.workload.avoid?.([]);
          this.next(n + 1);
        });
      if (this.world.now() - since < catchUpWithin) return this.after(pollEvery, poll);
      this.report.fail({
        checker: "catches-up",
        kind: "liveness",
        message: `${node} did not catch up within ${catchUpWithin / second} s after its fault ended`,
        explanation: `Entry ${committed} was committed at ${since} us; it has applied up to ${member?.appliedIndex}.`,
      });
    };
    poll();
  }
}
