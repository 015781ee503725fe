import { groupId, type NodeId } from "../../../../core/base/brand.ts";
import { runSteps, type Task, wait } from "../../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import type { Group } from "../../../../core/node/group.ts";
import { Node } from "../../../../core/node/node.ts";
import { worldDice } from "../../../engine/dice.ts";
import type { MachineAddress, MachinePorts, NodeSpec, SimNode } from "../../../engine/scenario.ts";
import type { CreateService, ServiceWorld, SimService } from "../../../engine/service.ts";
import { coreNode } from "../../log/core-node.ts";
import { startAppender } from "./appenders.ts";
import { portsBelow } from "./restore-directory.ts";

const group = groupId("grown");
/** The other members have started, and have dialled the first, after this long. */
const contactTimeout: Micros = 3 * second;

/** The first member's disk: the original, none, an empty one beside the stale file, or another beside the corrected file. */
type Directory = "original" | "none" | "replaced" | "corrected";

/**
 * An operator grows a group from one member, and leaves that member's configuration listing only itself. The member
 * then loses its disk, sometimes while the others are down. In the end, the operator follows the error's advice.
 */
class StaleSoleVoter implements SimService {
  readonly roles = {
    member: { createNode: (spec: NodeSpec, ports: MachinePorts) => this.createNode(spec, ports) },
  };
  readonly restWithin = 30 * second;
  acked = 0;
  private readonly world: ServiceWorld;
  private readonly running = new Map<NodeId, Group>();
  private directory: Directory = "original";
  private areOthersDown = false;
  /** The replaced member must not acknowledge an append that is sent after this. */
  private reachableAt = Number.POSITIVE_INFINITY;
  private step = "the group to grow";

  constructor(world: ServiceWorld) {
    this.world = world;
  }

  private get members(): readonly MachineAddress[] {
    return this.world.machines["member"] ?? [];
  }

  start(): void {
    runSteps(this.operate());
  }

  private sleep(span: Micros): Task<void> {
    const { world } = this;
    return wait((done) => world.at(world.now() + span, () => done(undefined, undefined)));
  }

  private *until(holds: () => boolean): Task<void> {
    while (!holds()) yield* this.sleep(50 * millisecond);
  }

  private *operate(): Task<void> {
    const { world } = this;
    const dice = worldDice(world, "operator");
    const [first, ...others] = this.members as [MachineAddress, ...MachineAddress[]];
    yield* this.grow(first, others);
    const cluster = this.running.get(first.node)?.cluster ?? "";
    const acknowledged = (): void => {
      this.acked += 1;
    };
    startAppender(world, { group, peers: others, cluster, isOver: () => this.step === "", acknowledged });
    const restartOthers = (areDown: boolean): void => {
      this.areOthersDown = areDown;
      for (const { node } of others) world.restart(node);
    };
    this.use(first, "none");
    // Meanwhile the others dial it less and less often.
    yield* this.sleep(2 * second + dice.below(second));
    const isOutage = dice.oneIn(2);
    if (isOutage) restartOthers(true);
    else this.reachableAt = world.now();
    this.use(first, "replaced");
    this.step = "the replaced member to stop";
    yield* this.until(() => this.running.has(first.node));
    startAppender(world, {
      group,
      peers: [first],
      cluster: "",
      isOver: () => this.directory === "corrected",
      acknowledged: (_, sentAt) => this.checkAppend(sentAt),
    });
    if (isOutage) {
      yield* this.sleep(dice.below(4 * second));
      restartOthers(false);
      this.reachableAt = world.now() + contactTimeout;
    }
    yield* this.sleep(contactTimeout + second);
    // A supervisor restarts a server that has failed.
    world.restart(first.node);
    yield* this.sleep(contactTimeout);
    this.use(first, "corrected");
    this.step = "the corrected member to get its vote";
    yield* this.until(() => this.running.get(first.node)?.status().ready === true);
    this.step = "";
  }

  private *grow(first: MachineAddress, others: readonly MachineAddress[]): Task<void> {
    for (const { node, address } of others) {
      const isVoter = (): boolean => this.running.get(node)?.status().ready === true;
      for (; !isVoter(); yield* this.sleep(300 * millisecond))
        for (const own of this.running.values()) own.members({ kind: "add", node, address }, () => undefined);
    }
    const knowsAll = ({ node }: MachineAddress): boolean =>
      this.running.get(node)?.status().voters.length === this.members.length;
    yield* this.until(() => [first, ...others].every(knowsAll));
  }

  private use({ node }: MachineAddress, directory: Directory): void {
    this.directory = directory;
    this.running.delete(node);
    this.world.restart(node);
  }

  private checkAppend(sentAt: Micros): void {
    this.acked += 1;
    if (this.directory !== "replaced" || sentAt <= this.reachableAt) return;
    this.world.fail({
      checker: "lost-disk-splits-no-group",
      kind: "safety",
      message: "a member that lost its disk acknowledges an append alone, although its group can reach it",
      explanation: "Two clusters serve one group, and the writes to one of them will be discarded.",
    });
  }

  finish(): void {}

  waitingFor(): string | undefined {
    return this.step === "" ? undefined : `the operator waits for ${this.step}`;
  }

  private createNode(spec: NodeSpec, ports: MachinePorts): SimNode {
    const isFirst = spec.node === this.members[0]?.node;
    const directory = isFirst ? this.directory : "original";
    const peers = this.members.filter(({ node }) => node === spec.node || directory === "corrected");
    const configured = { ...spec, groups: [group], peers, joins: !isFirst, keepBytes: 0, report: undefined };
    const own = portsBelow(ports, directory);
    const node = new Node({ ...coreNode(configured, own).config, awaitsFormerGroup: true }, own);
    this.running.delete(spec.node);
    return {
      start: (done) => {
        if (isFirst ? directory === "none" : this.areOthersDown) return ports.clock.soon(done);
        node.start((error) => {
          if (error === undefined) this.running.set(spec.node, node.groups.get(group) as Group);
          done(error);
        });
      },
      stop: (done) => node.stop(done),
    };
  }
}

export const staleSoleVoter: CreateService = (world) => new StaleSoleVoter(world);
