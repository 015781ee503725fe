import { groupId } from "../../../core/base/brand.ts";
import { BrokerService } from "../../../core/broker/service.ts";
import { InProcessNetwork } from "../../../core/node/peers/in-process-network.ts";
import type { Role } from "../../engine/service.ts";
import type { GroupService } from "../log/cluster.ts";
import { coreNode } from "../log/core-node.ts";
import { accessControl } from "./accounts.ts";
import { type BrokerRun, brokerPort, namePort, servicePort } from "./machines.ts";
import { clusterName } from "./monitor/registrations.ts";

export const secondGroupName = "second";
const group = groupId(secondGroupName);

/** Another broker group of the same cluster, with the default settings. It has no monitor, so only clients check it. */
export function secondGroupRole({ world, setup }: BrokerRun): Role {
  return {
    groups: [group],
    createNode: (spec, ports) => {
      const { clock, wire, events } = ports;
      const service: BrokerService = new BrokerService({
        self: spec.node,
        cluster: clusterName,
        name: secondGroupName,
        address: servicePort(spec.address, brokerPort),
        nameServices: (world.machines["names"] ?? []).map(({ address }) => servicePort(address, namePort)),
        group: () => node.groups.get(group),
        members: () => node.channels.of(group),
        clock,
        wires: wire,
        events,
        access: setup.hasAcl ? accessControl(setup.areAdminsUnrestricted) : undefined,
        delayMsMax: setup.delayMsMax,
        warn: () => undefined,
        connectionsMax: 1_000,
        about: () => ({}),
      });
      const network = new InProcessNetwork(spec.address, clock, ports.network);
      const node = coreNode(spec, { ...ports, network }, () => service.state);
      const reports: GroupService = {
        group: () => node.groups.get(group),
        isIndexed: () => service.broker.rebuilder.gaps.length === 0,
      };
      return {
        ...reports,
        start: (done) => node.start((error) => (error === undefined ? service.start(done) : done(error))),
        stop: (done) => {
          service.stop();
          node.stop(done);
        },
        setReadOnly: (on) => node.setReadOnly(on),
      };
    },
  };
}
