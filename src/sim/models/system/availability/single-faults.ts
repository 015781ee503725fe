import { required } from "../../../../core/base/assert.ts";
import { type GroupId, groupId, type NodeId } from "../../../../core/base/brand.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { worldDice } from "../../../engine/dice.ts";
import type { CreateService } from "../../../engine/service.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { bookies } from "../../ledger/bookies.ts";
import { LedgerCluster } from "../../ledger/ledger-cluster.ts";
import { coreNode } from "../../log/core-node.ts";
import { metadataGroup } from "../../metadata/servers.ts";
import { useLedgers, useLog, useNamespace, useStreams } from "./clients.ts";
import { GapMeter } from "./gap-meter.ts";

const logGroup = groupId("log");
const clientsStartAt: Micros = 2 * second;
const absence: Micros = 5 * second;
/** Long enough for the victim of the previous fault to reconnect. */
const faultInterval: Micros = 10 * second;
const perWrite: Micros = 60 * millisecond;

interface SingleFault {
  readonly name: string;
  /** What it may add to an operation. */
  readonly cost: Micros;
  /** It would not affect a bookie. */
  readonly needsPeers?: true;
  inject(faults: FaultControls, node: NodeId, peers: readonly NodeId[]): void;
}

const singleFaults: readonly SingleFault[] = [
  { name: "is stopped", cost: second, inject: (faults, node) => faults.shutDown(node, absence) },
  {
    name: "is killed",
    cost: 2 * second,
    inject: (faults, node) => faults.crash(node, { how: "kill", downFor: absence }),
  },
  {
    name: "loses power",
    cost: 3 * second,
    inject: (faults, node) => faults.crash(node, { how: "power", downFor: absence }),
  },
  {
    name: "is paused",
    cost: 3 * second,
    inject: (faults, node) => {
      faults.pause(node);
      faults.after(absence, () => faults.resume(node));
    },
  },
  {
    name: "is partitioned from its peers",
    cost: 4 * second,
    needsPeers: true,
    inject: (faults, node, peers) => {
      for (const cut of [faults.cut([node], peers), faults.cut(peers, [node])])
        faults.after(absence, () => cut.heal());
    },
  },
];

/** Log, ledger and stream clients work steadily while one server of each service fails at a time. */
export const withSingleFaults: CreateService = (world) => {
  const dice = worldDice(world, "single-faults");
  const meter = new GapMeter(world, { why: "some metadata responses are lost", perWrite, extra: 3 * second });
  const cluster = new LedgerCluster(world);
  cluster.heal();
  let losesResponses = true;

  function strike(faults: FaultControls, fault: SingleFault, kind: string, group?: GroupId): NodeId {
    const peers = (world.machines[kind] ?? []).map(({ node }) => node);
    const victim =
      (group !== undefined && dice.oneIn(2) ? faults.leaderOf(group) : undefined) ?? dice.pick(peers);
    fault.inject(faults, victim, peers);
    return victim;
  }

  return {
    roles: {
      log: { createNode: (spec, ports) => coreNode(spec, ports), groups: [logGroup] },
      metadata: cluster.metadataServers,
      bookie: bookies(cluster),
    },
    restWithin: 30 * second,
    get acked() {
      return meter.acked;
    },
    start: () =>
      world.at(clientsStartAt, () => {
        const clients = { meter, world, losesResponse: () => losesResponses && dice.oneIn(5) };
        useLog(meter, world, logGroup);
        useNamespace(clients);
        useLedgers(clients, cluster);
        useStreams(clients, cluster);
      }),
    injectFaults: (faults) => {
      world.at(faultInterval - 2 * second, () => {
        losesResponses = false;
      });
      faults.repeat("single-fault", { min: faultInterval, max: faultInterval + second }, (n) => {
        const fault = required(
          singleFaults[(3 * faults.seed + n) % singleFaults.length],
          "the faults take turns",
        );
        const logNode = strike(faults, fault, "log", logGroup);
        const other =
          !fault.needsPeers && n % 3 === 0
            ? strike(faults, fault, "bookie")
            : strike(faults, fault, "metadata", metadataGroup);
        meter.allow({ why: `each of ${logNode} and ${other} ${fault.name}`, perWrite, extra: fault.cost });
      });
    },
    finish: () => {
      meter.isFinished = true;
    },
    waitingFor: () => meter.waitingFor(),
  };
};
