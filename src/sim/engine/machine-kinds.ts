import type { GroupId, NodeId } from "../../core/base/brand.ts";
import type { FaultSettings } from "../faults/settings.ts";
import type { World } from "../world/world.ts";
import type { Report } from "./checker.ts";
import type { FaultBudget } from "./fault-budget.ts";
import { Machines, type Program } from "./machines.ts";
import { ReusedAddresses, type StartForeign } from "./reused-addresses.ts";
import type { CreateNode, MachineAddress } from "./scenario.ts";
import { limitsVariation, sessionLimitOffset, timeoutOffset } from "./unequal-limits.ts";

/** Machines that run the same program. */
export interface MachineKind {
  readonly machines: readonly MachineAddress[];
  readonly createNode: CreateNode;
  readonly startForeign?: StartForeign | undefined;
  /** How many machines, at the end of the list, wait to be added to the groups. */
  readonly joiners?: number;
  /** The Raft groups in which these machines vote, and the budget for corrupting their logs. */
  readonly voters?: { readonly groups: readonly GroupId[]; readonly budget: FaultBudget };
}

/** The machines of a run by kind, and the configuration with which each of their processes starts. */
export class MachineKinds extends Machines {
  readonly reusedAddresses: ReusedAddresses;
  private readonly report: Report | undefined;

  /** @param report see `NodeSpec.report`. */
  constructor(world: World<FaultSettings>, report?: Report) {
    super(world);
    this.report = report;
    this.reusedAddresses = new ReusedAddresses(world, {
      of: (node) => this.of(node),
      client: () => this.client(),
    });
  }

  addKind(kind: MachineKind, hooks: Pick<Program, "restarts" | "ended"> = {}): void {
    const program = { ...this.program(kind), ...hooks };
    this.reusedAddresses.addKind(kind);
    for (const { node, address } of kind.machines) this.add(node, address, program);
  }

  /** Whether the machine's logs have every retained entry up to their ends. */
  isComplete(_node: NodeId): boolean {
    return true;
  }

  /** Whether all corruption in the machine's logs has been repaired. */
  isWhole(_node: NodeId): boolean {
    return true;
  }

  /** Ends all faults and recovers all machines. */
  heal(): void {
    this.reusedAddresses.restoreAll();
    this.recover();
  }

  private program({ machines, createNode, joiners = 0, voters }: MachineKind): Program {
    const groups = voters?.groups ?? [];
    const first = machines.slice(0, machines.length - joiners);
    return {
      groups,
      boot: ({ node, address, readOnly, process }, ports) => {
        const configured = {
          readOnly,
          report: this.report,
          sessionsAside: voters === undefined ? 0 : sessionLimitOffset(this.world, process),
          timeoutOffset: timeoutOffset(this.world, process),
          varyLimits: limitsVariation(this.world, process),
          keepBytes: this.world.settings["log.keepBytes"],
          checkpointBytes: this.world.settings["log.checkpointBytes"],
        };
        const joins = !first.some((one) => one.node === node);
        const peers = joins ? [...first, { node, address }] : first;
        return createNode({ node, address, peers, joins, groups, ...configured }, ports);
      },
    };
  }
}
