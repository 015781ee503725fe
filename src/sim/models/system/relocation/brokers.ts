import { groupId } from "../../../../core/base/brand.ts";
import type { Micros } from "../../../../core/base/units.ts";
import type { MachineAddress } from "../../../engine/scenario.ts";
import type { CreateService, ServiceWorld, SimService } from "../../../engine/service.ts";
import { BrokerGroups } from "../../broker/brokers.ts";
import { groupName } from "../../broker/describe.ts";
import { brokerPort, brokerRole, nameServerRole, servicePort } from "../../broker/machines.ts";
import { RelocationOperator, relocatedWithin } from "./operator.ts";

/** A broker group that grows, moves and is replaced, under its usual clients. They find it through the name servers. */
class RelocatedBrokers extends BrokerGroups {
  override readonly roles: SimService["roles"];
  readonly restWithin: Micros = relocatedWithin;
  private readonly operator: RelocationOperator;

  constructor(world: ServiceWorld) {
    super(world);
    const { run } = this;
    this.operator = new RelocationOperator(world, {
      group: groupId(groupName),
      kind: "broker",
      groupOn: (node) => run.groups.get(node),
      areDiscovered: (members) => this.areRegistered(members),
    });
    const { createNode } = brokerRole(run);
    this.roles = {
      ...this.operator.roles((spec, ports) => createNode({ ...spec, allowsEvenSizes: true }, ports)),
      names: nameServerRole(run),
    };
  }

  protected override get members(): readonly MachineAddress[] {
    return this.operator.members;
  }

  private areRegistered(members: readonly MachineAddress[]): boolean {
    return [...this.run.nameServers.values()].every(({ model }) => {
      const listed = model.membersOf(groupName).map(({ address }) => address);
      return members.every(({ address }) => listed.includes(servicePort(address, brokerPort)));
    });
  }

  override start(): void {
    super.start();
    this.operator.start();
  }

  override waitingFor(): string | undefined {
    const { waitingFor } = this.operator;
    return waitingFor === undefined ? super.waitingFor() : `waiting for ${waitingFor}`;
  }
}

export const relocatedBrokers: CreateService = (world) => new RelocatedBrokers(world);
