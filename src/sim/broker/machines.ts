import { groupId } from "../../core/base/brand.ts";
import type { BrokerGroup } from "../../core/broker/group-log.ts";
import { NameService } from "../../core/broker/name-service.ts";
import { remotingProtocol } from "../../core/broker/remoting.ts";
import { BrokerService } from "../../core/broker/service.ts";
import type { Address, Listener } from "../../core/io/network.ts";
import { InProcessNetwork } from "../../core/node/peers/in-process-network.ts";
import { coreNode, simulatedLimits } from "../log/core-node.ts";
import type { MachineAddress } from "../scenario.ts";
import type { Role } from "../service.ts";

export const groupName = "brokers";
const group = groupId(groupName);
const connectionsMax = 100;

/** The address of another service on a node's machine. */
export const servicePort = (address: Address, port: number): Address => address.replace(/:\d+$/, `:${port}`);
export const brokerPort = 30_911;
export const namePort = 9_876;

export interface RunningBroker extends Pick<BrokerService, "broker" | "state"> {
  readonly group: BrokerGroup;
  /** Retention is disabled on its log. */
  readonly keepsAll: boolean;
}

/**
 * Brokers, each with the node of their group, as they run in production. @param running receives each
 * broker's latest process.
 */
export function brokers(names: readonly MachineAddress[], running: Map<string, RunningBroker>): Role {
  return {
    groups: [group],
    createNode: (spec, ports) => {
      const { clock, wire } = ports;
      const network = new InProcessNetwork(spec.address, clock, ports.network);
      const service = new BrokerService({
        self: spec.node,
        cluster: "simulated",
        name: groupName,
        address: servicePort(spec.address, brokerPort),
        nameServices: names.map(({ address }) => servicePort(address, namePort)),
        group: () => node.groups.get(group),
        clock,
        wires: wire,
        delayMsMax: 60_000,
        releaseBytesMax: simulatedLimits.batchBytesMax,
        warn: () => undefined,
        connectionsMax,
        about: () => ({}),
      });
      const node = coreNode(spec, { ...ports, network }, () => service.state);
      return {
        start: (done) =>
          node.start((error) => {
            if (error !== undefined) return done(error);
            const { broker, state } = service;
            running.set(spec.node, {
              broker,
              state,
              group: node.groups.get(group) as BrokerGroup,
              keepsAll: spec.keepBytes === 0,
            });
            service.start(done);
          }),
        stop: (done) => {
          service.stop();
          node.stop(done);
        },
        setReadOnly: (on) => node.setReadOnly(on),
      };
    },
  };
}

/** Name servers. They persist nothing. */
export const nameServices: Role = {
  createNode: ({ address }, { clock, wire }) => {
    let listener: Listener | undefined;
    return {
      start: (done) => {
        const names = new NameService();
        const options = {
          address: servicePort(address, namePort),
          protocol: remotingProtocol,
          connectionsMax,
        };
        listener = wire.listen(options, (connection) => names.accept(connection), done);
      },
      stop: (done) => {
        listener?.close();
        clock.soon(done);
      },
    };
  },
};
